"""Select the runs that the site shows, which must pass their audit."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.model import states
from swarmbook.model.phases import PHASES, Kind
from swarmbook.model.record import Record
from swarmbook.model.rundir import home
from swarmbook.record.audit import audit
from swarmbook.record.notebooks import read_executed_notebook
from swarmbook.record.reader import read_record
from swarmbook.record.runs import list_run_folders

#: The phases that a run must have completed to count as a full build. A scheduled `verify` runs only two of them.
BUILD_PHASES = {phase.number for phase in PHASES.values() if phase.kind is Kind.BUILD}


def require_audited(runs: Sequence[Path]) -> tuple[Path, ...]:
    """Return the resolved run folders, and raise :class:`UsageError` if one fails its audit."""
    for run in runs:
        report = audit(run, home())
        if report.exit_code:
            raise UsageError(
                "a run that fails its audit cannot be included in the site",
                where=str(run),
                seen=report.finding,
                next=report.next or f"swarmbook audit {run}",
            )
    return tuple(run.resolve() for run in runs)


def newest_complete_runs(runs: Path) -> tuple[Path, ...]:
    """Find the newest complete build, plus any later runs on that cluster that executed other notebooks.

    Returns:
        Their folders, oldest first; empty if no complete build passes its audit.
    """
    folders = [folder for cluster in runs.glob("[!.]*/") for folder in list_run_folders(cluster)]
    for folder in sorted(folders, key=lambda folder: folder.name, reverse=True):
        if (covered := _completed_notebooks(read_record(folder))) >= BUILD_PHASES and _passes_audit(folder):
            shown = [folder]
            for later in reversed([run for run in list_run_folders(folder.parent) if run.name > folder.name]):
                if (additional := _completed_notebooks(read_record(later)) - covered) and _passes_audit(later):
                    shown.append(later)
                    covered |= additional
            return tuple(run.resolve() for run in sorted(shown))
    return ()


def _completed_notebooks(record: Record) -> set[str]:
    """Return the numbers of the notebooks that a run completed, or an empty set if the run failed."""
    return {chapter.number for chapter in record.reached} if record.status == states.COMPLETED else set()


def _passes_audit(folder: Path) -> bool:
    return not audit(folder, home()).exit_code


def find_executed_notebook(runs: Sequence[Path], name: str) -> tuple[Path, Any] | None:
    """Return the first run that executed a notebook, and the saved notebook; None if no run did."""
    return next(((run, saved) for run in runs if (saved := read_executed_notebook(run / name)) is not None), None)
