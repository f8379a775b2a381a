"""Decide which of the server's warnings mean that it has stored other data than a file holds. No I/O."""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from swarmbook.components.sql.definitions import table_lines
from swarmbook.components.sql.schema import Definition
from swarmbook.components.sql.statements import NAME, names_in

_TRUNCATED = 1265
_INVALID_TEXT = "text is not valid in its character set; start the file with the right SET NAMES, such as utf8mb4"
_CAUSES = {
    1048: "NULL would be replaced by a default",
    1263: "NULL would be replaced by a default",
    1264: "a value is out of range",
    _TRUNCATED: "a value would be truncated",
    1292: "a value is not valid for its type",
    1299: "a time does not exist in the session's time zone",
    1300: _INVALID_TEXT,
    1366: "a value is not valid for its type",
    1406: "a value would be truncated",
    1977: _INVALID_TEXT,
}
#: The codes of all warnings that can mean changed data.
CODES = tuple(_CAUSES)
_HARMLESS = re.compile(
    # A comparison or an expression has converted its operand.
    r"Truncated incorrect |Incorrect \w+ value: '.*'$"
    # An empty string stands for zero.
    r"|Incorrect \w+ value: '' "
    # The server's catalog cannot show an emoji in a comment or a stored program. The program keeps it.
    r"|Invalid utf8mb4 character string: '\\xF[0-4]\\x[89AB]"
)
_COLUMN = re.compile(r"[cC]olumn (?:'(?P<name>.*)'|(?P<qualified>`.*`))")


@dataclass(frozen=True)
class DataWarnings:
    """The rules for the warnings of one file.

    Args:
        exported_enums: The names of the ENUM columns that were exported together with their rows. A value that matches
            no label was already invalid on the source, and stays so.
    """

    exported_enums: Collection[str] = ()

    @classmethod
    def for_export(cls, tables: Iterable[Definition]) -> DataWarnings:
        """Build the rules for an export that defines these tables."""
        exact: set[str] = set()
        distorted: set[str] = set()
        for table in tables:
            for line in table_lines(table.sql):
                if column := re.match(rf"({NAME}) (enum\(.*?'\))", line):
                    # An export prints an emoji in a label as a question mark.
                    (distorted if "?" in column[2] else exact).add(names_in(column[1])[0])
        return cls(exact - distorted)

    def first_change(self, warnings: Iterable[tuple[int, str]]) -> str:
        """Describe the first warning that means changed data, without its values; empty if there is none."""
        for code, message in warnings:
            if code not in _CAUSES or _HARMLESS.match(message):
                continue
            match = _COLUMN.search(message.rpartition("' for ")[2])
            column = (match["name"] or ".".join(names_in(match["qualified"]))) if match else ""
            if code == _TRUNCATED and column in self.exported_enums:
                continue
            cause = _INVALID_TEXT if message.startswith("Incorrect string value") else _CAUSES[code]
            place = f" for the column {column}" if column else ""
            return f"warning {code}{place}: {cause}"
        return ""
