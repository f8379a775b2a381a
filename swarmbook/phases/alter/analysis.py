"""Run a schema change on empty tables in a temporary server, to learn what each statement does."""

import contextlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.components.sql.definitions import plain_indexes, table_lines
from swarmbook.components.sql.dependencies import (
    Catalog,
    child_tables_by_parent,
    triggers_of,
    with_cascades,
)
from swarmbook.components.sql.schema import Definition, SchemaObject, has_rows
from swarmbook.components.sql.scratch import Scratch, scratch_server
from swarmbook.components.sql.server import SqlFailed
from swarmbook.components.sql.statements import Statement
from swarmbook.components.sql.table_change import (
    TableChange,
    TableLayout,
    added_columns,
    has_volatile_default,
    table_layout,
)
from swarmbook.components.sql.target import Target
from swarmbook.components.sql.transactions import previous_result_in
from swarmbook.phases.alter.copy import obstacle_to_renaming_keys
from swarmbook.phases.alter.index import ONLINE_OPTIONS
from swarmbook.phases.alter.progress import PendingWork
from swarmbook.phases.alter.safety import losses, obstacle_to_copy
from swarmbook.phases.alter.script import (
    ScriptStatement,
    by_transaction,
    definitions_named_by,
    errors_without_values,
    fingerprint,
    refusal_error,
)
from swarmbook.phases.alter.session import replay, run_session_statement, start_session
from swarmbook.phases.alter.sizes import (
    involved_size,
    looked_up_size,
    rebuilt_partitions_size,
    table_size,
    tablespace_ids,
)

_INSTANT_OPTIONS = "ALGORITHM=INSTANT"
#: The options that are tried for a table change, fastest first.
_FAST_OPTIONS = (_INSTANT_OPTIONS, ONLINE_OPTIONS, "ALGORITHM=NOCOPY")
#: The statements that never read rows. DROP INDEX is a table change.
_METADATA_ONLY = r"DROP (?!INDEX)|RENAME |TRUNCATE |(CREATE (OR REPLACE )?|ALTER )SEQUENCE|ALTER DATABASE"
_USER_VARIABLE = r"(?<!@)@(?!@)"
#: The errors of CALL that do not depend on rows: invalid syntax, an unknown procedure, and wrong arguments.
_INVALID_CALL = (1064, 1305, 1318)
#: The errors of the client after a timeout or a lost connection.
_LOST_CONNECTION = (0, 2006, 2013)
#: This exceeds the default of ``alter_max_pause``, so the user must accept the pause of CALL and EXECUTE.
_UNKNOWN_EFFECT_PAUSE_S = 2
_TRIGGER_TABLES_QUERY = "SELECT TRIGGER_SCHEMA, TRIGGER_NAME, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS"


@dataclass(frozen=True)
class Analysis:
    """The effects of one statement, as measured in the temporary server.

    Args:
        size: The size in bytes of the tables that it involves.
        reads_rows: Whether its duration may depend on that size.
        partial_size: The bytes that it reads or copies, if the server has shown that they are only a part of ``size``.
        min_pause_s: The shortest pause that the user must accept.
        options: The options with which a table change alters only metadata; empty if there are none.
        losses: The data that it deletes, in words.
        obstacle: Why the table cannot be changed through a copy; empty if it can.
        indexes: The definitions of its new indexes by name, if it does nothing else and they can be built online.
        volatile_columns: The new columns to which each member would give different values.
        depends_on_row_order: Whether its result depends on the order of the rows in a table without a primary key.
        writes_values: Whether each member computes values for the existing rows.
        has_rows: Whether the cluster's table has rows now; only read if there are volatile columns.
        needs_rebuild: Whether the cluster's table has rejected a fast algorithm.
        expected_table: The output of SHOW CREATE TABLE after a table change.
        changed: The objects whose definitions or rows it changes. A trigger counts as its table.
        is_provisional: Whether it follows CALL or EXECUTE, which may have another effect on the real rows.
        before: The fingerprint of the objects that it names.
        after: Their fingerprint after the statement.
    """

    item: ScriptStatement
    size: int = 0
    reads_rows: bool = True
    partial_size: int | None = None
    min_pause_s: int = 0
    options: str = ""
    losses: tuple[str, ...] = ()
    obstacle: str = "only ALTER TABLE can run on a copy"
    indexes: Mapping[str, str] = field(default_factory=dict)
    volatile_columns: tuple[str, ...] = ()
    depends_on_row_order: bool = False
    writes_values: bool = False
    has_rows: bool = False
    needs_rebuild: bool = False
    expected_table: str = ""
    changed: frozenset[SchemaObject] = frozenset()
    is_provisional: bool = False
    before: str = ""
    after: str = ""

    @property
    def touched_size(self) -> int:
        """The bytes that the statement may read or copy."""
        return self.size if self.partial_size is None else self.partial_size

    def as_rebuild(self) -> Analysis:
        """Return the analysis for a table that rejects the fast algorithm which the temporary server accepted."""
        return replace(self, reads_rows=True, options="", indexes={}, writes_values=True, needs_rebuild=True)


def _run_with_fastest_options(scratch: Scratch, change: TableChange) -> str:
    for options in _FAST_OPTIONS:
        with contextlib.suppress(SqlFailed):
            scratch.run(change.statement(options).data)
            return options
    scratch.run(change.statement().data)
    return ""


def _deletions(scratch: Scratch, *, renames: bool) -> list[str]:
    """Describe the last statement's deletions, according to the privileges that it needed."""
    described = []
    for access in scratch.accesses:
        if access.table.database in SYSTEM_DATABASES:
            described.append(f"changes the system table {access.table}")
        elif access.privilege.startswith("DELETE"):
            tables = sorted(with_cascades(scratch.cluster, [access.table]))
            described.append(f"deletes rows of {', '.join(map(str, tables))}")
        # Renaming a table also requires DROP.
        elif access.privilege == "DROP" and access.table_type not in ("", "VIEW") and not renames:
            described.append(f"deletes {access.table} or its rows")
    return list(dict.fromkeys(described))


def _only_new_indexes(old: TableLayout, new: TableLayout) -> dict[str, str]:
    """Return the new non-unique indexes, unless anything else has changed."""
    existing = plain_indexes(old.sql)
    added = {name: definition for name, definition in plain_indexes(new.sql).items() if name not in existing}
    changed_lines = set(table_lines(old.sql)) ^ set(table_lines(new.sql))
    return added if len(changed_lines) == len(added) and list(old.columns) == list(new.columns) else {}


def _has_auto_increment(layout: TableLayout) -> bool:
    return any("auto_increment" in column.extra for column in layout.columns.values())


def _obstacle_in_schema(scratch: Scratch, change: TableChange) -> str:
    if triggers_of(scratch.admin, change.table):
        return "the table has triggers"
    if change.table in child_tables_by_parent(scratch.admin):
        return "a foreign key refers to the table"
    return "it uses IGNORE" if change.ignore else ""


def _analyze_table_change(scratch: Scratch, item: ScriptStatement, change: TableChange) -> Analysis:
    old = table_layout(scratch.admin, change.table)
    obstacle = _obstacle_in_schema(scratch, change)
    options = _run_with_fastest_options(scratch, change)
    table = change.resulting_table(item.database)
    new = table_layout(scratch.admin, table)
    if old.engine != "InnoDB" and new.engine == "InnoDB" and has_rows(scratch.cluster, change.table):
        raise refusal_error(
            f"statement {item.number}",
            f"{change.table} is not replicated, so each member would keep its own rows",
            "swarmbook run PARAMS --only 07 -p mariadb_convert_tables=true",
        )

    renames = table != change.table
    lost = [*_deletions(scratch, renames=renames), *losses(old, new, change.clauses)]
    if change.ignore:
        lost.append("deletes the rows that violate the new definition")
    added = added_columns(old, new, change.clauses)
    volatile = tuple(column.name for column in added if has_volatile_default(scratch.admin, table, column))
    if volatile and item.statement.search(_USER_VARIABLE):
        reason = f"neither the other members nor a copy have the variable that fills {volatile[0]}; use UPDATE"
        raise refusal_error(f"statement {item.number}", reason)
    # NOCOPY may build an index, so it is instant only if the definition gains nothing.
    only_drops = set(table_lines(new.sql)) <= set(table_lines(old.sql)) and not added
    instant = options == _INSTANT_OPTIONS or bool(options and only_drops)
    builds_online = options == ONLINE_OPTIONS and not (lost or renames)
    numbers_rows = _has_auto_increment(new) and not _has_auto_increment(old)
    obstacle = obstacle or obstacle_to_copy(old, new, change.clauses)
    return Analysis(
        item,
        reads_rows=not instant,
        options=options if instant else "",
        losses=tuple(lost),
        obstacle=obstacle or obstacle_to_renaming_keys(scratch.admin, table),
        indexes=_only_new_indexes(old, new) if builds_online else {},
        volatile_columns=volatile,
        depends_on_row_order="PRIMARY" not in old.unique_keys and (numbers_rows or change.ignore),
        writes_values=not options or any(column.default != "NULL" for column in added),
        has_rows=bool(volatile) and has_rows(scratch.cluster, change.table),
        expected_table=new.sql,
    )


def _analyze_other(scratch: Scratch, item: ScriptStatement) -> Analysis:
    statement = item.statement
    if statement.match(r"ALTER (\w+ )*?TABLE\b") and not statement.stored_object:
        raise refusal_error(f"statement {item.number}", "the table's name is not recognized")
    scratch.admin.rows("DELETE FROM mysql.table_stats")
    if statement.changes_rows:
        scratch.prepare(statement)
    elif item.altered_database:
        scratch.alter_database(statement)
    else:
        scratch.run(statement.data)
    if statement.match("ANALYZE "):
        # The server collects these statistics by reading the whole table.
        reads_rows = bool(scratch.admin.rows("SELECT 1 FROM mysql.table_stats"))
    elif statement.match("INSERT|REPLACE|CREATE (OR REPLACE )?TABLE"):
        reads_rows = statement.has_word("SELECT")
    else:
        reads_rows = not (statement.stored_object or statement.match(_METADATA_ONLY))
    lost = _deletions(scratch, renames=bool(statement.match("RENAME ")))
    return Analysis(item, reads_rows=reads_rows, losses=tuple(lost))


def _trigger_tables(scratch: Scratch) -> dict[SchemaObject, SchemaObject]:
    rows = scratch.admin.rows(_TRIGGER_TABLES_QUERY)
    return {SchemaObject(database, name, "TRIGGER"): SchemaObject(database, table) for database, name, table in rows}


def _accessed_tables(scratch: Scratch) -> set[SchemaObject]:
    """Return the tables for which the last statement needed a privilege, including those written through a view."""
    tables = set()
    for access in scratch.take_accesses():
        tables.add(access.table)
        if access.table_type == "VIEW" and access.privilege in ("INSERT", "UPDATE", "DELETE"):
            sources = Catalog(scratch.admin).with_dependencies([replace(access.table, kind="VIEW")])
            tables.update(source for source in sources if source.kind == "TABLE")
    return tables


def _redefined(
    before: Mapping[SchemaObject, Definition], after: Mapping[SchemaObject, Definition]
) -> set[SchemaObject]:
    return {item for item in (*before, *after) if before.get(item) != after.get(item)}


def _keeps_columns_and_keys(old: Definition | None, new: Definition | None) -> bool:
    if old is None or new is None:
        return False
    old_lines = {line.removesuffix(",") for line in old.sql.split("\n") if line.startswith("  ")}
    return old_lines <= {line.removesuffix(",") for line in new.sql.split("\n")}


def _row_change_size(
    scratch: Scratch, analysis: Analysis, named: Collection[SchemaObject], sizes: Mapping[SchemaObject, int]
) -> int | None:
    """Ask the cluster about a row change, unless it has effects that EXPLAIN does not show."""
    if not analysis.reads_rows or any(other.kind != "TABLE" for other in named):
        return None
    reached = with_cascades(scratch.admin, analysis.changed) if analysis.losses else analysis.changed
    if len(reached) != 1:
        return None
    return looked_up_size(scratch, analysis.item, {table: sizes.get(table, 0) for table in named})


def _analyze(
    scratch: Scratch, item: ScriptStatement, sizes: dict[SchemaObject, int], diverged: set[SchemaObject]
) -> Analysis:
    """Analyze a statement, and update ``sizes`` and ``diverged`` for the next statement.

    Args:
        diverged: The tables that earlier statements change so much that the cluster's estimates do not apply.
    """
    before = definitions_named_by(scratch.admin, [item])
    size = involved_size(scratch.admin, item, lambda table: sizes.get(table, 0))
    trigger_tables = _trigger_tables(scratch)
    files = tablespace_ids(scratch.admin, item.change.table) if item.change else {}
    analysis = _analyze_table_change(scratch, item, item.change) if item.change else _analyze_other(scratch, item)
    after = definitions_named_by(scratch.admin, [item])
    trigger_tables |= _trigger_tables(scratch)
    redefined = {trigger_tables.get(other, other) for other in _redefined(before, after)}
    changed = frozenset(redefined | _accessed_tables(scratch))
    analysis = replace(analysis, size=size, changed=changed, before=fingerprint(before), after=fingerprint(after))

    if item.statement.changes_rows:
        used = Catalog(scratch.admin).used_by(item.statement.text, item.database)
        if diverged.isdisjoint(used):
            analysis = replace(analysis, partial_size=_row_change_size(scratch, analysis, used, sizes))
    elif item.change and changed == {item.change.table} and changed.isdisjoint(diverged):
        table = item.change.table
        copied = rebuilt_partitions_size(scratch.cluster, table, files, tablespace_ids(scratch.admin, table))
        if not _keeps_columns_and_keys(before.get(table), after.get(table)):
            diverged.add(table)
        elif copied is not None and item.statement.has_word("PARTITION"):
            analysis = replace(analysis, partial_size=copied, writes_values=False)
    else:
        diverged.update(changed)
    if item.statement.has_word("RENAME|SELECT|PARTITION") and not item.statement.stored_object:
        # The statement may have moved the rows to any table that it changes.
        moved = min(size, max(sizes.values(), default=0))
        for table in changed.intersection(after):
            sizes[table] = max(sizes.get(table, 0), moved)
    return analysis


def _analyze_unknown_effect(scratch: Scratch, item: ScriptStatement, size: int) -> Analysis:
    """Run CALL or EXECUTE only so that later statements find its objects. It may fail for lack of rows."""
    try:
        with errors_without_values():
            scratch.run(item.statement.data)
    except SqlFailed as error:
        if error.number in _LOST_CONNECTION or (error.number in _INVALID_CALL and item.statement.match("CALL")):
            raise
    scratch.run(b"COMMIT")
    scratch.run(b"SET character_set_results = utf8mb4")
    scratch.take_accesses()
    return Analysis(
        item,
        size=size,
        min_pause_s=_UNKNOWN_EFFECT_PAUSE_S,
        losses=("has an unknown effect",),
        obstacle="its effect is unknown",
    )


def _require_own_result(number: int, statement: Statement) -> None:
    if name := previous_result_in(statement):
        raise refusal_error(f"statement {number}", f"{name} is supported only in a stored program")


def _require_whole_transactions(items: Iterable[ScriptStatement]) -> None:
    for transaction in by_transaction(items):
        if not transaction[-1].commits:
            raise refusal_error(
                f"statement {transaction[0].number}",
                "its transaction is never committed, so its changes would be lost",
                "add COMMIT at the end, and repeat the command",
            )
        for item in transaction:
            if item.has_unknown_effect and len(transaction) > 1:
                raise refusal_error(
                    f"statement {item.number}",
                    "CALL or EXECUTE may commit, so it cannot share a transaction with another change",
                    "add COMMIT before and after it, or move the transaction into a procedure; then repeat the command",
                )


def _try_session_statements(scratch: Scratch, statements: Mapping[int, Statement]) -> None:
    for number, statement in statements.items():
        try:
            run_session_statement(scratch.run, statement)
        except SqlFailed as error:
            # The text of a prepared statement may depend on rows.
            if not statement.match(r"(\w+ )?PREPARE\b"):
                raise refusal_error(f"statement {number}", error.seen or "") from None
    scratch.run(b"SET character_set_results = utf8mb4")
    scratch.take_accesses()


def _require_supported(scratch: Scratch, item: ScriptStatement) -> None:
    where = f"statement {item.number}"
    statement = item.statement
    for number, other in {**item.preceding, item.number: statement, **item.following}.items():
        _require_own_result(number, other)
    ((engine, charset),) = scratch.limited.rows("SELECT @@default_storage_engine, @@character_set_client")
    if engine != "InnoDB":
        raise refusal_error(where, f"the session's default engine is {engine}, which Galera does not replicate")
    if not (statement.changes_rows or statement.data.isascii() or charset.startswith("utf8")):
        raise refusal_error(where, f"it is written in UTF-8, but the session's character set is {charset}")


def analyze(target: Target, state: PendingWork) -> list[Analysis]:
    """Analyze the pending statements in order, or raise UsageError for the first invalid one. Nothing is changed."""
    _require_whole_transactions(state.items)
    sizes = {item: table_size(target.server, item) for item in state.definitions if item.kind == "TABLE"}
    diverged: set[SchemaObject] = set()
    analyses = []
    with scratch_server(target, state.definitions) as scratch:
        # The run finishes any interrupted work before its first statement.
        for build in state.unfinished_indexes.values():
            if build.table in state.definitions:
                scratch.admin.rows(build.statement)
        for copy in state.unfinished_copies.values():
            copy.restore_foreign_key_names(scratch.admin)
        start_session(scratch.run, target.book.params)
        for item in state.applied:
            replay(scratch.run, {**item.preceding, **item.following})
        is_provisional = False
        for item in state.items:
            _try_session_statements(scratch, item.preceding)
            _require_supported(scratch, item)
            try:
                if item.has_unknown_effect:
                    size = involved_size(scratch.admin, item, lambda table: sizes.get(table, 0))
                    analysis = _analyze_unknown_effect(scratch, item, size)
                    diverged.update(sizes)
                else:
                    analysis = _analyze(scratch, item, sizes, diverged)
            except SqlFailed as error:
                note = "; if it needs the effect of CALL or EXECUTE, split the file there" if is_provisional else ""
                raise refusal_error(f"statement {item.number}", f"{error.seen}{note}") from None
            _try_session_statements(scratch, {**item.following, **item.unused})
            if state.journal.get(item.id, {}).get("needs_rebuild"):
                analysis = analysis.as_rebuild()
            analyses.append(replace(analysis, is_provisional=is_provisional))
            is_provisional = is_provisional or item.has_unknown_effect
    return analyses
