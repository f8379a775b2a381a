"""Keep the binary logs from filling the member's disk.

A full disk stops the database, so the oldest logs are purged even if the archive or a standby still needs them.
"""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Mapping

from swarmbook.agent.client import Client, ServerError
from swarmbook.agent.log import log
from swarmbook.agent.paths import DATA, LOGS_PURGED_MARKER
from swarmbook.agent.unrecorded import binary_logs

_INTERVAL_S = 0.5
#: How long a purge is reported, in seconds.
_REPORT_S = 3600
#: Galera aborts unless it can allocate 128 MiB at once for a large transaction.
_MIN_RESERVE_BYTES = 512 << 20
_MAX_RESERVE_BYTES = 8 << 30
#: The server does not purge a log that it is sending to a replica.
_SENDERS_QUERY = "SELECT 'id', ID FROM information_schema.PROCESSLIST WHERE COMMAND = 'Binlog Dump';"


def reserve_bytes(total: int) -> int:
    """Return how much of a disk must stay free.

    Example:
        >>> [reserve_bytes(gib << 30) >> 20 for gib in (2, 20, 1000)]
        [512, 2048, 8192]
    """
    return min(max(total // 10, _MIN_RESERVE_BYTES), _MAX_RESERVE_BYTES)


def first_log_to_keep(sizes: Mapping[str, int], first_needed: str, max_bytes: int) -> str:
    """Return the oldest log to keep so that the logs fit into ``max_bytes``. ``first_needed`` is always kept.

    Example:
        >>> sizes = {"b.000001": 40, "b.000002": 40, "b.000003": 40, "b.000004": 5}
        >>> [first_log_to_keep(sizes, "b.000003", limit) for limit in (200, 100, 10)]
        ['b.000001', 'b.000002', 'b.000003']
        >>> first_log_to_keep(sizes, "expired meanwhile", 10)
        'b.000001'
    """
    remaining = sum(sizes.values())
    for name, size in sizes.items():
        if remaining <= max_bytes or name == first_needed or first_needed not in sizes:
            break
        remaining -= size
    return name


def was_purged_recently() -> bool:
    """Tell whether logs were purged before their time in the last hour."""
    with contextlib.suppress(FileNotFoundError):
        return time.time() - LOGS_PURGED_MARKER.stat().st_mtime < _REPORT_S
    return False


def _log_sizes() -> dict[str, int]:
    return {file.name: file.stat().st_size for file in binary_logs(DATA)}


def _purge_if_needed(server: Client) -> None:
    disk = os.statvfs(DATA)
    excess = reserve_bytes(disk.f_blocks * disk.f_frsize) - disk.f_bavail * disk.f_frsize
    if excess <= 0 or len(sizes := _log_sizes()) < 2:
        return
    names = list(sizes)
    first_kept = first_log_to_keep(sizes, names[-1], sum(sizes.values()) - excess)
    log(f"the disk is short of space; purging the binary logs before {first_kept}, archived or not")
    # Delete the files first, because a server that waits for disk space cannot purge. Crash recovery may need the
    # log before the newest, so only the server removes that log.
    for name in names[: min(names.index(first_kept), len(names) - 2)]:
        (DATA / name).unlink(missing_ok=True)
    LOGS_PURGED_MARKER.touch()
    senders = [row[1] for row in server.query(_SENDERS_QUERY) if row[0] == "id"]
    server.query(f"PURGE BINARY LOGS TO '{first_kept}';")
    if server.query("SHOW BINARY LOGS;")[0][0] != first_kept:
        server.query(*(f"KILL {sender};" for sender in senders), f"PURGE BINARY LOGS TO '{first_kept}';")


def run() -> None:
    """Check the disk, and purge logs when needed, for as long as the agent runs."""
    server = Client()
    while True:
        time.sleep(_INTERVAL_S)
        # The server may be down, or a state transfer may be replacing the files.
        with contextlib.suppress(ServerError, OSError):
            _purge_if_needed(server)
        server.disconnect()
