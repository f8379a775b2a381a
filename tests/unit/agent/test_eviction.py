"""Which server is ended by its member's agent: one that is out of its group for good, and no other."""

from __future__ import annotations

from signal import SIGKILL, SIGTERM

from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.eviction import AGAIN_S, OUT_S, Eviction


def test_one_that_stays_out_is_asked_to_end_and_then_made_to() -> None:
    outcast = Eviction()
    assert outcast.due("Disconnected", 100) is None
    assert outcast.due("Disconnected", 100 + OUT_S - 0.1) is None
    assert outcast.due("Disconnected", 100 + OUT_S) is SIGTERM
    assert outcast.due("Disconnected", 101 + OUT_S) is None, "it is ending"
    assert outcast.due("", 100 + OUT_S + AGAIN_S) is SIGKILL, "it hangs"


def test_one_that_comes_back_in_time_goes_on() -> None:
    outcast = Eviction()
    for now in range(1, 100):
        assert outcast.due("Disconnected" if now % int(OUT_S) else "Primary", now) is None


@given(st.lists(st.tuples(st.sampled_from(["Primary", "non-Primary", ""]), st.floats(0, 1000))))
def test_without_quorum_or_without_an_answer_nothing_is_ended(looks: list[tuple[str, float]]) -> None:
    outcast, now = Eviction(), 1.0
    for status, later in looks:
        now += later
        assert outcast.due(status, now) is None
