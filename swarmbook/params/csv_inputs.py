"""Read the inputs of a batch from a table that a spreadsheet has exported."""

import re
from collections.abc import Collection
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from swarmbook.base.csv_rows import Header, data_rows, header_candidates
from swarmbook.base.inputs import BadInput, Problem, read_input
from swarmbook.base.text import format_count
from swarmbook.model.notebooks import UserNotebook
from swarmbook.params.csv_cells import accepts_empty_text, cell_value
from swarmbook.params.misspellings import near_miss, normalized_name
from swarmbook.params.papermill_values import MAX_BYTES, unreadable_values
from swarmbook.params.user_notebooks import uses_parameter

TABLE_SUFFIXES = (".csv", ".tsv", ".txt")
_MAX_ROWS = 10_000
#: The label of a row of totals. A lowercase "sum" is more likely the name of a function.
_TOTAL_LABEL = re.compile(
    r"(Sum|SUM|(?i:(grand |sub-?)?total[es]?|(gesamt|zwischen)?summe|gesamt(ergebnis)?|somme|suma|totaal)):?"
)


@dataclass
class InputTable:
    """The values of each row by line number, and the warnings about the file."""

    rows: dict[int, dict[str, Any]] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class _Header(Header):
    """The header row. ``names`` holds each column's parameter, or an empty string if it has none."""

    names: list[str]


def read_input_table(path: Path, notebook: UserNotebook, given: Collection[str] = ()) -> InputTable:
    """Read a table whose columns are named after a notebook's parameters. ``given`` lists those that options set.

    Raises:
        ParameterError: The file is unreadable, or has a value that is invalid or ambiguous.
    """
    table = InputTable()
    try:
        lines = read_input(path, MAX_BYTES).split("\n")
        header = _find_header(lines, notebook)
        _refuse_misspelt_columns(header, notebook.parameters.keys() - {*header.names, *given})
        for line, cells in data_rows(lines, header):
            table.rows[line] = _row_values(line, cells, header, notebook)
            if len(table.rows) > _MAX_ROWS:
                raise BadInput(line, f"the table has more than {_MAX_ROWS:,} rows", "split the file")
        if not table.rows:
            raise BadInput(header.line, "there is no row below the header", "add one row for each run")
    except OSError as error:
        raise unreadable_values(path, Problem(0, str(error.strerror), "check the path")) from None
    except BadInput as error:
        raise unreadable_values(path, error.problem) from None
    for title, name in zip(header.titles, header.names):
        if title and not name:
            table.warnings.append(f"warning: {path}: the column {title} is not a parameter, and is ignored")
    return table


def _find_header(lines: list[str], notebook: UserNotebook) -> _Header:
    """Find the first row that names the most parameters. It may follow a caption."""
    candidates = []
    for row in header_candidates(lines):
        names = [_parameter_name(title, notebook) for title in row.titles]
        if any(names):
            candidates.append(_Header(row.line, row.delimiter, row.titles, names))
    if not candidates:
        fix = f"add a header row such as {','.join(notebook.parameters) or 'NAME,NAME'}"
        raise BadInput(1, f"no column is named after a parameter of {notebook.path.name}", fix)
    header = max(candidates, key=lambda candidate: len(notebook.parameters.keys() & set(candidate.names)))
    for name in filter(None, header.names):
        if header.names.count(name) > 1:
            raise BadInput(header.line, f"the column {name} appears twice", "remove or rename one of the two")
    return header


def _refuse_misspelt_columns(header: _Header, missing: Collection[str]) -> None:
    for title, name in zip(header.titles, header.names):
        if title and not name and (intended := near_miss(title, sorted(missing))):
            what = f"the column {title} is not a parameter, and {intended} would keep its default"
            raise BadInput(header.line, what, f"rename the column to {intended}, or set {intended} with -p")


def _parameter_name(title: str, notebook: UserNotebook) -> str:
    """Return the parameter of a column, such as ``account_id`` for "Account ID"; empty if there is none."""
    if title in notebook.parameters:
        return title
    for name in notebook.parameters:
        if title and normalized_name(name) == normalized_name(title):
            return name
    # Without a parameters cell, any name in the code may be a parameter.
    return title if not notebook.parameters and title.isidentifier() and uses_parameter(notebook, title) else ""


def _row_values(line: int, cells: list[str], header: _Header, notebook: UserNotebook) -> dict[str, Any]:
    if any(cells[len(header.titles) :]) or any(header.names[len(cells) :]):
        raise BadInput(
            line,
            f"the row has {format_count(len(cells), 'cell')}, but the header has {len(header.titles)}",
            f"remove any notes and code fences, and quote the cells that contain {header.delimiter!r}",
        )
    label = next(filter(None, cells))
    if _TOTAL_LABEL.fullmatch(label):
        raise BadInput(line, "the row looks like a total", f'remove the row, or write ="{label}" to run it')
    values = {}
    for name, cell in zip(header.names, cells):
        declared = notebook.parameters.get(name)
        if name and (cell or accepts_empty_text(declared)):
            try:
                values[name] = cell_value(cell, declared, decimal_comma=header.delimiter == ";")
            except ValueError as error:
                raise BadInput(line, f"{name}: {cell!r:.60} is invalid or ambiguous", str(error)) from None
    return values
