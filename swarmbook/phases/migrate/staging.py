"""Find out what the stock client makes of a file, in a temporary server that holds the cluster's definitions."""

import contextlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from swarmbook.components.sql.definitions import differences
from swarmbook.components.sql.dependencies import Catalog, involved_definitions
from swarmbook.components.sql.schema import (
    PERIOD_EXPRESSIONS,
    Definition,
    SchemaObject,
    columns_of,
    database_collation,
    definitions_of,
    has_rows,
    objects_of,
    table_type,
    user_databases,
)
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.statements import STRING, names_in, qualified_names, quote, substitute
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.data_warnings import DataWarnings
from swarmbook.phases.migrate.dump import EDIT_FILE, DumpContents, read_dump
from swarmbook.phases.migrate.dump_file import invalid_dump_error
from swarmbook.phases.migrate.load import LoadStatement, adapted
from swarmbook.phases.migrate.objects import Definitions, copyable_definitions
from swarmbook.phases.migrate.rehearsal import as_table
from swarmbook.phases.migrate.source import SESSION
from swarmbook.phases.migrate.stock_client import MISSING_PARENT, client_server, run_client
from swarmbook.phases.migrate.suspended_triggers import missing_triggers, tables_by_trigger

#: InnoDB gives a table a new ID whenever the table is created, truncated or rebuilt.
_TABLE_IDS_QUERY = """SELECT TABLE_SCHEMA, TABLE_NAME, GROUP_CONCAT(TABLE_ID ORDER BY TABLE_ID)
FROM information_schema.TABLES JOIN information_schema.INNODB_SYS_TABLES ON BINARY SUBSTRING_INDEX(NAME, '#P#', 1)
  = CONCAT(BINARY CONVERT(TABLE_SCHEMA USING filename), '/', BINARY CONVERT(TABLE_NAME USING filename))
GROUP BY BINARY TABLE_SCHEMA, BINARY TABLE_NAME"""

#: A smaller file always runs in full, so that its plan already reports a failing row.
_PREVIEWED_BYTES = 1 << 23
_TURN_OFF_KEY_CHECKS = (
    f"{EDIT_FILE}; if its tables are in no particular order, as in a dump made with --compact, "
    "begin it with: SET foreign_key_checks = 0;"
)


class NeedsDirectLoad(Exception):
    """The result of a file cannot be copied from a temporary server. The argument gives the reason."""


@dataclass(frozen=True)
class ImportFile:
    """A file, and the state of the cluster in which it starts.

    Args:
        database: The default database.
        settings: The statements that run before those of the file.
        dropped: The cluster's objects that are dropped first.
        refilled: The tables that are truncated first, because their rows come from an earlier import of this file.
    """

    path: Path
    database: str
    contents: DumpContents
    settings: Sequence[LoadStatement]
    dropped: Sequence[SchemaObject]
    refilled: Collection[SchemaObject]

    def statements(self) -> Iterator[LoadStatement]:
        """Read the file again.

        Raises:
            UsageError: The file no longer matches ``contents``.
        """
        yield from self.settings
        current = DumpContents()
        yield from read_dump(self.path, self.database, current)
        if current.digest != self.contents.digest:
            raise invalid_dump_error(self.path, "it was modified during the import", "repeat the command")


@dataclass(frozen=True)
class StagedResult:
    """What the stock client has made of a file.

    Args:
        databases: The databases that the file names or changes.
        created: The objects that are new, or that replace an object of the cluster.
        new: The objects in ``created`` that do not derive from an object of the cluster.
        removed: The cluster's objects that the file drops or changes, in addition to those that are dropped first.
        filled: The cluster's empty tables that keep their definitions, and receive rows or a new counter.
        suspended: The cluster's triggers that stay, but must not fire during the copy.
    """

    databases: Sequence[str]
    created: Sequence[SchemaObject]
    new: Sequence[SchemaObject]
    removed: Sequence[SchemaObject]
    filled: Sequence[SchemaObject]
    suspended: Sequence[SchemaObject]

    @property
    def tables(self) -> list[SchemaObject]:
        """The tables whose rows are copied."""
        return [*(item for item in self.created if item.kind == "TABLE"), *self.filled]


@dataclass(frozen=True)
class Staged:
    """A temporary server after the file has run, and the definitions of the result's created and filled objects."""

    server: Server
    result: StagedResult
    definitions: Definitions


@dataclass(frozen=True)
class _Schema:
    definitions: Definitions
    table_ids: Mapping[SchemaObject, str]
    collations: Mapping[str, str]

    @classmethod
    def of(cls, server: Server) -> _Schema:
        return cls(
            definitions=definitions_of(server, Catalog(server).objects),
            table_ids={SchemaObject(database, name): ids for database, name, ids in server.rows(_TABLE_IDS_QUERY)},
            collations={database: database_collation(server, database) for database in user_databases(server)},
        )

    def changed_in(self, later: _Schema) -> set[SchemaObject]:
        """Return the objects that are missing, rebuilt or different in a later state."""
        return {
            item
            for item, definition in self.definitions.items()
            if differences({item: definition}, later.definitions)
            or self.table_ids.get(as_table(item)) != later.table_ids.get(as_table(item))
            or (item.kind == "EVENT" and definition != later.definitions[item])
        }


def _existing_definitions(target: Target, file: ImportFile) -> dict[SchemaObject, Definition]:
    """Read the cluster's objects that a file may use."""
    outline = file.contents.outline
    triggers = missing_triggers(target)
    texts = [entry.statement.text for entry in outline.statements]
    texts += [definition.sql for definition in triggers.values()]
    texts += [item.quoted for item in file.dropped]
    if outline.unsupported:
        # Dynamic SQL can build the name of any object.
        databases = {entry.database for entry in outline.statements} | file.contents.databases | {file.database}
        texts += [item.quoted for item in objects_of(target.server, databases)]
    return involved_definitions(target.server, texts) | triggers


def _holds_data(target: Target, file: ImportFile, item: SchemaObject) -> bool:
    if item.kind != "TABLE":
        return item.kind == "SEQUENCE"
    return item not in file.refilled and has_rows(target.server, item)


def _result(server: Server, file: ImportFile, before: _Schema, after: _Schema) -> StagedResult:
    removed = before.changed_in(after)
    created = {item for item in after.definitions if item in removed or item not in before.definitions}
    filled = [
        item
        for item, definition in before.definitions.items()
        if item.kind == "TABLE"
        and item not in removed
        and (has_rows(server, item) or definition != after.definitions[item])
    ]
    # A table's triggers are created together, which keeps their order.
    tables = tables_by_trigger(server)
    with_new_triggers = {table for trigger, table in tables.items() if trigger in created or table in created}
    recreated = {trigger for trigger, table in tables.items() if table in with_new_triggers}
    suspended = [
        item
        for item in after.definitions
        if item in tables and item not in created and (item in recreated or tables[item] in filled)
    ]
    created |= recreated
    databases = {item.database for item in (*created, *removed, *filled)}
    databases |= {name for name, collation in after.collations.items() if before.collations.get(name) != collation}
    databases |= after.collations.keys() & file.contents.databases
    return StagedResult(
        databases=sorted(databases),
        created=[item for item in after.definitions if item in created],
        new=sorted(created - before.definitions.keys()),
        removed=sorted(removed),
        filled=filled,
        suspended=suspended,
    )


def _require_exact_columns(server: Server, table: SchemaObject) -> None:
    """Raise NeedsDirectLoad if the cluster would compute other values for a table's generated columns."""
    columns = columns_of(server, table)
    timestamps = {name for name, column in columns.items() if column.type.startswith("timestamp")}
    for column in columns.values():
        if column.expression in PERIOD_EXPRESSIONS:
            if column.type.startswith("bigint"):
                raise NeedsDirectLoad(f"the history of {table} is kept by transaction IDs")
        elif "stored" in column.extra and timestamps.intersection(names_in(column.expression.lower())):
            condition = f"NOT ({quote(column.name)} <=> ({column.expression}))"
            if server.rows(f"SELECT 1 FROM {table.quoted} WHERE {condition} LIMIT 1"):  # noqa: S608 - from the server
                raise NeedsDirectLoad(f"the column {table}.{column.name} depends on the file's time zone")


def _require_copyable(server: Server, contents: DumpContents, definitions: Definitions) -> None:
    """Raise NeedsDirectLoad if a copy would differ from the temporary server."""
    for item, definition in definitions.items():
        if item.kind == "TABLE" and " GENERATED ALWAYS " in definition.sql:
            _require_exact_columns(server, item)
        may_lose_emoji = contents.defines_emoji and item.kind in ("TABLE", "VIEW")
        if may_lose_emoji and "?" in substitute(rf"\bCOMMENT[ =]{STRING}", "", definition.sql):
            raise NeedsDirectLoad(f"the server cannot print an emoji in the definition of {item}")


def data_warnings(contents: DumpContents, definitions: Definitions) -> DataWarnings:
    """Return the rules for the warnings of a file that creates or fills these objects."""
    if not contents.origin.exported:
        return DataWarnings()
    return DataWarnings.for_export(definition for item, definition in definitions.items() if item.kind == "TABLE")


def _preview_statements(file: ImportFile, before: _Schema) -> Iterable[LoadStatement]:
    """Leave out the rows of a large file, if they cannot change its resulting objects or the method of its import."""
    outline = file.contents.outline
    definitions = [entry for entry in outline.statements if not entry.statement.changes_rows]
    may_depend_on_rows = (
        outline.unsupported
        or outline.previous_result
        or _may_reach(file, before.definitions)
        or any(map(_may_store_a_local_time, definitions))
    )
    if file.contents.size < _PREVIEWED_BYTES or may_depend_on_rows:
        return file.statements()
    return [*file.settings, *definitions]


def _may_reach(file: ImportFile, existing: Definitions) -> bool:
    """Tell whether an existing object is in a database that the file uses, or refers to such a database."""
    used = {file.database, *file.contents.databases}
    for entry in file.contents.outline.statements:
        used.update([entry.database, *names_in(entry.statement.text)])
    used = {name.lower() for name in used}
    for item, definition in existing.items():
        qualifiers = (word.qualifier for word in qualified_names(definition.sql) if word.qualifier)
        if any(name.lower() in used for name in (item.database, *qualifiers)):
            return True
    return False


def _may_store_a_local_time(entry: LoadStatement) -> bool:
    return entry.statement.has_word("STORED|PERSISTENT")


@contextlib.contextmanager
def stage(target: Target, file: ImportFile, *, is_preview: bool = False) -> Iterator[Staged]:
    """Run a file with the stock client on a temporary server. The cluster is only read.

    Args:
        is_preview: Only the resulting objects are needed, and not their rows.

    Raises:
        NeedsDirectLoad: The file uses data that only the cluster holds, or its result cannot be copied exactly.
        UsageError: The client failed, or a warning shows that data was changed.
    """
    contents = file.contents
    if contents.double_byte_charset:
        raise NeedsDirectLoad(f"the client cannot split a file that switches to {contents.double_byte_charset}")
    with client_server(target, _existing_definitions(target, file), contents.databases, file.dropped) as standalone:
        server = standalone.admin
        server.rows("SET foreign_key_checks = 0")
        for table in file.refilled:
            if table_type(server, table):
                server.rows(f"TRUNCATE {table.quoted}")
        before = _Schema.of(server)
        names = {file.database, *contents.databases}
        outcome = run_client(
            target,
            standalone,
            adapted(target, _preview_statements(file, before) if is_preview else file.statements()),
            databases={name for name in names if target.stored_name(name) in before.collations},
            size=contents.size,
            is_export=contents.origin.exported,
        )
        after = _Schema.of(server)
        changed = before.changed_in(after)
        # InnoDB reads the parent of a foreign key without a lock that the log would show.
        lacks_parent = any(code == MISSING_PARENT for code, _ in outcome.warnings)
        lacks_parent = lacks_parent and _may_reach(file, before.definitions)
        for item in before.definitions:
            if (item in changed or outcome.has_used(item) or lacks_parent) and _holds_data(target, file, item):
                raise NeedsDirectLoad(f"the file uses {item}, which holds data")
        if outcome.failure:
            advice = _TURN_OFF_KEY_CHECKS if "foreign key constraint" in outcome.failure.lower() else EDIT_FILE
            raise invalid_dump_error(file.path, outcome.failure, advice)
        result = _result(server, file, before, after)
        definitions = copyable_definitions(server, [*result.created, *result.filled])
        if change := data_warnings(contents, definitions).first_change(outcome.warnings):
            raise invalid_dump_error(file.path, change, EDIT_FILE)
        server.rows(SESSION)
        _require_copyable(server, contents, definitions)
        yield Staged(server, result, definitions)
