"""Decide which MariaDB settings the operator may set."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from swarmbook.base.sql_text import account_passwords

_ON_PATTERN = "|on|true|1"
#: Managed settings that the operator may still set, but only to certain values. Each entry has a regular expression for
#: the allowed values, and a description of those values.
_ACCEPTED_VALUES = {
    "wsrep_on": (_ON_PATTERN, "ON"),
    "binlog_format": ("row", "ROW"),
    "default_storage_engine": ("innodb", "InnoDB"),
    "innodb_autoinc_lock_mode": ("2", "2"),
    "innodb_flush_log_at_trx_commit": ("1", "1"),
    "innodb_doublewrite": (_ON_PATTERN, "ON"),
    "sync_binlog": ("1", "1"),
    "log_slave_updates": (_ON_PATTERN, "ON"),
    "wsrep_slave_uk_checks": (_ON_PATTERN, "ON"),
    "log_bin_trust_function_creators": (_ON_PATTERN, "ON"),
    "skip_name_resolve": (_ON_PATTERN, "ON"),
    "require_secure_transport": (_ON_PATTERN, "ON"),
    "autocommit": (_ON_PATTERN, "ON"),
    "tls_version": (r"(tlsv1\.2, ?)?tlsv1\.3", "TLSv1.3 or TLSv1.2,TLSv1.3"),
    "wsrep_osu_method": ("toi", "TOI"),  # codespell:ignore
    "wsrep_sst_method": ("mariabackup", "mariabackup"),
    "wsrep_provider_options": (
        r"(\s*(evs\.\w+|gcs\.(?!sync_donor)\w+|cert\.\w+|gcache\.(size|page_size|keep_pages_size)|gmcast\.(segment|peer_timeout|time_wait)"
        r"|repl\.(causal_read_timeout|max_ws_size))\s*=[\w. ]+(;|$))*",
        "tuning options, such as evs.*, gcs.*, cert.* and gcache.size",
    ),
}
#: The settings that swarmbook manages. Each entry has a regular expression for the whole name, and the reason why the
#: operator may not set it.
_MANAGED_SETTINGS = (
    (
        r"wsrep_(on|provider(_.*)?|cluster_(name|address)|node_.*|sst_(method|auth|donor|receive_address)|new_cluster|recover|start_position"
        r"|data_home_dir|allowlist)",
        "swarmbook sets it to connect the member to its cluster",
    ),
    (
        r"wsrep_(ignore_apply_errors|osu_method|forced_binlog_format|slave_fk_checks|slave_run_triggers|restart_slave)|binlog_format"
        r"|innodb_autoinc_lock_mode|default_storage_engine",
        "another value can leave the members with different data",
    ),
    (r"innodb_flush_log_at_trx_commit|innodb_doublewrite|sync_frm", "another value can lose commits in a crash"),
    (
        r"datadir|tmpdir|socket|port|bind_address|pid_file|user|basedir|plugin_dir|lc_messages_dir|character_sets_dir|chroot|log_error|init_file"
        r"|innodb_(data_home_dir|log_group_home_dir|undo_directory|temp_data_file_path|data_file_path)|relay_log(_index|_info_file)?",
        "the container determines the server's files, addresses and user",
    ),
    (
        r"ssl(_ca|_capath|_cert|_key)?|tls_version|require_secure_transport|plugin_load|skip_(grant_tables|networking|name_resolve)",
        "swarmbook sets it to control access to the database",
    ),
    (
        r"read_only|super_read_only|innodb_force_recovery|innodb_read_only|skip_slave_start|bootstrap|initialize|transaction_read_only|autocommit"
        r"|wsrep_(desync|reject_queries|dirty_reads)",
        "swarmbook controls when a member serves clients and accepts writes",
    ),
    (r"log_bin_trust_function_creators", "without it, creating a trigger or function evicts the writer"),
    (
        r"log_bin(_index|_compress)?|log_slave_updates|sync_binlog|max_binlog_total_size|expire_logs_days|encrypt_binlog|server_id"
        r"|binlog_(alter_two_phase|do_db|ignore_db|checksum|space_limit|expire_logs_seconds)|slave_connections_needed_for_purge"
        r"|gtid_(domain_id|strict_mode|ignore_duplicates|pos_auto_engines)|wsrep_gtid_(mode|domain_id)|wsrep_slave_uk_checks",
        "the archive and standbys depend on it; use the parameter mariadb_binlog_days or mariadb_binlog_max_mb",
    ),
)
#: The options that take a secret. The server also accepts an unambiguous beginning of a name, such as ``report_pass``.
_SECRET_OPTION = re.compile(r"_(pass(w|wo|wor|word|wd|phrase)?|secret|token|filekey|(secret|access|api)_key)$")
#: A switch, or the place from which the server reads a secret.
_NOT_A_SECRET = re.compile(r"|on|off|true|false|0|1|force(_plus_permanent)?|(file|env):.*", re.IGNORECASE)
_URL_PASSWORD = re.compile(r"://[^\s/:@]*:[^\s/]+@")


def canonical_name(name: str) -> str:
    """Return a setting's canonical name, with underscores and without an option prefix such as ``loose``.

    Example:
        >>> canonical_name("Max-Connections"), canonical_name("loose_skip-name-resolve")
        ('max_connections', 'skip_name_resolve')
    """
    plain = name.strip().lower().replace("-", "_")
    return re.sub(r"^(loose|maximum|enable|disable)_", "", plain)


def refused_settings(names: Iterable[str]) -> list[str]:
    """Explain each forbidden or duplicate setting among entries of the form ``NAME`` or ``NAME=VALUE``."""
    problems = []
    seen = set[str]()
    for entry in names:
        name, _, value = (part.strip() for part in entry.partition("="))
        plain = canonical_name(name)
        bare = plain.removeprefix("skip_")
        reason = next(
            (
                reason
                for pattern, reason in _MANAGED_SETTINGS
                if re.fullmatch(pattern, plain) or re.fullmatch(pattern, bare)
            ),
            "",
        )
        if plain in _ACCEPTED_VALUES and not name.lower().removeprefix("loose").lstrip("-_").startswith("disable"):
            pattern, accepted = _ACCEPTED_VALUES[plain]
            reason = (
                "" if re.fullmatch(pattern, value.strip("\"'").lower()) else f"{reason}; it accepts only {accepted}"
            )
        if _holds_secret(plain, value.strip("\"'")):
            reason = "its value is a secret, which run records and command lines would show"
        if plain in seen:
            reason = "it is given twice"
        seen.add(plain)
        if reason:
            problems.append(f"{name}: {reason}")
    return problems


def _holds_secret(name: str, value: str) -> bool:
    if _URL_PASSWORD.search(value) or account_passwords(value):
        return True
    return bool(_SECRET_OPTION.search(name)) and not _NOT_A_SECRET.fullmatch(value)


def to_setting_entries(given: Any) -> Any:
    """Convert a mapping of settings, or a single entry, to a list of entries. Other values are returned unchanged.

    Example:
        >>> to_setting_entries({"max_connections": 500, "log_warnings": 2, "event_scheduler": True})
        ['max_connections=500', 'log_warnings=2', 'event_scheduler=ON']
        >>> to_setting_entries("file:my.cnf")
        ['file:my.cnf']
    """
    literals = {True: "ON", False: "OFF", None: ""}
    if isinstance(given, Mapping):
        return [
            f"{name}={literals[value] if isinstance(value, bool | None) else value}" for name, value in given.items()
        ]
    return [given] if isinstance(given, str) else given
