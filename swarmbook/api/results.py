"""Plans and runs, with their checks and changes as DataFrames."""

from functools import cached_property
from pathlib import Path

lazy import pandas

from swarmbook.model.plan import Plan
from swarmbook.model.record import Record
from swarmbook.render.changes import sentence
lazy from swarmbook.record.reader import read_record

_CHANGE_COLUMNS = ["notebook", "step", "host", "change", "confirmation"]


class PlanResult(Plan):
    """A plan, with its changes as a DataFrame."""

    @property
    def frame(self) -> pandas.DataFrame:
        """Return one row per change: notebook, step, host, change and confirmation.

        A step that cannot be planned has one row.
        """
        rows = []
        for step in self.steps:
            start = (step.phase, step.step)
            rows += [
                (*start, change.host, sentence(change), change.word.value if change.word else "")
                for change in step.changes
            ]
            rows += [(*start, "", f"not known yet: {step.unknown}", "")] if step.unknown else []
        return pandas.DataFrame(rows, columns=_CHANGE_COLUMNS)


class Run:
    """The result of a run, read from its record.

    Args:
        folder: The run's folder; None if there was nothing to do.
        exit_code: The exit code of the equivalent command.
    """

    def __init__(self, folder: Path | None, exit_code: int = 0) -> None:
        self.folder = folder
        self.exit_code = exit_code

    @property
    def ok(self) -> bool:
        """Whether every notebook completed, which implies that every check passed."""
        return self.exit_code == 0

    @cached_property
    def record(self) -> Record:
        """The run's complete record, read from its folder."""
        return read_record(self.folder) if self.folder else Record(Path(), status="completed", exit_code=0)

    @property
    def checks(self) -> pandas.DataFrame:
        """One row per check: notebook, step, host, check, expected, actual and ok."""
        rows = [
            (step.number, step.heading, check.host, check.name, check.wanted, check.seen, check.ok)
            for step, check in self.record.checks
        ]
        columns = ["notebook", "step", "host", "check", "expected", "actual", "ok"]
        return pandas.DataFrame(rows, columns=columns).astype({"ok": bool})

    @property
    def changes(self) -> pandas.DataFrame:
        """One row per change that a step started: notebook, step, host, change and confirmation."""
        rows = []
        for step in self.record.steps:
            for change in step.planned:
                rows.append((step.number, step.heading, change.host, change.sentence, change.word))
        return pandas.DataFrame(rows, columns=_CHANGE_COLUMNS)

    def __repr__(self) -> str:
        return (
            f"<Run {self.record.status}: {len(self.record.checks)} checks, {self.record.failed} failed, {self.folder}>"
        )
