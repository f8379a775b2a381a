"""Run one statement by its method, and record its progress in the journal."""

import contextlib
import time
from dataclasses import astuple, replace
from typing import Any

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.components.galera.digest_sql import sum_of_row_hashes
from swarmbook.components.sql.definitions import foreign_keys, table_difference
from swarmbook.components.sql.dependencies import child_tables_by_parent, triggers_of
from swarmbook.components.sql.schema import Column, SchemaObject, columns_of, definition_of, exact_value, has_rows
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.table_change import table_layout
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.analysis import Analysis
from swarmbook.phases.alter.copy import TableCopy
from swarmbook.phases.alter.index import IndexBuild, build_indexes
from swarmbook.phases.alter.methods import COPY, ONLINE_INDEX, VOLATILE_ADVICE
from swarmbook.phases.alter.progress import identity_fields
from swarmbook.phases.alter.safety import listed_values
from swarmbook.phases.alter.script import current_fingerprint
from swarmbook.phases.alter.session import session_fields
from swarmbook.phases.alter.toolkit import fill_copy

#: The server's errors for an ALGORITHM or LOCK option that a table does not support.
_UNSUPPORTED_ALGORITHM = (1845, 1846)
#: Without this comment, the members refuse a change that depends on the order of the rows: see ddl_refusals.h.
ORDER_IS_COMPARED = "/* the order of the rows is compared */"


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


def _row_differences(server: Server, original: SchemaObject, copy: SchemaObject) -> list[str]:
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


def _has_same_row_order(target: Target, table: SchemaObject) -> bool:
    """Tell whether all members store a table's rows in the same order. Only a primary key guarantees that."""
    stored = [column for column in columns_of(target.server, table).values() if not column.expression]
    checksum = sum_of_row_hashes(["ROWNUM()", *map(exact_value, stored)])
    query = f"SELECT {checksum} FROM {table.quoted} USE INDEX ()"  # noqa: S608 - quoted
    checksums = set()
    for node in target.agents:
        with target.connect(node) as member:
            checksums.add(member.value(query))
    return len(checksums) == 1


class MethodRejected(Exception):
    """The cluster's table does not support the algorithm that the temporary server chose. The table is unchanged."""


def _stopped_error(table: SchemaObject, reason: str, code: Code) -> WorldError:
    return WorldError(
        "the table was not changed",
        where=str(table),
        seen=f"{table} was left unchanged: {reason}",
        next="remove the cause, and repeat the command" if code is Code.ALTER_REFUSED else "repeat the command",
        code=code,
    )


def finish_copy(target: Target, id: str) -> None:
    """Record whether a copy was swapped in, and then remove its leftovers, which are the evidence for that."""
    target.server.reset_session()
    entry = target.journal()[id]
    copy = TableCopy.from_entry(entry)
    if entry.pop("swapping", False):
        entry["done"] = copy.is_swapped(target.server)
        target.write_journal_entry(id, **entry)
    copy.clean_up(target.server)
    target.write_journal_entry(id, **entry | {"copying": None})


def _require_equal_copy(target: Target, copy: TableCopy, original: str) -> None:
    server = target.server
    with doing(target.node, f"comparing {copy.table} with its copy"):
        differences = _row_differences(server, copy.table, copy.new)
    if part := table_difference(original, definition_of(server, copy.table).sql):
        differences.append(f"another session has changed {part}")
    triggers = [trigger.name.startswith("pt_osc_") for trigger in triggers_of(server, copy.table)]
    if triggers != [True, True, True] or copy.table in child_tables_by_parent(server):
        differences.append("another session has changed its triggers, or added a foreign key that refers to it")
    if differences:
        raise _stopped_error(copy.table, "; ".join(differences), Code.COPY_DIFFERS)


def _run_on_copy(
    target: Target, session: Server, analysis: Analysis, table: SchemaObject, entry: dict[str, Any]
) -> None:
    item = analysis.item
    server = target.server
    time_zone = session.value("SELECT CAST(@@time_zone AS BINARY)").decode()
    server.reset_session()
    original = definition_of(server, table).sql
    copy = TableCopy(table, tuple(foreign_keys(original)))
    # An earlier statement may have created such a table, which the cleanup would drop.
    if leftovers := copy.leftovers(server):
        raise _stopped_error(table, f"its copy needs the name {leftovers[0]}", Code.ALTER_REFUSED)
    target.write_journal_entry(item.id, **entry, **copy.entry)
    try:
        copy.create(server, session, item)
        if part := table_difference(analysis.expected_table, copy.new_definition(server)):
            raise _stopped_error(table, f"its copy differs from the expected definition in {part}", Code.COPY_DIFFERS)
        fill_copy(target, copy, time_zone)
        _require_equal_copy(target, copy, original)
        target.write_journal_entry(item.id, **entry, **copy.entry, swapping=True)
        copy.swap(server)
    except BaseException:
        # Ignore a failed cleanup, for example if the writer has died. The next run removes the leftovers.
        with contextlib.suppress(SwarmbookError):
            server.rows("ROLLBACK")
            finish_copy(target, item.id)
        raise
    finish_copy(target, item.id)


def _require_same_result_on_members(target: Target, analysis: Analysis, table: SchemaObject) -> None:
    if analysis.volatile_columns and has_rows(target.server, table):
        reason = f"each member would give {analysis.volatile_columns[0]} different values; {VOLATILE_ADVICE}"
        raise _stopped_error(table, reason, Code.ALTER_REFUSED)
    if analysis.depends_on_row_order and not _has_same_row_order(target, table):
        reason = (
            "the result depends on the order of its rows, which differs between the members; "
            "stop its writes, and first sort it by all columns with ALTER TABLE ... ORDER BY"
        )
        raise _stopped_error(table, reason, Code.ALTER_REFUSED)


def _run_in_session(target: Target, session: Server, analysis: Analysis) -> None:
    item = analysis.item
    # The members also ask for the comment if a statement only repeats a column's AUTO_INCREMENT.
    if item.change and (analysis.depends_on_row_order or item.statement.has_word("AUTO_INCREMENT")):
        item = replace(item, change=replace(item.change, clauses=f"{ORDER_IS_COMPARED} {item.change.clauses}"))
    with doing(target.node, f"statement {item.number}"):
        item.run(session, analysis.options)


def _run_directly(target: Target, session: Server, analysis: Analysis, entry: dict[str, Any]) -> None:
    item = analysis.item
    if item.change:
        _require_same_result_on_members(target, analysis, item.change.table)
    target.write_journal_entry(item.id, **entry)
    if item.statement.changes_rows or item.in_transaction:
        # Use one transaction, so that a row change and its journal entry commit together.
        session.rows("START TRANSACTION")
    _run_in_session(target, session, analysis)


def _run_by_method(target: Target, session: Server, analysis: Analysis, method: str, entry: dict[str, Any]) -> None:
    item = analysis.item
    if item.change and analysis.is_provisional and current_fingerprint(target.server, [item]) != analysis.before:
        reason = "an earlier CALL or EXECUTE had another effect than in the temporary server, so it needs a new plan"
        raise _stopped_error(item.change.table, reason, Code.ALTER_REFUSED)
    if item.change and method == COPY:
        _run_on_copy(target, session, analysis, item.change.table, entry)
    elif item.change and method == ONLINE_INDEX:
        build = IndexBuild(item.change.table, analysis.indexes)
        target.write_journal_entry(item.id, **entry, **build.entry)
        build_indexes(target, build)
    else:
        _run_directly(target, session, analysis, entry)


def run_statement(
    target: Target, session: Server, analysis: Analysis, method: str, replacement: int, *, continues_transaction: bool
) -> None:
    """Run a statement without committing it. After an interruption, its entry in the journal tells the next run what is left.

    Args:
        session: The script's session on the writer.
        replacement: The number of the journal's latest replacement of tables.
        continues_transaction: The previous statement is uncommitted. After a failure, the journal then shows only that
            the transaction's first statement has started.

    Raises:
        MethodRejected: The statement needs a new plan, and the journal has recorded that for later runs.
    """
    item = analysis.item
    started = time.monotonic()
    entry: dict[str, Any] = {
        "method": method,
        "before": analysis.before,
        "after": analysis.after,
        "changed": sorted(map(astuple, analysis.changed)),
        "replacement": replacement,
        "needs_rebuild": analysis.needs_rebuild,
        **identity_fields(target.book, item),
        **session_fields(session),
        "done": False,
    }
    try:
        if continues_transaction:
            _run_in_session(target, session, analysis)
        else:
            _run_by_method(target, session, analysis, method, entry)
    except SqlFailed as error:
        if error.number not in _UNSUPPORTED_ALGORITHM or not (analysis.options or method == ONLINE_INDEX):
            raise
        recorded = target.journal()[item.id]
        target.write_journal_entry(item.id, **recorded | {"needs_rebuild": True})
        # Another method would fail on a member that already has the index.
        if recorded.get("indexes") and IndexBuild.from_entry(recorded).has_started(target):
            raise
        raise MethodRejected from None
    entry["method"] = f"{method}, {time.monotonic() - started:.1f} s"
    entry["after"] = current_fingerprint(target.server, [item])
    entry["needs_rebuild"] = False
    entry["done"] = True
    entry |= session_fields(session)
    replace(target, server=session).write_journal_entry(item.id, **entry)
