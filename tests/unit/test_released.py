"""Released import paths and notebooks keep working, and older notebooks report how to upgrade."""

import ast
import inspect
import pkgutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import papermill
import pytest

import swarmbook
from swarmbook._released import MOVED, REMOVED
from swarmbook.base.errors import UsageError
from swarmbook.cli.shipped import upgrade
from swarmbook.params import params_from_namespace

STYLES = [
    "import {old}; found = {old}",
    "import {old} as found",
    "from {parent} import {name} as found",
    "found = importlib.import_module('{old}')",
    "from {old} import __name__ as name; found = sys.modules[name]",
]


def cells(path: Path) -> list[Any]:
    return [cell for cell in nbformat.read(path, 4).cells if cell.cell_type == "code"]


def imports(path: Path) -> str:
    return "\n".join(line for cell in cells(path) for line in cell.source.splitlines() if line.startswith("from "))


@pytest.mark.slow
@pytest.mark.parametrize("style", STYLES)
def test_the_old_import_path_of_a_moved_module_imports_the_current_module(style: str) -> None:
    """Each import style runs in a new process, so that the import hook is used instead of the module cache."""
    lines = ["import importlib, sys"]
    for old, current in sorted(MOVED.items(), reverse=True):  # import each module before its parent package
        parent, _, name = old.rpartition(".")
        lines.append(style.format(old=old, parent=parent, name=name))
        lines.append(f"assert found is importlib.import_module('{current or old}'), '{old}'")
        lines.append(f"assert found.__spec__.name == '{current or old}', '{old}'")
    done = subprocess.run([sys.executable, "-c", "\n".join(lines)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_no_moved_module_name_shadows_a_current_module() -> None:
    for old in [*MOVED, *REMOVED]:
        *parents, name = old.split(".")[1:]
        folder = Path(swarmbook.__file__).parent.joinpath(*parents)
        assert name not in {module.name for module in pkgutil.iter_modules([str(folder)])}, old


@pytest.mark.slow
def test_the_released_notebooks_import_and_call_existing_steps(old_project: Callable[[str], Path]) -> None:
    notebooks = sorted(old_project("2463755").glob("notebooks/*.ipynb"))
    assert len(notebooks) == 23
    for path in notebooks:
        namespace: dict[str, Any] = {}
        parameters, _bootstrap, *steps = cells(path)
        exec(f"{parameters.source}\n{imports(path)}", namespace)
        assert params_from_namespace(path.name[:2], namespace).cluster == "lab"
        assert steps, path.name
        for cell in steps:
            call = ast.parse(cell.source, mode="eval").body
            assert isinstance(call, ast.Call), cell.source
            step = eval(ast.unparse(call.func), namespace)
            inspect.signature(step).bind(*call.args, **{str(each.arg): each.value for each in call.keywords})


@pytest.mark.slow
def test_outdated_notebooks_suggest_init_upgrade_and_import_cleanly_afterwards(
    old_project: Callable[[str], Path],
) -> None:
    project = old_project("b696059")
    notebooks = sorted(project.glob("notebooks/*.ipynb"))
    assert len(notebooks) == 11
    # The other three import only consul, galera or provision, which exist.
    for path in (path for path in notebooks if path.name[:2] not in ("04", "07", "91")):
        with pytest.raises(UsageError, match="swarmbook init --upgrade"):
            exec(imports(path), {})
    upgrade(project)
    for path in notebooks:
        exec(imports(path), {})


@pytest.mark.slow
def test_run_and_papermill_suggest_the_upgrade_for_an_older_notebook(
    old_project: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    project = old_project("b696059")
    monkeypatch.setenv("SWARMBOOK_HOME", str(project))
    (project / "mine.yaml").write_text("cluster: lab\n")
    command = [sys.executable, "-m", "swarmbook", "run", "mine.yaml"]
    done = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "swarmbook init --upgrade" in done.stdout + done.stderr
    notebook = project / "notebooks" / "03_build_swarm.ipynb"
    with pytest.raises(papermill.PapermillExecutionError, match="swarmbook init --upgrade"):
        papermill.execute_notebook(notebook, notebook, progress_bar=False)
    shown = [line for cell in cells(notebook) for output in cell.outputs for line in output.get("traceback", [])]
    assert shown[-1].split() == ["next:", "swarmbook", "init", "--upgrade"], "JupyterLab displays these lines"
    assert f"notebooks/{notebook.name}" in upgrade(project)[0], "a notebook that failed in place is still unchanged"
