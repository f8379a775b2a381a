"""The notebooks of the latest release keep working."""

import ast
import inspect
from annotationlib import Format
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import pytest
from click.testing import CliRunner

from swarmbook.api.preflight import require_endpoint_steps
from swarmbook.base.errors import ParameterError
from swarmbook.cli import main
from swarmbook.params import Params, changed_in, params_from_namespace


def cells(path: Path) -> list[Any]:
    return [cell for cell in nbformat.read(path, 4).cells if cell.cell_type == "code"]


def imports(path: Path) -> str:
    return "\n".join(line for cell in cells(path) for line in cell.source.splitlines() if line.startswith("from "))


def calls_of_imported_names(steps: list[Any], namespace: dict[str, Any]) -> list[ast.Call]:
    nodes = [node for cell in steps for node in ast.walk(ast.parse(cell.source))]
    calls = [node for node in nodes if isinstance(node, ast.Call)]
    return [call for call in calls if ast.unparse(call.func).partition(".")[0] in namespace]


@pytest.mark.slow
def test_the_released_notebooks_import_and_call_existing_steps(old_project: Callable[[str], Path]) -> None:
    notebooks = sorted(old_project("a168ddad").glob("notebooks/*.ipynb"))
    assert len(notebooks) == 29
    checked = 0
    for path in notebooks:
        namespace: dict[str, Any] = {}
        parameters, _bootstrap, *steps = cells(path)
        exec(f"{parameters.source}\n{imports(path)}", namespace)
        assert params_from_namespace(path.name[:2], namespace).cluster == "lab"
        for call in calls_of_imported_names(steps, namespace):
            function = eval(ast.unparse(call.func), namespace)
            signature = inspect.signature(function, annotation_format=Format.STRING)
            signature.bind(*call.args, **{str(keyword.arg): keyword.value for keyword in call.keywords})
            checked += 1
    assert checked > 100


@pytest.mark.slow
def test_no_default_in_a_released_cell_overrides_the_parameter_file(old_project):
    file = Params(
        certificate_days=800,
        certificate_renew_days=90,
        mariadb_binlog_days=14,
        restore_snapshot="0123abcd",
        with_backups=True,
        with_watch=True,
        backup_repository="s3:https://s3.example.com/backups",
    )
    refused = set()
    for path in old_project("a168ddad").glob("notebooks/*.ipynb"):
        phase, namespace = path.name[:2], {}
        exec(cells(path)[0].source, namespace)
        if outdated := changed_in(phase, namespace):
            with pytest.raises(ParameterError) as caught:
                params_from_namespace(phase, namespace, file)
            for name in outdated:
                namespace[name] = Params.model_fields[name].default
                assert f"set {name} = {namespace[name]!r} in the cell" in str(caught.value)
            refused.add(phase)
        params = params_from_namespace(phase, namespace, file)
        assert all(getattr(params, name) == getattr(file, name) for name in outdated)
    assert refused >= {"07", "11", "26", "27"}


@pytest.mark.slow
def test_a_released_notebook_cannot_leave_the_endpoint_out(old_project, root, monkeypatch):
    project = old_project("a168ddad")
    monkeypatch.chdir(project)
    monkeypatch.setenv("SWARMBOOK_HOME", str(project))
    for number, steps in {"07": "endpoint.deploy(book), endpoint.elect(book)", "08": "endpoint.prove(book)"}.items():
        result = CliRunner().invoke(main, ["run", "params/lab.yaml", "--only", number])
        assert result.exit_code == 2 and steps in result.output
        (old,) = project.glob(f"notebooks/{number}_*")
        require_endpoint_steps(Params(with_endpoint=False), number, old)
        require_endpoint_steps(Params(), number, root / "notebooks" / old.name)
    assert not list(project.glob("runs/*/*"))


def test_a_former_default_in_a_cell_needs_the_file_only_if_it_removes_something():
    with pytest.raises(ParameterError, match="mariadb_binlog_days"):
        params_from_namespace("07", {"mariadb_binlog_days": 0}, Params())
    cell = {"mariadb_binlog_days": 0, "certificate_days": 365, "certificate_renew_days": 30}
    params = params_from_namespace("07", cell, Params(mariadb_binlog_days=0))
    assert (params.mariadb_binlog_days, params.certificate_days) == (0, 365)
    assert params_from_namespace("27", {"restore_snapshot": "latest"}, Params()).restore_snapshot == "latest"
