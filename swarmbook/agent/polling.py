"""Choose the agent's polling interval. Pure.

Each poll costs a query, and also a new client process while the server is unresponsive. Polls take longer under load,
and polling again at once would add to that load.
"""

from __future__ import annotations

#: The normal polling interval. All values here are in seconds.
POLL_INTERVAL_S = 0.1
#: The interval for an idle member: election is disabled, or the member is Synced and stable.
IDLE_INTERVAL_S = 0.4
#: Time without any change after which a member counts as stable.
STABLE_AFTER_S = 3.0
#: Age at which an observation is too old to report.
MAX_STATUS_AGE_S = 1.0
#: The longest interval while the server is unresponsive.
MAX_BACKOFF_S = 1.0
#: The interval while the server is not listening yet. The check needs no client, and other members are waiting.
STARTUP_INTERVAL_S = 0.2
#: The longest extra pause after a slow poll.
MAX_BUSY_PAUSE_S = 0.3


class PollInterval:
    """Computes the pause between polls, with exponential backoff while the server is unresponsive."""

    def __init__(self) -> None:
        self._interval = POLL_INTERVAL_S

    def next_sleep_s(self, took_s: float, *, answered: bool, idle: bool = False, listening: bool = True) -> float:
        """Return the seconds to sleep after a poll that took ``took_s`` seconds."""
        if not listening:
            self._interval = STARTUP_INTERVAL_S
        elif answered:
            self._interval = IDLE_INTERVAL_S if idle else POLL_INTERVAL_S
        else:
            self._interval = min(self._interval * 2, MAX_BACKOFF_S)
        # The next poll must finish within MAX_STATUS_AGE_S. Otherwise the agent assumes that it was frozen, and stops
        # reporting the writer role.
        left_s = 0.95 * MAX_STATUS_AGE_S - 2 * took_s
        return max(self._interval - took_s, min(took_s, MAX_BUSY_PAUSE_S, left_s), 0.0)
