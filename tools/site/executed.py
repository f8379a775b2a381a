"""Which runs the site shows: those whose records hold."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.model import states
from swarmbook.model.phases import PHASES, Kind
from swarmbook.model.record import Record
from swarmbook.model.rundir import home
from swarmbook.record.audit import audit
from swarmbook.record.notebooks import read_executed
from swarmbook.record.reader import read_record
from swarmbook.record.runs import runs_in

#: The notebooks of the walkthrough; `verify`, each quarter of an hour perhaps, runs two of them.
WALK = {phase.number for phase in PHASES.values() if phase.kind is Kind.BUILD}


def held(runs: Sequence[Path]) -> tuple[Path, ...]:
    """Return runs that pass their audit.

    Args:
        runs: Their folders.

    Raises:
        UsageError: One does not, or it is no run.
    """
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


def newest(runs: Path) -> tuple[Path, ...]:
    """Find the newest run of the whole book that was completed, and later ones of its cluster that ran further notebooks.

    Args:
        runs: The folder of all clusters' runs.

    Returns:
        Their folders, the oldest first; none if no run of the whole book passes its audit.
    """
    found = [folder for cluster in runs.glob("[!.]*/") for folder in runs_in(cluster)]
    for folder in sorted(found, key=lambda folder: folder.name, reverse=True):
        if (have := _reached(read_record(folder))) >= WALK and _holds(folder):
            shown = [folder]
            for later in reversed([run for run in runs_in(folder.parent) if run.name > folder.name]):
                if (more := _reached(read_record(later)) - have) and _holds(later):
                    shown.append(later)
                    have |= more
            return tuple(run.resolve() for run in sorted(shown))
    return ()


def _reached(record: Record) -> set[str]:
    """Return the numbers of the notebooks that a run completed; none if it failed."""
    return {chapter.number for chapter in record.reached} if record.status == states.COMPLETED else set()


def _holds(folder: Path) -> bool:
    return not audit(folder, home()).exit_code


def executed(runs: Sequence[Path], name: str) -> tuple[Path, Any] | None:
    """Find the run that shows a notebook.

    Args:
        runs: The runs that are shown.
        name: The notebook's file.

    Returns:
        The run's folder and the notebook as that run has saved it; None if no run has it.
    """
    return next(((run, done) for run in runs if (done := read_executed(run / name)) is not None), None)
