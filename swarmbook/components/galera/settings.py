"""The servers' settings, from the parameters and the operator's option files."""

from __future__ import annotations

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.galera.exit_log import LAST_WORDS
from swarmbook.components.galera.option_files import own_settings, server
from swarmbook.components.galera.replication_source import gtid_number
from swarmbook.components.galera.sizing import Sizes
from swarmbook.components.galera.sql import VERIFY_SCHEMA
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host

#: What is written at most into one binary log before the next one is begun.
_LOG_SIZE = "64M"
_DAY = 86_400
#: A replica starts where the agent starts it. What belongs to one cluster alone does not come from the other. Logins
#: do: a filter for them holds on the member with the replica alone, since Galera has brought the statement to the
#: others before it is asked (seen).
_STANDBY = (
    "skip_slave_start=ON",
    "relay_log=relay",
    *(f"replicate_wild_ignore_table={each}.%" for each in ("swarmbook", VERIFY_SCHEMA)),
)


def try_settings(host: Host, image: str, params: Params) -> None:
    """Have a server read its settings, before a member is started with them.

    Args:
        host: Where that is tried.
        image: The members'.
        params: The parameters.

    Raises:
        UsageError: It does not know one, or not its value.
    """
    tried = host.run(
        sh(
            "docker run --rm --network none --entrypoint sh @{image} -c @{server} 2>&1 >/dev/null",
            image=image,
            server=server(params, [f"--innodb-buffer-pool-size={params.mariadb_buffer_pool}", "--verbose", "--help"]),
        ),
        check=False,
    )
    wrong = [each for each in tried.stdout.splitlines() if "[ERROR]" in each or "[Warning] option" in each]
    if not tried.ok or wrong:
        raise UsageError(
            "the server rejects these settings; no member was changed",
            where=host.name,
            wanted="settings and values that MariaDB supports",
            seen="\n".join(wrong) or tried.stdout.strip()[-LAST_WORDS:] or f"exit {tried.exit}",
            next="correct mariadb_settings in the parameters",
            code=Code.SETTINGS_REFUSED,
        )


def settings_of(params: Params, *, utf8mb4: bool = False, sizes: Sizes | None = None) -> str:
    """Return the option file that each server reads beside its own.

    Args:
        params: The parameters.
        utf8mb4: Whether to default to utf8mb4, which MariaDB 10.11 does not do by itself.
        sizes: The member's automatic sizes. Explicit settings take precedence.

    Raises:
        UsageError: A file that is named cannot be read, or a setting in it may not be given; names it with its line.
    """
    lines = [f"innodb_buffer_pool_size={params.mariadb_buffer_pool}", *binlog_settings(params)]
    own = own_settings(params)
    if sizes is not None:  # the operator's settings follow, and the server uses the last value
        if params.mariadb_buffer_pool == Params.model_fields["mariadb_buffer_pool"].default:
            lines[0] = f"innodb_buffer_pool_size={sizes.buffer_pool_mb}M"
        lines += [f"innodb_log_file_size={sizes.redo_log_mb}M", f"wsrep_slave_threads={sizes.applier_threads}"]
    if utf8mb4 and not own.keys() & {"character_set_server", "collation_server"}:
        lines.append("character_set_server=utf8mb4")
    lines += own.values()
    return "[mariadbd]\n" + "".join(f"{line}\n" for line in lines)


def binlog_settings(params: Params) -> list[str]:
    """Return the settings by which each member writes a binary log; nothing where none is wanted.

    Args:
        params: The parameters.
    """
    if not params.mariadb_binlog_days:
        return []
    number = gtid_number(params)
    return [
        "log_bin=binlog",
        "log_slave_updates=ON",
        # A transaction is durable when both logs have it: with 0, a power cut of all loses what was committed.
        "sync_binlog=1",
        f"max_binlog_size={_LOG_SIZE}",
        f"binlog_expire_logs_seconds={params.mariadb_binlog_days * _DAY}",
        # Since 11.4 logs are kept until a replica has read them, and there is none.
        "loose_slave_connections_needed_for_purge=0",
        "wsrep_gtid_mode=ON",
        f"wsrep_gtid_domain_id={number}",
        f"server_id={number}",
        *(_STANDBY if params.standby_of else ()),
    ]
