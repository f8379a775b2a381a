"""Record which objects an import, a copy or a restore has replaced, because that undoes their schema changes.

Replacements are numbered. The journal holds the number of each object's latest replacement, and the entry of a statement
holds the highest number at the time when the statement ran.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from swarmbook.components.sql.schema import TABLE_KINDS, SchemaObject
from swarmbook.components.sql.target import Target

_JOURNAL_ID = "replaced objects"


def whole_database(name: str) -> SchemaObject:
    """Return the object that stands for everything in a database."""
    return SchemaObject(name, "", "DATABASE")


def canonical(target: Target, item: SchemaObject) -> SchemaObject:
    """Return the form in which objects are compared. Tables, views and sequences share their names."""
    database = target.stored_name(item.database)
    if item.kind in TABLE_KINDS:
        return SchemaObject(database, target.stored_name(item.name))
    return SchemaObject(database, item.name.lower(), item.kind)


def _numbers(journal: Mapping[str, Any]) -> dict[SchemaObject, int]:
    rows = journal.get(_JOURNAL_ID, {}).get("objects", ())
    return {SchemaObject(database, name, kind): number for database, name, kind, number in rows}


def latest_replacement(journal: Mapping[str, Any]) -> int:
    """Return the number of the latest replacement, or 0 if there was none."""
    return max(_numbers(journal).values(), default=0)


def replaced_since(journal: Mapping[str, Any], number: int) -> set[SchemaObject]:
    """Return the objects that were replaced after the replacement with this number."""
    return {item for item, latest in _numbers(journal).items() if latest > number}


def record_replacement(target: Target, items: Iterable[SchemaObject]) -> None:
    """Record that some objects are about to be replaced."""
    journal = target.journal()
    if not journal:
        return
    number = latest_replacement(journal) + 1
    numbers = _numbers(journal) | {canonical(target, item): number for item in items}
    rows = [[item.database, item.name, item.kind, latest] for item, latest in numbers.items()]
    target.write_journal_entry(_JOURNAL_ID, objects=rows)
