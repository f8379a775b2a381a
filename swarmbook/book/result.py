"""A step's result, and how it is displayed."""

from dataclasses import dataclass
from typing import Any

lazy import pandas

from swarmbook.base.markup import Markup, tag
from swarmbook.base.secrets import mask, mask_data
from swarmbook.base.text import format_count
from swarmbook.model.change import Change
from swarmbook.model.checks import Check, CheckTable, Table
from swarmbook.model.results import Counts, RecordedChange
from swarmbook.model.step_output import STEP_MIME, StepOutput
from swarmbook.model.transcript import Command
from swarmbook.render.change_table import COLUMNS, change_rows, folded_changes, listed_rows
from swarmbook.render.changes import hosts_by_change, sentence
from swarmbook.render.commands import as_html
from swarmbook.render.drawing import as_image

__all__ = ["Displayed", "StepResult"]


@dataclass(frozen=True)
class StepResult:
    """The changes, checks and commands of a step. It renders itself in a notebook and on a terminal."""

    changes: tuple[Change, ...]
    table: Table
    commands: tuple[Command, ...]
    hosts: int
    seconds: float
    looked: bool = False
    picture: str = ""
    stopped: bool = False
    traces: str = ""
    said: str = ""

    @property
    def failed(self) -> list[Check]:
        """The failed checks."""
        return self.table.failed if isinstance(self.table, CheckTable) else []

    @property
    def frame(self) -> pandas.DataFrame:
        """The checks as a DataFrame with the columns host, check, expected, actual and ok.

        For a step without checks, the DataFrame holds the step's own table.
        """
        if not isinstance(self.table, CheckTable):
            return self.table.frame
        rows = [
            (check.host, mask(check.name), mask(check.wanted), mask(check.seen), check.ok)
            for check in self.table.checks
        ]
        return pandas.DataFrame(rows, columns=["host", "check", "expected", "actual", "ok"]).astype({"ok": bool})

    def summary(self) -> str:
        """Summarize the changes in one line."""
        if self.stopped:
            return "Stopped by the error below. Completed changes are kept, and the next run does not repeat them."
        if not self.changes:
            # A step without hosts, such as the parameter form, has nothing to check.
            if (self.said or self.traces) and self.hosts and not self.table.rows:
                return "Nothing was checked."
            if self.said:
                return self.said
            if self.traces:
                return f"Tested, then removed the test data: {self.traces}."
            return "Read-only step; nothing was changed." if self.looked else "Nothing to change."
        parts = []
        for description, hosts in hosts_by_change(self.changes).items():
            first_line = description.partition("\n")[0]
            parts.append(f"{first_line} ({', '.join(hosts)})")
        return f"{format_count(len(self.changes), 'change')}: {'; '.join(parts)}."

    def _changes_text(self) -> str:
        if not self.changes:
            return self.summary()
        table = Table(COLUMNS, change_rows(map(_to_recorded_change, self.changes)))
        return f"{format_count(len(self.changes), 'change')}:\n{table.to_text()}\n"

    def _changes_html(self) -> str:
        if not self.changes:
            return tag("p", mask(self.summary()))
        changes = [_to_recorded_change(change) for change in self.changes]
        page = tag("p", f"{format_count(len(changes), 'change')}:") + Table(COLUMNS, change_rows(changes)).to_html()
        if routine := folded_changes(changes):
            page += tag("details", tag("summary", "Routine changes"), Table(COLUMNS, listed_rows(routine)).to_html())
        return page

    def output(self) -> StepOutput:
        """Return the result as structured data, which the run and its record read from the cell's output."""
        checks, plain = ([], self.table) if not isinstance(self.table, CheckTable) else (self.table.checks, None)
        return StepOutput(
            summary=self.summary(),
            counts=Counts(self.hosts, len(self.changes), len(checks), len(self.failed)),
            changes=tuple(_to_recorded_change(change) for change in self.changes),
            checks=tuple(checks),
            columns=tuple(plain.columns) if plain is not None else (),
            rows=tuple(tuple(row) for row in plain.rows) if plain is not None else (),
            commands=self.commands,
            seconds=self.seconds,
            looked=self.looked,
            stopped=self.stopped,
        )

    def __repr__(self) -> str:
        return mask("\n".join([self._changes_text(), self.table.to_text()]))

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        picture = as_image(mask(self.picture)) if self.picture else ""
        page = self._changes_html()
        page += as_html(self.commands, picture)
        if self.table.rows:
            page += Markup(self.table.to_html())
        return {
            "text/plain": repr(self),
            "text/html": str(page),
            STEP_MIME: mask_data(self.output().to_json(), keys=False),
        }


class Displayed(StepResult):
    """A result that has already been displayed, and that IPython therefore does not display again."""

    def _ipython_display_(self) -> None:
        pass


def _to_recorded_change(change: Change) -> RecordedChange:
    return RecordedChange(change.host, change.action.value, sentence(change), change.word.value if change.word else "")
