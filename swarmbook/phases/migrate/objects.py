"""Read a source's definitions, create them in the cluster, and compare the two sides."""

import contextlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace

from pymysql.converters import escape_string

from swarmbook.base.errors import WorldError
from swarmbook.components.sql.definitions import EVENT_STATUS, differences
from swarmbook.components.sql.schema import (
    KINDS,
    Definition,
    SchemaObject,
    columns_of,
    database_collation,
    definitions_of,
    in_creation_order,
    objects_of,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import STRING, Statement, quote, top_level_matches
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.comparison import cluster_definitions, member_differences
from swarmbook.phases.migrate.load import EXPORT_COLLATIONS, LoadStatement, adapted, load, prepare_databases
from swarmbook.phases.migrate.rehearsal import Rehearsal, rehearse, replaced_by
from swarmbook.phases.migrate.source import SESSION, Source, addresses_of, connect

Definitions = Mapping[SchemaObject, Definition]
_EVENT_STATUSES = """SELECT CONCAT(EVENT_SCHEMA, '.', EVENT_NAME), STATUS = 'ENABLED' FROM information_schema.EVENTS
WHERE STATUS IN ('ENABLED', 'DISABLED') AND EVENT_SCHEMA IN %s"""
#: MariaDB 10.11 lacks the default collation of MySQL 8's sessions. Later versions define it as this alias.
_SESSION_COLLATIONS = {("10.11", "utf8mb4_0900_ai_ci"): "utf8mb4_uca1400_nopad_ai_ci"}
_LITERAL_DEFAULT = rf"(?<= DEFAULT )((?:{STRING})+|-?\d[-+.e\d]*)"


def _with_exact_defaults(server: Server, table: SchemaObject, sql: str) -> str:
    """Repair the defaults that SHOW CREATE TABLE distorts. It prints an emoji as ? and rounds a FLOAT."""
    if not re.search(r"\?| float", sql):
        return sql
    lines = sql.split("\n")
    for number, column in enumerate(columns_of(server, table).values(), 1):
        for literal in top_level_matches(_LITERAL_DEFAULT, lines[number]):
            if column.type.startswith("float"):
                expression = f"DEFAULT(t.{quote(column.name)}) + 0e0"
            elif "?" in literal[0] and column.collation and "char" in column.type:
                expression = f"DEFAULT(t.{quote(column.name)})"
            else:
                continue
            query = f"SELECT {expression} FROM (SELECT 1) one LEFT JOIN {table.quoted} t ON TRUE LIMIT 1"  # noqa: S608
            if (value := server.value(query)) is not None:
                line = lines[number]
                lines[number] = f"{line[: literal.start()]}'{escape_string(str(value))}'{line[literal.end() :]}"
    return "\n".join(lines)


def copyable_definitions(server: Server, items: Iterable[SchemaObject]) -> dict[SchemaObject, Definition]:
    """Read the definitions from which some objects can be created on another server."""
    definitions = definitions_of(server, items)
    for item, definition in definitions.items():
        if item.kind == "TABLE":
            sql = _with_exact_defaults(server, item, definition.sql)
            definitions[item] = replace(definition, sql=sql, sql_mode="ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION")
    return definitions


def source_definitions(source: Source) -> dict[SchemaObject, Definition]:
    """Read the definitions of all objects to migrate."""
    definitions = copyable_definitions(source.server, objects_of(source.server, source.databases))
    for item, definition in definitions.items():
        if alias := _SESSION_COLLATIONS.get((source.book.params.mariadb_version, definition.collation)):
            definitions[item] = replace(definition, collation=alias)
    source.server.rows(SESSION)
    return definitions


def creation_statements(
    server: Server, databases: Iterable[str], definitions: Definitions, kinds: Collection[str]
) -> Iterator[LoadStatement]:
    """Yield the statements that create some kinds of a server's objects, each with its original settings."""

    def set_collation(database: str, collation: str) -> LoadStatement:
        sql = f"ALTER DATABASE {quote(database)} COLLATE {quote(collation)}"
        return LoadStatement(database, Statement.of(sql), f"the database {database}")

    collations = {database: database_collation(server, database) for database in databases}
    utf8 = LoadStatement("", Statement(b"SET NAMES utf8mb4"))
    yield utf8
    yield LoadStatement("", Statement.of(EXPORT_COLLATIONS))
    # The tables come in any order.
    yield LoadStatement("", Statement(b"SET foreign_key_checks = 0"))
    if "TABLE" in kinds:
        for database, collation in collations.items():
            yield set_collation(database, collation)
    for item in in_creation_order(definitions):
        if item.kind not in kinds:
            continue
        definition = definitions[item]
        # A stored program keeps the collation that its database had when the program was created.
        has_own_collation = definition.database_collation not in ("", collations[item.database])
        if has_own_collation:
            yield set_collation(item.database, definition.database_collation)
        yield LoadStatement(item.database, Statement.of(definition.session), str(item))
        yield LoadStatement(item.database, Statement.of(definition.sql), str(item))
        yield utf8
        if has_own_collation:
            yield set_collation(item.database, collations[item.database])


def rehearse_copy(source: Source, target: Target, earlier: Collection[SchemaObject] = ()) -> Rehearsal:
    """Create the source's objects in a temporary server. They also replace the objects of an ``earlier`` copy."""
    definitions = source_definitions(source)
    statements = list(creation_statements(source.server, source.databases, definitions, KINDS))
    return rehearse(target, statements, source.databases, replaced_by(target, [*definitions, *earlier]))


def definition_differences(
    source: Source, target: Target, kinds: Collection[str], copied: Collection[SchemaObject] | None
) -> list[str]:
    """Compare the cluster's definitions with the source's current ones, as the cluster's version prints them.

    Args:
        copied: The objects that the copy created. None for a copy by release 0.3.0, which neither recorded them nor
            kept the collations of their sessions.
    """
    rehearsal = rehearse_copy(source, target, copied or ())
    expected = {item: definition for item, definition in rehearsal.created.items() if item.kind in kinds}
    actual = cluster_definitions(target, expected)
    if copied is None:
        expected = {item: Definition(definition.sql) for item, definition in expected.items()}
        actual = {item: Definition(definition.sql) for item, definition in actual.items()}
    extra = [item for item in rehearsal.overwritten if item not in rehearsal.created and item.kind in kinds]
    described = differences(expected, actual)
    described += [f"{item} does not exist on the source" for item in extra]
    return described + member_differences(target)


def event_statuses(source: Source) -> dict[str, bool]:
    """Tell which events run. An enabled event is dormant if its server's event scheduler is off.

    Galera keeps the status only on the member that created or last altered the event.
    """
    statuses: dict[str, bool] = {}
    for address in addresses_of(source.book):
        with contextlib.suppress(WorldError), connect(source.book, address) as member:
            scheduler_on = member.variables["event_scheduler"] == "ON"
            for name, enabled in member.server.rows(_EVENT_STATUSES, source.databases):
                statuses[name] = bool(enabled) and scheduler_on
    return statuses


def copy_events(source: Source, target: Target, statuses: Mapping[str, bool]) -> None:
    """Copy the events, and enable those that ``statuses`` shows as running."""
    events = [item for item in objects_of(source.server, source.databases) if item.kind == "EVENT"]
    if not events:
        return
    definitions = {item: definition for item, definition in source_definitions(source).items() if item in events}
    for event, definition in definitions.items():
        status = "ENABLE" if statuses.get(str(event)) else "DISABLE"
        definitions[event] = replace(definition, sql=EVENT_STATUS.sub(status, definition.sql, count=1))
    prepare_databases(target.server, (), events)
    statements = creation_statements(source.server, source.databases, definitions, ["EVENT"])
    load(target, adapted(target, statements), size=0)
