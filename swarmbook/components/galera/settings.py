"""The servers' settings, from the parameters and the operator's option files."""

from swarmbook.agent.system_databases import VERIFY_SCHEMA
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.galera.exit_log import MAX_LOG_CHARS
from swarmbook.components.galera.option_files import prefers_innodb, server_script, shared_settings
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.components.galera.sizing import Sizes
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host

#: The size at which a binary log is rotated.
_MAX_BINLOG_SIZE = "64M"
_SECONDS_PER_DAY = 86_400
#: Only the agent starts the replica. swarmbook's own schemas are not replicated from the source. Accounts are not
#: filtered out, because in tests such a filter worked only on the member that runs the replica. Galera sends an account
#: statement to the other members before the filter is evaluated.
_STANDBY_SETTINGS = (
    "skip_slave_start=ON",
    "relay_log=relay",
    *(f"replicate_wild_ignore_table={each}.%" for each in ("swarmbook", VERIFY_SCHEMA)),
)


def validate_settings(host: Host, image: str, option_file: str) -> None:
    """Run a temporary server on a host to parse an option file, and raise UsageError if it rejects any setting."""
    result = host.run(
        sh(
            "docker run --rm --network none --entrypoint sh @{image} -c @{server} 2>&1 >/dev/null",
            image=image,
            server=server_script(option_file.rstrip("\n").split("\n"), ["--verbose", "--help"]),
        ),
        check=False,
    )
    errors = [each for each in result.stdout.splitlines() if "[ERROR]" in each or "[Warning] option" in each]
    if not result.ok or errors:
        raise UsageError(
            "the server rejects these settings; no member was changed",
            where=host.name,
            wanted="settings and values that MariaDB supports",
            seen="\n".join(errors) or result.stdout.strip()[-MAX_LOG_CHARS:] or f"exit {result.exit}",
            next="correct mariadb_settings, or the parameter that sets the rejected option",
            code=Code.SETTINGS_REFUSED,
        )


def settings_of(
    params: Params, *, utf8mb4: bool = False, sizes: Sizes | None = None, defer_refusals: bool = False
) -> str:
    """Return the option file that each server includes in its generated configuration.

    Args:
        utf8mb4: Whether to default to utf8mb4, which MariaDB 10.11 does not do by itself.
        sizes: The member's automatic sizes. Explicit settings take precedence.
        defer_refusals: Keep the existing tables of other engines writable on the stock server.

    Raises:
        UsageError: An option file cannot be read, or contains a setting that is not allowed.
    """
    lines = [f"innodb_buffer_pool_size={params.mariadb_buffer_pool}", *binlog_settings(params)]
    custom = shared_settings(params)
    if sizes is not None:  # The operator's settings override the automatic sizes, because they come later in the file.
        if params.mariadb_buffer_pool == Params.model_fields["mariadb_buffer_pool"].default:
            lines[0] = f"innodb_buffer_pool_size={sizes.buffer_pool_mb}M"
        lines += [f"innodb_log_file_size={sizes.redo_log_mb}M", f"wsrep_slave_threads={sizes.applier_threads}"]
    if not params.mariadb_corrections:
        lines += _stock_member_settings(params, defer_refusals=defer_refusals)
    if utf8mb4 and not custom.keys() & {"character_set_server", "collation_server"}:
        lines.append("character_set_server=utf8mb4")
    lines += custom.values()
    return "[mariadbd]\n" + "".join(f"{line}\n" for line in lines)


def allows_only_innodb(params: Params) -> bool:
    """Tell whether the stock server refuses other engines, whose rows Galera does not replicate."""
    return prefers_innodb(params) and not params.mariadb_unreplicated


def _stock_member_settings(params: Params, *, defer_refusals: bool) -> list[str]:
    # Two appliers can deadlock after a schema change.
    lines = ["wsrep_slave_threads=1"]
    if allows_only_innodb(params):
        # enforce_storage_engine refuses CREATE OR REPLACE TABLE only after one member has dropped the old table.
        lines.append("enforce_storage_engine=InnoDB" if defer_refusals else "wsrep_mode=DISALLOW_LOCAL_GTID")
    return lines


def binlog_settings(params: Params) -> list[str]:
    """Return the settings for the members' binary logs, or an empty list if binary logging is off."""
    if not params.mariadb_binlog_days:
        return []
    number = gtid_domain_id(params)
    return [
        "log_bin=binlog",
        "log_slave_updates=ON",
        # With OFF, a reader logs every change with unique_checks = 0. A replica may then load an empty table in bulk,
        # and stops if the same statement also updates one of the new rows.
        "wsrep_slave_uk_checks=ON",
        # Sync the binary log at each commit, because a transaction is durable only once it is in both the redo log and
        # the binary log. With sync_binlog=0, a power cut on all nodes loses commits.
        "sync_binlog=1",
        f"max_binlog_size={_MAX_BINLOG_SIZE}",
        f"binlog_expire_logs_seconds={params.mariadb_binlog_days * _SECONDS_PER_DAY}",
        # Allow purging without a replica. By default, MariaDB 11.4 and later keep logs until a replica has read them.
        "loose_slave_connections_needed_for_purge=0",
        "wsrep_gtid_mode=ON",
        f"wsrep_gtid_domain_id={number}",
        f"server_id={number}",
        *(_STANDBY_SETTINGS if params.standby_of else ()),
    ]
