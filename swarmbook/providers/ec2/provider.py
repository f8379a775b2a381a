"""The ec2 provider, for Amazon EC2 and compatible services.

An instance belongs to the cluster if it has the cluster's tag and swarmbook ordered it with the cluster's SSH key. The
order includes the tags, so they are never missing. Security groups, networks and their rules are the account's: none is
made or changed.
"""

from __future__ import annotations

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
from swarmbook.base.text import many
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Endpoint, Node
from swarmbook.providers.base import Found, Offer
from swarmbook.providers.ec2.api import Ec2Api, installed
from swarmbook.providers.ec2.credentials import credentials
from swarmbook.providers.ec2.orders import Orders
from swarmbook.providers.ec2.types import CLUSTER, Image, Instance, Kind, Spec, Subnet
from swarmbook.providers.readiness import host_key, until_all_run
from swarmbook.render.progress import Progress
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.keys import scan_host_key

_STATES = {"pending": MachineState.COMING_UP, "stopping": MachineState.HALTED, "stopped": MachineState.HALTED}
#: What cloud-init writes on the console when an instance has started for the first time.
_HOST_KEYS = re.compile(r"-----BEGIN SSH HOST KEY KEYS-----(.*?)-----END SSH HOST KEY KEYS-----", re.DOTALL)
#: The client token of swarmbook's orders, or none on a service that does not report tokens. Other tools use other
#: formats.
_TOKEN = re.compile("([0-9a-f]{32})?")
#: Docker's names for EC2's architectures.
_ARCHITECTURES = {"x86_64": "amd64", "arm64": "arm64"}


class Ec2Provider:
    """See :class:`swarmbook.providers.base.Provider`.

    Args:
        book: The open book.
        scan: Asks for a host key.
        console_s: Seconds that an instance may take, once it answers over SSH, to write its host keys on its console.
        settle_s: Seconds that an order may take to show itself when its answer was lost.
        first_s: First pause between looks at what is waited for, seconds.
        slowest_s: Longest pause, seconds.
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
        self._console_s, self._settle_s = console_s, settle_s
        self._wait_for: Callable[..., Any] = partial(wait_for, first_s=first_s, slowest_s=slowest_s)
        self._kind: Callable[[str], Kind] = cache(lambda name: self._api.kind(name))
        self._image: Callable[[str], Image] = cache(lambda id: self._api.image(id))

    @cached_property
    def _api(self) -> Ec2Api:
        return Ec2Api(self._book.params.ec2_region, self._book.params.ec2_endpoint)

    @property
    def _orders(self) -> Orders:
        folder = self._book.cluster.folder / "orders"
        return Orders(self._api, self._instances, folder, self._book.transcript, self._wait_for, self._settle_s)

    # -- what is ours ------------------------------------------------------------------------------------------

    @property
    def _public_key(self) -> str:
        """The cluster's; empty while it has none."""
        path = self._book.cluster.key_file.with_suffix(".pub")
        return path.read_text(encoding="utf-8").strip() if path.exists() else ""

    @property
    def _key_name(self) -> str:
        """The name of the SSH key in the account.

        The name differs from that of any other cluster's key, and of any other key of a cluster with the same name.
        """
        digest = hashlib.sha256(" ".join(self._public_key.split()[:2]).encode()).hexdigest()
        return f"swarmbook-{self._book.cluster.name}-{digest[:16]}"

    def _instances(self) -> list[Instance]:
        """List what carries the cluster's tag, also what ends or has ended."""
        return self._api.instances(self._book.cluster.name)

    def _is_ours(self, instance: Instance) -> bool:
        """Tell whether swarmbook ordered an instance for this cluster.

        A copy of an instance has the same tags and key, but a different client token.
        """
        return instance.key == self._key_name and (
            bool(_TOKEN.fullmatch(instance.token)) or instance.id in [node.id for node in self._book.cluster.nodes]
        )

    def _living(self) -> list[Instance]:
        """List this cluster's instances that are there to stay."""
        return [each for each in self._instances() if self._is_ours(each) and not each.ending]

    def _ours(self) -> dict[str, Instance]:
        """Return this cluster's instances by name.

        Raises:
            WorldError: Two have the same name.
        """
        found: dict[str, Instance] = {}
        for instance in self._living():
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

    def _refuse_others(self) -> None:
        """Refuse to go on beside instances of another cluster of this name.

        Raises:
            ForeignData: There are some; or they are this one's, and its key is lost.
        """
        others = [each for each in self._instances() if not each.ending and not self._is_ours(each)]
        if others:
            ids = " ".join(each.id for each in others)
            raise ForeignData(
                f"instances tagged as cluster {self._book.cluster.name} already exist, "
                "but were created with another SSH key or another tool",
                where=f"{self._api.endpoint}, region {self._api.region}",
                wanted=f"instances with the key pair {self._key_name}, or no instances of this cluster",
                seen=", ".join(f"{each.id} ({each.node}): {each.key or 'no key pair'}" for each in others),
                next=(
                    "choose another name for `cluster`; "
                    f"if the instances are copies: aws ec2 delete-tags --tags Key={CLUSTER} --resources {ids}; "
                    f"if they are yours and their key is lost: aws ec2 terminate-instances --instance-ids {ids}"
                ),
            )

    # -- what it would be, and the plan ------------------------------------------------------------------------

    def prerequisites(self) -> list[Check]:
        rows = []
        for what, wanted, ask in (
            ("apache-libcloud", "installed", installed),
            ("credentials", "of an account", lambda: f"from {credentials().place}"),
        ):
            try:
                rows.append(Check("here", what, wanted, ask(), True))
            except UsageError as error:
                rows.append(Check("here", what, wanted, f"{error.what}; {error.next}", False))
        return rows

    def architecture(self) -> str:
        """Return the image's CPU architecture.

        Raises:
            UsageError: The instance type cannot run the image.
        """
        p = self._book.params
        kind, image = self._kind(p.ec2_type), self._image(p.ec2_image)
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
        return self._image(self._book.params.ec2_image).name

    @cached_property
    def _subnets(self) -> list[Subnet]:
        """The subnets over which new instances are spread, sorted by zone.

        Empty if ``ec2_subnet`` is set or EC2 must choose.

        Raises:
            UsageError: ``ec2_subnets`` spans several VPCs, or includes a zone without the instance type.
        """
        p = self._book.params
        if p.ec2_subnet:
            return []
        subnets, zones = self._api.subnets(p.ec2_subnets), self._api.zones(p.ec2_type)
        usable = [subnet for subnet in subnets if not zones or subnet.zone in zones]
        if p.ec2_subnets and (usable != subnets or len({subnet.vpc for subnet in subnets}) > 1):
            raise UsageError(
                f"ec2_subnets must be in one VPC, in zones that offer {p.ec2_type}; nothing was ordered",
                where="ec2_subnets",
                wanted=f"subnets of one VPC in {', '.join(sorted(zones)) or p.ec2_region}",
                seen="; ".join(f"{subnet.id}: {subnet.vpc}, {subnet.zone}" for subnet in subnets),
                next="correct ec2_subnets or ec2_type, then: swarmbook plan PARAMS --only 01",
            )
        return sorted(usable, key=lambda subnet: (subnet.zone, subnet.id))

    def offers(self, names: Sequence[str]) -> list[Offer]:
        self.architecture()
        p = self._book.params
        zones = (
            many(len({subnet.zone for subnet in self._subnets}), "zone") if self._subnets else "not spread over zones"
        )
        kind, image = self._kind(p.ec2_type), self._image(p.ec2_image)
        what = (
            f"{kind.name}: {kind.cpus} cores, {kind.memory_mb} MB, {p.ec2_os_disk} + {p.ec2_docker_disk} GB {p.ec2_disk_type}, "
            f"{image.name or image.id}, {p.ec2_region} ({zones})"
        )
        # EC2 does not say what it costs; libcloud's own list is old, and has zeros for what is not free.
        return [Offer(name, what, 0.0, priced=False) for name in names]

    def machines(self) -> list[Found]:
        self._refuse_others()
        return [
            Found(name, each.id, self._state(each), each.private_address, each.public_address)
            for name, each in self._ours().items()
        ]

    def states(self) -> dict[str, str]:
        return {each.node: f"instance {each.id} is {each.state}" for each in self._living()}

    def _state(self, instance: Instance) -> MachineState:
        if instance.state == "running":
            return MachineState.RUNNING if self._address(instance) else MachineState.COMING_UP
        return _STATES.get(instance.state, MachineState.UNKNOWN)

    def _address(self, instance: Instance) -> str:
        """Return where an instance is reached from here; empty while it has no such address."""
        private = self._book.params.ec2_ssh_interface == "private"
        return instance.private_address if private else instance.public_address

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        states = {machine.name: machine.state for machine in found}
        changes = []
        for name in names:
            state = states.get(name, MachineState.ABSENT)
            if state is MachineState.ABSENT:
                changes.append(Change(name, Action.ORDER, ("instance",)))
            elif state is MachineState.HALTED:
                changes.append(Change(name, Action.START_MACHINE, because="it was stopped"))
            elif state is not MachineState.RUNNING:
                changes.append(Change(name, Action.AWAIT_MACHINE, because="ordered before"))
        return changes

    # -- ordering ----------------------------------------------------------------------------------------------

    def _specs(self, names: Sequence[str], existing: Iterable[Instance]) -> dict[str, Spec]:
        """Describe the new instances, placing each in the zone with the fewest of the cluster's instances."""
        used = Counter(instance.zone for instance in existing)
        specs = {}
        for name in names:
            subnet = min(self._subnets, key=lambda each: used[each.zone], default=None)
            used.update([subnet.zone] if subnet else [])
            specs[name] = self._spec(name, subnet.id if subnet else self._book.params.ec2_subnet)
        return specs

    def _spec(self, name: str, subnet: str) -> Spec:
        p = self._book.params
        return Spec(
            cluster=self._book.cluster.name,
            node=name,
            image=self._image(p.ec2_image),
            kind=p.ec2_type,
            key=self._key_name,
            subnet=subnet,
            groups=tuple(p.ec2_security_groups),
            public=bool(subnet) and p.ec2_ssh_interface == "public",
            disks_gb=(p.ec2_os_disk, p.ec2_docker_disk),
            disk_type=p.ec2_disk_type,
            encrypted=p.ec2_encrypted,
        )

    def _register_key(self) -> None:
        if self._api.has_key(self._key_name):
            return
        try:
            self._api.register_key(self._public_key, self._key_name)
        except ProviderError:
            if not self._api.has_key(self._key_name):  # only the answer to a first try may have been lost
                raise

    def provision(self, changes: Sequence[Change]) -> None:
        have = self._ours() if changes else {}
        new = [change.host for change in changes if change.action is Action.ORDER and change.host not in have]
        specs = self._specs(new, have.values())
        if specs:
            self.architecture()
            self._register_key()

        def one(change: Change) -> None:
            if change.host in specs:
                self._orders.place(specs[change.host])
            elif change.action is Action.START_MACHINE:
                self._orders.start(have[change.host], self._book.params.wait_timeout)

        fan_out(one, {change.host: change for change in changes})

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

        def lacks() -> dict[str, str]:
            found.clear()
            found.update(self._ours())
            ended = {each.node: each.id for each in self._instances() if each.ending} if len(found) < len(names) else {}
            return {name: self._lacks(found.get(name), ended.get(name, "")) for name in names}

        until_all_run(
            self._wait_for,
            lacks,
            progress,
            timeout_s=self._book.params.wait_timeout,
            where=self._api.endpoint,
            next=(
                "run again to keep waiting; to see why an instance was terminated: "
                "aws ec2 describe-instances --instance-ids ID; to delete the cluster: swarmbook cancel PARAMS"
            ),
        )
        return found

    def _lacks(self, instance: Instance | None, ended: str) -> str:
        """Say, for a person, what an instance still lacks; empty for nothing.

        Args:
            instance: As it is.
            ended: Id of one of its name that has ended: EC2 takes some orders and ends them at once, for want of a
                disk, say.
        """
        if instance is None:
            return f"{ended} was terminated" if ended else "not found"
        if instance.state != "running":
            return f"{instance.id} is {instance.state}"
        if self._address(instance):
            return ""
        return f"{instance.id} is running, but has no {self._book.params.ec2_ssh_interface} address"

    def _node(self, instance: Instance, known: Node | None, progress: Progress) -> Node:
        """Return the node description that the phases need.

        The host key is pinned once. The public address can change at every start.
        """
        address = self._address(instance)
        end = Endpoint(address, 22)
        same = known is not None and known.id == instance.id and self._book.cluster.pins(known)
        key = known.host_key if known is not None and same else self._first_contact(instance, end, progress)
        disk = instance.second_disk(self._kind(instance.kind))
        user = self._book.params.ec2_user
        # Engine and Consul are reached through SSH: no security group has to let anything else in from here.
        return Node(
            instance.node, instance.id, instance.private_address, address, end, key, user=user, disk=disk, tunnel=True
        )

    def _first_contact(self, instance: Instance, end: Endpoint, progress: Progress) -> str:
        """Return the host key that an instance shows, which has to be the one on its console where that has any."""

        def writes() -> tuple[bool, str]:
            progress.show(f"{instance.node}: waiting for the host keys on its console")
            match = _HOST_KEYS.search(self._api.console(instance.id))
            return match is not None, match[1] if match else "no host keys"

        key = host_key(
            self._wait_for,
            self._scan,
            instance.node,
            end,
            progress,
            timeout_s=self._book.params.wait_timeout,
            next=(
                "check that a security group allows port 22 from this computer, "
                "and that the address selected by ec2_ssh_interface is reachable; then run again"
            ),
        )
        started, found = (
            time.monotonic(),
            "the console shows no host keys, so the key from the first connection is trusted",
        )
        try:
            written: str = self._wait_for(
                f"the console of {instance.node} shows its host keys", writes, timeout_s=self._console_s
            )
            if key.split()[1] not in "".join(written.split()):
                raise HostKeyMismatch(
                    f"the SSH server at the address of {instance.node} presented a host key that is not on the "
                    "instance's console; nothing was sent to it",
                    where=str(end),
                    wanted=f"one of the keys on the console of {instance.id}: {' '.join(written.split())}",
                    seen=key,
                    next=(
                        "verify which machine is at this address; to read the console: "
                        f"aws ec2 get-console-output --region {self._api.region} --latest --instance-id {instance.id}"
                    ),
                )
            found = "the console confirms the host key"
        except WaitTimeout:
            pass
        command = (
            f"aws ec2 get-console-output --region {self._api.region} --latest --instance-id {instance.id}  # {found}"
        )
        self._book.transcript.record("here", command, 0, time.monotonic() - started)
        return key

    # -- the end -----------------------------------------------------------------------------------------------

    def doomed(self) -> list[str]:
        self._refuse_others()
        found = [thing for _, thing in self.parts([each.node for each in self._living()])]
        return found + ([f"SSH key {self._key_name} in the account"] if self._api.has_key(self._key_name) else [])

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        return sorted(
            (each.node, f"instance {each.node} ({each.id}) with its disks and all their data")
            for each in self._living()
            if each.node in names
        )

    def remove(self, names: Sequence[str]) -> None:
        timeout_s = self._book.params.wait_timeout
        with Progress() as progress:
            leaving = {f"{each.node} ({each.id})": each for each in self._living() if each.node in names}
            fan_out(lambda instance: self._orders.end(instance, timeout_s, progress), leaving)

    def destroy(self) -> list[str]:
        things = self.doomed()
        self.remove([each.node for each in self._living()])
        if self._api.has_key(self._key_name):
            self._api.remove_key(self._key_name)
        return things
