"""The ec2 provider, for Amazon EC2 and compatible services.

An instance belongs to the cluster if it has the cluster's tag and swarmbook ordered it with the cluster's SSH key. The
order includes the tags, so they are never missing. The provider changes no network, and no security group except
the cluster's own.
"""

import hashlib
import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import cache, cached_property, partial
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import (
    ForeignData,
    HostKeyMismatch,
    ProviderError,
    UsageError,
    WaitTimeout,
    WorldError,
)
from swarmbook.base.text import format_count
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.subnets import Networks, refuse_conflict
from swarmbook.providers.base import Found, Offer
from swarmbook.providers.ec2.api import Ec2Api, libcloud_version, list_price
from swarmbook.providers.ec2.credentials import credentials
from swarmbook.providers.ec2.images import ImageChoice
from swarmbook.providers.ec2.orders import Orders
from swarmbook.providers.ec2.security_groups import ClusterGroup, refuse_blocking_groups
from swarmbook.providers.ec2.types import CLUSTER_TAG, Instance, InstanceType, Spec, Subnet
from swarmbook.providers.readiness import wait_for_host_key, wait_until_running
from swarmbook.render.progress import Progress
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.keys import scan_host_key

_STATES = {"pending": MachineState.COMING_UP, "stopping": MachineState.HALTED, "stopped": MachineState.HALTED}
#: Matches the host keys that cloud-init prints on the console at first boot.
_HOST_KEYS = re.compile(r"-----BEGIN SSH HOST KEY KEYS-----(.*?)-----END SSH HOST KEY KEYS-----", re.DOTALL)
#: Matches the client token of an instance that swarmbook ordered. Other tools use other formats. An empty token also
#: matches, because some services do not report tokens.
_OUR_CLIENT_TOKEN = re.compile("([0-9a-f]{32})?")
_GROUP_ACTIONS = (Action.SECURITY_GROUP, Action.JOIN_SECURITY_GROUP)
#: Docker's names for EC2's architectures.
_ARCHITECTURES = {"x86_64": "amd64", "arm64": "arm64"}


class Ec2Provider:
    """EC2 implementation of :class:`swarmbook.providers.base.Provider`.

    Args:
        scan: Fetches the host key from an SSH server.
        console_s: Seconds to wait for the host keys on the console after SSH responds.
        settle_s: Seconds to wait for an instance to appear after the response to its order was lost.
        first_s: Initial polling interval, in seconds.
        slowest_s: Maximum polling interval, in seconds.
    """

    name = "ec2"
    logs_in = False

    def __init__(
        self,
        book: Book,
        *,
        scan: Callable[[Endpoint], str] = scan_host_key,
        console_s: float = 60,
        settle_s: float = 60,
        first_s: float = 1,
        slowest_s: float = 5,
    ) -> None:
        self._book = book
        self._scan = scan
        self._console_s = console_s
        self._settle_s = settle_s
        self._wait_for: Callable[..., Any] = partial(wait_for, first_s=first_s, slowest_s=slowest_s)
        self._instance_type: Callable[[str], InstanceType] = cache(lambda name: self._api.instance_type(name))

    @cached_property
    def _api(self) -> Ec2Api:
        api = Ec2Api(self._book.params.ec2_region, self._book.params.ec2_endpoint)
        api.transcript = self._book.transcript
        return api

    @cached_property
    def _image_choice(self) -> ImageChoice:
        params = self._book.params
        architecture = "arm64" if "arm64" in self._instance_type(params.ec2_type).architectures else "amd64"
        return ImageChoice(self._api, params.ec2_image, architecture, self._book.cluster.folder)

    @property
    def _cluster_group(self) -> ClusterGroup:
        return ClusterGroup(self._api, self._key_name, self._book.params)

    @property
    def _orders(self) -> Orders:
        folder = self._book.cluster.folder / "orders"
        return Orders(
            api=self._api,
            list_instances=self._instances,
            folder=folder,
            transcript=self._book.transcript,
            wait_for=self._wait_for,
            settle_s=self._settle_s,
        )

    # -- ownership ---------------------------------------------------------------------------------------------

    @property
    def _public_key(self) -> str:
        path = self._book.cluster.key_file.with_suffix(".pub")
        return path.read_text(encoding="utf-8").strip() if path.exists() else ""

    @property
    def _key_name(self) -> str:
        """The name of the SSH key in the account.

        The name is unique to both the cluster and its key, so two clusters with the same name do not collide.
        """
        digest = hashlib.sha256(" ".join(self._public_key.split()[:2]).encode()).hexdigest()
        return f"swarmbook-{self._book.cluster.name}-{digest[:16]}"

    def _instances(self) -> list[Instance]:
        """List all instances with the cluster's tag, including terminated ones."""
        return self._api.instances(self._book.cluster.name)

    def _is_ours(self, instance: Instance) -> bool:
        """Tell whether swarmbook ordered an instance for this cluster.

        A copy of an instance has the same tags and key, but a different client token.
        """
        return instance.key_name == self._key_name and (
            bool(_OUR_CLIENT_TOKEN.fullmatch(instance.client_token))
            or instance.id in [node.id for node in self._book.cluster.nodes]
        )

    def _active_instances(self) -> list[Instance]:
        """List this cluster's instances, except those that are terminating or terminated."""
        return [each for each in self._instances() if self._is_ours(each) and not each.terminating]

    def _instances_by_name(self) -> dict[str, Instance]:
        found: dict[str, Instance] = {}
        for instance in self._active_instances():
            if instance.node in found:
                raise WorldError(
                    f"two instances are named {instance.node}",
                    where=self._api.endpoint,
                    wanted="one instance per node",
                    seen=f"{found[instance.node].id} and {instance.id}",
                    next="compare the two instances, and terminate the duplicate: aws ec2 terminate-instances --instance-ids ID",
                    code=Code.INSTANCE_TWICE,
                )
            found[instance.node] = instance
        return found

    def _refuse_foreign_instances(self) -> None:
        """Raise ForeignData if another cluster with the same name has instances.

        The error is also raised for this cluster's own instances if its SSH key is lost.
        """
        others = [each for each in self._instances() if not each.terminating and not self._is_ours(each)]
        if others:
            ids = " ".join(each.id for each in others)
            raise ForeignData(
                f"instances tagged as cluster {self._book.cluster.name} already exist, "
                "but were created with another SSH key or another tool",
                where=f"{self._api.endpoint}, region {self._api.region}",
                wanted=f"instances with the key pair {self._key_name}, or no instances of this cluster",
                seen=", ".join(f"{each.id} ({each.node}): {each.key_name or 'no key pair'}" for each in others),
                next=(
                    "choose another name for `cluster`; "
                    f"if the instances are copies: aws ec2 delete-tags --tags Key={CLUSTER_TAG} --resources {ids}; "
                    f"if they are yours and their key is lost: aws ec2 terminate-instances --instance-ids {ids}"
                ),
            )

    # -- offers and plan ---------------------------------------------------------------------------------------

    def prerequisites(self) -> list[Check]:
        rows = []
        for what, expected, probe in (
            ("apache-libcloud", "installed", libcloud_version),
            ("credentials", "available", lambda: f"from {credentials().source}"),
        ):
            try:
                rows.append(Check("here", what, wanted=expected, seen=probe(), ok=True))
            except UsageError as error:
                rows.append(Check("here", what, wanted=expected, seen=f"{error.what}; {error.next}", ok=False))
        return rows

    def architecture(self) -> str:
        """Return the image's CPU architecture.

        Raises:
            UsageError: The instance type cannot run the image.
        """
        params = self._book.params
        kind = self._instance_type(params.ec2_type)
        image = self._image_choice.image
        if kind.architectures and image.architecture and image.architecture not in kind.architectures:
            raise UsageError(
                f"the instance type {kind.name} cannot run the image {image.id}; nothing was ordered",
                where="ec2_image and ec2_type",
                wanted=f"an image for {' or '.join(kind.architectures)}",
                seen=f"an image for {image.architecture}",
                next="correct ec2_image or ec2_type, then: swarmbook plan PARAMS --only 01",
            )
        return _ARCHITECTURES.get(image.architecture, image.architecture)

    def system(self) -> str:
        return self._image_choice.image.name

    @cached_property
    def _subnets(self) -> list[Subnet]:
        """The subnets over which new instances are spread, sorted by zone.

        Empty if ``ec2_subnet`` is set or EC2 must choose.

        Raises:
            UsageError: ``ec2_subnets`` spans several VPCs, or includes a zone without the instance type.
        """
        params = self._book.params
        if params.ec2_subnet:
            return []
        subnets = self._api.subnets(params.ec2_subnets)
        zones = self._api.zones(params.ec2_type)
        usable = [subnet for subnet in subnets if not zones or subnet.zone in zones]
        if params.ec2_subnets and (usable != subnets or len({subnet.vpc for subnet in subnets}) > 1):
            raise UsageError(
                f"ec2_subnets must be in one VPC, in zones that offer {params.ec2_type}; nothing was ordered",
                where="ec2_subnets",
                wanted=f"subnets of one VPC in {', '.join(sorted(zones)) or params.ec2_region}",
                seen="; ".join(f"{subnet.id}: {subnet.vpc}, {subnet.zone}" for subnet in subnets),
                next="correct ec2_subnets or ec2_type, then: swarmbook plan PARAMS --only 01",
            )
        return sorted(usable, key=lambda subnet: (subnet.zone, subnet.id))

    def offers(self, names: Sequence[str]) -> list[Offer]:
        self.architecture()
        params = self._book.params
        zones = (
            format_count(len({subnet.zone for subnet in self._subnets}), "zone")
            if self._subnets
            else "not spread over zones"
        )
        kind = self._instance_type(params.ec2_type)
        image = self._image_choice.image
        what = (
            f"{kind.name}: {kind.cpus} cores, {kind.memory_mb} MB, {params.ec2_os_disk} + {params.ec2_docker_disk} GB {params.ec2_disk_type}, "
            f"{image.name or image.id}, {params.ec2_region} ({zones})"
        )
        price = list_price(kind.name, params.ec2_region)
        what += "; Amazon's list price in USD, without disks, addresses and traffic" if price else ""
        return [Offer(name, what, price, priced=bool(price)) for name in names]

    def machines(self) -> list[Found]:
        self._refuse_foreign_instances()
        return [
            Found(
                name=name,
                id=each.id,
                state=self._state(each),
                private_address=each.private_address,
                public_address=each.public_address,
            )
            for name, each in self._instances_by_name().items()
        ]

    def states(self) -> dict[str, str]:
        return {each.node: f"instance {each.id} is {each.state}" for each in self._active_instances()}

    def _state(self, instance: Instance) -> MachineState:
        if instance.state == "running":
            return MachineState.RUNNING if self._ssh_address(instance) else MachineState.COMING_UP
        return _STATES.get(instance.state, MachineState.UNKNOWN)

    def _ssh_address(self, instance: Instance) -> str:
        private = self._book.params.ec2_ssh_interface == "private"
        return instance.private_address if private else instance.public_address

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        states = {machine.name: machine.state for machine in found}
        changes = []
        for name in names:
            state = states.get(name, MachineState.ABSENT)
            if state is MachineState.ABSENT:
                changes.append(Change(name, Action.ORDER, name="instance"))
            elif state is MachineState.HALTED:
                changes.append(Change(name, Action.START_MACHINE, because="it was stopped"))
            elif state is not MachineState.RUNNING:
                changes.append(Change(name, Action.AWAIT_MACHINE, because="ordered before"))
        return changes

    def plan_network(self, changes: Sequence[Change], ports: Sequence[tuple[str, int]]) -> list[Change]:
        params = self._book.params
        ordering = any(change.action is Action.ORDER for change in changes)
        if ordering and not self._book.cluster.nodes:
            networks = {subnet.id: Networks((subnet.cidr,)) for subnet in self._known_subnets}
            for parameter in params.subnets():
                refuse_conflict(parameter, params.subnets(), networks)
        if params.ec2_ssh_from:
            self._vpc()
            return self._cluster_group.plan(self._active_instances())
        if ordering and ((ids := self._security_group_ids()) or self._known_subnets):
            default = {"group-name": ["default"], "vpc-id": [subnet.vpc for subnet in self._known_subnets]}
            if groups := self._api.security_groups({"group-id": ids} if ids else default, optional=True):
                refuse_blocking_groups(groups, [subnet.cidr for subnet in self._known_subnets], ports, params)
        return []

    @cached_property
    def _known_subnets(self) -> list[Subnet]:
        """The subnets for new instances. Subnets that the credentials may not read are left out."""
        single = self._book.params.ec2_subnet
        return self._api.subnets([single], optional=True) if single else self._subnets

    def _vpc(self) -> str:
        if not self._known_subnets:
            raise UsageError(
                "the VPC for the security group is not known; nothing was ordered",
                where="ec2_ssh_from",
                seen="the region has no default subnets, or the credentials may not list the subnets",
                next="set ec2_subnets, or grant the permission ec2:DescribeSubnets; then run again",
            )
        return self._known_subnets[0].vpc

    def _security_group_ids(self) -> list[str]:
        """List the security groups of new instances; empty for the VPC's default group."""
        own = self._cluster_group.find()
        return [*self._book.params.ec2_security_groups, *([own.id] if own else [])]

    # -- ordering ----------------------------------------------------------------------------------------------

    def _specs(self, names: Sequence[str], existing: Iterable[Instance]) -> dict[str, Spec]:
        """Describe the new instances, placing each in the zone with the fewest of the cluster's instances."""
        used = Counter(instance.zone for instance in existing)
        specs = {}
        groups = self._security_group_ids() if names else []
        for name in names:
            subnet = min(self._subnets, key=lambda each: used[each.zone], default=None)
            used.update([subnet.zone] if subnet else [])
            specs[name] = self._spec(name, subnet.id if subnet else self._book.params.ec2_subnet, groups)
        return specs

    def _spec(self, name: str, subnet: str, groups: Sequence[str]) -> Spec:
        params = self._book.params
        return Spec(
            cluster=self._book.cluster.name,
            node=name,
            image=self._image_choice.image,
            instance_type=params.ec2_type,
            key_name=self._key_name,
            subnet=subnet,
            groups=tuple(groups),
            assign_public_ip=bool(subnet) and params.ec2_ssh_interface == "public",
            disks_gb=(params.ec2_os_disk, params.ec2_docker_disk),
            disk_type=params.ec2_disk_type,
            encrypted=params.ec2_encrypted,
        )

    def _register_key(self) -> None:
        if self._api.has_key(self._key_name):
            return
        try:
            self._api.register_key(self._public_key, self._key_name)
        except ProviderError:
            # An earlier attempt may have registered the key although its response was lost.
            if not self._api.has_key(self._key_name):
                raise

    def provision(self, changes: Sequence[Change]) -> None:
        existing = self._instances_by_name() if changes else {}
        if group_changes := [change for change in changes if change.action in _GROUP_ACTIONS]:
            self._cluster_group.apply(group_changes, list(existing.values()), self._vpc(), self._wait_for)
        changes = [change for change in changes if change.action not in _GROUP_ACTIONS]
        new = [change.host for change in changes if change.action is Action.ORDER and change.host not in existing]
        specs = self._specs(new, existing.values())
        if specs:
            self.architecture()
            self._image_choice.pin()
            self._register_key()

        def apply(change: Change) -> None:
            if change.host in specs:
                self._orders.place(specs[change.host])
            elif change.action is Action.START_MACHINE:
                self._orders.start(existing[change.host], self._book.params.wait_timeout)

        fan_out(apply, {change.host: change for change in changes})

    # -- waiting -----------------------------------------------------------------------------------------------

    def wait(self, names: Sequence[str]) -> list[Node]:
        known = {node.name: node for node in self._book.cluster.nodes}
        with Progress() as progress:
            found = self._wait_until_up(names, progress)
            return list(
                fan_out(
                    lambda name: self._node(found[name], known.get(name), progress), {name: name for name in names}
                ).values()
            )

    def _wait_until_up(self, names: Sequence[str], progress: Progress) -> dict[str, Instance]:
        found: dict[str, Instance] = {}

        def pending_reasons() -> dict[str, str]:
            found.clear()
            found.update(self._instances_by_name())
            terminated = (
                {each.node: each.id for each in self._instances() if each.terminating}
                if len(found) < len(names)
                else {}
            )
            return {name: self._pending_reason(found.get(name), terminated.get(name, "")) for name in names}

        wait_until_running(
            self._wait_for,
            pending_reasons,
            progress,
            timeout_s=self._book.params.wait_timeout,
            where=self._api.endpoint,
            next=(
                "run again to keep waiting; to see why an instance was terminated: "
                "aws ec2 describe-instances --instance-ids ID; to delete the cluster: swarmbook cancel PARAMS"
            ),
        )
        return found

    def _pending_reason(self, instance: Instance | None, terminated_id: str) -> str:
        """Describe why an instance is not ready, or return an empty string if it is ready.

        ``terminated_id`` identifies a terminated instance of the same name. EC2 accepts some orders and then terminates
        the instance at once, for example when it cannot create a disk.
        """
        if instance is None:
            return f"{terminated_id} was terminated" if terminated_id else "not found"
        if instance.state != "running":
            return f"{instance.id} is {instance.state}"
        if self._ssh_address(instance):
            return ""
        return f"{instance.id} is running, but has no {self._book.params.ec2_ssh_interface} address"

    def _node(self, instance: Instance, known: Node | None, progress: Progress) -> Node:
        """Convert an instance to a node.

        The host key is fetched once and then stays pinned. The public address can change at every start.
        """
        address = self._ssh_address(instance)
        endpoint = Endpoint(address, 22)
        pinned = known is not None and known.id == instance.id and self._book.cluster.is_pinned(known)
        key = known.host_key if known is not None and pinned else self._verify_host_key(instance, endpoint, progress)
        disk = instance.second_disk(self._instance_type(instance.instance_type))
        user = self._book.params.ec2_user
        # Docker and Consul are reached through SSH tunnels, so the security groups only need to allow SSH.
        return Node(
            name=instance.node,
            id=instance.id,
            private_address=instance.private_address,
            public_address=address,
            ssh=endpoint,
            host_key=key,
            user=user,
            disk=disk,
            tunnel=True,
        )

    def _verify_host_key(self, instance: Instance, endpoint: Endpoint, progress: Progress) -> str:
        """Fetch an instance's host key, and compare it with the keys on its console if there are any."""

        def read_console() -> tuple[bool, str]:
            progress.show(f"{instance.node}: waiting for the host keys on its console")
            match = _HOST_KEYS.search(self._api.console(instance.id))
            return match is not None, match[1] if match else "no host keys"

        key = wait_for_host_key(
            self._wait_for,
            self._scan,
            name=instance.node,
            endpoint=endpoint,
            progress=progress,
            timeout_s=self._book.params.wait_timeout,
            next=(
                "check that a security group allows port 22 from this computer, "
                "and that the address selected by ec2_ssh_interface is reachable; then run again"
            ),
        )
        started = time.monotonic()
        outcome = "the console shows no host keys, so the key from the first connection is trusted"
        try:
            console_keys: str = self._wait_for(
                f"the console of {instance.node} shows its host keys", read_console, timeout_s=self._console_s
            )
            if key.split()[1] not in "".join(console_keys.split()):
                raise HostKeyMismatch(
                    f"the SSH server at the address of {instance.node} presented a host key that is not on the "
                    "instance's console; nothing was sent to it",
                    where=str(endpoint),
                    wanted=f"one of the keys on the console of {instance.id}: {' '.join(console_keys.split())}",
                    seen=key,
                    next=(
                        "verify which machine is at this address; to read the console: "
                        f"aws ec2 get-console-output --region {self._api.region} --latest --instance-id {instance.id}"
                    ),
                )
            outcome = "the console confirms the host key"
        except WaitTimeout:
            pass
        command = (
            f"aws ec2 get-console-output --region {self._api.region} --latest --instance-id {instance.id}  # {outcome}"
        )
        self._book.transcript.record("here", command, 0, time.monotonic() - started)
        return key

    # -- removal -----------------------------------------------------------------------------------------------

    def doomed(self) -> list[str]:
        self._refuse_foreign_instances()
        found = [description for _, description in self.parts([each.node for each in self._active_instances()])]
        if group := self._cluster_group.find():
            found.append(f"security group {group.name} ({group.id})")
        return found + ([f"SSH key {self._key_name} in the account"] if self._api.has_key(self._key_name) else [])

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        return sorted(
            (each.node, f"instance {each.node} ({each.id}) with its disks and all their data")
            for each in self._active_instances()
            if each.node in names
        )

    def remove(self, names: Sequence[str]) -> None:
        timeout_s = self._book.params.wait_timeout
        with Progress() as progress:
            leaving = {f"{each.node} ({each.id})": each for each in self._active_instances() if each.node in names}
            fan_out(lambda instance: self._orders.terminate(instance, timeout_s, progress), leaving)

    def destroy(self) -> list[str]:
        removed = self.doomed()
        self.remove([each.node for each in self._active_instances()])
        self._cluster_group.delete(self._wait_for)
        if self._api.has_key(self._key_name):
            self._api.remove_key(self._key_name)
        return removed
