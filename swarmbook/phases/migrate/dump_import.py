"""Import a dump into a running cluster."""

from __future__ import annotations

import hashlib
import itertools
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.schema import SchemaObject, objects_of
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.migrate.dump import DumpContents, invalid_dump_error, read_dump, scan_dump
from swarmbook.phases.migrate.load import drop_statements, load, require_collations


@dataclass(frozen=True)
class _ImportState:
    """A dump, its default database, its ID in the journal, and the cluster's tables that it changes."""

    file: Path
    database: str
    contents: DumpContents
    id: str
    existing: list[SchemaObject]
    complete: bool


def _existing_tables(target: Target, contents: DumpContents) -> list[SchemaObject]:
    fold = str.lower if target.server.value("SELECT @@lower_case_table_names") else str
    changed = {(fold(database), fold(name)) for database, name in contents.changed}
    found = objects_of(target.server, {database for database, _ in changed})
    return sorted(
        each for each in found if each.kind in ("TABLE", "VIEW", "SEQUENCE") and (each.database, each.name) in changed
    )


def _require_loadable(target: Target, contents: DumpContents) -> None:
    target.require_writable()
    target.require_capacity(contents.size)
    require_collations(target, contents.collations)
    for database in contents.databases_with_definers:
        target.definer(database)
    if contents.longest_statement >= target.server.value("SELECT @@max_allowed_packet"):
        raise UsageError(
            "a statement in the dump exceeds max_allowed_packet; nothing was changed",
            where="mariadb_settings",
            next=f"add max_allowed_packet={(contents.longest_statement >> 20) + 1}M; then: swarmbook run PARAMS --only 07",
            code=Code.MIGRATION_REFUSED,
        )


class ImportDump(Step[_ImportState | None, Params]):
    """Check the whole dump, load it into the writer, and then record it as complete."""

    name = "import a dump"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return int(bool(book.params.migrate_dump))

    def observe(self, book: Book) -> _ImportState | None:
        params = book.params
        if not params.migrate_dump:
            return None
        file = book.cluster.root / Path(params.migrate_dump).expanduser()
        database = next(iter(params.migrate_databases), params.mariadb_database)
        contents = scan_dump(file, database)
        databases = sorted({each for each, _ in contents.changed})
        if "" in databases or (params.migrate_databases and not set(databases) <= set(params.migrate_databases)):
            raise UsageError(
                "--database does not match the dump; nothing was changed",
                where=str(file),
                seen=f"databases in the dump: {', '.join(databases) or 'none'}",
                next="use --database only for a dump that has no USE statement",
                code=Code.MIGRATION_REFUSED,
            )
        id = "dump " + hashlib.sha256(f"{contents.digest} {databases}".encode()).hexdigest()
        with open_target(book) as target:
            existing = _existing_tables(target, contents)
            # The import counts as complete only while all of its tables exist, so a dump can be imported again after
            # one of them was dropped.
            complete = target.journal().get(id, {}).get("tables") == len(existing)
            if not complete:
                _require_loadable(target, contents)
        return _ImportState(file, database, contents, id, existing, complete)

    def plan(self, wanted: Params, seen: _ImportState | None) -> list[Change]:
        if seen is None or seen.complete:
            return []
        databases = sorted({each for each, _ in seen.contents.changed} | seen.contents.databases_with_definers)
        changes = [Change("cluster", Action.OVERWRITE, tuple(map(str, seen.existing)), Word.DESTROY)] * bool(
            seen.existing
        )
        return [*changes, Change("cluster", Action.IMPORT_DUMP, (seen.file.name, seen.contents.digest, *databases))]

    def apply(self, book: Book, wanted: Params, seen: _ImportState | None, changes: list[Change]) -> None:
        assert seen is not None
        replaced = (each for each in seen.existing if (each.database, each.name) in seen.contents.replaced)
        with open_target(book) as target:
            target.write_journal_entry(seen.id, file=seen.file.name)
            statements = read_dump(seen.file, seen.database, loaded := DumpContents())
            load(target, itertools.chain(drop_statements(replaced), statements), seen.contents.size)
            if loaded.digest != seen.contents.digest:
                raise invalid_dump_error(seen.file, "it was modified during the import")
            target.write_journal_entry(seen.id, file=seen.file.name, tables=len(_existing_tables(target, loaded)))

    def verify(self, wanted: Params, seen: _ImportState | None) -> list[Check]:
        if seen is None:
            return []
        return [
            equal("cluster", f"import of {seen.file.name}", "complete", "complete" if seen.complete else "incomplete"),
            Check("cluster", "imported tables and views", "-", str(len(seen.existing)), True),
        ]


import_dump = ImportDump()
