"""Adapt the events of a relay log, so that a replica can apply whatever the cluster has committed. No I/O.

Inserts lose their foreign key checks. If a foreign key has lost the index in its parent table, a server that has copied
the child table does not enforce the key until it restarts. Updates and deletes keep their checks, because the log does
not hold the rows that they change through cascades. A replica takes these options from the first row event of a
statement, so every row event becomes a statement.

Every statement keeps its unique checks. InnoDB would otherwise load an empty table in bulk, and a later event could not
find the new rows.

Statements that name no invoker run as root. Before release 0.5.0, only the writer's log named that account.

A schema change is put between the events that apply its settings, and that correct its character set.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from dataclasses import replace

from swarmbook.components.backup.query_events import CHECKSUM_SIZE, QUERY_KINDS, Query, with_checksum
from swarmbook.components.backup.replay_charsets import RUN_CONVERTED, conversion_statement, conversion_status
from swarmbook.components.backup.replay_settings import setting_statements

#: An event's type and length.
_HEADER = struct.Struct("<4xB4xI6x")
_FORMAT_KIND = 15
_TABLE_MAP_KIND = 19
_GTID_KIND = 162
_GTID_FLAGS_OFFSET = 31
#: The flag of a GTID that is followed by one statement, instead of a transaction.
_IS_STANDALONE = 1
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


def _with_preparation(query: Query) -> tuple[list[Query], Query, list[Query]]:
    """Return the queries that must precede a schema change, the change itself, and the queries that must follow it."""
    before = []
    after = []
    if settings := setting_statements(query.text):
        before.append(Query(started=query.started, server=query.server, text=settings[0]))
        after.append(Query(started=query.started, server=query.server, text=settings[1]))
    if (status := conversion_status(query.status)) and (conversion := conversion_statement(query.text)):
        before.append(Query(started=query.started, server=query.server, text=conversion, status=status))
        query = replace(query, text=RUN_CONVERTED)
    return before, query, after


class _Adapter:
    """Adapts one event at a time."""

    def __init__(self) -> None:
        self._has_checksum = False
        #: The table maps of the current statement, which a replica forgets at the end of a statement.
        self._table_maps = b""
        #: The GTID of a statement that has not arrived yet, and any events since. A query after the GTID would count as
        #: that statement.
        self.withheld = b""

    def adapt(self, kind: int, event: bytes) -> bytes:
        """Return the events that take an event's place."""
        if kind == _FORMAT_KIND:
            self._has_checksum = event[-CHECKSUM_SIZE - 1] == 1
        elif kind == _TABLE_MAP_KIND:
            self._table_maps += event
            return b""
        elif kind in _ROW_KINDS:
            event = self._as_statement(kind, event)
        elif kind in QUERY_KINDS:
            return self._adapt_query(event)
        elif kind == _GTID_KIND:
            self._table_maps = b""
            earlier = self.withheld
            self.withheld = event if event[_GTID_FLAGS_OFFSET] & _IS_STANDALONE else b""
            return earlier if self.withheld else earlier + event
        if self.withheld:
            self.withheld += event
            return b""
        return event

    def _as_statement(self, kind: int, event: bytes) -> bytes:
        table_maps = self._table_maps
        flags = event[_FLAGS_OFFSET]
        if flags & _ENDS_STATEMENT:
            self._table_maps = b""
        flags = (flags | _ENDS_STATEMENT) & ~_NO_UNIQUE_CHECKS
        if kind in _INSERT_KINDS:
            flags |= _NO_FOREIGN_KEY_CHECKS
        event = event[:_FLAGS_OFFSET] + bytes([flags]) + event[_FLAGS_OFFSET + 1 :]
        return table_maps + (with_checksum(event[:-CHECKSUM_SIZE]) if self._has_checksum else event)

    def _adapt_query(self, event: bytes) -> bytes:
        query = Query.from_event(event, has_checksum=self._has_checksum)
        gtid = self.withheld
        self.withheld = b""
        before, query, after = _with_preparation(query) if gtid else ([], query, [])
        query = replace(query, status=_ROOT_INVOKER + query.status)
        return self._encode(before) + gtid + self._encode([query, *after])

    def _encode(self, queries: Iterable[Query]) -> bytes:
        return b"".join(query.to_event(has_checksum=self._has_checksum) for query in queries)


def adapt_for_replay(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the adapted events. The chunks hold valid events, and may end anywhere."""
    adapter = _Adapter()
    events = bytearray()
    for chunk in chunks:
        events += chunk
        adapted = []
        position = 0
        while position + _HEADER.size <= len(events):
            kind, length = _HEADER.unpack_from(events, position)
            if position + length > len(events):
                break
            adapted.append(adapter.adapt(kind, bytes(events[position : position + length])))
            position += length
        del events[:position]
        if output := b"".join(adapted):
            yield output
    if rest := adapter.withheld + events:
        yield rest
