"""A notebook that is run interactively, in a kernel started as JupyterLab would start it, leaves a run record."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import nbformat
import pytest
from jupyter_client.manager import KernelManager, start_new_kernel

from swarmbook.model import states
from swarmbook.model.phases import PHASES
from swarmbook.record.audit import audit
from swarmbook.record.audit_all import audit_all
from swarmbook.record.reader import read_record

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
def kernel(root: Path) -> Iterator[tuple[KernelManager, Any]]:
    env = {**os.environ, "JPY_SESSION_NAME": f"notebooks/{NOTEBOOK}", "SWARMBOOK_HOME": str(root), "SWARMBOOK_BOARD": "off"}  # fmt: skip
    manager, client = start_new_kernel(kernel_name="python3", env=env, cwd=str(root / "notebooks"))
    yield manager, client
    client.stop_channels()
    if manager.has_kernel:
        manager.shutdown_kernel()


@pytest.fixture
def run_cell(kernel: tuple[KernelManager, Any]) -> Callable[[str], str]:
    """Return a function that runs a cell and returns its status."""
    _, client = kernel

    def run(source: str) -> str:
        return str(client.execute_interactive(source, timeout=120, output_hook=lambda _: None)["content"]["status"])

    assert run(WITHOUT_LAB_REQUIREMENTS) == "ok"
    return run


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
    assert run_cell(bootstrap) == "ok", "opening the book again ends the record"
    assert not list(root.glob("clusters/.records/lab/drafts/*"))

    summary = json.loads((run / "summary.json").read_text())
    assert (summary["status"], summary["exit_code"]) == (states.FAILED, 1)
    (chapter,) = summary["chapters"]
    titles = ["Check the prerequisites", "Custom cell", "See what will be built", "Custom cell"]
    titles += [chapter["steps"][-1]["title"]]
    assert "parameters" in titles[-1]
    ended = [states.COMPLETED, states.FAILED, states.COMPLETED, states.COMPLETED, states.NOT_RUN]
    assert [(step["title"], step["status"]) for step in chapter["steps"]] == list(zip(titles, ended))
    assert [step.get("unknown_effects", False) for step in chapter["steps"]] == [False, True, False, True, False]
    kept = nbformat.read(run / NOTEBOOK, 4)
    nbformat.validate(kept)
    assert [cell.source for cell in kept.cells if cell.cell_type == "code"][1:] == [
        prerequisites, "1 / 0", picture, "answer = 6 * 7\nprint('is', 'it')\nanswer",
    ]  # fmt: skip
    pictures = [output for output in kept.cells[-3].outputs if output.output_type == "display_data"]
    assert pictures and "text/html" in pictures[0].data
    assert "ZeroDivisionError" in str(kept.cells) and "42" in str(kept.cells[-1].outputs)
    assert [output.text for output in kept.cells[-1].outputs if output.output_type == "stream"] == ["is it\n"]
    assert audit(run, root).exit_code == 0
    assert "BY HAND" in (run / "report.html").read_text()


@pytest.mark.slow
@pytest.mark.needs("ssh-keygen")
def test_a_killed_kernel_loses_only_the_cell_in_progress(
    root: Path, kernel: tuple[KernelManager, Any], run_cell: Callable[[str], str], until: Callable[..., object]
) -> None:
    cells = [cell.source for cell in nbformat.read(root / "notebooks" / NOTEBOOK, 4).cells if cell.cell_type == "code"]
    for source in cells[:3]:
        assert run_cell(source) == "ok"
    (run,) = (root / "runs" / "lab").glob("2*")
    assert (audit(run, root).exit_code, audit(run, root).status) == (0, states.PARTIAL)
    assert "Skipped: " in (run / "report.html").read_text()
    first_version = shutil.copytree(run, root / "first")
    assert run_cell("open('input').close()") == "error"
    assert (audit(run, root).status, len(read_record(run).failures)) == (states.FAILED, 1)
    (root / "notebooks" / "input").touch()
    for source in ("open('input').close()", *cells[3:]):
        assert run_cell(source) == "ok"
    assert audit(run, root).notes == ()

    manager, client = kernel
    client.execute(f"open({str(root / 'started')!r}, 'w').close(); __import__('signal').pause()")
    until((root / "started").exists)
    manager.shutdown_kernel(now=True)
    (report,) = audit_all(run.parent, root).reports
    assert (report.exit_code, report.status, len(report.notes)) == (0, states.COMPLETED, 1)
    record = read_record(run)
    statuses = [step.status for step in record.steps]
    assert statuses == [states.COMPLETED, states.FAILED] + [states.COMPLETED] * (len(cells) - 2)
    assert not record.failures and (run / "report.html").exists()
    assert (run / "ledger.jsonl").read_bytes().startswith((first_version / "ledger.jsonl").read_bytes())

    shutil.rmtree(run)
    first_version.rename(run)
    assert audit(run, root).exit_code == 1, "an earlier version cannot replace the latest"


@pytest.mark.long
def test_plain_papermill_does_not_record_inspection_cells_as_steps(root: Path) -> None:
    command = [sys.executable, "-m", "papermill", f"notebooks/{NOTEBOOK}", "out.ipynb"]
    subprocess.run(command, cwd=root, env={**os.environ, "SWARMBOOK_HOME": str(root)}, check=True, capture_output=True)
    (run,) = (root / "runs" / "lab").glob("2*")
    (chapter,) = json.loads((run / "summary.json").read_text())["chapters"]
    assert [step["title"] for step in chapter["steps"]] == [step.title for step in PHASES[NUMBER].steps]


@pytest.mark.slow
@pytest.mark.needs("ssh-keygen")
def test_a_password_in_an_interactive_cell_is_masked_in_the_record(root: Path, run_cell: Callable[[str], str]) -> None:
    cells = [cell.source for cell in nbformat.read(root / "notebooks" / NOTEBOOK, 4).cells if cell.cell_type == "code"]
    for source in ("token = 'Rose-7730'", *cells[:2], "password = 'Tulip-8841'\nprint(password, token)"):
        assert run_cell(source) == "ok"
    assert run_cell("assert password[::-1] == '1488-piluT'") == "ok"
    (run,) = (root / "runs" / "lab").glob("2*")
    recorded = b"".join(path.read_bytes() for path in run.rglob("*") if path.is_file())
    assert b"print(password, token)" in recorded
    assert b"Tulip-8841" not in recorded and b"Rose-7730" not in recorded
