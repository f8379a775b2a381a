"""The git filter hides the changes that JupyterLab makes when it runs and saves a notebook."""

import shutil
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from nbformat import v4

from tests.skips import require_programs
from tools.clean_notebook import clean


def run_and_save(path: Path) -> None:
    """Save a notebook as JupyterLab does after all its cells ran."""
    nb = nbformat.read(path, 4)
    nb.metadata.kernelspec.display_name = "Python 3 (ipykernel)"
    nb.metadata.language_info.version = "3.11.2"
    for count, cell in enumerate(nb.cells, 1):
        if cell.cell_type == "code":
            cell.execution_count = count
            cell.metadata.execution = {"iopub.status.busy": "2026-12-19T00:00:00Z"}
            cell.outputs = [v4.new_output("stream", text="said\n")]
    nbformat.write(nb, path)


def test_every_committed_notebook_is_clean(root: Path) -> None:
    for path in (root / "notebooks").glob("*.ipynb"):
        assert clean(path.read_text("utf-8")) == path.read_text("utf-8"), f"python3 tools/clean_notebook.py < {path}"
    assert clean("no notebook") == "no notebook" and clean("[1]") == "[1]"


@pytest.mark.slow
def test_git_sees_only_changes_to_cell_sources(root: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require_programs("git")
    # Put this Python first on PATH, because git runs the filter once per notebook and a pyenv shim is slow to start.
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")

    def git(*words: str) -> str:
        who = ("-c", "user.name=reader", "-c", "user.email=reader")
        return subprocess.run(["git", *who, *words], cwd=tmp_path, check=True, capture_output=True, text=True).stdout

    for name in ("notebooks", "tools/clean_notebook.py", ".gitattributes"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (shutil.copytree if (root / name).is_dir() else shutil.copy)(root / name, tmp_path / name)
    git("init", "-q")
    assert git("rev-parse", "--git-dir") == ".git\n"
    # Enable the filter as `make book` does.
    (line,) = (line for line in (root / "Makefile").read_text().splitlines() if "filter.notebook.clean" in line)
    command = line.removeprefix("\t@").replace("$$", "$")
    subprocess.run(["sh", "-c", command], cwd=tmp_path, check=True)
    git("add", ".")
    git("commit", "-qm", "the book")
    path = tmp_path / "notebooks" / "05_verify_swarm.ipynb"
    run_and_save(path)
    assert "said" in path.read_text() and git("diff") == ""
    git("add", "-u")
    assert git("status", "--porcelain") == ""
    path.write_text(path.read_text().replace("wait_timeout: int = 300", "wait_timeout: int = 600"))
    assert git("status", "--porcelain") == " M notebooks/05_verify_swarm.ipynb\n"
    assert "said" not in git("diff")

    # `make release` uses a linked worktree, in which .git is a file.
    git("worktree", "add", "-q", "--detach", "linked")
    run_and_save(tmp_path / "linked" / "notebooks" / path.name)
    assert git("-C", "linked", "diff") == ""
