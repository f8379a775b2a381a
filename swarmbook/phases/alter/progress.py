"""Use the journal to find the statements that have not run yet, and the leftovers of an interrupted run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.components.sql.schema import Definition, SchemaObject
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.online import leftovers_of
from swarmbook.phases.alter.script import (
    ScriptStatement,
    fingerprint,
    involved_definitions,
    named_definitions,
    read_script,
)


@dataclass(frozen=True)
class PendingWork:
    """The state of a schema change.

    Args:
        applied: The statements that have been applied.
        items: The statements that have not been applied yet.
        definitions: The objects that ``items`` involve, without leftovers.
        unfinished_copies: The tables whose copy was interrupted, by the ID in the journal.
    """

    applied: list[ScriptStatement]
    items: list[ScriptStatement]
    definitions: Mapping[SchemaObject, Definition]
    unfinished_copies: Mapping[str, SchemaObject]


def _is_applied(target: Target, item: ScriptStatement, entry: Mapping[str, Any], *, last: bool) -> bool:
    # A statement from `alter_file` runs only once. A schema change given on the command line can run again if its table
    # has changed since the last run.
    if not entry or (entry["done"] and (target.book.params.alter_file or item.changes_rows or not last)):
        return bool(entry)
    now = fingerprint(named_definitions(target.server, [item]))
    return bool(now == entry["after"] and (entry["done"] or now != entry["before"]))


def pending_work(target: Target) -> PendingWork:
    """Read the statements, and compare them with the journal."""
    items, journal = read_script(target), target.journal()
    started = [item for item in items if item.id in journal]
    # Statements run in order, so only the last one that was started can be unfinished.
    count = items.index(started[-1]) if started else 0
    if started and _is_applied(target, started[-1], journal[started[-1].id], last=len(items) == 1):
        count += 1
    copies = {id: SchemaObject(*entry["copying"]) for id, entry in journal.items() if entry.get("copying")}
    leftovers = {each for table in copies.values() for each in leftovers_of(target.server, table)}
    definitions = involved_definitions(target.server, items[count:]) if items[count:] else {}
    kept = {each: definition for each, definition in definitions.items() if each not in leftovers}
    return PendingWork(items[:count], items[count:], kept, copies)
