"""Probe nodes and managers for the swarm's state."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from swarmbook.base.text import align_columns, natural_sort_key
from swarmbook.components.host.ownership import SWARM_OWNERSHIP
from swarmbook.docker.types import SwarmNode
from swarmbook.model.command import Excerpt
from swarmbook.model.health import SwarmState
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, network, node_id, word

NOT_INSTALLED = "not installed"


@dataclass(frozen=True)
class LocalSwarmState:
    """A node's own view of its swarm membership.

    Args:
        id: Its node ID; empty if it is not in a swarm.
        swarm: The swarm's ID; empty if the node does not know it.
        autolock: Whether the node reports that autolock is on.
        heartbeat_s: The swarm's heartbeat period in seconds; 0 if the node does not know it.
        error: The swarm error that its engine reports.
        routes: The networks of its interfaces.
        responds: Whether its engine responded.
        engine_state: The state of an unresponsive engine: ``stopped``, ``not installed``, or its systemd state.
        foreign: Whether its swarm is one that swarmbook did not create.
        unrecorded: Whether its swarm is the cluster's, but the node has no record of it.
        certificate_days: The validity of new swarm node certificates; 0 if the node does not know it.
    """

    state: SwarmState = SwarmState.INACTIVE
    id: str = ""
    manager: bool = False
    swarm: str = ""
    autolock: bool = False
    heartbeat_s: float = 0
    error: str = ""
    routes: tuple[str, ...] = ()
    responds: bool = True
    engine_state: str = ""
    foreign: bool = False
    unrecorded: bool = False
    certificate_days: float = 0


def _describe_unit(unit: Sequence[str]) -> str:
    known = dict(entry.split("=", 1) for entry in unit if "=" in entry)
    if known.get("LoadState") == "not-found":
        return NOT_INSTALLED
    state = word(known.get("ActiveState", "unknown"))
    return {"inactive": "stopped", "active": "running, but unresponsive"}.get(state, state)


def _parse_local(facts: Facts) -> LocalSwarmState:
    text = "".join(facts["swarm"])
    if not text.startswith("{"):
        return LocalSwarmState(
            SwarmState.NONE, error=line(text), responds=False, engine_state=_describe_unit(facts["unit"])
        )
    swarm: dict[str, Any] = json.loads(text)
    node = str(swarm.get("NodeID") or "")
    known = swarm.get("Cluster") or {}
    cluster = str(known.get("ID") or "")
    spec = known.get("Spec") or {}
    return LocalSwarmState(
        state=SwarmState.read(str(swarm["LocalNodeState"] or "inactive")),
        id=node_id(node) if node else "",
        manager=swarm.get("ControlAvailable") is True,
        swarm=node_id(cluster) if cluster else "",
        autolock=(spec.get("EncryptionConfig") or {}).get("AutoLockManagers") is True,
        heartbeat_s=int((spec.get("Dispatcher") or {}).get("HeartbeatPeriod") or 0) / 1e9,
        error=line(str(swarm.get("Error") or "")),
        routes=tuple(network(route) for route in facts["routes"] if "/" in route),
        foreign="foreign" in facts.get("ownership", ()),
        unrecorded="unrecorded" in facts.get("ownership", ()),
        certificate_days=int((spec.get("CAConfig") or {}).get("NodeCertExpiry") or 0) / 86400e9,
    )


#: A node's own view of its swarm membership.
LOCAL_SWARM_STATE: Probe[LocalSwarmState] = Probe(
    sh(
        "docker info --format '{{json .Swarm}}' 2>&1 | as swarm; "
        "systemctl show -p LoadState -p ActiveState docker.service 2>/dev/null | as unit; "
        "@!{ownership}; "
        "ip -4 -o route show proto kernel | cut -d' ' -f1 | as routes",
        ownership=SWARM_OWNERSHIP,
    ),
    _parse_local,
)


def _parse_nodes(facts: Facts) -> tuple[SwarmNode, ...] | str:
    text = "".join(facts["nodes"])
    if not text.startswith("["):
        return line(text)
    return tuple(SwarmNode.from_json(entry) for entry in json.loads(text))


def _show_nodes(lines: Sequence[str]) -> list[Excerpt]:
    nodes = _parse_nodes({"nodes": lines})
    if isinstance(nodes, str):
        return [Excerpt("docker node ls", nodes, is_equivalent=True)]
    rows = [("HOSTNAME", "STATUS", "AVAILABILITY", "MANAGER STATUS")]
    for node in sorted(nodes, key=lambda node: natural_sort_key(node.hostname)):
        rows.append((node.hostname, node.state.title(), node.availability.title(), node.manager.title()))
    return [Excerpt("docker node ls", align_columns(rows), is_equivalent=True, is_emphasized=True)]


#: Run on a manager. Returns the swarm's nodes, or the engine's error message if it cannot list them.
SWARM_NODES: Probe[tuple[SwarmNode, ...] | str] = Probe(
    sh("docker node inspect $(docker node ls -q) 2>&1 | as nodes"), _parse_nodes, shown={"nodes": _show_nodes}
)
