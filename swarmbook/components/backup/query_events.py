"""Read and write the query events of a binary log. MariaDB's manual describes the format under "QUERY_EVENT"."""

from __future__ import annotations

import struct
import zlib
from dataclasses import dataclass

#: An event's time, type, server, length, end position and flags.
_HEADER = struct.Struct("<IBIIIH")
#: A query's thread and duration, the size of its default database, its error, and the size of its status variables.
_QUERY_HEADER = struct.Struct("<8sBHH")
_QUERY_KIND = 2
_COMPRESSED_QUERY_KIND = 165
QUERY_KINDS = (_QUERY_KIND, _COMPRESSED_QUERY_KIND)
#: These bits of a compressed text's first byte give the size of the length that follows it.
_LENGTH_SIZE_MASK = 7
CHECKSUM_SIZE = 4


def with_checksum(event: bytes) -> bytes:
    """Append an event's checksum. The length in its header must already include it."""
    return event + struct.pack("<I", zlib.crc32(event))


@dataclass(frozen=True, kw_only=True)
class Query:
    """A statement with its context. ``status`` holds the session's settings, and ``error`` the error that it had."""

    started: int
    server: int
    text: bytes
    status: bytes = b""
    database: bytes = b""
    error: int = 0
    thread_and_duration: bytes = bytes(8)
    end_position: int = 0
    flags: int = 0

    @classmethod
    def from_event(cls, event: bytes, *, has_checksum: bool) -> Query:
        started, kind, server, _, end_position, flags = _HEADER.unpack_from(event)
        thread_and_duration, database_size, error, status_size = _QUERY_HEADER.unpack_from(event, _HEADER.size)
        body = event[_HEADER.size + _QUERY_HEADER.size : -CHECKSUM_SIZE if has_checksum else None]
        text = body[status_size + database_size + 1 :]
        if kind == _COMPRESSED_QUERY_KIND:
            text = zlib.decompress(text[1 + (text[0] & _LENGTH_SIZE_MASK) :])
        return cls(
            started=started,
            server=server,
            text=text,
            status=body[:status_size],
            database=body[status_size : status_size + database_size],
            error=error,
            thread_and_duration=thread_and_duration,
            end_position=end_position,
            flags=flags,
        )

    def to_event(self, *, has_checksum: bool) -> bytes:
        body = _QUERY_HEADER.pack(self.thread_and_duration, len(self.database), self.error, len(self.status))
        body += self.status + self.database + b"\0" + self.text
        length = _HEADER.size + len(body) + (CHECKSUM_SIZE if has_checksum else 0)
        event = _HEADER.pack(self.started, _QUERY_KIND, self.server, length, self.end_position, self.flags) + body
        return with_checksum(event) if has_checksum else event
