"""The amount of data that a statement may read."""

from collections.abc import Callable, Mapping

from swarmbook.components.sql.dependencies import Catalog
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.scratch import Scratch
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.phases.alter.script import ScriptStatement, reads_session

_STATISTICS_QUERY = (
    "SELECT DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"
)
_ROWS_QUERY = "SELECT TABLE_ROWS FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"
_FILES_QUERY = """SELECT NAME, SPACE, FILE_SIZE FROM information_schema.INNODB_SYS_TABLESPACES
WHERE BINARY SUBSTRING_INDEX(NAME, '#', 1) = CONCAT(BINARY CONVERT(%s USING filename), '/', BINARY CONVERT(%s USING filename))"""
#: The join types of EXPLAIN that read only a part of an index.
_INDEX_LOOKUPS = ("const", "ref", "ref_or_null", "range", "index_merge")


def _file_sizes(server: Server, table: SchemaObject) -> dict[str, int]:
    return {name: int(size or 0) for name, _, size in server.rows(_FILES_QUERY, table.database, table.name)}


def table_size(server: Server, table: SchemaObject) -> int:
    """Return a table's size in bytes. Its files count too, because the statistics can be far too low after a load."""
    estimate = int(server.value(_STATISTICS_QUERY, table.database, table.name) or 0)
    return max(estimate, sum(_file_sizes(server, table).values()))


def involved_size(server: Server, item: ScriptStatement, size_of: Callable[[SchemaObject], int]) -> int:
    """Add up the tables that a statement names, and those that it may read through views and functions.

    CALL and EXECUTE may use every object of their default database.
    """
    # A partition can be exchanged with another table, whose rows the server then checks.
    if item.change and not item.statement.has_word("PARTITION"):
        return size_of(item.change.table)
    catalog = Catalog(server)
    named = catalog.used_by(item.statement.text, item.database)
    if item.has_unknown_effect:
        named.update(other for other in catalog.objects if other.database == item.database)
    indirect = catalog.with_dependencies(other for other in named if other.kind != "TABLE")
    return sum(size_of(table) for table in {*named, *indirect} if table.kind == "TABLE")


def tablespace_ids(server: Server, table: SchemaObject) -> dict[str, int]:
    """Return the ID of each file of a table. A partition has its own file, which gets a new ID when it is rebuilt."""
    return {name: space for name, space, _ in server.rows(_FILES_QUERY, table.database, table.name)}


def rebuilt_partitions_size(
    cluster: Server, table: SchemaObject, before: Mapping[str, int], after: Mapping[str, int]
) -> int | None:
    """Return the size of the partitions that a statement copies; None unless it changes only some partitions.

    Args:
        before: The table's :func:`tablespace_ids` in the temporary server before the statement.
        after: The same after the statement.
    """
    removed = [name for name, space in before.items() if space not in after.values()]
    if before == after or len(removed) == len(before):
        return None
    if set(after.values()) <= set(before.values()):
        return 0
    sizes = _file_sizes(cluster, table)
    return sum(sizes[name] for name in removed) if all(name in sizes for name in removed) else None


def _looked_up_rows(scratch: Scratch, item: ScriptStatement) -> int | None:
    cluster = scratch.cluster
    try:
        cluster.rows("SET sql_mode = %s, time_zone = %s", *scratch.limited.rows("SELECT @@sql_mode, @@time_zone")[0])
        cluster.rows(f"USE {quote(item.database or 'information_schema')}")
        steps = cluster.rows(f"EXPLAIN {item.statement.text}")
    except SqlFailed:  # For example, an earlier statement adds a column that this statement uses.
        return None
    finally:
        cluster.reset_session()
    _, _, _, join_type, _, _, _, _, rows, _ = steps[0]
    return int(rows) if len(steps) == 1 and join_type in _INDEX_LOOKUPS else None


def looked_up_size(scratch: Scratch, item: ScriptStatement, sizes: Mapping[SchemaObject, int]) -> int | None:
    """Estimate the bytes that a row change reads from these tables; None unless EXPLAIN shows one index lookup."""
    # These values are not known before the earlier statements have run.
    if reads_session(item.statement):
        return None
    rows = _looked_up_rows(scratch, item)
    if rows is None:
        return None
    total = 0
    for table, size in sizes.items():
        table_rows = scratch.cluster.value(_ROWS_QUERY, table.database, table.name) or 1
        total += min(size, size * rows // table_rows)
    return total
