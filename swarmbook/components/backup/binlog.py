"""Validate a tar stream of MariaDB binary logs on the fly, and report which transactions it contains.

Each event has a time, a length and a checksum, and a transaction begins with a GTID event. tar has no checksum of its
own contents, so this reader is what detects a damaged or truncated segment.
"""

from __future__ import annotations

import re
import struct
import tarfile
import zlib
from collections.abc import Callable, Generator
from dataclasses import dataclass
from datetime import UTC, datetime

from swarmbook.model.archive import Span
from swarmbook.model.gtids import highest_seqno, replicated_gtids

#: The first file of a segment, which holds its part of the commit index.
_INDEX_FILE_NAME = "commit-index"
#: The first bytes of a binary log or a relay log.
MAGIC = b"\xfebin"
_TAR_BLOCK_BYTES = 512
#: Event header: timestamp, type, server ID, length, end position, flags.
_EVENT_HEADER = struct.Struct("<IBIIIH")
#: GTID event: sequence number, domain.
_GTID = struct.Struct("<QI")
#: GTID list entry: domain, server ID, sequence number.
_GTID_LIST_ENTRY = struct.Struct("<IIQ")
#: Query event: thread, duration, length of the schema name, error code, length of the status variables.
_QUERY_HEADER = struct.Struct("<IIBHH")
_QUERY_KIND = 2
_FORMAT_KIND = 15
_ANNOTATE_KIND = 160
_GTID_KIND = 162
_LIST_KIND = 163
_IGNORABLE_KIND = 28
_ENCRYPTED_KIND = 164
_COMPRESSED_QUERY_KIND = 165
_STATEMENT_KINDS = (_QUERY_KIND, _COMPRESSED_QUERY_KIND, _ANNOTATE_KIND)
#: Only this many bytes of an event are parsed. Any further bytes are only added to the checksum.
_MAX_PARSED_EVENT_BYTES = 1 << 20
_MAX_INDEX_BYTES = 1 << 29
_CHECKSUM_SIZE = 4
_LOG_NAME_PATTERN = re.compile(r"[A-Za-z0-9_-]{1,64}\.[0-9]{6,10}")
#: The maximum number of files in a stream. A server writes far fewer logs, even over years.
_MAX_FILES = 1_000_000

#: A parser yields the number of bytes that it needs next. A negative number skips that many bytes, which are only added
#: to the checksum.
_Parser = Generator[int, bytes, None]


class InvalidStream(ValueError):
    """The stream of binary logs is damaged or truncated."""


@dataclass(frozen=True)
class Statement:
    """An SQL statement in a binary log.

    Args:
        number: The number of its transaction.
        started: When it started.
        text: Its text, up to the first MiB.
        database: Its session's default database; empty if it has none, or if the statement only changed rows.
    """

    number: int
    started: datetime
    text: str
    database: str = ""


@dataclass(frozen=True)
class StreamContents:
    """A summary of a stream of binary logs. A transaction is given as (sequence number, start time).

    Args:
        size: Bytes of the stream.
        files: The names of the logs, in order.
        span: The first and last number of the cluster's own transactions; None if there are none.
        index: The commit index; empty if the stream has none.
        first_selected: The first transaction in the selected range.
        last_selected: The last transaction in the selected range.
        first_excluded: The first transaction after the selected range.
        preceding_start: The start time of the transaction just before the selected range, if the stream holds it.
        replicated_gtids: The last GTIDs that the cluster had received as a standby by the end of the selected range.
    """

    size: int
    files: tuple[str, ...]
    span: Span | None = None
    index: bytes = b""
    first_selected: tuple[int, datetime] | None = None
    last_selected: tuple[int, datetime] | None = None
    first_excluded: tuple[int, datetime] | None = None
    preceding_start: datetime | None = None
    replicated_gtids: str = ""


def index_file(text: bytes) -> bytes:
    """Return the commit index as a tar member, to be written before a stream of logs."""
    info = tarfile.TarInfo(_INDEX_FILE_NAME)
    info.size = len(text)
    return info.tobuf(tarfile.GNU_FORMAT) + text + bytes(-len(text) % _TAR_BLOCK_BYTES)


def empty_tar() -> bytes:
    """Return a tar stream without files."""
    return bytes(2 * _TAR_BLOCK_BYTES)


class Reader:
    """Reads a stream in chunks of any size.

    ::

        reader = Reader("7-7")
        for chunk in chunks:
            reader.feed(chunk)
        contents = reader.end()

    Args:
        source: Domain and server of the cluster's own transactions.
        after: The selected range begins after this number.
        through: The selected range ends with this number.
        before: The selected range ends before the first transaction that started in this second or later.
        on_statement: Called for each statement in the selected range.
        keeps_events: Keep the events of the selected range for :meth:`take_events`.
    """

    def __init__(
        self,
        source: str,
        *,
        after: int = 0,
        through: int = 1 << 64,
        before: datetime | None = None,
        on_statement: Callable[[Statement], None] | None = None,
        keeps_events: bool = False,
    ) -> None:
        self._keeps_events = keeps_events
        self._events = bytearray()
        self._keeps_skipped_bytes = False
        self._source = source
        self._after = after
        self._through = through
        self._on_statement = on_statement
        self._domain, self._server = map(int, source.split("-"))
        self._before = before.timestamp() if before is not None else float("inf")
        self._size = 0
        self._files: list[str] = []
        self._span: Span | None = None
        self._index = b""
        self._first_selected: tuple[int, int] | None = None
        self._last_selected: tuple[int, int] | None = None
        self._first_excluded: tuple[int, int] | None = None
        self._preceding_start: int | None = None
        self._selected = False
        #: The last GTID seen so far in each domain other than the cluster's own.
        self._other_domains: dict[int, str] = {}
        #: The last GTID in each domain other than the cluster's own, up to the end of the selected range.
        self._replicated: dict[int, str] = {}
        self._buffer = bytearray()
        self._checksum = 0
        self._ended = False
        self._parser = self._parse_tar()
        self._requested = next(self._parser)

    def feed(self, chunk: bytes) -> None:
        """Parse the next chunk, or raise InvalidStream if it is malformed."""
        self._size += len(chunk)
        view = memoryview(chunk)
        offset = 0
        while offset < len(chunk):
            if self._requested < 0:
                taken = min(-self._requested, len(chunk) - offset)
                skipped = view[offset : offset + taken]
                self._checksum = zlib.crc32(skipped, self._checksum)
                if self._keeps_skipped_bytes:
                    self._events += skipped
                offset += taken
                self._requested += taken
                if not self._requested:
                    self._advance(b"")
                continue
            taken = min(self._requested - len(self._buffer), len(chunk) - offset)
            self._buffer += view[offset : offset + taken]
            offset += taken
            if len(self._buffer) == self._requested:
                data = bytes(self._buffer)
                self._buffer.clear()
                self._advance(data)

    def take_events(self) -> bytes:
        """Return the bytes of the selected events since the last call. Each log's format description is included."""
        events = bytes(self._events)
        self._events.clear()
        return events

    def end(self) -> StreamContents:
        """Return the stream's contents, or raise InvalidStream if it is truncated."""
        if not self._ended or self._buffer:
            raise InvalidStream(f"the stream is truncated after {self._size:,} bytes and {len(self._files)} files")
        return StreamContents(
            size=self._size,
            files=tuple(self._files),
            span=self._span,
            index=self._index,
            first_selected=_with_datetime(self._first_selected),
            last_selected=_with_datetime(self._last_selected),
            first_excluded=_with_datetime(self._first_excluded),
            preceding_start=_to_datetime(self._preceding_start) if self._preceding_start is not None else None,
            replicated_gtids=replicated_gtids(",".join(self._replicated.values()), self._source),
        )

    def _advance(self, data: bytes) -> None:
        # Resume the parser at once while it requests zero bytes.
        self._requested = self._parser.send(data)
        while not self._requested:
            self._requested = self._parser.send(b"")

    # -- parsers ---------------------------------------------------------------------------------------------------

    def _parse_tar(self) -> _Parser:
        while any(head := (yield _TAR_BLOCK_BYTES)):
            try:
                info = tarfile.TarInfo.frombuf(head, "utf-8", "strict")
            except tarfile.TarError as error:
                raise InvalidStream(f"invalid tar header at or before byte {self._size:,}: {error}") from None
            if (
                info.isreg()
                and info.name == _INDEX_FILE_NAME
                and not self._index
                and not self._files
                and 0 < info.size <= _MAX_INDEX_BYTES
            ):
                self._index = yield info.size
            elif info.isreg() and _LOG_NAME_PATTERN.fullmatch(info.name) and len(self._files) < _MAX_FILES:
                yield from self._parse_log(info.name, info.size)
                self._files.append(info.name)
            else:
                raise InvalidStream(f"{info.name[:80]!r} is not a binary log")
            yield -(-info.size % _TAR_BLOCK_BYTES)
        while True:
            self._ended = True
            if any((yield _TAR_BLOCK_BYTES)):
                raise InvalidStream("unexpected data after the end of the stream")

    def _parse_log(self, name: str, size: int) -> _Parser:
        if size < len(MAGIC) or (yield len(MAGIC)) != MAGIC:
            raise InvalidStream(f"{name} has no binary log header; it may be encrypted")
        remaining = size - len(MAGIC)
        has_checksum = False
        self._selected = False
        while remaining:
            if remaining < _EVENT_HEADER.size:
                raise InvalidStream(f"{name} ends in the middle of an event")
            head = yield _EVENT_HEADER.size
            timestamp, kind, server, length, _, _ = _EVENT_HEADER.unpack(head)
            # An applier logs this event for a fragment of a streaming transaction. It has no contents and no checksum.
            if kind == _IGNORABLE_KIND and length == _EVENT_HEADER.size:
                remaining -= length
                continue
            if not _EVENT_HEADER.size + _CHECKSUM_SIZE <= length <= remaining:
                raise InvalidStream(f"{name} has an event of {length:,} bytes, but only {remaining:,} bytes remain")
            remaining -= length
            content = length - _EVENT_HEADER.size
            if kind == _ENCRYPTED_KIND:
                raise InvalidStream(f"{name} is encrypted")
            if kind == _FORMAT_KIND:
                # The last bytes of this event (the format description) show whether the log's events have checksums.
                # The event's own checksum is not verified, because it does not match while the server has the file
                # open.
                description = yield content
                has_checksum = description[-_CHECKSUM_SIZE - 1] == 1
                if self._keeps_events:
                    self._events += head + description
                continue
            tail = _CHECKSUM_SIZE if has_checksum else 0
            self._checksum = zlib.crc32(head)
            read = 0
            data = b""
            if kind in (_GTID_KIND, _LIST_KIND) or (self._selected and self._on_statement and kind in _STATEMENT_KINDS):
                read = min(content - tail, _MAX_PARSED_EVENT_BYTES)
                data = yield read
                self._checksum = zlib.crc32(data, self._checksum)
                try:
                    self._handle_event(kind, timestamp, server, data)
                except (struct.error, zlib.error, IndexError):
                    raise InvalidStream(f"{name} has a malformed event of type {kind}") from None
            is_kept = self._keeps_events and self._selected
            if is_kept:
                self._events += head + data
            self._keeps_skipped_bytes = is_kept
            yield read + tail - content
            self._keeps_skipped_bytes = False
            if has_checksum:
                checksum = yield _CHECKSUM_SIZE
                if int.from_bytes(checksum, "little") != self._checksum:
                    raise InvalidStream(f"checksum mismatch in an event in {name}")
                if is_kept:
                    self._events += checksum

    def _handle_event(self, kind: int, timestamp: int, server: int, body: bytes) -> None:
        if kind == _GTID_KIND:
            self._handle_gtid(timestamp, server, *_GTID.unpack_from(body))
        elif kind == _LIST_KIND:
            # Each log begins with a list of the last GTIDs written before that log. The list also reveals transactions
            # in logs that were not archived.
            count = int.from_bytes(body[:4], "little") & 0x0FFFFFFF
            for domain, origin, number in _GTID_LIST_ENTRY.iter_unpack(body[4 : 4 + count * _GTID_LIST_ENTRY.size]):
                self._record_other_domain(domain, origin, number)
        elif self._on_statement and self._last_selected:
            database = ""
            if kind != _ANNOTATE_KIND:
                _, _, schema, _, status = _QUERY_HEADER.unpack_from(body)
                database = body[_QUERY_HEADER.size + status :][:schema].decode(errors="replace")
                body = body[_QUERY_HEADER.size + status + schema + 1 :]
            if kind == _COMPRESSED_QUERY_KIND:
                body = zlib.decompressobj().decompress(body[1 + (body[0] & 7) :], _MAX_PARSED_EVENT_BYTES)
            self._on_statement(
                Statement(self._last_selected[0], _to_datetime(timestamp), body.decode(errors="replace"), database)
            )

    def _record_other_domain(self, domain: int, server: int, number: int) -> None:
        if domain != self._domain and number >= highest_seqno(self._other_domains.get(domain, ""), domain):
            self._other_domains[domain] = f"{domain}-{server}-{number}"

    def _handle_gtid(self, timestamp: int, server: int, number: int, domain: int) -> None:
        self._selected = False
        if domain != self._domain:
            self._record_other_domain(domain, server, number)
            return
        if self._span and number <= self._span[1]:
            raise InvalidStream(f"transaction {number} follows transaction {self._span[1]}")
        self._span = self._span[0] if self._span else number, number
        if number == self._after:
            self._preceding_start = timestamp
        if number <= self._after or self._first_excluded:
            return
        if server != self._server:
            raise InvalidStream(f"transaction {domain}-{server}-{number} does not belong to {self._source}")
        if number <= self._through:
            self._replicated.update(self._other_domains)
        if number > self._through or timestamp >= self._before:
            self._first_excluded = number, timestamp
        else:
            self._first_selected = self._first_selected or (number, timestamp)
            self._last_selected = (number, timestamp)
            self._selected = True


def _with_datetime(transaction: tuple[int, int] | None) -> tuple[int, datetime] | None:
    return (transaction[0], _to_datetime(transaction[1])) if transaction is not None else None


def _to_datetime(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
