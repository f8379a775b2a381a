"""Find the parameters that a plain notebook assigns again before it reads them.

papermill injects the values below the cell with the tag ``parameters``, or at the top if there is no such cell. The
defaults in any later cell then replace the injected values.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Sequence

from swarmbook.model.notebooks import Cell, UserNotebook

_INJECTED_TAG = "injected-parameters"


def overwritten_parameters(notebook: UserNotebook, names: Iterable[str]) -> dict[str, int]:
    """Map each of these parameters that the notebook certainly overwrites to the number of the cell that does so."""
    position = _injection_point(notebook)
    cells = [cell for cell in notebook.cells[position or 0 :] if "skip-execution" not in cell.tags]
    find = _overwriting_python_cell if notebook.language == "python" else _overwriting_cell
    return {name: number for name in names if (number := find(cells, name))}


def has_parameters_cell(notebook: UserNotebook) -> bool:
    """Tell whether a cell's tag shows papermill where to inject the values."""
    return _injection_point(notebook) is not None


def overwritten_warning(name: str, cell: int) -> str:
    """Return the warning for an overwritten parameter."""
    return f"the value given for {name} is not used, because cell {cell} assigns {name} again"


def _injection_point(notebook: UserNotebook) -> int | None:
    for tag in (_INJECTED_TAG, "parameters"):
        for position, cell in enumerate(notebook.cells, 1):
            if tag in cell.tags:
                return position
    return None


def _overwriting_python_cell(cells: Sequence[Cell], name: str) -> int | None:
    # The parameter itself, and the functions and classes that refer to it.
    readers = {name}
    for cell in cells:
        for statement in UserNotebook.statements(cell):
            is_read = _may_read(statement, readers)
            if isinstance(statement, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
                if is_read:
                    readers.add(statement.name)
            elif is_read:
                return None
            elif name in _assigned_names(statement):
                return cell.number
    return None


def _may_read(statement: ast.stmt, names: set[str]) -> bool:
    for node in ast.walk(statement):
        match node:
            case ast.Name("get_ipython") if names & set(re.findall(r"\w+", ast.unparse(statement))):
                return True  # a magic or a shell command, whose text can refer to variables
            case ast.Name("globals" | "locals" | "vars" | "eval" | "exec"):
                return True
            case ast.Name(name, ast.Load()) | ast.AugAssign(ast.Name(name)) if name in names:
                return True
    return False


def _assigned_names(statement: ast.stmt) -> set[str]:
    targets: list[ast.expr] = []
    if isinstance(statement, ast.Assign):
        targets = statement.targets
    elif isinstance(statement, ast.AnnAssign) and statement.value is not None:
        targets = [statement.target]
    names = set()
    for target in targets:
        names |= {node.id for node in ast.walk(target) if isinstance(node, ast.Name)}
    return names


def _overwriting_cell(cells: Sequence[Cell], name: str) -> int | None:
    """Examine the first line that has the name. This covers the assignments of R, Julia and shells."""
    word = rf"\b{re.escape(name)}\b"
    for cell in cells:
        for line in cell.source.splitlines():
            if line.lstrip().startswith("#") or not re.search(word, line):
                continue
            is_assignment = re.match(rf"{word}\s*(<-|=(?!=))", line) and len(re.findall(word, line)) == 1
            return cell.number if is_assignment else None
    return None
