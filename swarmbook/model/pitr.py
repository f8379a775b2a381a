"""Choose the backup and segments for a point-in-time restore, or explain why it is impossible. No I/O."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from functools import cached_property

from swarmbook.model.archive import (
    Segment,
    Span,
    clocks_disagree,
    describe_gtid_range,
    last_seqno_before,
    last_seqno_of,
    missing_spans,
    read_index,
)
from swarmbook.model.gtids import gtids_ahead_of
from swarmbook.model.snapshots import Snapshot, in_commit_order, retained_snapshots, select_snapshot

_TIME = (
    "[0-9]{4}-?[0-9]{2}-?[0-9]{2}[ T][0-9]{2}:?[0-9]{2}(?::?[0-9]{2}(?:[.,][0-9]{1,9})?)?"
    " ?(?:Z|UTC|[+-][0-9]{2}(?::?[0-5][0-9])?)?"
)
_GTID = "(?:GTID )?([0-9]{1,10}-[0-9]{1,10})-([0-9]{1,19})(?:@([0-9a-f]{8}))?"
#: The target that stands for the end of the archive.
LATEST = "latest"
#: Matches every accepted form of a restore target. swarmbook prints a target as a time followed by a GTID; in that
#: form, the GTID takes precedence.
TARGET_PATTERN = f"(?:{LATEST}|{_TIME}|(?:{_TIME}, )?{_GTID})"


@dataclass(frozen=True)
class RecoveryTarget:
    """The target of a restore: a time, a transaction, or the end of the archive if it has neither.

    Args:
        at: The time. Transactions committed in this second or later are left out.
        source: Domain and server of the transaction's GTID.
        number: The number of the last transaction to include.
        history: A prefix of the history's ID. It is needed if the same GTID occurs in several histories.
    """

    at: datetime | None = None
    source: str = ""
    number: int = 0
    history: str = ""

    def __str__(self) -> str:
        if self.at:
            return format_time(self.at)
        return f"{self.source}-{self.number}@{self.history}".rstrip("@") if self.source else LATEST

    @property
    def slug(self) -> str:
        """The target as a string without spaces."""
        return str(self).removesuffix(" UTC").replace(" ", "T").replace("@", "~")


def format_time(when: datetime) -> str:
    """Format a time for the user."""
    return when.astimezone(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def parse_target(text: str) -> RecoveryTarget:
    """Parse a target.

    Example:
        >>> parse_target("7-7-812").number, str(parse_target("2026-11-28T15:03:07.25+01:00"))
        (812, '2026-11-28 14:03:07 UTC')
        >>> str(parse_target("2026-11-28 15:03:07.25 +0100"))
        '2026-11-28 14:03:07 UTC'

    Args:
        text: An ISO 8601 time, which is UTC unless it has an offset, a GTID, or ``latest``. Fractions of a second
            are dropped.

    Raises:
        ValueError: The text is none of these.
    """
    if text == LATEST:
        return RecoveryTarget()
    if re.fullmatch("[0-9]{4}-[0-9]{2}-[0-9]{2}", text):  # do not parse a date, such as 2026-11-28, as a GTID
        raise ValueError("a date needs a time of day")
    if match := re.fullmatch(f"(?:{_TIME}, )?{_GTID}", text):
        source, number, history = match.groups("")
        return RecoveryTarget(None, source, int(number), history)
    if not re.fullmatch(_TIME, text):
        raise ValueError(f"neither a time nor a GTID: {text[:80]!r}")
    # ISO 8601 has no space before the zone, and no "UTC".
    parsed = datetime.fromisoformat(re.sub(" (?![0-9])|UTC", "", text))
    try:
        return RecoveryTarget(parsed.replace(microsecond=0, tzinfo=parsed.tzinfo or UTC).astimezone(UTC))
    except OverflowError:
        raise ValueError("the year is out of range") from None


@dataclass(frozen=True)
class ReplayRange:
    """The transactions to replay from one segment: the numbers from ``after + 1`` to ``through``."""

    segment: Segment
    after: int
    through: int


@dataclass(frozen=True)
class RestorePlan:
    """The backup and the archive segments that restore the database to a target.

    Args:
        base: The backup.
        source: Domain and server of the GTIDs.
        ranges: The transactions to replay, in order.
        before: Set only if the archive has no index for the target time. The replay then stops at the first
            transaction that *started* at this time or later, which is approximate.
    """

    base: Snapshot
    source: str
    ranges: tuple[ReplayRange, ...]
    before: datetime | None = None

    @property
    def size(self) -> int:
        """The size in bytes of the segments to download, excluding the backup."""
        return sum(part.segment.size for part in self.ranges)


class Obstacle(StrEnum):
    """Why a target cannot be restored."""

    NO_BACKUP = "it is earlier than every backup"
    NO_GTID = "the backup before it has no GTID, because binary logging was off"
    AFTER_THE_END = "it is after the end of the archive"
    GAP = "it is after a gap in the archive"
    UNKNOWN = "no backup and no segment has this transaction"
    UNRECORDED = "no member recorded the cluster's position at that second"
    CLOCKS = "the members recorded different positions for that second; their clocks may have differed"
    STANDBY = "the cluster received transactions as a standby after the preceding backup, and they cannot be replayed"
    MISDATED = (
        "the dates of the latest backup and of archived commits that it lacks disagree; a clock may have been wrong"
    )
    AMBIGUOUS = (
        "the GTID is not archived in the latest history, but an earlier history has a transaction with that GTID"
    )


@dataclass(frozen=True)
class Refusal:
    """The reason why a target cannot be restored, and the nearest alternative.

    Args:
        nearest: The nearest target that can be restored, as ``--to`` accepts it; empty if there is none.
        gap: The missing GTIDs.
    """

    obstacle: Obstacle
    nearest: str = ""
    gap: str = ""


@dataclass(frozen=True)
class Coverage:
    """The transactions that can be restored from one backup and the archive.

    Args:
        base: The backup.
        number: The number of its last transaction.
        source: Domain and server of the GTIDs.
        segments: The segments of the backup's history that continue it.
    """

    base: Snapshot
    number: int
    source: str
    segments: tuple[Segment, ...]

    @cached_property
    def end(self) -> int:
        """The highest transaction number that the cluster is known to have reached."""
        return max([self.number, *(max(segment.position, *segment.span or (0, 0)) for segment in self.segments)])

    @cached_property
    def gap(self) -> Span | None:
        """The first range of transaction numbers that is missing from the archive."""
        return next(iter(missing_spans(self.segments, self.number, self.end)), None)

    @property
    def last(self) -> int:
        """The last transaction number that can be restored, which precedes the first gap if there is one."""
        return self.gap[0] - 1 if self.gap else self.end

    @property
    def earliest(self) -> str:
        """The earliest target that can be restored, which is the backup itself."""
        return self._format_target(
            datetime.fromtimestamp(math.ceil(self.base.completed_at.timestamp()), UTC), self.number
        )

    @property
    def latest(self) -> str:
        """The latest target that can be restored."""
        return self._format_target(*self._latest_point)

    @property
    def latest_time(self) -> datetime:
        """The time of :attr:`latest`."""
        return self._latest_point[0]

    @property
    def _latest_point(self) -> tuple[datetime, int]:
        own = [segment for segment in self.segments if not self.lacks_replicated_gtids(segment.replicated_gtids)]
        ends = [(segment.until, segment.position) for segment in own if segment.until and segment.position <= self.last]
        until, number = max([(self.base.completed_at, self.number), *ends], key=lambda each: (each[1], each[0]))
        return until, self.last if len(own) == len(self.segments) else number

    def _format_target(self, when: datetime, number: int) -> str:
        return f"{format_time(when)}, GTID {self.source}-{number}@{self.base.history[:8]}"

    def lacks_replicated_gtids(self, gtids: str) -> bool:
        """Tell whether the backup lacks some of these GTIDs, which the cluster received as a standby."""
        return bool(gtids and gtids_ahead_of(gtids, self.base.contained_gtids))

    def plan_restore_to(self, number: int) -> RestorePlan | Refusal:
        """Plan a restore up to a transaction number, using as few segments as possible."""
        if number > self.last:
            return self.refusal_beyond_end()
        waiting = sorted(
            ((segment.span, segment) for segment in self.segments if segment.span), key=lambda each: -each[0][0]
        )
        parts = []
        at = self.number
        while at < number:
            usable = []
            while waiting and waiting[-1][0][0] <= at + 1:
                usable.append(waiting.pop())
            (_, last), segment = max(usable, key=lambda each: (each[0][1], each[1].time))
            parts.append(ReplayRange(segment, at, min(last, number)))
            at = last
        return RestorePlan(self.base, self.source, tuple(parts))

    def refusal_beyond_end(self) -> Refusal:
        """Return the refusal for a target beyond :attr:`last`."""
        if self.gap:
            return Refusal(Obstacle.GAP, self.latest, describe_gtid_range(self.source, self.gap))
        return Refusal(Obstacle.AFTER_THE_END, self.latest)


def coverage_of(snapshots: Sequence[Snapshot], segments: Sequence[Segment], owner: str) -> list[Coverage]:
    """Return the coverage of each complete backup that has a GTID, oldest first.

    ``snapshots`` and ``segments`` must be sorted oldest first. For ``owner``, see :attr:`Snapshot.owner`.
    """
    found = []
    owned = [segment for segment in segments if segment.owner == owner]
    for base in snapshots:
        own = [segment for segment in owned if segment.history == base.history]
        source = base.source or (own[-1].source if own else base.gtid.rpartition("-")[0].rpartition(",")[2])
        number = last_seqno_of(base, source) if source else None
        if base.complete and base.owner == owner and base.history and number is not None:
            later = tuple(segment for segment in own if segment.source == source and _continues(segment, base, number))
            found.append(Coverage(base, number, source, later))
    return found


def _continues(segment: Segment, base: Snapshot, number: int) -> bool:
    # Without a chain, an older segment with higher numbers may hold transactions that the cluster has discarded.
    return segment.time >= base.time or (segment.chain > 0 and segment.position > number)


def latest_coverage(snapshots: Sequence[Snapshot], segments: Sequence[Segment], owner: str) -> Coverage | None:
    """Return the coverage of the latest backup, or None if there is no backup or it has no GTID."""
    backup = select_snapshot(snapshots, LATEST, owner)
    return next(iter(coverage_of([backup], segments, owner)), None) if backup else None


def end_of_archive(snapshots: Sequence[Snapshot], segments: Sequence[Segment], owner: str) -> str | Refusal:
    """Return the target that includes every archived transaction, or the reason why a restore cannot reach it."""
    coverage = latest_coverage(snapshots, segments, owner)
    if coverage is None:
        return Refusal(Obstacle.NO_GTID if select_snapshot(snapshots, LATEST, owner) else Obstacle.NO_BACKUP)
    if coverage.gap:
        return coverage.refusal_beyond_end()
    if any(coverage.lacks_replicated_gtids(segment.replicated_gtids) for segment in coverage.segments):
        return Refusal(Obstacle.STANDBY, coverage.latest)
    own = (segment for segment in segments if (segment.owner, segment.history) == (owner, coverage.base.history))
    if any(segment.position > coverage.end for segment in own):
        return Refusal(Obstacle.MISDATED, coverage.latest)
    # Only dates order the histories of different UUIDs, so the last upload must agree with the last backup.
    last_upload = max([coverage.base.time, *(segment.time for segment in coverage.segments)])
    others = (
        segment for segment in segments if segment.owner == owner and segment.cluster_uuid != coverage.base.cluster_uuid
    )
    if any(segment.span and segment.time > last_upload for segment in others):
        return Refusal(Obstacle.MISDATED, coverage.latest)
    return coverage.latest


def plan_restore(
    target: RecoveryTarget,
    snapshots: Sequence[Snapshot],
    segments: Sequence[Segment],
    owner: str,
    index_of: Callable[[Segment], bytes],
) -> RestorePlan | Refusal:
    """Find the last backup before a target, and the segments to replay on it.

    The other arguments are as in :func:`coverage_of`. ``index_of`` reads the commit index of a segment.
    """
    if str(target) == LATEST:
        end = end_of_archive(snapshots, segments, owner)
        if isinstance(end, Refusal):
            return end
        target = parse_target(end)
    coverages = coverage_of(snapshots, segments, owner)
    if target.at is None:
        return _plan_to_gtid(target, coverages)
    at = target.at
    owned = [segment for segment in segments if segment.owner == owner]
    covering = [
        segment for segment in owned if segment.since and segment.until and segment.since <= at <= segment.until
    ]
    if covering:
        return _plan_to_indexed_time(at, coverages, covering, index_of)
    before = [base for base in snapshots if base.complete and base.owner == owner and base.completed_at <= at]
    coverage = next((candidate for candidate in coverages if before and candidate.base is before[-1]), None)
    if coverage is None:
        obstacle = Obstacle.NO_GTID if before else Obstacle.NO_BACKUP
        earliest = coverages[0].earliest if coverages else ""
        return Refusal(obstacle, earliest)
    ends = [segment.position for segment in coverage.segments if segment.until and segment.until >= at]
    if not ends:
        return coverage.refusal_beyond_end()
    if any(segment.since and segment.since <= at and segment.history == coverage.base.history for segment in owned):
        return Refusal(
            Obstacle.UNRECORDED,
            replace(
                coverage,
                segments=tuple(segment for segment in coverage.segments if segment.until and segment.until < at),
            ).latest,
        )
    plan = coverage.plan_restore_to(min(ends))
    return replace(plan, before=at) if isinstance(plan, RestorePlan) else plan


def _plan_to_indexed_time(
    at: datetime, coverages: Sequence[Coverage], covering: Sequence[Segment], index_of: Callable[[Segment], bytes]
) -> RestorePlan | Refusal:
    second = int(at.timestamp())
    history = covering[-1].history
    covering = [segment for segment in covering if segment.history == history]
    index = read_index(b"".join(map(index_of, covering)))
    if clocks_disagree(index, second):
        return Refusal(Obstacle.CLOCKS)
    number = last_seqno_before(index, second)
    if number is None:
        earlier = max((last for _, last in index.values() if last < second), default=None)
        return Refusal(Obstacle.UNRECORDED, format_time(datetime.fromtimestamp(earlier, UTC)) if earlier else "")
    own = [coverage for coverage in coverages if coverage.base.history == history]
    usable = [coverage for coverage in own if coverage.number <= number and coverage.base.completed_at <= at]
    # Fall back to a backup that ended after the target time, if its last transaction number shows that it has no later
    # commit. A standby's backups are excluded, because its transaction numbers do not count replicated transactions.
    usable = (
        usable or [coverage for coverage in own if coverage.number <= number and not coverage.base.replicated_gtids][:1]
    )
    if not usable:
        return Refusal(Obstacle.NO_BACKUP, own[0].earliest if own else "")
    if all(usable[-1].lacks_replicated_gtids(segment.replicated_gtids) for segment in covering):
        return Refusal(Obstacle.STANDBY, usable[-1].latest)
    return usable[-1].plan_restore_to(number)


def _plan_to_gtid(target: RecoveryTarget, coverages: Sequence[Coverage]) -> RestorePlan | Refusal:
    own = [
        candidate
        for candidate in coverages
        if candidate.source == target.source and candidate.base.history.startswith(target.history)
    ]
    if not own:
        return Refusal(Obstacle.UNKNOWN, coverages[-1].latest if coverages else "")
    usable = [coverage for coverage in own if coverage.number <= target.number]
    if not usable:
        return Refusal(Obstacle.NO_BACKUP, own[0].earliest)
    by_base = {coverage.base: coverage for coverage in usable}
    usable = [by_base[base] for base in in_commit_order(list(by_base))]
    plan = usable[-1].plan_restore_to(target.number)
    others = [
        candidate
        for candidate in usable
        if candidate.base.history != usable[-1].base.history and target.number <= candidate.last
    ]
    if isinstance(plan, Refusal) and others:
        return Refusal(Obstacle.AMBIGUOUS, str(replace(target, history=others[-1].base.history[:8])))
    return plan


def expired_by_policy(
    snapshots: Sequence[Snapshot], segments: Sequence[Segment], owner: str, policy: str, start: datetime
) -> tuple[list[Snapshot], list[Segment]]:
    """List the backups and segments that retention removes. Every target since ``start`` remains restorable.

    ``policy`` is the parameter ``backup_keep``, and ``start`` begins the period that ``archive_days`` covers. The other
    arguments are as in :func:`coverage_of`.
    """
    own = [item for item in snapshots if item.complete and item.owner == owner]
    needed: list[Coverage] = []
    for coverage in coverage_of(own, segments, owner):
        if not any(segment.time >= start for segment in coverage.segments):
            continue
        last = needed[-1] if needed and needed[-1].base.history == coverage.base.history else None
        if last and coverage.base.completed_at <= start:
            needed[-1] = coverage
        # Keep one backup per day. Otherwise every restore would start from the same old backup, and the segments after
        # that backup would never expire.
        elif (
            not last
            or last.last < coverage.number
            or last.lacks_replicated_gtids(coverage.base.replicated_gtids)
            or coverage.base.time - last.base.time >= timedelta(days=1)
        ):
            needed.append(coverage)
    kept = {*retained_snapshots(policy, own), *(coverage.base for coverage in needed)}
    oldest = min([start, *(coverage.base.time for coverage in needed)])
    return [item for item in own if item not in kept], [
        item for item in segments if item.owner == owner and item.time < oldest
    ]


def expired_by_age(
    snapshots: Sequence[Snapshot], segments: Sequence[Segment], backups_from: datetime, logs_from: datetime
) -> tuple[list[Snapshot], list[Segment]]:
    """List one cluster's backups that are older than ``backups_from``, and its segments older than ``logs_from``.

    This rule applies to a repository that the nodes write to. If retention kept a fixed number of backups, a
    compromised node could push out the real backups by adding forged ones. The latest complete backup and the segments
    after it are kept at any age.
    """
    complete = sorted((backup for backup in snapshots if backup.complete), key=lambda backup: backup.time)
    if not complete:
        return [], []
    latest = in_commit_order(complete)[-1].time
    return (
        [item for item in snapshots if item.time < min(backups_from, latest)],
        [item for item in segments if item.time < min(logs_from, latest)],
    )
