"""Recorded host output, and the result that each probe must parse from it.

Each file in ``answers/PHASE/`` is one answer: ``probe`` (dotted path to a :class:`Probe`, or to a function that builds
one from ``arguments``), ``answer`` (the text), and ``gives`` (the expected fields of the result) or ``refused: true``.
"""

import dataclasses
import importlib
from enum import Enum
from pathlib import Path
from typing import Any

import pytest
import yaml

from swarmbook.params import Params
from swarmbook.ssh.probe import Probe, Refused

ANSWERS = Path(__file__).parents[1] / "answers"


def plain(value: Any) -> Any:
    """Convert a value to plain YAML data."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: plain(getattr(value, field.name)) for field in dataclasses.fields(value)}
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, dict):
        return {plain(key): plain(item) for key, item in value.items()}
    if isinstance(value, (frozenset, set)):
        return sorted(plain(item) for item in value)
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    return value


def probe_of(case: dict[str, Any]) -> Probe[Any]:
    """The probe that a case names. An argument ``params: {...}`` becomes a Params object."""
    module, _, name = case["probe"].partition(":")
    found = getattr(importlib.import_module(module), name)
    if isinstance(found, Probe):
        return found
    arguments = [
        Params(**a["params"]) if isinstance(a, dict) and "params" in a else a for a in case.get("arguments", [])
    ]
    probe = found(*arguments)
    assert isinstance(probe, Probe)
    return probe


@pytest.mark.parametrize(
    "file", [pytest.param(f, id=f"{f.parent.name}-{f.stem}") for f in sorted(ANSWERS.rglob("*.yaml"))]
)
def test_a_probe_parses_its_recorded_answer(file: Path) -> None:
    case = yaml.safe_load(file.read_text(encoding="utf-8"))
    assert set(case) <= {"case", "probe", "arguments", "answer", "gives", "refused"}, "unknown key in the case file"
    probe = probe_of(case)
    if case.get("refused"):
        with pytest.raises(Refused):
            probe.answer(case["answer"], "sw1")
        return
    actual, expected = plain(probe.answer(case["answer"], "sw1")), case["gives"]
    if isinstance(expected, dict) and isinstance(actual, dict):
        actual = {key: value for key, value in actual.items() if key in expected}
    assert actual == expected
