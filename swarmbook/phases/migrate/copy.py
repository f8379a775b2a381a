"""Copy a source's objects and rows.

mariadb-dump is not used, because it rounds FLOAT values to six digits. Instead, the source formats each row as SQL.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

import pymysql

from swarmbook.components.sql.schema import KINDS, SchemaObject, columns_of, exact_value, table_type
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.load import LoadStatement, load, prepare_databases
from swarmbook.phases.migrate.objects import creation_statements, definition_differences, source_definitions
from swarmbook.phases.migrate.source import SESSION, Source, snapshot

_INSERT_BYTES = 1 << 20
_BEFORE_ROWS = ("SEQUENCE", "TABLE")
_AFTER_ROWS = ("PACKAGE", "PACKAGE BODY", "FUNCTION", "PROCEDURE", "VIEW", "TRIGGER")
#: The kinds of objects that :func:`copy` creates.
COPIED_KINDS = (*_BEFORE_ROWS, *_AFTER_ROWS)


def _inserts(server: Server, table: SchemaObject) -> Iterator[LoadStatement]:
    columns = [column for column in columns_of(server, table).values() if not column.expression]
    names = ", ".join(quote(column.name) for column in columns)
    head = f"INSERT INTO {table.quoted} ({names}) VALUES ".encode()  # noqa: S608 - quoted
    # Quote the values as latin1, in which every byte is valid. MySQL 8 would otherwise convert a binary string to
    # UTF-8.
    row = ", ',', ".join(f"QUOTE(CONVERT({exact_value(column)} USING latin1))" for column in columns)
    batch = bytearray()
    with server.errors():
        # Closing this cursor early would read the rest of the table. After an error, the connection is closed instead.
        cursor = server.connection.cursor(pymysql.cursors.SSCursor)
        cursor.execute(f"SELECT CAST(CONCAT('(', {row}, '),') AS BINARY) FROM {table.quoted}")  # noqa: S608 - quoted
        for (text,) in cursor:
            if text is None:
                raise pymysql.DataError(f"a row of {table} exceeds max_allowed_packet; raise it on both servers")
            batch += text
            if len(batch) >= _INSERT_BYTES:
                yield LoadStatement("", Statement(head + batch[:-1]), str(table))
                batch.clear()
    if batch:
        yield LoadStatement("", Statement(head + batch[:-1]), str(table))


def _next_value(server: Server, sequence: SchemaObject) -> int | None:
    if table_type(server, sequence) != "SEQUENCE":
        return None
    return int(server.value(f"SELECT next_not_cached_value FROM {sequence.quoted}"))  # noqa: S608 - quoted


def copy(source: Source, target: Target, dropped: Iterable[SchemaObject], *, live: bool) -> str:
    """Copy everything except the events. Return the GTID position of the copy if ``live``."""
    size = source.size
    definitions = source_definitions(source)
    position = ""

    def statements() -> Iterator[LoadStatement]:
        nonlocal position
        yield from creation_statements(source, definitions, _BEFORE_ROWS)
        yield LoadStatement("", Statement.of(f"{SESSION}, NAMES binary"))
        with snapshot(source, live=live) as (position, tables):
            for reader, table in tables:
                yield from _inserts(reader, table)
        yield from creation_statements(source, definitions, _AFTER_ROWS)
        for sequence in source.tables("TABLE_TYPE = 'SEQUENCE'"):
            restart = f"ALTER SEQUENCE {sequence.quoted} NOCACHE RESTART WITH {_next_value(source.server, sequence)}"
            yield LoadStatement("", Statement.of(restart), str(sequence))

    prepare_databases(target.server, source.databases, dropped)
    load(target, statements(), size)
    return position


def compare_offline(source: Source, target: Target, copied: Collection[SchemaObject] | None, next: str) -> int:
    """Compare all rows and definitions while neither side is written to, and return the number of tables."""
    with snapshot(source, live=False) as (_, tables):
        expected = checksums(tables)
    different = row_differences(expected, target)
    for sequence in source.tables("TABLE_TYPE = 'SEQUENCE'"):
        if _next_value(source.server, sequence) != _next_value(target.server, sequence):
            different.append(f"{sequence} has another next value")
    require_no_differences(different or definition_differences(source, target, KINDS, copied), next)
    return len(expected)
