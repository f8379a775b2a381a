"""A standby: where it begins, what it refuses, and what a takeover does; of two clusters as they may be seen."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.components.galera.agents import AgentStatus, Replica
from swarmbook.components.galera.replication_source import Source, gtid_number, replication_login
from swarmbook.components.galera.users import Login
from swarmbook.model.change import Action, Word
from swarmbook.params import Params
from swarmbook.phases.standby.pair import Pair, Side
from swarmbook.phases.standby.probe import Member, Row, read_member
from swarmbook.phases.standby.step import DesiredReplication as Following
from swarmbook.phases.standby.step import Follow, start_position
from swarmbook.phases.standby.take_over import MAX_LAG_S, TakeOver
from swarmbook.phases.standby.take_over import DesiredPromotion as Taking
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises

THERE = Params(
    cluster="far", nodes=["f1"], swarm_managers=1, with_endpoint=True, mariadb_binlog_days=1, mariadb_port=3306
)
HERE = Params(
    cluster="near", nodes=["n1"], swarm_managers=1, with_endpoint=True, mariadb_binlog_days=1, standby_of="far.yaml"
)
A, B = gtid_number(THERE), gtid_number(HERE)
SOURCE = Source(THERE, Cluster("far", Path("/nowhere")), Path("far.yaml"))
OWNER = SOURCE.owner
NAME, SUBJECT = replication_login(HERE)
LOGIN = Login(subject=f"/CN={SUBJECT}")
FOLLOWS = Row(OWNER, "", NAME, f"{A}-{A}-5")


def agents(**changes: object) -> AgentStatus:
    return replace(AgentStatus("c" * 64, reader=True, state="Synced", term=3, writer_is="galera-n1"), **changes)  # type: ignore[arg-type]


def pair(*, row: Row | None = None, origin: str = "", standby: str = "", upstream: str | None = f"{A}-{A}-9,100007-{A}-2", **more: object) -> Pair:  # fmt: skip
    standby = Side(
        {"n1": agents(replica=Replica("runs", 0), follows=OWNER)}, {"n1": Member(standby, "", row, origin)}, B
    )
    source = (
        None
        if upstream is None
        else Side({"f1": agents(writer=True, read_only=False, writer_is="galera-f1")}, {"f1": Member(upstream)}, A)
    )
    return Pair(SOURCE, standby, source, LOGIN, **more)  # type: ignore[arg-type]


def wanted(how: str = "no") -> Following:
    return Following(HERE, Row(OWNER, " ".join(SOURCE.hosts()), NAME), LOGIN, how != "no")


def takes(how: str) -> Taking:
    return Taking(HERE, how, "near/galera")


def test_two_clusters_count_in_domains_of_their_own() -> None:
    assert A != B and all(10_000 <= number < 100_000 for number in (A, B)), "members' own domains begin at 100000"


def test_a_fresh_standby_begins_where_its_backup_ends() -> None:
    assert start_position(pair(origin=f"{A}-{A}-5")) == f"{A}-{A}-5,100007-{A}-2"
    changes = Follow().plan(wanted(), pair(origin=f"{A}-{A}-5"))
    assert [change.action for change in changes] == [Action.FOLLOW] and not any(change.word for change in changes)


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        (pair(), "no backup with GTIDs of the source"),
        (pair(origin=f"{B}-{B}-5"), "no backup with GTIDs of the source"),
        (pair(origin=f"{A}-{A}-10"), "the source was restored after the backup"),
        (pair(origin=f"{A}-{A}-5", row=replace(FOLLOWS, wanted=False)), "this cluster was promoted"),
    ],
)
def test_what_does_not_fit_is_not_followed(seen: Pair, why: str) -> None:
    with pytest.raises(WorldError, match=why):
        Follow().plan(wanted(), seen)


def test_a_row_that_came_with_the_sources_backup_says_nothing() -> None:
    old = Row("near/galera", wanted=False)
    assert start_position(pair(origin=f"{A}-{A}-5", row=old)).startswith(f"{A}-{A}-5")


def test_one_that_was_fenced_goes_on_behind_what_is_the_others() -> None:
    """What this cluster has committed is not asked for again; of the other one, what has come from there before."""
    fenced = Row(OWNER, start=f"{A}-{A}-3")
    seen = pair(row=fenced, standby=f"{B}-{B}-40", upstream=f"{A}-{A}-9,{B}-{B}-38")
    assert start_position(seen) == f"{A}-{A}-3,{B}-{B}-38"
    assert start_position(
        pair(row=fenced, standby=f"{A}-{A}-7,{B}-{B}-40", upstream=f"{A}-{A}-9,{B}-{B}-38")
    ).startswith(f"{A}-{A}-7")


def test_where_it_is_followed_already_nothing_is_done() -> None:
    row = replace(FOLLOWS, hosts="10.0.0.1:3306")
    same = replace(wanted(), row=replace(wanted().row, hosts="10.0.0.1:3306"))
    assert Follow().plan(same, pair(row=row)) == []
    assert Follow().plan(same, pair(row=row, upstream=None)) == [], "a source that is away may come back"
    moved = Follow().plan(replace(same, row=replace(same.row, hosts="10.0.0.9:3306")), pair(row=row))
    assert [change.action for change in moved] == [Action.FOLLOW]
    with pytest.raises(WorldError, match="none of its members is serving"):
        Follow().plan(same, pair(upstream=None))
    assert Follow().plan(wanted("lost"), pair(row=row, upstream=None)) == []


ROW = replace(FOLLOWS, hosts="10.0.0.1:3306")


def test_a_takeover_by_switch() -> None:
    changes = TakeOver().plan(takes("switch"), pair(row=ROW))
    assert [(change.action, change.word) for change in changes] == [
        (Action.FENCE_SOURCE, None),
        (Action.TAKE_OVER, Word.PROMOTE),
    ]
    begun = pair(row=ROW)
    assert begun.upstream is not None
    waits = replace(begun, upstream=replace(begun.upstream, members={"f1": Member("", "", Row("near/galera"))}))
    assert [change.action for change in TakeOver().plan(takes("switch"), waits)] == [Action.TAKE_OVER], "fenced before"
    with pytest.raises(WorldError, match="does not respond"):
        TakeOver().plan(takes("switch"), pair(row=ROW, upstream=None))
    for replica in (None, Replica("stopped"), Replica("runs", MAX_LAG_S + 1)):
        late = pair(row=ROW)
        late = replace(late, standby=replace(late.standby, agents={"n1": agents(replica=replica)}))
        with pytest.raises(WorldError, match="stopped or too far behind"):
            TakeOver().plan(takes("switch"), late)


def test_a_source_with_a_new_history_is_refused() -> None:
    def seen(recorded: str, current: str) -> Pair:
        found = pair(row=replace(ROW, history=recorded))
        assert found.upstream is not None
        return replace(found, upstream=replace(found.upstream, members={"f1": Member("", history=current)}))

    with raises(Code.STANDBY_DIVERGED, "swarmbook backup far.yaml", "swarmbook explain standby-diverged"):
        Follow().plan(wanted(), seen("old", "new"))
    with raises(Code.STANDBY_DIVERGED):
        TakeOver().plan(takes("switch"), seen("old", "new"))
    assert TakeOver().plan(takes("switch"), seen("old", "old"))
    assert TakeOver().plan(takes("switch"), seen("", "new")), "a standby from 0.1.0 has recorded no UUID"


def test_a_takeover_by_loss() -> None:
    (change,) = TakeOver().plan(takes("lost"), pair(row=ROW, upstream=None, standby=f"{A}-{A}-7"))
    assert (change.action, change.word) == (Action.TAKE_OVER, Word.PROMOTE) and "after transaction 7 are lost" in change.because  # fmt: skip
    with pytest.raises(WorldError, match="cannot be treated as lost"):
        TakeOver().plan(takes("lost"), pair(row=ROW))


def test_who_follows_no_one_takes_no_place() -> None:
    for row, how in ((None, "switch"), (None, "lost"), (Row(OWNER), "switch")):
        with pytest.raises(OutOfOrder, match="is not replicating from"):
            TakeOver().plan(takes(how), pair(row=row))
    (change,) = TakeOver().plan(takes("lost"), pair(row=Row(OWNER), upstream=None))
    assert change.word is Word.PROMOTE, "it was fenced, and the other one is lost: it takes its place back"
    assert TakeOver().plan(takes("no"), pair(row=ROW)) == []
    assert TakeOver().plan(takes("switch"), pair(row=replace(ROW, wanted=False))) == [], "it has it"


def test_after_a_takeover_the_other_one_is_held_to_it() -> None:
    seen = pair(row=replace(ROW, wanted=False))
    open_ = replace(seen, standby=replace(seen.standby, agents={"n1": agents(writer=True, read_only=False)}))
    checks = {check.name: check.ok for check in TakeOver().verify(takes("switch"), open_)}
    assert checks == {"takes writes": True, f"{OWNER} takes writes": False}


def test_a_member_is_read() -> None:
    facts = {
        "said": ["written\t7-7-12,9-9-1", "applied\t7-7-12", "kept\t7-7-11", "whole\t"], "row": ["row\tlab/galera\t10.0.0.1:3306\tstandby_1\t7-7-1\t1"],
        "origin": ["7-7-3"],
    }  # fmt: skip
    assert read_member(facts) == Member(
        "7-7-12,9-9-1", "7-7-12", Row("lab/galera", "10.0.0.1:3306", "standby_1", "7-7-1", True), "7-7-3"
    )
    assert read_member({"said": ["written\t7-7-12"]}) is None, "it does not serve"
    for key, value in (
        ("origin", ["x"]),
        ("row", ["row\ta'b\t\t\t\t1"]),
        ("row", ["row\ta\t1', 0); DROP DATABASE app; -- \t\t\t1"]),
    ):
        with pytest.raises(ValueError, match="invalid "):
            read_member({**facts, key: value})
