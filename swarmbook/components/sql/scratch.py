"""A temporary server with the cluster's settings and empty tables, in which statements are tried first."""

import contextlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.sql.dependencies import triggered_changes
from swarmbook.components.sql.schema import Definition, SchemaObject, table_type
from swarmbook.components.sql.server import Server, SqlFailed, connect_through_pipe
from swarmbook.components.sql.standalone import (
    SERVER_NAME,
    SOCKET,
    accounts_of,
    copy_settings,
    create_objects,
    run_with_time_zones,
    start_standalone,
)
from swarmbook.components.sql.statements import TABLE, Statement, database_and_table, use_statements
from swarmbook.components.sql.target import Target

#: An empty table takes about 100 kB. More tables than this are kept on the disk instead of in memory.
_MAX_TABLES_IN_MEMORY = 1000
_LIMITED_USER = "swarmbook_limited"
#: None of these privileges can change an existing table.
_HARMLESS_PRIVILEGES = (
    "SELECT, SHOW VIEW, CREATE, CREATE VIEW, CREATE TEMPORARY TABLES, REFERENCES, TRIGGER, EVENT, CREATE ROUTINE, "
    "ALTER ROUTINE, EXECUTE, SET USER"
)
_DENIAL = re.compile(rf"([A-Z, ]+) command denied .*? for table ({TABLE})", re.S)


@dataclass(frozen=True)
class Access:
    """A privilege that a statement needed. ``table_type`` is empty if the table did not exist before the statement."""

    table: SchemaObject
    privilege: str
    table_type: str


@dataclass
class Scratch:
    """Two sessions on the temporary server.

    The limited session starts without the privileges to change tables. Each privilege is granted when the server denies
    a statement, so ``accesses`` is the server's own account of what the statements change.
    """

    cluster: Server
    admin: Server
    limited: Server
    accesses: list[Access] = field(default_factory=list)
    _granted: set[Access] = field(default_factory=set)

    def run(self, sql: bytes) -> None:
        """Run a statement in the limited session."""
        while True:
            try:
                return run_with_time_zones(self.limited, sql, self.cluster, self.admin)
            except SqlFailed as error:
                if not self._grant(error):
                    raise

    def prepare(self, statement: Statement) -> None:
        """Check a statement without running it, because its success may depend on rows."""
        self.run(f"PREPARE swarmbook_checked FROM x'{statement.data.hex()}'".encode())

    def alter_database(self, statement: Statement) -> None:
        """Run ALTER DATABASE. The limited session lacks that privilege, which would also let it alter every table."""
        if defaults := self.limited.rows("SHOW VARIABLES LIKE 'character_set_collations'"):
            self.admin.rows("SET character_set_collations = %s", defaults[0][1])
        self.admin.run(statement.data)
        # A session caches the collation of its default database until it selects another database.
        if database := self.limited.value("SELECT DATABASE()"):
            for use in (*use_statements("information_schema"), *use_statements(database)):
                self.limited.run(use)

    def take_accesses(self) -> list[Access]:
        """Return the privileges that were needed so far, and revoke them."""
        taken = self.accesses
        self.accesses = []
        for table in {access.table for access in self._granted}:
            self.admin.rows(f"REVOKE ALL ON {table.quoted} FROM {_LIMITED_USER}@localhost")
        self._granted.clear()
        return taken

    def _grant(self, error: SqlFailed) -> bool:
        denial = _DENIAL.fullmatch(error.server_message)
        if not denial:
            return False
        table = SchemaObject(*database_and_table(denial[2], ""))
        kind = table_type(self.admin, table)
        needed = [Access(table, privilege.strip(), kind) for privilege in denial[1].split(",")]
        if self._granted.issuperset(needed):
            return False
        # With CREATE, the table need not exist.
        self.admin.rows(f"GRANT CREATE, {denial[1]} ON {table.quoted} TO {_LIMITED_USER}@localhost")
        self._granted.update(needed)
        self.accesses += needed
        for access in needed:
            for verb, other in sorted(triggered_changes(self.admin, table, access.privilege)):
                self.accesses.append(Access(other, "DELETE" if verb == "REPLACE" else verb, "BASE TABLE"))
        return True


def _create_accounts(cluster: Server, admin: Server) -> None:
    for user, host in accounts_of(cluster):
        admin.rows("GRANT ALL ON *.* TO %s@%s IDENTIFIED VIA unix_socket", user, host)
    admin.rows(f"GRANT {_HARMLESS_PRIVILEGES} ON *.* TO {_LIMITED_USER}@localhost")


@contextlib.contextmanager
def scratch_server(
    target: Target, definitions: Mapping[SchemaObject, Definition], new_tables: int = 0
) -> Iterator[Scratch]:
    """Start a temporary server on the writer's node, with the cluster's databases and these objects."""
    timeout_s = target.book.params.wait_timeout
    in_memory = len(definitions) + new_tables <= _MAX_TABLES_IN_MEMORY
    with start_standalone(target, in_memory=in_memory, timeout_s=timeout_s) as standalone:
        admin = standalone.admin
        with admin.connection.in_bulk("copy the settings, accounts and definitions to a temporary server"):
            copy_settings(target.server, admin)
            _create_accounts(target.server, admin)
            create_objects(target.server, admin, definitions)
        host = target.book.fleet[target.node]
        attach = socket_command(standalone.container, SOCKET)
        with connect_through_pipe(host, attach, SERVER_NAME, timeout_s, user=_LIMITED_USER) as limited:
            yield Scratch(cluster=target.server, admin=admin, limited=limited)
