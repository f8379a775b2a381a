"""Read the rows of a table that a spreadsheet has exported."""

import contextlib
import csv
import re
from collections.abc import Iterator
from dataclasses import dataclass

from swarmbook.base.inputs import BadInput

_MAX_HEADER_LINE = 50


@dataclass(frozen=True)
class Header:
    """A table's header row, and its line number."""

    line: int
    delimiter: str
    titles: list[str]


def header_candidates(lines: list[str], delimiters: str = ",;\t|") -> Iterator[Header]:
    """Split each of the first lines at each delimiter. A caption may precede the header, so the caller chooses."""
    # Excel reads a first line such as "sep=;" as a declaration of the delimiter.
    declared = re.match('"?sep=(.)', lines[0], re.IGNORECASE)
    for number, line in enumerate(lines[:_MAX_HEADER_LINE], 1):
        for delimiter in declared[1] if declared else delimiters:
            with contextlib.suppress(csv.Error, ValueError):
                titles = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True))
                yield Header(number, delimiter, [title.strip() for title in titles])


def data_rows(lines: list[str], header: Header) -> Iterator[tuple[int, list[str]]]:
    """Yield each row below the header with the number of its first line. Skip empty rows and repeated headers.

    Raises:
        BadInput: A row is malformed. An unclosed quote would otherwise swallow the rows below it.
    """
    remaining = (f"{line.rstrip(' ')}\n" for line in lines[header.line :])
    rows = csv.reader(remaining, delimiter=header.delimiter, skipinitialspace=True, strict=True)
    line = header.line + 1
    try:
        for row in rows:
            cells = [cell.strip() for cell in row]
            if any(cells) and cells != header.titles:
                yield line, cells
            line = header.line + rows.line_num + 1
    except csv.Error as error:
        raise BadInput(line, f"the row is malformed: {error}", "check the quotes in this row") from None
