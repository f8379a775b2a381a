"""Copy binary logs and the commit index from members to the repository.

Both the control host and the scheduler in the cluster use this module.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from typing import Protocol, TypeVar

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, WorldError
from swarmbook.base.secrets import mask
from swarmbook.components.backup.binlog import InvalidStream, Reader, StreamContents, empty_tar, index_file
from swarmbook.components.backup.logs import (
    BinlogPosition,
    Member,
    binlogs_probe,
    cluster_replicated_gtids,
    fingerprint_probe,
    logs_for_gap,
    stream_index_command,
    stream_logs_command,
)
from swarmbook.components.backup.restic import SEGMENT_FILE, Restic
from swarmbook.model.archive import Index, Segment, Span, index_text, missing_spans, read_index, tags_of
from swarmbook.model.pitr import Coverage
from swarmbook.ssh.commands import Script
from swarmbook.ssh.probe import Probe, Refused

T = TypeVar("T")

_MAX_OUTPUT_CHARS = 2000
#: Seconds by which each index overlaps the previous index, to include samples that were written late.
_INDEX_OVERLAP_S = 60
#: The size limit of one member's commit index. It is enough for more than 99 days with a commit in every second.
_MAX_INDEX_BYTES = 1 << 30
#: The number of recent segments at which the archiver merges them into one segment.
_MERGE_COUNT = 60
#: The archiver also merges the recent segments if there are at least ten and they total this many bytes.
_MERGE_BYTES = 256 << 20


class Source(Protocol):
    """The interface through which an archive run reads from the members. Each member is identified by its node."""

    def ask(self, node: str, probe: Probe[T]) -> T:
        """Run a probe against the member on a node, and return its result."""

    def stream_output(self, node: str, script: Script, sink: Callable[[bytes], None]) -> None:
        """Run a script on the member's files and stream its output, or raise :func:`unreadable_logs_error`."""


def base_backups(coverages: Sequence[Coverage], log: BinlogPosition, days: int, history: str) -> list[Coverage]:
    """Return the backups from which the archived logs can be replayed, oldest first.

    The list is empty if none is usable.

    Args:
        coverages: All backups of the cluster, oldest first.
        log: The cluster's position.
        days: The parameter ``archive_days``.
        history: The ID of the history that the cluster continues.
    """
    own = [each for each in coverages if (each.base.history, each.source) == (history, log.source)]
    highest = max(log.used, log.number)
    if not own or own[-1].end > highest:
        return []
    # Ignore backups whose sequence number is ahead of the cluster's, because no logs can cover that number.
    own = [each for each in own if each.number <= highest]
    return [each for each in own if each.base.time >= _now() - timedelta(days=days)] or own[-1:]


def record_rollback(restic: Restic, template: Segment, log: BinlogPosition, chain: int) -> None:
    """Begin a chain with an empty segment, because a rollback may be undetectable once the cluster has committed more."""
    segment = replace(template, cluster_uuid=log.cluster_uuid, source=log.source, chain=chain)
    restic.save(segment.cluster, tags_of(segment), SEGMENT_FILE, lambda write: write(empty_tar()))


@dataclass
class ArchiveRun:
    """One run of the archiver, which copies new binary logs to the repository.

    Args:
        template: The tags that all new segments share.
        members: The members by node, in the order in which to ask them for logs.
        coverages: The backups that the archive builds on, oldest first.
        log: The cluster's position when the run began.
    """

    source: Source
    restic: Restic
    template: Segment
    members: Mapping[str, Member]
    coverages: list[Coverage]
    log: BinlogPosition

    def __post_init__(self) -> None:
        self.new_segments: list[Segment] = []
        self.oldest: datetime | None = None

    def gaps(self) -> list[Span]:
        """List the sequence numbers that the archive lacks between consecutive backups, and after the last backup."""
        ends = [*(each.number for each in self.coverages[1:]), self.log.number]
        pairs = zip(self.coverages, ends, strict=True)
        gaps: list[Span] = []
        for coverage, end in pairs:
            gaps += missing_spans([*coverage.segments, *self.new_segments], coverage.number, end)
        return gaps

    def updated_coverages(self) -> list[Coverage]:
        """Return the backups' coverages, including the segments of this run."""
        return [replace(each, segments=(*each.segments, *self.new_segments)) for each in self.coverages]

    def archive(self) -> None:
        """Store the logs and the index that the archive lacks."""
        ends = (segment.until for segment in self.coverages[0].segments if segment.since and segment.until)
        self.store(self.gaps(), int(max(ends, default=self.coverages[0].base.time).timestamp()) - _INDEX_OVERLAP_S)

    def store(self, gaps: Sequence[Span], since: int, *, merged: bool = False) -> None:
        """Store the logs that cover ``gaps``, and the commit index from the Unix time ``since`` on.

        Raises:
            WorldError: The newest transactions are still missing, and a member could not be read.
        """
        log = self.log
        index = self._index(since)
        chain = max(self.coverages[-1].base.chain, 1)
        bare = replace(self.template, time=_now(), cluster_uuid=log.cluster_uuid, source=log.source, chain=chain)
        # The first segment of a run carries the commit index. Store that segment even if there are no new commits,
        # because its index proves that nothing was committed in that time.
        head = replace(
            bare,
            since=_to_datetime(min(first for first, _ in index.values())) if index else None,
            until=_to_datetime(max(last for _, last in index.values()) if index else log.now),
            position=log.number,
            replicated_gtids=cluster_replicated_gtids(self.members),
            merged=merged,
        )
        text = index_file(index_text(index)) if index else b""
        stored = list[Segment]()
        errors = []
        for node in self.members:
            try:
                for gap in gaps:
                    while missing := missing_spans(stored, gap[0] - 1, gap[1]):
                        attempts = (
                            self._store_logs(node, each, *((bare, b"") if stored else (head, text))) for each in missing
                        )
                        if (segment := next(filter(None, attempts), None)) is None:
                            break
                        stored.append(segment)
            except (CommandFailed, HostUnreachable, Refused, _UnreadableLogs) as error:
                errors.append(error)
        if not stored:
            self.restic.save(head.cluster, tags_of(head), SEGMENT_FILE, lambda write: write(text + empty_tar()))
        self.new_segments += stored or [head]
        if errors and not merged and any(last > self.coverages[-1].number for _, last in self.gaps()):
            raise errors[0]

    def merge(self, *, all_members: bool) -> None:
        """Merge the recent segments into one new segment, so that a restore reads fewer segments.

        Args:
            all_members: Whether this run read the commit index of every member. If not, only the segments that this
                scheduler stored are merged. The other segments may hold the only index entries for some seconds.
        """

        def mergeable(segment: Segment) -> bool:
            return not segment.merged and (
                all_members or (segment.scheduled and segment.member == self.template.member)
            )

        segments = [*self.coverages[0].segments, *self.new_segments]
        recent = [segment for segment in takewhile(mergeable, reversed(segments)) if segment.since]
        if len(recent) >= _MERGE_COUNT or (len(recent) >= 10 and sum(each.size for each in recent) >= _MERGE_BYTES):
            spans = [segment.span for segment in recent if segment.span]
            merged_span = [(min(first for first, _ in spans), max(last for _, last in spans))] if spans else []
            self.store(
                merged_span, min(int(segment.since.timestamp()) for segment in recent if segment.since), merged=True
            )

    def _index(self, since: int) -> Index:
        """Combine the indexes of all members that respond."""

        def lines(node: str) -> bytes:
            text = bytearray()

            def collect(data: bytes) -> None:
                text.extend(data)
                if len(text) > _MAX_INDEX_BYTES:
                    raise unreadable_logs_error(node, "its commit index is too large")

            with contextlib.suppress(WorldError):
                # Subtract one second. An index file is last modified when its last sample is written, which can be up
                # to a second before the end of the time that the file covers.
                self.source.stream_output(node, stream_index_command(self.log.cluster_uuid, since - 1), collect)
            return bytes(text[: text.rfind(b"\n") + 1])

        return read_index(b"".join(map(lines, self.members)), (since, self.log.now))

    def _store_logs(self, node: str, gap: Span, segment: Segment, index: bytes) -> Segment | None:
        """Store a member's logs for a gap, and return the new segment; None if the member has none of them."""
        container = self.members[node].container
        log = self.members[node].log
        # If the member ever ran without a binary log, use only its logs since the first backup after that time.
        if log.unlogged:
            later = (each.number for each in self.coverages if each.base.time.timestamp() > log.unlogged)
            gap = max(gap[0], next(later, gap[1]) + 1), gap[1]
        if gap[0] > gap[1] or log.oldest >= gap[1]:
            return None
        for rotate in (False, True) if segment.merged or gap[1] < self.log.number else (True,):
            listed = self.source.ask(node, binlogs_probe(container, log.domain, gap[0] - 1, rotate=rotate))
            logs, span = logs_for_gap(listed, gap)
            if span[1] >= gap[1]:
                break
        if not logs:
            return None
        script = stream_logs_command(log.folder, [each.name for each in logs])

        def copy(write: Callable[[bytes], None]) -> StreamContents:
            reader = Reader(log.source, after=span[0] - 1)

            def sink(data: bytes) -> None:
                try:
                    reader.feed(data)
                except InvalidStream as error:
                    raise unreadable_logs_error(node, str(error)) from None
                write(data)

            sink(index)
            self.source.stream_output(node, script, sink)
            try:
                return reader.end()
            except InvalidStream as error:
                raise unreadable_logs_error(node, str(error)) from None

        # The segment must not claim transactions that the logs lack. If their start is unknown, read them to find it.
        if not logs[0].before:
            contents = copy(lambda _: None)
            if contents.span is None or contents.span[0] > gap[1]:
                return None
            span = max(span[0], contents.span[0]), span[1]
        member = f"{self.template.database}-{node}"
        size = sum(each.size for each in logs)
        # The last log of an idle member can be empty.
        last_log = next(each for each in reversed(logs) if each.before < span[1])
        fingerprint = self.source.ask(node, fingerprint_probe(self.members[node], last_log.name, span[1]))
        segment = replace(segment, time=_now(), member=member, span=span, size=size, fingerprint=fingerprint)
        if first := self.restic.save(segment.cluster, tags_of(segment), SEGMENT_FILE, copy).first_selected:
            self.oldest = min(first[1], self.oldest or first[1])
        return segment


class _UnreadableLogs(WorldError):
    """A member's logs could not be read. Another member may have them."""


def unreadable_logs_error(node: str, output: str) -> WorldError:
    """Build the error for a member whose logs cannot be read."""
    return _UnreadableLogs(
        f"the binary logs of the member on {node} could not be archived",
        where=node,
        wanted="complete binary logs",
        seen=mask(output.strip()[-_MAX_OUTPUT_CHARS:]) or "nothing",
        next=f"swarmbook logs PARAMS {node}; then: swarmbook archive PARAMS",
        code=Code.BACKUP_FAILED,
    )


def _now() -> datetime:
    return datetime.now(UTC)


def _to_datetime(second: int) -> datetime:
    return datetime.fromtimestamp(second, UTC)
