"""Poll with a timeout, and report the last observed state on failure."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from swarmbook.base.activity import doing
from swarmbook.base.calls import Kind, note
from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout

__all__ = ["scaled", "wait_for"]

#: Longest pause, in seconds, while a wait is young, and how long it is: after that, pauses grow with the time waited.
_SHORT_S, _YOUNG_S = 0.2, 20.0

T = TypeVar("T")


def scaled(seconds: float, wait_timeout: float) -> float:
    """Stretch a short time limit by the factor by which ``wait_timeout`` exceeds its default of 300 s.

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
    clock: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> T:
    """Poll until a probe is satisfied.

    Example:
        >>> states = iter(["Joiner", "Joined", "Synced"])
        >>> wait_for("sw2 is Synced", lambda: ((state := next(states)) == "Synced", state), timeout_s=5)
        'Synced'

    Args:
        what: What is waited for, for the message.
        probe: Returns whether it is there, and what was seen.
        timeout_s: Seconds after which to give up.
        where: Host or object.
        next: The command to type when it does not come.
        code: What its not coming is; by default just that.
        first_s: First pause, seconds; each pause is half as long again as the one before, up to 0.2 s in the first 20
            s.
        slowest_s: Longest pause, seconds. After the first 20 s, a slower probe is followed by a rest as long as it
            took.
        rest_s: Longest such rest, seconds; 0 for a probe that spares its hosts by itself.
        works: The probe does the work itself once it can, so the progress line shows no wait while the probe runs.

    Returns:
        What the satisfied probe saw.

    Raises:
        WaitTimeout: It did not come in time; carries the last thing seen.
    """
    started = clock()
    pause, rested = first_s, 0.0
    with doing("", f"waiting for: {what}") as say:
        while True:
            asked = clock()
            if works:
                say("")
            done, seen = probe()
            if done:
                if rested:
                    note(Kind.LAST_PAUSE, "", rested)
                return seen
            now = clock()
            left = timeout_s - (now - started)
            if left <= 0:
                raise WaitTimeout(
                    f"timed out after {timeout_s:g} s waiting for: {what}",
                    where=where,
                    seen=str(seen),
                    next=next,
                    code=code,
                )
            if isinstance(seen, str) and seen:
                say(f"waiting for: {what} (now {seen})")
            # A host that stays slow is busy: asking then takes half of the time at most, so that it is not we who keep
            # it busy.
            rest = min(now - asked, rest_s) if now - started > _YOUNG_S else 0.0
            rested = min(max(pause, rest), left)
            sleep(rested)
            pause = min(pause * 1.5, max(first_s, _SHORT_S) * max((now - started) / _YOUNG_S, 1), slowest_s)
