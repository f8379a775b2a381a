"""Decide whether a change to a table loses data, and whether a copy of the table is safe. This module does no I/O."""

import re

from swarmbook.components.sql.schema import Column
from swarmbook.components.sql.statements import unquoted_code
from swarmbook.components.sql.table_change import TableLayout, added_columns, kept_columns

_INTEGER_BITS = {"tinyint": 8, "smallint": 16, "mediumint": 24, "int": 32, "bigint": 64}
_TEXT_BYTES = {"tiny": 255, "": 65_535, "medium": 2**24 - 1, "long": 2**32 - 1}
#: Clauses that make a copy unsafe. pt-online-schema-change silently skips rows that violate a new constraint, and
#: cannot handle the other changes listed here.
_CLAUSES_UNSAFE_TO_COPY = r"\b(RENAME|CHECK|JSON|CONSTRAINT|FOREIGN|REFERENCES|PARTITION|PARTITIONING|VERSIONING|TABLESPACE|ENGINE(?!\W*InnoDB))\b"


def listed_values(column: Column) -> list[str]:
    """Return the values of an ENUM or SET column as SQL strings; empty for another type."""
    return re.findall(r"'(?:[^']|'')*'", column.type)


def _type_limits(column_type: str, bytes_per_character: int) -> tuple[str, tuple[int, ...]]:
    """Return a column type's family and size limits.

    Within a family, a type can hold all values of another type if none of its limits is lower.
    """
    name = re.split(r"\W", column_type)[0]
    numbers = tuple(map(int, re.findall(r"\d+", column_type)))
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
    if new.expression:
        return not old.expression
    old_charset = old.collation.partition("_")[0]
    new_charset = new.collation.partition("_")[0]
    if (old.nullable and not new.nullable) or new_charset not in (old_charset, "utf8mb4"):
        return True
    if old.type == new.type and (old_charset in (new_charset, "utf8mb3") or not old.type.endswith("text")):
        return False
    if listed_values(old):
        return old.type[:3] != new.type[:3] or not set(listed_values(old)) <= set(listed_values(new))
    family, limits = _type_limits(old.type, bytes_per_character=1)
    new_family, new_limits = _type_limits(new.type, bytes_per_character=4)
    return family != new_family or any(after < before for before, after in zip(limits, new_limits))


def losses(before: TableLayout, after: TableLayout, clauses: str) -> list[str]:
    """Describe the data that a change can lose."""
    kept = kept_columns(before, after, clauses)
    lost = []
    for name, old in before.columns.items():
        if name not in kept:
            lost.append(f"drops the column {name}")
        elif is_narrowing(old, after.columns[kept[name]]):
            lost.append(f"narrows the column {name}")
    if after.engine not in (before.engine, "InnoDB"):
        lost.append(f"moves the rows to the engine {after.engine}, which Galera does not replicate")
    if before.versioned and not after.versioned:
        lost.append("deletes the history of the rows")
    if after.list_values and "DEFAULT" not in after.list_values and not before.list_values <= after.list_values:
        lost.append("deletes the rows that fit no partition")
    if re.search(r"\bDISCARD\b.*\bTABLESPACE\b", unquoted_code(clauses), re.I | re.S):
        lost.append("deletes the table's file")
    return lost


def _may_find_duplicates(before: TableLayout, after: TableLayout) -> bool:
    for key in after.unique_keys.values():
        if key not in before.unique_keys.values():
            return True
        for name, _ in key:
            old = before.columns[name]
            new = after.columns.get(name, old)
            if old.collation != new.collation or new.expression not in ("", old.expression):
                return True
    return False


def _has_unsorted_key(layout: TableLayout) -> bool:
    """Tell whether the primary key sorts a column by number, although comparisons use its text."""
    for name, _ in layout.unique_keys["PRIMARY"]:
        values = [value[1:-1] for value in listed_values(layout.columns[name])]
        if values != sorted(values):
            return True
    return False


def obstacle_to_copy(before: TableLayout, after: TableLayout, clauses: str) -> str:
    """Return why a copy could lose rows or fail the application's writes; empty if no reason is known.

    The copy is compared with the original in any case.
    """
    kept = kept_columns(before, after, clauses)
    if before.versioned:
        return "the table has system versioning"
    if "PRIMARY" not in before.unique_keys:
        return "the table has no primary key"
    if before.unique_keys["PRIMARY"] != after.unique_keys.get("PRIMARY"):
        return "it changes the primary key"
    if _has_unsorted_key(before):
        return "the primary key has an ENUM or SET whose values are not in alphabetical order"
    if _may_find_duplicates(before, after):
        return "a copy would silently drop duplicates under the new unique key"
    if any(old != new for old, new in kept.items()):
        return "it renames a column"
    if any(name in after.columns and name not in kept for name in before.columns):
        return "it drops a column and adds it again"
    if any(is_narrowing(before.columns[name], after.columns[name]) for name in kept):
        return "a copy would silently truncate values"
    if any(column.default is None and not column.expression for column in added_columns(before, after, clauses)):
        return "a new column has no default value"
    if keyword := re.search(_CLAUSES_UNSAFE_TO_COPY, unquoted_code(clauses), re.I):
        return f"it uses {keyword[1].upper()}"
    return ""
