"""The location and password of a cluster's backup repository."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from datetime import timezone
from pathlib import Path

import filelock

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import typed
from swarmbook.book.book import Book
from swarmbook.components.backup.restic import FILE, LOGS, Contents, Restic
from swarmbook.model.checks import Table
from swarmbook.model.snapshots import Snapshot
from swarmbook.state.cluster import Cluster

__all__ = [
    "FILE",
    "LOGS",
    "PASSWORD",
    "alone_at",
    "contents_of",
    "in_words",
    "owner_of",
    "place_of_backups",
    "remember",
    "repository_of",
    "snapshots_table",
    "used_by",
]

#: What the password is called among the cluster's secrets.
PASSWORD = "backup-password"  # noqa: S105 - a name
#: In the cluster's folder: the repositories that hold its backups, one per line.
_USED = "repositories"


def place_of_backups(book: Book) -> str:
    """Return the repository as restic names it; a folder of this computer with its whole path.

    Args:
        book: The open book.
    """
    where = book.params.backup_repository
    if not where:
        return str(book.cluster.root / "backups" / book.cluster.name)
    return where if ":" in where else str(book.cluster.root / Path(where).expanduser())


def repository_of(book: Book, lock_s: float | None = None) -> Restic:
    """Return the repository of the cluster's backups.

    Args:
        book: The open book.
        lock_s: Seconds to wait for another restic process; ``backup_timeout`` by default.
    """
    params = book.params
    password = book.cluster.secret(PASSWORD, params.backup_password)
    return Restic(place_of_backups(book), password, params.backup_timeout, lock_s or params.backup_timeout)


def used_by(cluster: Cluster) -> list[str]:
    """List the repositories that a cluster has been backed up to."""
    file = cluster.folder / _USED
    return file.read_text("utf-8").splitlines() if file.exists() else []


def remember(book: Book) -> None:
    """Record that the repository holds backups, so that it is not silently created again if it disappears."""
    used, place = used_by(book.cluster), place_of_backups(book)
    if place not in used:
        write_atomic(book.cluster.folder / _USED, "".join(f"{each}\n" for each in (*used, place)))


def contents_of(book: Book, *, required: bool = False) -> Contents | None:
    """List the repository's backups and segments, without generating a password.

    Args:
        book: The open book.
        required: Refuse a missing repository even if it has never been used.

    Returns:
        None if the repository has not been created yet.

    Raises:
        WorldError: The repository cannot be opened, or has disappeared.
    """
    with book.cluster.untouched():
        found = repository_of(book).contents()
    used = place_of_backups(book) in used_by(book.cluster)
    if found is None and (used or required):
        anew = f"to start an empty repository there, run: rm {typed(book.cluster.folder / _USED)}"
        raise WorldError(
            "the repository was not found" + (", although this cluster has been backed up to it" if used else ""),
            where=place_of_backups(book),
            wanted="a restic repository with backups",
            seen="none",
            next="mount its storage or correct backup_repository; "
            + (anew if used else "if there is no backup yet, run: swarmbook backup PARAMS"),
            code=Code.REPOSITORY_NOT_THERE,
        )
    return found


@contextlib.contextmanager
def alone_at(book: Book, limit_s: float) -> Iterator[None]:
    """Allow only one archive run at a time.

    This lock is separate from the cluster lock, because archiving continues during a backup.

    Args:
        book: The open book.
        limit_s: Seconds to wait for another run.

    Raises:
        WorldError: Another run takes longer than that.
    """
    file = book.cluster.folder / "repository.lock"
    lock = filelock.FileLock(file, mode=0o600)
    try:
        lock.acquire(timeout=limit_s)
    except filelock.Timeout:
        raise WorldError(
            "the repository is locked: another archive run is in progress",
            where=str(file),
            wanted=f"the other run finishes within {limit_s:g} s",
            seen="it is still running",
            next="run again when the other run has finished",
            code=Code.REPOSITORY_LOCKED,
        ) from None
    try:
        yield
    finally:
        lock.release()


def owner_of(book: Book) -> str:
    """Return whose the cluster's own snapshots are; see :attr:`Snapshot.owner`."""
    return f"{book.cluster.name}/{book.params.mariadb_cluster_name}"


def in_words(snapshot: Snapshot) -> str:
    """Say when a snapshot was taken, and where the cluster was then."""
    gtid = f", GTID {snapshot.gtid}" if snapshot.gtid else ""
    when = snapshot.time.astimezone(timezone.utc).strftime("%Y-%m-%d %H:%M:%S UTC")
    return f"{snapshot.short} of {snapshot.owner}, {when}, at {snapshot.position or 'an unknown position'}{gtid}"


def snapshots_table(snapshots: list[Snapshot]) -> Table:
    """Make a table of snapshots, the latest first.

    Args:
        snapshots: Of the repository.
    """
    rows = [
        [
            one.short,
            one.time.strftime("%Y-%m-%d %H:%M:%S"),
            one.owner,
            one.member,
            f"{one.size / 1e6:,.1f}" if one.complete else "",
            f"{one.seconds:.1f}" if one.complete else "",
            one.position if one.complete else "incomplete; the next backup removes it",
            one.gtid or "none",
            one.server,
        ]
        for one in reversed(snapshots)
    ]
    columns = ["snapshot", "taken, UTC", "of", "from", "MB", "seconds", "position", "GTID", "MariaDB"]
    return Table(columns, rows or [["none", *[""] * (len(columns) - 1)]])
