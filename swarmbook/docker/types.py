"""Types for the responses of the Docker Engine API."""

import hashlib
import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from swarmbook.base.sanitize import sanitize_text
from swarmbook.model.health import Role, SwarmState
from swarmbook.ssh.probe import address, container_id, line, name, node_id, number, word

_TOKEN = re.compile(r"SWMTKN-1-[0-9a-z]{40,60}-[0-9a-z]{20,30}")
#: Limits on the number and length of labels, because an image can set arbitrary labels. swarmbook's own labels are far
#: below these limits.
_MAX_LABELS = 1000
_MAX_LABEL_LENGTH = 16 << 10


def labels(data: Mapping[str, Any] | None) -> dict[str, str]:
    """Parse labels, which are untrusted: an image, or anyone who can change a node, controls them.

    Raises:
        ValueError: There are too many labels, or one is too long.
    """
    parsed = {sanitize_text(str(key)): sanitize_text(str(value)) for key, value in (data or {}).items()}
    if len(parsed) > _MAX_LABELS or any(len(text) > _MAX_LABEL_LENGTH for pair in parsed.items() for text in pair):
        raise ValueError(f"too many labels ({len(parsed)}), or a label longer than {_MAX_LABEL_LENGTH} characters")
    return parsed


def object_names(data: Iterable[Mapping[str, Any]]) -> frozenset[str]:
    """Read the names of a swarm's secrets or configs."""
    return frozenset(name(str(entry["Spec"]["Name"])) for entry in data)


def event_error(event: Mapping[str, Any]) -> str:
    """Return the error in an event of a pull, build or load; empty if it reports none.

    Docker has deprecated the field ``error`` in favour of ``errorDetail``.
    """
    detail = event.get("errorDetail") or {}
    return str(detail.get("message") or event.get("error") or detail or "")


def docker_architecture(machine: str) -> str:
    """Translate what ``uname -m`` prints into Docker's name for the architecture."""
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(machine, machine)


@dataclass(frozen=True)
class Info:
    """The result of ``docker info``.

    Args:
        cgroup_version: ``1`` or ``2``; empty if the engine is too old to report it.
        storage_driver: ``overlay2``, ``btrfs`` and so on.
        node_id: The engine's ID in the swarm; empty outside a swarm.
        id: The engine's own ID, which lasts as long as its data.
        labels: The engine's labels, as ``KEY=VALUE``.
        architecture: The host's architecture, by Docker's name.
        kernel: The host's kernel release.
        system: ``linux`` or ``windows``.
        security: The names of its security options, such as ``rootless``.
    """

    version: str
    cgroup_version: str
    storage_driver: str
    swarm: SwarmState
    node_id: str
    manager: bool
    id: str = ""
    labels: tuple[str, ...] = ()
    architecture: str = ""
    kernel: str = ""
    system: str = ""
    security: tuple[str, ...] = ()
    host_name: str = ""

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Info:
        """Parse the output of ``docker info``."""
        swarm = data.get("Swarm") or {}
        id = str(swarm.get("NodeID") or "")
        return cls(
            version=word(str(data.get("ServerVersion") or "")),
            cgroup_version=word(str(data.get("CgroupVersion") or "")),
            storage_driver=word(str(data.get("Driver") or "")),
            swarm=SwarmState.read(str(swarm.get("LocalNodeState") or "inactive")),
            node_id=node_id(id) if id else "",
            manager=swarm.get("ControlAvailable") is True,
            id=word(str(data.get("ID") or "")),
            labels=tuple(line(str(label)) for label in data.get("Labels") or ()),
            architecture=docker_architecture(line(str(data.get("Architecture") or ""))),
            kernel=line(str(data.get("KernelVersion") or "")),
            host_name=line(str(data.get("Name") or "")),
            system=line(str(data.get("OSType") or "")),
            security=tuple(
                line(str(option)).removeprefix("name=").partition(",")[0]
                for option in data.get("SecurityOptions") or ()
            ),
        )


@dataclass(frozen=True)
class SwarmNode:
    """A node as its swarm lists it.

    Args:
        state: ``ready``, ``down``, ``unknown`` or ``disconnected``.
        availability: ``active``, ``pause`` or ``drain``.
        manager: ``leader``, ``reachable`` or ``unreachable``; empty for a worker.
        engine: The engine's version.
        labels: The labels set with ``docker node update --label-add``.
    """

    id: str
    hostname: str
    role: Role
    state: str
    availability: str
    manager: str
    engine: str
    labels: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def from_json(cls, entry: Mapping[str, Any]) -> SwarmNode:
        """Parse a node from ``docker node inspect`` or the engine's API."""
        status = entry.get("ManagerStatus") or {}
        spec = entry["Spec"]
        description = entry.get("Description") or {}  # a joining node has no description yet
        hostname = str(description.get("Hostname") or "")
        return cls(
            id=node_id(entry["ID"]),
            hostname=name(hostname) if hostname else "",
            role=Role(spec["Role"]),
            state=word(str((entry.get("Status") or {}).get("State") or "unknown")),
            availability=word(str(spec.get("Availability") or "")),
            manager="leader" if status.get("Leader") else word(str(status.get("Reachability") or "")),
            engine=word(str((description.get("Engine") or {}).get("EngineVersion") or "")),
            labels=labels(spec.get("Labels")),
        )

    @property
    def name(self) -> str:
        """The node's configured name, read from a label that phase 03 sets. Defaults to the host name."""
        return self.labels.get("name") or self.hostname


def _template_hash(template: Mapping[str, Any] | None) -> str:
    """Hash the settings of a service's ``TaskTemplate`` or a task's ``Spec`` whose change replaces a container.

    The engine converts both with one function, and then adds ``Runtime`` to the service's template only. A task keeps
    its old ``Placement`` if its node meets the new one. Listing services inserts no defaults, unlike inspecting one.
    """
    compared = {key: value for key, value in (template or {}).items() if key not in ("Runtime", "Placement")}
    return hashlib.sha256(json.dumps(compared, sort_keys=True).encode()).hexdigest()


@dataclass(frozen=True)
class Service:
    """A swarm service.

    Args:
        name: The full name, with the stack prefix.
        labels: The service's labels, not those of its containers.
        update: The state of its last update, such as ``completed``, ``updating`` or ``paused``; empty if it was never
            updated or the update has not begun.
        replaces_containers: Whether its last update replaces containers. Docker reports no update state for other
            updates, such as a change of labels.
        stopped: Whether it is scaled to zero replicas.
        template: The hash of the settings that its tasks should have.
    """

    id: str
    name: str
    labels: Mapping[str, str]
    update: str
    replaces_containers: bool = False
    stopped: bool = False
    template: str = field(default="", compare=False)

    @classmethod
    def from_json(cls, entry: Mapping[str, Any]) -> Service:
        """Parse a service from the engine's API."""
        spec = entry["Spec"]
        before = entry.get("PreviousSpec") or {}
        return cls(
            id=node_id(str(entry["ID"])),
            name=name(str(spec["Name"])),
            labels=labels(spec.get("Labels")),
            update=word(str((entry.get("UpdateStatus") or {}).get("State") or "")),
            replaces_containers=bool(before) and before.get("TaskTemplate") != spec.get("TaskTemplate"),
            stopped=spec.get("Mode", {}).get("Replicated", {}).get("Replicas") == 0,
            template=_template_hash(spec.get("TaskTemplate")),
        )


@dataclass(frozen=True)
class Task:
    """A task of a swarm service.

    Args:
        node: The swarm ID of its node; empty until it is scheduled.
        state: ``running``, ``failed``, ``rejected``, ``preparing`` and so on.
        why: The engine's error message, if any.
        container: The container's ID; empty until it exists.
        pid: The container's main process ID on the node; 0 until it exists.
        addresses: Its address on each network, by network name.
        service: The ID of its service.
        stopping: Whether it still runs, although the swarm has asked it to stop.
        should_run: Whether the swarm is starting it or keeps it running.
        template: The hash of its settings, which equals :attr:`Service.template` if it is up to date.
    """

    id: str
    node: str
    state: str
    why: str = ""
    container: str = ""
    pid: int = 0
    addresses: Mapping[str, str] = field(default_factory=dict)
    service: str = ""
    stopping: bool = False
    should_run: bool = field(default=False, compare=False)
    template: str = field(default="", compare=False)

    @classmethod
    def from_json(cls, entry: Mapping[str, Any]) -> Task:
        """Parse a task from the engine's API."""
        status = entry["Status"]
        node = str(entry.get("NodeID") or "")
        service = str(entry.get("ServiceID") or "")
        container_status = status.get("ContainerStatus") or {}
        container = str(container_status.get("ContainerID") or "")
        return cls(
            id=node_id(str(entry["ID"])),
            node=node_id(node) if node else "",
            state=word(str(status["State"])),
            why=line(str(status.get("Err") or "")),
            container=container_id(container) if container else "",
            pid=number(container_status.get("PID") or 0),
            addresses={
                name(str(attachment["Network"]["Spec"]["Name"])): address(str(attachment["Addresses"][0]))
                for attachment in entry.get("NetworksAttachments") or ()
                if attachment.get("Addresses")
            },
            service=node_id(service) if service else "",
            stopping=status["State"] == "running" and entry.get("DesiredState") == "shutdown",
            should_run=entry.get("DesiredState") in ("ready", "running"),
            template=_template_hash(entry.get("Spec")),
        )


@dataclass(frozen=True)
class JoinTokens:
    """A swarm's join tokens. They are secrets, and are never displayed."""

    manager: str = field(repr=False)
    worker: str = field(repr=False)

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> JoinTokens:
        """Parse the tokens from the swarm's description. An error message never includes them."""
        manager = str(data["JoinTokens"]["Manager"])
        worker = str(data["JoinTokens"]["Worker"])
        if not (_TOKEN.fullmatch(manager) and _TOKEN.fullmatch(worker)):
            raise ValueError("invalid join tokens")
        return cls(manager, worker)

    def of(self, role: Role) -> str:
        """Return the token that makes a node a manager or a worker."""
        return self.manager if role is Role.MANAGER else self.worker
