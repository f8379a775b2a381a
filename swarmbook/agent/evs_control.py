"""Apply the EVS timeouts that :mod:`swarmbook.agent.evs_timeouts` chooses."""

from __future__ import annotations

import time

from swarmbook.agent.client import Client
from swarmbook.agent.election_sql import Poll
from swarmbook.agent.evs_timeouts import (
    LARGE_GROUP_TIMEOUTS,
    LONG_TIMEOUTS,
    TimeoutPolicy,
    provider_option_statements,
    statements,
)
from swarmbook.agent.links import Links
from swarmbook.agent.log import log
from swarmbook.agent.paths import SAVED_VIEW, file_version
from swarmbook.agent.peers import is_synced


def saved_view_version() -> tuple[int, int] | None:
    """Return a value that changes whenever Galera installs a primary view."""
    return file_version(SAVED_VIEW)


class TimeoutControl:
    """Keeps the local server's EVS timeouts up to date. Only the control loop uses it."""

    def __init__(self, server: Client, network: str) -> None:
        self._server = server
        self._policy = TimeoutPolicy(network)
        self._links = Links()
        self._peers: list[str] = []

    def link_closed(self) -> bool:
        """Tell whether the connection to another member has closed while the short timeouts are in effect."""
        return self._policy.is_short and self._links.any_closed(self._peers)

    def update(self, poll: Poll) -> None:
        """Apply the timeouts that the policy calls for, if they have changed."""
        now = time.monotonic()
        self._peers = poll.peers
        # A desync alone changes nothing for the other members, and unequal timeouts can split the whole group.
        stays_short = poll.donor and self._policy.is_short
        timeouts = self._policy.next_timeouts(
            # A lock delays the server's view, but not the saved view, which changes on all members at once.
            str(saved_view_version() or poll.view_id),
            synced=poll.primary and (poll.synced or stays_short),
            now=now,
            members=len(poll.view),
            broken=self._links.any_closed(self._peers),
        )
        if timeouts is None:
            return
        # During a membership change, all members still report Synced, and setting the timeouts would restart Galera's
        # install timer.
        # Stop asking at the first member that is not Synced, because this agent cannot refresh its own status while it
        # waits for the responses.
        if (
            not self._policy.is_short
            and timeouts not in (LONG_TIMEOUTS, LARGE_GROUP_TIMEOUTS)
            and (poll.membership_changing or not all(map(is_synced, self._peers)))
        ):
            self._policy.postpone(now)
            return
        rows = self._server.query(*statements(timeouts))
        if any(each[0].startswith("ERROR 1193") for each in rows):  # MariaDB 10.11 lacks these variables (error 1193)
            rows = self._server.query(*provider_option_statements(timeouts))
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        self._policy.record_applied(timeouts)
        log(
            f"cannot set the timeouts: {errors[0]}"
            if errors
            else f"set evs.suspect_timeout to {timeouts.suspect_s:g} s"
        )
