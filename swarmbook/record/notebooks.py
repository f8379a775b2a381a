"""Read a notebook's steps, parameters and outputs."""

import ast
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, replace
from datetime import date, datetime
from pathlib import Path
from typing import Any

import nbformat

from swarmbook.base.errors import UsageError
from swarmbook.base.files import read_when_saved
from swarmbook.base.text import truncate
from swarmbook.model import states
from swarmbook.model.notebooks import UserNotebook, added_cells, code_excerpt
from swarmbook.model.registry import CUSTOM_CELL_TITLE
from swarmbook.model.results import LEFT_OUT_PREFIX, SentRequest, StepRecord
from swarmbook.model.source_passwords import mask_source
from swarmbook.model.step_output import check_warning, output_warning, read_outputs, uncalled_warning
from swarmbook.params.notebook_secrets import source_warning
from swarmbook.params.overwritten import overwritten_warning

PARAMETER_TAGS = ("parameters", "injected-parameters")
#: The cell metadata key that stores the warnings from the analysis of a user's cell.
_CAVEATS_KEY = "swarmbook"
#: The cell metadata key that stores a cell's position before the parameters were injected.
_ADDED_KEY = "swarmbook_added"
_POSITION_KEY = "swarmbook_cell"
#: The cell metadata key that stores the warning about an exception inside a widget.
_WIDGET_ERROR_KEY = "swarmbook_widget_error"
#: The cell metadata key that stores the warning about a password that the saved source no longer shows.
_SOURCE_WARNING_KEY = "swarmbook_source_warning"


def read_notebook(path: Path) -> Any:
    """Read and validate a notebook that is about to be executed.

    Raises:
        UsageError: The file cannot be read, or is not a notebook.
    """
    try:
        nb = nbformat.reads(read_when_saved(path), as_version=4)
        nbformat.validate(nb)
        return nb
    except OSError as error:
        raise UsageError("the notebook cannot be read", where=str(path), seen=str(error.strerror)) from error
    except Exception as error:  # nbformat raises many exception types for malformed files
        raise UsageError("this file is not a notebook", where=str(path), seen=repr(error)[:200]) from error


def read_executed_notebook(path: Path) -> Any:
    """Read a notebook that a run has saved; None if it is missing or damaged."""
    try:
        # Skip schema validation, which makes reading 10 times slower.
        nb = nbformat.v4.reads_json(path.read_text("utf-8"))
        return nb if isinstance(nb.get("cells"), list) else None
    except OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return None


def recorded_step(cell: Any, number: str, chapter: str, title: str) -> StepRecord:
    """Read a step's result from its executed cell. ``number`` and ``chapter`` identify the notebook."""
    metadata = cell.metadata.get("papermill", {})
    shown = read_outputs(cell.get("outputs", []))
    step = StepRecord(
        number,
        chapter,
        title,
        str(metadata.get("status") or states.NOT_RUN),
        seconds=round(float(metadata.get("duration") or 0.0), 3),
        began=datetime.fromisoformat(metadata["start_time"]).timestamp() if metadata.get("start_time") else 0.0,
        summary=shown.summary,
        planned=shown.changes,
        checked=shown.checks,
        commands=shown.commands,
        warning=check_warning(shown.checks),
    )
    if isinstance(caveats := cell.metadata.get(_CAVEATS_KEY), Mapping) and step.status not in states.NOT_STARTED_STATES:
        step = step.with_caveats({"warning": step.warning or output_warning(cell.get("outputs", [])), **caveats})
    if step.status not in states.NOT_STARTED_STATES:
        password_warning = cell.metadata.get(_SOURCE_WARNING_KEY) or source_warning(cell.source)
        warnings = (step.warning, cell.metadata.get(_WIDGET_ERROR_KEY), password_warning)
        step = replace(step, warning="; ".join(filter(None, warnings)))
    return replace(step, cell=int(cell.metadata.get(_POSITION_KEY, 0))).with_counts(shown.counts)


def with_masked_source(cell: Any) -> Any:
    """Return a cell without the passwords that are too short to be registered. The original cell is unchanged."""
    if cell["cell_type"] != "code" or not (warning := source_warning(cell["source"])):
        return cell
    metadata = {**cell["metadata"], _SOURCE_WARNING_KEY: warning}
    return {**cell, "source": mask_source(cell["source"]), "metadata": metadata}


def fold_parameters(cells: Iterable[Any]) -> None:
    """Collapse the cells of default and injected parameters, for a reader who opens the record in JupyterLab."""
    for cell in cells:
        if set(cell.metadata.get("tags", [])) & set(PARAMETER_TAGS):
            cell.metadata["jupyter"] = {**cell.metadata.get("jupyter", {}), "source_hidden": True}


def mark_positions(cells: Iterable[Any], notebook: UserNotebook) -> None:
    """Give each code cell the number that it has in plans and error messages."""
    originals = [cell for cell in notebook.cells if "injected-parameters" not in cell.tags]
    code = [cell for cell in cells if cell.cell_type == "code"]
    executed = [cell for cell in code if "injected-parameters" not in cell.metadata.get("tags", [])]
    for cell, original in zip(executed, originals):
        cell.metadata[_POSITION_KEY] = original.number


def mark_caveats(cells: Iterable[Any], notebook: UserNotebook) -> None:
    """Mark the cells that have unknown effects or define an uncalled step. Call this before executing the notebook."""
    unknown = {cell.source.strip() for cell in notebook.cells if cell.number in notebook.unknown_cells}
    numbers = {cell.source.strip(): cell.number for cell in notebook.cells}
    uncalled = notebook.uncalled_steps()
    for cell in cells:
        if cell.cell_type != "code":
            continue
        source = cell.source.strip()
        caveats = dict[str, Any]()
        is_edited = source not in numbers and "injected-parameters" not in cell.metadata.get("tags", [])
        if source in unknown or is_edited:
            caveats["unknown_effects"] = True
        if names := uncalled.get(numbers.get(source, 0)):
            caveats["warning"] = uncalled_warning(names[0])
        cell.metadata[_CAVEATS_KEY] = caveats


def mark_unknown_effects(cell: Any) -> None:
    """Mark a cell that the user added to a built-in notebook."""
    cell.metadata[_CAVEATS_KEY] = {"unknown_effects": True}


def mark_widget_error(cell: Any, name: str, message: str) -> None:
    """Add a warning about the first exception that a widget has caught, and that the cell's outputs therefore lack."""
    cell.metadata.setdefault(_WIDGET_ERROR_KEY, f"a widget caught an error: {name}: {truncate(message, 200)}")


def mark_added_cells(cells: Sequence[Any], path: Path, *, checks_only: bool) -> None:
    """Store the position of each added cell. Unless this is a verification, also mark its effects as unknown."""
    added = added_cells(path)
    code = [cell for cell in cells if cell.cell_type == "code" and cell.source.strip()]
    for cell in code:
        match = next((original for original in added if original.source == cell.source), None)
        if match is not None:
            added.remove(match)
            cell.metadata[_POSITION_KEY] = match.number
            if not checks_only:
                mark_unknown_effects(cell)
    for section in _code_by_heading(cells):
        custom = [cell for cell in section if _POSITION_KEY in cell.metadata]
        # A heading with only custom cells describes those cells.
        if len(custom) < len(section):
            for cell in custom:
                cell.metadata[_ADDED_KEY] = True


def _code_by_heading(cells: Sequence[Any]) -> list[list[Any]]:
    sections: list[list[Any]] = [[]]
    for cell in cells:
        if cell.cell_type == "markdown" and _step_heading(cell.source):
            sections.append([])
        elif cell.cell_type == "code" and cell.source.strip():
            sections[-1].append(cell)
    return sections[1:]


def mark_requests(cell: Any, requests: Sequence[SentRequest]) -> None:
    """Store the requests with unknown effects that a cell has sent."""
    if requests:
        cell.metadata.setdefault(_CAVEATS_KEY, {})
        cell.metadata[_CAVEATS_KEY]["requests"] = [asdict(request) for request in requests]


def cell_number(cells: Sequence[Any], index: int) -> int:
    """Return the position that a cell had before the parameters were injected, from 1."""
    injected = sum("injected-parameters" in earlier.metadata.get("tags", []) for earlier in cells[:index])
    return index + 1 - injected


def mark_left_out(cells: Sequence[Any], index: int) -> str:
    """Mark a cell that a verification has left out, and return the warning."""
    cell = cells[index]
    number = cell_number(cells, index)
    warning = (
        f"{LEFT_OUT_PREFIX} {number}, which may change the cluster: {code_excerpt(cell.source)}; "
        "delete the cell, or pass read_only=True to a call that only reads"
    )
    cell.metadata[_POSITION_KEY] = number
    cell.metadata[_CAVEATS_KEY] = {"warning": warning}
    return warning


def has_caveats(cell: Any) -> bool:
    """Tell whether a cell has been marked, which makes it a step."""
    # Release 0.6.0 also stored the key own_heading, which does not make a cell a step.
    return bool(set(cell.metadata.get(_CAVEATS_KEY) or ()) - {"own_heading"})


def mark_overwritten(cells: Iterable[Any], overwritten: Mapping[str, int]) -> None:
    """Add a warning to each cell that overwrites a parameter. Call this after :func:`mark_positions`."""
    for cell in cells:
        number = cell.metadata.get(_POSITION_KEY)
        if warnings := [overwritten_warning(name, at) for name, at in overwritten.items() if at == number]:
            _add_warnings(cell, warnings)


def mark_first_step(nb: Any, warnings: Sequence[str]) -> None:
    """Add warnings about the whole notebook to the first step that runs. Call this after :func:`mark_caveats`."""
    for cell, title in zip(nb.cells, step_titles(nb)):
        if warnings and title and "skip-execution" not in cell.metadata.get("tags", []):
            _add_warnings(cell, warnings)
            return


def _add_warnings(cell: Any, warnings: Sequence[str]) -> None:
    caveats = cell.metadata[_CAVEATS_KEY]
    caveats["warning"] = "; ".join(filter(None, [caveats.get("warning"), *warnings]))


def recorded_steps(nb: Any, number: str, chapter: str) -> tuple[StepRecord, ...]:
    """Read the steps of an executed notebook, including those that it did not reach."""
    cells = zip(nb.cells, step_titles(nb))
    return tuple(recorded_step(cell, number, chapter, title) for cell, title in cells if title)


def step_titles(nb: Any) -> list[str | None]:
    """Return the heading of each cell's step, or None if the cell is not a step's code.

    Headings above the ``parameters`` cell are ignored, and the cell that calls ``open_book`` is not a step. A later
    code cell without a heading gets a numbered heading, such as ``Code cell 2``. A cell that :func:`mark_caveats` has
    marked is always a step. A user's cell under the heading of built-in cells is named as a custom cell.
    """
    tags = [cell.metadata.get("tags", []) for cell in nb.cells]
    start = max((i for i, cell_tags in enumerate(tags) if set(cell_tags) & set(PARAMETER_TAGS)), default=-1)
    titles: list[str | None] = []
    title: str | None = None
    opened = False
    for index, cell in enumerate(nb.cells):
        if cell.cell_type == "markdown" and index > start:
            title = _step_heading(cell.source) or title
        is_step = cell.cell_type == "code" and cell.source.strip() and "bootstrap" not in tags[index]
        if cell.cell_type == "code" and not opened and "open_book(" in cell.source:
            # The cell that calls open_book is a step only if it also uses `book`, so that this work is recorded.
            opened = True
            is_step = re.search(r"\bbook\b", cell.source.partition("open_book(")[2])
        is_step = is_step and index > start and (title or opened)
        untitled = f"Code cell {1 + sum(map(bool, titles))}"
        name = title or untitled
        if title and cell.metadata.get(_ADDED_KEY):
            name = f'{CUSTOM_CELL_TITLE} under "{title}"'
        titles.append(name if is_step or has_caveats(cell) else None)
    return titles


def _step_heading(source: str) -> str | None:
    heading = None
    fenced = False
    for line in source.splitlines():
        if line.lstrip().startswith(("```", "~~~")):
            fenced = not fenced
        elif line.startswith("## ") and not fenced:
            heading = line[3:].strip().strip("#").strip()
    return heading


def parameter_names(nb: Any, path: Path) -> set[str]:
    """Return the names that a notebook's parameters cell declares.

    Raises:
        UsageError: That cell is not plain Python.
    """
    names: set[str] = set()
    for cell in nb.cells:
        if cell.cell_type != "code" or "parameters" not in cell.metadata.get("tags", []):
            continue
        try:
            body = ast.parse(cell.source).body
        except SyntaxError as error:
            raise UsageError("the parameters cell is not plain Python", where=str(path), seen=str(error)) from error
        for statement in body:
            targets = statement.targets if isinstance(statement, ast.Assign) else [getattr(statement, "target", None)]
            names.update(target.id for target in targets if isinstance(target, ast.Name))
    return names


def to_injectable(value: Any) -> Any:
    """Convert a value so that papermill can inject it.

    papermill rejects paths and dates, and turns tuples into strings.
    """
    if isinstance(value, Mapping):
        return {str(key): to_injectable(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [to_injectable(item) for item in value]
    if isinstance(value, (os.PathLike, date)):
        return str(value)
    return value


def count_steps(path: Path, own: UserNotebook | None = None) -> int:
    """Count a notebook's steps. Return 0 for an unreadable notebook, whose error is reported when it is run."""
    try:
        nb = nbformat.reads(read_when_saved(path), as_version=4)
    except Exception:
        return 0
    if own is not None:
        mark_caveats(nb.cells, own)
    return sum(1 for title in step_titles(nb) if title)
