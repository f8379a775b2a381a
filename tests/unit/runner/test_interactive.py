"""The record of an interactive notebook, with cells that run in a real kernel."""

import json
import os

import nbformat
import pytest
from jupyter_client.manager import start_new_kernel

from swarmbook.model import states
from swarmbook.record.reader import read_record

pytestmark = [pytest.mark.slow, pytest.mark.needs("ssh-keygen")]

OPENING = 'from swarmbook import open_book\nbook = open_book("n.ipynb", globals())'
FIRST = "open('input').close()"
SECOND = "1 + 1"


@pytest.fixture
def run_cells(home):
    """Open a notebook that has two cells under one heading. Return a function that runs cells in its kernel."""
    code = nbformat.v4.new_code_cell
    cells = [
        code("size: int = 1", metadata={"tags": ["parameters"]}),
        code(OPENING),
        nbformat.v4.new_markdown_cell("## Work"),
        code(FIRST),
        code(SECOND),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), home / "n.ipynb")
    (home / "web.yaml").write_text(json.dumps({"cluster": "servers", "hosts": ["web=ann@127.0.0.1"]}))
    env = {
        **os.environ,
        "JPY_SESSION_NAME": str(home / "n.ipynb"),
        "SWARMBOOK_HOME": str(home),
        "SWARMBOOK_PARAMS": "web.yaml",
    }
    manager, client = start_new_kernel(kernel_name="python3", env=env, cwd=str(home))

    def run(*sources):
        replies = [client.execute_interactive(source, timeout=60, output_hook=lambda _: None) for source in sources]
        return [reply["content"]["status"] for reply in replies]

    try:
        assert run(OPENING) == ["ok"]
        yield run
    finally:
        client.stop_channels()
        manager.shutdown_kernel()


def last_run(home):
    return max(home.glob("runs/*/2*"))


def outcome(home):
    summary = json.loads((last_run(home) / "summary.json").read_text())
    error = summary["chapters"][0].get("error") or {}
    return summary["status"], error.get("ename")


def test_only_the_same_cell_counts_as_a_retry(home, run_cells):
    assert run_cells(FIRST, SECOND) == ["error", "ok"]
    assert outcome(home) == (states.FAILED, "FileNotFoundError")
    (home / "input").touch()
    run_cells(FIRST)
    assert outcome(home) == (states.COMPLETED, None)

    assert run_cells("1 / 0", "total", "total = 0", "total") == ["error", "error", "ok", "ok"]
    assert outcome(home) == (states.FAILED, "ZeroDivisionError")


def test_the_record_holds_the_requests_of_every_book(home, run_cells):
    def commands_by_step():
        return [[command.text for command in step.commands] for step in read_record(last_run(home)).steps]

    second_book = 'with open_book("web.yaml") as other:\n    other.transcript.record("web", "touch a", 0, 0)'
    assert run_cells(second_book, "# open_book(path, globals())\nsize = 2") == ["ok", "ok"]
    assert commands_by_step() == [["touch a"], [], [], []]

    edited_opening = f'{OPENING}\nbook.transcript.record("web", "touch b", 0, 0)'
    assert run_cells(edited_opening, 'other.transcript.record("web", "touch c", 0, 0)') == ["ok", "ok"]
    assert commands_by_step() == [["touch b"], ["touch c"], [], []]
