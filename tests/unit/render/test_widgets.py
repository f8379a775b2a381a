"""The confirmation prompt approves exactly the listed changes, once, and appears only in interactive notebooks."""

from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing
from swarmbook.book import book as books
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.model.change import Action, Change, Word
from swarmbook.params import Params
from swarmbook.render.widgets import confirm_box, is_interactive_kernel
from swarmbook.state.cluster import Cluster
from swarmbook.testing.errors import raises
from tests.unit.steps import make_step


def test_the_confirmation_prompt_accepts_only_the_exact_word() -> None:
    confirmations: list[int] = []
    box = confirm_box("DESTROY", ["sw1: <everything>"], lambda: confirmations.append(1))
    assert box.button.disabled and "&lt;everything&gt;" in box.children[0].value
    for wrong in ("destroy", "DESTROY ", "CANCEL"):
        box.word.value = wrong
        assert box.button.disabled
        box.button.click()
    assert not confirmations
    box.word.value = "DESTROY"
    assert not box.button.disabled
    box.button.click()
    box.button.click()
    assert confirmations == [1] and box.word.disabled and box.status.value.startswith("✔")


@pytest.fixture
def shown(home: Path, monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """Simulate an interactive notebook, and collect the displayed prompts."""
    found: list[Any] = []
    monkeypatch.setattr(books, "is_interactive_kernel", lambda: True)
    monkeypatch.setattr(books, "display", lambda what, **how: found.append(what))
    return found


def step(book: Book, things: list[str], done: list[str]) -> Any:
    return make_step(
        "taking away",
        plan=lambda wanted, seen: [
            Change("sw1", Action.REMOVE, (thing,), Word.DESTROY) for thing in things if thing not in done
        ],
        apply=lambda book, wanted, seen, changes: done.extend(change.things[0] for change in changes),
    )(book)


def test_a_confirmation_is_valid_once_and_only_for_the_listed_changes(shown: list[Any]) -> None:
    book, done = Book("90", Params(), cluster=Cluster("lab")), []
    with raises(Code.NOT_CONFIRMED, "1 item", "DESTROY"):
        step(book, ["data"], done)
    shown[-1].word.value = "DESTROY"
    shown[-1].button.click()
    with pytest.raises(ConfirmationMissing, match="2 items"):
        step(book, ["data", "more data"], done)
    assert not done, "the list of changes has grown since the confirmation"
    step(book, ["data"], done)
    assert done == ["data"]
    done.clear()
    with pytest.raises(ConfirmationMissing):
        step(book, ["data"], done)


def test_a_pytest_process_is_not_treated_as_an_interactive_kernel() -> None:
    assert not is_interactive_kernel()


def test_a_widget_comes_with_text_that_survives_its_kernel(monkeypatch: pytest.MonkeyPatch) -> None:
    outputs: list[Any] = []
    monkeypatch.setattr("IPython.get_ipython", object)
    monkeypatch.setattr("swarmbook.book.display.show", lambda value, **_: outputs.append(value))
    box = confirm_box("DESTROY", [], lambda: None)
    display(box)
    display("text")
    assert outputs[0]["text/plain"] and outputs[1:] == [box, "text"]
