"""A notebook declares every parameter that its steps can read, even on code paths that no quick test covers.

A static walk follows names from the notebook's cells through ``swarmbook.phases``. It does not see parameters that
the book reads on behalf of a step.
"""

import ast
import functools
import json
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from swarmbook.params.phase_view import PARAMETERS_BY_METHOD
from swarmbook.params.schema import Params
from tests.unit.source import tree_of

ROOT = Path(__file__).parents[3]
FILES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for folder in ("phases", "components")
    for path in (ROOT / "swarmbook" / folder).rglob("*.py")
}
#: Parameters that these functions and classes may read without a declaration. `Source` and `source_of` read another
#: cluster's parameters. `member_probe` reads the port only if its caller requests it. `_source_to_restore` reads
#: its parameters only in notebooks 12 and 27.
EXEMPT = {
    "Source": {"mariadb_port"},
    "source_of": {"mariadb_binlog_days", "mariadb_port", "with_endpoint"},
    "_source_to_restore": {"restore_cluster", "standby_of"},
    "member_probe": {"mariadb_port"},
}
#: These functions are skipped. The first creates a book with its own parameters, and the second uses all parameters.
OWN_PARAMETERS = ("swarmbook.components.consul.self_test.ensure_tested", "swarmbook.phases.outage.start_docker")

#: Maps each name in a module to its definition, or to the full name that it imports.
Scope = Mapping[str, ast.AST | str]


def scope_of(tree: ast.Module) -> Scope:
    scope: dict[str, ast.AST | str] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom):
            scope |= {each.asname or each.name: f"{node.module}.{each.name}" for each in node.names}
    for node in tree.body:
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            scope[node.name] = node
        elif isinstance(node, (ast.Assign, ast.AnnAssign)):
            scope[ast.unparse(node.targets[0] if isinstance(node, ast.Assign) else node.target)] = node
    return scope


@functools.cache
def module(name: str) -> Scope:
    return scope_of(tree_of(FILES[name])) if name in FILES else {}


def reads(code: ast.AST | str | None, scope: Scope, visited: set[ast.AST | str]) -> Iterator[str]:
    """Yield the attributes of ``params`` that this code reads, directly or through the names that it uses."""
    if code is None or code in visited:
        return
    if code in OWN_PARAMETERS:
        return
    visited.add(code)
    if isinstance(code, str):
        module_name, _, name = code.rpartition(".")
        yield from reads(module(module_name).get(name), module(module_name), visited)
        return
    for node in ast.walk(code):
        if isinstance(node, ast.Name):
            yield from reads(scope.get(node.id), scope, visited)
        elif isinstance(node, ast.Attribute):
            owner = ast.unparse(node.value)
            if isinstance(imported := scope.get(owner), str):
                yield from reads(f"{imported}.{node.attr}", scope, visited)
            elif owner.endswith("params") and node.attr not in EXEMPT.get(getattr(code, "name", ""), ()):
                yield node.attr


def parameters_read_by(notebook: Path) -> set[str]:
    cells = json.loads(notebook.read_text())["cells"]
    tree = ast.parse("\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"))
    return set(reads(tree, scope_of(tree), set()))


@pytest.mark.parametrize("notebook", sorted((ROOT / "notebooks").glob("*.ipynb")), ids=lambda path: path.stem)
def test_a_notebook_declares_every_parameter_that_its_steps_read(notebook: Path) -> None:
    view = Params().view(notebook.name[:2])
    assert {name for name in parameters_read_by(notebook) if not hasattr(view, name)} == set()


def test_the_source_scan_finds_a_parameter_that_only_one_drill_fault_reads() -> None:
    assert "consul_management_token" in parameters_read_by(ROOT / "notebooks" / "30_drill.ipynb")


def test_a_view_checks_every_parameter_that_a_method_reads():
    methods = scope_of(tree_of(ROOT / "swarmbook/params/schema.py"))["Params"].body
    read = {
        method.name: {node.attr for node in ast.walk(method) if isinstance(node, ast.Attribute)}
        & {*Params.model_fields}
        for method in methods
        if isinstance(method, ast.FunctionDef) and not method.name.startswith("_")
    }
    # The names only keep a secret from being equal to one of them.
    del read["names"], read["view"]
    assert read == {name: set(parameters) for name, parameters in PARAMETERS_BY_METHOD.items()}
