"""EVS timeouts are long while the membership changes, and short once it is stable."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.evs_timeouts import (
    GROUP_STABLE_AFTER_S,
    LARGE_GROUP_TIMEOUTS,
    LONG_TIMEOUTS,
    MAX_SMALL_GROUP_SIZE,
    SHORT_TIMEOUTS,
    TIMEOUTS_AFTER_DISCONNECT,
    TimeoutPolicy,
    Timeouts,
    statements,
)


def applied_timeouts(network: str, polls: list[tuple[float, str, bool]]) -> list[tuple[float, float]]:
    """Run the policy over some polls, and return the time and suspect timeout of each change."""
    policy, applied = TimeoutPolicy(network), []
    for now, view, synced in polls:
        if (next_timeouts := policy.next_timeouts(view, synced, now, MAX_SMALL_GROUP_SIZE)) is not None:
            policy.record_applied(next_timeouts)
            applied.append((now, next_timeouts.suspect_s))
    return applied


def test_timeouts_shorten_when_stable_and_lengthen_after_each_change() -> None:
    polls = [(float(at), "one" if at < 15 else "two", at != 30) for at in range(45)]
    assert applied_timeouts("lan", polls) == [(10.0, 2.0), (15.0, 5.0), (25.0, 2.0), (30.0, 5.0), (40.0, 2.0)]


@pytest.mark.parametrize("network", ["wan", "own"])
def test_wan_and_custom_timeouts_are_never_changed(network: str) -> None:
    assert not applied_timeouts(network, [(float(at), "one", True) for at in range(100)])


def test_postpone_delays_the_short_timeouts_by_a_full_stability_period() -> None:
    policy = TimeoutPolicy("fast")
    policy.next_timeouts("one", True, 0.0, 3)
    assert policy.next_timeouts("one", True, GROUP_STABLE_AFTER_S, 3) == SHORT_TIMEOUTS["fast"]
    policy.postpone(GROUP_STABLE_AFTER_S)
    assert policy.next_timeouts("one", True, GROUP_STABLE_AFTER_S + 1, 3) is None
    assert policy.next_timeouts("one", True, 2 * GROUP_STABLE_AFTER_S, 3) == SHORT_TIMEOUTS["fast"]


def test_a_closed_connection_extends_the_long_timeouts_and_shortens_the_short_ones() -> None:
    policy = TimeoutPolicy("lan")
    policy.next_timeouts("one", True, 0.0, 3)
    assert policy.next_timeouts("one", True, 9.0, 3, True) is None
    assert policy.next_timeouts("one", True, 8.0 + GROUP_STABLE_AFTER_S, 3) is None
    assert policy.next_timeouts("one", True, 9.0 + GROUP_STABLE_AFTER_S, 3) == SHORT_TIMEOUTS["lan"]
    policy.record_applied(SHORT_TIMEOUTS["lan"])
    assert policy.next_timeouts("one", True, 30.0, 3, True) == TIMEOUTS_AFTER_DISCONNECT
    policy.record_applied(TIMEOUTS_AFTER_DISCONNECT)
    assert policy.next_timeouts("one", True, 31.0, 3, True) is None
    assert policy.next_timeouts("one", True, 32.0, 3, False) == SHORT_TIMEOUTS["lan"], "the connection is back"
    assert policy.next_timeouts("two", True, 33.0, 2, False) == LONG_TIMEOUTS


@given(st.lists(st.tuples(st.floats(0.05, 30.0), st.sampled_from("ab"), st.booleans()), max_size=60))
def test_timeouts_are_never_short_soon_after_a_change(steps: list[tuple[float, str, bool]]) -> None:
    policy, now, changed, view, is_short = TimeoutPolicy("lan"), 0.0, 0.0, "", False
    for step, new, synced in steps:
        now += step
        if new != view or not synced:
            view, changed = new, now
        if (next_timeouts := policy.next_timeouts(new, synced, now, 3)) is not None:
            policy.record_applied(next_timeouts)
            is_short = next_timeouts != LONG_TIMEOUTS
        assert is_short == (now - changed >= GROUP_STABLE_AFTER_S)


@pytest.mark.parametrize("network", list(SHORT_TIMEOUTS))
def test_a_large_group_gets_short_timeouts_only_after_it_shrinks(network: str) -> None:
    policy, applied = TimeoutPolicy(network), []
    for now in range(60):
        if (
            next_timeouts := policy.next_timeouts(
                "large" if now < 30 else "small", True, float(now), MAX_SMALL_GROUP_SIZE + (now < 30)
            )
        ) is not None:
            policy.record_applied(next_timeouts)
            applied.append((now, next_timeouts))
    assert applied == [(0, LARGE_GROUP_TIMEOUTS), (30, LONG_TIMEOUTS), (40, SHORT_TIMEOUTS[network])]


def test_a_member_split_from_a_large_group_keeps_its_timeouts_until_it_is_synced() -> None:
    policy = TimeoutPolicy("lan")
    policy.record_applied(LARGE_GROUP_TIMEOUTS)
    assert policy.next_timeouts("part", False, 0.0, 1) is None
    assert policy.next_timeouts("part", True, 1.0, 1) == LONG_TIMEOUTS


ALL = [LONG_TIMEOUTS, LARGE_GROUP_TIMEOUTS, *SHORT_TIMEOUTS.values()]


@pytest.mark.parametrize("short", [*SHORT_TIMEOUTS.values(), TIMEOUTS_AFTER_DISCONNECT])
def test_the_short_install_timeout_outlasts_the_long_suspect_timeout(short: Timeouts) -> None:
    """A member with long timeouts may restart its suspect timer.

    A peer with short timeouts must wait for that member, or the two split and lose quorum.
    """
    assert short.install_s >= 3 * LONG_TIMEOUTS.suspect_s


@pytest.mark.parametrize("before", ALL)
@pytest.mark.parametrize("after", ALL)
def test_every_intermediate_timeout_setting_is_valid_for_galera(before: Timeouts, after: Timeouts) -> None:
    """Galera rejects a suspect or install timeout that exceeds the inactive timeout."""
    now = {
        "evs_suspect_timeout": before.suspect_s,
        "evs_install_timeout": before.install_s,
        "evs_inactive_timeout": before.inactive_s,
    }
    for sql in statements(after):
        name, _, seconds = sql.removeprefix("SET GLOBAL wsrep_provider_").rstrip(";").partition(" = ")
        now[name] = float(seconds)
        assert now["evs_suspect_timeout"] <= now["evs_inactive_timeout"], sql
        assert name != "evs_install_timeout" or now[name] <= now["evs_inactive_timeout"], sql
    assert now == {
        "evs_suspect_timeout": after.suspect_s,
        "evs_install_timeout": after.install_s,
        "evs_inactive_timeout": after.inactive_s,
        "evs_keepalive_period": after.keepalive_s,
        "evs_join_retrans_period": after.join_retrans_s,
    }
