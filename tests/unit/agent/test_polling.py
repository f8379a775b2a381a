"""The agent's polling interval."""

from hypothesis import given
from hypothesis import strategies as st

from swarmbook.agent.polling import (
    IDLE_INTERVAL_S,
    MAX_BACKOFF_S,
    MAX_BUSY_PAUSE_S,
    MAX_STATUS_AGE_S,
    POLL_INTERVAL_S,
    STARTUP_INTERVAL_S,
    PollInterval,
)


def test_the_agent_normally_polls_ten_times_a_second() -> None:
    assert POLL_INTERVAL_S - 0.01 <= PollInterval().next_sleep_s(0.01, answered=True) <= POLL_INTERVAL_S


def test_an_idle_member_polls_less_often() -> None:
    interval = PollInterval()
    assert IDLE_INTERVAL_S - 0.01 <= interval.next_sleep_s(0.01, answered=True, idle=True) <= IDLE_INTERVAL_S
    assert interval.next_sleep_s(0.01, answered=True) <= POLL_INTERVAL_S, (
        "the normal interval resumes at the first change"
    )


def test_polling_backs_off_until_the_server_responds() -> None:
    interval = PollInterval()
    pauses = [interval.next_sleep_s(0.02, answered=False) for _ in range(6)]
    assert pauses == sorted(pauses)
    assert pauses[-1] == MAX_BACKOFF_S - 0.02
    assert interval.next_sleep_s(0.02, answered=True) <= POLL_INTERVAL_S


def test_polling_does_not_back_off_while_the_server_starts() -> None:
    interval = PollInterval()
    pauses = [interval.next_sleep_s(0.0, answered=False, listening=False) for _ in range(20)]
    assert pauses == [STARTUP_INTERVAL_S] * 20


@given(st.floats(0, 0.3))
def test_polling_takes_at_most_half_of_the_time(took: float) -> None:
    assert PollInterval().next_sleep_s(took, answered=True) >= took


@given(st.floats(0, 10), st.booleans())
def test_the_pause_between_polls_is_never_long_enough_for_the_status_to_expire(took: float, idle: bool) -> None:
    pause = PollInterval().next_sleep_s(took, answered=True, idle=idle)
    assert 0 <= pause <= max(POLL_INTERVAL_S, MAX_BUSY_PAUSE_S, IDLE_INTERVAL_S if idle else 0)
    assert pause == 0 or took + pause + took < MAX_STATUS_AGE_S
