"""Read hosts from a table that a spreadsheet has exported."""

import contextlib
import csv
import fnmatch
import re
from collections.abc import Iterator
from typing import Any

from swarmbook.base.inputs import BadInput, join_truncated
from swarmbook.inventory.host import (
    HostSelection,
    InventoryHost,
    Problem,
    find_field_positions,
    require_count_within_limit,
    split_lines,
)

_MAX_HEADER_LINE = 50


def read_table(text: str, only: str) -> HostSelection:
    """Read one host from each row below the header.

    Raises:
        BadInput: The table has no usable header, or is malformed.
    """
    lines = split_lines(text)
    start, delimiter, titles = _find_header(lines)
    columns = find_field_positions(titles)
    for index in columns.values():
        if [title.lower() for title in titles].count(titles[index].lower()) > 1:
            raise BadInput(start, f"the column {titles[index]} appears twice", "remove or rename one of the two")
    ignored = [f"column {title or at + 1}" for at, title in enumerate(titles) if at not in columns.values()]
    hosts = []
    for line, row in _numbered_rows(lines, start, delimiter):
        cells: dict[str, Any] = {name: row[at].strip() for name, at in columns.items() if at < len(row)}
        if not any(cells.values()) or row[0].startswith("#") or [cell.strip() for cell in row] == titles:
            continue
        # pandas writes a column of numbers as floats if one of its cells is empty.
        cells["port"] = re.sub(r"(?<=\d)[.,]00?$", "", cells.get("port", ""))
        extra = Problem(line, "the row has more cells than the header", f"quote the cells that contain {delimiter!r}")
        problems = [extra] if "".join(row[len(titles) :]).strip() else []
        hosts.append(InventoryHost(line=line, problems=problems, ignored=ignored, **{"name": "", **cells}))
        require_count_within_limit(len(hosts), line)
    return HostSelection([host for host in hosts if fnmatch.fnmatchcase(host.name, only or "*")])


def _numbered_rows(lines: list[str], start: int, delimiter: str) -> Iterator[tuple[int, list[str]]]:
    """Yield each row with the number of its first line.

    Parsing is strict, so that an unclosed quote cannot swallow the rows below it.
    """
    rows = csv.reader(
        (f"{each.rstrip(' ')}\n" for each in lines[start:]), delimiter=delimiter, skipinitialspace=True, strict=True
    )
    line = start + 1
    try:
        for row in rows:
            if row:
                yield line, row
            line = start + rows.line_num + 1
    except csv.Error as error:
        raise BadInput(line, f"the row is malformed: {error}", "check the quotes in this row") from None


def _find_header(lines: list[str]) -> tuple[int, str, list[str]]:
    """Find the header row, which may follow a caption, and return its line number, delimiter and column titles."""
    # Excel reads a first line such as "sep=;" as a declaration of the delimiter.
    declared = re.match('"?sep=(.)', lines[0], re.IGNORECASE)
    for number, line in enumerate(lines[:_MAX_HEADER_LINE], 1):
        for delimiter in declared[1] if declared else ",;\t| ":
            with contextlib.suppress(csv.Error, ValueError):
                titles = [each.strip() for each in next(csv.reader([line], delimiter=delimiter, skipinitialspace=True))]
                columns = find_field_positions(titles)
                # If the delimiter is a space, a caption such as "Server IP list" must not be mistaken for the header
                # row.
                if {"name", "address"} <= columns.keys() and (delimiter != " " or len(columns) == len(titles)):
                    return number, delimiter, titles
    what = f"the columns name and address are required; found: {join_truncated([lines[0] or 'nothing'])}"
    raise BadInput(1, what, "add a header row such as name,address,user,port")
