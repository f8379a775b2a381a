"""Failover and handover under load, while members are killed, stopped or frozen.

The tests rely only on acknowledged commits, and on the servers' own state, which is sampled ten times a second.
"""

import contextlib
import itertools
import json
import re
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

import pymysql
import pytest

from .conftest import ROOT, Lab, until
from .writer import ask

pytestmark = pytest.mark.long
NODES = ["e1", "e2", "e3"]
WRITER, READER = 3307, 3308
#: The file that receives the measurements, one line per test.
RESULTS = ROOT / "test-results" / "endpoint.jsonl"


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=8, endpoint_writer_port=WRITER, endpoint_reader_port=READER, with_endpoint=True)


def container(lab: Lab, node: str, service: str = "") -> str:
    named = service or f"galera_{node}"
    return lab.machine(node).sh(f"docker ps -q --filter label=com.docker.swarm.service.name={named} | head -n 1")


def inside(lab: Lab, node: str, command: str) -> str:
    """Run a command in the member's container."""
    return lab.machine(node).sh(f"docker exec {container(lab, node)} {command}")


def agent_status(lab: Lab, node: str) -> dict[str, Any]:
    """Return the status from a member's agent, or an empty dictionary if it does not respond."""
    code, output = lab.machine(node).try_sh(
        f"docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=galera_{node} | head -n 1) "
        "curl -s -m 2 http://127.0.0.1:9200/"
    )
    found: dict[str, Any] = json.loads(output) if code == 0 and output.startswith("{") else {}
    return found


def writer(lab: Lab) -> str:
    """Wait until all members are Synced and exactly one is writable, and return that member's node."""

    def settled() -> str:
        statuses = {node: agent_status(lab, node) for node in NODES}
        if not all(output.get("reader") for output in statuses.values()):
            return ""
        found = [node for node, output in statuses.items() if output["writer"]]
        fenced = [node for node, output in statuses.items() if output["read_only"]]
        return found[0] if len(found) == 1 and len(fenced) == len(NODES) - 1 else ""

    return str(until(settled, pause=1, why=lambda: str({node: agent_status(lab, node) for node in NODES})))


def connect(lab: Lab, node: str, port: int, **options: Any) -> Any:
    """Connect to a node's port as the application, with its password and the database's CA."""
    context = ssl.create_default_context(cafile=str(lab.ca("database")))
    return pymysql.connect(
        host="localhost", port=int(lab.address_of(node, port).rpartition(":")[2]), user="app", password=lab.secret("galera-password"),
        database="app", ssl=context, connect_timeout=30, read_timeout=30, write_timeout=30, **options,
    )  # fmt: skip


@dataclass
class Load:
    """Clients that insert one row per transaction through the writer's port, and retry after a failure.

    ``name`` is the prefix of the row IDs.
    """

    lab: Lab
    name: str
    commits: list[tuple[float, str]] = field(default_factory=list)
    errors: list[tuple[float, str]] = field(default_factory=list)
    writable: list[tuple[float, float, str]] = field(default_factory=list)
    #: Transactions that failed twice.
    failed_twice: list[str] = field(default_factory=list)
    #: Seconds for which each Consul name still resolved to the dead member.
    named: dict[str, float] = field(default_factory=dict)

    def __enter__(self) -> Load:
        with contextlib.closing(connect(self.lab, NODES[0], WRITER)) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE IF NOT EXISTS rows_of_load (id VARCHAR(64) PRIMARY KEY) ENGINE=InnoDB")
        self._done = threading.Event()
        self._threads = [threading.Thread(target=self._write, args=(node,)) for node in NODES]
        self._threads += [threading.Thread(target=self._sample, args=(node,)) for node in NODES]
        for thread in self._threads:
            thread.start()
        self.wait_for_commits()
        return self

    def __exit__(self, *exc: object) -> None:
        self._done.set()
        for thread in self._threads:
            thread.join()

    def wait_for_commits(self) -> None:
        """Wait for 50 more commits."""
        before = len(self.commits)
        until(lambda: len(self.commits) > before + 50, why=lambda: f"no commits: {self.errors[-5:]}")

    def _write(self, node: str) -> None:
        connection, number = None, 0
        while not self._done.is_set():
            number += 1
            row, failed = f"{self.name}-{node}-{number}", 0
            while not self._done.is_set():
                try:
                    connection = connection or connect(self.lab, node, WRITER)
                    with connection.cursor() as cursor:
                        cursor.execute("INSERT INTO rows_of_load VALUES (%s)", (row,))
                    connection.commit()
                except pymysql.err.IntegrityError:
                    break  # the connection broke during a COMMIT that succeeded
                except (pymysql.err.MySQLError, OSError) as error:
                    self.errors.append((time.time(), str(error)))
                    failed += 1
                    if failed == 2:
                        self.failed_twice.append(f"{row}: {error}")
                    if connection is not None:
                        with contextlib.suppress(Exception):
                            connection.close()
                    connection = None
                else:
                    self.commits.append((time.time(), row))
                    break

    def _sample(self, node: str) -> None:
        """Keep sampling whether a member is writable."""
        query = (
            "SET SESSION wsrep_sync_wait = 0, wsrep_dirty_reads = ON; SHOW GLOBAL VARIABLES LIKE 'read_only'; "
            "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_status'"
        )
        while not self._done.wait(0.1):
            began = time.time()
            code, output = self.lab.machine(node).try_sh(
                f"docker exec $(docker ps -q --filter label=com.docker.swarm.service.name=galera_{node} | head -n 1) "
                f'timeout 2 mariadb -N -e "{query}" 2>/dev/null'
            )
            if code == 0 and "OFF" in output and "Primary" in output:
                self.writable.append((began, time.time(), node))

    @property
    def gap(self) -> float:
        """The longest time without a commit, in seconds."""
        at = sorted(moment for moment, _ in self.commits)
        return max((later - earlier for earlier, later in itertools.pairwise(at)), default=0.0)

    @property
    def overlap(self) -> float:
        """Seconds for which the old writer was still writable after the new one had become writable."""
        first = min(self.writable)[2]
        after = [ended for _, ended, node in self.writable if node != first]
        return max(0.0, max(began for began, _, node in self.writable if node == first) - min(after)) if after else 0.0

    def assert_no_commit_lost(self) -> None:
        """Assert that every member has every acknowledged commit, and save the measurements."""
        rows = {row for _, row in self.commits}
        for node in NODES:
            query = f"SET SESSION wsrep_sync_wait = 1; SELECT id FROM app.rows_of_load WHERE id LIKE '{self.name}-%'"
            present = set(inside(self.lab, node, f'mariadb -N -e "{query}"').split())
            assert not rows - present, f"{len(rows - present)} acknowledged commits are not on {node}"
        RESULTS.parent.mkdir(exist_ok=True)
        figures = {
            "what": self.name, "commits": len(rows), "longest gap": round(self.gap, 3), "errors": len(self.errors), "overlap": round(self.overlap, 3),
            **({"still named": self.named} if self.named else {}),
        }  # fmt: skip
        with RESULTS.open("a") as file:
            file.write(json.dumps(figures) + "\n")


def dns_removal_times(lab: Lab, address: str, asked: str) -> dict[str, float]:
    """Return the seconds for which each Consul name still resolves to a killed member, as seen from ``asked``."""
    began, gone = time.monotonic(), dict[str, float]()

    def both_removed() -> bool:
        for role in {"writer", "reader"} - gone.keys():
            code, output = lab.machine(asked).try_sh(
                f"docker exec {container(lab, asked)} getent ahostsv4 galera-{role}.service.consul"
            )
            if code in (0, 2) and address not in {line.split()[0] for line in output.splitlines() if line}:
                gone[role] = round(time.monotonic() - began, 1)
        return len(gone) == 2

    until(both_removed, pause=0.1, why="Consul still resolves to the dead member")
    return gone


@contextlib.contextmanager
def connecting_clients(lab: Lab) -> Iterator[None]:
    """Connect continuously, and assert that every attempt is accepted or refused instead of hanging.

    When HAProxy closes the sessions of a failed server, it misses those that are still connecting.
    """
    done, waited = threading.Event(), [0.0]

    def connect_repeatedly(node: str) -> None:
        while not done.is_set():
            began = time.monotonic()
            with contextlib.suppress(pymysql.err.MySQLError, OSError), contextlib.closing(connect(lab, node, WRITER)):
                pass
            waited.append(time.monotonic() - began)

    threads = [threading.Thread(target=connect_repeatedly, args=(node,)) for node in NODES * 3]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()
    assert max(waited) < 25, f"one of {len(waited)} connection attempts hung for {max(waited):.0f} s"


@pytest.fixture
def load(lab: Lab, request: pytest.FixtureRequest) -> Iterator[Callable[[], Load]]:
    name = re.sub("[^a-z]", "-", request.node.name.removeprefix("test_"))[:24]
    yield lambda: Load(lab, name)


def test_a_full_run_deploys_the_endpoint(lab: Lab) -> None:
    output = lab.ensure_built().output
    assert "Deploy HAProxy" in output and "Test the endpoint" in output
    assert "writer" in output, "the output must show how applications connect"
    found = lab.book("endpoint", "--json").expect(0).json
    assert found["writer"].pop("member") == f"galera-{writer(lab)}"
    assert set(found) == {"writer", "reader"}
    assert {key for endpoint in found.values() for key in endpoint} == {
        "host", "port", "network", "others", "user", "database", "ca", "password_file", "consul",
    }  # fmt: skip
    endpoint = found["writer"]
    context = ssl.create_default_context(cafile=endpoint["ca"])
    with open(endpoint["password_file"]) as file:
        password = file.read().strip()
    connection = pymysql.connect(
        host=endpoint["host"],
        port=endpoint["port"],
        user=endpoint["user"],
        password=password,
        database=endpoint["database"],
        ssl=context,
    )
    with contextlib.closing(connection), connection.cursor() as cursor:
        cursor.execute("SELECT @@wsrep_node_name, @@read_only")
        assert cursor.fetchone() == (f"galera-{writer(lab)}", 0)
    # A second run finds nothing to change, and leaves the election as it is.
    before = writer(lab)
    lab.book("run").expect(0)
    assert all(chapter["changes"] == 0 for chapter in lab.summary()["chapters"] if chapter["number"] == "07")
    assert writer(lab) == before
    rows = lab.book("status", "--json").expect(0).json
    assert {row["node"]: row["galera"] for row in rows} == {
        node: f"Synced, Primary, {'writer' if node == before else 'fenced'}" for node in NODES
    }
    lab.book("verify", "--quiet").expect(0, f"{lab.name}: fine: ")


def test_all_members_except_the_writer_are_read_only(lab: Lab) -> None:
    lab.ensure_built()
    first = writer(lab)
    for node in NODES:
        query = "SELECT @@global.read_only"
        assert inside(lab, node, f'mariadb -N -e "{query}"') == ("0" if node == first else "1")
    names = "galera-writer.service.consul galera-reader.service.consul"
    own = {node: inside(lab, node, "hostname -i").split() for node in NODES}

    def in_consul() -> bool:
        found = [
            inside(lab, first, f"getent ahostsv4 {name} | cut -d' ' -f1 | sort -u").split() for name in names.split()
        ]
        return len(found[0]) == 1 and found[0][0] in own[first] and len(found[1]) == len(NODES) - 1

    until(in_consul, why="Consul must list exactly one writer, and the other members as readers")


def test_a_myisam_table_is_replicated_and_the_reader_rejects_writes(lab):
    lab.ensure_built()
    with contextlib.closing(connect(lab, NODES[0], WRITER)) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE noon (utc DATETIME PRIMARY KEY) ENGINE=MyISAM")
        cursor.execute("INSERT INTO noon VALUES ('2026-07-01 12:00')")
        connection.commit()
    with contextlib.ExitStack() as stack:
        for _ in NODES:  # sessions that stay open are spread over the members
            cursor = stack.enter_context(contextlib.closing(connect(lab, NODES[0], READER))).cursor()
            cursor.execute("SET wsrep_sync_wait = 1")
            cursor.execute("SELECT HOUR(CONVERT_TZ(utc, 'UTC', 'Europe/Berlin')) FROM noon")
            assert cursor.fetchall() == ((14,),)
            with pytest.raises(pymysql.OperationalError, match="1290"):
                cursor.execute("DELETE FROM noon")


def test_a_member_that_is_not_synced_does_not_become_the_writer(lab: Lab) -> None:
    lab.ensure_built()
    first = writer(lab)
    other = next(node for node in NODES if node != first)
    lab.book("switch-writer", "e9").refused(2, "e9 has no Galera member", "e1, e2, e3")
    inside(lab, other, "mariadb -e 'SET GLOBAL wsrep_desync = 1'")
    try:
        until(lambda: agent_status(lab, other).get("reader") is False, why="the member is still Synced")
        lab.book("switch-writer", other).refused(3, other, "Donor/Desynced", "swarmbook explain writer-not-synced")
    finally:
        inside(lab, other, "mariadb -e 'SET GLOBAL wsrep_desync = 0'")
    assert writer(lab) == first


def test_the_writer_hands_over_under_load(lab: Lab, load: Callable[[], Load]) -> None:
    lab.ensure_built()
    first = writer(lab)
    after = next(node for node in NODES if node != first)
    with load() as running:
        done = lab.book("switch-writer", after, "--json").expect(0).json
        assert (done["before"], done["after"]) == (first, after)
        running.wait_for_commits()
    assert not running.failed_twice, "every transaction must succeed after one retry"
    assert not running.overlap, "the old writer must be fenced first"
    running.assert_no_commit_lost()
    assert writer(lab) == after
    again = lab.book("switch-writer", after, "--json").expect(0).json
    assert (again["before"], again["after"]) == (after, after)


def test_transactions_that_wait_for_each_other_do_not_hold_up_the_handover(lab: Lab) -> None:
    """The fence (setting ``read_only`` on the old writer) causes a deadlock.

    Transaction A holds a row lock and waits for the fence. The fence waits for transaction B, which needs A's row.
    """
    lab.ensure_built()
    first = writer(lab)
    after = next(node for node in NODES if node != first)
    with contextlib.closing(connect(lab, first, WRITER)) as holds, contextlib.closing(connect(lab, first, WRITER)) as waits:  # fmt: skip
        holder, waiter = holds.cursor(), waits.cursor()
        holder.execute("CREATE OR REPLACE TABLE knot (id INT PRIMARY KEY, value INT)")
        holder.execute("INSERT INTO knot VALUES (1, 0), (2, 0)")
        holds.commit()
        holder.execute("UPDATE knot SET value = 1 WHERE id = 1")

        def work(cursor: Any, row: int) -> None:
            with contextlib.suppress(pymysql.MySQLError):  # the fence kills the session
                while True:
                    cursor.execute("UPDATE knot SET value = value + 1 WHERE id = %s", (row,))

        busy = [threading.Thread(target=work, args=args, daemon=True) for args in ((waiter, 1), (holder, 2))]
        for thread in busy:
            thread.start()
        lab.book("switch-writer", after).expect(0)
        for thread in busy:
            thread.join()
    assert "cannot set read_only" not in lab.machine(first).sh(f"docker logs --since 60s {container(lab, first)} 2>&1")
    assert writer(lab) == after


def test_a_killed_writer_is_replaced_without_data_loss(lab: Lab, load: Callable[[], Load]) -> None:
    lab.ensure_built()
    first = writer(lab)
    address, other = inside(lab, first, "hostname -i").split()[0], next(node for node in NODES if node != first)
    with load() as running, connecting_clients(lab):
        lab.machine(first).sh(f"docker kill {container(lab, first)}")
        running.named = dns_removal_times(lab, address, other)
        running.wait_for_commits()
        after = writer(lab)
        assert after != first
    assert not running.overlap
    running.assert_no_commit_lost()
    assert writer(lab) == after, "a returning member must not take the role back"


def test_sql_waits_for_the_end_of_a_failover(lab):
    lab.ensure_built()
    first = writer(lab)
    lab.machine(first).sh("pkill -STOP -x mariadbd")
    try:
        done = lab.swarmbook("sql", lab.file(), input="SELECT @@wsrep_node_name, @@read_only;").expect(0)
    finally:
        lab.machine(first).try_sh("pkill -CONT -x mariadbd")
    name, read_only = done.out.split()[-2:]
    assert name != f"galera-{first}" and read_only in ("0", "OFF")


def test_a_writer_hands_over_when_it_is_stopped(lab: Lab, load: Callable[[], Load]) -> None:
    lab.ensure_built()
    first = writer(lab)
    with load() as running:
        lab.machine(first).sh(f"docker stop -t 120 {container(lab, first)}")
        running.wait_for_commits()
        assert writer(lab) != first
    assert not running.failed_twice, "every transaction must succeed after one retry"
    assert not running.overlap, "the old writer must be fenced first"
    running.assert_no_commit_lost()


def test_a_writer_that_an_operator_reconnects_to_the_cluster_rejoins_without_data_loss(lab, load):
    """Galera cannot reconnect with the timeouts that the agent has set, so the agent restarts the server."""
    lab.ensure_built()
    first = writer(lab)
    before = container(lab, first)
    with load() as running:
        inside(lab, first, "mariadb -e 'SET GLOBAL wsrep_cluster_address = @@wsrep_cluster_address'")
        until(lambda: container(lab, first) not in ("", before), why="the member was not restarted")
        running.wait_for_commits()
        assert writer(lab) != first
    assert not running.overlap
    running.assert_no_commit_lost()


def test_a_frozen_writer_is_replaced_without_data_loss(lab: Lab, load: Callable[[], Load]) -> None:
    """When the old writer resumes, it must discover that it has lost the role."""
    lab.ensure_built()
    first = writer(lab)
    frozen = container(lab, first)
    with load() as running:
        lab.machine(first).sh(f"docker pause {frozen}")
        try:
            until(
                lambda: any(agent_status(lab, node).get("writer") for node in NODES if node != first),
                why="no other member became the writer",
            )
            running.wait_for_commits()
        finally:
            lab.machine(first).sh(f"docker unpause {frozen}")
        running.wait_for_commits()
        assert writer(lab) != first
    running.assert_no_commit_lost()


def test_a_writer_that_becomes_a_donor_hands_over_its_role(lab: Lab, load: Callable[[], Load]) -> None:
    lab.ensure_built()
    first = writer(lab)
    with load() as running:
        inside(lab, first, "mariadb -e 'SET GLOBAL wsrep_desync = 1'")
        until(
            lambda: any(agent_status(lab, node).get("writer") for node in NODES if node != first),
            why="the writer did not hand over",
        )
        running.wait_for_commits()
        inside(lab, first, "mariadb -e 'SET GLOBAL wsrep_desync = 0'")
    assert not running.failed_twice, "every transaction must succeed after one retry"
    assert not running.overlap, "the old writer must be fenced first"
    running.assert_no_commit_lost()


def test_a_writer_keeps_its_sessions_while_it_catches_up_after_being_a_donor(lab):
    lab.ensure_built()
    first = writer(lab)
    others = [node for node in NODES if node != first]
    toggle = "yes 'SET GLOBAL wsrep_desync = 1; SET GLOBAL wsrep_desync = 0;' | head -n 200"

    def polls_in_state_joined():
        return lab.machine(first).sh(f"docker logs {container(lab, first)} 2>&1").count(": Joined, ")

    def agent_saw_state_joined():
        lab.machine(first).sh(f"{toggle} | docker exec -i {container(lab, first)} mariadb")
        return polls_in_state_joined() > before

    before = polls_in_state_joined()
    with contextlib.ExitStack() as stack:
        for node in others:  # no other member may take over the role
            inside(lab, node, "mariadb -e 'SET GLOBAL wsrep_desync = 1'")
            stack.callback(inside, lab, node, "mariadb -e 'SET GLOBAL wsrep_desync = 0'")
            until(lambda node=node: agent_status(lab, node).get("reader") is False)
        cursor = stack.enter_context(connect(lab, first, WRITER)).cursor()
        until(agent_saw_state_joined)
        cursor.execute("SELECT @@read_only")
        assert cursor.fetchone() in ((0,), ("OFF",))
    assert writer(lab) == first


def test_a_writer_keeps_committing_if_it_cannot_reach_its_joiner(lab, load):
    """After a partition, the overlay network can connect a joiner to one member long before the others."""
    lab.ensure_built()
    first = writer(lab)
    joiner, other = (node for node in NODES if node != first)
    pid = lab.machine(first).sh(f"docker inspect -f '{{{{.State.Pid}}}}' {container(lab, first)}")
    iptables, ist_replies = f"nsenter -t {pid} -n iptables", "INPUT -p tcp --sport 4568 -j DROP"
    with load() as running:
        with contextlib.ExitStack() as stack:
            inside(lab, other, "mariadb -e 'SET GLOBAL wsrep_desync = 1'")  # only the writer can be the donor
            stack.callback(inside, lab, other, "mariadb -e 'SET GLOBAL wsrep_desync = 0'")
            lab.machine(first).sh(f"{iptables} -I {ist_replies}")
            stack.callback(lab.machine(first).sh, f"{iptables} -D {ist_replies}")
            frozen = container(lab, joiner)
            lab.machine(joiner).sh(f"docker pause {frozen}")
            until(lambda: agent_status(lab, first).get("members") == 2)
            running.wait_for_commits()
            lab.machine(joiner).sh(f"docker unpause {frozen}")
            until(lambda: int(lab.machine(first).sh(f"{iptables} -nvxL INPUT 1").split()[0]) > 1, why="no IST began")
            before = len(running.commits)
            until(lambda: len(running.commits) > before + 50, timeout=60, why="the writer is still blocked")
        writer(lab)
    running.assert_no_commit_lost()


def test_a_writer_that_alone_has_dropped_a_table_stops_serving(lab):
    lab.ensure_built()

    def member_at(port):
        with contextlib.suppress(pymysql.MySQLError):
            return ask(lab, NODES[0], "SELECT @@wsrep_node_name", at=port)[0][0]

    differing = until(lambda: member_at(WRITER))
    failing = "CREATE OR REPLACE TABLE report (id INT PRIMARY KEY) SELECT 1 AS id UNION ALL SELECT 1"
    for statement in (
        "CREATE TABLE report (id INT PRIMARY KEY)",
        "INSERT INTO report VALUES (7)",
        "CREATE PROCEDURE send(statement TEXT) EXECUTE IMMEDIATE statement",
    ):
        ask(lab, NODES[0], statement, at=WRITER)
    with pytest.raises(pymysql.IntegrityError):
        ask(lab, NODES[0], "CALL send(%s)", failing, at=WRITER)
    assert ask(lab, NODES[0], "SHOW TABLES LIKE 'report'", at=WRITER) == []

    until(lambda: member_at(WRITER) not in (None, differing), pause=0.5)
    until(lambda: member_at(READER) not in (None, differing))
    for node in NODES:
        for port in (WRITER, READER, READER, READER):
            assert ask(lab, node, "SELECT id FROM report", at=port) == [(7,)]
    lab.book("status").expect(1, "definitions differ")

    ask(lab, NODES[0], "DROP TABLE IF EXISTS report", at=WRITER)
    ask(lab, NODES[0], "DROP PROCEDURE send", at=WRITER)
    until(lambda: member_at(READER) == differing, pause=0.2)


def test_a_frozen_agent_is_restarted_and_its_member_stays_the_writer(lab: Lab) -> None:
    """No other member takes over, because the writer could still commit.

    The test also freezes the supervisor, to delay the agent's restart.
    """
    lab.ensure_built()
    first = writer(lab)
    other, machine = next(node for node in NODES if node != first), lab.machine(first)
    machine.signal_agent("STOP")
    try:
        until(lambda: not agent_status(lab, first), why="the agent still answers")
        lab.book("switch-writer", other).refused(3, "no writer", "swarmbook explain no-writer")
    finally:
        machine.sh("pkill -CONT -f '[g]alera-entrypoint'")
    assert writer(lab) == first
