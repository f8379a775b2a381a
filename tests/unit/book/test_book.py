"""The step cycle: observe, plan, apply under the lock, observe again, and verify."""

import contextlib
import json
import re
from collections.abc import Iterator

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import CheckFailed, LockHeld, WorldError
from swarmbook.base.secrets import MASK, mask, register
from swarmbook.book.book import Book
from swarmbook.book.result import StepResult
from swarmbook.book.step import look
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.results import Counts
from swarmbook.model.step_output import STEP_MIME
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.steps import make_step


class CountingStep:
    """A fake step that counts up to three, and records the order of its method calls."""

    def __init__(self, book: Book, at: int, *, stuck: bool = False) -> None:
        self.book, self.at, self.stuck = book, at, stuck
        self.calls: list[str] = []

    def observe(self, book: Book) -> int:
        self.calls.append("observe")
        return self.at

    def plan(self, wanted: Params, seen: int) -> list[Change]:
        self.calls.append("plan")
        return [Change("sw1", Action.LABEL, (f"to {n}",)) for n in range(seen + 1, 4)]

    def apply(self, book: Book, wanted: Params, seen: int, changes: list[Change]) -> None:
        self.calls.append("apply")
        with pytest.raises(LockHeld), Cluster(book.cluster.name).lock("another run"):
            pass
        book.transcript.record("sw1", "count", 0, 0.1)
        self.at = seen if self.stuck else seen + len(changes)

    def verify(self, wanted: Params, seen: int) -> list[Check]:
        self.calls.append("verify")
        return [equal("sw1", "count", 3, seen)]

    def step(self) -> StepResult:
        return make_step("counting", observe=self.observe, plan=self.plan, apply=self.apply, verify=self.verify)(
            self.book
        )


@pytest.fixture
def book() -> Iterator[Book]:
    book = Book("02", Params())
    yield book
    book.close()


def test_changes_are_applied_and_the_state_is_observed_again(book: Book) -> None:
    phase = CountingStep(book, at=1)
    result = phase.step()
    assert phase.calls == ["observe", "plan", "apply", "observe", "verify"]
    assert result.output().counts == Counts(hosts=3, changes=2, checks=1)
    assert all(text in result.summary() for text in ("to 2", "to 3", "sw1"))
    assert [command.text for command in result.commands] == ["count"]


def test_a_step_that_is_already_complete_observes_once_and_changes_nothing(book: Book) -> None:
    CountingStep(book, at=0).step()
    phase = CountingStep(book, at=3)
    result = phase.step()
    assert phase.calls == ["observe", "plan", "verify"]
    assert (result.changes, result.commands, result.looked) == ((), (), False)


def test_a_step_without_changes_needs_no_lock(book: Book) -> None:
    with Cluster("lab").lock("another run"):
        assert CountingStep(book, at=3).step().changes == ()
        phase = CountingStep(book, at=2)
        with pytest.raises(LockHeld):
            phase.step()
    assert phase.calls == ["observe", "plan"]


def test_a_check_that_fails_after_apply_fails_the_step(book: Book) -> None:
    with raises(Code.CHECK_FAILED) as caught:
        CountingStep(book, at=1, stuck=True).step()
    assert re.fullmatch(r"sw1: count\D+3\D+1", caught.value.seen)
    assert "swarmbook run PARAMS --from 02" in str(caught.value)


def test_the_lock_is_released_when_apply_fails(book: Book) -> None:
    def broken(book: Book, wanted: Params, seen: int, changes: list[Change]) -> None:
        raise WorldError("broken")

    phase = CountingStep(book, at=1)
    phase.apply = broken  # type: ignore[method-assign]
    with pytest.raises(WorldError, match="broken"):
        phase.step()
    with Cluster("lab").lock("another run"):
        pass


def test_a_read_only_step_returns_its_table_or_fails_its_checks(book: Book) -> None:
    result = look(hosts=0)(lambda book: Table(["a"], [["b"]]))(book)
    assert result.output().counts == Counts()
    with pytest.raises(CheckFailed):
        look()(lambda book: [equal("sw1", "x", 1, 2)])(book)
    tried = look(traces="a row of its own")(lambda book: [equal("sw1", "x", 1, 1)])(book)
    assert "a row of its own" in tried.summary()
    skipped = look(traces="a row of its own")(lambda book: [])(book)
    assert "a row of its own" not in skipped.summary()


@pytest.mark.parametrize(
    ("number", "next"),
    [
        ("05", "swarmbook run PARAMS, which fixes what it can; 05_verify_swarm only checks"),
        ("03", "review the step's commands and output in 03_build_swarm; then: swarmbook run PARAMS --from 03"),
    ],
)
def test_a_failed_read_only_notebook_does_not_suggest_running_it_again(number: str, next: str) -> None:
    """The notebook changes nothing, so a second run would fail the same check."""
    book = Book(number, Params())
    with contextlib.closing(book), pytest.raises(CheckFailed) as caught:
        look()(lambda book: [equal("sw3", "state", "ready, active", "ready, pause")])(book)
    assert caught.value.next == next


def test_a_displayed_result_masks_secrets(book: Book) -> None:
    register("s3cr3t-value")
    book.transcript.record("sw1", "echo s3cr3t-value", 0, 0.1)
    result = StepResult(
        (Change("sw1", Action.REMOVE, ("s3cr3t-value <b>",)),),
        Table(["t"], [["s3cr3t-value"]]),
        book.transcript.since(0),
        3,
        0.5,
    )
    shown = result._repr_mimebundle_()
    assert "s3cr3t" not in str(shown)
    assert MASK in shown["text/plain"]
    assert "&lt;b&gt;" in shown["text/html"]
    assert "<details>" in shown["text/html"]
    data = json.loads(json.dumps(shown[STEP_MIME]))
    assert data["format"] == 3 and (data["hosts"], len(data["changes"]), data["checks"], data["failed"]) == (
        3,
        1,
        [],
        0,
    )
    assert data["table"] == {"columns": ["t"], "rows": [[MASK]]} and data["summary"] == mask(result.summary())
    assert data["commands"][0]["text"] == f"echo {MASK}"
