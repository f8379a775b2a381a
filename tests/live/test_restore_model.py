"""Point-in-time restore against a model: run a seeded workload, restore to random seconds, and compare the contents.

Set SWARMBOOK_TEST_SEED to run another workload, and SWARMBOOK_TEST_RESTORES for more restores.
"""

import contextlib
import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import Any

import pymysql
import pytest

from .conftest import Lab, until
from .writer import connect

NODES = ["m1", "m2", "m3"]
WRITER = 3307
SEED = int(os.environ.get("SWARMBOOK_TEST_SEED", "48"))
RESTORES = int(os.environ.get("SWARMBOOK_TEST_RESTORES", "10"))
DATA = "/var/lib/docker/volumes/galera-data/_data"
#: The database's contents: the rows of each table.
Contents = dict[str, list[tuple[Any, ...]]]

#: Each entry is one transaction or DDL statement. {key} and {value} are random.
QUICK = [
    ["REPLACE INTO model (id, v) VALUES ({key}, {value})"],
    ["UPDATE model SET v = v + {value} WHERE id <= {key}"],
    ["DELETE FROM model WHERE id = {key}"],
    ["BEGIN", "UPDATE model SET v = 0", "ROLLBACK"],
    ["CREATE TABLE IF NOT EXISTS model (id INT PRIMARY KEY)"],
    ["CREATE TABLE model (id INT PRIMARY KEY)"],
    ["ALTER TABLE model ADD COLUMN extra INT DEFAULT {value}"],
    ["ALTER TABLE model DROP COLUMN extra"],
    ["CREATE TABLE side (id INT PRIMARY KEY)"],
    ["INSERT INTO side VALUES ({value})"],
    ["DROP TABLE side"],
]
#: The slow transactions, which commit at least SLOW_S seconds after their first statement starts.
SLOW = [
    ["UPDATE model SET v = v + {value} WHERE id = 0 AND SLEEP(4) = 0"],
    ["BEGIN", "UPDATE model SET v = v + {value}", "DO SLEEP(4)", "COMMIT"],
]
SLOW_S = 4
#: Errors that random statements may cause: a duplicate key, or a table or column that already exists or is missing.
EXPECTED_ERRORS = (1050, 1051, 1060, 1062, 1091, 1146)


def contents(cursor: Any) -> Contents:
    cursor.execute("SHOW TABLES")
    found: Contents = {}
    for name in sorted({"model", "side"} & {row[0] for row in cursor.fetchall()}):
        cursor.execute(f"SELECT * FROM {name} ORDER BY id")
        found[name] = list(cursor.fetchall())
    return found


@dataclass
class Model:
    """A workload, and the table contents after each of its transactions. ``connect`` connects to the writer."""

    connect: Callable[[], Any]
    rng: random.Random
    #: For each transaction: the earliest and latest time of its commit, and the contents afterwards.
    commits: list[tuple[float, float, Contents]] = field(default_factory=list)
    #: The times, in whole seconds, at which a slow transaction was still open.
    during_slow: list[int] = field(default_factory=list)

    def run(self, statements: list[str]) -> None:
        values = {"key": self.rng.randint(1, 9), "value": self.rng.randint(1, 10**6)}
        with contextlib.closing(self.connect()) as connection, connection.cursor() as cursor:
            began = time.time()
            try:
                for statement in statements:
                    cursor.execute(statement.format(**values))
            except pymysql.MySQLError as error:
                if error.args[0] not in EXPECTED_ERRORS:
                    raise
            slow = statements in SLOW
            self.commits.append((began + SLOW_S * slow, time.time(), contents(cursor)))
            if slow:
                self.during_slow.append(int(began) + SLOW_S - 1)

    def create(self) -> None:
        self.run(["DROP TABLE IF EXISTS side"])
        self.run(["CREATE OR REPLACE TABLE model (id INT PRIMARY KEY, v BIGINT)"])
        self.run(["INSERT INTO model VALUES (0, 0), (1, 1), (2, 2)"])

    def work(self, count: int) -> None:
        """Run one slow transaction among some quick ones, with pauses that spread them over several seconds."""
        for statements in self.rng.sample([*self.rng.choices(QUICK, k=count), self.rng.choice(SLOW)], count + 1):
            self.run(statements)
            time.sleep(self.rng.choice([0, 0, 0.3, 1.2]))

    def allowed(self, second: int) -> list[Contents]:
        """Return every state that the database may have had during the second that ends at ``second``."""
        replaced = [*(latest for _, latest, _ in self.commits[1:]), float("inf")]
        pairs = zip(self.commits, replaced, strict=True)
        return [found for (earliest, _, found), end in pairs if earliest <= second and end >= second - 1]


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=8, with_endpoint=True, endpoint_writer_port=WRITER, mariadb_binlog_days=1)


def at_writer(lab: Lab) -> Any:
    """Connect through the endpoint, as soon as it leads to a member that accepts writes."""

    def attempt() -> Any:
        with contextlib.suppress(pymysql.MySQLError, OSError):
            connection = connect(lab, NODES[0], WRITER)
            with contextlib.ExitStack() as stack, connection.cursor() as cursor:
                stack.callback(connection.close)
                cursor.execute("SELECT @@read_only")
                if cursor.fetchall()[0][0] in (0, "OFF"):
                    stack.pop_all()
                    return connection
        return None

    return until(attempt, pause=0.5, why="the endpoint leads to no writer")


def readers(lab: Lab) -> list[str]:
    writer = lab.book("endpoint", "--json").expect(0).json["writer"]["member"].partition("-")[2]
    return [node for node in NODES if node != writer]


def start_workload(lab: Lab) -> Model:
    """Create the tables and take the first backup."""
    lab.ensure_built()
    model = Model(lambda: at_writer(lab), random.Random(SEED))
    model.create()
    lab.book("backup").expect(0)
    return model


def assert_exact_restore(lab: Lab, model: Model, seconds: list[int]) -> None:
    """Restore to one of these seconds, and compare the contents with the model.

    Use the first second that is in a member's commit index. A stalled machine may not have recorded every second.
    """
    for second in seconds:
        zone = timezone(timedelta(minutes=30 * (second % 9 - 4)))
        done = lab.book("restore", "--yes", "--to", datetime.fromtimestamp(second, zone).isoformat())
        if done.code == 2 and "no member recorded" in done.output:
            continue
        assert "WARNING: the archive" not in done.expect(0).output
        with contextlib.closing(at_writer(lab)) as connection, connection.cursor() as cursor:
            assert contents(cursor) in model.allowed(second), f"seed {SEED}, second {second}"
        for node in NODES:
            lab.machine(node).sh(f"rm -rf {DATA}/replaced-*")
        return
    pytest.fail(f"no member recorded any of the seconds {seconds}")


@pytest.mark.long
def test_a_restore_leaves_out_a_transaction_that_was_still_running(lab: Lab) -> None:
    model = start_workload(lab)
    model.run(["CREATE TABLE model (id INT PRIMARY KEY)"])
    model.work(5)
    lab.book("switch-writer", readers(lab)[0]).expect(0)
    model.work(5)
    model.run(["DROP TABLE model"])
    lab.book("archive").expect(0)
    (found,) = lab.book("find-statement", "drop table model", "--json").expect(0).json
    lab.book("plan", "--for", "restore", "-p", f"restore_to={found['before']}").expect(0, found["before"])
    assert_exact_restore(lab, model, model.during_slow[::-1])


@pytest.fixture(scope="module")
def history(lab: Lab) -> tuple[Model, list[int]]:
    """A long workload with every kind of event, and the times to restore to, in order."""
    model = start_workload(lab)
    events = ["switch-writer", "archive"] * 3 + ["backup", "replace"]
    seconds: set[int] = set()
    for event in [*model.rng.sample(events, len(events)), "archive"]:
        began = int(time.time()) + 1
        model.work(12)
        seconds.update(range(began, int(time.time()) + 1))
        # The archiver prefers the last reader, so replacing that node forces it to read from another member.
        arguments = {"switch-writer": [model.rng.choice(readers(lab))], "replace": [readers(lab)[-1], "--yes"]}
        lab.book(event, *arguments.get(event, [])).expect(0)
    others = sorted(seconds - set(model.during_slow))
    slow = model.rng.sample(model.during_slow, min(RESTORES // 2, len(model.during_slow)))
    return model, [*slow, *model.rng.sample(others, len(others))]


@pytest.mark.long
@pytest.mark.timeout(3600)  # the first case also builds the lab and its history
@pytest.mark.parametrize("number", range(RESTORES))
def test_a_restore_to_a_random_second_is_exact(lab: Lab, history: tuple[Model, list[int]], number: int) -> None:
    model, seconds = history
    assert_exact_restore(lab, model, seconds[number::RESTORES])
