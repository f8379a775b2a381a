"""Copy a source's objects and rows, and compare the rows.

mariadb-dump is not used, because it rounds FLOAT values to six digits. Instead, the source formats each row as SQL.
"""

from __future__ import annotations

import contextlib
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

import pymysql

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.sql.schema import (
    Definition,
    SchemaObject,
    columns_of,
    definition_of,
    in_creation_order,
    objects_of,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.load import drop_statements, load
from swarmbook.phases.migrate.source import SESSION, Source, addresses_of, connect, snapshot

_INSERT_BYTES = 1 << 20
_EVENT_STATUSES = """SELECT CONCAT(EVENT_SCHEMA, '.', EVENT_NAME), STATUS = 'ENABLED' FROM information_schema.EVENTS
WHERE STATUS IN ('ENABLED', 'DISABLED') AND EVENT_SCHEMA IN %s"""
_REPLICATED_STATUS = re.compile(r"(?<=PRESERVE )DISABLE ON (SLAVE|REPLICA)")
Statements = Iterator[tuple[str, Statement]]


def _sql(database: str, *texts: str) -> Statements:
    return ((database, Statement(text.encode())) for text in texts)


def _exact_value_expressions(server: Server, table: SchemaObject) -> dict[str, str]:
    """Return an expression for the exact bytes of each stored column, by its quoted name."""
    return {
        quote(name): f"CAST({quote(name)}{' + 0e0' * column.type.startswith(('float', 'double'))} AS BINARY)"
        for name, column in columns_of(server, table).items()
        if not column.expression
    }


def _inserts(server: Server, table: SchemaObject) -> Statements:
    values = _exact_value_expressions(server, table)
    head = f"INSERT INTO {table.quoted} ({', '.join(values)}) VALUES ".encode()  # noqa: S608 - quoted
    # Quote the values as latin1, in which every byte is valid. MySQL 8 would otherwise convert a binary string to
    # UTF-8.
    row = ", ',', ".join(f"QUOTE(CONVERT({value} USING latin1))" for value in values.values())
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
                yield "", Statement(head + batch[:-1])
                batch.clear()
    if batch:
        yield "", Statement(head + batch[:-1])


def definitions_of(source: Source) -> dict[SchemaObject, Definition]:
    """Read the definitions of all objects to migrate."""
    return {item: definition_of(source.server, item) for item in objects_of(source.server, source.databases)}


def _create(source: Source, definitions: Mapping[SchemaObject, Definition], *kinds: str) -> Statements:
    for item in in_creation_order(definitions):
        if item.kind in kinds:
            definition = definitions[item]
            mode, zone = map(source.server.connection.escape, (definition.sql_mode, definition.time_zone))
            yield from _sql(item.database, f"SET NAMES utf8mb4, sql_mode = {mode}, time_zone = {zone}", definition.sql)


def copy(source: Source, target: Target, replaced: Iterable[SchemaObject], *, live: bool) -> str:
    """Copy everything except the events. Return the GTID position of the copy if ``live``."""
    server, size, definitions = source.server, source.size, definitions_of(source)
    position = ""

    def statements() -> Statements:
        nonlocal position
        yield from drop_statements(replaced)
        for database in source.databases:
            query = "SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = %s"
            yield from _sql(
                database, f"ALTER DATABASE {quote(database)} COLLATE {quote(server.value(query, database))}"
            )
        yield from _create(source, definitions, "SEQUENCE", "TABLE")
        yield from _sql("", SESSION, "SET NAMES binary")
        with snapshot(source, live=live) as (position, tables):
            for reader, table in tables:
                yield from _inserts(reader, table)
        yield from _create(source, definitions, "PACKAGE", "PACKAGE BODY", "FUNCTION", "PROCEDURE", "VIEW", "TRIGGER")
        for sequence in (item.quoted for item in definitions if item.kind == "SEQUENCE"):
            value = int(server.value(f"SELECT next_not_cached_value FROM {sequence}"))  # noqa: S608 - quoted
            yield from _sql("", f"ALTER SEQUENCE {sequence} RESTART WITH {value}")

    load(target, statements(), size)
    return position


def event_statuses(source: Source) -> dict[str, bool]:
    """Tell which events are enabled. Galera keeps the status only on the member that created or last altered the event."""
    statuses: dict[str, bool] = {}
    for address in addresses_of(source.book):
        with contextlib.suppress(WorldError), connect(source.book, address) as member:
            rows = member.server.rows(_EVENT_STATUSES, source.databases)
            statuses |= {name: bool(enabled) for name, enabled in rows}
    return statuses


def copy_events(source: Source, target: Target, earlier_statuses: Mapping[str, bool]) -> None:
    """Copy the events. They come last, because they would change rows before the comparison.

    If no member of the source reports whether an event is enabled, the status recorded earlier is used.
    """
    events = [item for item in objects_of(source.server, source.databases) if item.kind == "EVENT"]
    if definitions := {item: definition_of(source.server, item) for item in events}:
        statuses = {**earlier_statuses, **event_statuses(source)}
        for event, definition in definitions.items():
            if (enabled := statuses.get(str(event))) is not None:
                sql = _REPLICATED_STATUS.sub("ENABLE" if enabled else "DISABLE", definition.sql, count=1)
                definitions[event] = replace(definition, sql=sql)
        load(target, itertools.chain(drop_statements(events), _create(source, definitions, "EVENT")), 0)


def checksums(tables: Iterable[tuple[Server, SchemaObject]]) -> dict[SchemaObject, object]:
    """Return the columns, the number of rows and a checksum for each table, or None if the table does not exist."""
    found: dict[SchemaObject, object] = {}
    for server, table in tables:
        values = _exact_value_expressions(server, table)
        row = ", ".join(f"IFNULL(MD5({value}), '-')" for value in values.values())
        query = (
            f"SELECT COUNT(*), SUM(CAST(CONV(LEFT(MD5(CONCAT({row})), 16), 16, 10) AS UNSIGNED)) FROM {table.quoted}"  # noqa: S608
        )
        with doing(server.name, f"reading {table}"):
            found[table] = (list(values), server.rows(query)) if values else None
    return found


def require_equal(expected: Mapping[SchemaObject, object], target: Target, next: str) -> None:
    """Raise WorldError unless the cluster's tables have the source's checksums."""
    target.server.rows(SESSION)
    actual = checksums((target.server, table) for table in expected)
    if different := [str(table) for table in expected if expected[table] != actual[table]]:
        raise WorldError(
            "the cluster's rows differ from the source's; the source was not changed",
            where=", ".join(different[:20]),
            next=next,
            code=Code.COPY_DIFFERS,
        )
