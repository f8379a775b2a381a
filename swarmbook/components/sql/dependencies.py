"""Find the objects that statements may involve."""

import re
from collections.abc import Iterable

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.components.sql.schema import (
    Definition,
    SchemaObject,
    definition_of,
    definitions_of,
    objects_of,
    table_type,
    user_databases,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import (
    TABLE,
    Statement,
    database_and_table,
    names_in,
    qualified_names,
)

_CHILD_TABLES_QUERY = """SELECT CONSTRAINT_SCHEMA, TABLE_NAME, UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME
FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE NOT %s OR CONCAT(DELETE_RULE, UPDATE_RULE) RLIKE 'CASCADE|SET'"""
_TRIGGERS_QUERY = """SELECT TRIGGER_NAME FROM information_schema.TRIGGERS
WHERE EVENT_OBJECT_SCHEMA = %s AND EVENT_OBJECT_TABLE = %s ORDER BY ACTION_ORDER"""
_TRIGGER_BODIES_QUERY = """SELECT ACTION_STATEMENT FROM information_schema.TRIGGERS
WHERE EVENT_OBJECT_SCHEMA = %s AND EVENT_OBJECT_TABLE = %s AND EVENT_MANIPULATION = %s"""
_ROW_CHANGE = rf"\b(INSERT|REPLACE|UPDATE|DELETE)\s+(?:IGNORE\s+)?(?:INTO\s+|(?:\w+\s+)?FROM\s+)?({TABLE})"


def triggers_of(server: Server, table: SchemaObject) -> list[SchemaObject]:
    """List a table's triggers."""
    rows = server.rows(_TRIGGERS_QUERY, table.database, table.name)
    return [SchemaObject(table.database, name, "TRIGGER") for (name,) in rows]


def triggered_changes(server: Server, table: SchemaObject, event: str) -> set[tuple[str, SchemaObject]]:
    """Return the row changes that a table's triggers contain, as pairs of a verb such as DELETE and a table.

    The server checks a trigger's privileges only when the trigger fires, so the triggers' text is searched.
    """
    changes = set()
    pending = [(event, table)]
    while pending:
        event, table = pending.pop()
        for (body,) in server.rows(_TRIGGER_BODIES_QUERY, table.database, table.name, event):
            for verb, name in re.findall(_ROW_CHANGE, Statement.of(body).code, re.I):
                change = verb.upper(), SchemaObject(*database_and_table(name, table.database))
                if change not in changes and table_type(server, change[1]):
                    changes.add(change)
                    pending.append(change)
    return changes


def child_tables_by_parent(server: Server, *, only_cascading: bool = False) -> dict[SchemaObject, list[SchemaObject]]:
    """Return the tables that have a foreign key, by the table that the key refers to."""
    children: dict[SchemaObject, list[SchemaObject]] = {}
    for row in server.rows(_CHILD_TABLES_QUERY, only_cascading):
        children.setdefault(SchemaObject(*row[2:]), []).append(SchemaObject(*row[:2]))
    return children


def with_cascades(server: Server, tables: Iterable[SchemaObject]) -> set[SchemaObject]:
    """Add the tables whose rows a foreign key can delete or update when the rows of these tables change."""
    pending = list(tables)
    children = child_tables_by_parent(server, only_cascading=True) if pending else {}
    reached = set()
    while pending:
        table = pending.pop()
        if table not in reached:
            reached.add(table)
            pending += children.get(table, ())
    return reached


class Catalog:
    """A server's objects, for a search by name. The search ignores case, so it may find too much."""

    def __init__(self, server: Server) -> None:
        self._server = server
        server.reset_session()
        databases = user_databases(server)
        self._databases = {name.lower() for name in (*databases, *SYSTEM_DATABASES)}
        self.objects = objects_of(server, databases)
        self._by_name: dict[str, list[SchemaObject]] = {}
        for item in self.objects:
            self._by_name.setdefault(item.name.lower(), []).append(item)

    def named_in(self, texts: Iterable[str]) -> set[SchemaObject]:
        """Return the objects whose names occur in some SQL texts, in whichever database they are."""
        named: set[SchemaObject] = set()
        for text in texts:
            for name in names_in(text):
                named.update(self._by_name.get(name.lower(), ()))
        return named

    def used_by(self, text: str, default_database: str) -> set[SchemaObject]:
        """Return the objects that an SQL text may use, without those of the same name in other databases."""
        used = set()
        for word in qualified_names(text):
            is_qualified = word.qualifier.lower() in self._databases
            database = word.qualifier if is_qualified else default_database
            for item in self._by_name.get(word.name.lower(), ()):
                # In `t.id` and `t.*`, the table is one that the statement also names elsewhere.
                is_mention = word.is_qualifier and item.kind == "TABLE"
                if item.database.lower() == database.lower() and not is_mention:
                    used.add(item)
        return used

    def with_dependencies(self, items: Iterable[SchemaObject]) -> dict[SchemaObject, Definition]:
        """Read the definitions of some objects, and of everything that those definitions name."""
        definitions = {}
        pending = list(items)
        while pending:
            item = pending.pop()
            if item not in definitions:
                definitions[item] = definition_of(self._server, item)
                pending += self.used_by(definitions[item].sql, item.database)
        return {item: definitions[item] for item in self.objects if item in definitions}


def named_definitions(server: Server, texts: Iterable[str]) -> dict[SchemaObject, Definition]:
    """Read the definitions of all objects whose names occur in some SQL texts."""
    return definitions_of(server, Catalog(server).named_in(texts))


def involved_definitions(server: Server, texts: Iterable[str]) -> dict[SchemaObject, Definition]:
    """Read the named objects, their triggers and child tables, and everything that those depend on."""
    catalog = Catalog(server)
    children = child_tables_by_parent(server)
    involved = []
    for item in catalog.named_in(texts):
        involved += [item, *children.get(item, ()), *triggers_of(server, item)]
    return catalog.with_dependencies(involved)
