"""Turn off the foreign key checks of a relay log's inserts. No I/O.

The cluster has already accepted these rows. If a foreign key has lost the index in its parent table, whether InnoDB
enforces the key depends on the order in which a server has opened the tables, so a replay could reject them. Updates and
deletes keep their checks, because the log does not hold the rows that they change through cascades.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator

#: An event's type and length.
_HEADER = struct.Struct("<4xB4xI6x")
_FORMAT_KIND = 15
#: Each kind of row event has a plain and a compressed form.
_INSERT_KINDS = (23, 166)
_ROW_KINDS = frozenset((*_INSERT_KINDS, 24, 25, 167, 168))
_FLAGS_OFFSET = 25
_ENDS_STATEMENT = 1
_NO_FOREIGN_KEY_CHECKS = 2
#: Together with the previous flag, this flag would select InnoDB's bulk insert.
_NO_UNIQUE_CHECKS = 4
_CHECKSUM_SIZE = 4
#: A longer statement is passed on unchanged.
MAX_STATEMENT_BYTES = 1 << 24


def _turn_checks_off(events: bytearray, start: int, *, has_checksum: bool) -> None:
    flags = events[start + _FLAGS_OFFSET]
    events[start + _FLAGS_OFFSET] = flags & ~_NO_UNIQUE_CHECKS | _NO_FOREIGN_KEY_CHECKS
    if has_checksum:
        _, length = _HEADER.unpack_from(events, start)
        end = start + length - _CHECKSUM_SIZE
        events[end : end + _CHECKSUM_SIZE] = zlib.crc32(events[start:end]).to_bytes(_CHECKSUM_SIZE, "little")


def without_insert_checks(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Change each statement that only inserts rows. The chunks hold valid events, and may end anywhere."""
    events = bytearray()
    position = 0
    has_checksum = False
    is_within_statement = False
    # The first row event of the current statement, whose flags apply to all its rows.
    first_insert: int | None = None
    for chunk in chunks:
        events += chunk
        while position + _HEADER.size <= len(events):
            kind, length = _HEADER.unpack_from(events, position)
            end = position + length
            if end > len(events):
                break
            if kind == _FORMAT_KIND:
                has_checksum = events[end - _CHECKSUM_SIZE - 1] == 1
            elif kind in _ROW_KINDS:
                if not is_within_statement:
                    first_insert = position
                if first_insert is not None and (kind not in _INSERT_KINDS or end - first_insert > MAX_STATEMENT_BYTES):
                    first_insert = None
                is_within_statement = not events[position + _FLAGS_OFFSET] & _ENDS_STATEMENT
                if not is_within_statement and first_insert is not None:
                    _turn_checks_off(events, first_insert, has_checksum=has_checksum)
                    first_insert = None
            position = end
        finished = position if first_insert is None else first_insert
        if finished:
            yield bytes(events[:finished])
            del events[:finished]
            position -= finished
            first_insert = None if first_insert is None else 0
    if events:
        yield bytes(events)
