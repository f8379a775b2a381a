"""Record the outcome of a disaster recovery."""

import time

from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.backup.repository import contents_of
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import describe_gtid_range
from swarmbook.model.checks import Check
from swarmbook.model.pitr import coverage_of
from swarmbook.model.snapshots import in_commit_order
from swarmbook.phases.restore.probe import data_directory_probe


@look()
def report(book: Book) -> list[Check]:
    """Report the recovery time, whether the cluster accepts writes, and the last recovered commit."""
    params = book.params
    original = book.params.restore_cluster or book.params.cluster
    writable = bool(book.sql("SELECT @@read_only IN ('0', 'OFF') AS writable").writable[0])
    elapsed = f"{time.time() - params.recovery_began:.0f} s" if params.recovery_began else "no start time was given"
    directories = book.fleet.each(
        lambda host: host.ask(data_directory_probe(params, host.name)), book.ready(params.members())
    )
    reached = next((directory.replayed_to for directory in directories.values() if directory.replayed_to), "")
    last = reached or (
        "unknown" if params.restore_to else "the last commit in the backup; no binary logs were replayed"
    )
    return [
        Check("cluster", "recovered cluster", wanted="named", seen=original, ok=True),
        Check(
            "cluster", "recovered cluster accepts writes", wanted="yes", seen="yes" if writable else "no", ok=writable
        ),
        Check("cluster", "recovery time", wanted="measured", seen=elapsed, ok=bool(params.recovery_began)),
        Check(
            "cluster",
            "last commit recovered",
            wanted=params.restore_to or "the backup",
            seen=last,
            ok=last != "unknown",
        ),
        *gap_warning(contents_of(book, days=0) or Contents(), f"{original}/{params.mariadb_cluster_name}"),
    ]


def gap_warning(contents: Contents, owner: str) -> list[Check]:
    """Warn if the archive has a gap after the latest backup, because a replay stops there."""
    return [
        Check(
            "cluster",
            "WARNING: gap in the archive",
            wanted="none",
            seen=f"{describe_gtid_range(coverage.source, coverage.gap)}; the commits after the gap cannot be replayed",
            ok=True,
        )
        for coverage in coverage_of(in_commit_order(contents.snapshots), contents.segments, owner)[-1:]
        if coverage.gap
    ]
