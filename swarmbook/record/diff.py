"""Compare the checks and parameters of two runs."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, replace
from enum import Enum
from pathlib import Path
from typing import Any

from swarmbook.base.text import truncate
from swarmbook.model.checks import Check, Table
from swarmbook.model.record import Record
from swarmbook.model.registry import step_title
from swarmbook.model.released_checks import title_of
from swarmbook.record.reader import read_unbroken


class State(str, Enum):
    """How a check or a parameter changed between the earlier and the later run."""

    SAME = "same"
    CHANGED = "changed"  # a different value; for a check, with the same result
    FIXED = "fixed"  # a check that failed now passes
    BROKE = "broke"  # a check that passed now fails
    NEW = "new"
    GONE = "gone"

    def __str__(self) -> str:
        return self.value


@dataclass(frozen=True)
class Difference:
    """One check or parameter in which two runs differ.

    Args:
        kind: ``check`` or ``parameter``.
        chapter: The notebook's number and name; empty for a parameter.
        name: The check's or parameter's name. Repeated names within a step are numbered.
        before: The earlier value as text; empty if there is none.
        after: The later value as text; empty if there is none.
    """

    kind: str
    state: State
    chapter: str
    step: str
    host: str
    name: str
    before: str
    after: str

    @property
    def where(self) -> str:
        """The notebook, step and host, omitting the empty ones."""
        return " / ".join(part for part in (self.chapter, self.step, self.host) if part)

    def displayed(self) -> Difference:
        """Return a copy with display titles instead of IDs."""
        if self.kind != "check":
            return self
        name = re.sub(r" \(\d+\)$", "", self.name)
        return replace(
            self,
            step=step_title(self.step),
            name=title_of("check", name) + self.name.removeprefix(name),
            before=_displayed(self.before),
            after=_displayed(self.after),
        )


def _displayed(text: str) -> str:
    """Reword a value from :func:`_text`, whose format is part of the JSON output."""
    if match := re.fullmatch(r"(.*) \((ok|FAILED), wanted (.*)\)", text, re.DOTALL):
        return f"{title_of('value', match[1])} ({match[2]}, expected {title_of('value', match[3])})"
    return title_of("value", text)


@dataclass(frozen=True)
class Comparison:
    """The result of comparing two runs.

    Args:
        before: The earlier run's ID.
        after: The later run's ID.
        counts: The number of items, by kind and state.
        differences: The items that differ, in notebook order.
    """

    before: str
    after: str
    counts: Mapping[str, Mapping[State, int]]
    differences: tuple[Difference, ...]

    @property
    def exit_code(self) -> int:
        """1 if they differ, else 0."""
        return 1 if self.differences else 0

    def to_json(self) -> dict[str, Any]:
        """Return the comparison as JSON data."""
        counts = {
            kind: {state.value: number for state, number in by_state.items()} for kind, by_state in self.counts.items()
        }
        differences = [{**asdict(d), "state": d.state.value} for d in self.differences]
        return {"before": self.before, "after": self.after, "counts": counts, "differences": differences}

    def counted(self, kind: str) -> str:
        """Describe the counts of one kind, as in ``4 same, 0 changed, ...``."""
        return ", ".join(f"{number} {state}" for state, number in self.counts[kind].items())

    def to_text(self) -> str:
        """Render a table of the differences, followed by the counts."""
        columns = ["", "state", "where", "name", self.before, self.after]
        shown = (d.displayed() for d in self.differences)
        rows = [[d.kind, d.state, d.where, d.name, _short(d.before), _short(d.after)] for d in shown]
        lines = [Table(columns, rows).to_text(), ""] if rows else []
        return "\n".join([*lines, *(f"{kind}s: {self.counted(kind)}" for kind in self.counts)])


def _short(text: str) -> str:
    return truncate(" ".join(text.split()), 60)


def compare_folders(before: Path, after: Path) -> Comparison:
    """Compare two runs by their ledgers.

    Example:
        >>> run = Path("tests/unit/kept/run-format-1")
        >>> compare_folders(run, run).differences
        ()

    Raises:
        UsageError: A folder is not a run's folder, or its ledger's hash chain is broken.
    """
    return compare(read_unbroken(before), read_unbroken(after))


def compare(before: Record, after: Record, numbers: Collection[str] | None = None) -> Comparison:
    """Compare two runs. ``numbers`` limits the compared checks to those notebooks."""
    pairs: dict[str, tuple[Mapping[_Key, Any], Mapping[_Key, Any]]] = {
        "parameter": (_parameters(before), _parameters(after)),
        "check": (_checks(before, numbers), _checks(after, numbers)),
    }
    counts: dict[str, dict[State, int]] = {}
    differences: list[Difference] = []
    for kind, (old, new) in pairs.items():
        is_check = kind == "check"
        states = Counter(dict.fromkeys((s for s in State if is_check or s not in (State.FIXED, State.BROKE)), 0))
        for key in _in_order(new, old):
            state = _state(old.get(key), new.get(key))
            states[state] += 1
            if state is not State.SAME:
                differences.append(Difference(kind, state, *key, before=_text(old, key), after=_text(new, key)))
        counts[kind] = dict(states)
    earlier, later = (record.run or record.folder.name for record in (before, after))
    return Comparison(earlier, later, counts, tuple(differences))


_Key = tuple[str, str, str, str]  # chapter, step, host, name


def _state(old: Check | str | None, new: Check | str | None) -> State:
    if old is None:
        return State.NEW
    if new is None:
        return State.GONE
    if isinstance(old, Check) and isinstance(new, Check):
        if old.ok != new.ok:
            return State.FIXED if new.ok else State.BROKE
        return State.SAME if (old.wanted, old.seen) == (new.wanted, new.seen) else State.CHANGED
    return State.SAME if old == new else State.CHANGED


def _text(values: Mapping[_Key, Any], key: _Key) -> str:
    value = values.get(key, "")
    if not isinstance(value, Check):
        return str(value)
    if value.ok and value.wanted == value.seen:
        return value.seen
    return f"{value.seen} ({'ok' if value.ok else 'FAILED'}, wanted {value.wanted})"


def _in_order(new: Iterable[_Key], old: Iterable[_Key]) -> list[_Key]:
    return sorted(dict.fromkeys([*new, *old]), key=lambda key: key[0])  # by notebook, then in original order


def _parameters(record: Record) -> dict[_Key, str]:
    return {
        ("", "", "", name): json.dumps(value, sort_keys=True, default=str)
        for name, value in sorted(record.parameters.items())
    }


def _checks(record: Record, numbers: Collection[str] | None) -> dict[_Key, Check]:
    values: dict[_Key, Check] = {}
    occurrences: Counter[_Key] = Counter()
    for step, check in record.checks:
        if numbers is not None and step.number not in numbers:
            continue
        key = (f"{step.number} {step.chapter}", step.title, check.host, check.name)
        occurrences[key] += 1
        values[key if occurrences[key] == 1 else (*key[:3], f"{check.name} ({occurrences[key]})")] = check
    return values
