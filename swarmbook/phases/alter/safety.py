"""Decide whether a change to a table loses data, and whether a copy of the table is safe. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from swarmbook.components.sql.schema import Column
from swarmbook.components.sql.statements import NAME, names_in, unquoted_code

_INTEGER_BITS = {"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64}
_TEXT_BYTES = {"tiny": 255, "": 65_535, "medium": 2**24 - 1, "long": 2**32 - 1}
_RENAMED_COLUMN = rf"(?:CHANGE(?:\s+COLUMN)?|RENAME\s+COLUMN)\s+(?:IF\s+EXISTS\s+)?({NAME})\s+(?:TO\s+)?({NAME})"
#: Clauses that make a copy unsafe. pt-online-schema-change silently skips rows that violate a new constraint, and
#: cannot handle the other changes listed here.
_CLAUSES_UNSAFE_TO_COPY = r"\b(RENAME|CHECK|JSON|CONSTRAINT|FOREIGN|REFERENCES|PARTITION|PARTITIONING|VERSIONING|TABLESPACE|ENGINE(?!\W*InnoDB))\b"


@dataclass(frozen=True)
class TableLayout:
    """A table's columns by name, and its unique keys by name. Each key lists its columns and their prefix lengths."""

    columns: Mapping[str, Column]
    unique_keys: Mapping[str, tuple[tuple[str, int | None], ...]]


def _type_limits(column_type: str, bytes_per_character: int) -> tuple[str, tuple[int, ...]]:
    """Return a column type's family and size limits.

    Within a family, a type can hold all values of another type if none of its limits is lower.
    """
    name, numbers = re.split(r"\W", column_type)[0], tuple(map(int, re.findall(r"\d+", column_type)))
    signed = "unsigned" not in column_type
    if name in _INTEGER_BITS:
        return "integer", (_INTEGER_BITS[name] - signed, signed)
    if name == "decimal":
        return name, (numbers[0] - numbers[1], numbers[1], signed)
    if name in ("float", "double") and not numbers:
        return "float", (name == "double", signed)
    if name in ("char", "varchar"):  # CHAR removes trailing spaces, so it cannot hold every VARCHAR value.
        return "text", (numbers[0], name == "varchar")
    if name.endswith(("text", "blob")):
        return name[-4:], (_TEXT_BYTES[name[:-4]] // (bytes_per_character if name.endswith("text") else 1), True)
    if name == "varbinary":
        return "blob", (numbers[0], True)
    if name in ("date", "datetime"):
        return "date", (name == "datetime", *(numbers or (0,)))
    return (name, numbers or (0,)) if name in ("time", "timestamp", "bit") else (column_type, ())


def is_narrowing(old: Column, new: Column) -> bool:
    """Tell whether the new column may be unable to hold a value of the old column."""
    if old.expression or new.expression:
        return not old.expression
    charsets = [each.collation.partition("_")[0] for each in (old, new)]
    if (old.nullable and not new.nullable) or charsets[1] not in (charsets[0], "utf8mb4"):
        return True
    if old.type == new.type and (charsets[0] in (charsets[1], "utf8mb3") or "text" not in old.type):
        return False
    if old.type.startswith(("enum(", "set(")):
        values = [set(re.findall(r"^\w+|'(?:[^']|'')*'", each.type)) for each in (old, new)]
        return not values[0] <= values[1]
    (family, limits), (new_family, new_limits) = _type_limits(old.type, 1), _type_limits(new.type, 4)
    return family != new_family or any(after < before for before, after in zip(limits, new_limits))


def _renamed_columns(clauses: str) -> dict[str, str]:
    pairs = ([names_in(name)[0].lower() for name in pair] for pair in re.findall(_RENAMED_COLUMN, clauses, re.I))
    return {old: new for old, new in pairs if old != new}


def losses(before: TableLayout, after: TableLayout, clauses: str) -> list[str]:
    """Describe the columns that a change drops or narrows."""
    renamed, found = _renamed_columns(clauses), []
    # A column may be dropped and added again in one statement.
    dropped = {
        names_in(each)[0].lower()
        for each in re.findall(rf"\bDROP\s+(?:COLUMN\s+)?(?:IF\s+EXISTS\s+)?({NAME})", clauses, re.I)
    }
    for name, old in before.columns.items():
        if (new := after.columns.get(renamed.get(name, name))) is None or name in dropped:
            found.append(f"drops the column {name}")
        elif is_narrowing(old, new):
            found.append(f"narrows the column {name}")
    return found


def obstacle_to_copy(before: TableLayout, after: TableLayout, clauses: str) -> str:
    """Return why pt-online-schema-change could lose rows or fail the application's writes; empty if it cannot."""
    keyword = re.search(_CLAUSES_UNSAFE_TO_COPY, unquoted_code(clauses), re.I)
    kept = {name: (old, after.columns[name]) for name, old in before.columns.items() if name in after.columns}
    added = [new for name, new in after.columns.items() if name not in kept]
    unique = [kept[name] for key in after.unique_keys.values() for name, _ in key if name in kept]
    obstacles = {
        "the table has no primary key": "PRIMARY" not in before.unique_keys,
        "it changes the primary key": before.unique_keys.get("PRIMARY") != after.unique_keys.get("PRIMARY"),
        "a copy would silently drop duplicates under the new unique key": not {*after.unique_keys.values()}
        <= {*before.unique_keys.values()}
        or any((old.collation, old.expression) != (new.collation, new.expression) for old, new in unique),
        "it renames a column": bool(_renamed_columns(clauses)),
        "a copy would silently truncate values": len(losses(before, after, clauses)) > len(before.columns) - len(kept),
        "a new column has no default value": any(not (new.has_default or new.expression) for new in added),
        f"it uses {keyword and keyword[1].upper()}": keyword is not None,
    }
    return next((reason for reason, applies in obstacles.items() if applies), "")
