"""Try the statements of a load against the existing definitions in a temporary server, before anything is dropped."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.dependencies import Catalog, involved_definitions, with_cascades
from swarmbook.components.sql.schema import TABLE_KINDS, Definition, SchemaObject, definitions_of, user_databases
from swarmbook.components.sql.scratch import Scratch, scratch_server
from swarmbook.components.sql.server import SqlFailed
from swarmbook.components.sql.statements import substitute
from swarmbook.components.sql.stock_server import find_stock_problem
from swarmbook.components.sql.table_change import (
    TableChange,
    added_columns,
    has_volatile_default,
    table_change,
    table_layout,
)
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.load import (
    NOT_ENFORCED,
    LoadStatement,
    adapted,
    database_selector,
    describe_failure,
    prepare_databases,
)

_OTHER_ENGINES_QUERY = "SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE FROM information_schema.TABLES WHERE ENGINE <> 'InnoDB'"


@dataclass(frozen=True)
class Rehearsal:
    """The effects of a load.

    Args:
        dropped: The cluster's objects that are dropped first.
        overwritten: All of the cluster's objects that it replaces, changes or deletes.
        written: The existing tables that stay, and whose rows it inserts or updates.
        created: The definitions of the objects that it creates.
    """

    dropped: Sequence[SchemaObject]
    overwritten: Sequence[SchemaObject]
    written: Sequence[SchemaObject]
    created: Mapping[SchemaObject, Definition]


def as_table(item: SchemaObject) -> SchemaObject:
    """Treat a view or a sequence as a table, because the three kinds share their names."""
    return SchemaObject(item.database, item.name) if item.kind in TABLE_KINDS else item


def replaced_by(target: Target, new: Collection[SchemaObject]) -> list[SchemaObject]:
    """List the cluster's objects that have the name of a new object."""

    def key(item: SchemaObject) -> tuple[str, str, str]:
        name = target.stored_name(item.name) if item.kind in (*TABLE_KINDS, "TRIGGER") else item.name.lower()
        return target.stored_name(item.database), name, as_table(item).kind

    keys = set(map(key, new))
    return sorted(item for item in Catalog(target.server).objects if key(item) in keys)


def _refusal_error(seen: str) -> UsageError:
    return UsageError(
        "the cluster cannot hold these definitions; nothing was changed",
        where="a temporary server",
        seen=seen,
        next="correct the source or the file, or drop the cluster's conflicting tables; then repeat the command",
        code=Code.MIGRATION_REFUSED,
    )


def _try_table_change(scratch: Scratch, entry: LoadStatement, change: TableChange) -> None:
    before = table_layout(scratch.admin, change.table)
    scratch.run(entry.statement.data)
    table = change.resulting_table(entry.database)
    for column in added_columns(before, table_layout(scratch.admin, table), change.clauses):
        if has_volatile_default(scratch.admin, table, column):
            problem = f"each member would give {table}.{column.name} different values; define it in CREATE TABLE"
            raise _refusal_error(f"{entry.label}: {problem}")


def _try(scratch: Scratch, entry: LoadStatement, *, may_have_rows: bool) -> None:
    statement = entry.statement
    if statement.changes_rows or statement.match(r"(SELECT|DO)\b"):
        scratch.prepare(statement)
    elif statement.match("ALTER DATABASE"):
        scratch.alter_database(statement)
    elif statement.match("SET"):
        scratch.run(statement.data)
        scratch.run(b"SET character_set_results = utf8mb4")
    elif substitute(NOT_ENFORCED, "", statement.text) != statement.text:
        raise _refusal_error(f"{entry.label}: MariaDB would enforce a CHECK constraint that is NOT ENFORCED; drop it")
    elif may_have_rows and (change := table_change(statement, entry.database)):
        _try_table_change(scratch, entry, change)
    else:
        scratch.run(statement.data)


def _require_replicated(scratch: Scratch, changed: Collection[SchemaObject]) -> None:
    for access in scratch.accesses:
        if access.table.database in SYSTEM_DATABASES:
            raise _refusal_error(f"a statement changes the system table {access.table}")
    for database, name, engine in scratch.admin.rows(_OTHER_ENGINES_QUERY):
        if SchemaObject(database, name) in changed:
            raise _refusal_error(f"{database}.{name} uses the engine {engine}, which Galera does not replicate")


def rehearse(
    target: Target, statements: Sequence[LoadStatement], databases: Collection[str], dropped: Sequence[SchemaObject]
) -> Rehearsal:
    """Find out what a load does, or raise UsageError if it would fail. The cluster is only read."""
    statements = list(adapted(target, statements))
    if not target.agent.has_corrections and (problem := find_stock_problem(entry.statement for entry in statements)):
        index, reason = problem
        raise _refusal_error(f"{statements[index].label}: {reason}")
    texts = [*(entry.statement.text for entry in statements), *(item.quoted for item in dropped)]
    existing = involved_definitions(target.server, texts)
    new_tables = sum(bool(entry.statement.match("CREATE")) for entry in statements)
    with doing(target.node, "trying the definitions"), scratch_server(target, existing, new_tables) as scratch:
        prepare_databases(scratch.admin, databases, dropped)
        kept = definitions_of(scratch.admin, Catalog(scratch.admin).objects)
        select = database_selector(target, scratch.limited, user_databases(scratch.admin))
        may_have_rows = bool(kept)
        for entry in statements:
            try:
                select(entry.database)
                _try(scratch, entry, may_have_rows=may_have_rows)
            except SqlFailed as error:
                raise _refusal_error(describe_failure(entry.label, error)) from None
            may_have_rows = may_have_rows or entry.statement.changes_rows or entry.statement.has_word("SELECT")
        result = definitions_of(scratch.admin, Catalog(scratch.admin).objects)
        changed = {item for item in (*existing, *result) if item not in kept or kept[item] != result.get(item)}
        _require_replicated(scratch, changed)

    accessed = {access.table for access in scratch.accesses}
    written = {access.table for access in scratch.accesses if access.privilege in ("INSERT", "UPDATE")}
    cascading = {access.table for access in scratch.accesses if access.privilege in ("DELETE", "UPDATE")}
    accessed |= with_cascades(target.server, cascading)
    objects = Catalog(target.server).objects
    return Rehearsal(
        dropped=dropped,
        overwritten=sorted(item for item in objects if item in changed or as_table(item) in accessed),
        written=sorted(written & kept.keys()),
        created={item: definition for item, definition in result.items() if item not in kept},
    )
