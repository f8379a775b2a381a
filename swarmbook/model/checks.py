"""A check compares an expected value with an actual one. Tables display checks."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from typing import TYPE_CHECKING, Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed
from swarmbook.base.markup import Markup, tag
from swarmbook.base.sanitize import plain
from swarmbook.base.secrets import mask
from swarmbook.base.text import by_number, many, named
from swarmbook.base.titles import title_of

if TYPE_CHECKING:
    import pandas

__all__ = ["Check", "CheckTable", "Table", "alike", "equal"]

#: Of a failed check; its own background, since a notebook's page may be light or dark.
FAILED_STYLE = "text-align: left; color: #ffffff; background-color: #b3261e; font-weight: bold"


@dataclass(frozen=True)
class Check:
    """One thing that was looked at.

    Args:
        host: Where; ``cluster`` for what belongs to no single host.
        name: What was looked at.
        wanted: As text.
        seen: As text.
        ok: Whether it is as wanted.
        code: What it means when it is not.
    """

    host: str
    name: str
    wanted: str
    seen: str
    ok: bool
    code: Code = Code.CHECK_FAILED

    def __post_init__(self) -> None:
        # A user's check may hold numbers, also those of NumPy.
        for name, convert in (("wanted", str), ("seen", str), ("ok", bool)):
            object.__setattr__(self, name, convert(getattr(self, name)))

    def displayed(self) -> tuple[str, str, str]:
        """Return the title, the expected value and the actual value, worded for display."""
        return title_of("check", self.name), title_of("value", self.wanted), title_of("value", self.seen)

    def to_json(self) -> dict[str, Any]:
        """Return the check as plain data; the code only where it says more than that the check failed."""
        data = asdict(self)
        code = data.pop("code")
        return data if code is Code.CHECK_FAILED else {**data, "code": code.value}


def equal(host: str, name: str, wanted: object, seen: object) -> Check:
    """Build a check that is fine when both read the same."""
    return Check(host, name, str(wanted), str(seen), str(wanted) == str(seen))


#: How many hosts that differ in a value have a row each; what more of them have is one row that lists the values.
_ROWS_OF_A_CHECK = 3


def alike(checks: Iterable[Check]) -> list[tuple[str, Check]]:
    """Merge identical checks on several hosts into one row.

    Failed checks come first, and checks with the same name stay together.

    Where each of many hosts has a value of its own, as an address, one row lists them all.

    Args:
        checks: As they came.

    Returns:
        The hosts' names, and one of their checks, or one that stands for them.
    """
    groups: dict[tuple[bool, str, str, str], list[Check]] = {}
    found = list(checks)
    names = {name: at for at, name in enumerate(dict.fromkeys(check.name for check in found))}
    for check in sorted(found, key=lambda check: (check.ok, names[check.name])):
        groups.setdefault((check.ok, check.name, check.wanted, check.seen), []).append(check)
    alone: dict[str, list[Check]] = {}
    for own in groups.values():
        if own[0].ok and len(own) == 1:
            alone.setdefault(own[0].name, []).append(own[0])
    many_values = {name: own for name, own in alone.items() if len(own) > _ROWS_OF_A_CHECK}
    rows = []
    for own in groups.values():
        if len(own) == 1 and own[0].ok and own[0].name in many_values:
            if own[0] is not many_values[own[0].name][0]:
                continue
            own = many_values[own[0].name]
        rows.append((named(check.host for check in own), own[0] if len(own) == 1 or _same(own) else _listed(own)))
    return rows


def _same(own: Sequence[Check]) -> bool:
    return len({(check.wanted, check.seen) for check in own}) == 1


def _listed(own: Sequence[Check]) -> Check:
    """Return one check for many that are fine, each with a value of its own."""
    wanted = own[0].wanted if len({check.wanted for check in own}) == 1 else "varies by host"
    ordered = sorted(own, key=lambda check: by_number(check.host))
    values = (c.seen if c.seen == c.host else f"{c.host}: {title_of('value', c.seen)}" for c in ordered)
    return replace(own[0], wanted=wanted, seen=", ".join(values))


class Table:
    """Rows of text that show themselves: HTML for people, text for terminals, dicts for programs."""

    def __init__(self, columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
        self.columns = list(columns)
        self.rows = [[mask(plain(str(cell))) for cell in row] for row in rows]

    @property
    def frame(self) -> pandas.DataFrame:
        """Return the rows as a pandas data frame.

        pandas is imported here because the import takes half a second and most kernels do not need it.
        """
        import pandas

        return pandas.DataFrame(self.rows, columns=self.columns)

    def to_json(self) -> list[dict[str, str]]:
        """Return the rows as dictionaries."""
        return [dict(zip(self.columns, row)) for row in self.rows]

    def to_text(self, width: int = 0) -> str:
        """Render the rows in columns; where these do not fit, each row below its first cell, a line for each other one.

        Args:
            width: Characters that fit into a line; 0: as many as there are.
        """
        lines = [self.columns, *self.rows]
        widths = [max(len(line[i]) for line in lines) for i in range(len(self.columns))]
        if 0 < width < sum(widths) + 2 * (len(widths) - 1):
            label = max(map(len, self.columns[1:]), default=0)
            return "\n".join(
                "\n".join(
                    [first, *(f"  {name:<{label}}  {cell}" for name, cell in zip(self.columns[1:], rest) if cell)]
                )
                for first, *rest in self.rows
            )
        return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() for line in lines)

    def to_html(self) -> Markup:
        """Render the rows as an HTML table."""
        return _html(self.columns, [(cells, _WORDS) for cells in self.rows])

    def __repr__(self) -> str:
        return self.to_text()

    def _repr_html_(self) -> str:
        return self.to_html()


#: Words; JupyterLab sets tables as if they held numbers.
_WORDS = "text-align: left"


def _html(columns: Sequence[str], rows: Iterable[tuple[Sequence[str], str]]) -> Markup:
    """Render rows, each with the style of its first cell; a cell names its column, for pages too narrow for a table."""
    head = tag("tr", *(tag("th", column, style=_WORDS) for column in columns))
    lines = (
        tag(
            "tr",
            *(
                tag("td", cell, style=_WORDS if at else first, data_c=column)
                for at, (cell, column) in enumerate(zip(cells, columns))
            ),
        )
        for cells, first in rows
    )
    return tag("table", tag("thead", head), tag("tbody", *lines), class_="stack")


class CheckTable(Table):
    """Checks of one step, sorted as they came; ``raise_for_failures`` ends the step when one is not as wanted.

    Args:
        checks: The checks.
        next: The command to type if a check fails, where the step knows a better command than its phase does.
    """

    def __init__(self, checks: Iterable[Check], next: str = "") -> None:
        self.checks, self._next = list(checks), next
        columns = ["host", "check", "wanted", "seen", "result"]
        super().__init__(columns, [[c.host, c.name, c.wanted, c.seen, "ok" if c.ok else "FAILED"] for c in self.checks])

    def to_text(self, width: int = 0) -> str:
        """Render the checks with their display titles. ``columns`` and ``rows`` keep the IDs, for programs."""
        rows = ([c.host, *c.displayed(), "ok" if c.ok else "FAILED"] for c in self.checks)
        return Table(["host", "check", "expected", "actual", "result"], rows).to_text(width)

    def to_html(self) -> Markup:
        """Render them with the verdict first, where a narrow page shows it, and what several hosts share in one row."""
        rows = []
        for hosts, check in alike(self.checks):
            words = [mask(plain(text)) for text in (hosts, *check.displayed())]
            verdict = "✔ ok" if check.ok else "✘ FAILED"
            rows.append(([verdict, *words], _WORDS if check.ok else FAILED_STYLE))
        return _html(["result", "hosts", "check", "expected", "actual"], rows)

    @property
    def failed(self) -> list[Check]:
        """The checks that are not as wanted."""
        return [check for check in self.checks if not check.ok]

    def to_json(self) -> list[dict[str, Any]]:
        return [
            {k: mask(plain(v)) if isinstance(v, str) else v for k, v in check.to_json().items()}
            for check in self.checks
        ]

    def raise_for_failures(self, next: str) -> None:
        """Raise when a check failed.

        Args:
            next: The command to type.

        Raises:
            CheckFailed: Names every failed check; its code is the first one that says more than that.
        """
        if self.failed:
            seen = "\n".join("{}: {}: expected {}, actual {}".format(c.host, *c.displayed()) for c in self.failed[:20])
            count = (
                f"{len(self.failed)} of {many(len(self.checks), 'check')} failed"
                if len(self.checks) > 1
                else "the check failed"
            )
            raise CheckFailed(
                count,
                where=", ".join(dict.fromkeys(c.host for c in self.failed)),
                seen=mask(seen),
                next=self._next or next,
                code=min((c.code for c in self.failed), key=lambda code: code is Code.CHECK_FAILED),
            )
