"""Import a dump into a running cluster."""

import contextlib
import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.definitions import differences
from swarmbook.components.sql.replacements import record_replacement
from swarmbook.components.sql.schema import TABLE_KINDS, SchemaObject, database_collation, has_rows, objects_of
from swarmbook.components.sql.statements import Statement, names_in, quote
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.migrate.comparison import cluster_definitions, member_differences, require_no_differences
from swarmbook.phases.migrate.dump import DumpContents, scan_dump
from swarmbook.phases.migrate.dump_file import invalid_dump_error
from swarmbook.phases.migrate.import_method import ImportMethod, choose_method, describe_import, fill_cluster
from swarmbook.phases.migrate.load import LoadStatement, prepare_databases
from swarmbook.phases.migrate.rehearsal import replaced_by
from swarmbook.phases.migrate.staging import ImportFile
from swarmbook.phases.migrate.suspended_triggers import restore_triggers


def _traditional_collations(target: Target, contents: DumpContents) -> dict[str, str]:
    """Choose the collation in which an export's stored programs are created, if the export does not give it.

    The variables of a stored program get their database's collation, which must match that of the tables.
    """
    collations = {}
    for database, charsets in contents.implicit_charsets.items():
        current = database_collation(target.server, database) or target.server.value("SELECT @@collation_server")
        charset = current.removesuffix("_uca1400_ai_ci")
        if charset in charsets and database not in contents.created_databases:
            collations[database] = f"{charset}_general_ci"
    return collations


def _shared_collations(target: Target, contents: DumpContents, overwritten: Iterable[SchemaObject]) -> dict[str, str]:
    """Return the collation of each database whose collation the import sets, but that also holds other objects."""
    databases = {*contents.created_databases, *_traditional_collations(target, contents)}
    others = set(objects_of(target.server, databases)) - set(overwritten)
    return {name: database_collation(target.server, name) for name in {item.database for item in others}}


def _collation_statement(database: str, collation: str) -> str:
    return f"ALTER DATABASE {quote(database)} COLLATE {quote(collation)}"


def _set_collations(target: Target, collations: Mapping[str, str]) -> None:
    for database, collation in collations.items():
        target.server.rows(_collation_statement(database, collation))


def _collation_settings(target: Target, contents: DumpContents) -> list[LoadStatement]:
    """Return the statements that must precede those of a file."""
    collations = _traditional_collations(target, contents)
    return [LoadStatement("", Statement.of(_collation_statement(*pair))) for pair in collations.items()]


@dataclass(frozen=True)
class _ImportState:
    """A dump, its default database and its ID in the journal.

    Args:
        tables: The number of its tables and views that exist.
        source: The file, with the state of the cluster in which it starts.
        method: How it is loaded, and with which effects; None if the import is complete.
        row_counts: The rows that each existing table had before the first attempt added to it, by its quoted name.
        emptied: The tables from which the rows of an earlier attempt are deleted.
        loaded: How this run has loaded it; None if it has not.
    """

    file: Path
    database: str
    contents: DumpContents
    id: str
    tables: int = 0
    source: ImportFile | None = None
    method: ImportMethod | None = None
    row_counts: Mapping[str, int] = field(default_factory=dict)
    emptied: Sequence[SchemaObject] = ()
    loaded: ImportMethod | None = None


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
    if contents.longest_statement >= target.server.value("SELECT @@max_allowed_packet"):
        raise _refusal_error(
            "a statement in the dump exceeds max_allowed_packet",
            "mariadb_settings",
            f"add max_allowed_packet={(contents.longest_statement >> 20) + 1}M; then: swarmbook run PARAMS --only 07",
        )


def _names_objects(contents: DumpContents) -> bool:
    return bool(contents.changed or contents.created or contents.created_databases)


def _objects_in(entry: Mapping[str, Any]) -> list[SchemaObject]:
    """Return the objects that an earlier import of the file has created."""
    return [SchemaObject(*fields) for fields in entry.get("objects", ())]


def _existing_tables(target: Target, contents: DumpContents, entry: Mapping[str, Any]) -> int:
    tables = [item for item in _objects_in(entry) if item.kind in TABLE_KINDS]
    return len(replaced_by(target, [*contents.changed, *tables]))


def _import_file(target: Target, state: _ImportState, entry: Mapping[str, Any]) -> ImportFile:
    contents = state.contents
    replaced = [*contents.created, *_objects_in(entry)]
    if entry and "objects" not in entry:
        # Releases up to 0.4.0 created these tables, and did not record them.
        replaced += contents.created_if_missing
    were_empty = {SchemaObject(*names_in(name)) for name, count in entry.get("row_counts", {}).items() if count == 0}
    return ImportFile(
        path=state.file,
        database=state.database,
        contents=contents,
        settings=_collation_settings(target, contents),
        dropped=replaced_by(target, replaced),
        refilled=[table for table in were_empty - contents.emptied if has_rows(target.server, table)],
    )


def _require_own_databases(target: Target, state: _ImportState, method: ImportMethod) -> None:
    """Refuse definitions outside the databases into which the user has directed the file."""
    contents = state.contents
    allowed = set(target.book.params.migrate_databases)
    if not allowed and contents.origin.exported and not contents.has_use:
        allowed = {state.database, *(table.database for table in contents.changed)}
    allowed = set(map(target.stored_name, allowed))
    for item in (*method.rehearsal.created, *method.rehearsal.dropped):
        if allowed and item.database not in allowed:
            raise UsageError(
                f"the file would define or drop the {item.kind.lower()} {item} in another database; nothing was changed",
                where=str(state.file),
                wanted=f"only objects in {', '.join(sorted(allowed))}",
                next=f"remove the name {item.database} from that statement, and repeat the command",
                code=Code.MIGRATION_REFUSED,
            )


def _with_earlier_rows(target: Target, state: _ImportState, entry: Mapping[str, Any]) -> _ImportState:
    """Make sure that a repeated import does not add its rows to an existing table twice."""
    assert state.method is not None
    counts = {}
    emptied = []
    for table in state.method.rehearsal.written:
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


def _overwritten(state: _ImportState, method: ImportMethod) -> list[SchemaObject]:
    """List what needs DESTROY. A copy loses nothing if it fills an empty table, or creates a trigger again."""
    overwritten = set(method.rehearsal.overwritten)
    if method.staged:
        overwritten -= {*method.staged.filled, *method.staged.suspended}
    return sorted(overwritten.union(state.emptied))


def _import(target: Target, state: _ImportState, file: ImportFile, method: ImportMethod) -> int:
    """Load the file, compare the definitions, and return the number of tables."""
    rehearsal = method.rehearsal
    # Such a database has the dump's collation only during the load.
    current = _shared_collations(target, state.contents, rehearsal.overwritten)
    collations = target.journal().get(state.id, {}).get("collations", current)
    objects = [astuple(item) for item in (method.staged.new if method.staged else rehearsal.created)]
    entry = {"file": state.file.name, "row_counts": state.row_counts, "objects": objects}

    def drop_replaced() -> None:
        target.write_journal_entry(state.id, **entry, collations=collations)
        record_replacement(target, [*rehearsal.dropped, *rehearsal.created, *state.emptied, *state.contents.emptied])
        target.server.rows("SET foreign_key_checks = 0")
        for table in state.emptied:
            target.server.rows(f"TRUNCATE {table.quoted}")
        prepare_databases(target.server, method.databases, rehearsal.dropped)

    restore_triggers(target)
    try:
        fill_cluster(target, file, method, drop_replaced)
    except BaseException:
        with contextlib.suppress(SwarmbookError):
            _set_collations(target, collations)
        raise
    _set_collations(target, collations)
    # An event's schedule may depend on when it was created, and an event may already have run and dropped itself.
    expected = {item: definition for item, definition in rehearsal.created.items() if item.kind != "EVENT"}
    different = differences(expected, cluster_definitions(target, expected)) + member_differences(target)
    require_no_differences(different, "stop other schema changes, and repeat the command")
    tables = _existing_tables(target, state.contents, entry)
    target.write_journal_entry(state.id, **entry, tables=tables)
    return tables


class ImportDump(Step[_ImportState | None, Params]):
    """Try the whole file on a temporary server, bring its result into the cluster, and then record it as complete."""

    name = "import a dump"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return int(bool(book.params.migrate_dump))

    def observe(self, book: Book) -> _ImportState | None:
        if not book.params.migrate_dump:
            return None
        state = _read(book)
        with open_target(book) as target:
            entry = target.journal().get(state.id, {})
            state = replace(state, tables=_existing_tables(target, state.contents, entry))
            # The import counts as complete only while all of its tables exist, so a dump can be imported again after
            # one of them was dropped.
            if entry.get("tables") == state.tables and not book.params.migrate_again:
                return state
            _require_loadable(target, state.contents)
            source = _import_file(target, state, entry)
            method = choose_method(target, source)
            rehearsal = method.rehearsal
            if not (rehearsal.created or rehearsal.overwritten or rehearsal.written or _names_objects(state.contents)):
                raise invalid_dump_error(state.file, "it contains no tables")
            _require_own_databases(target, state, method)
            return _with_earlier_rows(target, replace(state, source=source, method=method), entry)

    def plan(self, wanted: Params, seen: _ImportState | None) -> list[Change]:
        if seen is None or seen.method is None:
            return []
        changes = []
        if overwritten := tuple(map(str, _overwritten(seen, seen.method))):
            changes.append(Change("cluster", Action.OVERWRITE, names=overwritten, word=Word.DESTROY))
        changes.append(
            Change(
                "cluster",
                Action.IMPORT_DUMP,
                name=seen.file.name,
                label=seen.contents.digest,
                databases=seen.method.databases,
                because=describe_import(seen.method, seen.contents.skipped),
            )
        )
        return changes

    def apply(self, book: Book, wanted: Params, seen: _ImportState | None, changes: list[Change]) -> _ImportState:
        assert seen is not None and seen.source is not None and seen.method is not None
        with open_target(book) as target:
            tables = _import(target, seen, seen.source, seen.method)
        return replace(seen, tables=tables, method=None, loaded=seen.method)

    def verify(self, wanted: Params, seen: _ImportState | None) -> list[Check]:
        if seen is None:
            return []
        loaded = "the whole dump" if seen.loaded else "nothing; to replace an earlier import of this dump, add --again"
        checks = [
            equal("cluster", f"import of {seen.file.name}", "complete", "incomplete" if seen.method else "complete"),
            Check("cluster", "imported tables and views", "-", str(seen.tables), ok=True),
            Check("cluster", "loaded by this run", "-", loaded, ok=True),
        ]
        if seen.loaded:
            table_count = len(seen.loaded.staged.tables) if seen.loaded.staged else 0
            checks.append(Check("cluster", "tables whose rows were compared", "-", str(table_count), ok=True))
            for event, statement in seen.loaded.enabling_statements.items():
                advice = f"disabled; to enable it, run as root: {statement}"
                checks.append(Check("cluster", f"event {event}", "-", advice, ok=True))
        return [*checks, *seen.contents.skipped.notes()]


import_dump = ImportDump()
