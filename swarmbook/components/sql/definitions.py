"""Compare definitions as MariaDB prints them. This module does no I/O."""

import re
from collections.abc import Mapping
from dataclasses import fields, replace
from itertools import zip_longest

from swarmbook.components.sql.schema import Definition, SchemaObject
from swarmbook.components.sql.statements import NAME, names_in, substitute

#: An event's status is not part of its definition, because Galera stores it on one member only.
EVENT_STATUS = re.compile(r"(?<=PRESERVE )(ENABLE|DISABLE( ON (SLAVE|REPLICA))?)")


def table_lines(sql: str) -> list[str]:
    """Split the output of SHOW CREATE TABLE into columns, keys, constraints and options. The name is left out."""
    return [line.strip().removesuffix(",") for line in sql.split("\n")[1:]]


def plain_indexes(sql: str) -> dict[str, str]:
    """Return the definition of each index that is neither unique, FULLTEXT nor SPATIAL, by name."""
    return _named_lines(sql, f"KEY ({NAME}) (.*)")


def foreign_keys(sql: str) -> dict[str, str]:
    """Return the definition of each foreign key, by name."""
    return _named_lines(sql, f"CONSTRAINT ({NAME}) (FOREIGN KEY .*)")


def _named_lines(sql: str, pattern: str) -> dict[str, str]:
    matches = (re.fullmatch(pattern, line) for line in table_lines(sql))
    return {names_in(match[1])[0]: match[2] for match in matches if match}


def table_difference(expected: str, actual: str) -> str:
    """Name the first part in which two tables differ. Their names, counters and the order of keys do not count.

    Example:
        >>> table_difference("CREATE TABLE `a` (\\n  `n` int\\n)", "CREATE TABLE `b` (\\n  `n` bigint\\n)")
        'the column n'
    """
    sides = [table_lines(substitute(r" AUTO_INCREMENT=\d+", "", sql)) for sql in (expected, actual)]
    for expected_column, actual_column in zip_longest(*map(_column_lines, sides)):
        if expected_column != actual_column:
            return f"the column {names_in(expected_column or actual_column)[0]}"
    return min(set(sides[0]) ^ set(sides[1]), default="")[:100]


def _column_lines(lines: list[str]) -> list[str]:
    return [line for line in lines if line.startswith("`")]


def _difference(kind: str, expected: Definition, actual: Definition) -> str:
    if kind == "TABLE":
        return table_difference(expected.sql, actual.sql)
    if kind == "EVENT":
        expected = replace(expected, sql=EVENT_STATUS.sub("", expected.sql, count=1))
        actual = replace(actual, sql=EVENT_STATUS.sub("", actual.sql, count=1))
    names = (field.name for field in fields(Definition))
    return ", ".join(name for name in names if getattr(expected, name) != getattr(actual, name))


def differences(expected: Mapping[SchemaObject, Definition], actual: Mapping[SchemaObject, Definition]) -> list[str]:
    """Describe each expected object that is missing or has another definition."""
    described = []
    for item, definition in expected.items():
        if item not in actual:
            described.append(f"{item} is missing")
        elif part := _difference(item.kind, definition, actual[item]):
            described.append(f"the definition of {item} differs in {part}")
    return described
