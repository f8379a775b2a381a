"""Turn the planned part of the archive into one relay log. Restores and scheduled test restores both use this module."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.components.backup.binlog import MAGIC, InvalidStream, Reader, StreamContents
from swarmbook.components.backup.replay_events import adapt_for_replay
from swarmbook.components.backup.restic import SEGMENT_FILE, Restic
from swarmbook.model.archive import Segment
from swarmbook.model.gtids import gtids_ahead_of
from swarmbook.model.pitr import Obstacle, ReplayRange, RestorePlan, format_time

#: The errors which show that the stored data cannot be restored.
FAILED_PROOFS = (Code.SNAPSHOT_DAMAGED, Code.REPLAY_FAILED, Code.MOMENT_BEHIND_GAP)
#: How long after a backup's recorded end its last transaction may appear to have started.
_BACKUP_TIME_TOLERANCE = timedelta(seconds=60)
#: How much later the same transaction may appear to have started in another member's log.
_LOG_TIME_TOLERANCE = timedelta(seconds=2)


@dataclass(frozen=True)
class ReplayPosition:
    """The point that a replay has reached.

    Args:
        gtid: The last applied transaction.
        started_at: Its start time, or None if nothing was replayed after the backup.
        first_excluded: The GTID and start time of the first excluded transaction, if known.
    """

    gtid: str
    started_at: datetime | None = None
    first_excluded: str = ""

    def __str__(self) -> str:
        at = (
            f", started {format_time(self.started_at)}"
            if self.started_at is not None
            else ", the last transaction in the backup"
        )
        return f"GTID {self.gtid}{at}" + (
            f"; GTID {self.first_excluded} and later are excluded" if self.first_excluded else ""
        )


class RelayLog:
    """The transactions of a plan, and no others.

    Args:
        used: The last sequence number that the backup has used.
        stall_s: The longest time for which the repository may send no data.
    """

    def __init__(self, restic: Restic, plan: RestorePlan, used: int, stall_s: float) -> None:
        self._restic = restic
        self._plan = plan
        self._used = used
        self._stall_s = stall_s
        #: The last transaction that :meth:`chunks` has yielded.
        self.end = ReplayPosition(f"{plan.source}-{plan.ranges[0].after}" if plan.ranges else plan.base.gtid)

    @property
    def has_transactions(self) -> bool:
        """Whether :meth:`chunks` has yielded a transaction."""
        return self.end.started_at is not None

    def chunks(self) -> Iterator[bytes]:
        """Yield the log.

        Raises:
            WorldError: A segment cannot be read, or overlaps the backup.
            UsageError: A segment does not continue the preceding transactions.
        """
        yield MAGIC
        yield from adapt_for_replay(self._events())

    def _events(self) -> Iterator[bytes]:
        plan = self._plan
        latest = None if plan.base.token else plan.base.completed_at + _BACKUP_TIME_TOLERANCE
        for part in plan.ranges:
            reader = Reader(plan.source, after=part.after, through=part.through, before=plan.before, keeps_events=True)
            for _ in stream_segment(self._restic, part.segment, reader, self._stall_s):
                if events := reader.take_events():
                    yield events
            contents = reader.end()
            self._require_no_overlap(contents)
            _require_continuity(plan, part, contents, latest)
            latest = None
            if contents.last_selected:
                number, started = contents.last_selected
                self.end = ReplayPosition(f"{plan.source}-{number}", started)
                if part.segment.since is None and number == part.through:
                    latest = started + _LOG_TIME_TOLERANCE
            if contents.first_excluded:
                number, started = contents.first_excluded
                self.end = replace(self.end, first_excluded=f"{plan.source}-{number}, started {format_time(started)}")
                return

    def _require_no_overlap(self, contents: StreamContents) -> None:
        if contents.first_selected and contents.first_selected[0] <= self._used:
            gtid = f"{self._plan.source}-{contents.first_selected[0]}"
            raise mislabelled_backup_error(self._plan, f"the backup already contains GTID {gtid}, which its tags omit")


def mislabelled_backup_error(plan: RestorePlan, detail: str) -> WorldError:
    """Build the error for a backup whose data is at another position than its tags specify."""
    return WorldError(
        "the binary logs could not be replayed; the database was not changed",
        where=f"snapshot {plan.base.short_id}",
        wanted="every transaction up to the target is applied exactly once",
        seen=detail,
        next="repeat the restore with another point in time, or without one to restore only the latest backup",
        code=Code.SNAPSHOT_DAMAGED,
    )


def _require_continuity(
    plan: RestorePlan, part: ReplayRange, contents: StreamContents, latest: datetime | None
) -> None:
    """Refuse a segment that does not continue the history restored so far.

    ``latest`` is the latest time at which the transaction before ``part`` can have started. If the segment records a
    later start, it follows a different transaction with the same sequence number. Version 0.1.0 reused sequence numbers
    after a forced recovery.
    """
    if ahead := gtids_ahead_of(contents.replicated_gtids, plan.base.contained_gtids):
        actual = f"{Obstacle.STANDBY.value} (GTID {ahead})"
    elif latest and contents.preceding_start and contents.preceding_start > latest:
        actual = f"GTID {plan.source}-{part.after} identifies two different transactions, because a recovery discarded commits"
    else:
        return
    raise UsageError(
        "the archive cannot restore this point exactly; nothing was changed",
        where=f"snapshot {part.segment.short_id}",
        wanted="one unbroken history from the backup to the target",
        seen=actual,
        next=(
            "choose a point after a later backup; or, for an earlier point, "
            f"repeat the restore with --to {plan.source}-{part.after}@{plan.base.history[:8]}"
        ),
        code=Code.MOMENT_BEHIND_GAP,
    )


def stream_segment(restic: Restic, segment: Segment, reader: Reader, stall_s: float | None = None) -> Iterator[bytes]:
    """Stream a segment of the archive through a reader.

    Raises:
        WorldError: The segment is damaged or truncated.
    """
    try:
        for data in restic.stream(segment.id, SEGMENT_FILE, stall_s):
            reader.feed(data)
            yield data
        reader.end()
    except InvalidStream as error:
        raise WorldError(
            f"the archive segment {segment.short_id} is damaged; the database was not changed",
            where=f"snapshot {segment.short_id}",
            wanted="complete binary logs",
            seen=str(error),
            next=f"remove it with: restic -r {shell_quoted(restic.repository)} forget {segment.short_id}; "
            "then fetch the logs again from the members: swarmbook archive PARAMS",
            code=Code.SNAPSHOT_DAMAGED,
        ) from None


def read_segment(restic: Restic, segment: Segment, reader: Reader) -> StreamContents:
    """Read a whole segment, and return its contents. See :func:`stream_segment`."""
    for _ in stream_segment(restic, segment, reader):
        pass
    return reader.end()
