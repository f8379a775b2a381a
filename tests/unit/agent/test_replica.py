"""The replica of a standby: what its agent reads, where it begins, and when it tries another address."""

from __future__ import annotations

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.replica import (
    ADD_HISTORY,
    EVERY_S,
    RETRY_S,
    ReplicaControl,
    ReplicationSource,
    highest,
    read_following,
    read_replica,
)
from swarmbook.agent.status import Status, metrics

ROW = ["following", "lab/galera", "10.0.0.1:3306 10.0.0.2:3306", "standby_7", "7-7-0,5-5-3", "1"]
SAID = """*************************** 1. row ***************************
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


def said(io: str = "Yes", sql: str = "Yes", error: str = "", behind: str = "2") -> str:
    return SAID.format(io=io, sql=sql, error=error, behind=behind)


class World:
    """A server that keeps what it was asked, and says what it is given to say."""

    def __init__(self) -> None:
        self.asked: list[str] = []
        self.says = ""
        self.pos = ["", ""]
        self.history: str | None = ""
        self.source = status(OLD)
        self.follower = ReplicaControl(self.ask, lambda _: None, lambda: self.says, lambda *_: lambda: self.source)
        self.now = 0.0

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / EVERY_S)):
            self.follower.look(following(), serves=True, holds=True, now=self.now)
            self.now += EVERY_S

    def ask(self, *statements: str, timeout_s: float = 5.0) -> list[list[str]]:
        self.asked += statements
        if statements[0].startswith("SELECT 'pos'"):
            return [["pos", *self.pos], ["kept", "NULL"], ["own", "9"]]
        if statements[0] == ADD_HISTORY:
            self.history = self.history or statements[1].split("'")[1]
        if statements[-1].startswith("SELECT 'history'"):
            return [["ERROR 1054 (42S22)"]] if self.history is None else [["history", self.history]]
        return []

    def hosts(self) -> list[str]:
        return [found[1] for each in self.asked if (found := re.search(r"MASTER_HOST = '([^']+)'", each))]

    def begins(self) -> list[str]:
        return [found[1] for each in self.asked if (found := re.search(r"gtid_slave_pos = '([^']*)'", each))]


def following() -> ReplicationSource:
    found = read_following(ROW)
    assert found is not None
    return found


def test_the_row_is_read_and_held_to_what_it_may_be() -> None:
    assert following() == ReplicationSource(
        "lab/galera", (("10.0.0.1", 3306), ("10.0.0.2", 3306)), "standby_7", "7-7-0,5-5-3"
    )
    assert read_following([*ROW[:-1], "0"]) is None, "it took over"
    assert read_following(ROW[:-1]) is None
    bad = read_following(["following", "a'b", "x'; DROP:1 10.0.0.2:3306", "u'", "7-7-1'", "1"])
    assert bad == ReplicationSource("ab", (("10.0.0.2", 3306),), "u", "")


def test_what_the_server_says_of_its_replica() -> None:
    found = read_replica(said())
    assert found is not None
    assert (found.state, found.seconds, found.received, found.host) == ("runs", 2, "7-7-19,5-5-3", ("10.0.0.1", 3306))
    assert read_replica("") is None
    for words, state in (
        (said(io="Connecting", behind="NULL"), "connects"),
        (said(io="Connecting", error="error connecting"), "no source"),
        (said(sql="No"), "stopped"),
    ):
        found = read_replica(words)
        assert found is not None and found.state == state


def test_it_begins_behind_what_is_here_of_the_sources_domains() -> None:
    world = World()
    world.pos = ["7-7-12,9-9-40,100001-9-2", "7-7-11"]
    world.run(2)
    assert world.begins() == ["5-5-3,7-7-12"], "not its own domain, and no domain of a member's own"
    assert world.hosts() == ["10.0.0.1"]
    fresh = World()
    fresh.run(2)
    assert fresh.begins() == ["5-5-3"], "0 names a domain of which nothing is here"


def test_it_tries_the_next_address_and_comes_round() -> None:
    world = World()
    world.says = said(io="Connecting", error="error connecting")
    world.run(3 * RETRY_S + 2)
    assert world.hosts() == ["10.0.0.1", "10.0.0.2", "10.0.0.1", "10.0.0.2"]
    asked = len(world.asked)
    world.says = said()
    world.run(100)
    assert len(world.asked) == asked, "one that runs is left alone"


@pytest.mark.parametrize("recorded", [None, ""], ids=["a table from 0.1.0", "a row without a UUID"])
def test_the_uuid_is_recorded_at_the_first_connection(recorded: str | None) -> None:
    world = World()
    world.history = recorded
    world.run(2)
    assert (world.history, world.hosts()) == (OLD, ["10.0.0.1"])


def test_a_source_with_a_new_history_is_not_followed() -> None:
    world = World()
    world.run(2)
    world.says = said()
    world.run(2)
    world.asked.clear()
    world.says, world.source = said(io="Connecting"), "ERROR 2002 (HY000): Can't connect"
    world.run(1)
    assert world.asked == ["STOP SLAVE IO_THREAD;"], "the server must not reconnect by itself"
    world.says = said(io="No")
    world.run(1)
    assert world.follower.replica is not None and "ERROR 2002" in world.follower.replica.error
    for world.source in (status(NEW), "", status(OLD, ready="OFF")):
        world.run(2 * RETRY_S)
        assert world.follower.replica.state == "diverged"
        assert "swarmbook explain standby-diverged" in world.follower.replica.error
    assert (world.hosts(), world.history) == ([], OLD)


def test_the_source_is_checked_again_after_a_long_pause() -> None:
    world = World()
    world.run(2)
    world.says = said()
    world.run(2)
    world.source, world.now = status(NEW), world.now + 600
    world.run(2)
    assert world.follower.replica is not None and world.follower.replica.state == "diverged"


def test_a_source_member_without_quorum_is_skipped() -> None:
    world = World()
    world.source = status(OLD, ready="OFF")
    world.run(2)
    assert (world.hosts(), world.history) == ([], "")


def test_it_stops_where_it_has_not_to_run() -> None:
    world = World()
    world.follower.look(following(), serves=True, holds=False, now=0.0)
    assert not world.asked
    world.follower.look(following(), serves=True, holds=True, now=1.0)
    world.follower.look(following(), serves=False, holds=True, now=2.0)
    assert "RESET SLAVE ALL;" not in world.asked, "a member without quorum is not asked to stop what has stopped"
    world.follower.look(None, serves=True, holds=True, now=3.0)
    assert world.asked[-2:] == ["STOP SLAVE;", "RESET SLAVE ALL;"]
    assert world.follower.replica is None
    waits = ReplicationSource("lab/galera", (), "", "")
    world.asked.clear()
    world.follower.look(waits, serves=True, holds=True, now=9.0)
    assert not world.asked, "one that is only fenced follows no one"


GTIDS = st.lists(st.tuples(st.integers(1, 4), st.integers(1, 3), st.integers(1, 99)), max_size=6)


@given(GTIDS, GTIDS)
def test_the_highest_of_each_domain(one: list[tuple[int, int, int]], two: list[tuple[int, int, int]]) -> None:
    text = [",".join("-".join(map(str, gtid)) for gtid in each) for each in (one, two)]
    found = {int(gtid.split("-")[0]): int(gtid.split("-")[2]) for gtid in highest(*text).split(",") if gtid}
    wanted: dict[int, int] = {}
    for domain, _, number in [*one, *two]:
        wanted[domain] = max(wanted.get(domain, 0), number)
    assert found == wanted


@pytest.mark.parametrize(("replica", "shown"), [(said(), True), (said(sql="No", behind="NULL"), False)])
def test_prometheus_is_given_it(replica: str, shown: bool) -> None:
    text = metrics(Status(follows="lab/galera", replica=read_replica(replica)), False, True, True)
    assert "swarmbook_member_follows 1" in text
    assert f"swarmbook_member_replica_runs {int(shown)}" in text
    assert ("swarmbook_member_replica_behind_seconds 2" in text) is shown
    assert "follows" not in metrics(Status(), True, True, True)
