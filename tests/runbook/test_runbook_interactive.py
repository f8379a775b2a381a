"""A notebook that is run interactively, in a kernel started as JupyterLab would start it, leaves a run record."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import nbformat
import pytest
from jupyter_client.manager import KernelManager, start_new_kernel

from swarmbook.model import states
from swarmbook.model.phases import PHASES

ROOT = Path(__file__).parents[2]
NUMBER, NOTEBOOK = "00", "00_start_here.ipynb"
#: Lets the check of the prerequisites pass on a computer that cannot run a lab.
WITHOUT_LAB_REQUIREMENTS = """
from unittest.mock import patch
patch("swarmbook.providers.lab.provider.LabProvider.prerequisites", return_value=[]).start()
patch.multiple("swarmbook.phases.start.prerequisites", _MIN_DISK_BYTES=0, _MIN_MEMORY_BYTES=0).start()
"""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for folder in ("notebooks", "params"):
        shutil.copytree(ROOT / folder, tmp_path / "home" / folder)
    return tmp_path / "home"


@pytest.fixture
def run_cell(root: Path) -> Iterator[Callable[[str], str]]:
    """Return a function that runs a cell and returns its status."""
    env = {**os.environ, "JPY_SESSION_NAME": f"notebooks/{NOTEBOOK}", "SWARMBOOK_HOME": str(root), "SWARMBOOK_BOARD": "off"}  # fmt: skip
    manager: KernelManager
    manager, client = start_new_kernel(kernel_name="python3", env=env, cwd=str(root / "notebooks"))

    def run(source: str) -> str:
        return str(client.execute_interactive(source, timeout=120, output_hook=lambda _: None)["content"]["status"])

    assert run(WITHOUT_LAB_REQUIREMENTS) == "ok"
    yield run
    client.stop_channels()
    if manager.is_alive():
        manager.shutdown_kernel()


@pytest.mark.slow
@pytest.mark.needs("ssh-keygen")
def test_interactive_cells_are_recorded_as_a_run(root: Path, run_cell: Callable[[str], str]) -> None:
    cells = [cell.source for cell in nbformat.read(root / "notebooks" / NOTEBOOK, 4).cells if cell.cell_type == "code"]
    parameters, bootstrap, picture, prerequisites, *_ = cells
    for source in (parameters, bootstrap):
        assert run_cell(source) == "ok"
    assert not (root / "runs").exists(), "opening a notebook creates no record"
    assert run_cell(prerequisites) == "ok"
    assert run_cell("1 / 0") == "error"
    assert run_cell(picture) == "ok"
    assert run_cell("answer = 6 * 7\nprint('is', 'it')\nanswer") == "ok"
    (run,) = (root / "runs" / "lab").glob("2*")
    assert json.loads((run / "summary.json").read_text())["status"] == states.RUNNING
    assert run_cell(bootstrap) == "ok", "opening the book again seals the record"

    summary = json.loads((run / "summary.json").read_text())
    assert (summary["status"], summary["exit_code"]) == (states.PARTIAL, 1)
    (chapter,) = summary["chapters"]
    titles = ["Check the prerequisites", "A cell of one's own", "See what will be built", "A cell of one's own"]
    titles += [chapter["steps"][-1]["title"]]
    assert "Skipped: " in (run / "report.html").read_text() and "parameters" in titles[-1]
    ended = [states.COMPLETED, states.FAILED, states.COMPLETED, states.COMPLETED, states.NOT_RUN]
    assert [(step["title"], step["status"]) for step in chapter["steps"]] == list(zip(titles, ended))
    kept = nbformat.read(run / NOTEBOOK, 4)
    nbformat.validate(kept)
    assert [cell.source for cell in kept.cells if cell.cell_type == "code"][1:] == [
        prerequisites, "1 / 0", picture, "answer = 6 * 7\nprint('is', 'it')\nanswer",
    ]  # fmt: skip
    pictures = [output for output in kept.cells[-3].outputs if output.output_type == "display_data"]
    assert pictures and "text/html" in pictures[0].data
    assert "ZeroDivisionError" in str(kept.cells) and "42" in str(kept.cells[-1].outputs)
    assert [output.text for output in kept.cells[-1].outputs if output.output_type == "stream"] == ["is it\n"]
    audit = subprocess.run(
        [sys.executable, "-m", "swarmbook", "audit", str(run)], env={**os.environ, "SWARMBOOK_HOME": str(root)}, capture_output=True, text=True
    )  # fmt: skip
    assert audit.returncode == 0, audit.stdout + audit.stderr
    assert "BY HAND" in (run / "report.html").read_text()


@pytest.mark.slow
def test_the_record_is_sealed_when_the_kernel_exits(
    root: Path, run_cell: Callable[[str], str], until: Callable[..., object]
) -> None:
    cells = [cell.source for cell in nbformat.read(root / "notebooks" / NOTEBOOK, 4).cells if cell.cell_type == "code"]
    for source in cells[:4]:
        assert run_cell(source) == "ok"
    run_cell("exit()")
    (run,) = (root / "runs" / "lab").glob("2*")
    until((run / "manifest.json").exists, timeout=60)


@pytest.mark.long
def test_plain_papermill_does_not_record_inspection_cells_as_steps(root: Path) -> None:
    command = [sys.executable, "-m", "papermill", f"notebooks/{NOTEBOOK}", "out.ipynb"]
    subprocess.run(command, cwd=root, env={**os.environ, "SWARMBOOK_HOME": str(root)}, check=True, capture_output=True)
    (run,) = (root / "runs" / "lab").glob("2*")
    (chapter,) = json.loads((run / "summary.json").read_text())["chapters"]
    assert [step["title"] for step in chapter["steps"]] == [step.title for step in PHASES[NUMBER].steps]
