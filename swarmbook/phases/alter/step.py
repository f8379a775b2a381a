"""Choose how each statement of a schema change runs, and run it."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from swarmbook.base.activity import doing
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.secrets import mask
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.alter.analysis import Analysis, analyze
from swarmbook.phases.alter.online import change_through_copy, leftovers_of, remove_leftovers
from swarmbook.phases.alter.progress import PendingWork, pending_work
from swarmbook.phases.alter.script import fingerprint, named_definitions, refusal_error
from swarmbook.phases.alter.trial import Trial, load_trial

INSTANT, DIRECT, COPY = "instant", "direct", "pt-online-schema-change"
#: A cautious rate at which a member rebuilds a table, in bytes per second. A trial replaces this estimate.
_REBUILD_BYTES_PER_S = 10e6
#: The longest table name for which pt-online-schema-change's tables `_NAME_new` and `_NAME_old` fit into MariaDB's
#: limit of 64 characters.
_MAX_COPY_TABLE_NAME_LENGTH = 59


@dataclass(frozen=True)
class SchemaChange:
    """The state of a schema change: its remaining statements, their analyses, the trial result and the journal."""

    state: PendingWork
    analyses: list[Analysis]
    trial: Trial | None
    journal: Mapping[str, Any]


def round_up(value: float) -> int:
    """Round up to 1, 2, 5, 10 and so on, so that a plan stays valid while a table grows a little."""
    return next(step for power in range(20) for digit in (1, 2, 5) if (step := int(digit * 10**power)) >= value)


def choose_method(analysis: Analysis, trial: Trial | None, max_pause_s: int) -> tuple[str, int]:
    """Return the method for a statement, and the seconds for which writes pause at most. This is a pure function.

    Raises:
        UsageError: The statement is neither short nor safe to copy.
    """
    if not analysis.reads_rows:
        return INSTANT, 1
    pause_s = round_up(trial.seconds[analysis.item.id] if trial else analysis.size / _REBUILD_BYTES_PER_S)
    if pause_s <= max_pause_s:
        return DIRECT, pause_s
    if not analysis.obstacle:
        return COPY, 1
    raise refusal_error(
        f"statement {analysis.item.number}",
        f"it could stop all writes for {pause_s} s, and cannot run on a copy, because {analysis.obstacle}",
        f"to measure the pause, add --try; to accept it, add --max-pause {pause_s}",
    )


def _add_cluster_copy_obstacles(target: Target, state: PendingWork, analysis: Analysis) -> Analysis:
    if (table := analysis.item.table) is None:
        return analysis
    obstacles = {
        analysis.obstacle: bool(analysis.obstacle),
        "several members accept writes; deploy the endpoint": not target.agent.term and len(target.agents) > 1,
        "the table's name is too long or has a comma": len(table.name) > _MAX_COPY_TABLE_NAME_LENGTH
        or "," in str(table),
        f"a table _{table.name}_new or _{table.name}_old exists": table not in state.unfinished_copies.values()
        and bool(leftovers_of(target.server, table)),
    }
    return replace(analysis, obstacle=next((reason for reason, applies in obstacles.items() if applies), ""))


class ChangeSchema(Step[SchemaChange | None, Params]):
    """Run each statement instantly, directly or through a copy, and record it in the cluster's journal."""

    name = "schema change"

    def hosts(self, book: Book) -> int:
        return 1

    def observe(self, book: Book) -> SchemaChange | None:
        if book.params.alter_trial == "run":
            return None
        with open_target(book) as target:
            if not (state := pending_work(target)).items:
                return SchemaChange(state, [], None, target.journal())
            target.require_writable()
            analyses = analyze(target, state.items, state.definitions)
            target.require_capacity(max(each.size * each.reads_rows for each in analyses))
            analyses = [_add_cluster_copy_obstacles(target, state, each) for each in analyses]
            return SchemaChange(state, analyses, load_trial(book, state), target.journal())

    def plan(self, wanted: Params, seen: SchemaChange | None) -> list[Change]:
        if seen is None:
            return []
        if (trial := seen.trial) and trial.error:
            raise refusal_error(
                "the trial",
                trial.error,
                "correct the SQL or the data, take a backup, and repeat the command with --try",
            )
        if seen.analyses and not trial and wanted.alter_trial == "required":
            raise refusal_error("alter_trial", "this change has no current trial", "repeat the command with --try")
        changes = [
            Change("cluster", Action.REMOVE_COPY, (str(each),)) for each in seen.state.unfinished_copies.values()
        ]
        for analysis in seen.analyses:
            item, (method, pause_s) = analysis.item, choose_method(analysis, trial, wanted.alter_max_pause)
            # The plan shows only the beginning of the statement, so include the ID, which is a hash of the whole
            # statement.
            text = f"{item.number}. {mask(' '.join(item.statement.code.split()))[:500]}"
            basis = (
                f"took {trial.seconds[item.id]:.2f} s with {trial.setting}" if trial else "estimated without a trial"
            )
            details = (f"tables of up to {round_up(analysis.size / 1e6):,} MB", basis, *analysis.losses)
            word = Word.DESTROY if analysis.losses else None
            changes.append(Change("cluster", Action.ALTER, (item.id, text, method, str(pause_s), *details), word))
        return changes

    def apply(self, book: Book, wanted: Params, seen: SchemaChange | None, changes: list[Change]) -> None:
        assert seen is not None
        methods = {change.label: change.method for change in changes if change.action is Action.ALTER}
        with open_target(book) as target:
            for id, table in seen.state.unfinished_copies.items():
                remove_leftovers(target.server, table)
                target.write_journal_entry(id, **{**seen.journal[id], "copying": None})
            for count, analysis in enumerate(seen.analyses, len(seen.state.applied)):
                try:
                    _run(target, analysis, methods[analysis.item.id])
                except WorldError as error:
                    raise WorldError(
                        f"statement {analysis.item.number} did not finish; earlier statements applied: {count}",
                        where=target.node,
                        seen=error.seen,
                        next="fix the cause, and repeat the command, which cleans up and continues with this statement",
                        code=error.code,
                    ) from None

    def verify(self, wanted: Params, seen: SchemaChange | None) -> list[Check]:
        if seen is None:
            return []
        rows = [
            Check("cluster", f"statement {item.number}", "applied", f"applied: {seen.journal[item.id]['method']}", True)
            for item in seen.state.applied
        ]
        rows += [equal("cluster", f"statement {item.number}", "applied", "not applied") for item in seen.state.items]
        return [*rows, equal("cluster", "unfinished copies", 0, len(seen.state.unfinished_copies))]


change = ChangeSchema()


def _run(target: Target, analysis: Analysis, method: str) -> None:
    item, server, started = analysis.item, target.server, time.monotonic()
    entry = {"method": method, "before": analysis.before, "after": analysis.after}
    table = item.table if method == COPY else None
    target.write_journal_entry(item.id, **entry, done=False, copying=table and [table.database, table.name])
    if table:
        try:
            change_through_copy(target, table, item.clauses)
        except BaseException:
            # Ignore a failed cleanup, for example if the writer has died. The next run removes the leftovers.
            with contextlib.suppress(SwarmbookError):
                remove_leftovers(server, table)
            raise
        remove_leftovers(server, table)
    else:
        server.rows("BEGIN")  # Use one transaction, so that the row change and its journal entry commit together.
        with doing(target.node, f"statement {item.number}"):
            item.run(server, analysis.algorithm)
        target.book.transcript.record(
            target.node, f"mariadb   # statement {item.number}", 0, time.monotonic() - started
        )
    after = fingerprint(named_definitions(server, [item]))
    target.write_journal_entry(item.id, method=f"{method}, {time.monotonic() - started:.1f} s", after=after, done=True)
    server.rows("COMMIT")
