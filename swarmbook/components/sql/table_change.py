"""An ALTER TABLE statement, and the state of its table before and after it."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from swarmbook.components.sql.schema import Column, SchemaObject, columns_of, definition_of, table_type
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import (
    NAME,
    STRING,
    TABLE,
    Statement,
    database_and_table,
    names_in,
    quote,
    substitute,
    top_level_matches,
)

_ALGORITHM_OR_LOCK = r",?\s*\b(ALGORITHM|LOCK)\b\s*=?\s*(DEFAULT|INSTANT|NOCOPY|INPLACE|COPY|NONE|SHARED|EXCLUSIVE)\b"
_LOCK_WAIT = r"(^|(?<=\)))\s*(NOWAIT|WAIT\s+\d+)\b"
_IF_EXISTS = r"(?:IF\s+EXISTS\b\s*)?"
_RENAMED_COLUMN = (
    rf"\b(?:CHANGE(?:\s+COLUMN)?|RENAME\s+COLUMN)\b\s*{_IF_EXISTS}(?P<old>{NAME})\s*(?:TO\b\s*)?(?P<new>{NAME})"
)
_DROPPED_COLUMN = (
    rf"\bDROP\b\s*(?:COLUMN\b\s*)?{_IF_EXISTS}(?!(?:KEY|INDEX|PRIMARY|FOREIGN|CONSTRAINT|DEFAULT)\b)(?P<name>{NAME})"
)
_RENAMED_TABLE = rf"\bRENAME\b\s*(?:(?:TO|AS)\b\s*)?(?!(?:COLUMN|INDEX|KEY)\b)(?P<name>{TABLE})"
_OF_TABLE = "WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"
_UNIQUE_KEYS_QUERY = f"""SELECT INDEX_NAME, COLUMN_NAME, SUB_PART FROM information_schema.STATISTICS
{_OF_TABLE} AND NOT NON_UNIQUE ORDER BY SEQ_IN_INDEX"""  # noqa: S608 - constants
_ENGINE_QUERY = f"SELECT ENGINE FROM information_schema.TABLES {_OF_TABLE}"  # noqa: S608 - constants
_LIST_VALUES_QUERY = f"""SELECT PARTITION_DESCRIPTION FROM information_schema.PARTITIONS
{_OF_TABLE} AND LEFT(PARTITION_METHOD, 4) = 'LIST'"""  # noqa: S608 - constants
#: The functions for the statement's start time, as the server prints them. All members use the same start time.
_START_TIME = r"\b(current_timestamp|curdate|curtime|utc_timestamp|utc_date|utc_time|unix_timestamp)\(\d?\)"


@dataclass(frozen=True)
class TableChange:
    """An ALTER TABLE, CREATE INDEX or DROP INDEX statement.

    Args:
        clauses: The changes in the syntax of ALTER TABLE, without ALGORITHM, LOCK and WAIT.
        ignore: Whether it is ALTER IGNORE, which deletes the rows that do not fit.
    """

    table: SchemaObject
    clauses: str
    ignore: bool = False
    if_exists: bool = False

    def statement(self, options: str = "") -> Statement:
        """Build the statement, with options such as ``ALGORITHM=INSTANT``."""
        verb = "ALTER IGNORE TABLE" if self.ignore else "ALTER TABLE"
        condition = "IF EXISTS " if self.if_exists else ""
        clauses = f"{options}, {self.clauses}" if options else self.clauses
        return Statement.of(f"{verb} {condition}{self.table.quoted} {clauses}")

    def resulting_table(self, database: str) -> SchemaObject:
        """Return the table's name after the change. ``database`` is the default database."""
        renames = top_level_matches(_RENAMED_TABLE, self.clauses)
        return SchemaObject(*database_and_table(renames[-1]["name"], database)) if renames else self.table


def table_change(statement: Statement, database: str) -> TableChange | None:
    """Parse a statement that alters a table, and return None for any other statement.

    Example:
        >>> table_change(Statement(b"CREATE INDEX i ON shop.t (a) LOCK=NONE"), "app").statement().text
        'ALTER TABLE `shop`.`t` ADD INDEX i (a)'
    """
    table = rf"(?P<table>{TABLE})(?P<rest>.*)"
    if parsed := statement.match(rf"ALTER (?:ONLINE |(?P<ignore>IGNORE) )*TABLE (?P<if_exists>IF EXISTS )?{table}"):
        clauses = parsed["rest"]
    elif parsed := statement.match(rf"(?P<verb>CREATE|DROP) (?P<index>(?:\w+ )?INDEX .*?{NAME}) ON {table}"):
        verb = "DROP" if parsed["verb"].upper() == "DROP" else "ADD"
        clauses = f"{verb} {parsed['index']}{parsed['rest']}"
    else:
        return None
    for option in reversed(top_level_matches(f"{_ALGORITHM_OR_LOCK}|{_LOCK_WAIT}", clauses, statement.quoted)):
        clauses = clauses[: option.start()] + clauses[option.end() :]
    return TableChange(
        table=SchemaObject(*database_and_table(parsed["table"], database)),
        clauses=clauses.strip(", \t\r\n"),
        ignore=bool(parsed.groupdict().get("ignore")),
        if_exists=bool(parsed.groupdict().get("if_exists")),
    )


@dataclass(frozen=True)
class TableLayout:
    """A table as the catalog describes it. Columns are named in lower case.

    Args:
        unique_keys: The columns and prefix lengths of each unique key, by name.
        sql: The output of SHOW CREATE TABLE.
        list_values: The values that its LIST partitions accept.
    """

    columns: Mapping[str, Column]
    unique_keys: Mapping[str, tuple[tuple[str, int | None], ...]]
    sql: str = ""
    engine: str = "InnoDB"
    versioned: bool = False
    list_values: frozenset[str] = frozenset()


def table_layout(server: Server, table: SchemaObject) -> TableLayout:
    """Read a table's layout, which has no columns if the table does not exist."""
    kind = table_type(server, table)
    if not kind:
        return TableLayout({}, {})
    keys: dict[str, tuple[tuple[str, int | None], ...]] = {}
    for key, column, length in server.rows(_UNIQUE_KEYS_QUERY, table.database, table.name):
        keys[key] = (*keys.get(key, ()), (column.lower(), length))
    sql = definition_of(server, table).sql
    # The catalog prints the DEFAULT partition like a value.
    values = {"DEFAULT"} if re.search(rf"PARTITION {NAME} DEFAULT\b", sql) else set()
    for (description,) in server.rows(_LIST_VALUES_QUERY, table.database, table.name):
        values.update(re.findall(rf"\((?:{STRING}|[^')])*\)|(?:{STRING}|[^',])+", description))
    return TableLayout(
        columns=columns_of(server, table),
        unique_keys=keys,
        sql=sql,
        engine=server.value(_ENGINE_QUERY, table.database, table.name),
        versioned=kind == "SYSTEM VERSIONED",
        list_values=frozenset(values),
    )


def kept_columns(before: TableLayout, after: TableLayout, clauses: str) -> dict[str, str]:
    """Return the new name of each column that keeps its values, by its old name."""
    renamed = {_column(match["old"]): _column(match["new"]) for match in top_level_matches(_RENAMED_COLUMN, clauses)}
    # A column may be dropped and added again in one statement, which the catalog does not show.
    dropped = {_column(match["name"]) for match in top_level_matches(_DROPPED_COLUMN, clauses)}
    names = {name: renamed.get(name, name) for name in before.columns if name not in dropped}
    return {old: new for old, new in names.items() if new in after.columns}


def added_columns(before: TableLayout, after: TableLayout, clauses: str) -> list[Column]:
    """List the columns that a change adds."""
    kept = kept_columns(before, after, clauses).values()
    return [column for name, column in after.columns.items() if name not in kept]


def _column(name: str) -> str:
    return names_in(name)[0].lower()


def has_volatile_default(scratch: Server, table: SchemaObject, column: Column) -> bool:
    """Tell whether each member would compute a different default for a column, as it does for UUID().

    The server decides: it accepts only a deterministic expression for a stored generated column.
    """
    if column.default is None or re.fullmatch(rf"NULL|[-+.e\d]+|({STRING})+", column.default):
        return False
    expression = substitute(_START_TIME, "20000101", column.default)
    names = ", ".join(quote(other.name) for other in columns_of(scratch, table).values())
    columns = f"SELECT {names} FROM {table.quoted}"  # noqa: S608
    # A UNION copies the types without the defaults. The server cannot copy a TEXT default that contains an emoji.
    scratch.rows(f"CREATE OR REPLACE TEMPORARY TABLE mysql.probe {columns} UNION ALL {columns}")
    try:
        scratch.rows(f"ALTER TABLE mysql.probe ADD swarmbook_probe {column.type} AS ({expression}) STORED")
    except SqlFailed:
        return True
    return False
