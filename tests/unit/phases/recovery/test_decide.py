"""Which member `swarmbook recover` chooses, in every combination of states. test_simulator.py covers whole histories."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.history import NOTHING
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.model.change import Action, Change, Word, typed
from swarmbook.phases.recovery.decide import Loss, MemberState, Position, Verdict, decide, loss_of, overrule
from swarmbook.phases.recovery.step import Outage, Recover
from swarmbook.render.changes import sentence

A, B = "a" * 8, "b" * 8


def crashed(seqno: int, uuid: str = A) -> MemberState:
    return MemberState(data=True, position=Position(uuid, seqno), view=3)


def stopped(seqno: int, uuid: str = A) -> MemberState:
    return MemberState(data=True, position=Position(uuid, seqno), clean=True)


UNREACHED = MemberState(reached=False)
EMPTY = MemberState()
BROKEN_OFF = MemberState(data=True, broken_off=True)
WAS_AT_30 = replace(BROKEN_OFF, before=Position(A, 30))
UNSURE = MemberState(data=True, view=3)


#: sw1 was away at 33 when the others went on from 23; they got to 25, and then all failed.
FORK = (Position(A, 23), "19")
FORKED = {"sw1": crashed(33), "sw2": replace(crashed(25), forks=(FORK,)), "sw3": replace(crashed(25), forks=(FORK,))}


def test_the_highest_number_does_not_decide_between_two_branches() -> None:
    assert "sw1 and sw2 have different histories after 23" in decide(FORKED, {}).refused
    for name, others in (("sw1", {"sw2": None, "sw3": None}), ("sw2", {"sw1": None, "sw3": None})):
        verdict = overrule(FORKED, {}, name)
        assert verdict.loss is not None and verdict.loss.transactions is None
        assert verdict.behind == others


@pytest.mark.parametrize(
    ("other", "chosen"),
    [
        pytest.param({"sw1": replace(crashed(33), forks=(FORK,))}, "sw1", id="it took part"),
        pytest.param({"sw1": crashed(23)}, "sw2", id="it had got no further"),
        pytest.param({name: replace(crashed(23), forks=(FORK,)) for name in ("sw2", "sw3")}, "sw1", id="they never went on"),
    ],
)  # fmt: skip
def test_a_fork_that_parts_no_one_is_no_reason_to_refuse(other: dict[str, MemberState], chosen: str) -> None:
    assert decide(FORKED | other, {}).chosen == chosen


# -- every state ------------------------------------------------------------------------------------------------------


def every_member() -> Iterator[MemberState]:
    yield from (UNREACHED, EMPTY, BROKEN_OFF, UNSURE)
    for uuid, seqno in itertools.product((A, B), (5, 6, 9)):
        place = MemberState(data=True, position=Position(uuid, seqno))
        yield place
        yield replace(place, unsafe=True)
        yield replace(place, survives=True)
        yield replace(BROKEN_OFF, before=place.position)
        yield replace(place, serves=True)


KNOWN: tuple[Mapping[str, Position], ...] = (
    {},
    {"sw1": Position(A, 5), "sw2": Position(A, 5), "sw3": Position(A, 5)},
    {"sw1": Position(A, 7), "sw2": Position(A, 6), "sw3": Position(A, 6)},
    {"sw3": Position(B, 4)},
)


def harms(members: Mapping[str, MemberState], known: Mapping[str, Position], chosen: str) -> str:
    """Say what is wrong with a choice, in other words than the code under test has: empty for nothing."""
    if any(each.serves for each in members.values()):
        return "a second cluster beside one that serves"
    own = members[chosen].position
    if own is None or members[chosen].unsafe:
        return "it holds nothing that is safe"
    for name, each in members.items():
        place = each.position or each.before
        if place is None:
            return f"{name} may have anything"
        if place.uuid != own.uuid or place.seqno > own.seqno:
            return f"{name} has more, or another history"
    if any(place.uuid != own.uuid or place.seqno > own.seqno for place in known.values()):
        return "the cluster was further once"
    return ""


def test_no_state_of_three_members_is_decided_wrongly() -> None:
    tried = decided = 0
    for known in KNOWN:
        for states in itertools.product(list(every_member()), repeat=3):
            members = dict(zip(("sw1", "sw2", "sw3"), states, strict=True))
            verdict = decide(members, known)
            tried += 1
            right = [name for name in members if not harms(members, known, name)]
            if verdict.chosen:
                decided += 1
                assert not harms(members, known, verdict.chosen), (members, known, verdict)
                assert not verdict.refused and verdict.loss is None
            else:
                assert (
                    verdict.refused
                    or any(each.serves for each in states)
                    or not any(each.data or not each.reached for each in states)
                ), (members, known, verdict)
                assert not right, f"refused for nothing: {members}, {known}, {verdict}"
    assert tried >= 100_000 and decided > 1_000, (tried, decided)


# -- what others met --------------------------------------------------------------------------------------------------

REPLAYED = [
    # The one with safe_to_bootstrap is empty: an empty cluster was founded, and the others' data thrown away.
    ("mariadb-operator 1701", {"sw1": BROKEN_OFF, "sw2": crashed(812), "sw3": crashed(812)}, {}, ""),
    # One member fewer after a time-out.
    ("mariadb-operator 1108", {"sw1": stopped(97), "sw2": UNREACHED, "sw3": stopped(90)}, {}, ""),
    # "did not stop cleanly" was read as -1, so a clean stop long ago won.
    ("mariadb-operator 1626", {"sw1": stopped(40), "sw2": crashed(63), "sw3": crashed(61)}, {}, "sw2"),
    # No one has a history.
    ("mariadb-operator 959", {"sw1": BROKEN_OFF, "sw2": BROKEN_OFF, "sw3": BROKEN_OFF}, {}, ""),
    # The second crash: all positions are behind that of the first recovery.
    ("K8SPXC-1828", {"sw1": crashed(91), "sw2": crashed(88), "sw3": crashed(89)}, {"sw3": Position(A, 102)}, ""),
    ("K8SPXC-1828, the first crash", {"sw1": crashed(100), "sw2": crashed(97), "sw3": crashed(102)}, {}, "sw3"),
    # Of members that crashed, the file says -1: compared with that, any clean stop was the most advanced.
    ("Kolla LP 1682153", {"sw1": crashed(500), "sw2": stopped(420), "sw3": crashed(499)}, {}, "sw1"),
    ("another cluster's disk", {"sw1": crashed(500), "sw2": crashed(9000, B), "sw3": crashed(499)}, {}, ""),
    (
        "a disk that is not mounted",
        {"sw1": crashed(5), "sw2": EMPTY},
        {"sw1": Position(A, 5), "sw2": Position(A, 5)},
        "",
    ),
    ("an empty disk that no run has seen", {"sw1": crashed(5), "sw2": EMPTY}, {"sw1": Position(A, 5)}, ""),
    ("a new member's first transfer", {"sw1": crashed(5), "sw2": replace(BROKEN_OFF, before=NOTHING)}, {}, "sw1"),
]


@pytest.mark.parametrize(
    ("members", "known", "chosen"), [case[1:] for case in REPLAYED], ids=[case[0] for case in REPLAYED]
)
def test_what_others_met(members: Mapping[str, MemberState], known: Mapping[str, Position], chosen: str) -> None:
    verdict = decide(members, known)
    assert verdict.chosen == chosen
    assert bool(verdict.refused) == (not chosen)


# -- by hand ------------------------------------------------------------------------------------------------------------


def test_what_a_choice_costs_is_counted() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": WAS_AT_30}
    assert loss_of(members, {}, "sw2") == Loss(0, "no other member is ahead")
    assert loss_of(members, {}, "sw1").transactions == 17
    assert loss_of({**members, "sw3": UNREACHED}, {}, "sw2").transactions is None
    assert loss_of({**members, "sw3": crashed(9, B)}, {}, "sw2").transactions is None
    assert loss_of({"sw1": crashed(40)}, {"sw1": Position(A, 50)}, "sw1").transactions == 10
    assert loss_of({"sw1": crashed(40), "sw2": EMPTY}, {"sw2": Position(A, 44)}, "sw1").transactions is None
    # What was recorded of a member that is behind it by now, or holds nothing that counts, is lost all the same.
    behind = {"sw1": crashed(91), "sw2": crashed(88), "sw3": WAS_AT_30}
    assert loss_of(behind, {"sw2": Position(A, 102)}, "sw1").transactions == 11
    assert loss_of(behind, {"sw3": Position(A, 97)}, "sw1").transactions == 6
    assert loss_of(behind, {"sw2": Position(B, 2)}, "sw1").transactions is None


@pytest.mark.parametrize("other", [UNSURE, UNREACHED])
@pytest.mark.parametrize("recorded", [30, 44])
def test_what_was_recorded_of_a_member_is_only_the_least_that_it_holds(other: MemberState, recorded: int) -> None:
    loss = loss_of({"sw1": crashed(40), "sw2": other}, {"sw2": Position(A, recorded)}, "sw1")
    assert loss.transactions is None
    assert "the position of sw2 is unknown" in loss.why


@given(
    st.lists(st.sampled_from(list(every_member())), min_size=1, max_size=4), st.sampled_from(KNOWN), st.integers(0, 3)
)
def test_no_overruling_founds_beside_one_that_serves_or_on_nothing(
    states: list[MemberState], known: Mapping[str, Position], at: int
) -> None:
    members = {f"sw{number + 1}": each for number, each in enumerate(states)}
    name = list(members)[at % len(members)]
    verdict = overrule(members, known, name)
    if any(each.serves for each in states):
        assert not verdict.chosen
    if verdict.chosen:
        assert verdict.chosen == name and members[name].position is not None and not members[name].broken_off
        if harms(members, known, name):
            assert verdict.loss is not None
        if verdict.loss is not None and verdict.loss.transactions is not None:
            own = members[name].position
            assert own is not None
            assert all(
                each.position is None or each.position.seqno - own.seqno <= verdict.loss.transactions
                for each in states
                if each.position is not None and each.position.uuid == own.uuid
            )
            assert all(place.seqno - own.seqno <= verdict.loss.transactions for place in known.values())
            assert all(place.uuid == own.uuid for place in known.values())


STEP = Recover()


def test_what_is_planned() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": WAS_AT_30}
    by_hand = overrule(members, {}, "sw1")
    changes = STEP.plan(by_hand, Outage(members))
    assert changes == [
        Change("sw1", Action.RECOVER, (f"{A}:40", "stopped", "17"), Word.LOSE),
        Change("sw2", Action.REJOIN, ("all",)),
        Change("sw3", Action.REJOIN, ("all",)),
    ]
    assert typed(Word.LOSE, changes[:1]) == "LOSE 17"
    assert sentence(changes[0]).startswith(
        f"cluster bootstrapped at {A}:40; lost: 17 transactions (chosen by the operator"
    )
    sure = {"sw1": crashed(40), "sw2": replace(crashed(40), survives=True)}
    assert STEP.plan(decide(sure, {}), Outage(sure)) == [
        Change("sw2", Action.RECOVER, (f"{A}:40", "living")),
        Change("sw1", Action.REJOIN, ("0",)),
    ]
    assert STEP.plan(Verdict(why="sw1 serves"), Outage({"sw1": MemberState(serves=True)})) == []
    coming = {
        "sw1": MemberState(serves=True),
        "sw2": MemberState(data=True),
        "sw3": MemberState(reached=False),
        "sw4": MemberState(),
    }
    (only,) = STEP.plan(Verdict(why="sw1 serves"), Outage(coming))
    assert (only.host, only.action) == ("sw2", Action.AWAIT_MEMBER), "an earlier run has decided, and was ended"


def test_a_refusal_says_what_a_person_needs() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": UNREACHED}
    with pytest.raises(WorldError) as caught:
        STEP.plan(decide(members, {}), Outage(members))
    said = str(caught.value)
    assert caught.value.code is Code.RECOVERY_UNDECIDED
    for words in (f"{A}:40", f"{A}:57", "sw3: its node is unreachable", "sw1 would lose", "--member NODE"):
        assert words in said, said


def test_the_checks_pass_once_every_member_serves() -> None:
    members = {"sw1": replace(crashed(9), serves=True), "sw2": replace(crashed(9), serves=True)}
    assert [check.ok for check in Recover().verify(Verdict(), Outage(members))] == [True, True, True]
    members["sw2"] = crashed(7)
    assert [check.ok for check in Recover().verify(Verdict(), Outage(members))] == [True, False, True]
