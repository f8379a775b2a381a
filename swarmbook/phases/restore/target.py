"""Settle a restore's target before it is planned."""

from swarmbook.base.terminal import say
from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import contents_to_restore, repository_address, require_unambiguous_latest
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import describe_gtid_range
from swarmbook.model.pitr import LATEST, RecoveryTarget, Refusal, coverage_of, end_of_archive, parse_target
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.restore.step import restored_owner, unreachable_target_error


def settle_target(book: Book) -> str:
    """Return ``restore_to``, with a fixed point instead of ``latest``. Warn if a plain restore leaves out commits.

    The archive keeps growing, but the plan, the run and the record must all have the same target.

    Raises:
        UsageError: The end of the archive cannot be restored.
    """
    params = book.params
    if params.restore_to not in ("", LATEST):
        return params.restore_to
    owner = restored_owner(book)
    contents = contents_to_restore(book, "", owner)
    backup = select_snapshot(contents.snapshots, params.restore_snapshot, owner)
    if not params.restore_to:
        if backup and (omitted := describe_omitted(backup, contents)):
            say(f"warning: this restore leaves out {omitted}. To replay the archive, add --to latest", err=True)
        return ""
    if backup:
        require_unambiguous_latest(backup, contents.snapshots)
    end = end_of_archive(contents.snapshots, contents.segments, owner)
    if isinstance(end, Refusal):
        raise unreachable_target_error(end, RecoveryTarget(), owner, repository_address(book))
    say(f"The archive ends at {end}.", err=True)
    # Leave out the time, which advances with every upload even if nothing is committed.
    return str(parse_target(end))


def describe_omitted(backup: Snapshot, contents: Contents) -> str:
    """Describe the archived commits after a backup; empty if there are none."""
    coverage = next(iter(coverage_of([backup], contents.segments, backup.owner)), None)
    if coverage is None or coverage.end <= coverage.number:
        return ""
    gtids = describe_gtid_range(coverage.source, (coverage.number + 1, coverage.end))
    return f"{format_count(coverage.end - coverage.number, 'archived commit')} (GTID {gtids})"
