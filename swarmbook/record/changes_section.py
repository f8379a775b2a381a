"""The tables of changes in a report."""

from collections.abc import Iterable, Sequence

from swarmbook.base.markup import Markup, join_markup, tag
from swarmbook.base.text import format_count
from swarmbook.model.results import RecordedChange, StepRecord
from swarmbook.record.page import code, collapsible, muted, table
from swarmbook.render.change_table import COLUMNS, change_rows, folded_changes, listed_rows

_MAX_OPEN_ROWS = 8


def changes_section(steps: Sequence[StepRecord]) -> Markup:
    """Render the changes that were made or attempted, and the requests with unknown effects, if there are any."""
    made: list[RecordedChange] = []
    attempted: list[RecordedChange] = []
    for step in steps:
        made += step.made
        attempted += step.attempted
    parts = [_short_table(made)]
    if attempted:
        explanation = muted("A step started these changes, and did not report that it finished them.")
        parts += [tag("h3", "Attempted"), explanation, _short_table(attempted)]
    if requests := _request_rows(steps):
        parts += [tag("h3", "Requests with unknown effects"), table(("hosts", "request", "times"), requests, (2,))]
    return join_markup(parts)


def _request_rows(steps: Sequence[StepRecord]) -> list[tuple[str, tuple[object, ...]]]:
    return [("", (request.hosts, code(request.text), request.count)) for step in steps for request in step.requests]


def step_changes(step: StepRecord) -> Markup:
    """Render every change of one step, in the order in which the step planned them."""
    attempted = [(hosts, f"attempted: {description}") for hosts, description in listed_rows(step.attempted)]
    return _table([*listed_rows(step.made), *attempted])


def _short_table(changes: Sequence[RecordedChange]) -> Markup:
    """Render the first rows and the last row, which counts the routine changes. Fold the rows between them."""
    rows = change_rows(changes)
    if len(rows) <= _MAX_OPEN_ROWS + 1:
        return _table(rows)
    shown = rows[:_MAX_OPEN_ROWS]
    rest = rows[_MAX_OPEN_ROWS:]
    if folded_changes(changes):
        shown.append(rest.pop())
    more = collapsible("Other changes", format_count(len(rest), "row"), _table(rest), printed=True)
    return join_markup((_table(shown), more))


def _table(rows: Iterable[tuple[str, str]]) -> Markup:
    cells = [("", (hosts, _description_html(description))) for hosts, description in rows]
    return table(COLUMNS, cells) if cells else Markup("")


def _description_html(description: str) -> object:
    """Fold the lines after the first, such as a diff."""
    first_line, _, rest = description.partition("\n")
    return collapsible(first_line, "", tag("pre", rest), printed=True) if rest else first_line
