"""Generated notebooks whose code cells write an independent trace of their execution."""

import json
import os
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import psutil
import pytest

import swarmbook.base.errors

ROOT = Path(swarmbook.base.errors.__file__).resolve().parents[2]


class Book:
    """Writes notebooks into a folder. Every code cell logs its start and end to a trace file."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.trace = folder / "trace"
        self.trace.touch()
        self.root = ROOT
        self.env = {"PYTHONPATH": os.pathsep.join([str(ROOT), os.environ.get("PYTHONPATH", "")])}

    def notebook(self, name: str, *cells: str, traced: bool = True) -> Path:
        """Write a notebook.

        A cell that starts with ``#`` is Markdown, and the prefix ``@tag `` adds a tag to a code cell.
        """
        nb = nbformat.v4.new_notebook()
        nb.metadata.update(kernelspec={"name": "python3", "display_name": "Python 3", "language": "python"})
        nb.metadata.update(language_info={"name": "python"})
        for index, source in enumerate(cells):
            if source.startswith("#"):
                nb.cells.append(nbformat.v4.new_markdown_cell(source))
                continue
            tags = []
            if source.startswith("@"):
                tag, _, source = source[1:].partition(" ")
                tags = [tag]
            if traced and "parameters" not in tags:
                note = f"open({str(self.trace)!r}, 'a').write('{{}} {name} {index}\\n');"
                source = f"{note.format('begin')}\n{source}\n{note.format('end')}"
            nb.cells.append(nbformat.v4.new_code_cell(source, metadata={"tags": tags}))
        path = self.folder / f"{name}.ipynb"
        nbformat.write(nb, path)
        return path

    def seen(self, word: str, name: str) -> set[int]:
        lines = (line.split() for line in self.trace.read_text().splitlines())
        return {int(line[2]) for line in lines if line[:2] == [word, name]}

    def statuses(self, path: Path, name: str) -> list[str]:
        """Return the cells' statuses, after checking each against the trace."""
        nb = nbformat.read(path, as_version=4)
        nbformat.validate(nb)
        begun, ended = self.seen("begin", name), self.seen("end", name)
        found = []
        for cell in nb.cells:
            status = cell.metadata.papermill.status
            found.append(status)
            assert status in {
                "pending", "running", "completed", "failed", "timeout", "interrupted", "kernel-died", "not-run",
            }  # fmt: skip
            noted = re.search(rf"begin {name} (\d+)", cell.source)
            # Injecting parameters shifts the cells, so read the cell's original number from its source.
            if noted:
                number = int(noted[1])
                assert (status == "completed") == (number in ended), (number, status)
                assert (status not in ("not-run", "pending")) == (number in begun), (number, status)
        if nb.metadata.papermill.status not in ("completed", "running"):
            assert "completed" not in found[next(i for i, s in enumerate(found) if s != "completed") :]
        return found


@pytest.fixture
def book(tmp_path: Path) -> Book:
    return Book(tmp_path)


@pytest.fixture
def until() -> Callable[..., Any]:
    """Return a function that waits, with a timeout, for a condition to become true."""

    def wait(what: Callable[[], Any], timeout: float = 300.0) -> Any:
        deadline = time.monotonic() + timeout
        while not (found := what()):
            assert time.monotonic() < deadline, "it did not happen"
            time.sleep(0.02)
        return found

    return wait


def gone(pid: int) -> bool:
    """Tell whether a process has exited. A zombie counts, because a container without an init may never reap it."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


@pytest.fixture(name="gone")
def _gone() -> Callable[[int], bool]:
    return gone


@pytest.fixture
def summary() -> Callable[[Path], dict[str, Any]]:
    return lambda folder: json.loads((folder / "summary.json").read_text())
