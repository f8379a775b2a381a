"""Group the parameters, for the command line and the manual."""

from swarmbook.params.schema import Params

COMMON_HEADING = "Common settings"
ARGUMENTS_HEADING = "Arguments of commands"
#: The settings that most users need, in reading order.
_COMMON = (
    "cluster",
    "nodes",
    "provider",
    "hosts",
    "ssh_key_file",
    "mariadb_database",
    "mariadb_user",
    "mariadb_settings",
    "endpoint_writer_port",
    "endpoint_reader_port",
    "with_backups",
    "backup_repository",
    "alert_email",
    "alert_smtp",
)
#: The parameters that describe one run of a command, and not the cluster.
ARGUMENTS = (
    "confirm",
    "without",
    "verify_deep",
    "mariadb_convert_tables",
    "roll",
    "replace",
    "rotate",
    "rotate_users",
    "rotate_lost_directory",
    "backup_verify",
    "backup_maintain",
    "backup_required",
    "restore_to",
    "restore_snapshot",
    "restore_from",
    "restore_only",
    "restore_into",
    "restore_cluster",
    "recover_member",
    "recovery_began",
    "set_aside_compare",
    "set_aside_delete",
    "takeover",
    "migrate_dump",
    "migrate_stage",
    "migrate_again",
    "alter_sql",
    "alter_file",
    "alter_database",
    "alter_again",
    "use_seconds",
    "use_connections",
    "use_route",
    "use_keep",
    "drill_fault",
    "drill_seed",
)
#: Maps each topic to the prefixes of its parameters' names. All other parameters belong to "Cluster".
_TOPICS = {
    "General": ("cluster", "nodes", "hosts", "ssh_", "wait_timeout", "with_notebooks", "on_", "runs_store", "confirm"),
    "Cluster": (),
    "Database": ("mariadb_", "galera_", "with_endpoint", "endpoint_", "verify_", "standby_of"),
    "Backup and restore": ("backup_", "archive_", "restore_", "with_backups"),
    "Migrations and schema changes": ("migrate_", "alter_"),
    "Monitoring": ("watch_", "alert_", "with_watch"),
    "Consul": ("consul_",),
    "Overlay network": ("overlay_",),
    "Lab": ("lab_",),
    "Cloud providers": ("sl_", "ec2_"),
}


def topic_of(name: str) -> str:
    """Return a parameter's topic, even if it is listed as a common setting or as an argument."""
    return next((topic for topic, prefixes in _TOPICS.items() if name.startswith(prefixes)), "Cluster")


def parameters_by_heading() -> dict[str, list[str]]:
    """List each parameter once: the common settings, the other settings by topic, and the arguments of commands."""
    others = [name for name in Params.model_fields if name not in (*_COMMON, *ARGUMENTS)]
    by_topic = {topic: [name for name in others if topic_of(name) == topic] for topic in _TOPICS}
    return {COMMON_HEADING: list(_COMMON), **by_topic, ARGUMENTS_HEADING: list(ARGUMENTS)}
