"""Decide when to stop a server that cannot rejoin its group.

Galera closes a member's connection where it cannot go on: an incremental transfer that lacked its last change
(MDEV-36621: a donor that had joined a moment before), a vote that the member lost. The server then runs on, refuses
everything, and only a restart leads back. A member without quorum is another matter: it stays connected, and comes back
by itself.
"""

from __future__ import annotations

import contextlib
import os
from signal import Signals

from swarmbook.agent.links import PID

#: Seconds for which it has to be out, one look after the other.
OUT_S = 5.0
#: Seconds in which a server that was asked to end may do so.
AGAIN_S = 30.0


class Eviction:
    """Remembers since when the server has been out, and what was done about it."""

    def __init__(self) -> None:
        self._since = self._asked = 0.0

    def due(self, status: str, now: float) -> Signals | None:
        """Return the signal that the server is to get now, if any.

        Args:
            status: Its ``wsrep_cluster_status``; nothing where it did not answer.
            now: Seconds on a clock that only goes forward, more than 0.
        """
        if self._asked:
            return Signals.SIGKILL if now - self._asked >= AGAIN_S else None
        if status != "Disconnected":
            self._since = 0.0
            return None
        self._since = self._since or now
        if now - self._since < OUT_S:
            return None
        self._asked = now
        return Signals.SIGTERM


def end(how: Signals) -> None:
    """Send the server this signal; one that has ended meanwhile needs none."""
    with contextlib.suppress(OSError, ValueError):
        os.kill(int(PID.read_text()), how)
