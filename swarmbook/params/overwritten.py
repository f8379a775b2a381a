"""Find the parameters that a plain notebook assigns again before it reads them.

papermill injects the values below the cell with the tag ``parameters``, or at the top if there is no such cell. The
defaults in any later cell then replace the injected values.
"""

import ast
import re
from collections.abc import Iterable, Sequence
from enum import Enum, auto

from swarmbook.model.notebooks import Cell, UserNotebook

_INJECTED_TAG = "injected-parameters"
_ALWAYS_TRUE = ("True", "__name__ == '__main__'")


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
    search = _UseSearch(name)
    for cell in cells:
        if use := search.first_use(UserNotebook.statements(cell)):
            return cell.number if use is _Use.ASSIGNED else None
    return None


class _Use(Enum):
    #: The code may read the parameter.
    READ = auto()
    #: The code assigns the parameter on every path, before any read.
    ASSIGNED = auto()


class _UseSearch:
    """Finds the first use of a parameter in the statements of successive cells."""

    def __init__(self, name: str) -> None:
        self._name = name
        #: The parameter itself, and the functions and classes that refer to it.
        self._readers = {name}

    def first_use(self, nodes: Iterable[ast.AST]) -> _Use | None:
        return next(filter(None, map(self._use, nodes)), None)

    def _use(self, node: ast.AST) -> _Use | None:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                if _may_read(node, self._readers):
                    self._readers.add(node.name)
                return None
            case ast.If(test, body) if ast.unparse(test) in _ALWAYS_TRUE:
                return self.first_use(body)
            case ast.If(test, body, otherwise):
                return self._use(test) or self._use_in_branches([body, otherwise])
            case ast.With(items, body):
                return self.first_use([*items, *body])
            case ast.Try(body, handlers, otherwise, final):
                branches = [[*body, *otherwise], *(handler.body for handler in handlers)]
                return self._use_in_branches(branches) or self.first_use(final)
        if (code := _code_in_magic(node)) is not None:
            return self.first_use(code)
        if _may_read(node, self._readers):
            return _Use.READ
        return _Use.ASSIGNED if self._name in _assigned_names(node) else None

    def _use_in_branches(self, branches: Sequence[Sequence[ast.stmt]]) -> _Use | None:
        uses = [self.first_use(branch) for branch in branches]
        if _Use.READ in uses:
            return _Use.READ
        continuing = [use for use, branch in zip(uses, branches) if not _ends_with_raise(branch)]
        return _Use.ASSIGNED if set(continuing) == {_Use.ASSIGNED} else None


def _ends_with_raise(statements: Sequence[ast.stmt]) -> bool:
    return bool(statements) and isinstance(statements[-1], ast.Raise)


def _code_in_magic(node: ast.AST) -> list[ast.stmt] | None:
    """Return the statements that a magic such as ``%%time`` runs in the notebook's namespace; None for other code."""
    match node:
        case ast.Expr(
            ast.Call(
                ast.Attribute(_, "run_cell_magic" | "run_line_magic"),
                [ast.Constant("time" | "capture" | "prun"), *_, ast.Constant(str(source))],
            )
        ):
            return UserNotebook.statements(Cell(number=0, source=source, tags=(), tree=None))
    return None


def _may_read(statement: ast.AST, names: set[str]) -> bool:
    for node in ast.walk(statement):
        match node:
            case ast.Name("get_ipython") if names & set(re.findall(r"\w+", ast.unparse(statement))):
                return True  # a magic or a shell command, whose text can refer to variables
            case ast.Name("globals" | "locals" | "vars" | "eval" | "exec"):
                return True
            case ast.Name(name, ast.Load()) | ast.AugAssign(ast.Name(name)) if name in names:
                return True
    return False


def _assigned_names(statement: ast.AST) -> set[str]:
    if isinstance(statement, (ast.Import, ast.ImportFrom)):
        return {alias.asname or alias.name for alias in statement.names}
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
