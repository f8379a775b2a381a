"""Switch the writes from the source to the cluster, and make the source replicate from the cluster."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator, Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret, password
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.users import NATIVE, password_hash
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.replication import catch_up, replica_state, table_patterns
from swarmbook.phases.migrate.source import Source, addresses_of, connect

#: Seconds for which the source must log nothing after it has become read-only.
_QUIET_PERIOD_S = 0.5
#: Seconds without progress after which the cutover is rolled back. The limit is short, because the application cannot
#: write meanwhile.
_STALL_TIMEOUT_S = 10
#: Accounts that can write despite read_only, and that are in use or can log in from other machines.
_ACCOUNTS_IGNORING_READ_ONLY = """SELECT DISTINCT CONCAT(User, '@', Host) FROM mysql.global_priv account
WHERE CONCAT('''', User, '''@''', Host, '''') IN
    (SELECT GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE LIKE 'READ_ONLY ADMIN')
  AND CONCAT(User, '@', Host) <> CURRENT_USER() AND JSON_EXTRACT(Priv, '$.is_role') IS NULL
  AND (User IN (SELECT USER FROM information_schema.PROCESSLIST WHERE DB IS NOT NULL)
    OR Host NOT IN ('localhost', '127.0.0.1', '::1') AND IFNULL(JSON_EXTRACT(Priv, '$.account_locked'), '') <> 'true')"""
_REPLICA_USER = "swarmbook_way_back"


def _source_writable_error(where: str, seen: str) -> WorldError:
    return WorldError(
        "the source cannot be made read-only; the application still uses it",
        where=where,
        seen=seen,
        next="stop these writes, or lock the accounts with SET sql_log_bin = 0; ALTER USER ... ACCOUNT LOCK; then repeat the command",
        code=Code.SOURCE_WRITABLE,
    )


def require_fenceable(source: Source) -> None:
    """Refuse a cutover if read_only would not stop all of the source's writes."""
    if accounts := [name for (name,) in source.server.rows(_ACCOUNTS_IGNORING_READ_ONLY)]:
        raise _source_writable_error(str(source.address), f"accounts that ignore read_only: {', '.join(accounts)}")
    size = int(source.server.rows("SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1]) if source.is_galera else 1
    if size > len(set(addresses_of(source.book))):
        raise _source_writable_error(
            "migrate_from", f"the source has {size} members, and migrate_from must list them all"
        )
    if source.server.first_row("SHOW ALL SLAVES STATUS").get("Slave_SQL_Running") == "Yes":
        raise _source_writable_error(str(source.address), "it is a replica of another server")


def _gtid_positions(sources: Sequence[Source]) -> list[str]:
    return [each.server.value("SELECT @@gtid_binlog_pos") for each in sources]


@contextlib.contextmanager
def _unfence_on_error(sources: Sequence[Source]) -> Iterator[None]:
    try:
        yield
    except BaseException:
        for each in sources:
            # Open a new session, because an interruption may have closed the original session.
            with contextlib.suppress(WorldError), connect(each.book, each.address) as again:
                for name in ("read_only", "event_scheduler"):
                    again.server.rows(f"SET GLOBAL {name} = %s", each.variables[name])
        raise


def fence_source(book: Book, target: Target) -> tuple[float, str]:
    """Make the source read-only, and wait until the cluster has all its commits. On failure, make it writable again.

    Returns:
        The monotonic time at which the writes stopped, and the source's final position.
    """
    with contextlib.ExitStack() as stack:
        sources = [stack.enter_context(connect(book, address)) for address in addresses_of(book)]
        # Catch up several times before stopping the writes. Each round is shorter than the last, so little remains to
        # apply during the write pause.
        for _ in range(3):
            catch_up(target, _gtid_positions(sources)[0])
        stack.enter_context(_unfence_on_error(sources))
        for each in sources:
            if each.variables["event_scheduler"] == "ON":
                each.server.rows("SET GLOBAL event_scheduler = OFF")
        stopped_at = time.monotonic()
        for each in sources:
            each.server.rows("SET GLOBAL read_only = ON" + ", SESSION wsrep_sync_wait = 1" * each.is_galera)
        final, quiet_until = _gtid_positions(sources), time.monotonic() + _QUIET_PERIOD_S
        catch_up(target, final[0], _STALL_TIMEOUT_S)
        time.sleep(max(quiet_until - time.monotonic(), 0))
        if _gtid_positions(sources) != final or not all(each.server.value("SELECT @@read_only") for each in sources):
            raise _source_writable_error(str(sources[0].address), "it committed a transaction after read_only was set")
        return stopped_at, final[0]


def reverse_replication_obstacle(source: Source) -> str:
    """Return why the source cannot replicate from the cluster after the cutover; empty if it can."""
    obstacles = {
        "the source is not MariaDB 10.11 or later": not source.is_mariadb or source.series < (10, 11),
        "the source is a Galera cluster": source.is_galera,
        "endpoint_writer_port is not set": not source.book.params.endpoint_writer_port,
    }
    return next((reason for reason, applies in obstacles.items() if applies), "")


def start_reverse_replication(source: Source, target: Target, position: str) -> None:
    """Make the source replicate the cluster's transactions after a position, through the writer endpoint."""
    book, secret, server = target.book, Secret("way back", password()[:32]), source.server
    account = f"'{_REPLICA_USER}'@'%'"
    target.server.rows(
        f"CREATE OR REPLACE USER {account} IDENTIFIED BY PASSWORD '{password_hash(NATIVE, secret)}' REQUIRE SSL"
    )
    target.server.rows(f"GRANT REPLICATION SLAVE ON *.* TO {account}")
    server.rows("STOP SLAVE")
    server.rows("SET GLOBAL replicate_wild_do_table = %s", table_patterns(source.databases))
    # Set the start position only once. A source that already replicates from the cluster has a later position.
    if server.first_row("SHOW SLAVE STATUS").get("Master_User") != _REPLICA_USER:
        # Strict mode would reject the position, because the position omits the commits to the source's other databases.
        server.rows("SET GLOBAL gtid_strict_mode = OFF")
        server.rows("SET GLOBAL gtid_slave_pos = %s", position)
        server.rows("SET GLOBAL gtid_strict_mode = %s", source.variables["gtid_strict_mode"])
    server.rows(
        "CHANGE MASTER TO MASTER_HOST = %s, MASTER_PORT = %s, MASTER_USER = %s, MASTER_PASSWORD = %s, MASTER_SSL = 1, "
        "MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 2",
        book.node(target.node).private_address, book.params.endpoint_writer_port, _REPLICA_USER, secret.reveal(),
    )  # fmt: skip
    server.rows("START SLAVE")
    latest = target.server.value("SELECT WSREP_LAST_SEEN_GTID()")
    wait_for(
        "the source replicates from the cluster",
        lambda: (server.value("SELECT MASTER_GTID_WAIT(%s, 1)", latest) == 0, replica_state(server)),
        timeout_s=book.params.wait_timeout,
        where=str(source.address),
        next="the cutover is complete; let the source reach endpoint_writer_port (see mariadb_clients), and repeat the command",
        code=Code.REPLICATION_STOPPED,
    )
