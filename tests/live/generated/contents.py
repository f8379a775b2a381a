"""Read the definitions and all values of a database, and compare them in Python."""

import difflib
import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field

from .servers import quote
from .tables import HIGH_COUNTER

_COLUMNS = """SELECT TABLE_NAME, COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA = %s ORDER BY ORDINAL_POSITION"""
_TRIGGERS = """SELECT EVENT_OBJECT_TABLE, TRIGGER_NAME, ACTION_TIMING, EVENT_MANIPULATION, ACTION_STATEMENT, SQL_MODE,
COLLATION_CONNECTION FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s ORDER BY TRIGGER_NAME"""
_COLLATION = "SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = %s"
#: The key under which the database's own definition is listed among its tables.
DATABASE = "(database)"


@dataclass
class Contents:
    """The lines of a table's definition, and its rows."""

    definition: list
    columns: list = field(default_factory=list)
    rows: list = field(default_factory=list)


def read_database(server, database, *, triggers=True):
    """Return the contents of each table, by name."""
    server.rows("SET STATEMENT wsrep_sync_wait = 1 FOR SELECT COUNT(*) FROM mysql.db")
    types = defaultdict(dict)
    for table, column, data_type in server.rows(_COLUMNS, database):
        types[table][column] = data_type
    tables = {DATABASE: Contents([collation for (collation,) in server.rows(_COLLATION, database)])}
    for table, columns in types.items():
        values = ", ".join(exact_value(quote(column), data_type) for column, data_type in columns.items())
        rows = server.rows(f"SELECT {values} FROM {quote(database)}.{quote(table)}")
        tables[table] = Contents(_definition(server, database, table), list(columns), rows)
    if triggers:
        for table, *trigger in server.rows(_TRIGGERS, database):
            tables[table].definition.append(f"trigger {trigger}")
    return tables


def exact_value(column, data_type):
    if data_type == "float":
        return f"CAST({column} AS DOUBLE)"
    if data_type == "enum":  # The number tells an invalid value from an empty label.
        return f"CONCAT({column} + 0, ':', HEX(CAST({column} AS BINARY)))"
    return f"CAST({column} AS BINARY)"


def _definition(server, database, table):
    # The default of a binary column need not be valid UTF-8.
    text = server.raw_rows(f"SHOW CREATE TABLE {quote(database)}.{quote(table)}")[0][1].decode(
        errors="backslashreplace"
    )
    # Counters differ a little between healthy members. A counter that was raised must stay raised.
    text = re.sub(
        r" AUTO_INCREMENT=(\d+)", lambda match: " HIGH_COUNTER" if int(match[1]) >= HIGH_COUNTER else "", text
    )
    return [line.strip(" ,") for line in text.replace(f"{quote(database)}.", "").split("\n")]


def differences(expected, actual, random_columns=frozenset()):
    """Yield the name of each table that differs, and a description of the difference."""
    for name in sorted(expected.keys() | actual.keys()):
        if name not in actual:
            yield name, "missing"
        elif name not in expected:
            yield name, "unexpected"
        elif difference := _table_difference(expected[name], actual[name], random_columns):
            yield name, difference


def _table_difference(expected, actual, random_columns):
    parts = []
    if expected.columns == actual.columns:
        parts.append(_row_difference(expected, actual, random_columns))
    if expected.definition != actual.definition:
        lines = difflib.ndiff(expected.definition, actual.definition)
        parts.append("definition: " + " ".join(line for line in lines if line[0] in "+-"))
    return "; ".join(filter(None, parts))


def _comparable_rows(table, random_columns):
    """Reduce each random value to whether the column has been filled."""
    return [
        tuple(_is_filled(value) if column in random_columns else value for column, value in zip(table.columns, row))
        for row in table.rows
    ]


def _is_filled(value):
    return bool(value and value.strip(b"\0 0-:."))


def _row_difference(expected, actual, random_columns):
    expected_rows = _comparable_rows(expected, random_columns)
    actual_rows = _comparable_rows(actual, random_columns)
    if Counter(expected_rows) == Counter(actual_rows):
        return ""
    if len(expected_rows) != len(actual_rows):
        return f"{len(actual_rows)} rows instead of {len(expected_rows)}"
    for column, expected_values, actual_values in zip(expected.columns, zip(*expected_rows), zip(*actual_rows)):
        if missing := list(Counter(expected_values) - Counter(actual_values)):
            extra = list(Counter(actual_values) - Counter(expected_values))
            return f"column {quote(column)} has {extra[:3]} instead of {missing[:3]}"
    return "the same values are in different rows"
