"""Compare this member's clock with the clocks of the other members."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable, Iterable, Sequence

from swarmbook.agent import peers

#: The maximum difference between two clocks that count as equal, in seconds.
_MAX_SKEW_S = 2.0
#: Seconds between two comparisons of the clocks.
_INTERVAL_S = 30.0


def agrees_with_majority(began: float, ended: float, others: Sequence[float]) -> bool:
    """Tell whether this member's clock agrees with the majority of all clocks, counting itself.

    ``others`` are the other members' times, which were read between the local times ``began`` and ``ended``.

    Example:
        >>> [agrees_with_majority(100, 101, others) for others in ([], [102, 220], [220], [220, 220])]
        [True, True, False, False]
    """
    agreeing = 1 + sum(began - _MAX_SKEW_S <= other <= ended + _MAX_SKEW_S for other in others)
    return 2 * agreeing > len(others) + 1


class ClockCheck:
    """Compares the members' clocks periodically, and also when the membership changes or the local clock is set."""

    def __init__(self, addresses: Callable[[], Iterable[str]]) -> None:
        self._addresses = addresses
        self._compared_with = set[str]()
        self._due = 0.0
        self._offset = 0.0
        self._trusted = False

    def is_trusted(self) -> bool:
        """Tell whether this clock agrees with the majority of the members that respond."""
        began = time.time()
        now = time.monotonic()
        addresses = set(filter(None, self._addresses()))
        if now >= self._due or abs(began - now - self._offset) > 0.5 or addresses != self._compared_with:
            others = []
            for answer in peers.fetch(addresses).values():
                with contextlib.suppress(ValueError, KeyError, TypeError, RecursionError):
                    others.append(float(json.loads(answer.partition(b"\r\n\r\n")[2])["clock"]))
            self._trusted = agrees_with_majority(began, time.time(), others)
            self._due = now + _INTERVAL_S
            self._offset = began - now
            self._compared_with = addresses
        return self._trusted
