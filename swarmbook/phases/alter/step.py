"""Plan a schema change, run it, and compare the members."""

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.base.sql_text import without_literals
from swarmbook.book.approval import enforced_plan
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.galera.comparison import compare_contents, compare_schemas
from swarmbook.components.sql.appliers import time_zones_restored
from swarmbook.components.sql.replacements import latest_replacement
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.alter.analysis import Analysis, analyze
from swarmbook.phases.alter.copy import TableCopy
from swarmbook.phases.alter.execution import MethodRejected, finish_copy, run_statement
from swarmbook.phases.alter.index import build_indexes
from swarmbook.phases.alter.methods import DIRECT, INSTANT, ONLINE_INDEX, Choice, choose_methods, round_up
from swarmbook.phases.alter.progress import PendingWork, pending_work
from swarmbook.phases.alter.script import ScriptStatement, by_transaction, current_fingerprint, refusal_error
from swarmbook.phases.alter.session import resume_session, run_session_statements
from swarmbook.phases.alter.trial import Trial, load_trial
from swarmbook.render.changes import sentence

#: The longest table name for which `_NAME_new` and `_NAME_old` fit into MariaDB's limit of 64 characters.
_MAX_COPY_TABLE_NAME_LENGTH = 59
#: After an instant change, the members' rows are compared only up to this size, so that the command stays quick.
_MAX_COMPARED_BYTES = 100e6
#: This entry of the journal exists from the start of a change until the members have been found equal.
_COMPARISON_ID = "comparison of the members"


@dataclass(frozen=True)
class SchemaChange:
    """The state of a schema change.

    Args:
        analyses: The analyses of the remaining statements.
        ran: The IDs of the statements that this run has applied.
        comparison: The comparison of the members.
    """

    state: PendingWork
    analyses: Sequence[Analysis] = ()
    trial: Trial | None = None
    ran: frozenset[str] = frozenset()
    comparison: Sequence[Check] = ()


def _obstacle_in_cluster(target: Target, state: PendingWork, copy: TableCopy) -> str:
    if not target.agent.term and len(target.agents) > 1:
        return "several members accept writes; deploy the endpoint"
    if len(copy.table.name) > _MAX_COPY_TABLE_NAME_LENGTH or "," in str(copy.table):
        return "the table's name is too long or has a comma"
    is_unfinished = any(other.table == copy.table for other in state.unfinished_copies.values())
    if not is_unfinished and copy.leftovers(target.server):
        return f"a table {copy.new.name} or {copy.old.name} exists"
    return ""


def _with_cluster_obstacle(target: Target, state: PendingWork, analysis: Analysis) -> Analysis:
    if analysis.obstacle or analysis.item.change is None:
        return analysis
    return replace(analysis, obstacle=_obstacle_in_cluster(target, state, TableCopy(analysis.item.change.table)))


def _planned_change(seen: SchemaChange, analysis: Analysis, choice: Choice) -> Change:
    item = analysis.item
    code = item.statement.code.encode(errors="ignore").decode()  # The code of an INSERT may end within a character.
    if item.has_unknown_effect:
        code = without_literals(code)
    text = f"{item.number}. {mask(' '.join(code.split()))[:500]}"
    basis = "estimated without a trial"
    if seen.trial:
        basis = f"took {seen.trial.seconds[item.id]:.2f} s with {seen.trial.setting}"
    risks = list(analysis.losses)
    if item.id in seen.state.repeated:
        risks.append("runs again")
    details = (f"tables of up to {round_up(analysis.size / 1e6):,} MB", basis, *risks)
    if not item.commits:
        details += ("commits together with the next statement",)
    if item.id == seen.state.items[-1].id and (skipped := seen.state.skipped.describe()):
        details += (f"skipped in the script: {skipped}",)
    # The plan shows only the beginning of the statement, so include the ID, which is a hash of the whole statement.
    return Change(
        "cluster",
        Action.ALTER,
        label=item.id,
        name=text,
        method=choice.method,
        seconds=choice.pause_s,
        details=details,
        word=Word.DESTROY if risks else None,
    )


def _tables_to_compare(target: Target, analyses: Sequence[Analysis], methods: dict[str, str]) -> list[str]:
    """List the tables for which each member computes values itself, and those that an earlier run has not compared."""
    tables = set(target.journal().get(_COMPARISON_ID, {}).get("tables", ()))
    for analysis in analyses:
        item = analysis.item
        is_quick = methods[item.id] == INSTANT and analysis.size <= _MAX_COMPARED_BYTES
        if item.change and analysis.writes_values and (is_quick or methods[item.id] == DIRECT):
            tables.add(target.stored_name(str(item.change.resulting_table(item.database))))
    return sorted(tables)


def _compare_members(target: Target) -> list[Check]:
    tables = target.journal()[_COMPARISON_ID]["tables"]
    checks = compare_schemas(target.book)
    if tables:
        checks += compare_contents(target.book, tables)
    if all(check.ok for check in checks):
        target.delete_journal_entry(_COMPARISON_ID)
    return checks


def _finish_interrupted_work(target: Target, state: PendingWork) -> None:
    for id in state.unfinished_copies:
        finish_copy(target, id)
    for id, entry in state.journal.items():
        if id in state.unfinished_indexes:
            build_indexes(target, state.unfinished_indexes[id])
            target.write_journal_entry(id, **entry | {"indexes": None, "done": True})
        elif entry.get("indexes"):  # No member has these indexes.
            target.write_journal_entry(id, **entry | {"indexes": None})
    # The real result of an interrupted statement may differ from its result in the temporary server.
    for item in state.applied:
        if item.id in (*state.unfinished_copies, *state.unfinished_indexes):
            after = current_fingerprint(target.server, [item])
            target.write_journal_entry(item.id, **target.journal()[item.id] | {"after": after})


def _plan_again(target: Target, seen: SchemaChange, analysis: Analysis) -> str:
    """Choose and record another method for a statement, within the pause that the user has accepted."""
    book = target.book

    def stopped_error(reason: str) -> WorldError:
        explanation = f"the table must be rebuilt, which the temporary server did not show; {reason}"
        return WorldError("the table was not changed", seen=explanation, code=Code.ALTER_REFUSED)

    # A partial plan holds what was confirmed when the command started, which includes the pause.
    if (plan := enforced_plan()) is not None and not plan.partial:
        raise stopped_error("make a new plan, because the saved plan has another method")
    try:
        (choice,) = choose_methods([analysis], seen.trial, book.params.alter_max_pause)
    except UsageError as refusal:
        raise stopped_error(f"{refusal.seen}; {refusal.next}") from None
    target.require_capacity(analysis.touched_size)
    planned = _planned_change(seen, analysis, choice)
    book.transcript.record_plan(ChangeSchema.name, [(planned, sentence(planned))])
    tables = _tables_to_compare(target, [analysis], {analysis.item.id: choice.method})
    target.write_journal_entry(_COMPARISON_ID, tables=tables)
    return choice.method


def _may_set_time_zone(item: ScriptStatement) -> bool:
    settings = [*item.preceding.values(), *item.following.values()]
    return item.has_unknown_effect or any("time_zone" in setting.text.lower() for setting in settings)


def _run_or_plan_again(
    target: Target, session: Server, seen: SchemaChange, analysis: Analysis, method: str, *, continues_transaction: bool
) -> None:
    item = analysis.item
    replacement = latest_replacement(seen.state.journal)
    run_session_statements(session, item.preceding, in_transaction=continues_transaction)
    try:
        run_statement(target, session, analysis, method, replacement, continues_transaction=continues_transaction)
    except MethodRejected:
        rebuild = analysis.as_rebuild()
        method = _plan_again(target, seen, rebuild)
        run_statement(target, session, rebuild, method, replacement, continues_transaction=False)
    run_session_statements(session, item.following, in_transaction=True)
    if item.commits:
        session.rows("COMMIT")


def _run_remaining(target: Target, session: Server, seen: SchemaChange, methods: dict[str, str]) -> None:
    analyses = {analysis.item.id: analysis for analysis in seen.analyses}
    applied_count = len(seen.state.applied)
    for transaction in by_transaction(seen.state.items):
        first = transaction[0]
        for item in transaction:
            try:
                _run_or_plan_again(
                    target, session, seen, analyses[item.id], methods[item.id], continues_transaction=item is not first
                )
            except WorldError as error:
                # The server rolls the transaction back when the session ends.
                raise WorldError(
                    f"statement {item.number} did not finish; earlier statements applied: {applied_count}",
                    where=target.node,
                    seen=error.seen,
                    next=_advice_after_failure(target.book.params, item, first),
                    code=error.code,
                ) from None
        applied_count += len(transaction)


def _advice_after_failure(params: Params, item: ScriptStatement, first_uncommitted: ScriptStatement) -> str:
    if item.has_unknown_effect:
        return "fix the cause, check what this statement has already done, and put the remaining work in a new file"
    command = "the command without --again" if params.alter_again else "the command"
    start = (
        "this statement" if item is first_uncommitted else f"its transaction, at statement {first_uncommitted.number}"
    )
    return f"fix the cause, and repeat {command}, which cleans up and continues with {start}"


def _outcome(seen: SchemaChange, item: ScriptStatement) -> str:
    if item.id in seen.ran:
        return f"applied: {seen.state.journal[item.id]['method']}"
    if item.id in seen.state.journal:
        return "applied earlier, and not run now; to run it, add --again"
    return "applied earlier from a file of this name, and not run now; to run it, add --again"


class ChangeSchema(Step[SchemaChange | None, Params]):
    """Run each statement instantly, directly, member by member or through a copy. Then compare the members."""

    name = "schema change"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> SchemaChange | None:
        if book.params.alter_trial == "run":
            return None
        with open_target(book) as target:
            state = pending_work(target, again=book.params.alter_again)
            if not state.items:
                return SchemaChange(state)
            target.require_writable()
            if state.applied:
                with target.connect(target.node) as session:
                    resume_session(session, book.params, state.applied, state.items, state.entries)
            analyses = [_with_cluster_obstacle(target, state, analysis) for analysis in analyze(target, state)]
            known = [analysis for analysis in analyses if not analysis.item.has_unknown_effect]
            sizes = [analysis.touched_size for analysis in known if analysis.reads_rows or analysis.volatile_columns]
            target.require_capacity(max(sizes, default=0))
            return SchemaChange(state, analyses, load_trial(book, state))

    def plan(self, wanted: Params, seen: SchemaChange | None) -> list[Change]:
        if seen is None:
            return []
        if seen.trial and seen.trial.error:
            raise refusal_error(
                "the trial",
                seen.trial.error,
                "correct the SQL or the data, take a backup, and repeat the command with --try",
            )
        if seen.analyses and not seen.trial and wanted.alter_trial == "required":
            raise refusal_error("alter_trial", "this change has no current trial", "repeat the command with --try")
        changes = []
        for copy in seen.state.unfinished_copies.values():
            changes.append(Change("cluster", Action.REMOVE_COPY, table=str(copy.table)))
        for id, build in seen.state.unfinished_indexes.items():
            changes.append(
                Change(
                    "cluster",
                    Action.ALTER,
                    label=id,
                    name=build.statement,
                    method=ONLINE_INDEX,
                    seconds=1,
                    details=["finishes an interrupted build"],
                )
            )
        choices = choose_methods(seen.analyses, seen.trial, wanted.alter_max_pause)
        for analysis, choice in zip(seen.analyses, choices):
            changes.append(_planned_change(seen, analysis, choice))
        if not changes and _COMPARISON_ID in seen.state.journal:
            changes.append(Change("cluster", Action.COMPARE, name="the members"))
        return changes

    def apply(self, book: Book, wanted: Params, seen: SchemaChange | None, changes: list[Change]) -> SchemaChange:
        assert seen is not None
        methods = {change.label: change.method for change in changes if change.action is Action.ALTER}
        statements = [*seen.state.applied, *seen.state.items]
        sets_time_zone = any(map(_may_set_time_zone, statements))
        with (
            open_target(book) as target,
            time_zones_restored(target) if sets_time_zone else contextlib.nullcontext(),
            target.connect(target.node) as session,
        ):
            if seen.state.items:
                resume_session(session, wanted, seen.state.applied, seen.state.items, seen.state.entries)
            tables = _tables_to_compare(target, seen.analyses, methods)
            target.write_journal_entry(_COMPARISON_ID, tables=tables)
            _finish_interrupted_work(target, seen.state)
            for id in seen.state.outdated:
                target.delete_journal_entry(id)
            _run_remaining(target, session, seen, methods)
            comparison = _compare_members(target)
            return SchemaChange(pending_work(target), ran=frozenset(methods), comparison=comparison)

    def verify(self, wanted: Params, seen: SchemaChange | None) -> list[Check]:
        if seen is None:
            return []
        checks = []
        for item in seen.state.applied:
            checks.append(Check("cluster", f"statement {item.number}", "applied", _outcome(seen, item), ok=True))
        for item in seen.state.items:
            checks.append(equal("cluster", f"statement {item.number}", "applied", "not applied"))
        checks.append(equal("cluster", "unfinished copies", 0, len(seen.state.unfinished_copies)))
        return [*checks, *seen.state.skipped.notes(), *seen.comparison]


change = ChangeSchema()
