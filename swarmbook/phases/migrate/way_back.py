"""Make the source replicate from the cluster after a cutover, and move the writes back to the source."""

import contextlib
import hashlib
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret, password
from swarmbook.base.wait import wait_for
from swarmbook.components.galera.users import NATIVE, password_hash
from swarmbook.components.sql.schema import objects_of
from swarmbook.components.sql.server import SqlFailed
from swarmbook.components.sql.target import Target, open_target
from swarmbook.phases.migrate.comparison import checksums, require_no_differences, row_differences
from swarmbook.phases.migrate.fence import Fence, events_with_status, lift_fences
from swarmbook.phases.migrate.progress import MigrationProgress, make_cluster_writable, save_progress
from swarmbook.phases.migrate.replication import replica_state, replica_verifies, set_source, table_patterns
from swarmbook.phases.migrate.source import Source, addresses_of, snapshot
from swarmbook.phases.migrate.source_tls import is_verified
from swarmbook.state.pki import Purpose

_REPLICA_USER = "swarmbook_way_back"
_PRIVILEGE_MISSING = 1227


def reverse_replication_obstacle(source: Source) -> str:
    """Return why the source cannot replicate from the cluster after the cutover; empty if it can."""
    obstacles = {
        "the source is not MariaDB 10.11 or later": not source.is_mariadb or source.series < (10, 11),
        "the source is a Galera cluster": source.is_galera,
        "endpoint_writer_port is not set": not source.book.params.endpoint_writer_port,
    }
    return next((reason for reason, applies in obstacles.items() if applies), "")


def _cluster_ca(source: Source) -> tuple[str, bytes]:
    """Return the path of the cluster's CA file on the source, and its content.

    SQL can neither replace nor delete a file, so each content has its own name.
    """
    bundle = source.book.authority(Purpose.DATABASE).bundle
    folder = source.variables["secure_file_priv"] or source.variables["datadir"]
    return f"{folder.rstrip('/')}/swarmbook-ca-{hashlib.sha256(bundle).hexdigest()[:16]}.pem", bundle


def install_cluster_ca(source: Source) -> str:
    """Save the cluster's CA certificate on the source, and return its path; empty if the way back is not verified."""
    if not is_verified(source.book):
        return ""
    path, bundle = _cluster_ca(source)
    problem = "the file has another content, or the server cannot read it"
    try:
        if source.server.value("SELECT LOAD_FILE(%s)", path) is None:
            source.server.rows("SELECT %s INTO DUMPFILE %s", bundle.decode("ascii"), path)
        if source.server.value("SELECT LOAD_FILE(%s)", path) == bundle:
            return path
    except SqlFailed as error:
        problem = str(error.seen)
    raise WorldError(
        "the source cannot store the cluster's CA certificate, which the way back needs",
        where=f"{path} on {source.address}",
        seen=problem,
        next="grant the login FILE, and check secure_file_priv; "
        "or, to accept any certificate, use -p migrate_tls=unverified without migrate_ca",
        code=Code.MIGRATION_REFUSED,
    )


def has_outdated_ca(source: Source) -> bool:
    """Tell whether the cluster's CA has been rotated since the source began to verify the cluster."""
    if not (follows_cluster(source) and replica_verifies(source.server)):
        return False
    return bool(source.server.first_row("SHOW SLAVE STATUS")["Master_SSL_CA_File"] != _cluster_ca(source)[0])


def _set_verification(source: Source, ca_file: str) -> None:
    source.server.rows(
        "CHANGE MASTER TO MASTER_SSL_CA = %s, MASTER_SSL_VERIFY_SERVER_CERT = %s", ca_file, bool(ca_file)
    )


def start_reverse_replication(source: Source, target: Target, position: str) -> None:
    """Make the source replicate the cluster's transactions after a position, through the writer endpoint."""
    book = target.book
    server = source.server
    ca_file = install_cluster_ca(source)
    secret = Secret("way back", password()[:32])
    account = f"'{_REPLICA_USER}'@'%'"
    target.server.rows(
        f"CREATE OR REPLACE USER {account} IDENTIFIED BY PASSWORD '{password_hash(NATIVE, secret)}' REQUIRE SSL"
    )
    target.server.rows(f"GRANT REPLICATION SLAVE ON *.* TO {account}")
    server.rows("STOP SLAVE")
    server.rows("SET GLOBAL replicate_wild_do_table = %s", table_patterns(source.databases))
    # Set the start position only once. A source that already replicates from the cluster has a later position.
    if not follows_cluster(source):
        # Strict mode would reject the position, because the position omits the commits to the source's other databases.
        server.rows("SET GLOBAL gtid_strict_mode = OFF")
        server.rows("SET GLOBAL gtid_slave_pos = %s", position)
        server.rows("SET GLOBAL gtid_strict_mode = %s", source.variables["gtid_strict_mode"])
    server.rows(
        "CHANGE MASTER TO MASTER_HOST = %s, MASTER_PORT = %s, MASTER_USER = %s, MASTER_PASSWORD = %s, MASTER_SSL = 1, "
        "MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 2",
        book.node(target.node).private_address,
        book.params.endpoint_writer_port,
        _REPLICA_USER,
        secret.reveal(),
    )
    _set_verification(source, ca_file)
    server.rows("START SLAVE")
    advice = "the cutover is complete; let the source reach endpoint_writer_port (see mariadb_clients), and repeat the command"
    _wait_for_source(source, target, advice)


def _wait_for_source(source: Source, target: Target, next: str) -> None:
    """Wait until the source has applied the cluster's latest commit."""
    server = source.server
    own_domain = f"{target.server.value('SELECT @@wsrep_gtid_domain_id')}-"
    positions = target.server.value("SELECT @@gtid_binlog_pos").split(",")
    (latest,) = (position for position in positions if position.startswith(own_domain))
    applied = ""

    def progress() -> str:
        nonlocal applied
        previous = applied
        applied = server.value("SELECT @@gtid_slave_pos")
        return f"at {applied} of {latest}" if previous not in ("", applied) else ""

    wait_for(
        "the source replicates from the cluster",
        lambda: (server.value("SELECT MASTER_GTID_WAIT(%s, 1)", latest) == 0, replica_state(server)),
        timeout_s=target.book.params.wait_timeout,
        where=str(source.address),
        next=next,
        code=Code.REPLICATION_STOPPED,
        progress=progress,
    )


def follows_cluster(source: Source) -> bool:
    """Tell whether the source is set up as a replica of the cluster, even if it is stopped now."""
    try:
        return source.is_mariadb and source.server.first_row("SHOW SLAVE STATUS").get("Master_User") == _REPLICA_USER
    except SqlFailed as error:
        # The login for an offline copy may lack this privilege. A login that has set up the replica has it.
        if error.number != _PRIVILEGE_MISSING:
            raise
        return False


def fences_to_lift(source: Source, target: Target, progress: MigrationProgress) -> dict[str, Fence]:
    """Return what going back restores. An event that was changed on the cluster gets the status that it has there."""
    if source.is_galera:
        return {str(address): progress.fences.get(str(address), Fence()) for address in addresses_of(source.book)}
    running = events_with_status(target.server, source.databases, "ENABLED")
    # Release 0.3.0 only set read_only and stopped the event scheduler.
    fence = progress.fences.get(str(source.address), Fence(scheduler="ON" if running else "OFF"))
    replicated = events_with_status(source.server, source.databases, "SLAVESIDE_DISABLED")
    events = [event for event in fence.events if event not in replicated]
    events += [event for event in replicated if event in running]
    if fence.scheduler == "ON":
        events = [event for event in events if event in running]
    return {str(source.address): replace(fence, events=sorted(events), read_only="OFF")}


def _require_equal_source(source: Source, target: Target) -> int:
    """Compare the rows, and the names of the objects. Return the number of tables."""
    with snapshot(source, live=False) as (_, tables):
        expected = checksums(tables)
    missing = set(objects_of(target.server, source.databases)) - set(objects_of(source.server, source.databases))
    different = [f"{item} does not exist on the source" for item in sorted(missing)]
    different += row_differences(expected, target)
    require_no_differences(
        different, "the cluster still accepts the writes; correct the source, and repeat the command"
    )
    return len(expected)


def _stop_cluster_writes(source: Source, target: Target, progress: MigrationProgress) -> int:
    """Make the cluster read-only, and compare it with the source. On failure, make it writable again."""
    advice = "the cluster still accepts the writes; see SHOW SLAVE STATUS on the source, and repeat the command"
    follows = follows_cluster(source)
    try:
        if follows:
            ca_file = install_cluster_ca(source)
            # A restart of the source removes the filter, and may have stopped the replica.
            source.server.rows("STOP SLAVE")
            _set_verification(source, ca_file)
            source.server.rows("SET GLOBAL replicate_wild_do_table = %s", table_patterns(source.databases))
            source.server.rows("START SLAVE")
            _wait_for_source(source, target, advice)
        set_source(target, source, None)
        if follows:
            _wait_for_source(source, target, advice)
        return _require_equal_source(source, target)
    except BaseException:
        with contextlib.suppress(WorldError), open_target(target.book) as again:
            make_cluster_writable(again, progress)
        raise


def go_back(source: Source, target: Target, progress: MigrationProgress, fences: dict[str, Fence]) -> None:
    """Move the writes back to the source. The cluster stays read-only."""
    if progress.stage != "back":
        save_progress(target, progress)  # Make this the latest migration, which an interruption leaves to be finished.
        equal_table_count = _stop_cluster_writes(source, target, progress)
        # From here on, a failure leaves the cluster read-only, because the source may already accept writes.
        progress = save_progress(
            target, replace(progress, stage="back", equal_table_count=equal_table_count, finished=False)
        )
    # A replica that is only stopped would start again with its server.
    source.server.rows("STOP SLAVE")
    source.server.rows("RESET SLAVE ALL")
    source.server.rows("SET GLOBAL replicate_wild_do_table = ''")
    lift_fences(target.book, fences)
    target.server.rows(f"DROP USER IF EXISTS {_REPLICA_USER}")
    save_progress(target, replace(progress, finished=True, fences={}))
