"""The two ways to import a file: through the stock client on a temporary server, or directly."""

import contextlib
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.components.sql.definitions import EVENT_STATUS
from swarmbook.components.sql.rewrite import with_disabled_event
from swarmbook.components.sql.schema import KINDS, SchemaObject, definitions_of
from swarmbook.components.sql.skipped import Skipped
from swarmbook.components.sql.statements import DEFINER, Statement
from swarmbook.components.sql.target import Target, required_space
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.copy import copy_statements, sequence_differences
from swarmbook.phases.migrate.direct_sql import direct_statements, with_transactions
from swarmbook.phases.migrate.dump import EDIT_FILE
from swarmbook.phases.migrate.dump_file import invalid_dump_error
from swarmbook.phases.migrate.load import LoadStatement, adapted, load
from swarmbook.phases.migrate.objects import Definitions, creation_statements
from swarmbook.phases.migrate.rehearsal import Rehearsal, rehearse, replaced_by
from swarmbook.phases.migrate.staging import ImportFile, NeedsDirectLoad, Staged, StagedResult, data_warnings, stage
from swarmbook.phases.migrate.stock_client import UNCOMMITTED_END
from swarmbook.phases.migrate.suspended_triggers import triggers_suspended
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe, number

_DOCKER_FREE_SPACE = Probe(
    sh('df --output=avail -B1 "$(docker info -f {{.DockerRootDir}})" | tail -n 1 | as free'),
    lambda facts: number("".join(facts["free"]).strip()),
)
#: With indexes and partly filled pages, tables can take this many times the size of their dump.
_TABLE_BYTES_PER_FILE_BYTE = 3
#: Galera rejects a transaction whose rows exceed 2 GiB, and rows can be larger than their SQL.
_MAX_TRANSACTION_BYTES = 1 << 30
_SIZE_QUERY = "SELECT SUM(FILE_SIZE) FROM information_schema.INNODB_SYS_TABLESPACES WHERE NAME LIKE '%/%'"


def _created(staged: Staged) -> Definitions:
    return {item: staged.definitions[item] for item in staged.result.created}


def _staged_size(staged: Staged) -> int:
    """Return the bytes of the temporary server's tables."""
    return int(staged.server.value(_SIZE_QUERY) or 0)


def _rehearse_staged(target: Target, file: ImportFile, staged: Staged) -> Rehearsal:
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


def _with_disabled_events(statements: Iterable[LoadStatement]) -> Iterator[LoadStatement]:
    """Keep the events from running. A file does not show whether its server's event scheduler was on."""
    for entry in statements:
        yield replace(entry, statement=with_disabled_event(entry.statement))


def _copy_staged(target: Target, staged: Staged, drop_replaced: Callable[[], None]) -> None:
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
    size = _staged_size(staged)
    with server.connection.in_bulk("read the rows and their checksums from the temporary server"):
        expected = checksums(tables)
        with triggers_suspended(target, result.suspended):
            drop_replaced()
            statements = chain(copy_statements(server, result.databases, created, tables), _counters(staged))
            load(target, adapted(target, statements), size)
        different = row_differences(expected, target) + sequence_differences(server, target, created)
        require_no_differences(different, "stop all writes to these tables, and repeat the command")
        if any(item.kind == "EVENT" for item in created):
            events = creation_statements(server, result.databases, created, ["EVENT"])
            load(target, adapted(target, _with_disabled_events(events)), size=0)


@dataclass(frozen=True)
class ImportMethod:
    """The way in which a file is imported, and its effects.

    Args:
        databases: The databases that the import needs or changes.
        staged: What the stock client makes of the file; None for a direct load.
        direct_reason: Why the file is loaded directly.
    """

    rehearsal: Rehearsal
    databases: Sequence[str]
    staged: StagedResult | None = None
    direct_reason: str = ""

    @property
    def enabling_statements(self) -> dict[SchemaObject, str]:
        """For each event that the file enables and the import disables, the statement that enables it."""
        statements = {}
        for item, definition in self.rehearsal.created.items():
            status = EVENT_STATUS.search(definition.sql) if item.kind == "EVENT" else None
            if status and status[0] == "ENABLE" and (definer := re.search(DEFINER, definition.sql)):
                # Without the clause, the account that runs the statement would become the definer.
                statements[item] = f"ALTER {definer[0]} EVENT {item.quoted} ENABLE;"
        return statements


def _require_room_for_a_copy(target: Target, size: int) -> None:
    free = target.book.fleet[target.node].ask(_DOCKER_FREE_SPACE, quiet=True)
    # The temporary server and the writer's own tables may share a disk.
    if free < _TABLE_BYTES_PER_FILE_BYTE * size + required_space(size, target.book.params.mariadb_binlog_days):
        raise NeedsDirectLoad(f"Docker's folder on {target.node} has no room for a temporary copy")


def _staged_method(target: Target, file: ImportFile) -> ImportMethod:
    _require_room_for_a_copy(target, file.contents.size)
    with stage(target, file, is_preview=True) as staged:
        target.require_capacity(max(_staged_size(staged), file.contents.size))
        try:
            rehearsal = _rehearse_staged(target, file, staged)
        except UsageError as error:
            if file.contents.outline.unsupported:
                raise
            # A server accepts some definitions only in the order or the form in which the file has them.
            raise NeedsDirectLoad(f"its result cannot be created again: {error.seen or error}") from None
    return ImportMethod(rehearsal, staged.result.databases, staged=staged.result)


def _keeps_transactions(file: ImportFile, rehearsal: Rehearsal) -> bool:
    # An export can have one huge transaction for each table, which protects nothing if the import replaces the table.
    changes_existing_tables = rehearsal.written or set(rehearsal.overwritten) - set(rehearsal.dropped)
    return bool(changes_existing_tables) or not file.contents.origin.exported


def _direct_method(target: Target, file: ImportFile, reason: str) -> ImportMethod:
    contents = file.contents
    if contents.outline.previous_result:
        raise invalid_dump_error(
            file.path,
            f"{contents.outline.previous_result}, which an import supports only on a temporary server; but {reason}",
            "move that statement and the previous one into a procedure, and CALL it with: swarmbook alter PARAMS --file FILE",
        )
    if contents.outline.unsupported:
        raise invalid_dump_error(
            file.path,
            f"{contents.outline.unsupported}, which an import runs only on a temporary server; but {reason}",
            f"to run its statements on the cluster itself: swarmbook alter PARAMS --file {shell_quoted(file.path)}",
        )
    if contents.outline.has_old_history and not target.server.value("SELECT VERSION()").startswith("10."):
        raise invalid_dump_error(
            file.path,
            f"its history marks the current rows with a date in 2038, which only a temporary server converts; but {reason}",
            "dump the tables with mariadb-dump --dump-history --update-history from MariaDB 11.8, and import that file",
        )
    if contents.outline.ends_in_transaction:
        raise invalid_dump_error(file.path, UNCOMMITTED_END, EDIT_FILE)
    target.require_capacity(contents.size)
    rehearsal = rehearse(target, [*file.settings, *contents.outline.statements], contents.databases, file.dropped)
    databases = contents.databases | {item.database for item in (*rehearsal.overwritten, *rehearsal.created)}
    if contents.outline.largest_transaction > _MAX_TRANSACTION_BYTES and _keeps_transactions(file, rehearsal):
        raise invalid_dump_error(
            file.path,
            f"it has a transaction of more than 1 GiB, which is too large for the cluster, and {reason}",
            "remove BEGIN and SET autocommit = 0, so that each statement commits by itself; then repeat the command",
        )
    return ImportMethod(rehearsal, sorted(databases), direct_reason=reason)


def choose_method(target: Target, file: ImportFile) -> ImportMethod:
    """Prefer the stock client on a temporary server, whose result can be compared with the cluster.

    Raises:
        UsageError: The file would fail, or the cluster cannot hold its result.
    """
    try:
        return _staged_method(target, file)
    except NeedsDirectLoad as reason:
        return _direct_method(target, file, str(reason))


def describe_import(method: ImportMethod, skipped: Skipped) -> str:
    """Describe the result of an import for its plan."""
    rehearsal = method.rehearsal
    parts = []
    for kind in KINDS:
        if names := sorted(str(item) for item in rehearsal.created if item.kind == kind):
            parts.append(f"{kind.lower()}: {', '.join(names)}")
    if any(item.kind == "EVENT" for item in rehearsal.created):
        parts.append("the events are imported disabled")
    if rehearsal.written:
        parts.append(f"rows for: {', '.join(map(str, rehearsal.written))}")
    if skipped.parts:
        parts.append(f"skipped: {skipped.describe()}")
    parts.append("all rows are compared" if method.staged else f"rows are not compared, because {method.direct_reason}")
    return "; ".join(parts)


def fill_cluster(target: Target, file: ImportFile, method: ImportMethod, drop_replaced: Callable[[], None]) -> None:
    """Bring a file's result into the cluster.

    Args:
        drop_replaced: Makes the first changes. It is called after everything that can be tried has succeeded.
    """
    if method.staged is None:
        drop_replaced()
        written = definitions_of(target.server, method.rehearsal.written)
        warnings = data_warnings(file.contents, {**method.rehearsal.created, **written})
        statements = file.statements()
        if _keeps_transactions(file, method.rehearsal):
            statements = with_transactions(statements)
        statements = _with_disabled_events(direct_statements(statements))
        load(target, adapted(target, statements), file.contents.size, warnings)
        return
    with contextlib.suppress(NeedsDirectLoad), stage(target, file) as staged:
        if staged.result == method.staged:
            _copy_staged(target, staged, drop_replaced)
            return
    raise UsageError(
        "the file now has another result than in the plan; nothing was changed",
        where=str(file.path),
        next="stop other changes to its tables, and repeat the command",
        code=Code.MIGRATION_REFUSED,
    )
