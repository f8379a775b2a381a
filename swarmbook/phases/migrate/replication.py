"""Replicate from the source. The agent of the elected member runs the replica, as on a standby."""

import contextlib
import json
import re
from collections.abc import Iterator

from swarmbook.agent.external_source import CA_FILE, LOGIN_FILE, PREFIX, REPLICA_CONTROL_LOCK
from swarmbook.agent.replica import CREATE_TABLE, highest_gtids
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import sql_command
from swarmbook.components.sql.server import Server
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.source import Source, addresses_of, password_of, snapshot
from swarmbook.phases.migrate.source_tls import ca_of
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line

RESTART_HINT = "to copy the data again, repeat the command with --stage abandon, and then with --stage replicate"
#: Galera aborted the replica's transaction, because of a conflict or a loss of quorum. The agent restarts the replica.
_TEMPORARY_ERRORS = (1047, 1213)


def table_patterns(databases: list[str]) -> str:
    """Return the replicate_wild_do_table value that limits replication to the given databases."""
    return ",".join(re.sub("([_%])", r"\\\1", name) + ".%" for name in databases)


def wait_for_read_only_state(target: Target, *, read_only: bool) -> None:
    """Wait until the writer's agent has made the writer read-only or writable."""
    wait_for(
        f"the cluster is {'read-only' if read_only else 'writable'}",
        lambda: ((value := target.server.value("SELECT @@read_only")) == read_only, f"read_only = {value}"),
        timeout_s=target.book.params.wait_timeout,
        where=target.node,
        next="swarmbook status PARAMS",
        slowest_s=0.05,
    )


def set_source(target: Target, source: Source, position: str | None) -> None:
    """Make the cluster read-only.

    If a position is given, also start replicating from the source after that position.
    """
    hosts = "" if position is None else " ".join(map(str, addresses_of(target.book)))
    # The replica follows only the GTID domains in its start position, so always include the source's domain. Sequence
    # number 0 stands for a domain without transactions.
    domain = source.variables["wsrep_gtid_domain_id" if source.is_galera else "gtid_domain_id"]
    start = highest_gtids(position or "", f"{domain}-0-0")
    known = {each.partition("-")[0]: each for each in target.server.value("SELECT @@gtid_binlog_pos").split(",")}
    # After going back, the source's position includes the cluster's own domain, in which the source logs nothing more.
    own_domain = str(target.server.value("SELECT @@wsrep_gtid_domain_id"))
    if own_domain != domain:
        known.pop(own_domain, None)
    if hosts and highest_gtids(start, *(known.get(each.partition("-")[0], "") for each in start.split(","))) != start:
        raise WorldError(
            "the cluster already has later GTIDs in the source's domain, so replication would skip transactions",
            where=target.node,
            seen=f"source: {start}; cluster: {','.join(known.values())}",
            next="repeat the command with --stage abandon; then use a new cluster, or --stage copy",
            code=Code.MIGRATION_REFUSED,
        )
    target.server.rows(CREATE_TABLE)
    row = "REPLACE INTO swarmbook.following (id, source, hosts, login, start, wanted, since) VALUES (1, %s, %s, '', %s, 1, UTC_TIMESTAMP())"
    target.server.rows(row, PREFIX + source.address.host[:80], hosts, start)
    wait_for_read_only_state(target, read_only=True)


def install_login(target: Target, source: Source) -> None:
    """Give every member's agent the source's login. It is not stored in a table, because backups would keep it."""
    book = target.book
    folder = data_folder(book.params)
    login = {"user": source.address.user, "password": password_of(book), "tls": source.encrypted}
    files = {
        f"{folder}/{CA_FILE.name}": ca_of(book),
        f"{folder}/{LOGIN_FILE.name}": json.dumps({**login, "tables": table_patterns(source.databases)}),
    }

    def install(host: Host) -> None:
        for path, content in files.items():
            host.put(path, content, mode=0o600)
        host.run(sh("chown @{user} @{files} && sync @{files}", user=MYSQL_UID, files=list(files)))

    book.fleet.each(install, book.params.members())


def remove_login(target: Target) -> None:
    """Delete the source's login from all members, including the copy that a former replica has kept."""
    files = [f"{data_folder(target.book.params)}/{each.name}" for each in (LOGIN_FILE, CA_FILE)]

    def remove(host: Host) -> None:
        host.run(sh("rm -f @{files}", files=files))
        reset = "STOP SLAVE; RESET SLAVE ALL; SET GLOBAL replicate_wild_do_table = ''"
        host.run(sql_command(target.agents[host.name].container, reset))

    target.book.fleet.each(remove, target.agents)


def catch_up(target: Target, position: str, timeout_s: float = 0) -> None:
    """Wait until the replica has applied a position. The wait continues as long as the replica makes progress."""
    book = target.book
    server = target.server

    def applied() -> str:
        return str(server.value("SELECT @@gtid_slave_pos"))

    def advanced() -> tuple[bool, str]:
        status = server.first_row("SHOW SLAVE STATUS")
        errors = status.get("Last_SQL_Errno"), status.get("Last_IO_Errno")
        if (errors[0] and errors[0] not in _TEMPORARY_ERRORS) or errors[1] == 1236:
            raise WorldError(
                "the cluster cannot apply a change"
                if errors[0]
                else "the source no longer has the binary logs that the cluster needs",
                where=target.node,
                seen=f"replication error {errors[0] or errors[1]}",
                next=RESTART_HINT,
                code=Code.REPLICATION_STOPPED,
            )
        return applied() != before, status.get("Last_IO_Error") or f"at {before} of {position}"

    before = applied()
    while server.value("SELECT MASTER_GTID_WAIT(%s, 1)", position) != 0:
        wait_for(
            "replication makes progress",
            advanced,
            timeout_s=timeout_s or book.params.wait_timeout,
            where=target.node,
            next="check that every node can log in to the source, and repeat the command",
            code=Code.REPLICATION_STOPPED,
        )
        before = applied()


def replica_state(server: Server) -> str:
    """Return ``running`` if a server replicates, and otherwise the reason why it does not."""
    status = server.first_row("SHOW SLAVE STATUS")
    if (status.get("Slave_IO_Running"), status.get("Slave_SQL_Running")) == ("Yes", "Yes"):
        return "running"
    return line(f"stopped: {status.get('Last_IO_Error') or status.get('Last_SQL_Errno') or 'no error'}")


def replica_verifies(server: Server) -> bool:
    """Tell whether a replica verifies the certificate of the server that it replicates from."""
    return server.first_row("SHOW SLAVE STATUS").get("Master_SSL_Verify_Server_Cert") == "Yes"


def wait_for_replica(target: Target) -> None:
    """Wait until the agent has started the replica."""

    def is_running() -> tuple[bool, str]:
        return (state := replica_state(target.server)) == "running", state

    wait_for(
        "the cluster replicates from the source",
        is_running,
        timeout_s=target.book.params.wait_timeout,
        where=target.node,
        next=f"swarmbook logs PARAMS {target.node}",
        code=Code.REPLICATION_STOPPED,
    )


def wait_for_stopped_replica(target: Target) -> None:
    """Wait until the agent has stopped the replica of an earlier copy."""

    def is_stopped() -> tuple[bool, str]:
        state = target.server.first_row("SHOW SLAVE STATUS").get("Slave_SQL_Running", "No")
        return state == "No", f"Slave_SQL_Running: {state}"

    wait_for("the replica has stopped", is_stopped, timeout_s=target.book.params.wait_timeout, where=target.node)


@contextlib.contextmanager
def replica_paused(server: Server) -> Iterator[None]:
    """Stop the replica, and hold the lock that keeps the agent from restarting it. The session's end also releases it."""
    server.rows("DO GET_LOCK(%s, 10)", REPLICA_CONTROL_LOCK)
    server.rows("STOP SLAVE")
    yield
    server.rows("DO RELEASE_LOCK(%s)", REPLICA_CONTROL_LOCK)


def compare_live(source: Source, target: Target) -> int:
    """Compare all rows while the source accepts writes, and return the number of tables.

    The replica stops at the position of a snapshot of the source, until the cluster has opened its own snapshot.
    """
    server = target.server
    catch_up(target, source.server.value("SELECT @@gtid_binlog_pos"))
    wait_for_replica(target)
    # Make the source member catch up first, because the replica may have read from another member that is further
    # ahead.
    if source.is_galera:
        source.server.rows("SET SESSION wsrep_sync_wait = 1")
    with contextlib.ExitStack() as stack:
        with replica_paused(server):
            position, tables = stack.enter_context(snapshot(source, live=True))
            server.rows("START SLAVE UNTIL master_gtid_pos = %s", position)
            catch_up(target, position)
            server.rows("STOP SLAVE")
            server.rows("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            server.rows("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
        expected = checksums(tables)
    require_no_differences(row_differences(expected, target), RESTART_HINT)
    server.rows("COMMIT")
    wait_for_replica(target)
    return len(expected)
