"""A wait has a timeout, polls quickly at first, and reports the last observed state."""

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmbook.base import activity
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for
from swarmbook.testing.errors import raises


class Clock:
    def __init__(self) -> None:
        self.now = 0.0
        self.pauses: list[float] = []

    def sleep(self, seconds: float) -> None:
        self.pauses.append(seconds)
        self.now += seconds


def after(clock: Clock, seconds: float) -> Callable[[], tuple[bool, str]]:
    return lambda: (clock.now >= seconds, f"at {clock.now:.2f}")


def test_a_condition_that_already_holds_needs_no_pause() -> None:
    clock = Clock()
    assert wait_for("x", lambda: (True, 7), timeout_s=1, clock=lambda: clock.now, sleep=clock.sleep) == 7
    assert clock.pauses == []


def test_pauses_between_polls_grow_up_to_the_maximum() -> None:
    clock = Clock()
    wait_for("x", after(clock, 200), timeout_s=600, clock=lambda: clock.now, sleep=clock.sleep)
    assert clock.pauses[:3] == pytest.approx([0.05, 0.075, 0.1125])
    assert max(clock.pauses) == 1.0
    assert clock.pauses == sorted(clock.pauses)


@given(st.floats(0, 50))
def test_a_wait_ends_soon_after_its_condition_becomes_true(ready_at: float) -> None:
    clock = Clock()
    wait_for("x", after(clock, ready_at), timeout_s=60, clock=lambda: clock.now, sleep=clock.sleep)
    assert clock.now - ready_at <= max(0.2, 0.01 * clock.now) + 1e-9


@pytest.mark.parametrize(("rest_s", "pauses"), [(3.0, [0.05, 0.075, 3.0, 2.0]), (0, [0.05, 0.075, 0.1125, 0.16875])])
def test_slow_probes_lengthen_the_pause_only_after_20_seconds(rest_s: float, pauses: list[float]) -> None:
    clock, took = Clock(), iter([0.5, 12.0, 9.0, 2.0, 0.0])

    def probe() -> tuple[bool, float]:
        took_now = next(took)
        clock.now += took_now
        return took_now == 0.0, took_now

    wait_for("x", probe, timeout_s=60, rest_s=rest_s, clock=lambda: clock.now, sleep=clock.sleep)
    assert clock.pauses == pytest.approx(pauses)


def test_a_timeout_reports_the_last_observed_state() -> None:
    clock = Clock()
    with raises(Code.WAIT_TIMEOUT, "3 s", "sw1 is up") as caught:
        wait_for(
            "sw1 is up",
            after(clock, 99),
            timeout_s=3,
            where="sw1",
            next="look",
            clock=lambda: clock.now,
            sleep=clock.sleep,
        )
    assert (caught.value.seen, caught.value.where, caught.value.next) == ("at 3.00", "sw1", "look")
    assert isinstance(caught.value, TimeoutError)


@given(st.floats(0.01, 100), st.floats(0, 100))
def test_a_wait_never_exceeds_its_timeout_or_gives_up_early(timeout: float, ready_at: float) -> None:
    clock = Clock()
    try:
        wait_for("x", after(clock, ready_at), timeout_s=timeout, clock=lambda: clock.now, sleep=clock.sleep)
    except WaitTimeout:
        assert ready_at > timeout * (1 - 1e-9)
    assert clock.now <= timeout * (1 + 1e-9)


def test_an_error_of_the_probe_ends_the_wait() -> None:
    def broken() -> tuple[bool, None]:
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        wait_for("x", broken, timeout_s=9)


@pytest.mark.parametrize(("timeout_s", "advances_until", "ends_at"), [(30, 0, 30), (30, 95, 120), (4, 9, 12)])
def test_progress_restarts_the_timeout(timeout_s, advances_until, ends_at):
    clock = Clock()
    timing = {"clock": lambda: clock.now, "sleep": clock.sleep, "first_s": 1, "timeout_s": timeout_s}
    with pytest.raises(WaitTimeout):
        wait_for("x", after(clock, 999), progress=lambda: "more" * (clock.now < advances_until), **timing)
    assert clock.now == ends_at


def test_the_last_progress_stays_on_display_for_a_minute():
    clock, shown = Clock(), {}

    def probe():
        shown[clock.now] = activity.now()[-1][1]
        return clock.now >= 100, "starting"

    timing = {"clock": lambda: clock.now, "sleep": clock.sleep, "first_s": 1, "timeout_s": 300}
    wait_for("x", probe, progress=lambda: "7 MB" * (clock.now < 15), **timing)
    assert {text for at, text in shown.items() if 15 < at < 70} == {"7 MB"}
    assert "starting" in shown[max(shown)]
