"""Find the last point at which a dropped table or database existed."""

import re
import sys
from collections.abc import Iterable, Iterator

from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.components.backup import choice
from swarmbook.components.backup.binlog import Statement
from swarmbook.components.backup.finding import ArchivedStatement, dropped_by, find_statements, segments_in
from swarmbook.components.backup.locations import Locations
from swarmbook.components.galera.agents import serving_writer_with_status
from swarmbook.components.galera.root_session import select_as_root
from swarmbook.model.pitr import format_time
from swarmbook.params import Params
from swarmbook.phases.restore.table_return import TEMPORARY_PREFIX

_EXISTS_QUERY = (
    "SELECT 1 AS found FROM information_schema.tables WHERE BINARY CONCAT(table_schema, '.', table_name) = %s "
    "UNION SELECT 1 FROM information_schema.schemata WHERE BINARY schema_name = %s"
)
_REMOVES_DATABASE = re.compile(r"\b(DROP|REPLACE)\s+(DATABASE|SCHEMA)\b", re.I)
#: A failed `CREATE OR REPLACE` is logged as a `DROP`.
_REMOVES_TABLE = re.compile(r"\b(DROP\s+(TABLE|SEQUENCE)|RENAME|CONVERT\s+TABLE)\b", re.I)


def is_in_place(params: Params) -> bool:
    """Tell whether ``restore_only`` is restored into its own database."""
    return bool(params.restore_into) and f"{params.restore_only}.".startswith(f"{params.restore_into}.")


def object_exists(book: Book) -> bool:
    """Tell whether the cluster has the table, view or database that ``restore_only`` names."""
    node, agent = serving_writer_with_status(book)
    return bool(select_as_root(book.fleet[node], agent.container, _EXISTS_QUERY, [book.params.restore_only] * 2))


def is_dropped(book: Book) -> bool:
    """Tell whether the object is restored as it last existed. A dropped database may have been created again."""
    params = book.params
    if params.restores_another_cluster():
        return False
    return params.restore_only == params.restore_into or not object_exists(book)


def may_remove(statement: Statement, name: str) -> bool:
    """Tell whether a statement may have removed an object. Only a restore to the point before it can confirm that.

    Args:
        name: ``DATABASE`` or ``DATABASE.TABLE``. Both parts may contain dots.
    """
    text = statement.text

    def mentions(word: str) -> bool:
        return re.search(rf"(?<![\w$-]){re.escape(word)}(?![\w$]|-\w)", text, re.I) is not None

    parts = name.split(".")
    for count in range(1, len(parts) + 1):
        database = ".".join(parts[:count])
        table = ".".join(parts[count:])
        if _REMOVES_DATABASE.search(text) and mentions(database):
            return True
        names_table = table and mentions(table) and (statement.database == database or mentions(database))
        if names_table and _REMOVES_TABLE.search(text):
            return True
    return False


def removals(locations: Locations, owner: str, name: str) -> Iterator[ArchivedStatement]:
    """Yield the statements that may have removed an object, newest first. See :func:`unambiguous_removals`."""
    histories = {coverage.base.history for coverage in choice.current_coverages(locations.listings, owner).values()}
    segments = {
        segment: restic for segment, restic in segments_in(locations, owner).items() if segment.history in histories
    }

    def is_relevant(statement: Statement) -> bool:
        return may_remove(statement, name) or _drops_table_of(dropped_by(statement), name)

    return unambiguous_removals(find_statements(segments, is_relevant, sys.maxsize), name)


def unambiguous_removals(statements: Iterable[ArchivedStatement], name: str) -> Iterator[ArchivedStatement]:
    """Yield the statements, which come newest first, up to one that drops a single table of the database ``name``.

    Raises:
        UsageError: That statement is reached. An earlier ``DROP DATABASE`` would give the table's outdated rows.
    """
    for statement in statements:
        if _drops_table_of(statement.dropped, name):
            raise UsageError(
                f"tables of {name} were dropped one by one, so the point to restore is unclear; nothing was changed",
                seen=f"{format_time(statement.started)}: {statement.statement}",
                next="name one table with --only; or repeat the restore with --to and the point before the first drop, "
                "which this command lists: swarmbook find-statement PARAMS DROP",
            )
        yield statement


def _drops_table_of(dropped: Iterable[tuple[str, str]], name: str) -> bool:
    return any(database == name and table and not table.startswith(TEMPORARY_PREFIX) for database, table in dropped)
