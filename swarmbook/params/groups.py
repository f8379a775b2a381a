"""Group the parameters by topic, for the command line and the manual."""

from swarmbook.params.schema import Params

#: Maps each topic to the prefixes of its parameters' names. All other parameters belong to "Cluster".
_TOPICS = {
    "General": ("cluster", "nodes", "hosts", "ssh_", "wait_timeout", "with_notebooks", "on_", "runs_store", "confirm"),
    "Cluster": (),
    "Database": ("mariadb_", "galera_"),
    "Backup and restore": ("backup_", "archive_", "restore_", "with_backups"),
    "Monitoring": ("watch_", "alert_", "with_watch"),
    "Consul": ("consul_",),
    "Overlay network": ("overlay_",),
    "Lab": ("lab_",),
    "Cloud providers": ("sl_", "ec2_"),
}


def parameters_by_topic() -> dict[str, list[str]]:
    """Return the names of the parameters under their headings, in reading order."""
    groups: dict[str, list[str]] = {topic: [] for topic in _TOPICS}
    for name in Params.model_fields:
        groups[next((topic for topic, prefixes in _TOPICS.items() if name.startswith(prefixes)), "Cluster")].append(
            name
        )
    return groups
