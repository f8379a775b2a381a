"""Compare the rows of a table with those of its copy, and their order between members."""

from __future__ import annotations

from swarmbook.components.galera.digest_sql import sum_of_row_hashes
from swarmbook.components.sql.schema import Column, SchemaObject, columns_of, exact_value
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.table_change import table_layout
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.safety import listed_values


def _same_value(old: Column, new: Column) -> str:
    """Build the condition that a column has the same value in the original, ``o``, and in the copy, ``c``."""
    original = f"o.{quote(old.name)}"
    copied = f"c.{quote(new.name)}"
    if old.type.startswith("set(") and old.type != new.type:
        # A SET prints its values in the order of its definition.
        same_values = [
            f"(FIND_IN_SET({value}, {original}) > 0) <=> (FIND_IN_SET({value}, {copied}) > 0)"
            for value in listed_values(new)
        ]
        return " AND ".join(same_values)
    if old.collation != new.collation:
        return f"BINARY CONVERT({original} USING utf8mb4) <=> BINARY CONVERT({copied} USING utf8mb4)"
    if old.collation:
        return f"BINARY {original} <=> BINARY {copied}"
    return f"{original} <=> {copied}"


def row_differences(server: Server, original: SchemaObject, copy: SchemaObject) -> list[str]:
    """Compare every row of a copy with the original, and describe the differences.

    The triggers change both tables in one transaction, so the tables are equal in any snapshot, even under writes.
    """
    layout = table_layout(server, original)
    keys = [quote(layout.columns[name].name) for name, _ in layout.unique_keys["PRIMARY"]]
    conditions = {
        new.name: _same_value(layout.columns[name], new)
        for name, new in columns_of(server, copy).items()
        if name in layout.columns and not new.expression
    }
    sums = ", ".join(f"SUM({condition})" for condition in conditions.values())
    same_key = " AND ".join(f"o.{key} = c.{key}" for key in keys)
    server.rows("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    server.rows("SET SESSION sql_big_selects = 1")
    server.rows("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
    original_rows = server.value(f"SELECT COUNT(*) FROM {original.quoted}")  # noqa: S608 - quoted
    copied_rows = server.value(f"SELECT COUNT(*) FROM {copy.quoted}")  # noqa: S608 - quoted
    query = f"SELECT COUNT(*), {sums} FROM {original.quoted} o STRAIGHT_JOIN {copy.quoted} c ON {same_key}"  # noqa: S608
    matched_rows, *equal_rows = server.rows(query)[0]
    server.rows("COMMIT")

    differences = []
    if matched_rows != original_rows:
        differences.append(f"rows missing from the copy: {original_rows - matched_rows}")
    if matched_rows != copied_rows:
        differences.append(f"rows only in the copy: {copied_rows - matched_rows}")
    for name, equal in zip(conditions, equal_rows):
        if matched_rows and equal != matched_rows:
            differences.append(f"rows that differ in the column {name}: {matched_rows - equal}")
    return differences


def has_same_row_order(target: Target, table: SchemaObject) -> bool:
    """Tell whether all members store a table's rows in the same order. Only a primary key guarantees that."""
    stored = [column for column in columns_of(target.server, table).values() if not column.expression]
    checksum = sum_of_row_hashes(["ROWNUM()", *map(exact_value, stored)])
    query = f"SELECT {checksum} FROM {table.quoted} USE INDEX ()"  # noqa: S608 - quoted
    checksums = set()
    for node in target.agents:
        with target.connect(node) as member:
            checksums.add(member.value(query))
    return len(checksums) == 1
