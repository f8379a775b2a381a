"""Find the rows that differ between the copy of a directory and the cluster.

Rows are identified by the hash of all their values, so a table needs no key, and equal rows are counted. The servers
first compare buckets of rows, and send only the rows of the buckets that differ.
"""

import contextlib
import re
from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from swarmbook.agent.system_databases import is_user_database
from swarmbook.components.galera.digest_sql import row_hash
from swarmbook.components.sql.server import RawRow, Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.phases.set_aside.files import Write, findings_file

DIRECTORY_ROWS_FILE = "rows-only-in-directory.sql"
CLUSTER_ROWS_FILE = "rows-only-in-cluster.sql"

_BUCKETS = 16_384
_FILE_HEADER = b"SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO';\n"
_TABLES_QUERY = "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE FROM information_schema.TABLES"
_COLUMNS_QUERY = """SELECT COLUMN_NAME, DATA_TYPE, CHARACTER_SET_NAME FROM information_schema.COLUMNS
  WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND IS_GENERATED = 'NEVER' ORDER BY ORDINAL_POSITION"""
_TYPES_WITHOUT_ROWS = ("VIEW", "SEQUENCE")
_NUMBER_TYPES = ("tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "year")
_OTHER_TEXT_TYPES = ("date", "time", "datetime", "timestamp", "uuid", "inet4", "inet6")
_ESCAPES = {b"\\": b"\\\\", b"'": b"\\'", b"\n": b"\\n", b"\r": b"\\r", b"\0": b"\\0", b"\x1a": b"\\Z"}
_SPECIAL_CHARACTER = re.compile(b"|".join(map(re.escape, _ESCAPES)))

#: A database and a table.
_Table = tuple[str, str]


@dataclass(frozen=True)
class _Column:
    name: str
    data_type: str
    character_set: str | None

    @property
    def expression(self) -> str:
        # A FLOAT prints only six digits.
        return quote(self.name) + (" + 0e0" if self.data_type == "float" else "")

    def literal(self, value: bytes | None) -> bytes:
        if value is None:
            return b"NULL"
        if self.data_type in _NUMBER_TYPES:
            return value
        if self.character_set or self.data_type in _OTHER_TEXT_TYPES:
            return b"'" + _SPECIAL_CHARACTER.sub(lambda match: _ESCAPES[match[0]], value) + b"'"
        return b"x'" + value.hex().encode() + b"'"


@dataclass
class RowFindings:
    """The result of a comparison of rows.

    Args:
        objects: The number of tables, views and sequences that the server lists in the copy.
        compared: The number of tables that were compared.
        only_in_directory: The number of rows by table, for the tables that have such rows.
        only_in_cluster: The same for the cluster.
        failed: The error number for each table that could not be compared.
    """

    objects: int = 0
    compared: int = 0
    only_in_directory: dict[str, int] = field(default_factory=dict)
    only_in_cluster: dict[str, int] = field(default_factory=dict)
    failed: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True)
class _Source:
    """Some columns of a table on one server."""

    server: Server
    table: _Table
    columns: Sequence[_Column]

    @property
    def _hash(self) -> str:
        return row_hash([column.expression for column in self.columns] or ["0"])

    def buckets(self) -> set[tuple[int, int, object]]:
        """Return each bucket's number, row count and sum of hashes."""
        hashes = f"SELECT {self._hash} AS hash FROM {quote(*self.table)}"  # noqa: S608 - quoted
        return set(self.server.rows(f"SELECT hash % {_BUCKETS}, COUNT(*), SUM(hash) FROM ({hashes}) t GROUP BY 1"))  # noqa: S608

    def rows(self, buckets: set[int]) -> Generator[RawRow]:
        """Yield the rows of some buckets, sorted by their hash, which is their first value."""
        values = ", ".join([self._hash, *(column.expression for column in self.columns)])
        condition = f"{self._hash} % {_BUCKETS} IN ({', '.join(map(str, sorted(buckets)))})"
        return self.server.raw_rows(f"SELECT {values} FROM {quote(*self.table)} WHERE {condition} ORDER BY 1")  # noqa: S608


class _Inserts:
    """Writes one table's rows as INSERT statements, and counts them."""

    def __init__(self, source: _Source, write: Write, counts: dict[str, int]) -> None:
        self._columns = source.columns
        self._write = write
        self._counts = counts
        self._name = ".".join(source.table)
        names = ", ".join(quote(column.name) for column in source.columns)
        self._prefix = f"INSERT INTO {quote(*source.table)} ({names}) VALUES (".encode()  # noqa: S608 - quoted

    def add(self, row: RawRow) -> None:
        values = (column.literal(value) for column, value in zip(self._columns, row[1:]))
        self._write(self._prefix + b", ".join(values) + b");\n")
        self._counts[self._name] = self._counts.get(self._name, 0) + 1


def _read_tables(server: Server) -> dict[_Table, str]:
    return {(database, name): kind for database, name, kind in server.rows(_TABLES_QUERY) if is_user_database(database)}


def _read_columns(server: Server, table: _Table) -> list[_Column]:
    # information_schema lists no columns for a table that cannot be opened, and gives only a warning.
    server.rows(f"SELECT 1 FROM {quote(*table)} LIMIT 1")  # noqa: S608 - quoted
    return [_Column(*row) for row in server.rows(_COLUMNS_QUERY, *table)]


def _upgrade_versioned_table(copy: Server, table: _Table) -> None:
    """Rebuild a table of an earlier series, in which MariaDB 11.8 would find no current rows, and give no warning."""
    if any(kind == "error" for _, _, kind, _ in copy.rows(f"CHECK TABLE {quote(*table)} FOR UPGRADE")):
        copy.rows(f"SET STATEMENT system_versioning_alter_history = KEEP FOR ALTER TABLE {quote(*table)} FORCE")


def _merge(first: Iterator[RawRow], second: Iterator[RawRow], only_first: _Inserts, only_second: _Inserts) -> None:
    """Pass on the rows of two sorted streams that the other stream lacks."""

    def hash_of(row: RawRow | None) -> int:
        return 1 << 64 if row is None else int(row[0] or 0)

    left = next(first, None)
    right = next(second, None)
    while left is not None or right is not None:
        difference = hash_of(left) - hash_of(right)
        if left is not None and difference < 0:
            only_first.add(left)
        if right is not None and difference > 0:
            only_second.add(right)
        if difference <= 0:
            left = next(first, None)
        if difference >= 0:
            right = next(second, None)


def _compare_table(copy: _Source, cluster: _Source, only_in_copy: _Inserts, only_in_cluster: _Inserts) -> None:
    buckets = {number for number, _, _ in copy.buckets() ^ cluster.buckets()}
    if buckets:
        with contextlib.closing(copy.rows(buckets)) as first, contextlib.closing(cluster.rows(buckets)) as second:
            _merge(first, second, only_in_copy, only_in_cluster)


def _has_columns(server: Server, table: _Table, columns: Sequence[_Column]) -> bool:
    present = {column.name.lower() for column in _read_columns(server, table)}
    return all(column.name.lower() in present for column in columns)


def _export_table(source: _Source, inserts: _Inserts) -> None:
    with contextlib.closing(source.rows(set(range(_BUCKETS)))) as rows:
        for row in rows:
            inserts.add(row)


def compare_rows(copy: Server, cluster: Server, folder: Path) -> RowFindings:
    """Compare every table of the copy by its own columns, and write the differing rows to files in ``folder``.

    If the cluster lacks the table or one of its columns, all rows are written.
    """
    in_copy = _read_tables(copy)
    in_cluster = {table for table, kind in _read_tables(cluster).items() if kind not in _TYPES_WITHOUT_ROWS}
    findings = RowFindings(objects=len(in_copy))
    with (
        findings_file(folder / DIRECTORY_ROWS_FILE, _FILE_HEADER) as write_directory_row,
        findings_file(folder / CLUSTER_ROWS_FILE, _FILE_HEADER) as write_cluster_row,
    ):
        for table in sorted(table for table, kind in in_copy.items() if kind not in _TYPES_WITHOUT_ROWS):
            try:
                if in_copy[table] == "SYSTEM VERSIONED":
                    _upgrade_versioned_table(copy, table)
                source = _Source(copy, table, _read_columns(copy, table))
                only_in_directory = _Inserts(source, write_directory_row, findings.only_in_directory)
                if table in in_cluster and _has_columns(cluster, table, source.columns):
                    only_in_cluster = _Inserts(source, write_cluster_row, findings.only_in_cluster)
                    _compare_table(source, _Source(cluster, table, source.columns), only_in_directory, only_in_cluster)
                else:
                    _export_table(source, only_in_directory)
                findings.compared += 1
            except SqlFailed as error:
                if not (copy.connection.open and cluster.connection.open):
                    raise
                findings.failed[".".join(table)] = error.number
    return findings
