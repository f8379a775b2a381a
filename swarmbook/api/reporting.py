"""A run's notes, results, logs and record copy.

Imports are inside the functions, because they load the cluster's code or a storage library that many runs never use.
"""

import os
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.terminal import say
from swarmbook.model.checks import CheckTable
from swarmbook.model.phases import PHASES
from swarmbook.model.registry import phase_of
from swarmbook.model.results import LEFT_OUT_PREFIX, NotebookRecord, RunResult
from swarmbook.params import Params
from swarmbook.record.reader import read_record
from swarmbook.runner.console import Console
from swarmbook.state.cluster import Cluster
lazy from swarmbook.book.book import Book
lazy from swarmbook.diagnosis.logs import collect
lazy from swarmbook.diagnosis.status import connection_instructions
lazy from swarmbook.providers import uses_simulator
lazy from swarmbook.record.store import copy_runs
lazy from swarmbook.runner.failure import LogCollector

_REHEARSAL_NOTE = "REHEARSAL: cloud machines are simulated on this computer; nothing is ordered or charged"
#: After these errors the nodes' logs are not collected, because the logs would add no information.
_SELF_EXPLANATORY_CODES = (Code.LOCK_HELD, Code.PLAN_MISMATCH)


def cluster_note(params: Params) -> str:
    """Return the note that marks a rehearsal or a run that omits nodes; empty for any other run."""
    notes = [_REHEARSAL_NOTE] if uses_simulator(params) else []
    if excluded := ", ".join(params.without):
        notes.append(f"WITHOUT {excluded}: services, data and swarm membership there are left unchanged")
    return " ".join(notes)


def log_collector(params: Params, folder: Path, console: Console) -> LogCollector:
    """Build the function that collects the nodes' logs into the run's folder after a notebook fails."""
    began = datetime.now(UTC)

    def collect_logs(record: NotebookRecord, stopped: Callable[[], bool]) -> list[str]:
        book = Book("", params)
        code = (record.error or {}).get("code")
        if not book.cluster.exists() or code in _SELF_EXPLANATORY_CODES or not phase_of(record.number).log_sources:
            return []
        console.note(f"collecting logs from {', '.join(book.params.nodes)} (at most 45 s)")
        logs = collect(book, folder / "logs", phase=record.number, fresh=began, stopped=stopped)
        nodes = ", ".join(node.node for node in logs.nodes)
        location = f"logs of {nodes}, {logs.seconds:.1f} s: {os.path.relpath(logs.folder)}/"
        if not logs.lines:
            return ["no relevant log lines were found", location]
        return ["relevant log lines:", *(f"  {line}" for line in logs.lines), location]

    return collect_logs


def copy_to_store(params: Params, folder: Path, console: Console) -> None:
    """Copy the cluster's run records to ``runs_store``."""
    console.line(f"copying the record to {params.runs_store} (at most {params.wait_timeout} s)")
    complete, message = copy_runs(folder.parent, params.runs_store, params.wait_timeout)
    if complete:
        console.line(message)
    else:  # report a failure even in quiet mode
        say(message, err=True)


def show_findings(params: Params, cluster: Cluster, numbers: Sequence[str], result: RunResult) -> None:
    """Print the run's checks if they are its main result, or else how to connect to the database."""
    last_phase = phase_of(numbers[-1])
    if last_phase.prints_results or numbers[0] not in PHASES:
        pairs = read_record(result.folder).checks
        checks = [check for step, check in pairs if step.number == numbers[-1] or not last_phase.prints_results]
        if checks:
            say(f"\n{CheckTable(checks)}")
    elif result.exit_code == 0 and last_phase.database_available and cluster.exists():
        with Book("", params) as book:
            say("\nHow to connect:\n" + connection_instructions(book))
    for step in result.steps:
        if step.warning.startswith(LEFT_OUT_PREFIX):
            say(f"warning: notebook {step.number}: {step.warning}")
