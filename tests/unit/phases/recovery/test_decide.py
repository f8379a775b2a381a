"""Which member `swarmbook recover` chooses in each combination of states. test_simulator.py covers whole histories."""

import itertools
from collections.abc import Iterator, Mapping
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.positions import NO_POSITION
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.model.change import Action, Change, Word, typed
from swarmbook.phases.recovery.decide import MemberState, Position, Verdict, decide, force_member, lost_transactions
from swarmbook.phases.recovery.step import Outage, Recover, describe_member
from swarmbook.render.changes import sentence

A, B = "a" * 8, "b" * 8


def crashed(seqno: int, uuid: str = A) -> MemberState:
    return MemberState(data=True, position=Position(uuid, seqno), view=3)


def stopped(seqno: int, uuid: str = A) -> MemberState:
    return MemberState(data=True, position=Position(uuid, seqno), clean=True)


UNREACHED = MemberState(reachable=False)
EMPTY = MemberState()
INCOMPLETE_TRANSFER = MemberState(data=True, transfer_interrupted=True)
WAS_AT_30 = replace(INCOMPLETE_TRANSFER, position_before_transfer=Position(A, 30))
UNKNOWN_POSITION = MemberState(data=True, view=3)


#: sw1 crashed at seqno 33. The other members continued without it from seqno 23, and crashed at seqno 25.
FORK = (Position(A, 23), "19")
FORKED = {"sw1": crashed(33), "sw2": replace(crashed(25), forks=(FORK,)), "sw3": replace(crashed(25), forks=(FORK,))}


def test_recovery_refuses_diverged_histories_even_if_one_member_has_the_highest_seqno() -> None:
    assert any(all(detail in why for detail in ("sw1", "sw2", "23")) for why in decide(FORKED, {}).refused)
    for name, others in (("sw1", {"sw2": None, "sw3": None}), ("sw2", {"sw1": None, "sw3": None})):
        verdict = force_member(FORKED, {}, name)
        assert verdict.loss is not None and verdict.loss.transactions is None
        assert verdict.behind == others


@pytest.mark.parametrize(
    ("other", "chosen"),
    [
        pytest.param({"sw1": replace(crashed(33), forks=(FORK,))}, "sw1", id="the member knows of the divergence"),
        pytest.param({"sw1": crashed(23)}, "sw2", id="the member stopped at the divergence"),
        pytest.param({name: replace(crashed(23), forks=(FORK,)) for name in ("sw2", "sw3")}, "sw1", id="the others committed nothing afterwards"),
    ],
)  # fmt: skip
def test_a_divergence_without_conflicting_commits_does_not_block_recovery(
    other: dict[str, MemberState], chosen: str
) -> None:
    assert decide(FORKED | other, {}).chosen == chosen


# -- every state ------------------------------------------------------------------------------------------------------


def every_member() -> Iterator[MemberState]:
    yield from (UNREACHED, EMPTY, INCOMPLETE_TRANSFER, UNKNOWN_POSITION)
    for uuid, seqno in itertools.product((A, B), (5, 6, 9)):
        member = MemberState(data=True, position=Position(uuid, seqno))
        yield member
        yield replace(member, unsafe=True)
        yield replace(member, running_non_primary=True)
        yield replace(INCOMPLETE_TRANSFER, position_before_transfer=member.position)
        yield replace(member, serves=True)


KNOWN: tuple[Mapping[str, Position], ...] = (
    {},
    {"sw1": Position(A, 5), "sw2": Position(A, 5), "sw3": Position(A, 5)},
    {"sw1": Position(A, 7), "sw2": Position(A, 6), "sw3": Position(A, 6)},
    {"sw3": Position(B, 4)},
)


def unsafe_reason(members: Mapping[str, MemberState], known: Mapping[str, Position], chosen: str) -> str:
    """Return why a choice is unsafe, or an empty string. Written independently of the code under test."""
    if any(each.serves for each in members.values()):
        return "a second cluster beside one that serves"
    chosen_position = members[chosen].position
    if chosen_position is None or members[chosen].unsafe:
        return "it holds nothing that is safe"
    for name, each in members.items():
        position = each.position or each.position_before_transfer
        if position is None:
            return f"{name} may have anything"
        if position.uuid != chosen_position.uuid or position.seqno > chosen_position.seqno:
            return f"{name} has more, or another history"
    if any(
        position.uuid != chosen_position.uuid or position.seqno > chosen_position.seqno for position in known.values()
    ):
        return "the cluster was further once"
    return ""


@pytest.mark.slow
def test_recovery_decides_correctly_for_every_state_of_three_members() -> None:
    tried = decided = 0
    for known in KNOWN:
        for states in itertools.product(list(every_member()), repeat=3):
            members = dict(zip(("sw1", "sw2", "sw3"), states, strict=True))
            verdict = decide(members, known)
            tried += 1
            safe = [name for name in members if not unsafe_reason(members, known, name)]
            if verdict.chosen:
                decided += 1
                assert not unsafe_reason(members, known, verdict.chosen), (members, known, verdict)
                assert not verdict.refused and verdict.loss is None
            else:
                assert (
                    verdict.refused
                    or any(each.serves for each in states)
                    or not any(each.data or not each.reachable for each in states)
                ), (members, known, verdict)
                assert not safe, f"refused although a safe choice exists: {members}, {known}, {verdict}"
    assert tried >= 100_000 and decided > 1_000, (tried, decided)


# -- incidents reported in other projects -----------------------------------------------------------------------------

INCIDENTS = [
    # The member with safe_to_bootstrap was empty, so an empty cluster replaced the others' data.
    ("mariadb-operator 1701", {"sw1": INCOMPLETE_TRANSFER, "sw2": crashed(812), "sw3": crashed(812)}, {}, ""),
    # One member was ignored after a timeout.
    ("mariadb-operator 1108", {"sw1": stopped(97), "sw2": UNREACHED, "sw3": stopped(90)}, {}, ""),
    # A crashed member's seqno was read as -1, so a member that had stopped cleanly long ago was chosen.
    ("mariadb-operator 1626", {"sw1": stopped(40), "sw2": crashed(63), "sw3": crashed(61)}, {}, "sw2"),
    # No member has a history.
    (
        "mariadb-operator 959",
        {"sw1": INCOMPLETE_TRANSFER, "sw2": INCOMPLETE_TRANSFER, "sw3": INCOMPLETE_TRANSFER},
        {},
        "",
    ),
    # After a second crash, every member is behind the position that the first recovery recorded.
    ("K8SPXC-1828", {"sw1": crashed(91), "sw2": crashed(88), "sw3": crashed(89)}, {"sw3": Position(A, 102)}, ""),
    ("K8SPXC-1828, the first crash", {"sw1": crashed(100), "sw2": crashed(97), "sw3": crashed(102)}, {}, "sw3"),
    # grastate.dat holds -1 after a crash, so any cleanly stopped member appeared to be the most advanced.
    ("Kolla LP 1682153", {"sw1": crashed(500), "sw2": stopped(420), "sw3": crashed(499)}, {}, "sw1"),
    ("another cluster's disk", {"sw1": crashed(500), "sw2": crashed(9000, B), "sw3": crashed(499)}, {}, ""),
    (
        "a disk that is not mounted",
        {"sw1": crashed(5), "sw2": EMPTY},
        {"sw1": Position(A, 5), "sw2": Position(A, 5)},
        "",
    ),
    ("an empty disk that no run has seen", {"sw1": crashed(5), "sw2": EMPTY}, {"sw1": Position(A, 5)}, ""),
    (
        "a new member's first transfer",
        {"sw1": crashed(5), "sw2": replace(INCOMPLETE_TRANSFER, position_before_transfer=NO_POSITION)},
        {},
        "sw1",
    ),
]


@pytest.mark.parametrize(
    ("members", "known", "chosen"), [case[1:] for case in INCIDENTS], ids=[case[0] for case in INCIDENTS]
)
def test_recovery_chooses_safely_in_outages_reported_by_other_projects(
    members: Mapping[str, MemberState], known: Mapping[str, Position], chosen: str
) -> None:
    verdict = decide(members, known)
    assert verdict.chosen == chosen
    assert bool(verdict.refused) == (not chosen)


# -- an operator's choice -----------------------------------------------------------------------------------------------


def test_the_loss_estimate_counts_the_discarded_transactions() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": WAS_AT_30}
    assert lost_transactions(members, {}, "sw2").transactions == 0
    assert lost_transactions(members, {}, "sw1").transactions == 17
    assert lost_transactions({**members, "sw3": UNREACHED}, {}, "sw2").transactions is None
    assert lost_transactions({**members, "sw3": crashed(9, B)}, {}, "sw2").transactions is None
    assert lost_transactions({"sw1": crashed(40)}, {"sw1": Position(A, 50)}, "sw1").transactions == 10
    assert lost_transactions({"sw1": crashed(40), "sw2": EMPTY}, {"sw2": Position(A, 44)}, "sw1").transactions is None
    # The loss is counted up to a member's recorded position, even if the member is now behind or has no usable data.
    behind = {"sw1": crashed(91), "sw2": crashed(88), "sw3": WAS_AT_30}
    assert lost_transactions(behind, {"sw2": Position(A, 102)}, "sw1").transactions == 11
    assert lost_transactions(behind, {"sw3": Position(A, 97)}, "sw1").transactions == 6
    assert lost_transactions(behind, {"sw2": Position(B, 2)}, "sw1").transactions is None


@pytest.mark.parametrize("other", [UNKNOWN_POSITION, UNREACHED])
@pytest.mark.parametrize("recorded", [30, 44])
def test_the_loss_is_unknown_if_the_current_position_of_a_member_is_unknown(other: MemberState, recorded: int) -> None:
    loss = lost_transactions({"sw1": crashed(40), "sw2": other}, {"sw2": Position(A, recorded)}, "sw1")
    assert loss.transactions is None
    assert "sw2" in loss.why


@given(
    st.lists(st.sampled_from(list(every_member())), min_size=1, max_size=4), st.sampled_from(KNOWN), st.integers(0, 3)
)
def test_forcing_recovery_from_a_member_requires_usable_data_and_reports_any_loss(
    states: list[MemberState], known: Mapping[str, Position], at: int
) -> None:
    members = {f"sw{number + 1}": each for number, each in enumerate(states)}
    name = list(members)[at % len(members)]
    verdict = force_member(members, known, name)
    if any(each.serves for each in states):
        assert not verdict.chosen
    if verdict.chosen:
        assert verdict.chosen == name and members[name].position is not None and not members[name].transfer_interrupted
        if unsafe_reason(members, known, name):
            assert verdict.loss is not None
        if verdict.loss is not None and verdict.loss.transactions is not None:
            chosen_position = members[name].position
            assert chosen_position is not None
            assert all(
                each.position is None or each.position.seqno - chosen_position.seqno <= verdict.loss.transactions
                for each in states
                if each.position is not None and each.position.uuid == chosen_position.uuid
            )
            assert all(
                position.seqno - chosen_position.seqno <= verdict.loss.transactions for position in known.values()
            )
            assert all(position.uuid == chosen_position.uuid for position in known.values())


STEP = Recover()


def test_the_plan_bootstraps_the_chosen_member_and_rejoins_the_others() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": WAS_AT_30}
    forced = force_member(members, {}, "sw1")
    changes = STEP.plan(forced, Outage(members))
    assert changes == [
        Change("sw1", Action.RECOVER, (f"{A}:40", "stopped", "17"), Word.LOSE),
        Change("sw2", Action.REJOIN, ("all",)),
        Change("sw3", Action.REJOIN, ("all",)),
    ]
    assert typed(Word.LOSE, changes[:1]) == "LOSE 17"
    assert f"{A}:40" in sentence(changes[0]) and "17 transactions" in sentence(changes[0])
    equal = {"sw1": crashed(40), "sw2": replace(crashed(40), running_non_primary=True)}
    assert STEP.plan(decide(equal, {}), Outage(equal)) == [
        Change("sw2", Action.RECOVER, (f"{A}:40", "living")),
        Change("sw1", Action.REJOIN, ("0",)),
    ]
    assert STEP.plan(Verdict(why="sw1 serves"), Outage({"sw1": MemberState(serves=True)})) == []
    joining = {
        "sw1": MemberState(serves=True),
        "sw2": MemberState(data=True),
        "sw3": MemberState(reachable=False),
        "sw4": MemberState(),
    }
    (only,) = STEP.plan(Verdict(why="sw1 serves"), Outage(joining))
    assert (only.host, only.action) == ("sw2", Action.AWAIT_MEMBER), "an interrupted run has already bootstrapped"


def test_a_refusal_lists_the_positions_and_the_operators_options() -> None:
    members = {"sw1": crashed(40), "sw2": crashed(57), "sw3": UNREACHED}
    with pytest.raises(WorldError) as caught:
        STEP.plan(decide(members, {}), Outage(members))
    message = str(caught.value)
    assert caught.value.code is Code.RECOVERY_UNDECIDED
    for detail in (
        f"{A}:40",
        f"{A}:57",
        f"sw3: {describe_member(UNREACHED)}",
        lost_transactions(members, {}, "sw1").why,
        "--member NODE",
    ):
        assert detail in message, message


def test_the_recovery_checks_pass_once_every_member_serves() -> None:
    members = {"sw1": replace(crashed(9), serves=True), "sw2": replace(crashed(9), serves=True)}
    assert [check.ok for check in Recover().verify(Verdict(), Outage(members))] == [True, True, True]
    members["sw2"] = crashed(7)
    assert [check.ok for check in Recover().verify(Verdict(), Outage(members))] == [True, False, True]
