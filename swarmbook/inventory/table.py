"""Read hosts from a table that a spreadsheet has exported."""

from __future__ import annotations

import csv
import io
from typing import Any

from swarmbook.inventory.host import InventoryHost, Problem, Reading

__all__ = ["read_table"]

#: By each of ours, how its column may be called.
_COLUMNS = {
    "name": ("name", "node", "hostname", "host"),
    "address": ("address", "ip", "ip address", "ssh"),
    "user": ("user", "login"),
    "port": ("port", "ssh port"),
    "private": ("private address", "private ip", "private"),
    "key": ("key", "ssh key", "key file"),
}


def read_table(text: str) -> Reading:
    """Read hosts, one a line."""
    first = text.partition("\n")[0]
    rows = csv.reader(io.StringIO(text), delimiter=max(",;\t", key=first.count))
    header = [title.strip().lower().replace("_", " ") for title in next(rows, [])]
    at = {ours: next((header.index(t) for t in theirs if t in header), None) for ours, theirs in _COLUMNS.items()}
    if at["name"] is None or at["address"] is None:
        seen = ", ".join(header) or "nothing"
        return [], [
            Problem(
                1, f"the columns name and address are required; found: {seen}", "put the column names on the first line"
            )
        ]
    found = []
    for row in rows:
        cells: dict[str, Any] = {
            ours: row[index].strip() for ours, index in at.items() if index is not None and index < len(row)
        }
        if any(cells.values()):
            found.append(InventoryHost(line=rows.line_num, **{"name": "", **cells}))
    return found, []
