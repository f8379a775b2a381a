"""The softlayer provider, for IBM Cloud Classic.

A cluster's name does not prove ownership, because two users of one account can choose the same name. Each order
therefore carries a mark (user data) with the fingerprint of the cluster's SSH key. Tags are not enough, because they
need a second call, which an interrupted run may never make. To avoid duplicate orders, the provider looks for an
instance before ordering it, and again after a lost response.
"""

import time
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import (
    ForeignData,
    UsageError,
    WorldError,
)
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.docker.host_engine import check_engine_available
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check
from swarmbook.model.health import MachineState
from swarmbook.model.node import Endpoint, Node
from swarmbook.providers.base import Found, Offer
from swarmbook.providers.readiness import wait_for_host_key, wait_until_running
from swarmbook.providers.softlayer.api import SoftLayerApi
from swarmbook.providers.softlayer.orders import Orders
from swarmbook.providers.softlayer.simulator.service import endpoint
from swarmbook.providers.softlayer.ssh_key import RegisteredKey
from swarmbook.providers.softlayer.types import Instance, Price, Spec
from swarmbook.render.progress import Progress
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.keys import scan_host_key

#: The second disk is device "2" of the order, because device "1" is swap. Devices appear as xvda, xvdb and xvdc, as
#: they also did in the 2016 walkthrough.
_DOCKER_DISK = "/dev/xvdc"


class SoftLayerProvider:
    """SoftLayer implementation of :class:`swarmbook.providers.base.Provider`.

    Args:
        api: The API client. By default, it is built from the parameters and the environment.
        scan: Fetches the host key from an SSH server.
        settle_s: Seconds to wait for an instance to appear after the response to its order was lost.
        first_s: Initial polling interval, in seconds.
        slowest_s: Maximum polling interval, in seconds.
    """

    name = "softlayer"
    logs_in = False

    def __init__(
        self,
        book: Book,
        *,
        api: SoftLayerApi | None = None,
        scan: Callable[[Endpoint], str] = scan_host_key,
        settle_s: float = 60,
        first_s: float = 1,
        slowest_s: float = 5,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        self._book = book
        self._injected_api = api
        self._scan = scan
        self._settle_s = settle_s
        self._wait_for: Callable[..., Any] = partial(wait_for, first_s=first_s, slowest_s=slowest_s, sleep=sleep)

    @cached_property
    def _api(self) -> SoftLayerApi:
        params = self._book.params
        api = self._injected_api or SoftLayerApi(
            *endpoint(params.sl_endpoint, self._book.cluster.root, params.lab_base_image)
        )
        api.transcript = self._book.transcript
        return api

    # -- ownership ---------------------------------------------------------------------------------------------

    @property
    def _tag(self) -> str:
        return f"swarmbook-{self._book.cluster.name}"

    def _ownership_mark(self, name: str) -> str:
        return f"{self._tag} {name} {self._key.fingerprint()}"

    def _tags(self) -> list[str]:
        return [self._tag, *(tag for tag in self._book.params.sl_tags if tag != self._tag)]

    def _instances(self) -> list[Instance]:
        return self._api.instances(self._book.params.sl_domain, self._tag)

    def _has_our_name(self, instance: Instance) -> bool:
        """Tell whether an instance's tag or ownership mark (user data) names this cluster.

        The mark's key fingerprint is not compared, because earlier releases wrote none.
        """
        marked = any(mark.split()[:2] == [self._tag, instance.hostname] for mark in instance.marks)
        return marked or self._tag in instance.tags

    def _has_our_key(self, instance: Instance) -> bool:
        """Tell whether an instance was ordered with this cluster's SSH key, or is in its inventory."""
        key = self._key.fingerprint()
        ordered = bool(key) and (key in instance.keys or self._ownership_mark(instance.hostname) in instance.marks)
        return ordered or self._node_id(instance) in [node.id for node in self._book.cluster.nodes]

    def _is_ours(self, instance: Instance) -> bool:
        return self._has_our_name(instance) and self._has_our_key(instance)

    def _instances_by_name(self) -> dict[str, Instance]:
        found: dict[str, Instance] = {}
        for instance in self._instances():
            if not self._is_ours(instance):
                continue
            if instance.hostname in found:
                ids = f"{found[instance.hostname].id} and {instance.id}"
                raise WorldError(
                    f"two instances are named {instance.hostname}",
                    where=self._api.endpoint,
                    wanted="one instance per node",
                    seen=f"ids {ids}",
                    next=f"compare the two instances with slcli vs detail ID, and cancel the duplicate: slcli vs cancel {instance.id}",
                    code=Code.INSTANCE_TWICE,
                )
            found[instance.hostname] = instance
        return found

    def _mark_if_simulated(self, text: str) -> str:
        """Prefix text with REHEARSAL when using the simulator, so that it cannot be mistaken for real output."""
        return f"REHEARSAL: {text}" if self._api.rehearsal else text

    # -- price and plan ----------------------------------------------------------------------------------------

    def _spec(self, name: str) -> Spec:
        params = self._book.params
        return Spec(
            hostname=name,
            domain=params.sl_domain,
            datacenter=params.sl_region,
            os_code=params.sl_os,
            cpus=params.sl_cpu,
            memory_mb=params.sl_memory,
            hourly=params.sl_billing == "hourly",
            local_disk=params.sl_local_disk,
            disks_gb=(params.sl_os_disk, params.sl_docker_disk),
            nic_mbps=params.sl_network_speed,
            public_vlan=params.sl_public_vlan,
            private_vlan=params.sl_private_vlan,
            mark=self._ownership_mark(name),
        )

    def prerequisites(self) -> list[Check]:
        if self._book.params.sl_endpoint == "rehearsal":
            return [check_engine_available()]
        try:
            params = self._book.params
            actual = f"for {SoftLayerApi(*endpoint(params.sl_endpoint, self._book.cluster.root, params.lab_base_image)).endpoint}"
        except UsageError as error:
            return [Check("here", "credentials", wanted="available", seen=f"{error.what}; {error.next}", ok=False)]
        return [Check("here", "credentials", wanted="available", seen=actual, ok=True)]

    def architecture(self) -> str:
        return "amd64"

    def system(self) -> str:
        return self._book.params.sl_os

    def offers(self, names: Sequence[str]) -> list[Offer]:
        spec, price = self._spec_and_price
        return [Offer(name, self._mark_if_simulated(spec.describe()), price.hourly, price.monthly) for name in names]

    @cached_property
    def _spec_and_price(self) -> tuple[Spec, Price]:
        """Return the price of a node, which is the same for all nodes.

        Options that the account does not offer are reported before anything is ordered.
        """
        spec = self._spec(self._book.params.nodes[0])
        offering = self._api.order_options()
        for name, value, offered in (
            ("sl_region", spec.datacenter, offering.datacenters),
            ("sl_os", spec.os_code, offering.systems),
        ):
            if value not in offered:
                raise UsageError(
                    f"the account does not offer {name} {value}",
                    where=self._api.endpoint,
                    wanted=f"one of: {', '.join(offered)}",
                    seen=value,
                    next=f"correct {name} in the parameters",
                    code=Code.NOT_OFFERED,
                )
        self._key.find()
        return spec, self._api.price(spec)

    def machines(self) -> list[Found]:
        params = self._book.params
        for instance in self._instances():
            if (
                instance.hostname in params.nodes
                and instance.domain == params.sl_domain
                and not self._is_ours(instance)
            ):
                raise ForeignData(
                    f"the instance {instance.fqdn} already exists and does not belong to this cluster",
                    where=f"{self._api.endpoint}, id {instance.id}",
                    wanted=f"the tag {self._tag} and the cluster's SSH key, or no instance of that name",
                    seen=f"tags: {', '.join(instance.tags) or 'none'}",
                    next=(
                        "choose other names in `nodes`, or another sl_domain; if it has the cluster's SSH key and only "
                        f"lacks the tag: slcli vs edit {instance.id} --tag {self._tag}"
                    ),
                )
        return [
            Found(
                name=name,
                id=self._node_id(instance),
                state=self._state(instance),
                private_address=instance.private_address,
                public_address=instance.public_address,
            )
            for name, instance in self._instances_by_name().items()
        ]

    def states(self) -> dict[str, str]:
        return {
            instance.hostname: self._mark_if_simulated(
                f"instance {instance.id} is "
                f"{instance.power.lower() or 'in an unknown state'}{instance.transaction and f': {instance.transaction}'}"
            )
            for instance in self._instances()
            if self._is_ours(instance)
        }

    def _node_id(self, instance: Instance) -> str:
        return f"rehearsal-{instance.id}" if self._api.rehearsal else str(instance.id)

    def _state(self, instance: Instance) -> MachineState:
        if not self._has_addresses(instance) or not instance.provisioned:
            return MachineState.COMING_UP
        if instance.power != "RUNNING":
            return MachineState.COMING_UP if instance.transaction else MachineState.HALTED
        return MachineState.RUNNING if set(self._tags()) <= set(instance.tags) else MachineState.UNTAGGED

    def _has_addresses(self, instance: Instance) -> bool:
        public = instance.public_address or self._book.params.sl_ssh_interface == "private"
        return bool(public and instance.private_address)

    def plan(self, names: Sequence[str], found: Sequence[Found]) -> list[Change]:
        states = {machine.name: machine.state for machine in found}
        changes = []
        for name in names:
            state = states.get(name, MachineState.ABSENT)
            if state is MachineState.ABSENT:
                changes.append(Change(name, Action.ORDER, name=self._mark_if_simulated("instance")))
            elif state is MachineState.COMING_UP:
                changes.append(Change(name, Action.AWAIT_MACHINE, because="ordered before"))
            elif state is MachineState.HALTED:
                changes.append(Change(name, Action.START_MACHINE, because="it was switched off"))
            elif state is not MachineState.RUNNING:
                changes.append(Change(name, Action.TAG, names=tuple(self._tags())))
        return changes

    @property
    def _orders(self) -> Orders:
        def list_instances() -> list[Instance]:
            return [instance for instance in self._instances() if self._has_our_key(instance)]

        return Orders(self._api, list_instances, self._book.transcript, self._wait_for, self._settle_s)

    @cached_property
    def _key(self) -> RegisteredKey:
        return RegisteredKey(
            self._api, self._book.cluster, str(self._book.params.sl_ssh_key_label) or self._tag, self._tag
        )

    # -- ordering ----------------------------------------------------------------------------------------------

    def provision(self, changes: Sequence[Change]) -> None:
        orders = [change.host for change in changes if change.action is Action.ORDER]
        key = self._key.ensure() if orders else 0
        before = {instance.id for instance in self._instances()}
        existing = self._instances_by_name()
        timeout_s = self._book.params.sl_wait_timeout

        def apply(change: Change) -> None:
            instance = existing.get(change.host)
            if instance is None:
                instance_id = self._orders.place(
                    self._spec(change.host), key=self._key, key_id=key, tags=self._tags(), before=before
                )
                self._orders.tag(instance_id, self._tags(), timeout_s)
                return
            if change.action is Action.START_MACHINE:
                self._api.power_on(instance.id)
            if not set(self._tags()) <= set(instance.tags):
                self._orders.tag(instance.id, list(dict.fromkeys([*instance.tags, *self._tags()])), timeout_s)

        fan_out(apply, {change.host: change for change in changes})

    # -- waiting -----------------------------------------------------------------------------------------------

    def wait(self, names: Sequence[str]) -> list[Node]:
        with Progress() as progress:
            instances = self._wait_until_up(names, progress)
            known = {node.name: node for node in self._book.cluster.nodes}
            return list(
                fan_out(
                    lambda name: self._node(instances[name], known.get(name), progress), {name: name for name in names}
                ).values()
            )

    def _wait_until_up(self, names: Sequence[str], progress: Progress) -> dict[str, Instance]:
        found: dict[str, Instance] = {}

        def pending_reasons() -> dict[str, str]:
            found.clear()
            found.update(self._instances_by_name())
            return {name: self._pending_reason(found.get(name)) for name in names}

        wait_until_running(
            self._wait_for,
            pending_reasons,
            progress,
            timeout_s=self._book.params.sl_wait_timeout,
            where=self._api.endpoint,
            next="run again to keep waiting; for details: slcli vs detail ID; to delete the cluster: swarmbook cancel PARAMS",
        )
        return found

    def _pending_reason(self, instance: Instance | None) -> str:
        """Describe why an instance is not ready, or return an empty string if it is ready."""
        if instance is None:
            return "not found"
        state = self._state(instance)
        if state in (MachineState.RUNNING, MachineState.UNTAGGED):
            return ""
        if state is not MachineState.COMING_UP:
            return str(state)
        if instance.transaction or not instance.provisioned:
            return f"id {instance.id}, {instance.transaction or 'not provisioned yet'}"
        return (
            f"id {instance.id} is running, but has no {'private' if not instance.private_address else 'public'} address"
        )

    def _node(self, instance: Instance, known: Node | None, progress: Progress) -> Node:
        """Convert an instance to a node. The host key is fetched on first contact and then stays pinned."""
        private = self._book.params.sl_ssh_interface == "private"
        address = instance.private_address if private else instance.public_address
        ssh_endpoint = Endpoint(address, 22)
        id = self._node_id(instance)
        pinned = known.host_key if known is not None and known.id == id and self._book.cluster.is_pinned(known) else ""
        # Docker and Consul are reached through SSH tunnels, so their ports need not be open to the internet or the
        # account's VPN.
        key = pinned or wait_for_host_key(
            self._wait_for,
            self._scan,
            name=instance.hostname,
            endpoint=ssh_endpoint,
            progress=progress,
            timeout_s=self._book.params.wait_timeout,
            next="check that this computer can reach the address (sl_ssh_interface: private requires the account's VPN), then run again",
        )
        return Node(
            name=instance.hostname,
            id=id,
            private_address=instance.private_address,
            public_address=address,
            ssh=ssh_endpoint,
            host_key=key,
            disk=_DOCKER_DISK,
            tunnel=True,
        )

    # -- removal -----------------------------------------------------------------------------------------------

    def doomed(self) -> list[str]:
        named = [instance for instance in self._instances() if self._has_our_name(instance)]
        found = [description for _, description in self.parts([instance.hostname for instance in named])]
        # Instances with this cluster's name but another SSH key may still be ours, if the cluster's directory was lost.
        # Fail instead of reporting that there is nothing to remove.
        if named and not found:
            raise ForeignData(
                f"the instances of cluster {self._book.cluster.name} were ordered with another SSH key; nothing was removed",
                where=self._api.endpoint,
                wanted=f"instances ordered with {self._book.cluster.key_file}",
                seen=", ".join(f"{instance.fqdn} (id {instance.id})" for instance in named),
                next=(
                    "in the project directory that created them: swarmbook cancel PARAMS; "
                    "if they are yours and that directory is lost: slcli vs cancel ID"
                ),
            )
        return sorted(found) + [
            self._mark_if_simulated(f"SSH key {key.label} (id {key.id}) in the account")
            for key in self._key.registered_by_cluster()
        ]

    def parts(self, names: Sequence[str]) -> list[tuple[str, str]]:
        return sorted(
            (
                instance.hostname,
                self._mark_if_simulated(f"instance {instance.fqdn} (id {instance.id}) with all its data"),
            )
            for instance in self._instances()
            if self._is_ours(instance) and instance.hostname in names
        )

    def remove(self, names: Sequence[str]) -> None:
        self._cancel([instance for instance in self._instances() if instance.hostname in names])

    def _cancel(self, instances: Sequence[Instance]) -> None:
        """Cancel the given instances that belong to this cluster, and wait until they are gone."""
        with Progress() as progress:
            ours = {f"{instance.fqdn} ({instance.id})": instance for instance in instances if self._is_ours(instance)}
            timeout_s = self._book.params.sl_wait_timeout
            fan_out(lambda instance: self._orders.cancel(instance, timeout_s, progress), ours)

    def destroy(self) -> list[str]:
        names = self.doomed()
        self._cancel(self._instances())
        for key in self._key.registered_by_cluster():
            self._api.remove_key(key.id)
        return names
