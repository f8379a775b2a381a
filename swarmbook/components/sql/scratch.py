"""A temporary server with the cluster's settings and empty tables, in which statements are tried first."""

from __future__ import annotations

import contextlib
import re
import secrets
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from swarmbook.components.backup.fetch import SMALL_ADDRESS_SPACE
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.images.delivery import deployed_image
from swarmbook.components.sql.dependencies import triggered_changes
from swarmbook.components.sql.schema import Definition, SchemaObject, in_creation_order, table_type, user_databases
from swarmbook.components.sql.server import Server, SqlFailed, connect_through_pipe
from swarmbook.components.sql.statements import TABLE, Statement, database_and_table, quote
from swarmbook.components.sql.target import Target
from swarmbook.ssh.commands import sh

#: Starts the server in a container without a network. The container exits when the session closes, so nothing has to be
#: cleaned up.
_START_SCRIPT = """mariadb-install-db --no-defaults --datadir=/tmp/data --skip-test-db --force --auth-root-socket-user=mysql @{options} >&2 < /dev/null
rm -f /tmp/data/ib* /tmp/data/undo*
(@!{server}) > /dev/null 2>&1 &
exec socat - UNIX-CONNECT:/tmp/socket,retry=@{tries},interval=0.1"""
_DOCKER_RUN = "docker run --rm -i --no-healthcheck --log-driver=none --network=none --user=mysql --cap-drop=ALL --read-only --entrypoint=sh"
_SMALL_SERVER_OPTIONS = (
    "--innodb-log-file-size=8M",
    "--innodb-buffer-pool-size=32M",
    SMALL_ADDRESS_SPACE,
    "--innodb-use-native-aio=0",
)
_SERVER_OPTIONS = (
    "--datadir=/tmp/data",
    "--socket=/tmp/socket",
    "--pid-file=/tmp/pid",
    "--skip-networking",
    "--event-scheduler=OFF",
    "--default-time-zone=SYSTEM",
    "--innodb-stats-persistent=OFF",
    "--init-connect=",
    "--lc-messages=en_US",
    *_SMALL_SERVER_OPTIONS,
)
#: An empty table takes about 100 kB. More tables than this are kept on the disk instead of in memory.
_MAX_TABLES_IN_MEMORY = 1000
_LIMITED_USER = "swarmbook_limited"
#: None of these privileges can change an existing table.
_HARMLESS_PRIVILEGES = (
    "SELECT, SHOW VIEW, CREATE, CREATE VIEW, CREATE TEMPORARY TABLES, REFERENCES, TRIGGER, EVENT, CREATE ROUTINE, "
    "ALTER ROUTINE, EXECUTE, SET USER"
)
_DENIAL = re.compile(rf"([A-Z, ]+) command denied .*? for table ({TABLE})", re.S)
_UNKNOWN_ZONE = re.compile("Unknown or incorrect time zone: '(.*)'")
_TIME_ZONE_TABLES = ("time_zone", "time_zone_name", "time_zone_transition", "time_zone_transition_type")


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
                return _run_with_time_zones(self.limited, sql, self.cluster, self.admin)
            except SqlFailed as error:
                if not self._grant(error):
                    raise

    def prepare(self, statement: Statement) -> None:
        """Check a statement without running it, because its success may depend on rows."""
        self.run(f"PREPARE swarmbook_checked FROM x'{statement.data.hex()}'".encode())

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


def _run_with_time_zones(session: Server, sql: bytes, cluster: Server, admin: Server) -> None:
    """Run a statement. Copy a time zone from the cluster when it is first used, because loading all takes seconds."""
    try:
        session.run(sql)
    except SqlFailed as error:
        zone = _UNKNOWN_ZONE.fullmatch(error.server_message)
        if not zone:
            raise
        zone_id = cluster.value("SELECT Time_zone_id FROM mysql.time_zone_name WHERE Name = %s", zone[1])
        for table in _TIME_ZONE_TABLES:
            if rows := cluster.rows(f"SELECT * FROM mysql.{table} WHERE Time_zone_id = %s", zone_id):  # noqa: S608
                admin.rows(f"REPLACE INTO mysql.{table} VALUES {', '.join('%s' for _ in rows)}", *rows)  # noqa: S608
        session.run(sql)


def _copy_settings_and_accounts(cluster: Server, admin: Server) -> None:
    for name in ("collation_server", "sql_mode", "time_zone"):
        value = admin.connection.escape(cluster.value(f"SELECT @@GLOBAL.{name}"))
        _run_with_time_zones(admin, f"SET GLOBAL {name} = {value}, SESSION {name} = {value}".encode(), cluster, admin)
    admin.reset_session()
    # A view cannot be used unless its definer exists.
    for user, host in cluster.rows("SELECT User, Host FROM mysql.user WHERE is_role = 'N'"):
        admin.rows("GRANT ALL ON *.* TO %s@%s IDENTIFIED VIA unix_socket", user, host)
    admin.rows(f"GRANT {_HARMLESS_PRIVILEGES} ON *.* TO {_LIMITED_USER}@localhost")


def _create_objects(cluster: Server, admin: Server, definitions: Mapping[SchemaObject, Definition]) -> None:
    for database in user_databases(cluster):
        admin.rows(cluster.rows(f"SHOW CREATE DATABASE {quote(database)}")[0][1])
    admin.rows("SET foreign_key_checks = 0, innodb_strict_mode = 0")
    for item in in_creation_order(definitions):
        admin.rows(f"USE {quote(item.database)}")
        _run_with_time_zones(admin, definitions[item].session.encode(), cluster, admin)
        try:
            admin.run(Statement.of(definitions[item].sql).data)
        except SqlFailed:
            if item.kind != "VIEW":
                raise
            # Create a placeholder for an invalid view, because the statements may repair or drop that view.
            admin.rows(f"CREATE VIEW {item.quoted} AS SELECT 1")
        admin.rows("SET NAMES utf8mb4")
    admin.reset_session()


@contextlib.contextmanager
def scratch_server(
    target: Target, definitions: Mapping[SchemaObject, Definition], new_tables: int = 0
) -> Iterator[Scratch]:
    """Start a temporary server on the writer's node, with the cluster's databases and these objects."""
    params = target.book.params
    host = target.book.fleet[target.node]
    container = f"swarmbook-scratch-{secrets.token_hex(6)}"
    script = sh(
        _START_SCRIPT,
        options=_SMALL_SERVER_OPTIONS,
        server=temporary_server_script(params, _SERVER_OPTIONS),
        tries=10 * params.wait_timeout,
    )
    storage = "--tmpfs=/tmp" if len(definitions) + new_tables <= _MAX_TABLES_IN_MEMORY else "--volume=/tmp"
    start = [*_DOCKER_RUN.split(), storage, f"--name={container}", deployed_image(target.book, "galera"), "-c", script]
    attach = socket_command(container, "/tmp/socket")  # noqa: S108 - private to the container
    name = "a temporary server"
    with connect_through_pipe(host, start, name, params.wait_timeout, user="mysql") as admin:
        target.server.reset_session()
        with admin.connection.in_bulk("copy the settings, accounts and definitions to a temporary server"):
            _copy_settings_and_accounts(target.server, admin)
            _create_objects(target.server, admin, definitions)
        with connect_through_pipe(host, attach, name, params.wait_timeout, user=_LIMITED_USER) as limited:
            yield Scratch(cluster=target.server, admin=admin, limited=limited)
