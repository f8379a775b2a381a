"""The notebooks of the latest release keep working."""

import ast
import inspect
from annotationlib import Format
from collections.abc import Callable
from pathlib import Path
from typing import Any

import nbformat
import pytest

from swarmbook.params import params_from_namespace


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
