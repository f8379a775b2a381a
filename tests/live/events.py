"""Ordinary events on a busy cluster, and an observer that does not rely on the agents."""

import contextlib
import itertools
import shlex
import threading
import time
from collections import Counter

import pymysql

from .conftest import until
from .test_endpoint import NODES, WRITER, container
from .writer import connect

#: Seconds for which an event lasts. Every remedy starts sooner.
DURATION_S = 12
#: Flow control keeps a member within about 30 commits of the writer.
MAX_COMMITS_BEHIND = 100
#: Each row of this column takes about 10 ms to compute.
SLOW_COLUMN = "h CHAR(128) AS (SHA2(REPEAT(MD5(id), 100000), 512)) STORED"
#: A lagging member must answer too, so this read does not wait for replication.
_STATE = """SET STATEMENT wsrep_sync_wait = 0 FOR
SELECT @@read_only IN ('0', 'OFF'), GROUP_CONCAT(VARIABLE_VALUE ORDER BY VARIABLE_NAME)
FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME IN ('wsrep_cluster_status', 'wsrep_last_committed')"""


def rows(connection, *statements):
    with connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


def on_writer(lab, *statements):
    with connect(lab, NODES[0], WRITER) as connection:
        connection._read_timeout = 600  # the slow statements take over a minute on a busy computer
        return rows(connection, *statements)


def prepare(lab):
    on_writer(
        lab,
        "CREATE OR REPLACE TABLE numbers (id INT PRIMARY KEY)",
        "DROP TABLE IF EXISTS keyless, altered",
        "CREATE TABLE keyless (v INT) SELECT seq v FROM seq_1_to_2000",
        "CREATE TABLE altered (id INT PRIMARY KEY, pad TEXT) SELECT seq id, REPEAT('x', 2000) pad FROM seq_1_to_800",
    )


def _in_member(lab, node, script):
    return lab.machine(node).try_sh(f"docker exec {container(lab, node)} bash -c {shlex.quote(script)}")


def _statement(lab, sql):
    try:
        on_writer(lab, sql)
    except pymysql.MySQLError as error:
        return f"error {error.args[0]}"
    return "done"


def dump(lab, node):
    _, output = _in_member(lab, node, f"mariadb-dump app | (sleep {DURATION_S}; tail -c 60)")
    return "done" if "Dump completed" in output else "ended"


def delete(lab, _):
    return _statement(lab, "DELETE FROM keyless ORDER BY v DESC")


def alter(lab, _):
    return _statement(lab, f"ALTER TABLE altered ADD IF NOT EXISTS {SLOW_COLUMN}")


def backup(lab, node):
    stages = f"BACKUP STAGE START; BACKUP STAGE BLOCK_DDL; DO SLEEP({DURATION_S}); BACKUP STAGE END"
    return "ended" if _in_member(lab, node, f"mariadb -e '{stages}'")[0] else "done"


def pause_disk(lab, node, seconds=DURATION_S):
    machine = lab.machine(node)
    assert machine.sh("findmnt -no SOURCE /var/lib/docker").startswith("/dev/loop")
    machine.sh(f"fsfreeze -f /var/lib/docker && sleep {seconds} && fsfreeze -u /var/lib/docker")
    return "done"


def pause_server(lab, node):
    status, _ = lab.machine(node).try_sh("pkill -STOP -x mariadbd || exit; sleep 4; pkill -CONT -x mariadbd; true")
    return "not running" if status else "done"


def switch(lab, node):
    return "refused" if lab.book("switch-writer", node).code else "done"


def roll(lab, _):
    return "refused" if lab.book("roll", "members").code else "done"


EVENTS = (dump, delete, alter, backup, pause_disk, pause_server, switch, roll)


class Observer:
    """Samples the servers, and optionally writes. ``harms`` counts the samples that showed each kind of harm."""

    def __init__(self, lab, *, writes):
        self.lab = lab
        self.acknowledged = set()
        self.harms = Counter()
        self.samples = 0
        self._states = {}
        self._done = threading.Event()
        self._threads = [threading.Thread(target=self._repeat, args=(self._sample, node, 3306)) for node in NODES]
        self._numbers = itertools.count()
        if writes:
            self._threads.append(threading.Thread(target=self._repeat, args=(self._write, NODES[0], WRITER)))

    def _repeat(self, action, node, port):
        while not self._done.wait(0.2):
            with contextlib.suppress(pymysql.MySQLError, OSError), connect(self.lab, node, port) as connection:
                while not self._done.is_set():
                    action(connection, node)

    def _write(self, connection, _):
        number = next(self._numbers)
        connection.query(f"INSERT INTO numbers VALUES ({number})")
        self.acknowledged.add(number)
        time.sleep(0.03)

    def _sample(self, connection, node):
        started = time.monotonic()
        ((writable, values),) = rows(connection, _STATE)
        component, position = values.split(",")
        previous = self._states.get(node)
        state = {"at": started, "end": time.monotonic(), "primary": component == "Primary", "position": int(position)}
        state["writer"] = writable and state["primary"]
        self._states[node] = state
        self._judge(state, previous)
        time.sleep(0.3)

    def _judge(self, state, previous):
        self.samples += 1
        recent = [other for other in list(self._states.values()) if state["at"] - other["at"] < 1.5]
        if sum(not other["primary"] for other in recent) >= 2:
            self.harms["quorum lost"] += 1
        if (
            sum(other["primary"] and state["position"] - other["position"] > MAX_COMMITS_BEHIND for other in recent)
            >= 2
        ):
            self.harms["majority lags"] += 1
        # A former writer that was frozen can appear writable for a moment, so require that both are at a new position.
        if previous and previous["writer"] and state["writer"]:
            between = [other for other in recent if previous["end"] < other["at"] and other["end"] < state["at"]]
            if any(
                other["writer"] and previous["position"] <= other["position"] <= state["position"] for other in between
            ):
                self.harms["second writer"] += 1

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        until(lambda: len(self._states) == len(NODES))
        return self

    def __exit__(self, *_):
        self._done.set()
        for thread in self._threads:
            thread.join()

    def lost_commits(self):
        lost = set()
        for node in NODES:
            # A member that was paused may only now notice its eviction.
            until(lambda node=node: self._stored_numbers(node) is not None, pause=1)
            lost |= self.acknowledged - self._stored_numbers(node)
        return lost

    def _stored_numbers(self, node):
        with contextlib.suppress(pymysql.OperationalError), connect(self.lab, node) as connection:
            return {number for (number,) in rows(connection, "SET wsrep_sync_wait = 1", "SELECT id FROM numbers")}
        return None
