"""The location and password of a cluster's backup repository."""

import contextlib
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import filelock

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.backup.restic import Contents, damaged_repository_error
from swarmbook.components.backup.shards import ShardedRepository
from swarmbook.model.checks import Table
from swarmbook.model.phases import PhaseId
from swarmbook.model.pitr import Refusal, parse_target, plan_restore
from swarmbook.model.snapshots import Snapshot, possibly_later_backup
from swarmbook.params import Params, load_params
from swarmbook.state.ca_files import read_ca_file
from swarmbook.state.cluster import Cluster

#: The name of the repository password among the cluster's secrets.
PASSWORD = "backup-password"  # noqa: S105  # not a password
#: A file in the cluster's folder that lists the repositories with its backups, one per line.
_REPOSITORIES_FILE = "repositories"


def repository_address(book: Book) -> str:
    """Return the repository's address for restic. A local directory is returned as an absolute path."""
    return _address(*(_source_to_restore(book) or (book.cluster, book.params)))


def _address(cluster: Cluster, params: Params) -> str:
    setting = params.backup_repository
    if not setting:
        return str(cluster.root / "backups" / cluster.name)
    return setting if ":" in setting else str(cluster.root / Path(setting).expanduser())


def _source_to_restore(book: Book) -> tuple[Cluster, Params] | None:
    """Return the cluster in ``standby_of``, if this book restores that cluster's backup from a separate repository."""
    params = book.params
    if book.phase not in (PhaseId.RESTORE, PhaseId.RESTORE_COPY) or not (params.restore_cluster and params.standby_of):
        return None
    file = book.cluster.root / Path(params.standby_of).expanduser()
    if not file.exists():
        return None
    source_params = load_params(file)
    source = Cluster(source_params.cluster, book.cluster.root)
    if source.name != params.restore_cluster or _address(source, source_params) == _address(book.cluster, params):
        return None
    return source, source_params


def repository_of(book: Book, timeout_s: float = 0) -> ShardedRepository:
    """Return the cluster's backup repository. ``timeout_s`` limits the wait for a lock, and the retries of a request.

    A standby that restores a backup of its source gets the source's repository instead.
    """
    if source := _source_to_restore(book):
        cluster, params = source
        with cluster.read_only():
            password = cluster.secret(PASSWORD, params.backup_password)
    else:
        cluster = book.cluster
        params = book.params
        password = cluster.secret(PASSWORD, params.backup_password)
    repository = ShardedRepository(
        repository=_address(cluster, params),
        password=password,
        timeout_s=book.params.backup_timeout,
        lock_s=timeout_s or book.params.backup_timeout,
        retry_s=timeout_s,
        ca=read_ca_file(params, "backup_ca_file"),
    )
    repository.on_change = partial(book.transcript.record, "here", shown=False)
    return repository


def repositories_used_by(cluster: Cluster) -> list[str]:
    """List the repositories that a cluster has been backed up to."""
    file = cluster.folder / _REPOSITORIES_FILE
    return file.read_text("utf-8").splitlines() if file.exists() else []


def may_have_backups(book: Book) -> bool:
    """Tell whether the repository may exist. This needs no restic."""
    address = repository_address(book)
    return ":" in address or Path(address).exists() or address in repositories_used_by(book.cluster)


def record_repository_use(book: Book) -> None:
    """Record that the repository holds backups. If it later disappears, swarmbook will not silently recreate it."""
    used = repositories_used_by(book.cluster)
    address = repository_address(book)
    if address not in used:
        write_atomic(book.cluster.folder / _REPOSITORIES_FILE, "".join(f"{each}\n" for each in (*used, address)))


def contents_of(
    book: Book, *, required: bool = False, days: float | None = None, may_be_damaged: bool = False
) -> Contents | None:
    """List the repository's backups and segments, without generating a password.

    Return None if the repository has not been created yet and is not ``required``. With ``days``, the list may omit
    segments that are not needed to restore to a time within the last ``days`` days.

    Raises:
        WorldError: The repository cannot be opened, or has disappeared. Unless it ``may_be_damaged``, a snapshot that
            cannot be read is an error too.
    """
    since = None if days is None else datetime.now(UTC) - timedelta(days=days)
    with book.cluster.read_only():
        contents = repository_of(book).contents(since)
    if contents and contents.damage and not may_be_damaged:
        raise damaged_repository_error(repository_address(book), contents.damage)
    used = repository_address(book) in repositories_used_by(book.cluster)
    if contents is None and (used or required):
        start_over = (
            f"to start an empty repository there, run: rm {shell_quoted(book.cluster.folder / _REPOSITORIES_FILE)}"
        )
        raise WorldError(
            "the repository was not found" + (", although this cluster has been backed up to it" if used else ""),
            where=repository_address(book),
            wanted="a restic repository with backups",
            seen="none",
            next="mount its storage or correct backup_repository; "
            + (start_over if used else "if there is no backup yet, run: swarmbook backup PARAMS"),
            code=Code.REPOSITORY_NOT_THERE,
        )
    return contents


def contents_to_restore(book: Book, restore_to: str | None, owner: str) -> Contents:
    """List the backups and enough segments to plan a restore. Listing all of an unpruned archive would be slow.

    If ``restore_to`` is None, all segments are listed. The caller must check :attr:`Contents.damage`.
    """
    if restore_to is None:
        return contents_of(book, required=True, may_be_damaged=True) or Contents()
    target = parse_target(restore_to) if restore_to else None
    days = (datetime.now(UTC) - target.at).days + 2 if target and target.at else 0
    contents = contents_of(book, required=True, days=min(max(days, 0), 36500), may_be_damaged=True) or Contents()
    if target and not target.at:
        plan = plan_restore(target, contents.snapshots, contents.segments, owner=owner, index_of=lambda _: b"")
        if isinstance(plan, Refusal):  # The target GTID may be older than the latest backup, so list the whole archive.
            return contents_to_restore(book, None, owner)
    return contents


@contextlib.contextmanager
def archive_lock(book: Book, timeout_s: float) -> Iterator[None]:
    """Allow only one archive run at a time, and raise WorldError if the lock is not free within the timeout.

    This lock is separate from the cluster lock, because archiving continues during a backup.
    """
    file = book.cluster.folder / "repository.lock"
    lock = filelock.FileLock(file, mode=0o600)
    try:
        lock.acquire(timeout=timeout_s)
    except filelock.Timeout:
        raise WorldError(
            "the repository is locked: another archive run is in progress",
            where=str(file),
            wanted=f"the other run finishes within {timeout_s:g} s",
            seen="it is still running",
            next="run again when the other run has finished",
            code=Code.REPOSITORY_LOCKED,
        ) from None
    try:
        yield
    finally:
        lock.release()


def owner_of(book: Book) -> str:
    """Return the owner tag of the cluster's snapshots. See :attr:`Snapshot.owner`."""
    return f"{book.cluster.name}/{book.params.mariadb_cluster_name}"


def describe_snapshot(snapshot: Snapshot) -> str:
    """Describe a snapshot by its ID, owner, time and position."""
    gtid = f", GTID {snapshot.gtid}" if snapshot.gtid else ""
    when = snapshot.time.astimezone(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    return f"{snapshot.short_id} of {snapshot.owner}, {when}, at {snapshot.position or 'an unknown position'}{gtid}"


def require_unambiguous_latest(latest: Snapshot, snapshots: list[Snapshot]) -> None:
    """Raise :class:`UsageError` if another backup may be more recent than ``latest``."""
    other = possibly_later_backup(latest, snapshots, datetime.now(UTC))
    if other is not None:
        raise UsageError(
            "either of two backups may be the latest; a clock was wrong, or the machines were rolled back",
            where=latest.owner,
            wanted="dates that agree with the order of the backups",
            seen=f"{describe_snapshot(latest)}; {describe_snapshot(other)}",
            next="repeat restore with --snapshot ID, or restore-kit with -p restore_snapshot=ID; neither replays binary logs",
            code=Code.SNAPSHOT_UNKNOWN,
        )


def snapshots_table(snapshots: list[Snapshot]) -> Table:
    """Return a table of snapshots, newest first."""
    rows = [
        [
            snapshot.short_id,
            snapshot.time.strftime("%Y-%m-%d %H:%M:%S"),
            snapshot.owner,
            snapshot.member,
            f"{snapshot.size / 1e6:,.1f}" if snapshot.complete else "",
            f"{snapshot.seconds:.1f}" if snapshot.complete else "",
            snapshot.position if snapshot.complete else "incomplete; the next backup removes it",
            snapshot.gtid or "none",
            snapshot.server,
        ]
        for snapshot in reversed(snapshots)
    ]
    columns = ["snapshot", "taken, UTC", "of", "from", "MB", "seconds", "position", "GTID", "MariaDB"]
    return Table(columns, rows or [["none", *[""] * (len(columns) - 1)]])
