"""Compare the rows and definitions of the cluster with those of a source."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.galera.comparison import compare_schemas
from swarmbook.components.galera.digest_sql import sum_of_row_hashes
from swarmbook.components.sql.schema import (
    Column,
    Definition,
    SchemaObject,
    definitions_of,
    exact_value,
    objects_of,
    stored_rows,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.source import SESSION

_MAX_LISTED = 20
#: The functions that let a virtual column change without a write, as MariaDB prints them.
_VOLATILE = re.compile(
    r"\b(cur\w+|utc_\w+|sysdate|unix_timestamp|rand\w*|uuid\w*|sys_guid|user|database|connection_id)\(|@"
)


@dataclass(frozen=True)
class Checksum:
    """A table's contents.

    Args:
        rows: The number of rows, and the sum of their hashes.
        values: A weaker checksum of each column, which only serves to name the columns that differ.
    """

    columns: Mapping[str, Column]
    rows: tuple[int, int]
    values: Mapping[str, int]


def _checksum(server: Server, table: SchemaObject, compared: Iterable[str] | None = None) -> Checksum:
    columns, from_clause = stored_rows(server, table)
    if compared is None:
        compared = [name for name, column in columns.items() if not _is_volatile(column)]
    values = {name: exact_value(columns[name]) for name in compared if name in columns}
    if not values:
        return Checksum(columns, (0, 0), {})
    sums = [sum_of_row_hashes(values.values())]
    sums += [f"SUM(CRC32({value}) + 1)" for value in values.values()]
    with doing(server.name, f"reading {table}"):
        count, total, *by_column = server.rows(f"SELECT COUNT(*), {', '.join(sums)} {from_clause}")[0]
    return Checksum(columns, (count, total), dict(zip(values, by_column)))


def _is_volatile(column: Column) -> bool:
    return "virtual" in column.extra and bool(_VOLATILE.search(column.expression))


def checksums(tables: Iterable[tuple[Server, SchemaObject]]) -> dict[SchemaObject, Checksum]:
    """Read each table through its session."""
    return {table: _checksum(server, table) for server, table in tables}


def _attributes(column: Column) -> tuple[object, ...]:
    """Return the attributes that the catalogs of MySQL and MariaDB describe alike."""
    collation = "utf8mb4_bin" if column.type == "json" else column.collation.replace("utf8_", "utf8mb3_")
    flags = [flag in column.extra for flag in ("auto_increment", "invisible", "on update", "stored")]
    return collation, column.nullable, "unsigned" in column.type, flags


def _difference(expected: Checksum, actual: Checksum) -> str:
    if not actual.columns:
        return "is missing"
    if list(expected.columns) != list(actual.columns):
        return "has other columns"
    for name, column in expected.columns.items():
        if _attributes(column) != _attributes(actual.columns[name]):
            return f"has another definition of the column {column.name}"
    if expected.rows == actual.rows:
        return ""
    if expected.rows[0] != actual.rows[0]:
        return f"has {actual.rows[0]} rows on the cluster, and {expected.rows[0]} on the source"
    columns = [name for name in expected.values if expected.values[name] != actual.values[name]]
    return f"has other values in {', '.join(columns) or 'some rows'}"


def row_differences(expected: Mapping[SchemaObject, Checksum], target: Target) -> list[str]:
    """Describe the tables that differ between the source's checksums and the cluster."""
    target.server.rows(SESSION)
    described = []
    for table, checksum in expected.items():
        if difference := _difference(checksum, _checksum(target.server, table, checksum.values)):
            described.append(f"{table} {difference}")
    return described


def cluster_definitions(target: Target, items: Iterable[SchemaObject]) -> dict[SchemaObject, Definition]:
    """Read the definitions of those objects that exist in the cluster."""
    wanted = set(items)
    existing = objects_of(target.server, {item.database for item in wanted})
    return definitions_of(target.server, wanted.intersection(existing))


def member_differences(target: Target) -> list[str]:
    """Describe the definitions that differ between the members."""
    return [f"{check.host}: {check.seen}" for check in compare_schemas(target.book) if not check.ok]


def require_no_differences(differences: Sequence[str], next: str) -> None:
    """Raise WorldError if there is any difference."""
    if differences:
        raise WorldError(
            "the cluster differs from the source; the source was not changed",
            where="cluster",
            seen="\n".join(differences[:_MAX_LISTED]),
            next=next,
            code=Code.COPY_DIFFERS,
        )
