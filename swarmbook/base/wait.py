"""Poll with a timeout, and report the last observed state on failure."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from swarmbook.base.activity import doing
from swarmbook.base.calls import CallKind, log_call
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout

__all__ = ["scaled", "wait_for"]

#: The length of a wait's initial period, in seconds. After this period, pauses grow with the time waited.
_INITIAL_PERIOD_S = 20.0
#: The longest pause between polls during the initial period, in seconds.
_INITIAL_MAX_PAUSE_S = 0.2
_PROGRESS_INTERVAL_S = 10.0
#: Seconds for which the last progress stays on display. A slow state transfer advances only in steps of 10 MB.
_SHOW_PROGRESS_S = 60.0

T = TypeVar("T")


def scaled(seconds: float, wait_timeout: float) -> float:
    """Scale a short time limit by ``wait_timeout / 300``, if ``wait_timeout`` exceeds its default of 300 s.

    Short limits report a real failure early. Scaling them lets one parameter adapt all of them to slow machines.

    Example:
        >>> scaled(10, 300), scaled(10, 900), scaled(10, 60)
        (10.0, 30.0, 10.0)
    """
    return seconds * max(wait_timeout / 300, 1.0)


def wait_for(
    what: str,
    probe: Callable[[], tuple[bool, T]],
    *,
    timeout_s: float,
    where: str | None = None,
    next: str | None = None,
    code: Code | None = None,
    first_s: float = 0.05,
    slowest_s: float = 1.0,
    rest_s: float = 3.0,
    works: bool = False,
    progress: Callable[[], str] | None = None,
    clock: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> T:
    """Poll until a condition holds.

    Example:
        >>> states = iter(["Joiner", "Joined", "Synced"])
        >>> wait_for("sw2 is Synced", lambda: ((state := next(states)) == "Synced", state), timeout_s=5)
        'Synced'

    Args:
        what: The condition, for the progress line and the error message.
        probe: Returns whether the condition holds, and the observed state.
        timeout_s: The timeout, in seconds.
        where: The affected host or object.
        next: The command to suggest after a timeout.
        code: The error code for a timeout; ``wait-timeout`` by default.
        first_s: The first pause, in seconds. Each pause is 50% longer than the last, up to 0.2 s in the first 20 s.
        slowest_s: The longest normal pause, in seconds.
        rest_s: The longest pause after a slow probe, in seconds. After the first 20 s, a probe that takes longer than
            ``slowest_s`` is followed by an equally long pause. Use 0 for a probe that limits its own load.
        works: The probe performs the awaited action itself, so the progress line shows no wait during a probe.
        progress: Describes the work that has advanced since its last call, or returns an empty string. It is called
            every 10 s, and each advance restarts the timeout.

    Returns:
        The state that the successful probe observed.

    Raises:
        WaitTimeout: The condition did not hold in time. The error includes the last observed state.
    """
    started = clock()
    pause = first_s
    slept = 0.0
    deadline = started + timeout_s
    measured_at = started
    advance = ""
    with doing("", f"waiting for: {what}") as report:
        while True:
            probe_started = clock()
            if works:
                report("")
            done, state = probe()
            if done:
                if slept:
                    log_call(CallKind.LAST_PAUSE, "", slept)
                return state
            now = clock()
            if progress and now >= min(measured_at + _PROGRESS_INTERVAL_S, deadline):
                latest = progress()
                measured_at = clock()
                if latest:
                    advance = latest
                    deadline = measured_at + timeout_s
                elif measured_at > deadline - timeout_s + _SHOW_PROGRESS_S:
                    advance = ""
            left = deadline - now
            if left <= 0:
                qualifier = " without progress" if deadline > started + timeout_s else ""
                raise WaitTimeout(
                    f"timed out after {timeout_s:g} s{qualifier} waiting for: {what}",
                    where=where,
                    seen=str(state),
                    next=next,
                    code=code,
                )
            if advance:
                report(advance)
            elif isinstance(state, str) and state:
                report(f"waiting for: {what} (now {state})")
            # If probes are still slow after the initial period, the host is busy. Pause for as long as the probe took,
            # up to `rest_s`, to avoid adding to the host's load.
            rest = min(now - probe_started, rest_s) if now - started > _INITIAL_PERIOD_S else 0.0
            slept = min(max(pause, rest), left)
            sleep(slept)
            pause = min(
                pause * 1.5, max(first_s, _INITIAL_MAX_PAUSE_S) * max((now - started) / _INITIAL_PERIOD_S, 1), slowest_s
            )
