"""A standby cluster replicates from its source, takes over, and switches back."""

import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import pymysql
import pytest
import yaml

from .conftest import ROOT, Lab, until
from .pages import commands_of, type_commands
from .test_monitoring import alerts_named, wait_until_cleared
from .test_notebook_commands import run_inspection_cells
from .writer import ask

#: These tests take 18 minutes: there are six machines, and each change must reach the other cluster.
pytestmark = pytest.mark.long
PAGE = ROOT / "docs" / "standby.md"
FIRST, SECOND = ["o1", "o2", "o3"], ["s1", "s2", "s3"]


@dataclass(frozen=True)
class LabPair:
    """A source lab and its standby lab, in one project."""

    first: Lab
    second: Lab

    def ensure_built(self) -> None:
        if self.second._built is not None:
            return
        self.first.ensure_built()
        self.first.book("backup").expect(0)  # creates the backup password that the second lab's parameters may refer to
        self.second.ensure_built()
        # The tests' clients read the password from each lab's own folder.
        (self.second.folder / "secrets" / "galera-password").write_text(self.first.secret("galera-password"))

    def commands(self, heading: str) -> list[str]:
        """Return the commands of a section of docs/standby.md, with these labs' names."""
        names = {
            "params/near.yaml": self.first.file(),
            "params/far.yaml": self.second.file(),
            "--of near": f"--of {self.first.name}",
            "--of far": f"--of {self.second.name}",
            "# replaces the data in far; asks for RESTORE": "--yes",
            "# asks for RESTORE": "--yes",
            "# asks for PROMOTE": "--yes",
        }
        blocks = commands_of("standby.md", heading, names)
        return [command for command in "\n".join(blocks).splitlines() if command.strip()]


@pytest.fixture(scope="module")
def two(make_lab: Callable[..., Lab]) -> LabPair:
    """Two labs with the parameters of the page. The standby also has monitoring."""
    small: dict[str, Any] = {"swarm_managers": 1, "lab_disk_gb": 4, "wait_timeout": 240, "defaults": True}
    near, far = map(yaml.safe_load, re.findall(r"```yaml\n(cluster:.*?)```", PAGE.read_text(), re.DOTALL))
    del near["cluster"], far["cluster"]
    first = make_lab(FIRST, **small, **near)
    far["standby_of"] = first.file()
    far["mariadb_password"] = far["mariadb_password"].replace("/near/", f"/{first.name}/")
    second = make_lab(SECOND, beside=first, **small, **far, with_watch=True, watch_interval=2, watch_alert_for=2)
    return LabPair(first, second)


def write(lab: Lab, *statements: str, timeout: float = 60) -> None:
    """Run each statement on whichever member accepts writes. Retry, because a machine may still be starting."""
    for sql in statements:
        output: dict[str, str] = {}

        def done(sql: str = sql, output: dict[str, str] = output) -> bool:
            for node in lab.params["nodes"]:
                try:
                    ask(lab, node, sql)
                    return True
                except (pymysql.MySQLError, OSError) as error:
                    output[node] = str(error)
            return False

        until(done, timeout=timeout, why=lambda sql=sql, output=output: f"{sql}: {output}")


def takes_writes(lab: Lab) -> list[str]:
    return [node for node in lab.params["nodes"] if ask(lab, node, "SELECT @@read_only")[0][0] == 0]


def rows(lab: Lab, nodes: list[str]) -> list[Any]:
    """Return the rows on each node, or an empty list if a query fails."""
    with contextlib.suppress(pymysql.MySQLError):
        return [sorted(number for (number,) in ask(lab, node, "SELECT number FROM kept")) for node in nodes]
    return []


def wait_for_rows(two: LabPair, expected: list[int]) -> None:
    until(lambda: rows(two.second, SECOND) == [expected] * 3, timeout=60, why=lambda: f"{rows(two.second, SECOND)}")


def replica(two: LabPair) -> list[dict[str, str]]:
    """Return the node and source address of each running replica."""
    found = []
    for node in SECOND:
        output = two.second.machine(node).sh(
            f'docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=galera_{node}) mariadb -E -e "SHOW SLAVE STATUS"'
        )
        facts = {key.strip(): value.strip() for key, _, value in (line.partition(":") for line in output.splitlines())}
        if facts.get("Slave_IO_Running") == "Yes":
            found.append({"node": node, "host": facts["Master_Host"]})
    return found


def ensure_replicating(two: LabPair) -> None:
    """Ensure that the source has rows, and that the standby was restored from a backup and is replicating."""
    two.ensure_built()
    if rows(two.second, SECOND) and replica(two):
        return
    if not rows(two.first, FIRST):
        write(two.first, "CREATE TABLE kept (number INT PRIMARY KEY)", "INSERT INTO kept SELECT seq FROM seq_1_to_10")
    for command in two.commands("Set up replication"):
        type_commands(two.first, [command])
        if command.startswith("swarmbook backup"):
            write(two.first, "INSERT INTO kept SELECT COALESCE(MAX(number), 0) + 1 FROM kept")


@contextlib.contextmanager
def disconnected(two: LabPair, nodes: list[str]) -> Iterator[None]:
    """Drop the packets from these nodes of the standby to the source."""
    network = f"swarmbook-{two.first.name}"
    sources = [two.first.machine(node).inspect()["NetworkSettings"]["Networks"][network]["IPAddress"] for node in FIRST]
    try:
        for node in nodes:
            two.second.machine(node).sh("; ".join(f"ip route replace blackhole {address}/32" for address in sources))
        yield
    finally:
        for node in nodes:
            two.second.machine(node).sh("; ".join(f"ip route del blackhole {address}/32" for address in sources))


def test_standby_is_refused_without_a_usable_source_or_backup(two: LabPair) -> None:
    two.ensure_built()
    two.first.book("standby").refused(2, "standby_of: ''", "swarmbook explain standby-of-nothing")
    bare = two.first.file(mariadb_port=0)
    two.second.book("standby", standby_of=bare).refused(2, "mariadb_port: 0", "swarmbook explain standby-of-nothing")
    two.second.book("standby").refused(
        3,
        "no backup with GTIDs of the source",
        f"restore PARAMS --of {two.first.name}",
        "swarmbook explain standby-not-seeded",
    )
    assert len(takes_writes(two.second)) == 1, "a refused command must not fence the writer"


def test_a_standby_that_cannot_connect_keeps_its_data(two: LabPair) -> None:
    two.ensure_built()
    write(two.second, "CREATE TABLE own (id INT PRIMARY KEY)", "INSERT INTO own VALUES (1)")
    with disconnected(two, SECOND[-1:]):
        two.second.book("restore", "--of", two.first.name, "--yes").refused(3, "explain standby-cannot-read")
        assert ask(two.second, SECOND[0], "SELECT id FROM own") == [(1,)]


def test_the_inspection_cell_of_notebook_28_shows_the_replica_status(two: LabPair) -> None:
    ensure_replicating(two)
    (result,) = run_inspection_cells(two.second, "28")
    result.passed("Slave_IO_Running: Yes", "Seconds_Behind_Master: ")


def test_a_schema_change_keeps_its_collation_and_time_zone_on_the_standby(two: LabPair) -> None:
    ensure_replicating(two)
    write(
        two.first,
        "CREATE TABLE converted (id INT PRIMARY KEY, tag TEXT) CHARSET latin1",
        "INSERT INTO converted VALUES (1, 'a')",
        "ALTER TABLE converted CONVERT TO CHARACTER SET utf8mb4",
        "SET STATEMENT time_zone = '+05:00' FOR ALTER TABLE converted ADD at TIMESTAMP DEFAULT '2020-01-01 12:00:00'",
    )
    query = "SELECT COLLATION(tag), HOUR(at) FROM converted"
    for node in SECOND:
        until(
            lambda node=node: ask(two.second, node, "SELECT 1 FROM information_schema.COLUMNS WHERE COLUMN_NAME = 'at'")
        )
        assert ask(two.second, node, query) == [("utf8mb4_uca1400_ai_ci", 7)]
    own_gtids = {ask(two.second, node, "SELECT CAST(WSREP_LAST_SEEN_GTID() AS CHAR)")[0] for node in SECOND}
    assert len(own_gtids) == 1, "the members would number their next transactions differently"


def test_replication_survives_the_loss_of_the_replica_and_of_its_source_member(two: LabPair) -> None:
    ensure_replicating(two)
    wait_for_rows(two, list(range(1, 12)))
    assert takes_writes(two.second) == []
    two.second.book("verify", "--quiet").expect(0, " 0 failed; ")
    two.second.book("run", "--only", "20").expect(0)
    # The former writer is now read-only, so its scheduler takes a first backup.
    two.second.book("run", "--only", "11").expect(0)
    two.second.book("plan", "--check").expect(0)
    assert (
        f"{two.first.name}/galera"
        in two.second.book("switch-writer", SECOND[0]).refused(3, "--take-over switch").output
    )
    assert "replica" in two.second.book("status").output
    before = replica(two)
    assert len(before) == 1
    # A schema change and two large transactions.
    write(
        two.first, "ALTER TABLE kept ADD COLUMN v VARCHAR(200)", "INSERT INTO kept SELECT seq + 100, MD5(seq) FROM seq_1_to_20000",
        "DELETE FROM kept WHERE number > 100",
    )  # fmt: skip
    wait_for_rows(two, list(range(1, 12)))

    holder = two.second.machine(before[0]["node"])
    holder.sh(f"docker kill $(docker ps -q --filter label=com.docker.swarm.service.name=galera_{before[0]['node']})")
    write(two.first, "INSERT INTO kept (number) VALUES (12)")
    wait_for_rows(two, list(range(1, 13)))

    reads_from = until(lambda: replica(two), why="no member is replicating")[0]["host"]
    node = next(
        name for name in FIRST if reads_from in [net["IPAddress"] for net in two.first.machine(name).inspect()["NetworkSettings"]["Networks"].values()]
    )  # fmt: skip
    two.first.machine(node).stop()
    two.first.machine(node).start()
    write(two.first, "INSERT INTO kept (number) VALUES (13)")
    wait_for_rows(two, list(range(1, 14)))
    two.second.book("standby").expect(0)
    assert not [step for chapter in two.second.summary()["chapters"] for step in chapter["steps"] if step["changes"]]


def test_a_lagging_or_disconnected_standby_raises_an_alert(two: LabPair) -> None:
    """A table lock causes the lag, and a blackhole route causes the disconnection."""
    ensure_replicating(two)
    two.second.book("run", "--only", "24").expect(0)
    assert not alerts_named(two.second, "StandbyBehind") and not alerts_named(two.second, "StandbyStopped")
    (holder,) = (each["node"] for each in replica(two))
    # The previous test restarted a machine of the source, whose member may still be joining.
    number = until(lambda: rows(two.first, FIRST), why="not every member of the first cluster serves")[0][-1] + 1
    shell = two.second.machine(holder).sh
    client = f"$(docker ps -q --filter label=com.docker.swarm.service.name=galera_{holder}) mariadb app -Ne"
    shell(f"docker exec -d {client} 'LOCK TABLES kept READ; SELECT SLEEP(3600)'")
    sleeping = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO = 'SELECT SLEEP(3600)'"
    session = until(lambda: shell(f'docker exec {client} "{sleeping}"').strip(), why="the table is not locked")
    try:
        write(two.first, f"INSERT INTO kept (number) VALUES ({number})")
        until(lambda: alerts_named(two.second, "StandbyBehind"), pause=1, why="the lag raises no alert")
    finally:
        shell(f"docker exec {client} 'KILL {session}'")
    wait_until_cleared(two.second, "StandbyBehind")
    assert number in rows(two.second, SECOND)[0]

    with disconnected(two, SECOND):
        until(
            lambda: alerts_named(two.second, "StandbyStopped"),
            timeout=150,
            pause=1,
            why="the disconnection raises no alert",
        )
    wait_until_cleared(two.second, "StandbyStopped")


def test_a_takeover_from_a_lost_source_is_refused_while_the_source_accepts_writes(two: LabPair) -> None:
    ensure_replicating(two)
    two.second.book("standby", "--take-over", "lost", "--yes").refused(
        3, "--take-over switch", "swarmbook explain standby-lags"
    )
    two.second.book("standby", "--take-over", "switch").refused(2, "PROMOTE")
    assert takes_writes(two.second) == [] and len(takes_writes(two.first)) == 1


def test_a_switchover_and_a_switchback_lose_no_rows(two: LabPair) -> None:
    ensure_replicating(two)
    before = rows(two.first, FIRST)[0]
    two.second.book("standby", "--take-over", "switch", "--yes").expect(0)
    assert takes_writes(two.first) == [] and len(takes_writes(two.second)) == 1
    assert rows(two.second, SECOND) == [before] * 3
    write(two.second, "INSERT INTO kept (number) VALUES (1001)")
    two.second.book("verify", "--quiet").expect(0, " 0 failed; ")
    two.second.book("standby").refused(3, "this cluster was promoted", "swarmbook explain standby-not-seeded")

    back = {"standby_of": f"params/{two.second.name}.yaml"}
    two.first.book("standby", **back).expect(0)
    until(lambda: rows(two.first, FIRST) == [[*before, 1001]] * 3, timeout=60, why=lambda: f"{rows(two.first, FIRST)}")
    two.first.book("standby", "--take-over", "switch", "--yes", **back).expect(0)
    assert takes_writes(two.second) == [] and len(takes_writes(two.first)) == 1
    write(two.first, "INSERT INTO kept (number) VALUES (1002)")
    two.second.book("standby").expect(0)
    wait_for_rows(two, [*before, 1001, 1002])


def test_the_standby_takes_over_from_a_lost_source(two: LabPair) -> None:
    ensure_replicating(two)
    write(two.first, "INSERT INTO kept (number) VALUES (2001)")
    before = rows(two.first, FIRST)[0]
    wait_for_rows(two, before)
    for node in FIRST:
        two.first.machine(node).stop()
    two.second.book("standby", "--take-over", "switch", "--yes").refused(
        3,
        "does not respond, so it cannot be made read-only",
        "--take-over lost",
        "swarmbook explain standby-cannot-read",
    )
    two.second.book("standby", "--take-over", "lost", "--yes").expect(0)
    assert len(takes_writes(two.second)) == 1
    assert rows(two.second, SECOND) == [before] * 3
    write(two.second, "INSERT INTO kept (number) VALUES (3001)")


def test_the_last_lab_removes_the_shared_network(two: LabPair) -> None:
    two.ensure_built()
    two.first.book("cancel", "--yes").expect(0)
    assert two.first.leftovers() == [f"network swarmbook-{two.first.name}"]
    assert all(two.second.machine(node).running for node in SECOND)
    two.second.book("cancel", "--yes").expect(0)
    assert two.first.leftovers() == two.second.leftovers() == []
