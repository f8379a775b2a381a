"""A standby's replica: parsing its state, choosing its start position, and retrying other source addresses."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.replica import (
    ADD_HISTORY_COLUMN,
    POLL_INTERVAL_S,
    RETRY_S,
    ReplicaControl,
    ReplicationSource,
    highest_gtids,
    parse_replica_status,
    parse_source_row,
)
from swarmbook.agent.status import Status, metrics

ROW = ["following", "lab/galera", "10.0.0.1:3306 10.0.0.2:3306", "standby_7", "7-7-0,5-5-3", "1"]
REPLICA_STATUS = """*************************** 1. row ***************************
                Slave_IO_State: Waiting for master to send event
                   Master_Host: 10.0.0.1
                   Master_Port: 3306
              Slave_IO_Running: {io}
             Slave_SQL_Running: {sql}
                 Last_IO_Error: {error}
                Last_SQL_Error:
         Seconds_Behind_Master: {behind}
                   Gtid_IO_Pos: 7-7-19,5-5-3
"""
OLD, NEW = "11111111-1111-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"


def status(uuid: str, ready: str = "ON") -> str:
    return f"Variable_name\tValue\nwsrep_cluster_state_uuid\t{uuid}\nwsrep_ready\t{ready}\n"


def replica_status(io: str = "Yes", sql: str = "Yes", error: str = "", behind: str = "2") -> str:
    return REPLICA_STATUS.format(io=io, sql=sql, error=error, behind=behind)


class FakeServer:
    """Records statements and returns configurable results."""

    def __init__(self) -> None:
        self.statements: list[str] = []
        self.status = ""
        self.pos = ["", ""]
        self.history: str | None = ""
        self.source = status(OLD)
        self.control = ReplicaControl(self.query, lambda _: None, lambda: self.status, lambda *_: lambda: self.source)
        self.now = 0.0

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / POLL_INTERVAL_S)):
            self.control.reconcile(following(), serves=True, is_writer=True, now=self.now)
            self.now += POLL_INTERVAL_S

    def query(self, *statements: str, timeout_s: float = 5.0) -> list[list[str]]:
        self.statements += statements
        if statements[0].startswith("SELECT 'pos'"):
            return [["pos", *self.pos], ["kept", "NULL"], ["own", "9"]]
        if statements[0] == ADD_HISTORY_COLUMN:
            self.history = self.history or statements[1].split("'")[1]
        if statements[-1].startswith("SELECT 'history'"):
            return [["ERROR 1054 (42S22)"]] if self.history is None else [["history", self.history]]
        return []

    def hosts(self) -> list[str]:
        return [found[1] for each in self.statements if (found := re.search(r"MASTER_HOST = '([^']+)'", each))]

    def start_positions(self) -> list[str]:
        return [found[1] for each in self.statements if (found := re.search(r"gtid_slave_pos = '([^']*)'", each))]


def following() -> ReplicationSource:
    found = parse_source_row(ROW)
    assert found is not None
    return found


def test_the_source_row_is_parsed_and_sanitized() -> None:
    assert following() == ReplicationSource(
        "lab/galera", (("10.0.0.1", 3306), ("10.0.0.2", 3306)), "standby_7", "7-7-0,5-5-3"
    )
    assert parse_source_row([*ROW[:-1], "0"]) is None, "the standby has taken over"
    assert parse_source_row(ROW[:-1]) is None
    bad = parse_source_row(["following", "a'b", "x'; DROP(:1 10.0.0.2:3306", "u'", "7-7-1'", "1"])
    assert bad == ReplicationSource("ab", (("10.0.0.2", 3306),), "u", "")


def test_replica_status_is_parsed() -> None:
    found = parse_replica_status(replica_status())
    assert found is not None
    assert (found.state, found.seconds, found.received, found.host) == ("runs", 2, "7-7-19,5-5-3", ("10.0.0.1", 3306))
    assert parse_replica_status("") is None
    for output, state in (
        (replica_status(io="Connecting", behind="NULL"), "connects"),
        (replica_status(io="Connecting", error="error connecting"), "no source"),
        (replica_status(sql="No"), "stopped"),
    ):
        found = parse_replica_status(output)
        assert found is not None and found.state == state


def test_replication_resumes_after_the_last_gtid_of_each_source_domain() -> None:
    server = FakeServer()
    server.pos = ["7-7-12,9-9-40,100001-9-2", "7-7-11"]
    server.run(2)
    assert server.start_positions() == ["5-5-3,7-7-12"], (
        "the cluster's own domain and the members' local domains are excluded"
    )
    assert server.hosts() == ["10.0.0.1"]
    fresh = FakeServer()
    fresh.run(2)
    assert fresh.start_positions() == ["5-5-3"], "sequence number 0 marks a domain with no transactions yet"


def test_the_replica_cycles_through_the_source_addresses() -> None:
    server = FakeServer()
    server.status = replica_status(io="Connecting", error="error connecting")
    server.run(3 * RETRY_S + 2)
    assert server.hosts() == ["10.0.0.1", "10.0.0.2", "10.0.0.1", "10.0.0.2"]
    statements = len(server.statements)
    server.status = replica_status()
    server.run(100)
    assert len(server.statements) == statements, "a running replica must not be restarted"


@pytest.mark.parametrize("recorded", [None, ""], ids=["a table from 0.1.0", "a row without a UUID"])
def test_the_cluster_uuid_of_the_source_is_recorded_at_the_first_connection(recorded: str | None) -> None:
    server = FakeServer()
    server.history = recorded
    server.run(2)
    assert (server.history, server.hosts()) == (OLD, ["10.0.0.1"])


def test_a_standby_stops_replicating_if_the_cluster_uuid_of_its_source_changes() -> None:
    server = FakeServer()
    server.run(2)
    server.status = replica_status()
    server.run(2)
    server.statements.clear()
    server.status, server.source = replica_status(io="Connecting"), "ERROR 2002 (HY000): Can't connect"
    server.run(1)
    assert server.statements == ["STOP SLAVE IO_THREAD;"], "the server must not reconnect by itself"
    server.status = replica_status(io="No")
    server.run(1)
    assert server.control.replica is not None and "ERROR 2002" in server.control.replica.error
    for server.source in (status(NEW), "", status(OLD, ready="OFF")):
        server.run(2 * RETRY_S)
        assert server.control.replica.state == "diverged"
        assert "swarmbook explain standby-diverged" in server.control.replica.error
    assert (server.hosts(), server.history) == ([], OLD)


def test_the_cluster_uuid_of_the_source_is_checked_again_after_a_long_gap_between_polls() -> None:
    server = FakeServer()
    server.run(2)
    server.status = replica_status()
    server.run(2)
    server.source, server.now = status(NEW), server.now + 600
    server.run(2)
    assert server.control.replica is not None and server.control.replica.state == "diverged"


def test_a_source_member_without_quorum_is_skipped() -> None:
    server = FakeServer()
    server.source = status(OLD, ready="OFF")
    server.run(2)
    assert (server.hosts(), server.history) == ([], "")


def test_the_replica_runs_only_on_the_writer_of_a_standby() -> None:
    server = FakeServer()
    server.control.reconcile(following(), serves=True, is_writer=False, now=0.0)
    assert not server.statements
    server.control.reconcile(following(), serves=True, is_writer=True, now=1.0)
    server.control.reconcile(following(), serves=False, is_writer=True, now=2.0)
    assert "RESET SLAVE ALL;" not in server.statements, "the replica of a member without quorum has already stopped"
    server.control.reconcile(None, serves=True, is_writer=True, now=3.0)
    assert server.statements[-2:] == ["STOP SLAVE;", "RESET SLAVE ALL;"]
    assert server.control.replica is None
    no_hosts = ReplicationSource("lab/galera", (), "", "")
    server.statements.clear()
    server.control.reconcile(no_hosts, serves=True, is_writer=True, now=9.0)
    assert not server.statements, "a source without hosts must not start replication"


GTIDS = st.lists(st.tuples(st.integers(1, 4), st.integers(1, 3), st.integers(1, 99)), max_size=6)


@given(GTIDS, GTIDS)
def test_highest_gtids_keeps_the_highest_of_each_domain(
    one: list[tuple[int, int, int]], two: list[tuple[int, int, int]]
) -> None:
    text = [",".join("-".join(map(str, gtid)) for gtid in each) for each in (one, two)]
    found = {int(gtid.split("-")[0]): int(gtid.split("-")[2]) for gtid in highest_gtids(*text).split(",") if gtid}
    expected: dict[int, int] = {}
    for domain, _, number in [*one, *two]:
        expected[domain] = max(expected.get(domain, 0), number)
    assert found == expected


@pytest.mark.parametrize(
    ("replica", "shown"), [(replica_status(), True), (replica_status(sql="No", behind="NULL"), False)]
)
def test_metrics_include_the_replica_state(replica: str, shown: bool) -> None:
    text = metrics(Status(follows="lab/galera", replica=parse_replica_status(replica)), False, True, True)
    assert "swarmbook_member_follows 1" in text
    assert "swarmbook_member_standby_fenced 0" in text
    assert "swarmbook_member_standby_fenced 1" in metrics(Status(follows="a/b", standby_fenced=True), False, True, True)
    assert f"swarmbook_member_replica_runs {int(shown)}" in text
    assert ("swarmbook_member_replica_behind_seconds 2" in text) is shown
    assert "follows" not in metrics(Status(), True, True, True)
