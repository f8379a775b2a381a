"""Make a replica use the settings with which a schema change ran. No I/O.

A member logs these settings in a SET STATEMENT clause, which a replication thread ignores. Such a statement is therefore
put between two more events, which set the variables for the session and reset them.

A replication thread would also grant privileges on a new routine to its definer, which the members do not.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterable, Iterator

#: Must match ``replicated_settings`` in ``swarmbook/images/galera/ddl_settings.h``.
SETTINGS = (
    "alter_algorithm",
    "innodb_compression_default",
    "innodb_default_encryption_key_id",
    "innodb_ft_enable_stopword",
    "innodb_ft_user_stopword_table",
    "innodb_strict_mode",
    "mhnsw_default_distance",
    "mhnsw_default_m",
    "sql_quote_show_create",
    "system_versioning_alter_history",
    "block_encryption_mode",
    "default_regex_flags",
    "default_week_format",
    "div_precision_increment",
    "old_mode",
)
_NAME = "|".join(SETTINGS).encode()
_ASSIGNMENT = rb"(?:%s)=(?:\d+|NULL|'[\w,-]+'|_utf8mb3 0x[0-9a-f]+)" % _NAME
_COMMENTS = rb"(?:\s|/\*(?![!M])(?:(?!\*/).)*\*/|(?:#|-- )[^\n]*\n)*"
#: The member appends its assignments to those of the client, if there are any.
_CLAUSE = re.compile(
    _COMMENTS + rb"SET\s+STATEMENT\s(?:.*?, )??(%s(?:, %s)*) FOR\b" % (_ASSIGNMENT, _ASSIGNMENT),
    re.IGNORECASE | re.DOTALL,
)
#: This may also match the creation of another object, on which the setting has no effect.
_NEW_ROUTINE = re.compile(
    _COMMENTS + rb"(?:/\*M?!\d*\s*)?CREATE\b.*?\b(?:PROCEDURE|FUNCTION|PACKAGE)\b", re.IGNORECASE | re.DOTALL
)
_WITHOUT_AUTOMATIC_GRANTS = (
    b"SET @grants = @@automatic_sp_privileges, GLOBAL automatic_sp_privileges = OFF",
    b"SET GLOBAL automatic_sp_privileges = @grants",
)
_MAX_CLAUSE_BYTES = 4096

#: An event's time, type, server, length, end position and flags.
_HEADER = struct.Struct("<IBIIIH")
#: The sizes of a query's default database and status variables. Those and its text follow.
_QUERY_HEADER = struct.Struct("<8xB2xH")
_QUERY_KIND = 2
_FORMAT_KIND = 15
_GTID_KIND = 162
_GTID_FLAGS_OFFSET = 31
#: The flag of a GTID that is followed by one statement, instead of a transaction.
_IS_STANDALONE = 1
_CHECKSUM_SIZE = 4


def _query_event(text: bytes, *, started: int, server: int, has_checksum: bool) -> bytes:
    body = _QUERY_HEADER.pack(0, 0) + b"\0" + text
    length = _HEADER.size + len(body) + (_CHECKSUM_SIZE if has_checksum else 0)
    event = _HEADER.pack(started, _QUERY_KIND, server, length, 0, 0) + body
    return event + struct.pack("<I", zlib.crc32(event)) if has_checksum else event


def _setting_statements(events: bytearray, start: int, end: int) -> tuple[bytes, bytes] | None:
    """Return the statements that set and reset the settings of a query event, or None if it has none."""
    database_size, status_size = _QUERY_HEADER.unpack_from(events, start + _HEADER.size)
    text_start = start + _HEADER.size + _QUERY_HEADER.size + status_size + database_size + 1
    text = events[text_start : min(end, text_start + _MAX_CLAUSE_BYTES)]
    if _NEW_ROUTINE.match(text):
        return _WITHOUT_AUTOMATIC_GRANTS
    clause = _CLAUSE.match(text)
    if not clause:
        return None
    assignments = bytes(clause[1])
    defaults = b", ".join(name + b"=DEFAULT" for name in re.findall(rb"(\w+)=", assignments))
    return b"SET SESSION " + assignments, b"SET SESSION " + defaults


def add_setting_events(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the events with the added ones. The chunks hold valid events, and may end anywhere."""
    events = bytearray()
    position = 0
    has_checksum = False
    # The GTID of a statement that has not arrived yet. An event after it would count as that statement.
    gtid: int | None = None
    for chunk in chunks:
        events += chunk
        while position + _HEADER.size <= len(events):
            started, kind, server, length, _, _ = _HEADER.unpack_from(events, position)
            end = position + length
            if end > len(events):
                break
            if kind == _FORMAT_KIND:
                has_checksum = events[end - _CHECKSUM_SIZE - 1] == 1
            elif kind == _GTID_KIND:
                gtid = position if events[position + _GTID_FLAGS_OFFSET] & _IS_STANDALONE else None
            elif kind == _QUERY_KIND and gtid is not None:
                if statements := _setting_statements(events, position, end):
                    before, after = (
                        _query_event(text, started=started, server=server, has_checksum=has_checksum)
                        for text in statements
                    )
                    events[end:end] = after
                    events[gtid:gtid] = before
                    end += len(before) + len(after)
                gtid = None
            position = end
        finished = position if gtid is None else gtid
        if finished:
            yield bytes(events[:finished])
            del events[:finished]
            position -= finished
            gtid = None if gtid is None else 0
    if events:
        yield bytes(events)
