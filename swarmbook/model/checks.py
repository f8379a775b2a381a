"""A check compares an expected value with an actual one. Tables display checks."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import zip_longest
from typing import Any

lazy import pandas

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.base.markup import Markup, tag
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.secrets import mask
from swarmbook.base.text import format_count, format_hosts, natural_sort_key

__all__ = ["Check", "CheckTable", "Table", "alike", "equal"]

#: The style of a failed check. It sets a background, because the notebook's theme may be light or dark.
FAILED_STYLE = "text-align: left; color: #ffffff; background-color: #b3261e; font-weight: bold"
#: The actual values of checks that were not carried out.
_NOT_TESTED = re.compile(
    r"not (tested|tried|looked at|comparable|compared)\b|skipped\b|managed by the standby's source|0 of \d+ reached"
)


@dataclass(frozen=True)
class Check:
    """A comparison of an expected value with an actual value.

    Args:
        host: A node's name, or ``cluster`` for a cluster-wide check.
        name: The property that was checked.
        wanted: The expected value, as text.
        seen: The actual value, as text.
        ok: Whether the check passed.
        code: The error code if the check fails.
    """

    host: str
    name: str
    wanted: str
    seen: str
    ok: bool
    code: Code = Code.CHECK_FAILED

    def __post_init__(self) -> None:
        # Convert the fields, because a user's check may pass numbers or NumPy types.
        for name, convert in (("wanted", str), ("seen", str), ("ok", bool)):
            object.__setattr__(self, name, convert(getattr(self, name)))

    @property
    def result(self) -> str:
        """``ok``, ``FAILED``, ``not tested``, or ``note`` for a value that was compared with nothing."""
        if not self.ok:
            return "FAILED"
        if _NOT_TESTED.match(self.seen):
            return "not tested"
        return "note" if self.wanted == "-" else "ok"

    def to_json(self) -> dict[str, Any]:
        """Return the check as plain data. The default code is omitted."""
        data = asdict(self)
        code = data.pop("code")
        return data if code is Code.CHECK_FAILED else {**data, "code": code.value}


def skipped(name: str, reason: str) -> CheckTable:
    """Build the result of a step that the parameters turn off."""
    return CheckTable([Check("cluster", name, wanted="-", seen=f"skipped, because {reason}", ok=True)])


def equal(host: str, name: str, wanted: object, seen: object) -> Check:
    """Build a check that passes if both values have the same string form."""
    return Check(host, name, wanted=str(wanted), seen=str(seen), ok=str(wanted) == str(seen))


#: The maximum number of rows for a check that passes with a different value on each host. Beyond that, one row lists
#: all the values.
_MAX_ROWS_PER_CHECK = 3


def alike(checks: Iterable[Check]) -> list[tuple[str, Check]]:
    """Merge identical checks on several hosts into one row.

    Failed checks come first, and checks with the same name stay together.

    If many hosts each have their own value, such as an address, one row lists all values.

    Returns:
        For each row, the hosts' names and a check that represents them.
    """
    groups: dict[tuple[bool, str, str, str], list[Check]] = {}
    checks = list(checks)
    positions: dict[str, int] = {}
    for check in checks:
        positions.setdefault(check.name, len(positions))
    for check in sorted(checks, key=lambda check: (check.ok, positions[check.name])):
        groups.setdefault((check.ok, check.name, check.wanted, check.seen), []).append(check)
    singles: dict[str, list[Check]] = {}
    for group in groups.values():
        if _can_merge(group):
            singles.setdefault(group[0].name, []).append(group[0])
    many_values = {name: group for name, group in singles.items() if len(group) > _MAX_ROWS_PER_CHECK}
    rows = []
    for group in groups.values():
        if _can_merge(group) and group[0].name in many_values:
            if group[0] is not many_values[group[0].name][0]:
                continue
            group = many_values[group[0].name]
        rows.append(
            (
                format_hosts(check.host for check in group),
                group[0] if len(group) == 1 or _all_equal(group) else _merge_values(group),
            )
        )
    return rows


def _can_merge(group: Sequence[Check]) -> bool:
    return len(group) == 1 and group[0].result in ("ok", "note")


def _all_equal(group: Sequence[Check]) -> bool:
    return len({(check.wanted, check.seen) for check in group}) == 1


def _merge_values(group: Sequence[Check]) -> Check:
    wanted = group[0].wanted if len({check.wanted for check in group}) == 1 else "varies by host"
    ordered = sorted(group, key=lambda check: natural_sort_key(check.host))
    values = (check.seen if check.seen == check.host else f"{check.host}: {check.seen}" for check in ordered)
    return replace(group[0], wanted=wanted, seen=", ".join(values))


class Table:
    """Rows of text that can be rendered as HTML, as terminal text, or as dictionaries."""

    def __init__(self, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
        self.columns = list(columns)
        self.rows: list[list[str]] = []
        for row in rows:
            self.rows.append([mask(sanitize_text(str(cell))) for cell in row])

    @property
    def frame(self) -> pandas.DataFrame:
        """Return the rows as a pandas data frame.

        pandas is imported here because the import takes half a second and most kernels do not need it.
        """
        return pandas.DataFrame(self.rows, columns=self.columns)

    def to_json(self) -> list[dict[str, str]]:
        """Return the rows as dictionaries."""
        return [dict(zip(self.columns, row)) for row in self.rows]

    def to_text(self, width: int = 0) -> str:
        """Render the rows in columns. If they do not fit, render each row as a block with one line per cell.

        Args:
            width: The maximum line length; 0 for no limit.
        """
        rows: list[Sequence[str]] = [self.columns]
        for cells in self.rows:
            rows += zip_longest(*(cell.split("\n") for cell in cells), fillvalue="")
        widths = []
        for column in range(len(self.columns)):
            widths.append(max(len(row[column]) for row in rows))
        if 0 < width < sum(widths) + 2 * (len(widths) - 1):
            return _text_blocks(self.columns, self.rows)
        lines = []
        for row in rows:
            padded = [cell.ljust(column_width) for cell, column_width in zip(row, widths)]
            lines.append("  ".join(padded).rstrip())
        return "\n".join(lines)

    def to_html(self) -> Markup:
        """Render the rows as an HTML table."""
        return _html(self.columns, [(cells, _LEFT_ALIGNED) for cells in self.rows])

    def __repr__(self) -> str:
        return self.to_text()

    def _repr_html_(self) -> str:
        return self.to_html()


def _text_blocks(columns: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    labels = columns[1:]
    label_width = max(map(len, labels), default=0)
    lines = []
    for heading, *cells in rows:
        lines.append(heading)
        for label, cell in zip(labels, cells):
            if cell:
                prefix = f"  {label:<{label_width}}  "
                lines.append(prefix + cell.replace("\n", "\n" + " " * len(prefix)))
    return "\n".join(lines)


#: JupyterLab right-aligns table cells by default, which suits only numbers.
_LEFT_ALIGNED = "text-align: left"


def _html(columns: Sequence[str], rows: Iterable[tuple[Sequence[str], str]]) -> Markup:
    """Render rows as an HTML table.

    Each row comes with the style for its first cell. Every cell carries its column's name, which narrow layouts show as
    a label.
    """
    head = tag("tr", *(tag("th", column, style=_LEFT_ALIGNED) for column in columns))
    lines = []
    for cells, first_style in rows:
        elements = []
        for position, (cell, column) in enumerate(zip(cells, columns)):
            style = _LEFT_ALIGNED if position else first_style
            content = tag("pre", cell) if "\n" in cell else cell
            elements.append(tag("td", content, style=style, data_c=column))
        lines.append(tag("tr", *elements))
    return tag("table", tag("thead", head), tag("tbody", *lines), class_="stack")


class CheckTable(Table):
    """The checks of one step, in their original order.

    Args:
        checks: The checks.
        next: The command to suggest if a check fails. It overrides the phase's default.
    """

    def __init__(self, checks: Iterable[Check], next: str = "") -> None:
        self.checks = list(checks)
        self._next = next
        columns = ["host", "check", "wanted", "seen", "result"]
        super().__init__(
            columns,
            [
                [check.host, check.name, check.wanted, check.seen, "ok" if check.ok else "FAILED"]
                for check in self.checks
            ],
        )

    def with_checks(self, checks: Iterable[Check]) -> CheckTable:
        """Return a table of other checks with the same advice."""
        return CheckTable(checks, self._next)

    def to_text(self, width: int = 0) -> str:
        """Render the checks in columns, with the result of each."""
        rows = ([check.host, check.name, check.wanted, check.seen, check.result] for check in self.checks)
        return Table(["host", "check", "expected", "actual", "result"], rows).to_text(width)

    def to_html(self) -> Markup:
        """Render the checks, merging identical ones.

        The result column comes first, so that it is visible on narrow pages.
        """
        rows = []
        for hosts, check in alike(self.checks):
            words = [mask(sanitize_text(text)) for text in (hosts, check.name, check.wanted, check.seen)]
            verdict = {"ok": "✔ ok", "FAILED": "✘ FAILED"}.get(check.result, check.result)
            rows.append(([verdict, *words], _LEFT_ALIGNED if check.ok else FAILED_STYLE))
        return _html(["result", "hosts", "check", "expected", "actual"], rows)

    @property
    def failed(self) -> list[Check]:
        """The failed checks."""
        return [check for check in self.checks if not check.ok]

    def to_json(self) -> list[dict[str, Any]]:
        return [_masked_json(check) for check in self.checks]

    def raise_for_failures(self, next: str) -> None:
        """Raise an error if any check failed.

        Args:
            next: The command to suggest.

        Raises:
            CheckFailed: The error lists the failed checks, and has the code of the first failed check that sets one.
        """
        if self.failed:
            seen = "\n".join(
                f"{check.host}: {check.name}: expected {check.wanted}, actual {check.seen}"
                for check in self.failed[:20]
            )
            count = (
                f"{len(self.failed)} of {format_count(len(self.checks), 'check')} failed"
                if len(self.checks) > 1
                else "the check failed"
            )
            raise CheckFailed(
                count,
                where=", ".join(dict.fromkeys(check.host for check in self.failed)),
                seen=mask(seen),
                next=self._next or next,
                code=min((check.code for check in self.failed), key=lambda code: code is Code.CHECK_FAILED),
            )


def _masked_json(check: Check) -> dict[str, Any]:
    data = check.to_json()
    return {key: mask(sanitize_text(value)) if isinstance(value, str) else value for key, value in data.items()}
