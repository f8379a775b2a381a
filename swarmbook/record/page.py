"""The layout, tables and labels that all record pages share."""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from importlib.resources import files
from typing import Any

from swarmbook.base.markup import Markup, escape, join_markup, tag
from swarmbook.model import states
from swarmbook.model.results import StepRecord

#: The number of characters that fit into the narrowest column.
_MAX_UNBROKEN_LENGTH = 20
_STATUS_STYLES: Mapping[str, tuple[str, str, str]] = {
    states.COMPLETED: ("good", "✔", "Completed"),
    states.FAILED: ("bad", "✘", "Failed"),
    states.KERNEL_DIED: ("bad", "✘", "Failed: the kernel died"),
    states.TIMEOUT: ("bad", "✘", "Failed: timed out"),
    states.INTERRUPTED: ("warn", "■", "Interrupted"),
    states.PARTIAL: ("warn", "■", "Partial: steps were skipped"),
    states.RUNNING: ("warn", "?", "No end recorded: still running, or killed"),
    states.NOT_RUN: ("muted", "·", "not run"),
    states.PENDING: ("muted", "·", "not run"),
}


def status_style(status: str, steps: Iterable[StepRecord] = ()) -> tuple[str, str, str]:
    """Return the CSS class, symbol and label of a status."""
    steps = list(steps)
    if status == states.COMPLETED and any(step.warning for step in steps):
        return "warn", "!", "Completed with a warning"
    if status == states.COMPLETED and len(steps) == 1 and steps[0].untested:
        return "muted", "·", steps[0].untested_label
    return _STATUS_STYLES.get(status, ("warn", "?", status))


def status_badge(status: str, steps: Iterable[StepRecord] = ()) -> Markup:
    """Render a status as a coloured label."""
    kind, sign, text = status_style(status, steps)
    return tag("span", f"{sign} {text if kind != 'good' else 'ok'}", class_=f"mark {kind}")


def step_badge(step: StepRecord) -> Markup:
    """Render a step's status. Only a step that passed a check gets a tick."""
    if status_style(step.status, [step])[0] == "good" and not step.has_passed_check:
        return tag("span", "· done", class_="mark muted")
    return status_badge(step.status, [step])


def result_badge(good: bool, text: str) -> Markup:
    """Render text after a tick or a cross."""
    if good:
        return tag("span", f"✔ {text}", class_="mark good")
    return tag("span", f"✘ {text}", class_="mark bad")


def muted(text: object) -> Markup:
    """Render a de-emphasized paragraph."""
    return tag("p", text, class_="muted")


#: The positions at which a long value may wrap: after the separators in options, paths and addresses.
_WRAP_POINTS = re.compile(r"(?<=[,;:/=&|])(?=[^\s,;:/=&|])")


def code(text: object) -> Markup:
    """Render a value verbatim.

    A value that is too long for its line wraps between its parts, and within a part only if necessary.
    """
    words = re.split(r"(\s+)", str(text))
    return tag(
        "code",
        *(
            join_markup(_WRAP_POINTS.split(word), Markup("<wbr>")) if len(word) > _MAX_UNBROKEN_LENGTH else word
            for word in words
        ),
    )


def format_utc(timestamp: float) -> str:
    """Format a timestamp as a UTC date and time."""
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%d %H:%M:%S UTC") if timestamp else "unknown"


def format_duration(seconds: float) -> str:
    """Format a duration."""
    if seconds < 60:
        return f"{seconds:.1f} s"
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes} min {rest} s" if minutes < 60 else f"{minutes // 60} h {minutes % 60} min"


def collapsible(head: object, tail: object, body: object, *, opened: bool = False, printed: bool = False) -> Markup:
    """Render a collapsible section, whose summary line has ``head`` on the left and ``tail`` on the right.

    ``opened`` expands it initially, and ``printed`` expands it when the page is printed.
    """
    line = tag("summary", tag("span", head, class_="what"), tag("span", tail, class_="tail"))
    return tag("details", line, body, class_="open" if printed else None, open=opened)


def table(columns: Sequence[str], rows: Iterable[tuple[str, Sequence[object]]], numbers: Sequence[int] = ()) -> Markup:
    """Render a table.

    Each row is a pair of a CSS class, which may be empty, and the row's cells. ``numbers`` lists the numeric columns.
    """
    kinds = ["num" if at in numbers else None for at in range(len(columns))]
    head = tag("tr", *(tag("th", column, class_=kind) for column, kind in zip(columns, kinds)))
    lines = []
    for row_class, cells in rows:
        elements = [tag("td", cell, class_=kind, data_c=column) for cell, kind, column in zip(cells, kinds, columns)]
        lines.append(tag("tr", *elements, class_=row_class or None))
    return tag("table", tag("thead", head), tag("tbody", join_markup(lines)), class_="stack")


def value_table(values: Mapping[str, Any]) -> Markup:
    """Return a table of names and values."""
    return table(("name", "value"), (("", (key, code(_value_text(value)))) for key, value in values.items()))


def _value_text(value: Any) -> str:
    return value if isinstance(value, str) and value else json.dumps(value, sort_keys=True, default=str)


def html_page(title: str, body: Markup, *, pictures: bool = False) -> str:
    """Render a complete page that has no scripts and loads no resources. ``pictures`` allows embedded images."""
    style = files("swarmbook.record").joinpath("report.css").read_text(encoding="utf-8")
    images = "img-src data:; " if pictures else ""
    policy = f"default-src 'none'; {images}style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'"
    return (
        '<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8">'
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f"<title>{escape(title)}</title>\n<style>\n{style}</style></head>\n<body>\n{body}\n</body></html>\n"
    )
