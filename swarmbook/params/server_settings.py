"""Settings of one's own for the servers: which may be given, and which would break the cluster or are given elsewhere."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

__all__ = ["as_entries", "normal", "refusals"]

#: The settings that swarmbook manages, as regular expressions for their whole names, each with the reason.
_MANAGED = (
    (r"wsrep_(on|provider(_.*)?|cluster_(name|address)|node_.*|sst_(method|auth|donor|receive_address)|new_cluster|recover|start_position"
     r"|data_home_dir|allowlist|notify_cmd)",
     "swarmbook sets it to connect the member to its cluster"),
    (r"wsrep_(ignore_apply_errors|osu_method|forced_binlog_format|slave_fk_checks|slave_run_triggers|restart_slave)|binlog_format"
     r"|innodb_autoinc_lock_mode|default_storage_engine",
     "another value can leave the members with different data"),
    (r"innodb_flush_log_at_trx_commit|innodb_doublewrite|sync_frm", "another value can lose commits in a crash"),
    (r"datadir|tmpdir|socket|port|bind_address|pid_file|user|basedir|plugin_dir|lc_messages_dir|character_sets_dir|chroot|log_error|init_file"
     r"|innodb_(data_home_dir|log_group_home_dir|undo_directory|temp_data_file_path|data_file_path)|relay_log(_index|_info_file)?",
     "the container determines the server's files, addresses and user"),
    (r"ssl(_ca|_capath|_cert|_key)?|tls_version|require_secure_transport|plugin_load|skip_(grant_tables|networking|name_resolve)|local_infile",
     "swarmbook sets it to control access to the database"),
    (r"read_only|super_read_only|innodb_force_recovery|innodb_read_only|skip_slave_start|bootstrap|initialize|transaction_read_only|autocommit"
     r"|wsrep_(desync|reject_queries|dirty_reads)",
     "swarmbook controls when a member serves clients and accepts writes"),
    (r"innodb_buffer_pool_size", "use the parameter mariadb_buffer_pool"),
    (r"log_bin(_index|_compress)?|log_slave_updates|sync_binlog|max_binlog_(size|total_size)|expire_logs_days|encrypt_binlog|server_id"
     r"|binlog_(do_db|ignore_db|checksum|space_limit|expire_logs_seconds)|slave_connections_needed_for_purge"
     r"|gtid_(domain_id|strict_mode|ignore_duplicates|pos_auto_engines)|wsrep_gtid_(mode|domain_id)",
     "the archive and standbys depend on it; use the parameter mariadb_binlog_days"),
    (r"include|includedir", "an option file cannot include other files"),
)  # fmt: skip


def normal(name: str) -> str:
    """Return a setting's name as the server knows it.

    Example:
        >>> normal("Max-Connections"), normal("loose_skip-name-resolve")
        ('max_connections', 'skip_name_resolve')

    Args:
        name: As it is written: with hyphens or underscores, and perhaps a prefix by which the server forgives what it does not know.
    """
    plain = name.strip().lower().replace("-", "_")
    return re.sub(r"^(loose|maximum|enable|disable)_", "", plain)


def refusals(names: Iterable[str]) -> list[str]:
    """Say of each setting that may not be given why not; also of one that is given twice.

    Args:
        names: As they are written.
    """
    found, seen = [], set[str]()
    for name in names:
        plain = normal(name)
        bare = plain.removeprefix("skip_")
        why = next(
            (why for pattern, why in _MANAGED if re.fullmatch(pattern, plain) or re.fullmatch(pattern, bare)), ""
        )
        if plain in seen:
            why = "it is given twice"
        seen.add(plain)
        if why:
            found.append(f"{name}: {why}")
    return found


def as_entries(given: Any) -> Any:
    """Return settings as a list of ``NAME=VALUE``, where a file has a mapping of them, or one file's name alone.

    Example:
        >>> as_entries({"max_connections": 500, "log_warnings": 2, "event_scheduler": True})
        ['max_connections=500', 'log_warnings=2', 'event_scheduler=ON']
        >>> as_entries("file:my.cnf")
        ['file:my.cnf']

    Args:
        given: As it was read; what is neither comes back as it is.
    """
    words = {True: "ON", False: "OFF"}
    if isinstance(given, Mapping):
        return [f"{name}={words[value] if isinstance(value, bool) else value}" for name, value in given.items()]
    return [given] if isinstance(given, str) else given
