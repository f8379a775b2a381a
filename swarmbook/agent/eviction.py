"""Decide when to stop a server that cannot rejoin its group.

Galera disconnects a member that cannot continue, for example after it loses an inconsistency vote. Another cause is an
IST that lacks its last write set, which can happen if the donor has only just joined (MDEV-36621). The server keeps
running but rejects every query until it is restarted. A member without quorum is different: it stays connected and
recovers by itself.
"""

from __future__ import annotations

import contextlib
import os
from signal import Signals

from swarmbook.agent.links import PID_FILE

#: Seconds for which the server must be continuously disconnected before it gets SIGTERM.
DISCONNECTED_TIMEOUT_S = 5.0
#: Seconds between SIGTERM and SIGKILL.
KILL_AFTER_S = 30.0


class Eviction:
    """Tracks how long the server has been disconnected, and whether it has been sent SIGTERM."""

    def __init__(self) -> None:
        self._disconnected_since = self._terminated_at = 0.0

    def next_signal(self, status: str, now: float) -> Signals | None:
        """Return the signal to send to the server now, if any.

        Args:
            status: The server's ``wsrep_cluster_status``, or empty if it did not respond.
            now: Monotonic time in seconds, greater than 0.
        """
        if self._terminated_at:
            return Signals.SIGKILL if now - self._terminated_at >= KILL_AFTER_S else None
        if status != "Disconnected":
            self._disconnected_since = 0.0
            return None
        self._disconnected_since = self._disconnected_since or now
        if now - self._disconnected_since < DISCONNECTED_TIMEOUT_S:
            return None
        self._terminated_at = now
        return Signals.SIGTERM


def signal_server(signal: Signals) -> None:
    """Send a signal to the server, unless it has already exited."""
    with contextlib.suppress(OSError, ValueError):
        os.kill(int(PID_FILE.read_text()), signal)
