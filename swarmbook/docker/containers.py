"""Manage an engine's containers, networks and volumes."""

import contextlib
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

lazy import docker.types

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.sanitize import sanitize_text
from swarmbook.base.wait import wait_for
from swarmbook.docker.api import Engine
from swarmbook.docker.types import labels as read_labels
from swarmbook.model.health import ContainerState
from swarmbook.ssh.probe import address, container_id, number, understood

_LOOPBACK = "127.0.0.1"
#: How long to wait, in seconds, for the exit code of a command whose output has ended.
_EXIT_CODE_TIMEOUT_S = 30.0
_LOG_TAIL_LINES = 8
_ENGINE_ADVICE = "check the Docker Engine: docker info"


@dataclass(frozen=True)
class Container:
    """A container as its engine lists it.

    Args:
        id: The short ID.
        addresses: Its address on each network, by network name.
        ports: The port on this computer for each published TCP port.
    """

    id: str
    state: ContainerState
    labels: Mapping[str, str]
    addresses: Mapping[str, str]
    ports: Mapping[int, int]


@dataclass(frozen=True)
class Privileges:
    """A container's privileges.

    Args:
        privileged: Run in privileged mode, which overrides the other fields.
        capabilities: Capability names, without ``CAP_``.
        security_options: Values for ``--security-opt``.
        device_cgroup_rules: Values for ``--device-cgroup-rule``.
    """

    privileged: bool = False
    capabilities: tuple[str, ...] = ()
    security_options: tuple[str, ...] = ()
    device_cgroup_rules: tuple[str, ...] = ()


@dataclass(frozen=True)
class ContainerSpec:
    """The settings of a new container.

    Args:
        image: A tag or an ID.
        volumes: The mount point of each volume, by volume name.
        name: The container's name; empty to let the engine choose.
        hostname: The host name; empty to use the container's ID.
        command: Overrides the image's command.
        network: The network to attach; empty for the default bridge.
        address: The container's address on that network.
        publish: The port on 127.0.0.1 for each TCP port. None selects a free port, which changes at each start.
        runs_systemd: Use a private cgroup namespace and unmask /proc and /sys, to run systemd and an inner engine.
        network_of: The ID of a running container whose network namespace this container shares.
    """

    image: str
    labels: Mapping[str, str]
    volumes: Mapping[str, str]
    privileges: Privileges
    name: str = ""
    hostname: str = ""
    command: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    network: str = ""
    address: str = ""
    publish: Mapping[int, int | None] = field(default_factory=dict)
    tmpfs: Sequence[str] = ()
    runs_systemd: bool = False
    entrypoint: Sequence[str] = ()
    auto_remove: bool = False
    read_only_volumes: Mapping[str, str] = field(default_factory=dict)
    network_of: str = ""


@dataclass(frozen=True)
class Network:
    """A Docker network."""

    id: str
    name: str
    subnet: str


@dataclass(frozen=True)
class ExecResult:
    """The exit code and output of a command in a container."""

    exit: int
    output: str

    @property
    def ok(self) -> bool:
        return self.exit == 0


class Containers:
    """An engine's containers, networks and volumes. Errors are as in :class:`~swarmbook.docker.api.Engine`."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine

    @property
    def _api(self) -> Any:
        return self._engine.client.api

    # -- containers --------------------------------------------------------------------------------------------

    def all(self, *labels: str) -> list[Container]:
        """List the containers, in any state, that have all these labels (``name`` or ``name=value``)."""
        with self._engine.query("docker ps"):
            data = self._engine.client.containers.list(all=True, filters={"label": list(labels)}, ignore_removed=True)
        with understood(self._engine.name, _ENGINE_ADVICE):
            return [_parse_container(entry.attrs) for entry in data]

    def any_running(self) -> bool:
        """Tell whether any container is running on the engine, including those that swarmbook did not create."""
        with self._engine.query("docker ps"):
            return bool(self._api.containers())

    def get(self, name: str) -> Container:
        """Return a container by name or ID. A missing container raises ``not-found``."""
        with self._engine.query(f"docker inspect {name}"):
            data = self._api.inspect_container(name)
        with understood(self._engine.name, _ENGINE_ADVICE):
            return _parse_container(data)

    def create(self, spec: ContainerSpec) -> str:
        """Create a container; return its id."""
        name_option = f"--name {spec.name} " if spec.name else ""
        with self._engine.request(f"docker create {name_option}{spec.image}"):
            created = self._api.create_container(
                spec.image,
                list(spec.command) or None,
                entrypoint=list(spec.entrypoint) or None,
                name=spec.name or None,
                hostname=spec.hostname or None,
                labels=dict(spec.labels),
                environment=dict(spec.environment),
                ports=list(spec.publish) or None,
                host_config=self._host_config(spec),
                networking_config=self._network_config(spec),
            )
        return str(created["Id"])

    def _host_config(self, spec: ContainerSpec) -> dict[str, Any]:
        binds = {volume: {"bind": folder, "mode": "rw"} for volume, folder in spec.volumes.items()}
        binds |= {volume: {"bind": folder, "mode": "ro"} for volume, folder in spec.read_only_volumes.items()}
        config = self._api.create_host_config(
            binds=binds,
            port_bindings={inner: (_LOOPBACK, outer) for inner, outer in spec.publish.items()} or None,
            tmpfs=dict.fromkeys(spec.tmpfs, "") or None,
            **_privilege_options(spec.privileges),
        )
        if spec.auto_remove:
            config["AutoRemove"] = True
        if spec.network_of:
            config["NetworkMode"] = f"container:{spec.network_of}"
        if spec.runs_systemd:
            config["CgroupnsMode"] = "private"
            # The equivalent of `--security-opt systempaths=unconfined`. The inner engine writes below /proc and /sys.
            config["MaskedPaths"] = config["ReadonlyPaths"] = []
        return dict(config)

    def _network_config(self, spec: ContainerSpec) -> dict[str, Any] | None:
        if not spec.network:
            return None
        endpoint = self._api.create_endpoint_config(ipv4_address=spec.address or None)
        return dict(self._api.create_networking_config({spec.network: endpoint}))

    def start(self, name: str) -> None:
        """Start a container by name or ID, unless it is already running.

        Raises:
            WorldError: The start failed. The code is ``capabilities-refused`` if the engine lacks a capability.
        """
        try:
            with self._engine.request(f"docker start {name}"):
                self._api.start(name)
        except WorldError as error:
            if "apply caps" in (error.seen or ""):  # match runc's error message
                error.code = Code.CAPABILITIES_REFUSED
            raise

    def kill(self, name: str) -> None:
        """Kill a container, like a power cut. It can be started again."""
        with self._engine.request(f"docker kill {name}", shown=True):
            self._api.kill(name)

    def put(self, name: str, folder: str, archive: bytes | Iterable[bytes]) -> None:
        """Extract a tar archive, given whole or in chunks, into an existing directory of a container."""
        with self._engine.request(f"docker cp - {name}:{folder}"):
            self._api.put_archive(name, folder, archive)

    def has_file(self, name: str, path: str) -> bool:
        """Tell whether a container has a small file. The container need not be running."""
        try:
            with self._engine.query(f"docker cp {name}:{path} -"):
                chunks, _ = self._api.get_archive(name, path)
                return bool(b"".join(chunks))
        except WorldError as error:
            if error.code is not Code.NOT_FOUND:
                raise
            return False

    def run(self, name: str, command: Sequence[str], *, read_only: bool = False) -> ExecResult:
        """Run a command in a running container. With ``read_only``, it is recorded as a query."""
        with self._engine.request(f"docker exec {name} {shlex.join(command)}", read_only=read_only) as request:
            code, output = exec_in_container(self._api, name, command)
            request.exit = code
        return ExecResult(code, output.decode(errors="replace"))

    def logs(self, name: str) -> str:
        """Return the last lines of a container's log."""
        with self._engine.query(f"docker logs {name}"):
            return bytes(self._api.logs(name, tail=_LOG_TAIL_LINES)).decode(errors="replace")

    def wait(self, name: str, timeout_s: float) -> int:
        """Wait until a container exits, and return its exit code."""
        with self._engine.query(f"docker wait {name}"):
            return int(self._api.wait(name, timeout=timeout_s)["StatusCode"])

    def remove(self, name: str, *, volumes: bool = False) -> None:
        """Remove a container, even if it is running. With ``volumes``, also remove its anonymous volumes."""
        with self._engine.request(f"docker rm {name}"):
            self._api.remove_container(name, force=True, v=volumes)

    # -- networks ----------------------------------------------------------------------------------------------

    def networks(self, *, label: str = "", name: str = "") -> list[Network]:
        """List the networks that carry a label, or have exactly this name."""
        filters = {"label": label} if label else None
        with self._engine.query("docker network ls"):
            data = self._api.networks(names=[f"^{name}$"] if name else None, filters=filters)
        return [_parse_network(entry) for entry in data]

    def create_network(self, name: str, labels: Mapping[str, str], subnet: str = "") -> Network:
        """Create a bridge network. If ``subnet`` is empty, the engine chooses one.

        Raises:
            WorldError: Another network uses the subnet (``subnet-taken``).
        """
        pool = docker.types.IPAMConfig(pool_configs=[docker.types.IPAMPool(subnet=subnet)]) if subnet else None
        with self._engine.request(f"docker network create {name}"):
            created = self._api.create_network(name, driver="bridge", labels=dict(labels), ipam=pool)
            return _parse_network(self._api.inspect_network(created["Id"]))

    def connect(self, container: str, network: str, address: str) -> None:
        """Give a container an interface with a static address in another network."""
        with self._engine.request(f"docker network connect {network} {container}"):
            self._api.connect_container_to_network(container, network, ipv4_address=address)

    def remove_network(self, network: Network) -> None:
        """Remove a network."""
        with self._engine.request(f"docker network rm {network.name}"):
            self._api.remove_network(network.id)

    # -- volumes -----------------------------------------------------------------------------------------------

    def volumes(self, *labels: str, unused: bool = False) -> list[str]:
        """List the names of the volumes that carry all these labels; with ``unused``, only those of no container."""
        filters = {"label": list(labels)}
        if unused:
            filters["dangling"] = ["true"]
        with self._engine.query("docker volume ls"):
            data = self._api.volumes(filters=filters)["Volumes"]
        return [str(entry["Name"]) for entry in data or ()]

    def create_volume(self, name: str, labels: Mapping[str, str]) -> None:
        """Create a volume, unless it exists."""
        with self._engine.request(f"docker volume create {name}"):
            self._api.create_volume(name, labels=dict(labels))

    def remove_volume(self, name: str) -> None:
        """Remove a volume."""
        with self._engine.request(f"docker volume rm {name}"):
            self._api.remove_volume(name, force=True)


def exec_in_container(api: Any, name: str, command: Sequence[str]) -> tuple[int, bytes]:
    """Run a command in a container through the SDK's low-level client, and return its exit code and combined output.

    docker-py's ``exec_start`` (7.2.0) reads the raw socket, and so loses any output that its HTTP client buffered with
    the response header. That can be the beginning of the output or all of it, and happens more often under load.

    Raises:
        WaitTimeout: The engine never reports an exit code.
    """
    id = api.exec_create(name, list(command))["Id"]
    url = f"{api.base_url}/v{api.api_version}/exec/{id}/start"
    response = api.post(url, json={"Tty": False, "Detach": False}, stream=True, timeout=api.timeout)
    with contextlib.closing(response):
        # Raise docker-py's own exception types, which Engine then translates.
        api._raise_for_status(response)
        framed: bytes = response.content

    # Polled, because the engine reports the exit code shortly after the output ends.
    def has_exited() -> tuple[bool, int]:
        code = api.exec_inspect(id)["ExitCode"]
        return code is not None, -1 if code is None else int(code)

    return wait_for(f"{command[0]} has exited in {name}", has_exited, timeout_s=_EXIT_CODE_TIMEOUT_S), b"".join(
        _frame_payloads(framed)
    )


def _frame_payloads(framed: bytes) -> Iterator[bytes]:
    """Yield each frame's payload. A frame's header has the stream number, three zero bytes and the length.

    See "Stream format" in
    https://docs.docker.com/reference/api/engine/version/v1.43/#tag/Container/operation/ContainerAttach
    """
    offset = 0
    while offset + 8 <= len(framed):
        length = int.from_bytes(framed[offset + 4 : offset + 8], "big")
        yield framed[offset + 8 : offset + 8 + length]
        offset += 8 + length


def _parse_container(entry: Mapping[str, Any]) -> Container:
    settings = entry["NetworkSettings"]
    return Container(
        id=container_id(str(entry["Id"]))[:12],
        state=ContainerState.read(str(entry["State"]["Status"])),
        labels=read_labels(entry["Config"].get("Labels")),
        addresses={
            sanitize_text(name): address(endpoint["IPAddress"]) if endpoint.get("IPAddress") else ""
            for name, endpoint in (settings.get("Networks") or {}).items()
        },
        ports={
            number(inner.split("/")[0], 65535): number(outer[0]["HostPort"], 65535)
            for inner, outer in (settings.get("Ports") or {}).items()
            if outer
        },
    )


def _parse_network(entry: Mapping[str, Any]) -> Network:
    pools = (entry.get("IPAM") or {}).get("Config") or [{}]
    return Network(str(entry["Id"]), str(entry["Name"]), str(pools[0].get("Subnet") or ""))


def _privilege_options(privileges: Privileges) -> dict[str, Any]:
    if privileges.privileged:
        return {"privileged": True}
    return {
        "cap_add": list(privileges.capabilities),
        "security_opt": list(privileges.security_options),
        "device_cgroup_rules": list(privileges.device_cgroup_rules),
    }
