"""Compare the checks and parameters of two runs."""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any

from swarmbook.base.text import truncate
from swarmbook.model.checks import Check, Table
from swarmbook.model.record import Record
from swarmbook.record.reader import read_unbroken


class ChangeKind(StrEnum):
    """How a check or a parameter changed between the earlier and the later run."""

    SAME = "same"
    CHANGED = "changed"  # the value differs, but a check still passes or still fails
    FIXED = "fixed"  # a check that failed now passes
    BROKE = "broke"  # a check that passed now fails
    NEW = "new"
    GONE = "gone"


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
    state: ChangeKind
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


@dataclass(frozen=True)
class Comparison:
    """The comparison of two runs: their IDs, the counts by kind and state, and the differences in notebook order."""

    before: str
    after: str
    counts: Mapping[str, Mapping[ChangeKind, int]]
    differences: tuple[Difference, ...]

    @property
    def exit_code(self) -> int:
        """1 if the runs differ, and 0 otherwise."""
        return 1 if self.differences else 0

    def to_json(self) -> dict[str, Any]:
        """Return the comparison as JSON data."""
        counts = {}
        for kind, by_state in self.counts.items():
            counts[kind] = {state.value: number for state, number in by_state.items()}
        differences = [{**asdict(difference), "state": difference.state.value} for difference in self.differences]
        return {"before": self.before, "after": self.after, "counts": counts, "differences": differences}

    def describe_counts(self, kind: str) -> str:
        """Describe the counts for either checks or parameters, as in ``4 same, 0 changed, ...``."""
        return ", ".join(f"{number} {state}" for state, number in self.counts[kind].items())

    def to_text(self) -> str:
        """Render a table of the differences, followed by the counts."""
        columns = ["", "state", "where", "name", self.before, self.after]
        rows = [
            [
                difference.kind,
                difference.state,
                difference.where,
                difference.name,
                _shorten(difference.before),
                _shorten(difference.after),
            ]
            for difference in self.differences
        ]
        lines = [Table(columns, rows).to_text(), ""] if rows else []
        return "\n".join([*lines, *(f"{kind}s: {self.describe_counts(kind)}" for kind in self.counts)])


def _shorten(text: str) -> str:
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
        "parameter": (_parameters_by_key(before), _parameters_by_key(after)),
        "check": (_checks_by_key(before, numbers), _checks_by_key(after, numbers)),
    }
    counts: dict[str, dict[ChangeKind, int]] = {}
    differences: list[Difference] = []
    for kind, (old, new) in pairs.items():
        is_check = kind == "check"
        states = Counter(
            dict.fromkeys(
                (kind for kind in ChangeKind if is_check or kind not in (ChangeKind.FIXED, ChangeKind.BROKE)), 0
            )
        )
        for key in _sorted_keys(new, old):
            state = _change_kind(old.get(key), new.get(key))
            states[state] += 1
            if state is not ChangeKind.SAME:
                values = (_value_text(old, key), _value_text(new, key))
                differences.append(Difference(kind, state, *key, *values))
        counts[kind] = dict(states)
    earlier, later = (record.run or record.folder.name for record in (before, after))
    return Comparison(earlier, later, counts, tuple(differences))


_Key = tuple[str, str, str, str]  # identifies a check: notebook, step, host and check name


def _change_kind(old: Check | str | None, new: Check | str | None) -> ChangeKind:
    if old is None:
        return ChangeKind.NEW
    if new is None:
        return ChangeKind.GONE
    if isinstance(old, Check) and isinstance(new, Check):
        if old.ok != new.ok:
            return ChangeKind.FIXED if new.ok else ChangeKind.BROKE
        return ChangeKind.SAME if (old.wanted, old.seen) == (new.wanted, new.seen) else ChangeKind.CHANGED
    return ChangeKind.SAME if old == new else ChangeKind.CHANGED


def _value_text(values: Mapping[_Key, Any], key: _Key) -> str:
    value = values.get(key, "")
    if not isinstance(value, Check):
        return str(value)
    if value.ok and value.wanted == value.seen:
        return value.seen
    return f"{value.seen} ({'ok' if value.ok else 'FAILED'}, expected {value.wanted})"


def _sorted_keys(new: Iterable[_Key], old: Iterable[_Key]) -> list[_Key]:
    return sorted(dict.fromkeys([*new, *old]), key=lambda key: key[0])  # a stable sort by notebook


def _parameters_by_key(record: Record) -> dict[_Key, str]:
    return {
        ("", "", "", name): json.dumps(value, sort_keys=True, default=str)
        for name, value in sorted(record.parameters.items())
    }


def _checks_by_key(record: Record, numbers: Collection[str] | None) -> dict[_Key, Check]:
    values: dict[_Key, Check] = {}
    occurrences: Counter[_Key] = Counter()
    for step, check in record.checks:
        if numbers is not None and step.number not in numbers:
            continue
        key = (f"{step.number} {step.chapter}", step.title, check.host, check.name)
        occurrences[key] += 1
        values[key if occurrences[key] == 1 else (*key[:3], f"{check.name} ({occurrences[key]})")] = check
    return values
