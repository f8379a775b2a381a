"""A client that detects stale reads, and checks that the total of all balances is unchanged."""

from __future__ import annotations

import itertools

from swarmbook.base.errors import SwarmbookError
from swarmbook.workload.accounts import read_transfer_and_total
from swarmbook.workload.session import Client
from swarmbook.workload.tally import ReadResult, Tally

#: A new session first catches up with all earlier commits. After that it reads without waiting, like an application
#: that does not use wsrep_sync_wait.
SESSION_SETUP = ("SET SESSION wsrep_sync_wait = 1", "SELECT 1", "SET SESSION wsrep_sync_wait = 0")


class Reader:
    """Reads at most once every ``every_s`` seconds until the workload stops."""

    def __init__(self, client: Client, tally: Tally, every_s: float) -> None:
        self._client = client
        self._tally = tally
        self._every_s = every_s

    def connect(self) -> None:
        """Open a session."""
        self._client.session()

    def close(self) -> None:
        """Close the session."""
        self._client.close()

    def run(self) -> None:
        """Check each writer's latest transfer in turn, until the workload stops."""
        for turn in itertools.count():
            if self._client.stopping:
                return
            started = self._tally.now()
            latest = sorted(self._tally.latest_transfers().items())
            if latest:
                self.read(*latest[turn % len(latest)])
            self._client.sleep(started + self._every_s - self._tally.now())

    def read(self, writer: int, number: int) -> None:
        """Read one acknowledged transfer, and count the read as stale if the transfer is missing."""
        try:
            found, total = read_transfer_and_total(self._client.session(), writer, number)
        except SwarmbookError:
            self._client.fail_over()
            return
        self._tally.record_read(ReadResult(self._tally.now(), not found, total))
