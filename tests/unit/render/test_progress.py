"""The progress line of a wait or a running step."""

import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import IPython
import pytest

from swarmbook.base import secrets
from swarmbook.base.activity import doing
from swarmbook.base.wait import wait_for
from swarmbook.render import progress
from swarmbook.render.progress import ActivityLine, Progress, progress_line


class Cell:
    """Records the lines that a notebook cell would show."""

    def __init__(self) -> None:
        self.lines: list[str] = []

    def update(self, data: dict[str, str], raw: bool) -> None:
        self.lines.append(data["text/plain"])


@pytest.fixture
def cell(monkeypatch: pytest.MonkeyPatch) -> Cell:
    cell = Cell()

    def display(data: dict[str, str], raw: bool, display_id: bool) -> Cell:
        cell.update(data, raw)
        return cell

    monkeypatch.setattr(IPython, "get_ipython", lambda: object())
    monkeypatch.setattr("swarmbook.render.progress.display", display)
    return cell


def test_progress_is_masked_and_cleared_at_the_end(cell: Cell) -> None:
    secrets.register("swordfish-swordfish")
    with Progress() as progress:
        for text in ("one", "one", "two swordfish-swordfish"):
            progress.show(text)
    assert cell.lines == ["one", f"two {secrets.MASK}", ""]


def test_the_last_progress_line_stays_visible_after_an_error(cell: Cell) -> None:
    with pytest.raises(ZeroDivisionError), Progress() as progress:
        progress.show("here it stood")
        _ = 1 / 0
    assert cell.lines == ["here it stood"]


def test_nothing_is_shown_outside_a_notebook(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def display(*_: Any, **__: Any) -> None:
        raise AssertionError("shown")

    monkeypatch.setattr("swarmbook.render.progress.display", display)
    with Progress() as progress:
        progress.show("one")
    assert capsys.readouterr().out == ""


@pytest.fixture
def interactive(cell: Cell, monkeypatch: pytest.MonkeyPatch) -> Cell:
    monkeypatch.setattr(progress, "is_interactive_kernel", lambda: True)
    return cell


def test_the_progress_line_of_a_step_is_updated_and_then_cleared(interactive: Cell) -> None:
    """A step always leaves exactly one output, so that the saved notebook does not depend on the step's duration."""
    secrets.register("swordfish-swordfish")
    with (
        ActivityLine(every_s=0.01),
        doing("sw2", "echo swordfish-swordfish\nsleep 5"),
        doing("sw1", "echo swordfish-swordfish\nsleep 5"),
    ):
        until(lambda: interactive.lines[-1].endswith(f" s · sw1, sw2: echo {secrets.MASK} sleep 5"))
    assert interactive.lines[0] == interactive.lines[-1] == ""
    interactive.lines.clear()
    with ActivityLine(every_s=60):
        pass
    assert interactive.lines == [""]


def test_the_progress_line_of_a_step_is_also_cleared_after_an_error(interactive: Cell) -> None:
    with pytest.raises(ZeroDivisionError), ActivityLine(every_s=0.01):
        until(lambda: interactive.lines[-1].endswith(" s · working"))
        _ = 1 / 0
    assert interactive.lines[-1] == ""


def test_a_run_writes_its_current_activity_to_a_file_in_its_folder(
    cell: Cell, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(IPython, "get_ipython", lambda: SimpleNamespace(kernel=object()))
    with ActivityLine(every_s=60):
        assert cell.lines == [""], "an interactive kernel shows the line"
    cell.lines.clear()
    monkeypatch.setenv("SWARMBOOK_RUN_DIR", str(tmp_path))
    with ActivityLine(every_s=0.01), doing("sw1", "waits: sw1 runs 1-big.sql"):
        until(lambda: [file.read_text() for file in tmp_path.iterdir()] == ["sw1: waits: sw1 runs 1-big.sql"])
        assert cell.lines == [], "a run's kernel writes only to the folder"
    assert list(tmp_path.iterdir()) == []


def test_a_wait_reports_its_last_observed_state(interactive: Cell) -> None:
    answers = iter([(False, "b2: starting"), (False, 7), (True, "")])

    def sleep(_: float) -> None:
        reported.append(progress_line(3.2))

    reported: list[str] = []
    wait_for("every member is Synced", lambda: next(answers), timeout_s=9, sleep=sleep)
    assert reported == ["3 s · waiting for: every member is Synced (now b2: starting)"] * 2
    assert progress_line(0) == "0 s · working", "a finished wait is not shown"


def test_a_long_activity_description_is_truncated_in_the_progress_line(interactive: Cell) -> None:
    with doing("sw1", "x" * 500):
        assert len(progress_line(1)) < 160 and progress_line(1).endswith("…")


def until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.001)
