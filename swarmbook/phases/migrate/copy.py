"""Copy a source's objects and rows.

mariadb-dump is not used, because it rounds FLOAT values to six digits. Instead, the source formats each row as SQL.
"""

from collections.abc import Collection, Iterable, Iterator

import pymysql

from swarmbook.components.sql.schema import (
    KINDS,
    PERIOD_EXPRESSIONS,
    SchemaObject,
    exact_value,
    objects_of,
    stored_rows,
    table_type,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.load import LoadStatement, adapted, load, prepare_databases
from swarmbook.phases.migrate.objects import (
    Definitions,
    creation_statements,
    definition_differences,
    source_definitions,
)
from swarmbook.phases.migrate.source import SESSION, Source, snapshot

_INSERT_BYTES = 1 << 20
#: The source already holds these rows, so they are stored as they are.
_ROW_SETTINGS = "check_constraint_checks = 0, system_versioning_insert_history = 1, NAMES binary"
_BEFORE_ROWS = ("SEQUENCE", "TABLE")
_AFTER_ROWS = ("PACKAGE", "PACKAGE BODY", "FUNCTION", "PROCEDURE", "VIEW", "TRIGGER")
#: The kinds of objects that :func:`copy` creates.
COPIED_KINDS = (*_BEFORE_ROWS, *_AFTER_ROWS)


def _inserts(server: Server, table: SchemaObject) -> Iterator[LoadStatement]:
    all_columns, from_clause = stored_rows(server, table)
    columns = [column for column in all_columns.values() if column.expression in ("", *PERIOD_EXPRESSIONS)]
    names = ", ".join(quote(column.name) for column in columns)
    head = f"INSERT INTO {table.quoted} ({names}) VALUES ".encode()  # noqa: S608 - quoted
    # Quote the values as latin1, in which every byte is valid. MySQL 8 would otherwise convert a binary string to
    # UTF-8.
    row = ", ',', ".join(f"QUOTE(CONVERT({exact_value(column)} USING latin1))" for column in columns)
    batch = bytearray()
    with server.errors():
        # Closing this cursor early would read the rest of the table. After an error, the connection is closed instead.
        cursor = server.connection.cursor(pymysql.cursors.SSCursor)
        cursor.execute(f"SELECT CAST(CONCAT('(', {row}, '),') AS BINARY) {from_clause}")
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


def copy_statements(
    server: Server, databases: Collection[str], definitions: Definitions, tables: Iterable[tuple[Server, SchemaObject]]
) -> Iterator[LoadStatement]:
    """Yield the statements that copy some objects of a server, except events. Each table has the session that reads it."""
    yield from creation_statements(server, databases, definitions, _BEFORE_ROWS)
    yield LoadStatement("", Statement.of(f"{SESSION}, {_ROW_SETTINGS}"))
    for reader, table in tables:
        yield from _inserts(reader, table)
    yield from creation_statements(server, databases, definitions, _AFTER_ROWS)
    for sequence in _sequences_in(definitions):
        restart = f"ALTER SEQUENCE {sequence.quoted} NOCACHE RESTART WITH {_next_value(server, sequence)}"
        yield LoadStatement("", Statement.of(restart), str(sequence))


def _sequences_in(items: Iterable[SchemaObject]) -> list[SchemaObject]:
    return [item for item in items if item.kind == "SEQUENCE"]


def sequence_differences(server: Server, target: Target, items: Iterable[SchemaObject]) -> list[str]:
    """Describe the sequences among some objects that have another next value on the cluster."""
    return [
        f"{sequence} has another next value"
        for sequence in _sequences_in(items)
        if _next_value(server, sequence) != _next_value(target.server, sequence)
    ]


def copy(source: Source, target: Target, dropped: Iterable[SchemaObject], *, live: bool) -> str:
    """Copy everything except the events. Return the GTID position of the copy if ``live``."""
    size = source.size
    definitions = source_definitions(source)
    position = ""

    def tables() -> Iterator[tuple[Server, SchemaObject]]:
        nonlocal position
        with snapshot(source, live=live) as (position, readers):
            yield from readers

    prepare_databases(target.server, source.databases, dropped)
    load(target, adapted(target, copy_statements(source.server, source.databases, definitions, tables())), size)
    return position


def compare_offline(source: Source, target: Target, copied: Collection[SchemaObject] | None, next: str) -> int:
    """Compare all rows and definitions while neither side is written to, and return the number of tables."""
    with snapshot(source, live=False) as (_, tables):
        expected = checksums(tables)
    different = row_differences(expected, target)
    different += sequence_differences(source.server, target, objects_of(source.server, source.databases))
    require_no_differences(different or definition_differences(source, target, KINDS, copied), next)
    return len(expected)
