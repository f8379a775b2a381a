"""Keep the repository on a member's node small enough for the disk that it shares with the database."""

from __future__ import annotations

import shutil
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

from swarmbook.agent.binlog_space import reserve_bytes
from swarmbook.agent.paths import COPY_FOLDER, RESTORE_FOLDER, ROOT
from swarmbook.base.errors import WorldError
from swarmbook.components.backup.mbstream import required_space
from swarmbook.components.backup.restic import Contents, Restic, ids_to_forget
from swarmbook.model.archive import superseded_segments
from swarmbook.model.pitr import expired_by_policy
from swarmbook.model.snapshots import Snapshot, in_commit_order

#: The path of a node's repository in the containers that use it.
NODE_REPOSITORY = "/backups"
#: The interval between removals, and the time for which a restore can still read a segment that was merged.
_EXPIRY_INTERVAL = timedelta(hours=1)


class BelowReserve(WorldError):
    """The disk has no room for more backups."""


def expired_ids(contents: Contents, owner: str, now: datetime, *, days: int, takes_backups: bool) -> list[str]:
    """List the snapshots that a restore within the last ``days`` days does not need.

    The writer takes no backups. Its archive from an earlier time as a reader would grow forever, so it expires whole.
    """
    start = now - timedelta(days=days)
    if not takes_backups and all(backup.time < start for backup in contents.snapshots):
        return ids_to_forget(contents.snapshots, contents.segments)
    backups, segments = expired_by_policy(contents.snapshots, contents.segments, owner, f"2 last, {days} daily", start)
    incomplete = [backup for backup in contents.snapshots if not backup.complete]
    merged = superseded_segments(contents.until(now - _EXPIRY_INTERVAL).segments)
    return ids_to_forget([*backups, *incomplete], [*segments, *merged])


def oldest_ids(contents: Contents) -> list[str]:
    """List the oldest backup and the segments that only it needs; empty if there is no other backup."""
    backups = in_commit_order([backup for backup in contents.snapshots if backup.complete])
    if len(backups) < 2:
        return []
    start = min(backup.time for backup in backups[1:])
    return ids_to_forget(backups[:1], [segment for segment in contents.segments if segment.time < start])


class NodeStorage:
    """The repository of a scheduler on its own node. No other process writes to it."""

    def __init__(self, restic: Restic, owner: str, days: int) -> None:
        self._restic = restic
        self._folder = Path(restic.repository)
        self._owner = owner
        self._days = days
        self._expired_at = time.monotonic()
        # A killed scheduler leaves its lock, which would block every removal.
        for lock in self._folder.glob("locks/*"):
            lock.unlink()

    def create(self) -> None:
        """Create the repository, also after an interrupted attempt."""
        if not self._folder.stat().st_nlink:
            raise SystemExit("the repository's folder was deleted")
        if not any(self._folder.glob("snapshots/*")):
            shutil.rmtree(self._folder / "keys", ignore_errors=True)
        self._restic.initialize()

    def require_reserve(self, backup_bytes: int) -> None:
        """Raise BelowReserve unless the member has its own reserve, and room to restore a backup of this size."""
        if missing := self._missing_bytes(backup_bytes):
            raise BelowReserve(
                "backups have stopped, because the disk is below its reserve",
                seen=f"the database and a restore need {missing / 1e6:,.0f} MB more free space",
                next="free some space on the node, or send the backups to backup_repository",
            )

    def postpone_expiry(self) -> None:
        """Leave the snapshots in place for a restore that is about to read them."""
        self._expired_at = time.monotonic()

    def discard_failed_backup(self, error: Exception) -> None:
        """Remove a failed backup's data. If it did not fit, also remove the oldest backup, for the next attempt."""
        contents = self._list()
        if not contents.damage:
            self._restic.prune()
            self._restic.forget(oldest_ids(contents) if isinstance(error, BelowReserve) else [])

    def tidy(self, contents: Contents, *, takes_backups: bool) -> Contents:
        """Remove what has expired, and then the oldest backups while space is short. Return the remaining contents."""
        is_due = time.monotonic() - self._expired_at >= _EXPIRY_INTERVAL.total_seconds()
        # A restore on this node uses the reserve for its purpose, and may be reading the oldest backup.
        if any((ROOT / name).exists() for name in (RESTORE_FOLDER, COPY_FOLDER)) and not is_due:
            return contents
        while not contents.damage and (is_due or self._missing_bytes(latest_size(contents))):
            ids = expired_ids(contents, self._owner, datetime.now(UTC), days=self._days, takes_backups=takes_backups)
            if not ids and not is_due and not (ids := oldest_ids(contents)):
                break
            is_due = False
            self.postpone_expiry()
            self._restic.forget(ids)
            contents = self._list()
        return contents

    def _list(self) -> Contents:
        return self._restic.contents() or Contents()

    def _missing_bytes(self, backup_bytes: int) -> int:
        disk = shutil.disk_usage(self._folder)
        restore_bytes = required_space(Snapshot("", datetime.now(UTC), size=backup_bytes))
        return max(reserve_bytes(disk.total) + restore_bytes - disk.free, 0)


def latest_size(contents: Contents) -> int:
    """Return the size of the latest backup in bytes, or 0."""
    return next((backup.size for backup in reversed(contents.snapshots) if backup.complete), 0)
