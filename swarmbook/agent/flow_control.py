"""Keep a table lock on this member from stopping the commits of the whole cluster.

Appliers wait for ``LOCK TABLES``, which a plain ``mariadb-dump`` uses. The receive queue then fills, and flow control
pauses every member. The session keeps its lock: this member only stops asking for flow control until it has caught up.
"""

from __future__ import annotations

from pathlib import Path

from swarmbook.agent.client import Client
from swarmbook.agent.election_sql import Poll
from swarmbook.agent.log import log
from swarmbook.agent.paths import SOCKET

#: Seconds for which this member may hold up the cluster without applying anything.
MAX_STALL_S = 5.0
#: A queue length, in write sets, that no dump outlasts.
_UNLIMITED = 1_000_000_000
_SAVED = SOCKET.with_name("flow-control")
_BLOCKED_APPLIER = (
    "SELECT 'blocked', REGEXP_SUBSTR(@@wsrep_provider_options, '(?<=gcs.fc_limit = )[0-9]+'), @@wsrep_slave_threads "
    "FROM information_schema.PROCESSLIST WHERE USER = 'system user' AND STATE LIKE 'Waiting for table % lock' LIMIT 1;"
)


class FlowControl:
    """Suspends and restores this member's flow control.

    While it is suspended, ``saved`` holds the original queue limit and number of appliers, also for a restarted agent.
    """

    def __init__(self, server: Client, saved: Path = _SAVED) -> None:
        self._server, self._saved = server, saved
        self._stalled = 0, 0.0  # the last position, and the time since which it has held up the cluster

    @property
    def suspended(self) -> bool:
        """Whether this member may be far behind, although Galera reports it as Synced."""
        return self._saved.exists()

    def update(self, poll: Poll, now: float) -> None:
        """Suspend flow control after a stall, or restore it once the queue is short again."""
        if self.suspended and not poll.requests_flow_control:
            limit, appliers = map(int, self._saved.read_text().split())
            if poll.queue < limit:
                self._set(limit, appliers)
                self._saved.unlink()
                log("caught up; flow control is restored")
        if not poll.requests_flow_control or poll.is_writer or poll.position != self._stalled[0]:
            self._stalled = poll.position, now
        elif now - self._stalled[1] >= MAX_STALL_S:
            self._stalled = poll.position, now
            self._suspend()

    def _suspend(self) -> None:
        for _, limit, appliers in (row for row in self._server.query(_BLOCKED_APPLIER) if row[0] == "blocked"):
            if not self.suspended:
                new = self._saved.with_suffix(".new")
                new.write_text(f"{limit} {appliers}")
                new.replace(self._saved)
            # wsrep_desync cannot be used, because it waits for flow control too. Galera applies a new limit only when
            # an applier takes a write set from the queue, and all existing appliers are blocked.
            self._set(_UNLIMITED, int(appliers) + 1)
            log("a table lock blocks replication; flow control is suspended until this member has caught up")

    def _set(self, limit: int, appliers: int) -> None:
        if self._server.query(f"SET GLOBAL wsrep_provider_gcs_fc_limit = {limit};"):  # unknown on MariaDB 10.11
            self._server.query(f"SET GLOBAL wsrep_provider_options = 'gcs.fc_limit={limit}';")
        self._server.query(f"SET GLOBAL wsrep_slave_threads = {appliers};")
