"""Generate the stack of the backup schedulers: one service beside each member."""

import json
import re
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import PurePosixPath
from typing import Any

from swarmbook.agent.paths import BACKUPS_FOLDER, ROOT
from swarmbook.components.backup.node_storage import NODE_REPOSITORY
from swarmbook.components.backup.pipes import MYSQL_UID
from swarmbook.components.backup.scheduler import METRICS, STATUS, Schedule
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.option_files import shared_settings
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import labelled_placement
from swarmbook.params import Params
from swarmbook.state.ca_files import read_ca_file

#: The server settings that are needed to open the tables and to replay changes, and that mariadb-backup does not record.
_DATADIR_SETTINGS = re.compile(
    r"plugin_(load_add|maturity)|lower_case_table_names|aria_block_size|ft_.*_word_len"
    r"|innodb_(strict_mode|default_row_format)|default_time_zone|old_mode|character_set_.*|collation_server"
    r"|div_precision_increment|default_week_format|automatic_sp_privileges"
)


def backup_stack(params: Params) -> str:
    """Return the name of the schedulers' stack. Its underscore prevents a clash with any database's stack name."""
    return f"{params.mariadb_cluster_name}_backup"


def metrics_folder(params: Params) -> str:
    """Return the folder on each node in which its scheduler publishes metrics."""
    return f"/etc/swarmbook/metrics-{backup_stack(params)}"


def repository_folder(params: Params) -> str:
    """Return the folder of a node's own repository. It is beside the data directory, which a restore replaces."""
    return f"{data_folder(params)}/{BACKUPS_FOLDER}"


def scheduled_nodes(params: Params) -> list[str]:
    """List the nodes that run a scheduler."""
    return params.members() if params.schedules_backups() else []


def node_repository(params: Params) -> str:
    """Return the address at which the schedulers reach their repository."""
    if not params.schedules_to_repository():
        return NODE_REPOSITORY
    return params.backup_node_repository or params.backup_repository


def stack_document(params: Params, image: str, secrets: Mapping[str, Mapping[str, str]]) -> dict[str, Any]:
    """Build the stack file. ``secrets`` maps each member's node to its Swarm secret names, by file name."""
    name = backup_stack(params)
    services = {}
    # Applications tend to use the first members, so the last member is the first choice for backups.
    ranks = [f"{name}_{node}" for node in reversed(params.members())]
    settings = [line for key, line in shared_settings(params).items() if _DATADIR_SETTINGS.fullmatch(key)]
    own_repository = {"type": "bind", "source": repository_folder(params), "target": NODE_REPOSITORY}
    for node in scheduled_nodes(params):
        schedule = Schedule(
            cluster=params.cluster,
            database=params.mariadb_cluster_name,
            node=node,
            repository=node_repository(params),
            service=f"{name}_{node}",
            services=ranks,
            backup_s=params.backup_hours * 3600,
            archive_s=params.archive_seconds,
            archive_days=params.archive_days,
            timeout_s=params.backup_timeout,
            wait_s=params.wait_timeout,
            ca=read_ca_file(params, "backup_ca_file") if params.schedules_to_repository() else "",
            tests=params.backup_test_restores,
            has_readers=params.with_endpoint and len(ranks) + len(params.without) > 1,
            settings=settings,
            series=params.mariadb_version,
            binlog_max_mb=params.mariadb_binlog_max_mb if params.mariadb_binlog_days else 0,
        )
        service = {
            "image": image,
            "init": True,
            "entrypoint": ["python3", "-B", "-u", "-m", "swarmbook.components.backup.scheduler"],
            "user": "mysql",
            "healthcheck": {"disable": True},
            "environment": {
                "SCHEDULE": json.dumps(asdict(schedule)),
                "PYTHONPATH": "/usr/local/lib/swarmbook",
                "TMPDIR": "/var/cache/backup/tmp",
            },
            "networks": ["overlay"],
            "read_only": True,
            "cap_drop": ["ALL"],
            "secrets": [
                {"source": source, "target": target, "uid": MYSQL_UID, "mode": 0o400}
                for target, source in secrets[node].items()
            ],
            "volumes": [
                {"type": "bind", "source": data_folder(params), "target": str(ROOT), "read_only": True},
                {"type": "bind", "source": metrics_folder(params), "target": METRICS},
                {"type": "volume", "source": "data", "target": "/var/cache/backup"},
                {"type": "tmpfs", "target": str(PurePosixPath(STATUS).parent), "tmpfs": {"size": 1 << 20}},
                *([] if params.schedules_to_repository() else [own_repository]),
            ],
            "deploy": {
                "endpoint_mode": "dnsrr",
                "placement": {"constraints": [f"node.labels.name == {node}", *labelled_placement(name)["constraints"]]},
                "restart_policy": {"condition": "any", "delay": "5s"},
                "update_config": {"order": "stop-first", "failure_action": "continue", "monitor": "1s"},
            },
        }
        services[node] = stack.with_spec_labels(params.cluster, service)
    return {
        "version": "3.12",
        "services": services,
        "networks": {"overlay": {"external": True, "name": params.overlay_network}},
        "secrets": {each: {"external": True} for own in secrets.values() for each in own.values()},
        "volumes": {"data": {"name": f"{name}_data", "labels": {stack.CLUSTER_LABEL: params.cluster}}},
    }
