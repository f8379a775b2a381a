"""Import a dump into a running cluster."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.definitions import differences
from swarmbook.components.sql.replacements import record_replacement
from swarmbook.components.sql.schema import SchemaObject, database_collation, objects_of
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.migrate.comparison import cluster_definitions, member_differences, require_no_differences
from swarmbook.phases.migrate.dump import DumpContents, read_dump, scan_dump
from swarmbook.phases.migrate.dump_file import invalid_dump_error
from swarmbook.phases.migrate.load import load, prepare_databases
from swarmbook.phases.migrate.rehearsal import Rehearsal, rehearse, replaced_by


@dataclass(frozen=True)
class _ImportState:
    """A dump, its default database and its ID in the journal.

    Args:
        tables: The number of its tables and views that exist.
        rehearsal: The effects of loading it; None if the import is complete.
        row_counts: The rows that each existing table had before the first attempt added to it, by its quoted name.
        emptied: The tables from which the rows of an earlier attempt are deleted.
        loaded: Whether this run has loaded it.
    """

    file: Path
    database: str
    contents: DumpContents
    id: str
    tables: int = 0
    rehearsal: Rehearsal | None = None
    row_counts: Mapping[str, int] = field(default_factory=dict)
    emptied: Sequence[SchemaObject] = ()
    loaded: bool = False


def _refusal_error(what: str, where: object, next: str) -> UsageError:
    return UsageError(f"{what}; nothing was changed", where=str(where), next=next, code=Code.MIGRATION_REFUSED)


def dump_conflict_error(dump: str) -> UsageError:
    """Return the refusal of a request that names a dump, and also a source server or its stage."""
    return _refusal_error(
        "a dump cannot be combined with a source server or a stage",
        dump,
        "repeat the command without --dump and migrate_dump; or, to import the dump, without the source and the stage",
    )


def _read(book: Book) -> _ImportState:
    params = book.params
    stage = params.migrate_stage
    copies_the_dump = stage == "copy" and not params.migrate_from
    if stage != "assess" and not copies_the_dump:
        raise dump_conflict_error(params.migrate_dump)
    file = book.cluster.root / Path(params.migrate_dump).expanduser()
    database = next(iter(params.migrate_databases), params.mariadb_database)
    contents = scan_dump(file, database)
    databases = sorted({table.database for table in contents.changed})
    if "" in contents.databases or (params.migrate_databases and not set(databases) <= set(params.migrate_databases)):
        raise UsageError(
            "--database does not match the dump; nothing was changed",
            where=str(file),
            seen=f"databases in the dump: {', '.join(databases) or 'none'}",
            next="use --database, or the parameter migrate_databases, only for a dump that has no USE statement",
            code=Code.MIGRATION_REFUSED,
        )
    key = f"{contents.digest} {databases or sorted(contents.databases)}"
    return _ImportState(file, database, contents, id="dump " + hashlib.sha256(key.encode()).hexdigest())


def _require_loadable(target: Target, contents: DumpContents) -> None:
    target.require_writable()
    target.require_capacity(contents.size)
    if contents.longest_statement >= target.server.value("SELECT @@max_allowed_packet"):
        raise _refusal_error(
            "a statement in the dump exceeds max_allowed_packet",
            "mariadb_settings",
            f"add max_allowed_packet={(contents.longest_statement >> 20) + 1}M; then: swarmbook run PARAMS --only 07",
        )


def _with_earlier_rows(target: Target, state: _ImportState, entry: Mapping[str, Any]) -> _ImportState:
    """Make sure that a repeated import does not add its rows to an existing table twice."""
    assert state.rehearsal is not None
    counts = {}
    emptied = []
    for table in state.rehearsal.written:
        count = target.server.value(f"SELECT COUNT(*) FROM {table.quoted}")  # noqa: S608 - quoted
        original = entry.get("row_counts", {}).get(table.quoted)
        if entry and count and count != original and table not in state.contents.emptied:
            problem = "an earlier import of this dump may have added rows, which would be added twice"
            if original != 0:
                raise _refusal_error(problem, table, "delete the imported rows or empty the table; then repeat")
            if not target.book.params.migrate_again:
                raise _refusal_error(problem, table, "to empty the table and start over, add --again")
            emptied.append(table)
            count = 0
        counts[table.quoted] = count
    return replace(state, row_counts=counts, emptied=emptied)


def _shared_collations(target: Target, state: _ImportState) -> dict[str, str]:
    """Return the collation of each database that the dump creates, but that also holds other objects."""
    assert state.rehearsal is not None
    others = set(objects_of(target.server, state.contents.created_databases)) - set(state.rehearsal.overwritten)
    return {name: database_collation(target.server, name) for name in {item.database for item in others}}


def _set_collations(target: Target, collations: Mapping[str, str]) -> None:
    for database, collation in collations.items():
        target.server.rows(f"ALTER DATABASE {quote(database)} COLLATE {quote(collation)}")


def _import(target: Target, state: _ImportState, rehearsal: Rehearsal) -> int:
    """Load the dump, compare the definitions, and return the number of tables."""
    # Such a database has the dump's collation only during the load.
    collations = target.journal().get(state.id, {}).get("collations", _shared_collations(target, state))
    entry = {"file": state.file.name, "row_counts": state.row_counts}
    target.write_journal_entry(state.id, **entry, collations=collations)
    record_replacement(target, [*rehearsal.dropped, *rehearsal.created, *state.emptied, *state.contents.emptied])
    target.server.rows("SET foreign_key_checks = 0")
    for table in state.emptied:
        target.server.rows(f"TRUNCATE {table.quoted}")
    prepare_databases(target.server, state.contents.databases, rehearsal.dropped)
    loaded = DumpContents()
    try:
        load(target, read_dump(state.file, state.database, loaded), state.contents.size)
    except BaseException:
        with contextlib.suppress(SwarmbookError):
            _set_collations(target, collations)
        raise
    _set_collations(target, collations)
    if loaded.digest != state.contents.digest:
        raise invalid_dump_error(state.file, "it was modified during the import")
    # An event's schedule may depend on when it was created, and an event may already have run and dropped itself.
    expected = {item: definition for item, definition in rehearsal.created.items() if item.kind != "EVENT"}
    different = differences(expected, cluster_definitions(target, expected)) + member_differences(target)
    require_no_differences(different, "stop other schema changes, and repeat the command")
    tables = len(replaced_by(target, loaded.changed))
    target.write_journal_entry(state.id, **entry, tables=tables)
    return tables


class ImportDump(Step[_ImportState | None, Params]):
    """Check the whole dump, try its definitions, load it into the writer, and then record it as complete."""

    name = "import a dump"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return int(bool(book.params.migrate_dump))

    def observe(self, book: Book) -> _ImportState | None:
        if not book.params.migrate_dump:
            return None
        state = _read(book)
        contents = state.contents
        with open_target(book) as target:
            entry = target.journal().get(state.id, {})
            state = replace(state, tables=len(replaced_by(target, contents.changed)))
            # The import counts as complete only while all of its tables exist, so a dump can be imported again after
            # one of them was dropped.
            if entry.get("tables") == state.tables and not book.params.migrate_again:
                return state
            _require_loadable(target, contents)
            rehearsal = rehearse(target, contents.outline, contents.databases, replaced_by(target, contents.created))
            return _with_earlier_rows(target, replace(state, rehearsal=rehearsal), entry)

    def plan(self, wanted: Params, seen: _ImportState | None) -> list[Change]:
        if seen is None or seen.rehearsal is None:
            return []
        changes = []
        if overwritten := tuple(map(str, seen.rehearsal.overwritten)):
            changes.append(Change("cluster", Action.OVERWRITE, names=overwritten, word=Word.DESTROY))
        events = ", ".join(str(item) for item in seen.rehearsal.created if item.kind == "EVENT")
        note = f"unless they are disabled, these events start to run: {events}" if events else ""
        changes.append(
            Change(
                "cluster",
                Action.IMPORT_DUMP,
                name=seen.file.name,
                label=seen.contents.digest,
                databases=sorted(seen.contents.databases),
                because=note,
            )
        )
        return changes

    def apply(self, book: Book, wanted: Params, seen: _ImportState | None, changes: list[Change]) -> _ImportState:
        assert seen is not None and seen.rehearsal is not None
        with open_target(book) as target:
            tables = _import(target, seen, seen.rehearsal)
        return replace(seen, tables=tables, rehearsal=None, loaded=True)

    def verify(self, wanted: Params, seen: _ImportState | None) -> list[Check]:
        if seen is None:
            return []
        loaded = "the whole dump" if seen.loaded else "nothing; to replace an earlier import of this dump, add --again"
        return [
            equal("cluster", f"import of {seen.file.name}", "complete", "incomplete" if seen.rehearsal else "complete"),
            Check("cluster", "imported tables and views", "-", str(seen.tables), ok=True),
            Check("cluster", "loaded by this run", "-", loaded, ok=True),
        ]


import_dump = ImportDump()
