"""How soon a member's agent looks again."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.polling import BUSY_S, EASY_S, EVERY_S, FRESH_S, SILENT_S, SOON_S, PollInterval


def test_ten_looks_a_second_where_a_look_takes_nothing() -> None:
    assert EVERY_S - 0.01 <= PollInterval().pause(0.01, answered=True) <= EVERY_S


def test_fewer_looks_while_the_member_is_at_ease() -> None:
    pace = PollInterval()
    assert EASY_S - 0.01 <= pace.pause(0.01, answered=True, easy=True) <= EASY_S
    assert pace.pause(0.01, answered=True) <= EVERY_S, "from the first look that sees a change"


def test_a_server_that_is_silent_is_asked_more_and_more_rarely_until_it_answers() -> None:
    pace = PollInterval()
    pauses = [pace.pause(0.02, answered=False) for _ in range(6)]
    assert pauses == sorted(pauses)
    assert pauses[-1] == SILENT_S - 0.02
    assert pace.pause(0.02, answered=True) <= EVERY_S


def test_a_server_that_is_to_listen_is_found_soon_however_long_it_takes() -> None:
    pace = PollInterval()
    pauses = [pace.pause(0.0, answered=False, listens=False) for _ in range(20)]
    assert pauses == [SOON_S] * 20


@given(st.floats(0, 0.3))
def test_looking_takes_half_of_the_time_at_most(took: float) -> None:
    assert PollInterval().pause(took, answered=True) >= took


@given(st.floats(0, 10), st.booleans())
def test_a_pause_never_makes_an_agent_take_itself_for_one_that_was_frozen(took: float, easy: bool) -> None:
    pause = PollInterval().pause(took, answered=True, easy=easy)
    assert 0 <= pause <= max(EVERY_S, BUSY_S, EASY_S if easy else 0)
    assert pause == 0 or took + pause + took < FRESH_S
