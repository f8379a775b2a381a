"""The agent stops a server only if it stays disconnected from its group."""

from signal import SIGKILL, SIGTERM

from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.eviction import DISCONNECTED_TIMEOUT_S, KILL_AFTER_S, Eviction


def test_a_disconnected_server_gets_sigterm_and_then_sigkill() -> None:
    eviction = Eviction()
    assert eviction.next_signal("Disconnected", 100) is None
    assert eviction.next_signal("Disconnected", 100 + DISCONNECTED_TIMEOUT_S - 0.1) is None
    assert eviction.next_signal("Disconnected", 100 + DISCONNECTED_TIMEOUT_S) is SIGTERM
    assert eviction.next_signal("Disconnected", 101 + DISCONNECTED_TIMEOUT_S) is None, (
        "the server is still shutting down"
    )
    assert eviction.next_signal("", 100 + DISCONNECTED_TIMEOUT_S + KILL_AFTER_S) is SIGKILL, "the server hangs"


def test_a_server_that_reconnects_in_time_is_not_stopped() -> None:
    eviction = Eviction()
    for now in range(1, 100):
        assert eviction.next_signal("Disconnected" if now % int(DISCONNECTED_TIMEOUT_S) else "Primary", now) is None


@given(st.lists(st.tuples(st.sampled_from(["Primary", "non-Primary", ""]), st.floats(0, 1000))))
def test_an_unresponsive_or_non_primary_server_is_not_stopped(polls: list[tuple[str, float]]) -> None:
    eviction, now = Eviction(), 1.0
    for status, elapsed in polls:
        now += elapsed
        assert eviction.next_signal(status, now) is None
