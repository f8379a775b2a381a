"""Read hosts from a table that a spreadsheet has exported."""

import fnmatch
import re
from typing import Any

from swarmbook.base.csv_rows import Header, data_rows, header_candidates
from swarmbook.base.inputs import BadInput, join_truncated
from swarmbook.inventory.host import (
    HostSelection,
    InventoryHost,
    Problem,
    find_field_positions,
    require_count_within_limit,
    split_lines,
)


def read_table(text: str, only: str) -> HostSelection:
    """Read one host from each row below the header.

    Raises:
        BadInput: The table has no usable header, or is malformed.
    """
    lines = split_lines(text)
    header = _find_header(lines)
    titles = header.titles
    columns = find_field_positions(titles)
    for index in columns.values():
        if [title.lower() for title in titles].count(titles[index].lower()) > 1:
            raise BadInput(header.line, f"the column {titles[index]} appears twice", "remove or rename one of the two")
    ignored = [f"column {title or at + 1}" for at, title in enumerate(titles) if at not in columns.values()]
    hosts = []
    for line, row in data_rows(lines, header):
        cells: dict[str, Any] = {name: row[at] for name, at in columns.items() if at < len(row)}
        if not any(cells.values()) or row[0].startswith("#"):
            continue
        # pandas writes a column of numbers as floats if one of its cells is empty.
        cells["port"] = re.sub(r"(?<=\d)[.,]00?$", "", cells.get("port", ""))
        fix = f"quote the cells that contain {header.delimiter!r}"
        problems = [Problem(line, "the row has more cells than the header", fix)] if any(row[len(titles) :]) else []
        hosts.append(InventoryHost(line=line, problems=problems, ignored=ignored, **{"name": "", **cells}))
        require_count_within_limit(len(hosts), line)
    return HostSelection([host for host in hosts if fnmatch.fnmatchcase(host.name, only or "*")])


def _find_header(lines: list[str]) -> Header:
    for header in header_candidates(lines, ",;\t| "):
        columns = find_field_positions(header.titles)
        # If the delimiter is a space, a caption such as "Server IP list" must not be mistaken for the header row.
        if {"name", "address"} <= columns.keys() and (header.delimiter != " " or len(columns) == len(header.titles)):
            return header
    what = f"the columns name and address are required; found: {join_truncated([lines[0] or 'nothing'])}"
    raise BadInput(1, what, "add a header row such as name,address,user,port")
