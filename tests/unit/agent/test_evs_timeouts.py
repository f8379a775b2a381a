"""Members are patient while the group changes, and quick once it is settled; pure."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.evs_timeouts import (
    BROKEN,
    LARGE,
    MOST,
    PATIENT,
    QUICK,
    SETTLED_S,
    TimeoutPolicy,
    Timeouts,
    statements,
)


def looks(network: str, seen: list[tuple[float, str, bool]]) -> list[tuple[float, float]]:
    """What is set and when, if all that is due is set at once: seconds, and the suspicion's."""
    patience, found = TimeoutPolicy(network), []
    for now, view, calm in seen:
        if (due := patience.due(view, calm, now, MOST)) is not None:
            patience.is_set(due)
            found.append((now, due.suspect_s))
    return found


def test_quick_once_settled_and_patient_again_with_each_change() -> None:
    seen = [(float(at), "one" if at < 15 else "two", at != 30) for at in range(45)]
    assert looks("lan", seen) == [(10.0, 2.0), (15.0, 5.0), (25.0, 2.0), (30.0, 5.0), (40.0, 2.0)]


@pytest.mark.parametrize("network", ["wan", "own"])
def test_what_is_slow_or_the_readers_own_is_left_alone(network: str) -> None:
    assert not looks(network, [(float(at), "one", True) for at in range(100)])


def test_it_waits_for_the_others() -> None:
    patience = TimeoutPolicy("fast")
    patience.due("one", True, 0.0, 3)
    assert patience.due("one", True, SETTLED_S, 3) == QUICK["fast"]
    patience.put_off(SETTLED_S)
    assert patience.due("one", True, SETTLED_S + 1, 3) is None
    assert patience.due("one", True, 2 * SETTLED_S, 3) == QUICK["fast"]


def test_a_connection_that_has_ended_makes_a_quick_group_quicker_and_no_other() -> None:
    patience = TimeoutPolicy("lan")
    patience.due("one", True, 0.0, 3)
    assert patience.due("one", True, SETTLED_S - 1, 3, True) is None, "one that changes is patient"
    assert patience.due("one", True, SETTLED_S, 3, True) == QUICK["lan"], "one step after the other"
    patience.is_set(QUICK["lan"])
    assert patience.due("one", True, SETTLED_S + 1, 3, True) == BROKEN
    patience.is_set(BROKEN)
    assert patience.due("one", True, SETTLED_S + 2, 3, True) is None
    assert patience.due("one", True, SETTLED_S + 3, 3, False) == QUICK["lan"], "it was connected again"
    assert patience.due("two", True, SETTLED_S + 4, 2, False) == PATIENT


@given(st.lists(st.tuples(st.floats(0.05, 30.0), st.sampled_from("ab"), st.booleans()), max_size=60))
def test_never_quick_within_the_time_of_a_change(steps: list[tuple[float, str, bool]]) -> None:
    patience, now, changed, view, quick = TimeoutPolicy("lan"), 0.0, 0.0, "", False
    for step, new, calm in steps:
        now += step
        if new != view or not calm:
            view, changed = new, now
        if (due := patience.due(new, calm, now, 3)) is not None:
            patience.is_set(due)
            quick = due != PATIENT
        assert quick == (now - changed >= SETTLED_S)


@pytest.mark.parametrize("network", list(QUICK))
def test_a_large_group_is_never_quick_and_is_so_again_when_it_is_small(network: str) -> None:
    patience, found = TimeoutPolicy(network), []
    for now in range(60):
        if (due := patience.due("large" if now < 30 else "small", True, float(now), MOST + (now < 30))) is not None:
            patience.is_set(due)
            found.append((now, due))
    assert found == [(0, LARGE), (30, PATIENT), (40, QUICK[network])]


def test_a_part_of_a_large_group_stays_as_patient_until_it_serves() -> None:
    patience = TimeoutPolicy("lan")
    patience.is_set(LARGE)
    assert patience.due("part", False, 0.0, 1) is None
    assert patience.due("part", True, 1.0, 1) == PATIENT


ALL = [PATIENT, LARGE, *QUICK.values()]


@pytest.mark.parametrize("quick", [*QUICK.values(), BROKEN])
def test_a_quick_member_waits_until_a_patient_one_suspects_the_same(quick: Timeouts) -> None:
    """The patient one may hear of the silence from it, and count from then on again. Else each goes on alone, and the database stops."""
    assert quick.inactive_s >= 3 * PATIENT.suspect_s


@pytest.mark.parametrize("before", ALL)
@pytest.mark.parametrize("after", ALL)
def test_neither_is_ever_smaller_than_the_other_needs(before: Timeouts, after: Timeouts) -> None:
    """Galera refuses an inactive timeout that is shorter than the suspicion's, and a time to agree that is longer than it."""
    now = {
        "evs_suspect_timeout": before.suspect_s,
        "evs_install_timeout": before.inactive_s,
        "evs_inactive_timeout": before.inactive_s,
    }
    for sql in statements(after):
        name, _, seconds = sql.removeprefix("SET GLOBAL wsrep_provider_").rstrip(";").partition(" = ")
        now[name] = float(seconds)
        assert now["evs_suspect_timeout"] <= now["evs_inactive_timeout"], sql
        assert name != "evs_install_timeout" or now[name] <= now["evs_inactive_timeout"], sql
    assert now == {
        "evs_suspect_timeout": after.suspect_s,
        "evs_install_timeout": after.inactive_s,
        "evs_inactive_timeout": after.inactive_s,
        "evs_keepalive_period": after.keepalive_s,
        "evs_join_retrans_period": after.again_s,
    }
