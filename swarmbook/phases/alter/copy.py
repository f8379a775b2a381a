"""The copy of a table: create it with the change, swap it with the original, and clean up."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from swarmbook.components.sql.definitions import foreign_keys, plain_indexes
from swarmbook.components.sql.dependencies import triggers_of
from swarmbook.components.sql.schema import SchemaObject, definition_of, table_type
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.components.sql.statements import quote
from swarmbook.phases.alter.script import ScriptStatement

#: The account that fills the copy. Unlike root, it obeys read_only, so the copy stops if the writer changes. Otherwise
#: the copy could insert rows that the new writer has deleted.
COPY_USER = "swarmbook_alter"
_COUNTER_QUERY = "SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"


def _temporary_name(foreign_key: str) -> str:
    """Name a foreign key of the copy. Two tables in a database cannot use the same name."""
    return "swarmbook_" + hashlib.sha256(foreign_key.encode()).hexdigest()[:16]


def _counter(server: Server, table: SchemaObject) -> int:
    return int(server.value(_COUNTER_QUERY, table.database, table.name) or 0)


@dataclass(frozen=True)
class TableCopy:
    """A table that is changed through a copy, and the names of its foreign keys."""

    table: SchemaObject
    foreign_key_names: tuple[str, ...] = ()

    @classmethod
    def from_entry(cls, entry: Mapping[str, Any]) -> TableCopy:
        return cls(SchemaObject(*entry["copying"]), tuple(entry.get("foreign_keys", ())))

    @property
    def entry(self) -> dict[str, Any]:
        """The fields for the journal."""
        return {"copying": [self.table.database, self.table.name], "foreign_keys": self.foreign_key_names}

    @property
    def new(self) -> SchemaObject:
        return SchemaObject(self.table.database, f"_{self.table.name}_new")

    @property
    def old(self) -> SchemaObject:
        return SchemaObject(self.table.database, f"_{self.table.name}_old")

    def create(self, server: Server, session: Server, item: ScriptStatement) -> None:
        """Create the empty copy, and run the statement on it in the script's session."""
        assert item.change is not None
        sql = definition_of(server, self.table).sql
        # Unlike the text of SHOW CREATE TABLE, LIKE keeps emoji and all digits of a FLOAT in defaults.
        server.rows(f"CREATE TABLE {self.new.quoted} LIKE {self.table.quoted}")
        clauses = []
        if self.foreign_key_names:
            # Declare the indexes explicitly. The server renames an implicit index together with its foreign key.
            for name, definition in plain_indexes(sql).items():
                clauses += [f"DROP KEY {quote(name)}", f"ADD KEY {quote(name)} {definition}"]
            for name, definition in foreign_keys(sql).items():
                clauses.append(f"ADD CONSTRAINT {_temporary_name(name)} {definition}")
        if counter := _counter(server, self.table):
            clauses.append(f"AUTO_INCREMENT = {counter}")
        if clauses:
            _alter_unchecked(server, self.new, [*clauses, "ALGORITHM=COPY"])
        replace(item, change=replace(item.change, table=self.new)).run(session)
        server.reset_session()

    def new_definition(self, server: Server) -> str:
        """Return the definition that the copy will have after the swap."""
        sql = definition_of(server, self.new).sql
        for name in self.foreign_key_names:
            sql = sql.replace(f"CONSTRAINT `{_temporary_name(name)}`", f"CONSTRAINT {quote(name)}")
        return sql

    def swap(self, server: Server) -> None:
        server.rows(f"RENAME TABLE {self.table.quoted} TO {self.old.quoted}, {self.new.quoted} TO {self.table.quoted}")

    def is_swapped(self, server: Server) -> bool:
        """Tell whether a swap that was about to start has happened."""
        return bool(table_type(server, self.old))

    def leftovers(self, server: Server) -> list[SchemaObject]:
        """List the triggers and tables that the copy has left, in the order in which to drop them."""
        triggers = []
        for table in (self.table, self.new, self.old):
            triggers += [trigger for trigger in triggers_of(server, table) if trigger.name.startswith("pt_osc_")]
        return [*triggers, *(table for table in (self.new, self.old) if table_type(server, table))]

    def clean_up(self, server: Server) -> None:
        """Stop the copy, and drop its triggers and tables. This can be repeated, before or after the swap."""
        server.reset_session()
        if server.rows("SELECT 1 FROM mysql.user WHERE User = %s", COPY_USER):
            server.rows(f"ALTER USER {COPY_USER}@localhost ACCOUNT LOCK")
            server.rows(f"KILL USER {COPY_USER}")
        for leftover in self.leftovers(server):
            server.rows(f"DROP {leftover.kind} IF EXISTS {leftover.quoted}")
        server.rows(f"DROP USER IF EXISTS {COPY_USER}@localhost")
        self.restore_foreign_key_names(server)

    def restore_foreign_key_names(self, server: Server) -> None:
        if not table_type(server, self.table):
            return
        current = foreign_keys(definition_of(server, self.table).sql)
        clauses = []
        for name in self.foreign_key_names:
            if definition := current.get(_temporary_name(name)):
                clauses += [f"DROP FOREIGN KEY {_temporary_name(name)}", f"ADD CONSTRAINT {quote(name)} {definition}"]
        if clauses:
            _alter_unchecked(server, self.table, [*clauses, "ALGORITHM=NOCOPY"])


def obstacle_to_renaming_keys(scratch: Server, table: SchemaObject) -> str:
    """Return why a table's foreign keys could not get their names back after the swap; empty if they can."""
    definitions = foreign_keys(definition_of(scratch, table).sql).values()
    if not definitions:
        return ""
    probe = SchemaObject(table.database, "swarmbook_probe")
    scratch.rows(f"CREATE TABLE {probe.quoted} LIKE {table.quoted}")
    try:
        _alter_unchecked(scratch, probe, [*(f"ADD {definition}" for definition in definitions), "ALGORITHM=NOCOPY"])
    except SqlFailed as error:
        return f"its foreign keys could not keep their names: {error.seen}"
    finally:
        scratch.rows(f"DROP TABLE {probe.quoted}")
        scratch.reset_session()
    return ""


def _alter_unchecked(server: Server, table: SchemaObject, clauses: list[str]) -> None:
    """Alter a table without checking its rows against the foreign keys, so that adding one changes only metadata."""
    server.rows(f"USE {quote(table.database)}")
    server.rows("SET foreign_key_checks = 0")
    server.rows(f"ALTER TABLE {table.quoted} {', '.join(clauses)}")
    server.reset_session()
