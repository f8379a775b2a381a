"""Containers that act as machines, with systemd, sshd, a second disk and a bridge address."""

import ipaddress
import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, WorldError
from swarmbook.base.wait import wait_for
from swarmbook.docker.api import Engine
from swarmbook.docker.archive import build_tar
from swarmbook.docker.containers import Container, Containers, ContainerSpec, ExecResult, Network
from swarmbook.model.health import MachineState
from swarmbook.model.node import NO_DISK, Endpoint, Node
from swarmbook.providers.lab.guests import CloudGuest
from swarmbook.providers.lab.privileges import fallback_privileges, machine_privileges
from swarmbook.state.lab_network import network_owner, record_network_owner

CLUSTER_LABEL = "swarmbook.cluster"
#: With cgroup v1, a machine cannot be killed while one of its containers is paused.
_UNPAUSE = "pgrep -x dockerd && timeout 5 docker ps -qf status=paused | xargs -r timeout 5 docker unpause"
_NODE_LABEL = "swarmbook.node"
_FOLDER_LABEL = "swarmbook.folder"
_ADDRESS_LABEL = "swarmbook.address"
#: The host ports that machines publish. The range is below the ephemeral ports, to make conflicts rare.
_HOST_PORT_RANGE = range(20_000, 32_768)
_PORT_TIMEOUT_S = 60
#: The mount point of the volume with the preloaded images.
IMAGE_STORE_FOLDER = "/var/lib/lab-images"
_SECOND_DISK = "/dev/disk/by-id/lab-second-disk"


@dataclass(frozen=True)
class Machine:
    """A lab machine as reported by Docker. ``second_address`` is empty if the machine has only one interface."""

    name: str
    id: str
    state: MachineState
    private_address: str
    ports: Mapping[int, int]
    second_address: str = ""


class Machines:
    """The machines of one lab. Their Docker resources carry the cluster's label, except for another lab's network.

    ``folder`` is the cluster's directory, which identifies the lab's owner.
    """

    def __init__(self, engine: Engine, cluster: str, folder: Path) -> None:
        self.engine = engine
        self.cluster = cluster
        self.folder = folder
        self._containers = Containers(engine)
        self.labels = {CLUSTER_LABEL: cluster, _FOLDER_LABEL: str(folder)}
        self._selector = f"{CLUSTER_LABEL}={cluster}"

    @property
    def network(self) -> str:
        return f"swarmbook-{network_owner(self.cluster, self.folder)}"

    @property
    def second_network(self) -> str:
        return f"{self.network}-second"

    def container(self, name: str) -> str:
        """Return the name of a machine's container; it is also the prefix of its volume."""
        return f"swarmbook-{self.cluster}-{name}"

    def all(self, name: str = "") -> list[Machine]:
        """List the existing machines in any state. Filtering by ``name`` avoids inspecting every container.

        Raises:
            ForeignData: A lab of the same name belongs to another directory.
        """
        found = []
        for container in self._containers.all(self._selector, f"{_NODE_LABEL}={name}" if name else _NODE_LABEL):
            self._refuse_foreign(container.labels)
            state = MachineState.read(str(container.state))
            first, second = (container.addresses.get(each, "") for each in (self.network, self.second_network))
            found.append(
                Machine(
                    name=container.labels[_NODE_LABEL],
                    id=container.id,
                    state=state,
                    private_address=first,
                    ports=container.ports,
                    second_address=second,
                )
            )
        return sorted(found, key=lambda machine: machine.name)

    def _refuse_foreign(self, labels: Mapping[str, str]) -> None:
        other = labels.get(_FOLDER_LABEL, "")
        # Treat the lab as unowned if its owner's directory no longer exists. Otherwise, the machines of a deleted clone
        # could never be removed.
        if other != str(self.folder) and Path(other).is_dir():
            raise ForeignData(
                f"a lab named {self.cluster} already exists and belongs to another directory",
                where=self.network,
                wanted=str(self.folder),
                seen=other,
                next="change `cluster` in the parameters, or delete the other lab from its own project directory",
                code=Code.LAB_OF_ANOTHER_FOLDER,
            )

    def join_network_of(self, other: Machines) -> None:
        """Use another lab's network, which need not exist yet. This lab must not have machines.

        Raises:
            ForeignData: The other lab belongs to another directory.
        """
        other.all()
        record_network_owner(self.folder, network_owner(other.cluster, other.folder))

    def _machines_on(self, network: str) -> list[Container]:
        """List the machines of all labs on a network, including stopped machines."""
        return [container for container in self._containers.all(_NODE_LABEL) if network in container.addresses]

    def _removable_networks(self) -> list[Network]:
        """List the networks that this lab has created or joined, except those that another lab still uses."""
        networks = [*self._containers.networks(label=self._selector), *self._containers.networks(name=self.network)]
        return [
            network
            for network in dict.fromkeys(networks)
            if all(machine.labels.get(CLUSTER_LABEL) == self.cluster for machine in self._machines_on(network.name))
        ]

    def ensure_network(self) -> bool:
        """Create the lab's bridge network if it is missing, and return whether it was created.

        Swarm managers must keep their addresses across restarts, and Docker allows static addresses only in an
        explicitly requested subnet. So let Docker pick a subnet for a temporary network, and then request that subnet
        for the real network.
        """
        temporary = f"{self.network}-pick"
        for leftover in self._containers.networks(name=temporary):  # of a run that was killed
            self._containers.remove_network(leftover)
        if self._containers.networks(name=self.network):
            return False
        labels = {**self.labels, CLUSTER_LABEL: network_owner(self.cluster, self.folder)}
        for _ in range(10):
            picked = self._containers.create_network(temporary, self.labels)
            self._containers.remove_network(picked)
            try:
                self._containers.create_network(self.network, labels, picked.subnet)
            except WorldError as error:
                if error.code is not Code.SUBNET_TAKEN:
                    raise
                continue  # another lab took the subnet in the meantime
            return True
        raise WorldError(
            "Docker did not assign a subnet to the lab's network",
            where=self.network,
            next="check for unused networks with docker network ls, remove them, and run again",
        )

    def ensure_second_network(self, subnet: str) -> ipaddress.IPv4Network:
        """Create the network of the machines' second interface if it is missing, and return its actual subnet."""
        existing = self._containers.networks(name=self.second_network)
        network = existing[0] if existing else self._containers.create_network(self.second_network, self.labels, subnet)
        return ipaddress.IPv4Network(network.subnet)

    def subnet(self) -> ipaddress.IPv4Network:
        """Return the subnet of the lab's bridge. Its first address is the gateway."""
        return ipaddress.IPv4Network(self._containers.networks(name=self.network)[0].subnet)

    def addresses(self, names: list[str]) -> dict[str, str]:
        """Assign the lowest free addresses to new machines, starting at the subnet's tenth address."""
        taken = {container.labels.get(_ADDRESS_LABEL) for container in self._machines_on(self.network)}
        free = (
            str(address)
            for number, address in enumerate(self.subnet().hosts(), 1)
            if number >= 10 and str(address) not in taken
        )
        return dict(zip(names, free))

    def create(
        self,
        name: str,
        address: str,
        image: str,
        disk_gb: int,
        login: str | CloudGuest,
        ports: Mapping[int, int | None],
        *,
        second_address: str = "",
        disk: str = "",
        preloaded: str = "",
    ) -> None:
        """Create and start a machine.

        Args:
            disk_gb: Size of the sparse second disk, in GiB.
            login: The public key for root logins, or the settings that cloud-init applies in a guest image.
            ports: Maps container ports to ports on 127.0.0.1. None selects a free port, which is kept across restarts.
            second_address: The machine's address in :attr:`second_network`; empty for none.
            disk: An additional device path for the second disk.
            preloaded: The volume with the preloaded images; empty for none.
        """
        volume = f"{self.container(name)}-disk"
        self._containers.create_volume(volume, {**self.labels, _NODE_LABEL: name})
        environment = {"LAB_DISK_GB": str(disk_gb), **({"LAB_DISK_LINK": disk} if disk else {})}
        if self.engine.info().cgroup_version == "1":
            environment["SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE"] = "1"
        spec = ContainerSpec(
            image,
            name=self.container(name),
            hostname="localhost" if isinstance(login, CloudGuest) else name,
            labels={**self.labels, _NODE_LABEL: name, _ADDRESS_LABEL: address},
            environment=environment,
            volumes={volume: "/lab"},
            read_only_volumes={preloaded: IMAGE_STORE_FOLDER} if preloaded else {},
            network=self.network,
            address=address,
            publish=ports,
            tmpfs=("/run", "/run/lock", "/tmp"),  # noqa: S108 - a mount point in the machine
            runs_systemd=True,
            privileges=machine_privileges(),
        )
        files = build_tar(login.files()) if isinstance(login, CloudGuest) else _authorized_keys_archive(login)
        try:
            self._create_on_free_ports(spec, files, second_address)
        except WorldError as error:
            if error.code is not Code.CAPABILITIES_REFUSED or not spec.privileges.privileged:
                raise
            self._create_on_free_ports(replace(spec, privileges=fallback_privileges()), files, second_address)

    def _create_on_free_ports(self, spec: ContainerSpec, files: bytes, second_address: str) -> None:
        """Create a container with explicit host ports, because ports that Docker picks change on every start."""

        def try_create() -> tuple[bool, str]:
            candidates = iter(_random_ports(len(spec.publish)))
            ports = {
                container_port: host_port or next(candidates) for container_port, host_port in spec.publish.items()
            }
            try:
                self._create(replace(spec, publish=ports), files, second_address)
            except WorldError as error:
                if error.code is not Code.LAB_PORT_TAKEN or ports == spec.publish:
                    raise
                return False, error.seen or ""
            return True, ""

        wait_for(
            f"free ports are found for {spec.name}",
            try_create,
            timeout_s=_PORT_TIMEOUT_S,
            where=spec.name,
            code=Code.LAB_PORT_TAKEN,
        )

    def _create(self, spec: ContainerSpec, files: bytes, second_address: str) -> None:
        container_id = self._containers.create(spec)
        self._containers.put(container_id, "/", files)
        try:
            if second_address:
                self._containers.connect(container_id, self.second_network, second_address)
            self._containers.start(container_id)
        # Remove the container, or it would later be mistaken for a stopped machine.
        except WorldError:
            self._containers.remove(container_id)
            raise

    def start(self, name: str, authorized_key: str) -> None:
        """Start an existing machine. Install the SSH key first, in case the machine's creation was interrupted."""
        self._containers.put(self.container(name), "/", _authorized_keys_archive(authorized_key))
        self._containers.start(self.container(name))

    def power_off(self, name: str) -> None:
        """Simulate a power failure by killing the machine's container."""
        self._containers.kill(self.container(name))

    def power_on(self, name: str) -> None:
        """Boot a machine that was powered off."""
        self._containers.start(self.container(name))

    def run(self, name: str, command: Sequence[str], *, read_only: bool = False) -> ExecResult:
        """Run a command in a machine, as root. With ``read_only``, it is recorded as a query."""
        return self._containers.run(self.container(name), command, read_only=read_only)

    def accepts_key(self, name: str, authorized_key: str) -> bool:
        """Tell whether a running machine has this key in root's ``authorized_keys``."""
        search = ["grep", "-qxF", authorized_key.strip(), "/root/.ssh/authorized_keys"]
        return self.run(name, search, read_only=True).ok

    def resources(self) -> list[str]:
        """List the resources that :meth:`destroy` would remove, including leftovers of an interrupted run."""
        machines = [machine.name for machine in self.all()]
        volumes = self._containers.volumes(self._selector)
        networks = [network.name for network in self._removable_networks()]
        return (
            [f"machine {name}" for name in machines]
            + [f"disk {name}" for name in sorted(volumes)]
            + [f"network {name}" for name in sorted(networks)]
        )

    def resources_of(self, name: str) -> list[str]:
        """List the resources that :meth:`remove` would remove for one machine."""
        machines = [f"machine {machine.name}" for machine in self.all() if machine.name == name]
        return machines + [
            f"disk {disk}" for disk in sorted(self._containers.volumes(self._selector, f"{_NODE_LABEL}={name}"))
        ]

    def node(self, name: str, timeout_s: float) -> Node:
        """Wait until a machine has booted, and return it as a node."""
        # Read the host key from inside the container instead of trusting the first SSH connection. The script polls
        # inside the container, because each exec costs 0.1 s of CPU time and would slow the boot.
        script = """tries=20
until { systemctl is-active -q lab-machine && systemctl is-active -q ssh; } 2>/dev/null; do  # of several units it asks for any
  tries=$((tries - 1)); [ $tries -gt 0 ] || { systemctl is-active lab-machine ssh; exit 1; }
  sleep 0.1
done
cat /etc/ssh/ssh_host_ed25519_key.pub
[ ! -d /lab/docker ] || echo plain volume"""

        def booted() -> tuple[bool, str]:
            result = self.run(name, ["sh", "-c", script])
            key = result.output.strip()
            # Retry on empty output: Docker may lose the output of an exec that exits at once with code 0 (seen with
            # 20.10 under load).
            return result.ok and len(key.split()) >= 2, key

        host_key = wait_for(
            f"{name} has booted",
            booted,
            timeout_s=timeout_s,
            where=self.container(name),
            next=f"docker exec {self.container(name)} journalctl -b -n 50",
        )
        (machine,) = self.all(name)
        endpoints = {port: Endpoint("127.0.0.1", host_port) for port, host_port in machine.ports.items()}
        key_type, key = host_key.split()[:2]
        return Node(
            name=name,
            id=machine.id,
            private_address=machine.private_address,
            public_address=machine.private_address,
            ssh=endpoints.pop(22),
            host_key=f"{key_type} {key}",
            disk=NO_DISK if host_key.endswith("plain volume") else _SECOND_DISK,
            ports=endpoints,
            # Connections to published ports arrive from the bridge's address, the first of its subnet.
            near=str(self.subnet()[1]),
        )

    def destroy(self, image: str | None) -> list[str]:
        """Remove the machines, disks and network, and return their names. The last lab removes a shared network.

        ``image`` is the machine image. It is used to detach the loop devices of machines that are not running.
        """
        removed = []
        for machine in self.all():
            self._remove(machine)
            removed.append(f"machine {machine.name}")
        # Also remove the helper containers that a killed run left.
        for container in self._containers.all(self._selector):
            self._containers.remove(container.id)
        removed += self._remove_disks(image, self._selector)
        for network in self._removable_networks():
            self._containers.remove_network(network)
            removed.append(f"network {network.name}")
        return removed

    def remove(self, name: str, image: str | None) -> None:
        """Remove one machine and its disk, whichever of them exists. For ``image``, see :meth:`destroy`."""
        for machine in self.all():
            if machine.name == name:
                self._remove(machine)
        self._remove_disks(image, self._selector, f"{_NODE_LABEL}={name}")

    def _remove(self, machine: Machine) -> None:
        if machine.state is MachineState.RUNNING:
            # Mark the loop device for autoclear, so that the kernel detaches it after the last unmount. If that fails,
            # or a boot attaches the device again, _detach() cleans up.
            self._containers.run(machine.id, ["sh", "-c", f"lab-machine detach; {_UNPAUSE}"])
        self._containers.remove(machine.id, volumes=True)

    def _remove_disks(self, image: str | None, *labels: str) -> list[str]:
        removed = []
        for volume in self._containers.volumes(*labels):
            if image is not None:
                self._detach(volume, image)
            self._containers.remove_volume(volume)
            removed.append(f"disk {volume}")
        return removed

    def _detach(self, volume: str, image: str) -> None:
        """Detach the loop device of a killed machine. A helper container finds it by the backing file's inode."""
        container_id = self._containers.create(
            ContainerSpec(
                image,
                # The disk image does not exist before the machine's first boot.
                command=[
                    "sh",
                    "-c",
                    "[ ! -e /lab/disk.img ] || lab-machine detach",
                ],
                labels=self.labels,
                volumes={volume: "/lab"},
                privileges=machine_privileges(),
            )
        )
        try:
            self._containers.start(container_id)
            code = self._containers.wait(container_id, timeout_s=60)
        finally:
            self._containers.remove(container_id)
        # Keep the disk if detaching failed. Without its backing file, the loop device could not be found again.
        if code != 0:
            raise WorldError(
                f"the loop device of {volume} cannot be detached, so the volume was not removed",
                where=volume,
                wanted="lab-machine detach: exit 0",
                seen=f"exit {code}",
                next="find the device with losetup --list and detach it, then run again",
            )


def _random_ports(count: int) -> list[int]:
    """Pick random ports from a range that operating systems do not assign automatically.

    Only the Docker host can tell which of these ports are free.
    """
    return random.SystemRandom().sample(_HOST_PORT_RANGE, count)


def _authorized_keys_archive(authorized_key: str) -> bytes:
    return build_tar({"root/.ssh/authorized_keys": authorized_key}, mode=0o600)
