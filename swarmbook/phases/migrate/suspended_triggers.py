"""Remove the triggers of existing tables while an import copies rows that those triggers have already processed.

The journal holds their definitions meanwhile, so the next import restores them after an interruption.
"""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import asdict

from swarmbook.base.errors import SwarmbookError
from swarmbook.components.sql.schema import Definition, SchemaObject, definitions_of, objects_of, table_type
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.load import load, prepare_databases
from swarmbook.phases.migrate.objects import creation_statements

_JOURNAL_ID = "suspended triggers"
_TABLES_QUERY = "SELECT TRIGGER_SCHEMA, TRIGGER_NAME, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS"


def tables_by_trigger(server: Server) -> dict[SchemaObject, SchemaObject]:
    """Return the table of each trigger."""
    rows = server.rows(_TABLES_QUERY)
    return {SchemaObject(database, name, "TRIGGER"): SchemaObject(database, table) for database, name, table in rows}


def missing_triggers(target: Target) -> dict[SchemaObject, Definition]:
    """Return the triggers that an import has suspended and not restored, if their tables still exist."""
    entries = target.journal().get(_JOURNAL_ID, {}).get("triggers", ())
    existing = objects_of(target.server, {entry["database"] for entry in entries})
    missing = {}
    for entry in entries:
        trigger = SchemaObject(entry["database"], entry["name"], "TRIGGER")
        if trigger not in existing and table_type(target.server, SchemaObject(trigger.database, entry["table"])):
            missing[trigger] = Definition(**entry["definition"])
    return missing


def restore_triggers(target: Target) -> None:
    """Create the suspended triggers again, with their original definers."""
    if _JOURNAL_ID not in target.journal():
        return
    missing = missing_triggers(target)
    databases = {trigger.database for trigger in missing}
    load(target, creation_statements(target.server, databases, missing, ["TRIGGER"]), size=0)
    target.delete_journal_entry(_JOURNAL_ID)


@contextlib.contextmanager
def triggers_suspended(target: Target, triggers: Sequence[SchemaObject]) -> Iterator[None]:
    """Drop triggers for the duration of a block. They must be in the order in which they fire."""
    if triggers:
        tables = tables_by_trigger(target.server)
        entries = [
            {"database": item.database, "name": item.name, "table": tables[item].name, "definition": asdict(definition)}
            for item, definition in definitions_of(target.server, triggers).items()
        ]
        target.write_journal_entry(_JOURNAL_ID, triggers=entries)
    try:
        prepare_databases(target.server, (), triggers)
        yield
    except BaseException:
        with contextlib.suppress(SwarmbookError):
            restore_triggers(target)
        raise
    restore_triggers(target)
