"""Parse the segments and the commit index of the binary log archive. No I/O.

A GTID is ``DOMAIN-SERVER-NUMBER``, and a transaction has the same number on every member. The logs can skip numbers,
because a DDL statement that fails or changes nothing uses a number without logging anything. A segment holds
consecutive logs of one member, so it covers its whole range, including the skipped numbers. A gap is a number that no
segment covers.
"""

from __future__ import annotations

import bisect
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from swarmbook.model.snapshots import Snapshot, history_id, snapshots_with_tag

#: The restic tag that marks a snapshot as a segment of the archive.
SEGMENT_TAG = "swarmbook-binlog"
#: The first and last value of a range.
Span = tuple[int, int]
#: The commit index. It maps each transaction number to the first and last Unix second during which that transaction was
#: the cluster's latest commit. See ``agent/commit_index.py``.
Index = Mapping[int, Span]
#: The tolerated difference between the members' commit times, in seconds. Even with synchronized clocks, the recorded
#: times can differ by one second.
_MAX_SKEW_S = 2
_SPAN = re.compile(r"([0-9]{1,19})-([0-9]{1,19})")
_DOMAIN_AND_SERVER = re.compile(r"[0-9]{1,10}-[0-9]{1,10}")
_INDEX_LINE = re.compile(rb"^([0-9]{1,10}) ([0-9]{1,10}) ([0-9]{1,19}) *$", re.MULTILINE)


@dataclass(frozen=True)
class Segment:
    """One segment of the archive: a part of the commit index, and consecutive binary logs of one member.

    Args:
        id: The restic snapshot ID.
        time: When restic began to store it.
        database: The parameter ``mariadb_cluster_name``.
        member: The member that supplied the logs.
        cluster_uuid: The Galera cluster UUID. A restore or a forced recovery starts a new history.
        source: Domain and server of its GTIDs, as ``DOMAIN-SERVER``.
        span: The transaction numbers that it covers; None if it holds no logs.
        until: The time up to which the segment is complete.
        size: Bytes of the logs.
        position: An upper bound for the numbers of the transactions that were committed before ``until``.
        since: The start of the period that its commit index covers, which ends at ``until``; None if it has no index.
        replicated_gtids: The last GTIDs that the cluster had received as a standby at ``until``.
        merged: Whether it combines several earlier segments, which can therefore be removed.
        scheduled: Whether the backup scheduler of ``member`` stored it. Its index then comes from that member alone.
        chain: See :func:`~swarmbook.model.snapshots.history_id`.
        fingerprint: A hash of the contents of the last transaction in ``span``; empty if it is unknown.
    """

    id: str
    time: datetime
    cluster: str = ""
    database: str = ""
    member: str = ""
    cluster_uuid: str = ""
    source: str = ""
    span: Span | None = None
    until: datetime | None = None
    size: int = 0
    position: int = 0
    since: datetime | None = None
    replicated_gtids: str = ""
    merged: bool = False
    scheduled: bool = False
    chain: int = 0
    fingerprint: str = ""

    @property
    def history(self) -> str:
        """See :func:`~swarmbook.model.snapshots.history_id`."""
        return history_id(self.cluster_uuid, self.chain)

    @property
    def short_id(self) -> str:
        """The ID as restic shows it."""
        return self.id[:8]

    @property
    def owner(self) -> str:
        """The names of the cluster and the database that the segment belongs to."""
        return f"{self.cluster}/{self.database}"


def tags_of(segment: Segment) -> list[str]:
    """Return the tags that describe a segment.

    Example:
        >>> tags_of(Segment("", datetime(2030, 1, 1), "lab", "galera", "galera-sw2", "u", "7-7", (1, 9)))[4:]
        ['history=u', 'source=7-7', 'numbers=1-9']
    """
    values = {
        "cluster": segment.cluster,
        "database": segment.database,
        "member": segment.member,
        "history": segment.cluster_uuid,
        "source": segment.source,
        "numbers": f"{segment.span[0]}-{segment.span[1]}" if segment.span else "",
        "until": f"{segment.until.timestamp():.0f}" if segment.until else "",
        "bytes": segment.size,
        "position": segment.position,
        "since": f"{segment.since.timestamp():.0f}" if segment.since else "",
        # Replace commas, because restic splits tags at commas.
        "followed": segment.replicated_gtids.replace(",", ";"),
        "merged": int(segment.merged),
        "scheduled": int(segment.scheduled),
        "chain": segment.chain,
        "fingerprint": segment.fingerprint,
    }
    return [SEGMENT_TAG, *(f"{key}={value}" for key, value in values.items() if value)]


def read_segments(rows: Any) -> list[Segment]:
    """Parse the segments from the output of ``restic snapshots --json``, oldest first.

    Raises:
        ValueError: The list or a tag is malformed.
    """
    segments = [_parse_segment(*row) for row in snapshots_with_tag(rows, SEGMENT_TAG)]
    return sorted(segments, key=lambda segment: (segment.time, segment.id))


def _parse_segment(name: str, time: datetime, tags: Mapping[str, str]) -> Segment:
    source = tags.get("source", "")
    if source and not _DOMAIN_AND_SERVER.fullmatch(source):
        raise ValueError(f"invalid domain and server: {source[:80]!r}")
    # Version 0.1.0 split a range wherever numbers had no log events. A tag such as 1-5+9-9 is therefore read as the
    # single range from 1 to 9.
    spans = [_parse_span(span) for span in tags.get("numbers", "").split("+") if span]
    until, since = (datetime.fromtimestamp(int(tags[key]), UTC) if key in tags else None for key in ("until", "since"))
    return Segment(
        id=name,
        time=time,
        cluster=tags.get("cluster", ""),
        database=tags.get("database", ""),
        member=tags.get("member", ""),
        cluster_uuid=tags.get("history", ""),
        source=source,
        span=(spans[0][0], spans[-1][1]) if spans else None,
        until=until,
        size=max(int(tags.get("bytes", 0)), 0),
        position=int(tags.get("position", spans[-1][1] if spans else 0)),
        since=since,
        replicated_gtids=tags.get("followed", "").replace(";", ","),
        merged="merged" in tags,
        scheduled="scheduled" in tags,
        chain=int(tags.get("chain", 0)),
        fingerprint=tags.get("fingerprint", ""),
    )


def _parse_span(text: str) -> Span:
    match = _SPAN.fullmatch(text)
    if not match or int(match[1]) > int(match[2]):
        raise ValueError(f"invalid range of numbers: {text[:80]!r}")
    return int(match[1]), int(match[2])


def missing_spans(segments: Iterable[Segment], after: int, through: int) -> list[Span]:
    """List the ranges of numbers from ``after + 1`` to ``through`` that no segment covers."""
    spans = []
    at = after
    for first, last in [*sorted(segment.span for segment in segments if segment.span), (through + 1, through + 1)]:
        if at < min(first - 1, through):
            spans.append((at + 1, min(first - 1, through)))
        at = max(at, last)
    return spans


def superseded_segments(segments: Sequence[Segment]) -> list[Segment]:
    """List the segments that are redundant, because a merged segment contains their logs and their index.

    ``segments`` must have one owner, and be sorted oldest first.
    """
    merged = [segment for segment in segments if segment.merged]
    times = [segment.time for segment in merged]

    def repeats(whole: Segment, part: Segment) -> bool:
        if not (whole.since and whole.until and part.since and part.until) or whole.history != part.history:
            return False
        logs = part.span is None or not missing_spans([whole], part.span[0] - 1, part.span[1])
        return logs and whole.since <= part.since and part.until <= whole.until

    following = ((segment, bisect.bisect(times, segment.time)) for segment in segments)
    return [segment for segment, at in following if at < len(merged) and repeats(merged[at], segment)]


def read_index(text: bytes, seconds: Span = (0, 1 << 33)) -> Index:
    r"""Combine index lines from any number of members. Lines that a power cut has damaged are skipped.

    Example:
        >>> read_index(b"10 12 5\n20 21 5  \n\0\0\n22 22 6\n", (11, 30))
        {5: (11, 21), 6: (22, 22)}

    Args:
        text: Lines of ``FIRST LAST NUMBER``.
        seconds: The seconds to keep.
    """
    spans: dict[int, Span] = {}
    for entry in _INDEX_LINE.finditer(text):
        first, last, number = map(int, entry.groups())
        known = spans.get(number, (first, last))
        spans[number] = min(first, known[0]), max(last, known[1])
    clipped = {number: (max(first, seconds[0]), min(last, seconds[1])) for number, (first, last) in spans.items()}
    return {number: (first, last) for number, (first, last) in sorted(clipped.items()) if first <= last}


def index_text(index: Index) -> bytes:
    """Serialize a commit index in the format that :func:`read_index` parses."""
    return "".join(f"{first} {last} {number}\n" for number, (first, last) in index.items()).encode()


def last_seqno_before(index: Index, second: int) -> int | None:
    """Return the number of the last transaction committed before ``second``, or None if no index covers that second.

    If members disagree, the lowest number is returned, because a later transaction may be the mistake that the restore
    is meant to undo.
    """
    return min((number for number, (first, last) in index.items() if first <= second <= last), default=None)


def clocks_disagree(index: Index, second: int) -> bool:
    """Tell whether the members' timestamps around this second contradict the order of the transactions.

    Example:
        >>> [clocks_disagree({5: (10, 30), 6: (20, 40)}, second) for second in (19, 20, 30, 31)]
        [False, True, True, False]
    """
    latest = 0  # the latest second recorded for any lower transaction number
    for _, (first, last) in sorted(index.items()):
        if first <= second <= latest and latest - first > _MAX_SKEW_S:
            return True
        latest = max(latest, last)
    return False


def describe_gtid_range(source: str, span: Span) -> str:
    """Describe a range of transaction numbers as GTIDs.

    Example:
        >>> describe_gtid_range("7-7", (6, 8)), describe_gtid_range("7-7", (6, 6))
        ('7-7-6 to 7-7-8', '7-7-6')
    """
    first, last = span
    return f"{source}-{first}" if first == last else f"{source}-{first} to {source}-{last}"


def last_seqno_of(snapshot: Snapshot, source: str) -> int | None:
    """Return the number of the last transaction in a backup, or None if the backup has no such GTID.

    Example:
        >>> last_seqno_of(Snapshot("", datetime(2030, 1, 1), gtid="0-1-3,7-7-812"), "7-7")
        812
    """
    domain = source.partition("-")[0]
    parts: Sequence[str] = snapshot.gtid.split(",")
    return next((int(gtid.rpartition("-")[2]) for gtid in parts if gtid.partition("-")[0] == domain), None)
