"""Find the user's own notebooks, and read what they declare without executing them.

A notebook is identified by a *reference*: its number, or if it has none, its path relative to the project folder.
"""

import ast
import contextlib
import difflib
import json
import os
import re
import tokenize
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

lazy import nbformat
lazy from IPython.core.inputtransformer2 import TransformerManager

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.files import read_when_saved
from swarmbook.base.text import truncate
from swarmbook.model import effects
from swarmbook.model.file_digests import content_digest
from swarmbook.model.python_source import parse_python
from swarmbook.model.registry import PHASES
from swarmbook.model.rundir import home
from swarmbook.model.shipped_commands import shows_user_command
from swarmbook.model.source_passwords import mask_source

#: The number or path of a notebook, or several of them.
NotebookSelection = str | int | Path | Sequence[str | int | Path] | None
USER_NOTEBOOK_NUMBER = re.compile(r"[4-8]\d")
#: The name of the notebook variable through which a run or a plan passes its context to ``open_book``.
RUN_VARIABLE = "swarmbook_run"
_PARAMETER_TYPES: Mapping[str, Any] = {
    "str": str,
    "int": int,
    "float": float,
    "bool": bool,
    "list[str]": list[str],
    "list[int]": list[int],
    "Secret": str,
}
#: An assignment in a language such as R, Julia or Bash. It starts an unindented line, or follows a semicolon.
_ASSIGNMENT = re.compile(
    r"(?:^|; *)(?:(?:export|readonly|const|let|val|var) +)?(?P<name>[^\W\d][\w.]*)(?: *::? *\w+)? *(?:<<?-|=(?!=)) *"
    r"""(?P<value>(?:"[^"\n]*"|'[^'\n]*'|[^;#\n])*)|#.*""",
    re.MULTILINE,
)
#: The maximum size of a notebook file. It is high because saved outputs make notebooks large. It also applies to plan
#: files, which contain the code of notebooks.
MAX_BYTES = 256 << 20
_CHANGE_DIRECTORY_HINT = "change to the project directory, or: export SWARMBOOK_HOME=DIRECTORY"
#: The calls in a built-in notebook's other cells. As shipped, each only reads, or does nothing in a headless run.
_EXPLORATION_CALLS = (
    *(f"explore.{name}" for name in ("table", "show", "show_file", "show_member", "shell", "sql", "terminal")),
    "book.params.members",
)
#: swarmbook's other functions that take only the book: the queries, and the faults that a headless run skips.
_QUERIES = frozenset(("disks", "inventory", "leader", "members", "nodes", "services", "status", "writer"))
_INTERACTIVE_FAULTS = frozenset(("kill_writer", "start_docker", "stop_docker"))
_COMMENT = re.compile(r"""^\s*#.*|#[^'"\n]*$""", re.MULTILINE)
_CALL_WITH_BOOK = re.compile(r"([\w.]+)\(\s*book\s*\)")
_OPENS_NOTEBOOK_BOOK = re.compile(r"\bopen_book\([^)]*globals\(")
_MAX_EXCERPT_LENGTH = 160
_GUIDE_HINT = "see docs/own-notebooks.md, or start from a template: swarmbook new NAME"


def numbered_notebooks() -> list[Path]:
    """List the user's notebooks that are numbered 40 to 89."""
    return sorted((home() / "notebooks").glob("[4-8][0-9]_*.ipynb"))


def reference(notebook: str | int | Path) -> str:
    """Convert a number, or a path relative to the working directory, to a reference."""
    if re.fullmatch(r"\d\d?", str(notebook)):
        return f"{notebook:0>2}"
    path = Path(str(notebook)).expanduser().resolve()
    number = path.name[:2]
    if path.parent == (home() / "notebooks").resolve() and (
        (number in PHASES and path.name == PHASES[number].file) or re.fullmatch(r"[4-8]\d_.*\.ipynb", path.name)
    ):
        return number
    return str(path.relative_to(home().resolve()) if path.is_relative_to(home().resolve()) else path)


def references(notebooks: NotebookSelection) -> list[str]:
    """Convert one notebook or several to references, in order and without repetitions."""
    several = [notebooks] if isinstance(notebooks, (str, int, Path)) else notebooks or ()
    return list(dict.fromkeys(map(reference, several)))


def notebook_path(name: str, root: Path | None = None) -> Path:
    """Return the file that a reference names.

    Raises:
        UsageError: There is no such notebook, or several notebooks have this number.
    """
    root = root or home()
    if name.isdigit() and name not in PHASES:
        paths = sorted((root / "notebooks").glob(f"{name}_*.ipynb")) if USER_NOTEBOOK_NUMBER.fullmatch(name) else []
        if len(paths) == 1:
            return paths[0]
        if paths:
            advice = "give each notebook its own number"
        elif (root / "notebooks").is_dir():
            advice = "to create a notebook: swarmbook new NAME"
        else:
            advice = _CHANGE_DIRECTORY_HINT
        raise UsageError(
            f"several notebooks have the number {name}" if paths else f"there is no notebook with the number {name}",
            where=str(root / "notebooks"),
            wanted="a built-in notebook, or one file named NUMBER_NAME.ipynb with a number from 40 to 89",
            seen=", ".join(path.name for path in paths),
            next=advice,
            code=Code.NOTEBOOK_INVALID,
        )
    path = root / "notebooks" / PHASES[name].file if name in PHASES else root / name
    if not path.is_file():
        raise UsageError(
            "a notebook was not found",
            where=str(path),
            next=_CHANGE_DIRECTORY_HINT if name in PHASES else _suggest_notebook(path.stem, root),
            code=Code.BOOK_NOT_HERE if name in PHASES else Code.NOTEBOOK_INVALID,
        )
    return path


def _suggest_notebook(stem: str, root: Path) -> str:
    names = [path.stem for path in (root / "notebooks").glob("[0-9][0-9]_*.ipynb")]
    if close := difflib.get_close_matches(stem, names, n=1):
        return f"did you mean {close[0]}? Use --only {close[0][:2]}"
    return "give the notebook's number, or the path of its .ipynb file"


@dataclass(frozen=True)
class Cell:
    """A code cell.

    Args:
        number: Its position among all cells, from 1.
        tree: The parsed code; None if it uses IPython syntax, such as ``%time`` or ``!ls``.
    """

    number: int
    source: str
    tags: tuple[str, ...]
    tree: ast.Module | None


@dataclass(frozen=True)
class DeclaredParameter:
    """A parameter in a notebook's parameters cell.

    Args:
        type_name: The type as it is written.
        default: The value in the cell; None if a plain notebook computes it.
        default_source: The default as it is written.
        annotation: A plain notebook's type annotation.
    """

    type: Any
    type_name: str
    default: Any
    default_source: str
    annotation: str = ""

    @property
    def secret(self) -> bool:
        """Whether the value is a reference to a secret."""
        return self.type_name == "Secret"


class UserNotebook:
    """A user's notebook: a *runbook*, which calls ``open_book``, or a *plain* papermill notebook, which does not.

    Args:
        name: Its reference.

    Raises:
        UsageError: The notebook is missing or contains a mistake. The message names the cell.
    """

    def __init__(self, name: str) -> None:
        self.reference = name
        self.path = notebook_path(name)
        sources, kernel = self._read_code_cells()
        self.is_plain = not _opens_book([source for _, source, _ in sources])
        self.kernel = str(kernel.get("name", ""))
        self.language = str(kernel.get("language", "python"))
        self.cells = [self._parse_cell(*source) for source in sources]
        #: The Python files beside the notebook that it imports, directly or through each other.
        self.modules: list[Path] = []
        opened = self.is_plain
        for cell in self.cells:
            for statement in self.statements(cell):
                if (imported := self._follow_imports(statement)) and not opened:
                    raise self.usage_error(
                        f"{imported} is imported before open_book, which adds the notebook's folder to the import path",
                        cell,
                        statement.lineno,
                        "move the import below the call of open_book",
                    )
                opened = opened or "open_book(" in ast.unparse(statement)
            opened = opened or "open_book(" in cell.source
        # Imported modules are searched too, because a module may call open_book for the notebook.
        self.is_plain = not _opens_book(self.sources())
        self.parameters = dict(self._plain_parameters() if self.is_plain else self._runbook_parameters())

    def usage_error(
        self, what: str, cell: Cell | None = None, line: int | None = 0, next: str = _GUIDE_HINT
    ) -> UsageError:
        """Build the error for a mistake in this notebook."""
        place = (os.path.relpath(self.path), cell and f"cell {cell.number}", line and f"line {line}")
        return UsageError(what, where=", ".join(map(str, filter(None, place))), next=next, code=Code.NOTEBOOK_INVALID)

    def mentions(self, pattern: str) -> bool:
        """Tell whether the code of the notebook or its modules matches a regular expression."""
        return any(re.search(pattern, source) for source in self.sources())

    def sources(self) -> list[str]:
        """Return the code of each cell and module."""
        return [*(cell.source for cell in self.cells), *(path.read_text("utf-8", "replace") for path in self.modules)]

    def digest(self) -> str:
        """Return a SHA-256 of the notebook's code, tags and kernel name."""
        return content_digest(".ipynb", self.path.read_bytes())

    @cached_property
    def unknown_cells(self) -> list[int]:
        """The numbers of the cells that run code outside a step, and whose effects are therefore unknown."""
        modules = [self._parse_module(path) for path in self.modules]
        defined = effects.classify_definitions([*modules, *(cell.tree for cell in self.cells if cell.tree)])
        active_modules = self.is_plain or not all(effects.has_known_effects(module, defined) for module in modules)

        def is_known(cell: Cell) -> bool:
            if cell.tree is None or "no-plan" in cell.tags or (self.is_plain and "parameters" not in cell.tags):
                return False
            return effects.has_known_effects(cell.tree, defined) and not (
                active_modules and self._follow_imports(cell.tree)
            )

        executed = (cell for cell in self.cells if cell.source.strip() and "skip-execution" not in cell.tags)
        return [cell.number for cell in executed if not is_known(cell)]

    def uncalled_steps(self) -> dict[int, list[str]]:
        """Return the names of the steps that the notebook defines and never calls, by cell number."""
        if self.is_plain:
            return {}
        return effects.uncalled_steps(
            {cell.number: cell.tree or cell.source for cell in self.cells if "skip-execution" not in cell.tags}
        )

    def _read_code_cells(self) -> tuple[list[tuple[int, str, tuple[str, ...]]], dict[str, Any]]:
        """Return the number, source and tags of each code cell, and the kernel specification."""
        if self.path.stat().st_size > MAX_BYTES:
            what = f"the file is larger than {MAX_BYTES >> 20} MiB"
            raise self.usage_error(what, next="check the path, or clear the notebook's outputs")
        try:
            data = json.loads(read_when_saved(self.path))
            if "worksheets" in data:  # format 3, which papermill converts too
                data = nbformat.reads(json.dumps(data), as_version=4)
            metadata = data.get("metadata", {})
            language = metadata.get("language_info", {}).get("name", "python")
            return [
                (number, "".join(cell["source"]), tuple(cell["metadata"].get("tags", ())))
                for number, cell in enumerate(data["cells"], 1)
                if cell["cell_type"] == "code"
            ], {"language": language, **metadata.get("kernelspec", {})}
        except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError) as error:
            raise self.usage_error(f"the file cannot be read as a notebook: {error!s:.200}") from None

    def _parse_cell(self, number: int, source: str, tags: tuple[str, ...]) -> Cell:
        unparsed = Cell(number, source, tags, None)
        try:
            return Cell(number, source, tags, _parse(source))
        except SyntaxError as error:
            # A plain notebook's kernel may accept code that is not Python, as IPython accepts `pip list`.
            if self.is_plain:
                return unparsed
            raise self.usage_error(f"syntax error: {error.msg}", unparsed, error.lineno, "correct the cell") from None

    @staticmethod
    def statements(cell: Cell) -> list[ast.stmt]:
        """Parse a cell, which may use IPython syntax. A cell in another language has no statements."""
        try:
            return (cell.tree or _parse_ipython(cell.source)).body
        except SyntaxError:
            return []

    def _plain_parameters(self) -> Iterator[tuple[str, DeclaredParameter]]:
        """Yield the names that the parameters cell assigns. As under papermill, the cell may contain any code."""
        if self.language.lower() != "python":
            for cell in self.cells:
                if "parameters" in cell.tags:
                    yield from _assignments(cell.source)
            return
        statements: list[ast.stmt] = []
        for cell in self.cells:
            if "parameters" in cell.tags:
                statements += self.statements(cell)
        for statement in statements:
            match statement:
                case ast.AnnAssign(ast.Name(name), _, ast.expr() as value) | ast.Assign([ast.Name(name)], value):
                    default = None
                    with contextlib.suppress(ValueError, TypeError):
                        default = ast.literal_eval(value)
                    annotation = ast.unparse(statement.annotation) if isinstance(statement, ast.AnnAssign) else ""
                    yield name, DeclaredParameter(Any, "Any", default, ast.unparse(value), annotation)

    def _runbook_parameters(self) -> Iterator[tuple[str, DeclaredParameter]]:
        for cell in (cell for cell in self.cells if "parameters" in cell.tags):
            if cell.tree is None:
                raise self.usage_error("the parameters cell must be plain Python", cell)
            for statement in cell.tree.body:
                if not isinstance(statement, (ast.Import, ast.ImportFrom)):
                    try:
                        yield _parse_declaration(statement)
                    except ValueError as error:
                        raise self.usage_error(str(error), cell, statement.lineno) from None

    def _follow_imports(self, tree: ast.AST) -> str:
        """Add the local modules that this code imports to ``self.modules``, recursively.

        Return the name of the last local module that the code imports directly, or an empty string.
        """
        found = ""
        for node in ast.walk(tree):
            names = [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
            for name in [node.module or ""] if isinstance(node, ast.ImportFrom) and not node.level else names:
                base = self.path.parent / name.partition(".")[0]
                is_package = (base / "__init__.py").is_file() and base.name != "swarmbook"
                for path in sorted(base.rglob("*.py")) if is_package else [base.with_suffix(".py")]:
                    found = base.name if path.is_file() else found
                    if path.is_file() and path not in self.modules:
                        self.modules.append(path)
                        self._follow_imports(self._parse_module(path))
        return found

    def _parse_module(self, path: Path) -> ast.Module:
        try:
            return parse_python(path.read_bytes())
        except SyntaxError as error:
            if self.is_plain:  # the kernel may have another Python version, or never import the module
                return ast.Module([], [])
            raise self.usage_error(f"syntax error in {path.name}, line {error.lineno}: {error.msg}") from None


def _assignments(source: str) -> Iterator[tuple[str, DeclaredParameter]]:
    """Yield the parameters in a cell that is not Python. Only a literal counts as a default."""
    for match in _ASSIGNMENT.finditer(source):
        if match["name"]:
            text = match["value"].strip()
            default = {"true": True, "false": False}.get(text.lower())
            with contextlib.suppress(SyntaxError, ValueError, TypeError):
                default = ast.literal_eval(re.sub(r"^(-?\d+)L$", r"\1", text))  # R marks an integer with L
            yield match["name"], DeclaredParameter(Any, "Any", default, text)


def added_cells(path: Path) -> list[Cell]:
    """Return the cells of a built-in notebook that may have effects beyond the steps of its phase.

    The cells are judged by their code, because a project's notebook may come from any release.
    """
    cells = _built_in_cells(path)
    known = _known_calls(path, [cell.tree for cell in cells if cell.tree])
    roots = _swarmbook_names(cells)
    planned = _own_steps(path) | _QUERIES | _INTERACTIVE_FAULTS

    def is_known(tree: ast.Module) -> bool:
        if not effects.has_known_effects(tree, known) or shows_user_command(tree):
            return False
        return all(_is_one_of(name, planned, roots) for name in effects.book_receivers(tree))

    return [cell for cell in cells if cell.tree is None or not is_known(cell.tree)]


def required_cells(path: Path) -> list[Cell]:
    """Return the cells of a built-in notebook that open its book or call its steps. ``verify`` must run them."""
    cells = _built_in_cells(path)
    roots = _swarmbook_names(cells)
    steps = _own_steps(path)

    def is_required(cell: Cell) -> bool:
        # The text is searched, because a magic such as %%time turns the code into a string.
        code = _COMMENT.sub("", cell.source)
        calls_step = any(_is_one_of(name, steps, roots) for name in _CALL_WITH_BOOK.findall(code))
        return calls_step or bool(_OPENS_NOTEBOOK_BOOK.search(code))

    return [cell for cell in cells if is_required(cell)]


def _built_in_cells(path: Path) -> list[Cell]:
    """Return the code cells that a run of a built-in notebook executes."""
    if all(phase.file != path.name for phase in PHASES.values()):
        return []
    try:
        cells = [
            (number, "".join(cell["source"]), tuple(cell["metadata"].get("tags", ())))
            for number, cell in enumerate(json.loads(read_when_saved(path))["cells"], 1)
            if cell["cell_type"] == "code"
        ]
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return []  # the run reports an unreadable notebook
    parsed = []
    for number, source, tags in cells:
        tree = None
        with contextlib.suppress(SyntaxError):
            tree = parse_python(source)
        if "skip-execution" not in tags:
            parsed.append(Cell(number, source, tags, tree))
    return parsed


def _swarmbook_names(cells: Sequence[Cell]) -> set[str]:
    return effects.swarmbook_names(statement for cell in cells for statement in UserNotebook.statements(cell))


def _is_one_of(dotted_name: str, functions: Collection[str], roots: Collection[str]) -> bool:
    """Tell whether a name is one of swarmbook's ``functions``, and not a user's function of the same name."""
    parts = dotted_name.split(".")
    return parts[0] in roots and parts[-1] in functions


def _own_steps(path: Path) -> set[str]:
    """Return the function names under which a built-in notebook calls its steps."""
    steps = (step for phase in PHASES.values() if phase.file == path.name for step in phase.steps)
    return {step.function.rpartition(".")[2] for step in steps}


def _known_calls(path: Path, trees: Sequence[ast.Module]) -> dict[str, bool]:
    """Tell for each name whether the plan of a built-in notebook covers a call to it."""
    steps = {step.function.rpartition(".")[2] for phase in PHASES.values() for step in phase.steps}
    other_steps = {"ensure", "ensure_file", *steps} - _own_steps(path)
    unplanned = other_steps | effects.classify_definitions(trees).keys()
    return dict.fromkeys(unplanned, False) | dict.fromkeys(_EXPLORATION_CALLS, True)


def code_excerpt(source: str) -> str:
    """Return the beginning of a cell's code on one line, with secrets masked."""
    return truncate(" ".join(mask_source(source).split()), _MAX_EXCERPT_LENGTH, "...")


def _opens_book(sources: Sequence[str]) -> bool:
    """Tell whether code calls swarmbook's ``open_book``. A comment or another function of that name does not count."""
    uses_swarmbook = any(
        re.search(r"(from|import).* swarmbook|open_book\([^)]*globals\(", source) for source in sources
    )
    return uses_swarmbook and any(_calls_open_book(source) for source in sources if "open_book(" in source)


def _calls_open_book(source: str) -> bool:
    tree = None
    with contextlib.suppress(SyntaxError):
        tree = _parse(source)
    if tree is None:
        return bool(re.search(r"^[^#\n]*\bopen_book\(", source, re.MULTILINE))
    for node in ast.walk(tree):
        match node:
            case ast.Call(ast.Name("open_book") | ast.Attribute(attr="open_book")):
                return True
    return False


def _parse(source: str) -> ast.Module | None:
    try:
        return parse_python(source)
    except SyntaxError:
        _parse_ipython(source)
        return None


def _parse_ipython(source: str) -> ast.Module:
    try:
        return parse_python(TransformerManager().transform_cell(source))
    except (tokenize.TokenError, RuntimeError) as error:
        raise SyntaxError(str(error)) from None


def _parse_declaration(statement: ast.stmt) -> tuple[str, DeclaredParameter]:
    """Parse a declaration ``name: type = default``. Without an annotation, the default's type is used."""
    match statement:
        case ast.AnnAssign(ast.Name(name), annotation, ast.expr() as value):
            written = ast.unparse(annotation).strip("'").removeprefix("swarmbook.").removeprefix("typing.")
        case ast.Assign([ast.Name(name)], value):
            written = ""
        case _:
            raise ValueError("the parameters cell may contain only imports and lines of the form NAME: TYPE = DEFAULT")
    try:
        default = ast.literal_eval(value)
    except ValueError, TypeError:
        raise ValueError(f"the default of {name} must be a constant") from None
    written = written or ("list[str]" if isinstance(default, list) else type(default).__name__)
    if written.startswith("Literal["):
        return name, DeclaredParameter(
            Literal[tuple(ast.literal_eval(written.removeprefix("Literal")))], written, default, repr(default)
        )
    if written not in _PARAMETER_TYPES:
        raise ValueError(
            f"{name} has the type {written}; the supported types are {', '.join(_PARAMETER_TYPES)} and Literal[...]"
        )
    return name, DeclaredParameter(_PARAMETER_TYPES[written], written, default, repr(default))
