"""Read the objects of a MariaDB or MySQL server, and their definitions."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from graphlib import TopologicalSorter

from pymysql.converters import escape_string

from swarmbook.agent.system_databases import is_user_database
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import names_in, quote

#: The kinds of objects, in an order in which they can be created.
KINDS = ("SEQUENCE", "TABLE", "PACKAGE", "PACKAGE BODY", "FUNCTION", "PROCEDURE", "VIEW", "TRIGGER", "EVENT")
_OBJECTS_QUERY = (
    "IF(TABLE_TYPE IN ('VIEW', 'SEQUENCE'), TABLE_TYPE, 'TABLE'), TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s",
    "ROUTINE_TYPE, ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = %s",
    "'TRIGGER', TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s ORDER BY ACTION_ORDER",
    "'EVENT', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT_SCHEMA = %s",
)
_COLUMNS_QUERY = """SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE, COLUMN_DEFAULT, COLLATION_NAME, GENERATION_EXPRESSION, EXTRA
FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s ORDER BY ORDINAL_POSITION"""
_TABLE_TYPE_QUERY = "SELECT TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"
_COLLATION_QUERY = "SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = %s"
#: The kinds of objects that share the namespace of tables.
TABLE_KINDS = ("TABLE", "VIEW", "SEQUENCE")
#: The expressions of the columns that give the period of a row in a system-versioned table.
PERIOD_EXPRESSIONS = ("ROW START", "ROW END")
#: The end of a current row in a system-versioned table, in UTC, before and since MariaDB 11.5.
OLD_END_OF_TIME = "2038-01-19 03:14:07.999999"
_END_OF_TIME = "2106-02-07 06:28:15.999999"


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
    """An object's CREATE statement, and the settings with which it was created.

    Args:
        charset: The session's character_set_client; empty for a table.
        collation: The session's collation_connection; empty for a table.
        database_collation: The database's collation at that time; empty for a table or a view.
    """

    sql: str
    sql_mode: str = ""
    time_zone: str = "+00:00"
    charset: str = ""
    collation: str = ""
    database_collation: str = ""

    @property
    def session(self) -> str:
        """The SET statement to run before ``sql``."""
        # The text is UTF-8, whatever the original character set was.
        keeps_charset = self.sql.isascii() or self.charset.startswith("utf8")
        settings = {"sql_mode": self.sql_mode, "time_zone": self.time_zone}
        if self.charset and keeps_charset:
            settings["character_set_client"] = self.charset
        if self.collation:
            settings["collation_connection"] = self.collation
        assignments = [f"{name} = '{escape_string(value)}'" for name, value in settings.items()]
        return f"SET NAMES utf8mb4, {', '.join(assignments)}"


@dataclass(frozen=True)
class Column:
    """A column.

    Args:
        default: Its default as an SQL expression; None if it has no default.
        expression: Empty unless the column is generated.
        extra: Attributes such as ``auto_increment`` and ``invisible``, in lower case.
    """

    type: str
    nullable: bool = True
    default: str | None = "NULL"
    collation: str = ""
    expression: str = ""
    extra: str = ""
    name: str = ""


def user_databases(server: Server) -> list[str]:
    """List the databases that the session can see, without the server's and swarmbook's own."""
    names = (name for (name,) in server.rows("SHOW DATABASES"))
    return sorted(filter(is_user_database, names))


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
    row = server.exact_row(f"SHOW CREATE {item.kind} {item.quoted}")
    return Definition(
        sql=next(text for name, text in row.items() if name.startswith(("Create ", "SQL Original"))),
        sql_mode=row.get("sql_mode", ""),
        time_zone=row.get("time_zone", "+00:00"),
        charset=row.get("character_set_client", ""),
        collation=row.get("collation_connection", ""),
        database_collation=row.get("Database Collation", ""),
    )


def definitions_of(server: Server, items: Iterable[SchemaObject]) -> dict[SchemaObject, Definition]:
    """Reset the session, and read the definitions of some objects."""
    server.reset_session()
    return {item: definition_of(server, item) for item in items}


def columns_of(server: Server, table: SchemaObject) -> dict[str, Column]:
    """Read a table's columns, by name in lower case. In SQL, use ``Column.name`` instead of that key."""
    columns = {}
    rows = server.rows(_COLUMNS_QUERY, table.database, table.name)
    for name, column_type, nullable, default, collation, expression, extra in rows:
        columns[name.lower()] = Column(
            name=name,
            type=column_type,
            nullable=nullable == "YES",
            default=default,
            collation=collation or "",
            expression=expression or "",
            extra=(extra or "").lower(),
        )
    return columns


def table_type(server: Server, table: SchemaObject) -> str:
    """Return a type such as ``BASE TABLE`` or ``VIEW``; empty if nothing has this name."""
    return server.value(_TABLE_TYPE_QUERY, table.database, table.name) or ""


def stored_rows(server: Server, table: SchemaObject) -> tuple[dict[str, Column], str]:
    """Return a table's columns, and the FROM clause for its rows. Both include the history of a versioned table."""
    columns = columns_of(server, table)
    if table_type(server, table) != "SYSTEM VERSIONED":
        return columns, f"FROM {table.quoted}"
    if not any(column.expression in PERIOD_EXPRESSIONS for column in columns.values()):
        columns |= {
            name: Column("timestamp(6)", expression=expression, name=name)
            for name, expression in zip(("row_start", "row_end"), PERIOD_EXPRESSIONS)
        }
    return columns, f"FROM {table.quoted} FOR SYSTEM_TIME ALL"


def has_rows(server: Server, table: SchemaObject) -> bool:
    """Tell whether a table exists and has current or historical rows."""
    kind = table_type(server, table)
    all_versions = "FOR SYSTEM_TIME ALL" if kind == "SYSTEM VERSIONED" else ""
    return bool(kind and server.rows(f"SELECT 1 FROM {table.quoted} {all_versions} LIMIT 1"))  # noqa: S608 - quoted


def database_collation(server: Server, database: str) -> str:
    """Return a database's default collation; empty if the database does not exist."""
    return server.value(_COLLATION_QUERY, database) or ""


def exact_value(column: Column) -> str:
    """Return an expression for the exact bytes of a column's value, which is the same on MariaDB and MySQL."""
    value = quote(column.name)
    if column.type.startswith(("float", "double")):
        value += " + 0e0"  # The server prints only six digits of a FLOAT.
    if column.expression == "ROW END":
        # A dump from an older server has the old date. A newer server would take such a row for history.
        value = f"/*M!110500 REPLACE( */ {value} /*M!110500 , '{OLD_END_OF_TIME}', '{_END_OF_TIME}') */"
    return f"CAST({value} AS BINARY)"


def in_creation_order(definitions: Mapping[SchemaObject, Definition]) -> Sequence[SchemaObject]:
    """Order objects by kind, and each view after the views that it selects from."""
    views = {item: definition.sql for item, definition in definitions.items() if item.kind == "VIEW"}
    # Find the views that each view selects from. In a view's definition, the server writes them as "from `db`.`name`"
    # or "join `db`.`name`", and omits `db` for the default database.
    sources = {}
    for view, sql in views.items():
        words = [*names_in(sql), "", ""]
        starts = [index + 1 for index, word in enumerate(words) if word in ("from", "join", "straight_join")]
        named = [SchemaObject(words[start], words[start + 1], "VIEW") for start in starts]
        named += [SchemaObject(view.database, words[start], "VIEW") for start in starts]
        sources[view] = [source for source in named if source in views and source != view]
    ordered = [*(item for item in definitions if item not in views), *TopologicalSorter(sources).static_order()]
    return sorted(ordered, key=lambda item: KINDS.index(item.kind))
