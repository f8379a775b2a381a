"""Adapt the events of a relay log, so that a replica can apply whatever the cluster has committed. No I/O.

Inserts lose their foreign key checks. If a foreign key has lost the index in its parent table, whether InnoDB enforces
the key depends on the order in which a server has opened the tables. Updates and deletes keep their checks, because the
log does not hold the rows that they change through cascades.

Every statement keeps its unique checks. InnoDB would otherwise load an empty table in bulk, and a later event of that
statement could not find the new rows.

Statements that name no invoker run as root. Before release 0.5.0, only the writer's log named that account.

A schema change is put between the events that apply its settings.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator

from swarmbook.components.backup.replay_settings import setting_events

#: An event's type and length.
_HEADER = struct.Struct("<4xB4xI6x")
_LENGTH_OFFSET = 9
_FORMAT_KIND = 15
_GTID_KIND = 162
_GTID_FLAGS_OFFSET = 31
#: The flag of a GTID that is followed by one statement, instead of a transaction.
_IS_STANDALONE = 1
_QUERY_KINDS = (2, 165)
#: The position of the size of a query's status variables. The variables follow.
_STATUS_SIZE_OFFSET = 30
#: A status variable. An event's own invoker comes later, and overrides it.
_ROOT_INVOKER = b"\x0b\x04root\x09localhost"
#: Each kind of row event has a plain and a compressed form.
_INSERT_KINDS = (23, 166)
_ROW_KINDS = frozenset((*_INSERT_KINDS, 24, 25, 167, 168))
_FLAGS_OFFSET = 25
_ENDS_STATEMENT = 1
_NO_FOREIGN_KEY_CHECKS = 2
#: Together with the previous flag, this flag would select InnoDB's bulk insert.
_NO_UNIQUE_CHECKS = 4
_CHECKSUM_SIZE = 4
#: A longer statement keeps its foreign key checks.
MAX_STATEMENT_BYTES = 1 << 24


def _update_checksum(events: bytearray, start: int) -> None:
    _, length = _HEADER.unpack_from(events, start)
    end = start + length - _CHECKSUM_SIZE
    struct.pack_into("<I", events, end, zlib.crc32(events[start:end]))


def _set_flags(events: bytearray, start: int, flags: int, *, has_checksum: bool) -> None:
    events[start + _FLAGS_OFFSET] = flags
    if has_checksum:
        _update_checksum(events, start)


def _add_default_invoker(events: bytearray, start: int, *, has_checksum: bool) -> None:
    for layout, offset in (("<I", _LENGTH_OFFSET), ("<H", _STATUS_SIZE_OFFSET)):
        (size,) = struct.unpack_from(layout, events, start + offset)
        struct.pack_into(layout, events, start + offset, size + len(_ROOT_INVOKER))
    variables = start + _STATUS_SIZE_OFFSET + 2
    events[variables:variables] = _ROOT_INVOKER
    if has_checksum:
        _update_checksum(events, start)


def adapt_for_replay(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the adapted events. The chunks hold valid events, and may end anywhere."""
    events = bytearray()
    position = 0
    has_checksum = False
    is_within_statement = False
    # The first row event of the current statement, whose flags apply to all its rows.
    first_insert: int | None = None
    # The GTID of a statement that has not arrived yet. An event after it would count as that statement.
    gtid: int | None = None
    for chunk in chunks:
        events += chunk
        while position + _HEADER.size <= len(events):
            kind, length = _HEADER.unpack_from(events, position)
            end = position + length
            if end > len(events):
                break
            if kind == _FORMAT_KIND:
                has_checksum = events[end - _CHECKSUM_SIZE - 1] == 1
            elif kind == _GTID_KIND:
                gtid = position if events[position + _GTID_FLAGS_OFFSET] & _IS_STANDALONE else None
            elif kind in _QUERY_KINDS:
                _add_default_invoker(events, position, has_checksum=has_checksum)
                end += len(_ROOT_INVOKER)
                if gtid is not None:
                    before, after = setting_events(bytes(events[position:end]), has_checksum=has_checksum)
                    events[end:end] = after
                    events[gtid:gtid] = before
                    end += len(before) + len(after)
                    gtid = None
            elif kind in _ROW_KINDS:
                flags = events[position + _FLAGS_OFFSET]
                if not is_within_statement:
                    first_insert = position
                    if flags & _NO_UNIQUE_CHECKS:
                        _set_flags(events, position, flags & ~_NO_UNIQUE_CHECKS, has_checksum=has_checksum)
                if first_insert is not None and (kind not in _INSERT_KINDS or end - first_insert > MAX_STATEMENT_BYTES):
                    first_insert = None
                is_within_statement = not flags & _ENDS_STATEMENT
                if not is_within_statement and first_insert is not None:
                    unchecked = events[first_insert + _FLAGS_OFFSET] | _NO_FOREIGN_KEY_CHECKS
                    _set_flags(events, first_insert, unchecked, has_checksum=has_checksum)
                    first_insert = None
            position = end
        finished = min(start for start in (first_insert, gtid, position) if start is not None)
        if finished:
            yield bytes(events[:finished])
            del events[:finished]
            position -= finished
            first_insert = None if first_insert is None else first_insert - finished
            gtid = None if gtid is None else gtid - finished
    if events:
        yield bytes(events)
