"""Only ``apply`` can make changes: the other methods get no book, or only read-only hosts."""

import inspect
from typing import Any

import pytest

from swarmbook.book.book import Book
from swarmbook.book.step import Look, Step
from swarmbook.model.phases import PHASES
from swarmbook.params import Params
from swarmbook.phases.planner import steps_of
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import ChangeRefused
from swarmbook.state.cluster import Cluster
from tests.unit.steps import make_step

ALL = [
    pytest.param(step, id=f"{number}-{entry.function}")
    for number, phase in PHASES.items()
    for entry, step in zip(phase.steps, steps_of(number))
]
STEPS = [param for param in ALL if isinstance(param.values[0], Step)]


@pytest.mark.parametrize("step", ALL)
def test_every_notebook_call_is_a_step_or_inspection_with_a_docstring(step: object) -> None:
    assert isinstance(step, (Step, Look))
    assert type(step).__doc__ if isinstance(step, Step) else step.__doc__


def test_step_names_are_unique_within_a_phase() -> None:
    for number in PHASES:
        names = [step.name for step in steps_of(number) if isinstance(step, Step)]
        assert len(set(names)) == len(names), number


@pytest.mark.parametrize("step", STEPS)
def test_plan_and_verify_do_not_receive_the_book(step: Step[Any, Any]) -> None:
    for verb in ("plan", "verify"):
        assert list(inspect.signature(getattr(step, verb)).parameters) == ["wanted", "seen"], verb


def test_observe_cannot_run_commands_or_upload_files(cluster: Cluster) -> None:
    def runs(book: Book) -> None:
        book.fleet["sw1"].run(sh("true"))

    def puts(book: Book) -> None:
        book.fleet["sw1"].put("/etc/x", "x")

    for acts in (runs, puts):
        book = Book("02", Params(nodes=["sw1", "sw2"], swarm_managers=1), cluster=cluster)
        with pytest.raises(ChangeRefused, match="sw1"):
            make_step("acting", observe=acts, plan=lambda wanted, seen: [])(book)
        book.close()
