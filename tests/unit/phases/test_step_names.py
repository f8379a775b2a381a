"""A step is defined under the name that notebooks call."""

import ast
from pathlib import Path

import pytest

from swarmbook.book.step import Look
from swarmbook.model.phases import PHASES
from swarmbook.phases.planner import steps_of
from tests.unit.source import nodes_of


@pytest.mark.parametrize("module", ["provision", "swarm", "consul", "galera"])
def test_a_public_module_renames_nothing_on_import(root: Path, module: str) -> None:
    nodes = nodes_of(root / "swarmbook" / f"{module}.py")
    assert [node.name for node in nodes if isinstance(node, ast.alias) and node.asname] == []


@pytest.mark.parametrize("number", PHASES)
def test_an_inspection_is_defined_under_its_registered_name(number: str) -> None:
    for entry, step in zip(PHASES[number].steps, steps_of(number)):
        if isinstance(step, Look):
            assert step.work.__name__ == entry.function.rpartition(".")[2]
