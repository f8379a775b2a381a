"""An engine's daemon.json, command line and storage driver."""

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.host.engine_data import MOUNT_POINT, OLDEST_ENGINE
from swarmbook.components.host.resolver import reachable_from_containers
from swarmbook.model.node import Endpoint, Node
from swarmbook.params import Params
from swarmbook.ssh.commands import sh

FOLDER = "/etc/docker/swarmbook"
SETTINGS = "/etc/docker/daemon.json"
#: The name that an engine reports as its storage driver when it uses the containerd image store.
_CONTAINERD_STORE = "overlayfs"

#: Prints the fact ``under``, the file system details that :func:`refuse_unsupported_driver` needs.
DRIVER_FACTS = sh(
    """at=@{at}; [ -d $at ] || at=${at%/*}
type=$(findmnt -n -o FSTYPE --target $at | tail -n 1)
{ echo "$type"
if [ "$type" = xfs ] && command -v xfs_info >/dev/null; then xfs_info $at 2>/dev/null | grep -o 'ftype=0'; fi; } | as under""",
    at=MOUNT_POINT,
)


def refuse_unsupported_driver(host: str, driver: str, under: Sequence[str]) -> None:
    """Refuse a storage driver that the data directory's file system does not support.

    ``under`` is the fact from :data:`DRIVER_FACTS`. Nothing is checked if it is empty.
    """
    if not under:
        return
    filesystem = under[0]
    if driver == "devicemapper":
        expected = "overlay2 or btrfs"
        supported = False
        actual = f"devicemapper, which Docker {OLDEST_ENGINE} removed"
    elif driver == "btrfs":
        expected = "btrfs"
        supported = filesystem == "btrfs"
        actual = filesystem
    else:
        expected = "ext4, btrfs, or xfs created with ftype=1"
        supported = filesystem in ("ext4", "btrfs", "xfs") and "ftype=0" not in under
        actual = " ".join(under)
    if not supported:
        raise WorldError(
            f"the storage driver {driver} cannot be used on {host}",
            where=f"{host}: {MOUNT_POINT}",
            wanted=expected,
            seen=actual,
            next="to format the disk: swarmbook run PARAMS --only 02; or choose a storage_driver that matches storage_layout",
        )


def driver_for(requested: str, running: str, settings: str) -> str:
    """Choose the storage driver. An engine that uses the containerd image store keeps it.

    Switching stores would hide the engine's images and containers.

    Args:
        requested: The parameter ``storage_driver``.
        running: The driver of the running engine; empty if the engine is stopped.
        settings: Text of its daemon.json.
    """
    enabled = re.search(r'"containerd-snapshotter"\s*:\s*true', settings)
    return _CONTAINERD_STORE if enabled or running == _CONTAINERD_STORE else requested


def settings_for(params: Params, node: Node, nameservers: tuple[str, ...], driver: str = "") -> dict[str, Any]:
    """Build swarmbook's part of a node's daemon.json.

    Args:
        nameservers: The node's own name servers. Loopback addresses are dropped, because containers cannot reach them.
        driver: The result of :func:`driver_for`; by default the parameter ``storage_driver``.
    """
    upstream = [a for a in (params.dns_primary, params.dns_secondary) if a] or reachable_from_containers(nameservers)
    settings: dict[str, Any] = {
        "storage-driver": driver or params.storage_driver,
        "dns": list(dict.fromkeys([node.private_address, *upstream])),
        "log-driver": "json-file",
        "log-opts": {"max-size": params.log_max_size, "max-file": str(params.log_max_files)},
        "labels": [f"dc={params.datacenter}", f"instance_type={params.instance_type}"],
        "tlsverify": True,
        "tlscacert": f"{FOLDER}/ca.pem",
        "tlscert": f"{FOLDER}/cert.pem",
        "tlskey": f"{FOLDER}/key.pem",
    }
    if params.dns_search_domain:
        settings["dns-search"] = [params.dns_search_domain]
    return settings


#: Engine settings that are incompatible with swarm mode or with swarmbook's services, each with the reason.
_INCOMPATIBLE_SETTINGS = {
    "live-restore": "it is incompatible with swarm mode",
    "cluster-store": "it belongs to the standalone swarm before Docker 1.12, and is incompatible with swarm mode",
    "cluster-advertise": "it belongs to the standalone swarm before Docker 1.12, and is incompatible with swarm mode",
    "userns-remap": "it prevents containers from using the host network, which Consul requires",
}


def _refuse_incompatible(host: str, settings: Mapping[str, Any], ours: Iterable[str], options: Collection[str]) -> None:
    """Refuse settings and command-line options that would keep an engine from starting or joining a swarm."""
    for key, reason in _INCOMPATIBLE_SETTINGS.items():
        if settings.get(key) or key in options:
            where = SETTINGS if settings.get(key) else "the dockerd command line (systemctl cat docker)"
            raise WorldError(
                f"Docker on {host} is configured with {key}, which swarmbook does not support; Docker was not changed",
                where=f"{host}: {where}",
                wanted=f"no {key}: {reason}",
                seen=f"{key}: {json.dumps(settings[key]) if settings.get(key) else 'given'}",
                next=f"log in: swarmbook ssh {host}; remove the setting if nothing else needs it, then: systemctl restart docker",
                code=Code.ENGINE_SETTINGS_RULE_OUT,
            )
    if duplicates := sorted({*ours} & {*options} - {"hosts"}):
        raise WorldError(
            f"the dockerd command line on {host} has options that swarmbook sets in daemon.json, "
            "and Docker does not start with both; Docker was not changed",
            where=f"{host}: systemctl cat docker, /etc/default/docker, /etc/sysconfig/docker",
            wanted=f"none of {', '.join(sorted(ours))} on the command line",
            seen=" ".join(f"--{key}" for key in duplicates),
            next=(
                f"log in: swarmbook ssh {host}; "
                "remove these options from the command line, then: systemctl daemon-reload && systemctl restart docker"
            ),
            code=Code.ENGINE_SETTINGS_RULE_OUT,
        )


def merge_settings(host: str, existing: str, ours: Mapping[str, Any], started_with: Collection[str] = ()) -> str:
    """Merge swarmbook's settings into a daemon.json, and keep all other settings.

    Args:
        existing: The file's text, which may be empty.
        ours: swarmbook's settings.
        started_with: The engine's command-line options, by their names in daemon.json.

    Raises:
        WorldError: The file is invalid, or the engine has an incompatible setting.
    """
    try:
        settings = json.loads(existing) if existing.strip() else {}
        if not isinstance(settings, dict):
            raise ValueError("not an object")
        options = settings.get("log-opts") or {}
        labels = settings.get("labels") or []
        if (
            not isinstance(options, dict)
            or not isinstance(labels, list)
            or not all(isinstance(label, str) for label in labels)
        ):
            raise ValueError("log-opts is not an object, or labels is not a list of strings")
    except ValueError as error:
        raise WorldError(
            "Docker's configuration file is invalid; it was not changed",
            where=f"{host}: {SETTINGS}",
            wanted="a JSON object",
            seen=str(error),
            next=f"log in and correct the file: swarmbook ssh {host}",
            code=Code.ENGINE_SETTINGS_NOT_READ,
        ) from None
    _refuse_incompatible(host, settings, ours, started_with)
    if settings.get("hosts"):  # dockerd refuses to start if daemon.json sets `hosts` and the unit also passes -H.
        raise WorldError(
            "Docker's configuration file sets hosts, which conflicts with the API address that swarmbook configures",
            where=f"{host}: {SETTINGS}",
            wanted="no hosts key, because the systemd unit sets the listen addresses",
            seen=f"hosts: {json.dumps(settings['hosts'])}",
            next=f"log in and remove the hosts key: swarmbook ssh {host}",
        )
    # Leftover devicemapper options would keep the engine from starting.
    kept = [option for option in settings.get("storage-opts") or [] if not str(option).startswith("dm.")]
    if "storage-opts" in settings:
        settings = {
            **{key: value for key, value in settings.items() if key != "storage-opts"},
            **({"storage-opts": kept} if kept else {}),
        }
    merged = {**settings, **ours}
    # Record the containerd image store in daemon.json, so that a later run can detect it while the engine is stopped.
    if ours.get("storage-driver") == _CONTAINERD_STORE:
        merged["features"] = {**(settings.get("features") or {}), "containerd-snapshotter": True}
    merged["log-opts"] = (
        {**options, **ours["log-opts"]} if settings.get("log-driver") == ours["log-driver"] else ours["log-opts"]
    )
    keys = {label.partition("=")[0] for label in ours["labels"]}
    merged["labels"] = [label for label in labels if label.partition("=")[0] not in keys] + list(ours["labels"])
    return json.dumps(merged, indent=2, sort_keys=True) + "\n"


def drop_in_for(start_line: str, api: Endpoint) -> str:
    """Render the drop-in that adds the API's address to ``ExecStart``, which systemd requires to be cleared first."""
    return f"[Service]\nExecStart=\nExecStart={start_line} -H tcp://{api}\n"
