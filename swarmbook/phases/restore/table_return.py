"""Bring dropped tables and the objects that belong to them back into their live database.

A table is loaded and compared under a temporary name, gets its foreign keys and triggers, and is then renamed. The
application therefore never sees an incomplete table, and the server refuses to overwrite an existing one.
"""

import hashlib
from collections.abc import Sequence

from swarmbook.base.errors import CommandFailed, WorldError
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.statements import quote
from swarmbook.model.checks import Check
from swarmbook.phases.restore.table_copy import Database, copy_tables, transfer
from swarmbook.phases.restore.table_objects import ForeignKey, equal_objects, foreign_keys, list_objects

_TEMPORARY_PREFIX = "swarmbook_restoring_"
#: The mariadb-dump options that omit tables and rows.
_ONLY_OBJECTS = ("--no-create-info", "--no-data")
#: ALTER EVENT would also change the definer.
_DISABLE_EVENTS = "UPDATE mysql.event SET status = 'DISABLED' WHERE db = DATABASE()//"
_HIDDEN = "swarmbook_hidden"
_REVEAL_ROUTINES = f"UPDATE mysql.proc SET db = DATABASE() WHERE db = '{_HIDDEN}'//"  # noqa: S608 - constants


def return_objects(source: Database, target: Database, table: str) -> list[Check]:
    """Restore a table, or all that the target lacks of a database. Return a check for each object that is missing.

    The source is altered, so it must be disposable.

    Raises:
        WorldError: A table could not be copied exactly.
    """
    live = list_objects(target)
    wanted = list_objects(source, table)
    taken = {(item.name, _namespace(item)) for item in live}
    blocked = [item for item in wanted if (item.name, _namespace(item)) in taken]
    missing = [item for item in wanted if item not in blocked]
    source.query_in_database(_DISABLE_EVENTS)
    # An earlier restore, perhaps an interrupted one, has brought these objects back.
    returned = equal_objects(source, target, [item for item in blocked if item in live])
    tables = [item.name for item in missing if item.kind == "TABLE"]
    keys = foreign_keys(source, tables)
    # A trigger can call a routine, and a column's default can use a sequence.
    _return_tables(source, target, [item.name for item in missing if item.kind == "SEQUENCE"])
    errors = "" if table else _return_stored_programs(source, target, blocked)
    errors += _return_tables(source, target, tables, [item for item in blocked if item.kind == "TRIGGER"])
    if views := [item.name for item in missing if item.kind == "VIEW"]:
        errors += transfer(source, target, views, ["--no-data"], force=True)
    restored = list_objects(target)
    live_keys = foreign_keys(target, [item.name for item in restored])
    restored_keys = [
        key for key in live_keys if key.table in tables or (key.parent_database == target.name and key.parent in tables)
    ]
    checks = [
        _omission(target, item, "a different object of that name exists") for item in blocked if item not in returned
    ]
    checks += [
        _omission(target, item, errors or "its table was not restored") for item in missing if item not in restored
    ]
    checks += [_omission(target, key.as_object(), errors) for key in keys if key not in restored_keys]
    checks += [
        Check(
            target.host.name,
            f"event {item}",
            "restored",
            f"disabled; to start it: ALTER EVENT {item.quoted} ENABLE",
            True,
        )
        for item in missing + returned
        if item.kind == "EVENT" and item in restored
    ]
    return checks + [_orphans_check(target, key) for key in restored_keys]


def _namespace(item: SchemaObject) -> str:
    return "TABLE" if item.kind in ("VIEW", "SEQUENCE") else item.kind


def _omission(target: Database, item: SchemaObject, reason: str) -> Check:
    return Check(target.host.name, f"{item.kind.lower()} {item}", "restored", f"not restored: {reason}", ok=False)


def _return_stored_programs(source: Database, target: Database, blocked: Sequence[SchemaObject]) -> str:
    """Copy the routines and the events, and return the server's errors."""
    # The dump would replace a program of the same name. The views still need these routines, so only hide them.
    routines = (
        f"UPDATE mysql.proc SET db = '{_HIDDEN}' WHERE db = DATABASE() AND type = '{item.kind}' "  # noqa: S608 - hexadecimal
        f"AND name = CONVERT(x'{item.name.encode().hex()}' USING utf8mb3)//"
        for item in blocked
        if _namespace(item) not in ("TABLE", "TRIGGER", "EVENT")
    )
    events = (f"DROP EVENT {item.quoted}//" for item in blocked if item.kind == "EVENT")
    source.query_in_database("".join([*routines, *events]))
    ignored = [f"--ignore-table={item}" for item in list_objects(source) if item.kind in ("VIEW", "SEQUENCE")]
    errors = transfer(source, target, [], [*_ONLY_OBJECTS, "--routines", "--events", *ignored], force=True)
    source.query_in_database(_REVEAL_ROUTINES)
    return errors


def _return_tables(
    source: Database, target: Database, tables: Sequence[str], blocked_triggers: Sequence[SchemaObject] = ()
) -> str:
    """Copy tables or sequences with their triggers and foreign keys, and return the errors for those two."""
    if not tables:
        return ""
    temporary = [_TEMPORARY_PREFIX + hashlib.sha256(name.encode()).hexdigest()[:16] for name in tables]
    discard = f"DROP TABLE IF EXISTS {', '.join(map(quote, temporary))}//"
    rename_back = _rename_sql(temporary, tables)
    source.query_in_database(
        "".join(f"DROP TRIGGER {item.quoted}//" for item in blocked_triggers) + _rename_sql(tables, temporary)
    )
    keys = foreign_keys(source, temporary)
    target.query_in_database(discard)  # an interrupted restore may have left them
    try:
        if problem := copy_tables(source, target, temporary, keeps_sequences=True):
            raise WorldError(
                "the tables could not be restored; no existing table was changed",
                where=target.host.name,
                seen=problem,
                next="fix the cause; then repeat the restore with the same options",
            )
        errors = transfer(source, target, temporary, [*_ONLY_OBJECTS, "--triggers"], force=True)
        copied = foreign_keys(target, temporary)
        for key in (key for key in keys if key not in copied):
            try:
                target.query_in_database(key.creation_sql())
            except CommandFailed as error:
                errors += error.seen or error.what
        target.query_in_database(rename_back)
    except WorldError:
        target.query_in_database(discard)
        raise
    source.query_in_database(rename_back)
    return errors


def _rename_sql(old: Sequence[str], new: Sequence[str]) -> str:
    pairs = (f"{quote(before)} TO {quote(after)}" for before, after in zip(old, new, strict=True))
    return f"RENAME TABLE {', '.join(pairs)}//"


def _orphans_check(target: Database, key: ForeignKey) -> Check:
    name = f"rows of {key.database}.{key.table} without a parent in {key.parent_database}.{key.parent}"
    try:
        (count,) = target.query(key.orphans_sql())
    except CommandFailed as error:
        return Check(target.host.name, name, "0", f"could not be counted: {error.seen}", ok=False)
    # The rows are as they were when the table was dropped, so orphans are not a failure of the restore.
    return Check(target.host.name, name if count == "0" else f"WARNING: {name}", "0", count, ok=True)
