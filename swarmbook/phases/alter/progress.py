"""Use the journal to find the statements that have not run yet, and the leftovers of an interrupted run."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from swarmbook.book.book import Book
from swarmbook.components.sql.dependencies import involved_definitions
from swarmbook.components.sql.replacements import canonical, replaced_since, whole_database
from swarmbook.components.sql.schema import Definition, SchemaObject, objects_of
from swarmbook.components.sql.skipped import Skipped
from swarmbook.components.sql.statements import names_in
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.copy import TableCopy
from swarmbook.phases.alter.index import IndexBuild
from swarmbook.phases.alter.script import (
    ScriptStatement,
    current_fingerprint,
    default_database,
    path_in_project,
    read_script,
    refusal_error,
    script_file,
    script_name,
)
from swarmbook.phases.alter.session import continuation_error


@dataclass(frozen=True)
class PendingWork:
    """The state of a schema change.

    Args:
        applied: The statements that have been applied.
        entries: The journal's entry for each applied statement, by the statement's ID.
        items: The statements to run.
        skipped: The statements that never run.
        repeated: The IDs of the ``items`` that may have run before, if ``alter_again`` is set.
        outdated: The IDs of the entries to delete, because the change starts from its first statement again.
        definitions: The objects that ``items`` involve, without leftovers.
        unfinished_copies: The interrupted copies, by the ID in the journal.
        unfinished_indexes: The interrupted index builds, by the ID in the journal.
    """

    journal: Mapping[str, Any]
    applied: list[ScriptStatement]
    entries: Mapping[str, Mapping[str, Any]]
    items: list[ScriptStatement]
    skipped: Skipped
    repeated: frozenset[str]
    outdated: frozenset[str]
    definitions: Mapping[SchemaObject, Definition]
    unfinished_copies: Mapping[str, TableCopy]
    unfinished_indexes: Mapping[str, IndexBuild]


def _external_path(book: Book) -> str:
    """Return the path of a file whose ID includes only its last folder; empty for any other script."""
    is_external = book.params.alter_file and not path_in_project(script_file(book), book.cluster.root)
    return book.params.alter_file if is_external else ""


def _may_change_rows(item: ScriptStatement) -> bool:
    return item.statement.changes_rows or item.has_unknown_effect


def _file_key(book: Book) -> str:
    """Return what stays the same when a file is edited; empty for ``alter_sql``."""
    return f"{default_database(book.params)} {script_name(book)}" if book.params.alter_file else ""


def identity_fields(book: Book, item: ScriptStatement) -> dict[str, str]:
    """Return the fields of a journal entry by which later runs recognize similar scripts."""
    return {
        "path": _external_path(book),
        "folder": script_file(book).parent.name,
        "released_id": item.released_id,
        "content_id": item.content_id if book.params.alter_file else "",
        "previous_id": item.previous_id,
        "rows_changed_by": _file_key(book) if _may_change_rows(item) else "",
    }


def _similar_entries(book: Book, journal: Mapping[str, Any]) -> dict[str, str]:
    """Find the entries that may be for this file under another ID. Return their IDs by ``released_id``."""
    is_external = bool(_external_path(book))
    similar = {}
    for id, entry in journal.items():
        if "path" not in entry:  # An entry of release 0.3.0.
            similar[id] = id
        # The same file may be in a Git checkout on one computer, and in an unpacked archive on another.
        elif bool(entry["path"]) != is_external and entry["folder"] == script_file(book).parent.name:
            similar[entry["released_id"]] = id
    return similar


def _entries(book: Book, journal: Mapping[str, Any], items: list[ScriptStatement]) -> dict[str, Mapping[str, Any]]:
    """Return each statement's entry by the statement's ID. The journal may have the entry under another ID."""
    similar = _similar_entries(book, journal)
    entries = {}
    for item in items:
        id = item.id if item.id in journal else similar.get(item.released_id, "")
        entries[item.id] = journal.get(id, {})
    return entries


def _is_applied(target: Target, item: ScriptStatement, entry: Mapping[str, Any], *, alone: bool) -> bool:
    if item.has_unknown_effect:
        return bool(entry["done"])
    # A statement from `alter_file` runs only once. A schema change given on the command line can run again if its table
    # has changed since the last run.
    if entry["done"] and (target.book.params.alter_file or item.statement.changes_rows or not alone):
        return True
    if entry.get("indexes"):
        return False
    if entry.get("swapping"):
        return TableCopy.from_entry(entry).is_swapped(target.server)
    now = current_fingerprint(target.server, [item])
    return bool(now == entry["after"] and (entry["done"] or now != entry["before"]))


def _replaced_and_kept(
    target: Target, journal: Mapping[str, Any], item: ScriptStatement, entry: Mapping[str, Any]
) -> tuple[set[SchemaObject], bool]:
    """Return a statement's objects that have been replaced since it ran, and whether any of its effects may remain."""
    replaced = replaced_since(journal, entry.get("replacement", 0))
    if "changed" in entry and not item.has_unknown_effect:
        changed = {canonical(target, SchemaObject(*fields)) for fields in entry["changed"]}
        lost = {other for other in changed if other in replaced or whole_database(other.database) in replaced}
        return lost, lost != changed
    names = {name.lower() for name in (item.database, *names_in(item.statement.text))}
    in_named_database = [other for other in replaced if other.database.lower() in names]
    if item.has_unknown_effect:
        return set(in_named_database), True
    # Releases up to 0.4.0 did not record the objects.
    return {other for other in in_named_database if other.kind == "DATABASE" or other.name.lower() in names}, True


def _is_undone(target: Target, journal: Mapping[str, Any], applied: list[ScriptStatement]) -> bool:
    """Tell whether everything that the applied statements changed has been replaced.

    Raises:
        UsageError: Only a part has been replaced, or a statement changes rows.
    """
    replaced: set[SchemaObject] = set()
    numbers = []
    has_remains = False
    entries = _entries(target.book, journal, applied)
    for item in applied:
        lost, is_kept = _replaced_and_kept(target, journal, item, entries[item.id])
        has_remains = has_remains or is_kept
        if lost:
            replaced |= lost
            numbers.append(str(item.number))
    if replaced and (has_remains or any(map(_may_change_rows, applied))):
        risk = "other effects of the change may remain" if has_remains else "the new rows may include the change"
        names = ", ".join(sorted(str(other).removesuffix(".") for other in replaced))
        raise refusal_error(
            target.book.params.alter_file or "alter_sql",
            f"an import, a copy or a restore has replaced {names} since these statements ran: {', '.join(numbers)}; {risk}",
            "to run all statements, add --again; to run only some, put them in a new file",
        )
    return bool(replaced)


def _count_applied(
    target: Target, items: list[ScriptStatement], journal: Mapping[str, Any], builds: Mapping[str, IndexBuild]
) -> int:
    started = [(item, item.id) for item in items if item.id in journal]
    if not started:
        similar = _similar_entries(target.book, journal)
        started = [(item, similar[item.released_id]) for item in items if item.released_id in similar]
    if not started:
        return 0
    # Statements run in order, so only the last one that was started can be unfinished.
    last, id = started[-1]
    entry = journal[id]
    count = items.index(last)
    if id in builds or _is_applied(target, last, entry, alone=len(items) == 1):
        count += 1
    if _is_undone(target, journal, items[:count]):
        return 0
    if last.has_unknown_effect and not entry["done"]:
        raise continuation_error(last.number, "that statement may have run in part; check its effects first")
    may_be_another_file = target.book.params.alter_file and entry.get("path") != _external_path(target.book)
    ended_differently = any(other.get("previous_id") == id and other["done"] for other in journal.values())
    if (may_be_another_file or ended_differently) and entry["done"] and 0 < count < len(items):
        raise refusal_error(
            target.book.params.alter_file or "alter_sql",
            f"statements 1 to {last.number} have run before, but possibly as part of another change",
            "to run all statements, add --again; to run only the rest, put it in a new file",
        )
    return count


def _applied_from_another_path(
    book: Book, journal: Mapping[str, Any], items: list[ScriptStatement]
) -> list[ScriptStatement]:
    """Return the first statements of a file, if they are all that another file has applied, or are the whole file."""
    if not book.params.alter_file:
        return []
    own = {item.id for item in items}
    done = {id: entry for id, entry in journal.items() if entry.get("done") and id not in own}
    continued = {entry.get("previous_id") for entry in done.values()}
    # The entries of releases up to 0.6.0 identify the statements only together with the file's name.
    keys = {id: entry.get("content_id", entry.get("released_id")) for id, entry in done.items()}
    last_keys = {key for id, key in keys.items() if id not in continued}
    for count in range(len(items), 0, -1):
        item = items[count - 1]
        if not {item.content_id, item.released_id}.isdisjoint(keys.values() if count == len(items) else last_keys):
            return items[:count]
    return []


def _edited_row_changes(book: Book, journal: Mapping[str, Any], items: list[ScriptStatement]) -> list[ScriptStatement]:
    """Return a file's row changes, if another version of the file has already changed rows."""
    key = _file_key(book)
    own = {item.id for item in items}
    applied = {id for id, entry in journal.items() if entry.get("done") and entry.get("rows_changed_by") == key}
    return list(filter(_may_change_rows, items)) if key and applied - own else []


def _needed_definitions(
    target: Target, applied: list[ScriptStatement], remaining: list[ScriptStatement]
) -> dict[SchemaObject, Definition]:
    texts = [statement.text for item in remaining for statement in (*item.statements, *item.unused.values())]
    if remaining:
        texts += [statement.text for item in applied for statement in {**item.preceding, **item.following}.values()]
    # CALL and EXECUTE can use objects that the script does not name.
    databases = {item.database for item in remaining if item.has_unknown_effect}
    texts += [other.quoted for other in objects_of(target.server, databases)]
    return involved_definitions(target.server, texts)


def pending_work(target: Target, *, again: bool = False) -> PendingWork:
    """Read the statements, and compare them with the journal."""
    items, skipped = read_script(target)
    journal = target.journal()
    copies = {id: TableCopy.from_entry(entry) for id, entry in journal.items() if entry.get("copying")}
    builds = {id: IndexBuild.from_entry(entry) for id, entry in journal.items() if entry.get("indexes")}
    builds = {id: build for id, build in builds.items() if build.has_started(target)}
    count = 0 if again else _count_applied(target, items, journal, builds)
    copied = [] if count else _applied_from_another_path(target.book, journal, items)
    if copied and not again:
        extent = "the same statements" if copied == items else f"the same statements up to number {copied[-1].number}"
        raise refusal_error(
            target.book.params.alter_file,
            f"a file with another path has already applied {extent}",
            "to run them a second time, add --again; to continue the earlier file, give it its earlier path",
        )
    edited = [] if count else _edited_row_changes(target.book, journal, items)
    if edited and not again:
        raise refusal_error(
            target.book.params.alter_file,
            "another version of this file has changed rows, and this version would run from its first statement",
            "to run all statements, add --again; to run only some, put them in a new file",
        )
    similar = _similar_entries(target.book, journal)
    recorded = [item.id for item in items if item.id in journal or item.released_id in similar]
    definitions = _needed_definitions(target, items[:count], items[count:])
    for copy in copies.values():
        for leftover in copy.leftovers(target.server):
            definitions.pop(leftover, None)
    return PendingWork(
        journal=journal,
        applied=items[:count],
        entries=_entries(target.book, journal, items[:count]),
        items=items[count:],
        skipped=skipped,
        repeated=frozenset([*recorded, *(item.id for item in (*copied, *edited))] if again else ()),
        outdated=frozenset(() if count else recorded),
        definitions=definitions,
        unfinished_copies=copies,
        unfinished_indexes=builds,
    )
