"""Copies binary logs and the commit index from the members to the repository, for point-in-time restore."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from itertools import takewhile

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, OutOfOrder, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.backup.binlog import InvalidStream, Reader, StreamContents, index_file, no_logs
from swarmbook.components.backup.logs import BinlogPosition, closed, index_lines, lacked, stream
from swarmbook.components.backup.metrics import BackupMetric, tell
from swarmbook.components.backup.repository import (
    LOGS,
    alone_at,
    contents_of,
    owner_of,
    place_of_backups,
    remember,
    repository_of,
)
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.components.backup.source import Member, caught_up, followed_by_any, survey
from swarmbook.components.galera.members import member_name
from swarmbook.model.archive import Index, Segment, Span, index_text, lacking, read_index, span_in_words, tags_of
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import Coverage, reaches_of
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script
from swarmbook.ssh.compression import unpacked
from swarmbook.ssh.probe import Refused

__all__ = ["archive", "archived"]

_LAST_WORDS = 2000
#: Seconds by which each index overlaps the previous index, to include samples that were written late.
_OVERLAP_S = 60
#: Bytes of one member's index: more than 99 days of commits in every second.
_MOST_INDEX = 1 << 30
#: Recent segments are stored again as one merged segment when there are this many, or when ten or more reach this size.
_MERGE_COUNT, _MERGE_BYTES = 60, 256 << 20


@look(hosts=1, sentence="Archived the binary logs of one member.")
def archive(book: Book) -> Table | list[Check]:
    """Archive the transactions committed since the last run, if binary logging is on."""
    rows = archived(book, book.params.backup_timeout)
    return rows or Table(["binary logs"], [["disabled, because mariadb_binlog_days is 0"]])


def archived(book: Book, patience_s: float) -> list[Check]:
    """Archive the transactions committed since the last run, and fill earlier gaps from any member that can.

    Args:
        book: The open book.
        patience_s: Seconds to wait while the repository is locked.

    Returns:
        The state of the archive; empty if binary logging is off.

    Raises:
        OutOfOrder: The cluster's current history has no backup.
        WorldError: No member answers, the repository cannot be opened, or the new logs cannot be read from any member.
    """
    members = {node: member for node, member in survey(book).items() if member.log.on}
    if not members:
        return []
    with alone_at(book, patience_s):
        began, found = time.monotonic(), contents_of(book) or Contents()
        node, log = caught_up(book, members)
        members = {node: replace(members[node], log=log)} | {
            name: one for name, one in members.items() if name != node and one.log.history == log.history
        }
        reaches = _reaches(book, found, log)
        remember(book)
        run = _Run(book, repository_of(book, patience_s), members, reaches, log)
        run.store(run.gaps(), _index_start(reaches))
        rows = run.rows(time.monotonic() - began)
        run.merge()
    tell(book, node, BackupMetric.ARCHIVED, datetime.now(timezone.utc))
    return rows


def _reaches(book: Book, found: Contents, log: BinlogPosition) -> list[Coverage]:
    """Return the backups that the archive builds on, oldest first."""
    every = reaches_of(found.snapshots, found.pieces, owner_of(book))
    own = [each for each in every if (each.base.history, each.source) == (log.history, log.source)]
    if not own or own[-1].end > max(log.used, log.number):
        raise OutOfOrder(
            "the archive requires a base backup, and none is usable",
            where=place_of_backups(book),
            wanted="a backup taken with binary logging on, since the cluster was created, restored or forced to recover",
            seen=f"the archive reaches GTID {log.source}-{own[-1].end}, but the cluster is at {log.source}-{log.used}"
            if own
            else "none",
            next="swarmbook backup PARAMS",
        )
    start = datetime.now(timezone.utc) - timedelta(days=book.params.archive_days)
    return [each for each in own if each.base.time >= start] or own[-1:]


def _index_start(reaches: Sequence[Coverage]) -> int:
    """Return the first second of the index that this run stores."""
    ends = (piece.until for piece in reaches[0].pieces if piece.since and piece.until)
    return int(max(ends, default=reaches[0].base.time).timestamp()) - _OVERLAP_S


@dataclass
class _Run:
    """One archive run.

    Args:
        book: The open book.
        restic: The repository.
        members: By node, in the order in which they are asked for logs.
        reaches: The backups that the archive builds on, oldest first.
        log: The cluster's position when the run began.
    """

    book: Book
    restic: Restic
    members: Mapping[str, Member]
    reaches: list[Coverage]
    log: BinlogPosition

    def __post_init__(self) -> None:
        self._new: list[Segment] = []
        self._oldest: datetime | None = None

    def gaps(self) -> list[Span]:
        """List the numbers that the archive lacks between each backup and the next, and up to the present."""
        ends = [*(each.number for each in self.reaches[1:]), self.log.number]
        pairs = zip(self.reaches, ends, strict=True)
        return [gap for each, end in pairs for gap in lacking([*each.pieces, *self._new], each.number, end)]

    def store(self, gaps: Sequence[Span], since: int, *, merged: bool = False) -> None:
        """Store the logs that cover some gaps, and the index from a given second.

        Raises:
            WorldError: The newest transactions are still missing, and a member could not be read.
        """
        params, log = self.book.params, self.log
        index = self._index(since)
        bare = Segment("", _now(), self.book.cluster.name, params.mariadb_cluster_name, "", log.history, log.source)
        # The first segment of a run carries the index. It is stored even if nothing was committed, to record exactly
        # that.
        head = replace(
            bare,
            since=_at(min(first for first, _ in index.values())) if index else None,
            until=_at(max(last for _, last in index.values()) if index else log.now),
            position=log.number,
            followed=followed_by_any(self.members),
            merged=merged,
        )
        text, stored, errors = index_file(index_text(index)) if index else b"", list[Segment](), []
        for node in self.members:
            try:
                for gap in gaps:
                    while left := lacking(stored, gap[0] - 1, gap[1]):
                        made = (self._take(node, each, *((bare, b"") if stored else (head, text))) for each in left)
                        if (piece := next(filter(None, made), None)) is None:
                            break
                        stored.append(piece)
            except (CommandFailed, HostUnreachable, Refused, _Unreadable) as error:
                errors.append(error)
        if not stored:
            self.restic.save(head.cluster, tags_of(head), LOGS, lambda write: write(text + no_logs()))
        self._new += stored or [head]
        if errors and not merged and any(last > self.reaches[-1].number for _, last in self.gaps()):
            raise errors[0]

    def merge(self) -> None:
        """Store the recent segments again as one, so that the next backup can remove them."""
        pieces = [*self.reaches[0].pieces, *self._new]
        recent = [piece for piece in takewhile(lambda each: not each.merged, reversed(pieces)) if piece.since]
        due = len(recent) >= _MERGE_COUNT or (len(recent) >= 10 and sum(each.size for each in recent) >= _MERGE_BYTES)
        # The index of an absent member may be the only record of some seconds.
        if due and len(self.members) == len(self.book.params.members()):
            spans = [piece.span for piece in recent if piece.span]
            whole = [(min(first for first, _ in spans), max(last for _, last in spans))] if spans else []
            self.store(whole, min(int(piece.since.timestamp()) for piece in recent if piece.since), merged=True)

    def _index(self, since: int) -> Index:
        """Combine the indexes of all members that answer."""

        def lines(node: str) -> bytes:
            text = bytearray()

            def keep(data: bytes) -> None:
                text.extend(data)
                if len(text) > _MOST_INDEX:
                    raise _unreadable(node, "its commit index is too large")

            with contextlib.suppress(WorldError):
                # A file's time is that of its last sample, which can be up to a second before the last second it
                # answers.
                self._pour(node, index_lines(self.members[node].container, self.log.history, since - 1), keep)
            return bytes(text[: text.rfind(b"\n") + 1])

        texts = self.book.fleet.each(lambda host: lines(host.name), self.members)
        return read_index(b"".join(texts.values()), (since, self.log.now))

    def _take(self, node: str, gap: Span, piece: Segment, index: bytes) -> Segment | None:
        """Store a member's logs for a gap, and return the new segment; None if the member has none of them."""
        container, log = self.members[node].container, self.members[node].log
        if log.unlogged:  # its logs are continuous only from the first backup after that
            later = (each.number for each in self.reaches if each.base.time.timestamp() > log.unlogged)
            gap = max(gap[0], next(later, gap[1]) + 1), gap[1]
        if gap[0] > gap[1] or log.oldest >= gap[1]:
            return None
        for rotate in (False, True) if piece.merged or gap[1] < self.log.number else (True,):
            listed = self.book.fleet[node].ask(closed(container, log.domain, gap[0] - 1, rotate=rotate))
            logs, span = lacked(listed, gap)
            if span[1] >= gap[1]:
                break
        if not logs:
            return None
        script = stream(container, log.folder, [each.name for each in logs])

        def copy(write: Callable[[bytes], None]) -> StreamContents:
            reader = Reader(log.source, after=span[0] - 1)

            def sink(data: bytes) -> None:
                try:
                    reader.feed(data)
                except InvalidStream as error:
                    raise _unreadable(node, str(error)) from None
                write(data)

            sink(index)
            self._pour(node, script, sink)
            try:
                return reader.end()
            except InvalidStream as error:
                raise _unreadable(node, str(error)) from None

        if not logs[
            0
        ].before:  # the log does not state what preceded it, so it covers nothing before its first transaction
            held = copy(lambda _: None)
            if held.span is None or held.span[0] > gap[1]:
                return None
            span = max(span[0], held.span[0]), span[1]
        member, size = member_name(self.book.params, node), sum(each.size for each in logs)
        piece = replace(piece, time=_now(), member=member, span=span, size=size)
        if first := self.restic.save(piece.cluster, tags_of(piece), LOGS, copy).first:
            self._oldest = min(first[1], self._oldest or first[1])
        return piece

    def _pour(self, node: str, script: Script, sink: Callable[[bytes], None]) -> None:
        flow = Flow(sink=unpacked(sink, lambda said: _unreadable(node, said)))
        try:
            output = self.book.fleet[node].run(
                script, check=False, timeout_s=self.book.params.backup_timeout, flow=flow
            )
        except CommandFailed as error:
            raise _unreadable(node, error.seen or error.what) from None
        if not output.ok:
            raise _unreadable(node, output.stderr)

    def rows(self, seconds: float) -> list[Check]:
        """Report the state of the archive. Anything that blocks restores after the last backup is a failure."""
        log, (node, member) = self.log, next(iter(self.members.items()))
        reach = replace(self.reaches[-1], pieces=(*self.reaches[-1].pieces, *self._new))

        def named(spans: Sequence[Span]) -> str:
            return "; ".join(span_in_words(log.source, span) for span in spans)

        new = f"nothing is new since GTID {log.source}-{log.number}"
        if spans := [piece.span for piece in self._new if piece.span]:
            new = f"GTID {named(spans)}, {sum(piece.size for piece in self._new) / 1e6:,.1f} MB in {seconds:.1f} s"
        waited = f"{max(log.now - self._oldest.timestamp(), 0) + seconds:.0f} s" if self._oldest else "nothing waited"
        rows = [
            Check(node, "archived now", "what is new", new, True),
            Check("here", "longest outside the archive", "measured", waited, True),
            Check(
                "here", "moments that can be had", "from the last backup up to now",
                f"{reach.earliest} to {reach.latest}", True,
            ),
        ]  # fmt: skip
        if reach.lacks_replicated(followed_by_any(self.members)):
            then = "point-in-time restore is unavailable on a standby" if member.follows else "take another backup"
            rows.append(Check(
                "here", "received as a standby since the last backup", "nothing", f"transactions: {then}",
                bool(member.follows),
            ))  # fmt: skip
        if before := [gap for gap in self.gaps() if gap[1] <= reach.number]:
            rows.append(Check("here", "gaps before the last backup", "none", named(before), True))
        after = [gap for gap in self.gaps() if gap[1] > reach.number]
        absent = ", ".join(name for name in self.book.params.members() if name not in self.members)
        then = "take another backup" + (f", or archive again when {absent} is back" if absent else "")
        return [
            *rows,
            equal("here", "gaps since the last backup", "none", f"{named(after)}: {then}" if after else "none"),
        ]


class _Unreadable(WorldError):
    """A member's logs could not be read. Another member may have them."""


def _unreadable(node: str, said: str) -> WorldError:
    return _Unreadable(
        f"the binary logs of the member on {node} could not be archived",
        where=node,
        wanted="complete binary logs",
        seen=mask(said.strip()[-_LAST_WORDS:]) or "nothing",
        next=f"swarmbook logs PARAMS {node}; then: swarmbook archive PARAMS",
        code=Code.BACKUP_FAILED,
    )


def _now() -> datetime:
    return datetime.now(timezone.utc)


def _at(second: int) -> datetime:
    return datetime.fromtimestamp(second, timezone.utc)
