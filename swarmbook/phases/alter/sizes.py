"""The amount of data that a statement may read."""

from __future__ import annotations

from collections.abc import Callable

from swarmbook.components.sql.dependencies import Catalog
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.server import Server
from swarmbook.phases.alter.script import ScriptStatement

_STATISTICS_QUERY = (
    "SELECT DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"
)
_FILES_QUERY = """SELECT SUM(FILE_SIZE) FROM information_schema.INNODB_SYS_TABLESPACES
WHERE BINARY SUBSTRING_INDEX(NAME, '#', 1) = CONCAT(BINARY CONVERT(%s USING filename), '/', BINARY CONVERT(%s USING filename))"""


def table_size(server: Server, table: SchemaObject) -> int:
    """Return a table's size in bytes. Its files count too, because the statistics can be far too low after a load."""
    return max(int(server.value(query, table.database, table.name) or 0) for query in (_STATISTICS_QUERY, _FILES_QUERY))


def involved_size(server: Server, item: ScriptStatement, size_of: Callable[[SchemaObject], int]) -> int:
    """Add up the tables that a statement names, and those that it may read through views and functions."""
    # A partition can be exchanged with another table, whose rows the server then checks.
    if item.change and not item.statement.has_word("PARTITION"):
        return size_of(item.change.table)
    catalog = Catalog(server)
    named = catalog.named_in([item.statement.text])
    indirect = catalog.with_dependencies(other for other in named if other.kind != "TABLE")
    return sum(size_of(table) for table in {*named, *indirect} if table.kind == "TABLE")
