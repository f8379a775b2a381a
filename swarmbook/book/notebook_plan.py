"""Plan a user's notebook by executing its cells with a book that refuses changes."""

import contextlib
import io
import os
import re
import sys
import traceback
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.secrets import MASK, mask
from swarmbook.book.planning import PlannedBook
from swarmbook.model.notebooks import RUN_VARIABLE, Cell, UserNotebook, code_excerpt
from swarmbook.model.plan import PlannedStep, Review
from swarmbook.model.project_files import private_files
from swarmbook.model.source_passwords import recorded_source
from swarmbook.params import Params
from swarmbook.params.launch import LaunchOptions
from swarmbook.params.notebook_secrets import register_notebook_secrets
from swarmbook.params.reading import runbook_params
from swarmbook.params.standalone import is_standalone
from swarmbook.params.user_notebooks import notebook_values, stored_values
from swarmbook.ssh.hosts import ChangeRefused
from swarmbook.state.cluster import Cluster


def build_review(notebook: UserNotebook, stored: Mapping[str, Any], cluster: Cluster) -> Review:
    """Collect a notebook's code and the values that it will receive. Secrets are masked."""
    cluster.register_secrets()
    register_notebook_secrets(notebook, stored, cluster.root)
    values = {name: declared.default_source for name, declared in notebook.parameters.items()}
    given = notebook_values(notebook, stored, cluster.name)
    values |= {name: repr(value) for name, value in given.items()}
    values |= dict.fromkeys(LaunchOptions.from_stored(stored).secrets, MASK)
    parts = []
    for cell in notebook.cells:
        tags = "".join(f" [{tag}]" for tag in cell.tags)
        parts.append((f"cell {cell.number}{tags}", cell.source))
    private = private_files(notebook.modules, cluster.root, notebook.path.parent)
    for module in notebook.modules:
        if module in private:
            continue
        parts.append((str(module.relative_to(notebook.path.parent)), module.read_text("utf-8", "replace")))
    source = []
    for title, code in parts:
        source.append(f"{title}:")
        # Indent the code, so that a line of code cannot imitate a heading in the review.
        source += [f"    {line}" for line in recorded_source(code).splitlines()]
    return Review({name: mask(value) for name, value in values.items()}, notebook.unknown_cells, source)


def shows_same_run(planned: Review, current: Review) -> bool:
    """Compare two reviews, ignoring blank cells and cell numbers, which change when Markdown is added."""
    return planned.values == current.values and _unnumbered(planned) == _unnumbered(current)


def _unnumbered(review: Review) -> list[tuple[str, bool]]:
    """Return the text of each cell and module, and whether it is a cell with unknown effects."""
    parts = []
    for part in re.split(r"\n(?! )", "\n".join(review.source)):
        cell = re.fullmatch(r"cell (\d+)(.*)", part, re.DOTALL)
        if cell is None:
            parts.append((part, False))
        elif cell[2].strip() != ":":
            parts.append((cell[2], int(cell[1]) in review.unknown_cells))
    return parts


def plan_notebook(notebook: UserNotebook, params: Params, earlier: PlannedBook) -> None:
    """Add a notebook's steps to a plan. A cell that cannot be planned becomes a step whose changes are unknown.


    Raises:
        SwarmbookError: The run would stop at this error.
    """
    name = notebook.reference
    steps = earlier.ahead.steps
    if earlier.ahead.unplannable_reason or earlier.ahead.absent or notebook.is_plain:
        reason = "the whole notebook will run" if notebook.is_plain else "the cluster is not ready"
        steps.append(PlannedStep(name, notebook.path.name, unknown=reason))
        return
    stored = stored_values(params, [notebook])
    values = {key: declared.default for key, declared in notebook.parameters.items()}
    values |= notebook_values(notebook, stored, params.cluster)
    params = runbook_params(notebook, stored, values)
    book = PlannedBook(name, params, earlier.cluster)
    if is_standalone(params, [name]):
        book.use_listed_hosts()
    book.notebook = notebook
    book.checks_only = True
    book.ahead = earlier.ahead
    namespace: dict[str, Any] = {"__name__": "__main__", "display": lambda *_, **__: None, RUN_VARIABLE: book}
    pending = any(step.changes for step in steps)
    os.environ.setdefault("MPLBACKEND", "Agg")
    try:
        with contextlib.redirect_stdout(io.StringIO()), _as_in_kernel(notebook, book.cluster.root):
            for cell in notebook.cells:
                if reason := _plan_cell(notebook, cell=cell, namespace=namespace, book=book, pending=pending):
                    book.incomplete = True
                    steps.append(PlannedStep(name, f"cell {cell.number}", unknown=reason))
                if "parameters" in cell.tags:
                    namespace |= values
    finally:
        book.close()


@contextlib.contextmanager
def _as_in_kernel(notebook: UserNotebook, root: Path) -> Iterator[None]:
    """Use the working directory and import path of a run, so that the plan reads the same files."""
    path = list(sys.path)
    modules = set(sys.modules)
    previous_folder = Path.cwd()
    writes_no_bytecode = sys.dont_write_bytecode
    sys.dont_write_bytecode = True  # the cache misses an edit within the same second
    sys.path.append(str(root))
    if root.is_dir():
        os.chdir(root)
    try:
        yield
    finally:
        os.chdir(previous_folder)
        sys.dont_write_bytecode = writes_no_bytecode
        sys.path[:] = path
        # Unload the project's modules, so that the next plan sees any edits to them.
        for name in set(sys.modules) - modules:
            package = name.partition(".")[0]
            file = str(getattr(sys.modules[name], "__file__", ""))
            local = (str(root / package), str(notebook.path.parent / package))
            if package != "swarmbook" and file.startswith(local):
                del sys.modules[name]


def _plan_cell(notebook: UserNotebook, cell: Cell, namespace: dict[str, Any], book: PlannedBook, pending: bool) -> str:
    """Execute a cell. Return the reason why it cannot be planned, or an empty string."""
    if "skip-execution" in cell.tags:
        return ""
    if "no-plan" in cell.tags or cell.tree is None:
        return "the cell is tagged no-plan" if cell.tree else "the cell uses IPython syntax"
    file = f"<cell {cell.number}>"
    try:
        exec(compile(cell.tree, file, "exec", dont_inherit=True), namespace)  # noqa: S102 - the user's own notebook
    except ChangeRefused:
        if book.observing:
            raise notebook.usage_error("a step makes a change outside its apply method", cell) from None
        return f"the cell runs commands or writes outside a step: {code_excerpt(cell.source)}"
    except SwarmbookError:
        if not pending:
            raise
        return "the cell depends on earlier changes"
    except (Exception, SystemExit) as error:
        if book.incomplete and not book.observing:
            return "the cell depends on results that a plan does not have"
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == file]
        what = mask(f"{type(error).__name__}: {error}")
        raise notebook.usage_error(what, cell, lines[-1] if lines else 0, "correct the cell") from error
    finally:
        book.observing = False
    return ""
