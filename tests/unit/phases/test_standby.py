"""A standby: its start position, the sources that it refuses, and takeovers."""

from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.components.galera.agents import AgentStatus, Replica
from swarmbook.components.galera.replication_source import Source, gtid_domain_id, replication_login
from swarmbook.components.galera.users import Login
from swarmbook.components.standby.local_writes import read_local_writes
from swarmbook.components.standby.pair import ClusterState, ReplicationPair
from swarmbook.components.standby.probe import REPLACED_PREFIX, MemberReplication, SourceRow, read_member
from swarmbook.model.change import Action, Word
from swarmbook.params import Params
from swarmbook.phases.standby.step import DesiredReplication, StartReplication, start_position
from swarmbook.phases.standby.take_over import MAX_LAG_S, DesiredPromotion, TakeOver
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

SOURCE_PARAMS = Params(
    cluster="far", nodes=["f1"], swarm_managers=1, with_endpoint=True, mariadb_binlog_days=1, mariadb_port=3306
)
STANDBY_PARAMS = Params(
    cluster="near", nodes=["n1"], swarm_managers=1, with_endpoint=True, mariadb_binlog_days=1, standby_of="far.yaml"
)
A, B = gtid_domain_id(SOURCE_PARAMS), gtid_domain_id(STANDBY_PARAMS)
SOURCE = Source(SOURCE_PARAMS, Cluster("far", Path("/nowhere")), Path("far.yaml"))
OWNER = SOURCE.owner
NAME, SUBJECT = replication_login(STANDBY_PARAMS)
LOGIN = Login(subject=f"/CN={SUBJECT}")
FOLLOWS = SourceRow(OWNER, "", NAME, f"{A}-{A}-5")


def agent_status(**changes: object) -> AgentStatus:
    return replace(AgentStatus("c" * 64, reader=True, state="Synced", term=3, writer_is="galera-n1"), **changes)  # type: ignore[arg-type]


def pair(*, row: SourceRow | None = None, origin: str = "", standby: str = "", upstream: str | None = f"{A}-{A}-9,100007-{A}-2", **more: object) -> ReplicationPair:  # fmt: skip
    side = ClusterState(
        {"n1": agent_status(replica=Replica("runs", 0), follows=OWNER)},
        {"n1": MemberReplication(standby, "", row, origin)},
        B,
    )
    source = (
        None
        if upstream is None
        else ClusterState(
            {"f1": agent_status(writer=True, read_only=False, writer_is="galera-f1")},
            {"f1": MemberReplication(upstream)},
            A,
        )
    )
    more.setdefault("local_writes", {"n1": ()})
    return ReplicationPair(SOURCE, side, source, LOGIN, **more)  # type: ignore[arg-type]


def desired(how: str = "no") -> DesiredReplication:
    return DesiredReplication(STANDBY_PARAMS, SourceRow(OWNER, " ".join(SOURCE.hosts()), NAME), LOGIN, how != "no")


def promotion(how, **changes):
    return DesiredPromotion(STANDBY_PARAMS, how, "near/galera", **changes)


def test_two_clusters_have_different_gtid_domains() -> None:
    assert A != B and all(10_000 <= number < 100_000 for number in (A, B)), "the members' local domains begin at 100000"


def test_a_new_standby_starts_replicating_at_the_position_of_its_backup() -> None:
    assert start_position(pair(origin=f"{A}-{A}-5")) == f"{A}-{A}-5,100007-{A}-2"
    changes = StartReplication().plan(desired(), pair(origin=f"{A}-{A}-5"))
    assert [change.action for change in changes] == [Action.FOLLOW] and not any(change.word for change in changes)


@pytest.mark.parametrize(
    ("state", "why"),
    [
        (pair(), "no backup"),
        (pair(origin=f"{B}-{B}-5"), "no backup"),
        (pair(origin=f"{A}-{A}-10"), "transaction 10"),
        (pair(origin=f"{A}-{A}-5", row=replace(FOLLOWS, enabled=False)), "promoted"),
    ],
)
def test_a_standby_that_is_not_a_copy_of_its_source_is_refused(state: ReplicationPair, why: str) -> None:
    with raises(Code.STANDBY_NOT_SEEDED, why):
        StartReplication().plan(desired(), state)


def test_a_standby_ignores_replication_settings_restored_from_the_sources_backup() -> None:
    old = SourceRow("near/galera", enabled=False)
    assert start_position(pair(origin=f"{A}-{A}-5", row=old)).startswith(f"{A}-{A}-5")


def test_a_fenced_former_source_resumes_after_the_last_transaction_it_received() -> None:
    """The former source must not fetch transactions that it wrote or has already received."""
    fenced = SourceRow(OWNER, start_gtids=f"{A}-{A}-3")
    state = pair(row=fenced, standby=f"{B}-{B}-40", upstream=f"{A}-{A}-9,{B}-{B}-38")
    assert start_position(state) == f"{A}-{A}-3,{B}-{B}-38"
    assert start_position(
        pair(row=fenced, standby=f"{A}-{A}-7,{B}-{B}-40", upstream=f"{A}-{A}-9,{B}-{B}-38")
    ).startswith(f"{A}-{A}-7")


def test_a_replicating_standby_is_reconfigured_only_if_the_source_hosts_change() -> None:
    row = replace(FOLLOWS, hosts="10.0.0.1:3306")
    same = replace(desired(), row=replace(desired().row, hosts="10.0.0.1:3306"))
    assert StartReplication().plan(same, pair(row=row)) == []
    assert StartReplication().plan(same, pair(row=row, upstream=None)) == [], "an unreachable source may come back"
    moved = StartReplication().plan(replace(same, row=replace(same.row, hosts="10.0.0.9:3306")), pair(row=row))
    assert [change.action for change in moved] == [Action.FOLLOW]
    with raises(Code.STANDBY_CANNOT_READ, "swarmbook status far.yaml"):
        StartReplication().plan(same, pair(upstream=None))
    assert StartReplication().plan(desired("lost"), pair(row=row, upstream=None)) == []


ROW = replace(FOLLOWS, hosts="10.0.0.1:3306")


def test_a_switchover_fences_a_reachable_source_and_requires_low_lag() -> None:
    changes = TakeOver().plan(promotion("switch"), pair(row=ROW))
    assert [(change.action, change.word) for change in changes] == [
        (Action.FENCE_SOURCE, None),
        (Action.TAKE_OVER, Word.PROMOTE),
    ]
    initial = pair(row=ROW)
    assert initial.upstream is not None
    fenced = replace(
        initial, upstream=replace(initial.upstream, members={"f1": MemberReplication("", "", SourceRow("near/galera"))})
    )
    assert [change.action for change in TakeOver().plan(promotion("switch"), fenced)] == [Action.TAKE_OVER], (
        "the source is already fenced"
    )
    with raises(Code.STANDBY_CANNOT_READ, "--take-over lost"):
        TakeOver().plan(promotion("switch"), pair(row=ROW, upstream=None))
    for replica in (None, Replica("stopped"), Replica("runs", MAX_LAG_S + 1)):
        lagging = pair(row=ROW)
        lagging = replace(lagging, standby=replace(lagging.standby, agents={"n1": agent_status(replica=replica)}))
        with raises(Code.STANDBY_LAGS, f"{MAX_LAG_S} s"):
            TakeOver().plan(promotion("switch"), lagging)


def test_a_standby_refuses_a_source_whose_cluster_uuid_has_changed() -> None:
    def with_histories(recorded: str, current: str) -> ReplicationPair:
        state = pair(row=replace(ROW, source_uuid=recorded))
        assert state.upstream is not None
        return replace(
            state, upstream=replace(state.upstream, members={"f1": MemberReplication("", cluster_uuid=current)})
        )

    with raises(Code.STANDBY_DIVERGED, "swarmbook backup far.yaml", "swarmbook explain standby-diverged"):
        StartReplication().plan(desired(), with_histories("old", "new"))
    with raises(Code.STANDBY_DIVERGED):
        TakeOver().plan(promotion("switch"), with_histories("old", "new"))
    assert TakeOver().plan(promotion("switch"), with_histories("old", "old"))
    assert TakeOver().plan(promotion("switch"), with_histories("", "new")), "a standby from 0.1.0 has recorded no UUID"


@pytest.mark.parametrize("row", [ROW, SourceRow(OWNER, start_gtids=f"{A}-{A}-3")], ids=["replicating", "fenced"])
def test_a_standby_that_is_ahead_of_its_source_is_refused(row):
    with raises(Code.STANDBY_DIVERGED):
        StartReplication().plan(desired(), pair(row=row, standby=f"{A}-{A}-10"))
    assert StartReplication().plan(desired(), pair(row=row, standby=f"{A}-{A}-9"))


@pytest.mark.parametrize("writes", [{"n1": ("table app.ticks",)}, {}], ids=["written", "unknown"])
def test_a_copy_that_may_have_accepted_writes_is_refused(writes):
    with raises(Code.STANDBY_NOT_SEEDED):
        StartReplication().plan(desired(), pair(origin=f"{A}-{A}-5", local_writes=writes))


@pytest.mark.parametrize(
    "write",
    [
        "table app.ticks",
        "table swarmbook_shop.orders",
        "statement TRUNCATE ticks",
        "statement DROP DATABASE swarmbook2",
    ],
)
def test_only_swarmbooks_own_writes_are_expected_after_a_restore(write):
    own = ["table swarmbook.writer", "statement DROP DATABASE IF EXISTS swarmbook_verify", "statement FLUSH PRIVILEGES"]
    assert read_local_writes({"log": [f"after [{A}-{A}-5]", *own, "complete"]}, B) == ()
    assert read_local_writes({"log": ["after []", *own, write, "complete"]}, B) == (write,)


@pytest.mark.parametrize("log", [[], ["after []"], [f"after [{B}-{B}-7]", "complete"]])
def test_an_incomplete_binary_log_does_not_rule_out_writes(log):
    assert read_local_writes({"log": log}, B) is None


def test_the_position_of_an_earlier_restore_on_another_node_is_ignored():
    state = pair(origin=f"{A}-{A}-5")
    members = {"n0": MemberReplication("", backup_gtids=f"{A}-{A}-8"), **state.standby.members}
    state = replace(state, standby=replace(state.standby, members=members))
    assert start_position(state).startswith(f"{A}-{A}-5,")


def test_a_backup_from_an_earlier_history_of_the_source_is_refused():
    state = pair(origin=f"{A}-{A}-5")
    state.upstream.members["f1"] = replace(state.upstream.members["f1"], cluster_uuid="new")
    state.standby.members["n1"] = replace(state.standby.members["n1"], backup_uuid="new")
    assert start_position(state)
    state.standby.members["n1"] = replace(state.standby.members["n1"], backup_uuid="old")
    with raises(Code.STANDBY_NOT_SEEDED):
        start_position(state)


def test_a_takeover_is_refused_if_the_lost_source_still_accepts_writes() -> None:
    (change,) = TakeOver().plan(promotion("lost"), pair(row=ROW, upstream=None, standby=f"{A}-{A}-7"))
    assert (change.action, change.word) == (Action.TAKE_OVER, Word.PROMOTE) and "transaction 7" in change.because  # fmt: skip
    with raises(Code.STANDBY_LAGS, "f1", "--take-over switch"):
        TakeOver().plan(promotion("lost"), pair(row=ROW))


def test_a_cluster_that_is_not_replicating_cannot_take_over() -> None:
    for row, how in ((None, "switch"), (None, "lost"), (SourceRow(OWNER), "switch")):
        with raises(Code.OUT_OF_ORDER, OWNER, "swarmbook standby PARAMS"):
            TakeOver().plan(promotion(how), pair(row=row))
    (change,) = TakeOver().plan(promotion("lost"), pair(row=SourceRow(OWNER), upstream=None))
    assert change.word is Word.PROMOTE, "a fenced source may take over again if its standby is lost"
    assert TakeOver().plan(promotion("no"), pair(row=ROW)) == []
    assert TakeOver().plan(promotion("switch"), pair(row=replace(ROW, enabled=False))) == [], (
        "it has already taken over"
    )


def test_verify_fails_if_the_old_source_still_accepts_writes_after_a_takeover() -> None:
    state = pair(row=replace(ROW, enabled=False))
    promoted = replace(state, standby=replace(state.standby, agents={"n1": agent_status(writer=True, read_only=False)}))
    checks = {check.name: check.ok for check in TakeOver().verify(promotion("switch"), promoted)}
    assert checks == {"accepts writes": True, f"{OWNER} accepts writes": False}


def test_a_members_replication_state_is_parsed_and_validated() -> None:
    facts = {
        "said": ["written\t7-7-12,9-9-1", "applied\t7-7-12", "kept\t7-7-11", "whole\t"], "row": ["row\tlab/galera\t10.0.0.1:3306\tstandby_1\t7-7-1\t1"],
        "origin": ["7-7-3"],
    }  # fmt: skip
    assert read_member(facts) == MemberReplication(
        "7-7-12,9-9-1", "7-7-12", SourceRow("lab/galera", "10.0.0.1:3306", "standby_1", "7-7-1", True), "7-7-3"
    )
    assert read_member({"said": ["written\t7-7-12"]}) is None, "incomplete output means that the member does not serve"
    for key, value in (
        ("origin", ["x"]),
        ("row", ["row\ta'b\t\t\t\t1"]),
        ("row", ["row\ta\t1', 0); DROP DATABASE app; -- \t\t\t1"]),
    ):
        with pytest.raises(ValueError, match="invalid "):
            read_member({**facts, key: value})


def test_a_lost_source_needs_a_restore_before_it_replicates_but_can_take_over_again():
    lost = pair(row=SourceRow(REPLACED_PREFIX + OWNER), upstream=None)
    assert [change.action for change in TakeOver().plan(promotion("lost"), lost)] == [Action.TAKE_OVER]
    with raises(Code.STANDBY_NOT_SEEDED):
        start_position(pair(row=SourceRow(REPLACED_PREFIX + OWNER)))


@pytest.mark.parametrize(("is_recorded", "actions"), [(True, []), (False, [Action.TAKE_OVER])])
def test_repeating_a_failover_records_it_if_no_folder_has_the_record(is_recorded, actions):
    promoted = pair(row=SourceRow(OWNER, "10.0.0.1:3306", enabled=False))
    changes = TakeOver().plan(promotion("lost", is_recorded=is_recorded), promoted)
    assert [change.action for change in changes] == actions


def test_the_confirmation_of_a_failover_says_that_the_rows_were_not_compared():
    (change,) = TakeOver().plan(promotion("lost"), pair(row=SourceRow(OWNER, "10.0.0.1:3306"), upstream=None))
    assert change.because.endswith("not compared yet")
