"""Read the objects of a MariaDB or MySQL server, and their definitions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from graphlib import TopologicalSorter

from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import SYSTEM_DATABASES, names_in, quote

#: The kinds of objects, in an order in which they can be created.
KINDS = ("SEQUENCE", "TABLE", "PACKAGE", "PACKAGE BODY", "FUNCTION", "PROCEDURE", "VIEW", "TRIGGER", "EVENT")
_OBJECTS_QUERY = (
    "IF(TABLE_TYPE IN ('VIEW', 'SEQUENCE'), TABLE_TYPE, 'TABLE'), TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s",
    "ROUTINE_TYPE, ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = %s",
    "'TRIGGER', TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s ORDER BY ACTION_ORDER",
    "'EVENT', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = %s",
)
_COLUMNS_QUERY = """SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES', COLUMN_DEFAULT IS NOT NULL, IFNULL(COLLATION_NAME, ''),
  IFNULL(GENERATION_EXPRESSION, '') FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s
  ORDER BY ORDINAL_POSITION"""


@dataclass(frozen=True, order=True)
class SchemaObject:
    """A table, view or other object of a database. ``kind`` is one of ``KINDS``."""

    database: str
    name: str
    kind: str = "TABLE"

    def __str__(self) -> str:
        return f"{self.database}.{self.name}"

    @property
    def quoted(self) -> str:
        return quote(self.database, self.name)


@dataclass(frozen=True)
class Definition:
    """An object's CREATE statement, and the SQL mode and time zone in which it must run."""

    sql: str
    sql_mode: str = ""
    time_zone: str = "+00:00"


@dataclass(frozen=True)
class Column:
    """A column. ``expression`` is empty unless the column is generated."""

    type: str
    nullable: bool = True
    has_default: bool = True
    collation: str = ""
    expression: str = ""


def user_databases(server: Server) -> list[str]:
    """List the databases that the session can see, without the server's and swarmbook's own."""
    names = (name for (name,) in server.rows("SHOW DATABASES"))
    return sorted(name for name in names if name not in SYSTEM_DATABASES and not name.startswith("#mysql50#"))


def objects_of(server: Server, databases: Iterable[str]) -> list[SchemaObject]:
    """List the objects in some databases. The triggers of a table are in the order in which they fire."""
    return [
        SchemaObject(database, name, kind)
        for database in databases
        for query in _OBJECTS_QUERY
        for kind, name in server.rows(f"SELECT {query}", database)
    ]


def definition_of(server: Server, item: SchemaObject) -> Definition:
    """Read an object's definition. Its text is empty if the session may not see it."""
    row = server.first_row(f"SHOW CREATE {item.kind} {item.quoted}")
    sql = next(text for name, text in row.items() if name.startswith(("Create ", "SQL Original")))
    return Definition(sql or "", row.get("sql_mode", ""), row.get("time_zone", "+00:00"))


def columns_of(server: Server, table: SchemaObject) -> dict[str, Column]:
    """Read a table's columns, by name in lower case."""
    return {name.lower(): Column(*rest) for name, *rest in server.rows(_COLUMNS_QUERY, table.database, table.name)}


def in_creation_order(definitions: Mapping[SchemaObject, Definition]) -> Sequence[SchemaObject]:
    """Order objects by kind, and each view after the views that it selects from."""
    views = {item: definition.sql for item, definition in definitions.items() if item.kind == "VIEW"}
    # Find the views that each view selects from. In a view's definition, the server writes them as "from `db`.`name`"
    # or "join `db`.`name`", and omits `db` for the default database.
    sources = {}
    for view, sql in views.items():
        words = [*names_in(sql), "", ""]
        starts = [index + 1 for index, word in enumerate(words) if word in ("from", "join", "straight_join")]
        named = [
            SchemaObject(*name, "VIEW")
            for i in starts
            for name in ((words[i], words[i + 1]), (view.database, words[i]))
        ]
        sources[view] = [each for each in named if each in views and each != view]
    ordered = [*(item for item in definitions if item not in views), *TopologicalSorter(sources).static_order()]
    return sorted(ordered, key=lambda item: KINDS.index(item.kind))
