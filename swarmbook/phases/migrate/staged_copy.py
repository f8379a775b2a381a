"""Copy the result of a file from the temporary server into the cluster, and compare the two."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import chain

from swarmbook.components.sql.schema import KINDS
from swarmbook.components.sql.statements import Statement
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.copy import copy_statements, sequence_differences
from swarmbook.phases.migrate.load import LoadStatement, adapted, load
from swarmbook.phases.migrate.objects import Definitions, creation_statements
from swarmbook.phases.migrate.rehearsal import Rehearsal, rehearse, replaced_by
from swarmbook.phases.migrate.staging import ImportFile, Staged
from swarmbook.phases.migrate.suspended_triggers import triggers_suspended

_SIZE_QUERY = "SELECT SUM(FILE_SIZE) FROM information_schema.INNODB_SYS_TABLESPACES WHERE NAME LIKE '%/%'"


def _created(staged: Staged) -> Definitions:
    return {item: staged.definitions[item] for item in staged.result.created}


def staged_size(staged: Staged) -> int:
    """Return the bytes of the temporary server's tables."""
    return int(staged.server.value(_SIZE_QUERY) or 0)


def rehearse_staged(target: Target, file: ImportFile, staged: Staged) -> Rehearsal:
    """Try the result's definitions as the cluster will receive them."""
    result = staged.result
    statements = creation_statements(staged.server, result.databases, _created(staged), KINDS)
    dropped = replaced_by(target, [*file.dropped, *result.removed, *result.created])
    rehearsal = rehearse(target, list(statements), result.databases, dropped)
    return replace(rehearsal, written=result.filled)


def _counters(staged: Staged) -> Iterator[LoadStatement]:
    for table in staged.result.filled:
        if counter := re.search(r"^\) .*? (AUTO_INCREMENT=\d+)", staged.definitions[table].sql, re.M):
            yield LoadStatement("", Statement.of(f"ALTER TABLE {table.quoted} {counter[1]}"), str(table))


def copy_staged(target: Target, staged: Staged, drop_replaced: Callable[[], None]) -> None:
    """Copy the result, and compare all its rows.

    Args:
        drop_replaced: Removes what the result replaces.

    Raises:
        WorldError: The copy failed, or the cluster's rows differ.
    """
    server = staged.server
    result = staged.result
    created = _created(staged)
    tables = [(server, table) for table in result.tables]
    size = staged_size(staged)
    with server.connection.in_bulk("read the rows and their checksums from the temporary server"):
        expected = checksums(tables)
        with triggers_suspended(target, result.suspended):
            drop_replaced()
            statements = chain(copy_statements(server, result.databases, created, tables), _counters(staged))
            load(target, adapted(target, statements), size)
        different = row_differences(expected, target) + sequence_differences(server, target, created)
        require_no_differences(different, "stop all writes to these tables, and repeat the command")
        # Events come last, because they can change rows.
        if any(item.kind == "EVENT" for item in created):
            load(target, adapted(target, creation_statements(server, result.databases, created, ["EVENT"])), size=0)
