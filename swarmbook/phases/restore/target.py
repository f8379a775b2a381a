"""Collect the members' newest logs for a restore, and check that the restore reaches their last commit."""

import contextlib

from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError, WorldError
from swarmbook.base.terminal import say
from swarmbook.book.book import Book
from swarmbook.components.backup import choice
from swarmbook.components.backup.archiving import archived
from swarmbook.components.backup.locations import list_locations, node_repositories
from swarmbook.components.backup.logs import BinlogPosition
from swarmbook.components.backup.reports import request_rounds
from swarmbook.components.backup.repository import may_have_backups
from swarmbook.components.backup.source import first_caught_up, responding_members
from swarmbook.model.phases import PhaseId
from swarmbook.model.pitr import LATEST, parse_target
from swarmbook.phases.restore.dropped import is_dropped
from swarmbook.phases.restore.source import RestoreSource, find_source, latest_target, names_no_point, restored_owner

#: Seconds for which a restore tries to add logs to `backup_repository`, which may be full or read-only.
_ARCHIVE_TIMEOUT_S = 15
_NO_POINT_NOTICE = (
    "This restore replays every commit, including any mistake. To stop before one, give --to TIME. "
    "For the backup alone, give --snapshot latest."
)


def collect_logs(book: Book) -> BinlogPosition | None:
    """Archive the members' newest logs in every repository that accepts them.

    Returns:
        The members' position before that; None if they do not serve, or write no logs.
    """
    if book.params.restores_another_cluster() or not (log := _members_position(book)):
        return None
    if node_repositories(book):
        request_rounds(book)
    if may_have_backups(book):
        try:
            archived(book, _ARCHIVE_TIMEOUT_S)
        except OutOfOrder:  # The repository has no backup that these logs continue.
            pass
        except SwarmbookError as error:
            say(f"warning: the newest logs were not added to backup_repository: {error.what}", err=True)
    return log


def settle_target(book: Book) -> str:
    """Collect the logs that the restore needs, and return ``restore_to``, with a fixed point for the last commit.

    The archive keeps growing, but the plan, the run and the record must all have the same target. The result is empty
    if the step finds the point: for a dropped object, and for a full restore, which requires that writes have stopped.

    Raises:
        UsageError: The last commit cannot be restored.
    """
    params = book.params
    if params.restore_to != LATEST and not names_no_point(book):
        if params.restore_to:
            try:
                find_source(book)
            except UsageError:  # The step reports this, unless the newest logs reach the target.
                collect_logs(book)
        return params.restore_to
    log = collect_logs(book)
    owner = restored_owner(book)
    locations = list_locations(book, owner, "")
    coverages = choice.current_coverages(locations.listings, owner).values()
    is_continued = log is not None and any(coverage.base.cluster_uuid == log.cluster_uuid for coverage in coverages)
    # `--to latest` names the end of the archive, even if the members have more.
    committed = log.number if log and is_continued and not params.restore_to else 0
    target = latest_target(locations, owner, committed)
    if log and not is_continued and not params.restore_to and choice.latest_backups(locations.listings, owner):
        raise _other_history_error(has_logs=bool(target))
    if params.restore_to:
        say(f"The archive ends at {target or 'a backup without binary logs'}.", err=True)
        return target or LATEST
    if book.phase == PhaseId.RESTORE_COPY:
        return "" if is_dropped(book) else target
    if target and log:
        say(_NO_POINT_NOTICE, err=True)
    return ""


def keeps_every_commit(book: Book) -> bool:
    """Tell whether a full restore must not discard any commit of the data that it replaces."""
    return names_no_point(book) and not book.params.restores_another_cluster()


def require_no_later_commits(book: Book, source: RestoreSource) -> None:
    """Raise UsageError if the members have committed more than a restore without a target has replayed."""
    if not keeps_every_commit(book):
        return
    log = _members_position(book)
    if log is None:
        options = "--to latest for the end of the archive, or " if source.target else ""
        raise UsageError(
            "the members may have commits that this restore would discard; the database was not changed",
            seen="no member serves, or binary logging is off",
            next=f"to discard them, repeat the restore with {options}--snapshot latest for the backup alone",
        )
    if log.cluster_uuid != source.snapshot.cluster_uuid or not source.target:
        raise _other_history_error(has_logs=bool(source.target))
    if log.number > parse_target(source.target).number:
        raise UsageError(
            "the database has commits that this restore would discard; the database was not changed",
            wanted=f"no commit after GTID {source.target}",
            seen=f"GTID {log.source}-{log.number}",
            next="stop the applications, and repeat the restore; or discard the later commits with --to latest",
        )


def _members_position(book: Book) -> BinlogPosition | None:
    with contextlib.suppress(OutOfOrder, WorldError):
        if book.cluster.exists():
            _, log = first_caught_up(book, responding_members(book))
            return log if log.on else None
    return None


def _other_history_error(*, has_logs: bool) -> UsageError:
    options = "--to latest for the backup and its logs, or " if has_logs else ""
    return UsageError(
        "no backup leads to the database's current commits, so a restore would leave them out; nothing was changed",
        seen="the database was rebuilt, restored or run without binary logs since the latest backup",
        next=f"repeat the restore with {options}--snapshot latest for the backup alone",
    )
