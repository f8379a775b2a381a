"""Records which transaction the cluster had committed at each second, for point-in-time restore.

The binary log holds only each statement's start time. So shortly before each second begins, every member samples its
last transaction number with a causal read (``wsrep_sync_wait``). The read waits until the member has applied everything
that the cluster had committed, so the sample is valid even on a lagging reader.

No sample is recorded outside the primary component, where the read fails. A member whose clock differs from the other
members' clocks also records none, because each backup scheduler archives only its own member's index.

A sample that begins at ``t0``, ends at ``t1`` and returns number ``N`` covers each second ``S`` from ``ceil(t1)`` to
``floor(t0) + 1``. That means that transactions up to ``N`` were committed by time ``S``, and include every commit
before ``S - 1``. Numbers only increase, so two samples with the same number also cover every second between them.

The files are named ``UUID.HOUR`` and hold one line ``FIRST LAST NUMBER`` per number. They are not synced to disk. If a
power cut removes a second from every member's index, a restore cannot target that second.
"""

from __future__ import annotations

import contextlib
import math
import os
import re
import threading
import time
from collections.abc import Callable
from pathlib import Path

from swarmbook.agent.client import Client, ServerError

FOLDER = Path("/var/lib/galera/commit-index")
#: A marker file that is touched while the server runs with binary logging off. The binary logs then lack transactions,
#: although they look continuous.
UNLOGGED_FILE = "unlogged"
#: Each sample is taken this many seconds after a full second. The server must answer before the next full second.
_SAMPLE_OFFSET_S = 0.8
#: The query timeout, in seconds. It exceeds Galera's own timeout for a causal read, so that waiting reads do not pile
#: up.
_TIMEOUT_S = 35.0
#: Lines have a fixed width, and none crosses a disk sector boundary, so the last line can be rewritten in place.
_LINE_WIDTH = 64
_HOUR_S = 3600
#: Seconds between samples while the server writes no binary log.
_UNLOGGED_INTERVAL_S = 60
#: How long index files are kept if the binary logs never expire. Otherwise they expire with the binary logs.
_DEFAULT_RETENTION_S = 100 * 24 * _HOUR_S
_UUID = re.compile(r"(?!0{8}-0{4})[0-9a-f-]{36}")
#: The query turns off the client's wsrep_dirty_reads setting, which would make the server ignore wsrep_sync_wait.
_SAMPLE_QUERY = (
    "SET SESSION wsrep_dirty_reads = OFF, wsrep_sync_wait = 1;",
    "SELECT 'at', @@log_bin, @@wsrep_gtid_domain_id, @@gtid_binlog_pos, @@binlog_expire_logs_seconds;",
    "SET SESSION wsrep_dirty_reads = ON, wsrep_sync_wait = 0;",
    "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid';",
)


class Index:
    """The index files of one member."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._file: Path | None = None
        self._number = self._first = self._offset = 0

    def add(self, history: str, number: int, began: float, ended: float, keep_s: int) -> None:
        """Record one sample, and delete expired files when a new file begins."""
        file = self.folder / f"{history}.{int(ended) // _HOUR_S}"
        first = math.ceil(ended)
        if file != self._file:
            for old in self.folder.glob("*.*"):
                if old.stat().st_mtime < ended - (keep_s or _DEFAULT_RETENTION_S):
                    old.unlink()
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT, 0o640)
        try:
            if (file, number) != (self._file, self._number):
                self._offset = os.fstat(descriptor).st_size // _LINE_WIDTH * _LINE_WIDTH
                self._file = file
                self._number = number
                self._first = first
            line = f"{self._first} {int(began) + 1} {number}".ljust(_LINE_WIDTH - 1) + "\n"
            os.pwrite(descriptor, line.encode(), self._offset)
        finally:
            os.close(descriptor)


def sample(server: Client, index: Index, clock_is_trusted: Callable[[], bool] = lambda: True) -> bool:
    """Take one sample, and return False if the server writes no binary log."""
    began = time.time()
    rows = server.query(*_SAMPLE_QUERY, timeout_s=_TIMEOUT_S)
    ended = time.time()
    match rows:
        # Ignore the sample if it has no cluster UUID, as on a temporary server that runs without Galera.
        case [["at", logged, domain, gtids, keep_s], [_, history]] if _UUID.fullmatch(history):
            if logged in ("0", "OFF"):
                (index.folder / UNLOGGED_FILE).touch()
                return False
            for gtid in gtids.split(","):
                if gtid.startswith(f"{domain}-") and clock_is_trusted():
                    index.add(
                        history, number=int(gtid.rpartition("-")[2]), began=began, ended=ended, keep_s=int(keep_s)
                    )
    return True


def _record_forever(clock_is_trusted: Callable[[], bool]) -> None:
    server = Client()
    index = Index(FOLDER)
    while True:
        time.sleep((_SAMPLE_OFFSET_S - time.time()) % 1)
        # If the server is unresponsive or the disk is full, rely on the other members' samples for this second.
        with contextlib.suppress(ServerError, OSError):
            if not sample(server, index, clock_is_trusted):
                server.disconnect()
                time.sleep(_UNLOGGED_INTERVAL_S)


def start(clock_is_trusted: Callable[[], bool]) -> None:
    """Start recording in a background thread."""
    threading.Thread(target=_record_forever, args=(clock_is_trusted,), name="commit-index", daemon=True).start()
