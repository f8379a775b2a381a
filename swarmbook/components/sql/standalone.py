"""Start a standalone server with the cluster's settings, in a temporary container without a network."""

import contextlib
import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.components.backup.server_options import SMALL_ADDRESS_SPACE, TEMPORARY_SERVER_OPTIONS
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.components.images.delivery import member_image_on
from swarmbook.components.sql.schema import Definition, SchemaObject, in_creation_order, user_databases
from swarmbook.components.sql.server import Server, SqlFailed, connect_through_pipe
from swarmbook.components.sql.statements import Statement, quote
from swarmbook.components.sql.target import Target
from swarmbook.ssh.commands import Script, sh

SERVER_NAME = "a temporary server"
SOCKET = "/tmp/socket"  # noqa: S108 - private to the container
#: Starts the server in a container without a network. The container exits when the session closes, so nothing has to be
#: cleaned up.
_START_SCRIPT = """mariadb-install-db --no-defaults --datadir=/tmp/data --skip-test-db --force --auth-root-socket-user=mysql @{options} >&2 < /dev/null
rm -f /tmp/data/ib* /tmp/data/undo*
@!{prelude}
(@!{server}) > /dev/null 2>&1 &
exec socat - UNIX-CONNECT:/tmp/socket,retry=@{tries},interval=0.1"""
_DOCKER_RUN = "docker run --rm -i --no-healthcheck --log-driver=none --network=none --user=mysql --cap-drop=ALL --read-only --entrypoint=sh"
_SMALL_SERVER_OPTIONS = (
    "--innodb-log-file-size=8M",
    "--innodb-buffer-pool-size=32M",
    SMALL_ADDRESS_SPACE,
    "--innodb-use-native-aio=0",
    "--debug-no-sync",
)
_SERVER_OPTIONS = (
    "--datadir=/tmp/data",
    f"--socket={SOCKET}",
    "--pid-file=/tmp/pid",
    *TEMPORARY_SERVER_OPTIONS,
    "--default-time-zone=SYSTEM",
    "--innodb-stats-persistent=OFF",
    "--init-connect=",
    "--lc-messages=en_US",
    *_SMALL_SERVER_OPTIONS,
)
_UNKNOWN_ZONE = re.compile("Unknown or incorrect time zone: '(.*)'")
_TIME_ZONE_TABLES = ("time_zone", "time_zone_name", "time_zone_transition", "time_zone_transition_type")


@dataclass(frozen=True)
class Standalone:
    """A temporary server's container, and a session with all privileges. The server stops when that session ends."""

    container: str
    admin: Server


def run_with_time_zones(session: Server, sql: bytes, cluster: Server, admin: Server) -> None:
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


def copy_settings(cluster: Server, admin: Server) -> None:
    """Copy the global settings that change the meaning of a statement."""
    for name in ("collation_server", "sql_mode", "time_zone"):
        value = admin.connection.escape(cluster.value(f"SELECT @@GLOBAL.{name}"))
        run_with_time_zones(admin, f"SET GLOBAL {name} = {value}, SESSION {name} = {value}".encode(), cluster, admin)
    admin.reset_session()


def accounts_of(cluster: Server) -> list[tuple[str, str]]:
    """List the user and host of each account. A view or a stored program cannot be used unless its definer exists."""
    return cluster.rows("SELECT User, Host FROM mysql.user WHERE is_role = 'N'")


def create_objects(cluster: Server, admin: Server, definitions: Mapping[SchemaObject, Definition]) -> None:
    """Create the cluster's databases, and some objects without rows."""
    for database in user_databases(cluster):
        admin.rows(cluster.rows(f"SHOW CREATE DATABASE {quote(database)}")[0][1])
    admin.rows("SET foreign_key_checks = 0, innodb_strict_mode = 0")
    for item in in_creation_order(definitions):
        admin.rows(f"USE {quote(item.database)}")
        run_with_time_zones(admin, definitions[item].session.encode(), cluster, admin)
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
def start_standalone(
    target: Target, *, in_memory: bool, timeout_s: float, options: Sequence[str] = (), prelude: Script | None = None
) -> Iterator[Standalone]:
    """Start an empty server on the writer's node.

    Args:
        timeout_s: The time limit of each statement.
        prelude: Runs in the container before the server starts.
    """
    params = target.book.params
    container = f"swarmbook-scratch-{secrets.token_hex(6)}"
    script = sh(
        _START_SCRIPT,
        options=_SMALL_SERVER_OPTIONS,
        prelude=prelude or sh(":"),
        server=temporary_server_script(params, [*_SERVER_OPTIONS, *options]),
        tries=10 * params.wait_timeout,
    )
    storage = "--tmpfs=/tmp" if in_memory else "--volume=/tmp"
    start = [
        *_DOCKER_RUN.split(),
        storage,
        f"--name={container}",
        member_image_on(target.book, target.node),
        "-c",
        script,
    ]
    with connect_through_pipe(target.book.fleet[target.node], start, SERVER_NAME, timeout_s, user="mysql") as admin:
        target.server.reset_session()
        yield Standalone(container, admin)
