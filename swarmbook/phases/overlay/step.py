"""Create the overlay network."""

import ipaddress
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.shared_probes import ask_cached
from swarmbook.book.step import Step
from swarmbook.components.host.esp import HAS_ESP, incompatible_engines
from swarmbook.components.host.routes import ROUTES, read_routes
from swarmbook.components.preconditions import ask_with_leader, require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.anchor import anchor_stack
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.command import Excerpt
from swarmbook.model.subnets import Networks, refuse_conflict
from swarmbook.params import Params
from swarmbook.ssh.commands import sh, shown_as
from swarmbook.ssh.probe import Facts, Probe, network, number, word

#: VXLAN overhead per packet, in bytes (RFC 7348: outer IP 20, UDP 8, VXLAN 8, inner Ethernet 14).
VXLAN_BYTES = 50
#: ESP overhead in bytes, which the engine subtracts from an encrypted overlay's MTU before rounding the MTU down. Its
#: parts: SPI 4, sequence number 4, IV 8, padding and next header 2, checksum 8.
#: https://github.com/moby/moby/blob/v26.1.4/libnetwork/drivers/overlay/encryption.go
ESP_BYTES = 26
_ESP_ALIGNMENT = 4
_DEFAULT_MTU = 1500
#: This option sets the underlay MTU. The overlay driver subtracts the VXLAN overhead itself.
_MTU_OPTION = "com.docker.network.driver.mtu"
#: This option enables encryption, whatever its value.
_ENCRYPTED_OPTION = "encrypted"
#: The lines of ``docker network inspect`` that a transcript shows.
_SHOWN_KEYS = tuple(f'"{key}":' for key in ("Scope", "Subnet", _MTU_OPTION, _ENCRYPTED_OPTION))


@dataclass(frozen=True)
class Network:
    """The desired or actual settings of an overlay network. The MTU is in bytes."""

    name: str
    subnet: str
    mtu: int
    driver: str = "overlay"
    encrypted: bool = False

    def __str__(self) -> str:
        return f"{self.driver}, {self.subnet}, MTU {self.mtu}, {'encrypted' if self.encrypted else 'not encrypted'}"


@dataclass(frozen=True)
class OverlayState:
    """The observed state of the overlay and of the nodes' links.

    Args:
        routes: The networks that each node uses.
        mtu: The MTU of the interface that carries each node's private address, in bytes.
        network: The overlay network; None if it does not exist.
        esp: Whether each node's kernel can encrypt an overlay.
        engines: Each node's Docker version.
    """

    routes: Mapping[str, Networks]
    mtu: Mapping[str, int]
    network: Network | None = None
    esp: Mapping[str, bool] = field(default_factory=dict)
    engines: Mapping[str, str] = field(default_factory=dict)


_NODE_NETWORK_SCRIPT = sh(
    "@!{routes}; ip -j -4 addr | as addresses; { @!{esp} && echo yes; } | as esp", routes=ROUTES, esp=HAS_ESP
)


def node_network_probe(address: str) -> Probe[tuple[Networks, int, bool]]:
    """Build a probe for a node's routed networks, the MTU of the interface with ``address``, and ESP support."""

    def read(facts: Facts) -> tuple[Networks, int, bool]:
        interfaces = json.loads("".join(facts["addresses"]))
        mtu = next(i["mtu"] for i in interfaces if any(a.get("local") == address for a in i["addr_info"]))
        return read_routes(facts), number(mtu, 1 << 20), any(facts["esp"])

    return Probe(_NODE_NETWORK_SCRIPT, read)


def container_mtu(underlay_mtu: int, encrypted: bool) -> int:
    """Return the MTU that the engine gives an overlay's containers for an underlay MTU, in bytes."""
    if not encrypted:
        return underlay_mtu - VXLAN_BYTES
    mtu = underlay_mtu - VXLAN_BYTES - ESP_BYTES
    return mtu - mtu % _ESP_ALIGNMENT


def swarm_network_probe(name: str) -> Probe[Network | None]:
    """Build a probe for a swarm network. The probe returns None if the network does not exist."""

    def read(facts: Facts) -> Network | None:
        found = json.loads("".join(facts["network"]) or "[]")
        if not found:
            return None
        options = found[0]["Options"] or {}
        underlay_mtu = number(options.get(_MTU_OPTION, _DEFAULT_MTU), 1 << 20)
        encrypted = _ENCRYPTED_OPTION in options
        subnet = network(found[0]["IPAM"]["Config"][0]["Subnet"])
        return Network(
            name=name,
            subnet=subnet,
            mtu=container_mtu(underlay_mtu, encrypted),
            driver=word(str(found[0]["Driver"])),
            encrypted=encrypted,
        )

    inspect = sh("docker network inspect @{name}", name=name)

    def show(lines: Sequence[str]) -> list[Excerpt]:
        found = read({"network": lines})
        if found is None:
            return []
        settings = "\n".join(line.strip() for line in lines if line.strip().startswith(_SHOWN_KEYS))
        return [Excerpt(inspect, settings, note=_describe_mtu(found))]

    return Probe(sh("@!{inspect} 2>/dev/null | as network", inspect=inspect), read, shown={"network": show})


def _describe_mtu(overlay: Network) -> str:
    overhead = "VXLAN and ESP" if overlay.encrypted else "VXLAN"
    return f"containers get MTU {overlay.mtu}, which leaves room for {overhead}"


def find_network(book: Book, manager: str) -> Network | None:
    """Return the cluster's overlay network, or None if it does not exist.

    Raises:
        WorldError: The swarm has no leader.
    """
    probe = swarm_network_probe(book.params.overlay_network)
    return ask_cached(book, book.fleet[manager], probe) or ask_with_leader(book, manager, probe)


class CreateOverlay(Step[OverlayState, Network]):
    """Create the overlay network.

    Raises:
        UsageError: The subnet conflicts with a network that a node uses.
        WorldError: The network exists with a different subnet or MTU, or encryption is required and a kernel lacks ESP.
    """

    name = "overlay network"

    def observe(self, book: Book) -> OverlayState:
        manager = require_swarm(book)
        addresses = {node.name: node.private_address for node in book.nodes}
        seen = book.fleet.each(lambda host: host.ask(node_network_probe(addresses[host.name])))
        routes = {name: found for name, (found, _, _) in seen.items()}
        mtu = {name: found for name, (_, found, _) in seen.items()}
        esp = {name: found for name, (_, _, found) in seen.items()}
        engines = {node.name: node.engine for node in book.engine(manager).swarm_nodes() if node.name in seen}
        return OverlayState(routes=routes, mtu=mtu, network=find_network(book, manager), esp=esp, engines=engines)

    def want(self, book: Book, seen: OverlayState) -> Network:
        return desired_network(book.params, seen)

    def plan(self, wanted: Network, seen: OverlayState) -> list[Change]:
        if wanted.encrypted and (conflict := incompatible_engines(seen.engines)):
            raise WorldError(
                "the nodes' Docker versions cannot share an encrypted overlay",
                where=wanted.name,
                wanted="compatible Docker versions on all nodes",
                seen=conflict,
                next="install the same Docker version on all nodes, and run again",
            )
        if seen.network is not None:
            fits = [seen.network.mtu <= container_mtu(mtu, seen.network.encrypted) for mtu in seen.mtu.values()]
            if seen.network != wanted and any(fits) and not all(fits):
                raise WorldError(
                    f"the nodes have different MTUs, and the smallest is too small for the network {wanted.name}",
                    where=min(seen.mtu, key=seen.mtu.__getitem__),
                    wanted=f"links that carry the network's packets of {seen.network.mtu} bytes",
                    seen=", ".join(f"{name}: MTU {mtu}" for name, mtu in seen.mtu.items()),
                    next="give all nodes the same MTU; then: swarmbook run PARAMS --only 06",
                    code=Code.PACKETS_TOO_LARGE,
                )
            if seen.network != wanted:
                raise WorldError(
                    f"the network {wanted.name} already exists with different settings",
                    where=wanted.name,
                    wanted=str(wanted),
                    seen=str(seen.network),
                    next="a network cannot be changed: restore the parameters, or choose another overlay_network. If no database "
                    f"uses it yet, remove it on a manager and run again: docker stack rm {anchor_stack(wanted.name)}; "
                    f"docker network rm {wanted.name}",
                )
            return []
        if wanted.encrypted and (lacking := [name for name, supported in seen.esp.items() if not supported]):
            raise WorldError(
                f"an encrypted overlay requires ESP, which is missing from the kernel of {', '.join(lacking)}",
                where=", ".join(lacking),
                wanted="ESP with AES-GCM, xt_policy and xt_bpf in every node's kernel",
                seen="ip xfrm state add or iptables failed",
                next="run modprobe -a esp4 xt_policy xt_bpf, or install a kernel with these modules; or set overlay_encrypted: auto",
            )
        options = _ENCRYPTED_OPTION if wanted.encrypted else ""
        return [
            Change(
                "cluster",
                Action.CREATE_NETWORK,
                name=wanted.name,
                subnet=wanted.subnet,
                mtu=wanted.mtu,
                options=options,
            )
        ]

    def apply(self, book: Book, wanted: Network, seen: OverlayState, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.CREATE_NETWORK):
                name = change.name
                subnet = change.subnet
                encrypted = change.options.split()
                underlay_mtu = change.mtu + VXLAN_BYTES + (ESP_BYTES if encrypted else 0)
                options = [f"{_MTU_OPTION}={underlay_mtu}", *encrypted]
                create = sh(
                    "docker network create --driver overlay --attachable --subnet @{subnet} @{options} "
                    "--label @{label} @{name} >/dev/null",
                    subnet=subnet,
                    options=[word for option in options for word in ("--opt", option)],
                    label=f"{stack.CLUSTER_LABEL}={book.cluster.name}",
                    name=name,
                )
                note = f"{underlay_mtu} is the MTU between the nodes"
                book.fleet[require_swarm(book)].run(shown_as(create, Excerpt(create, note=note, is_emphasized=True)))

    def verify(self, wanted: Network, seen: OverlayState) -> list[Check]:
        actual = seen.network or Network(wanted.name, "none", 0, "no")
        return [
            equal(
                "cluster",
                f"network {wanted.name}",
                f"{wanted.driver} {wanted.subnet}",
                f"{actual.driver} {actual.subnet}",
            ),
            equal("cluster", "MTU", wanted.mtu, actual.mtu),
            equal("cluster", "encrypted", "yes" if wanted.encrypted else "no", "yes" if actual.encrypted else "no"),
        ]

    def assume(self, ahead: Forecast, params: Params, seen: OverlayState | None) -> OverlayState:
        return seen or OverlayState({}, dict.fromkeys(params.nodes, _DEFAULT_MTU))


def desired_network(params: Params, observed: OverlayState) -> Network:
    """Return the network that the parameters describe.

    The default MTU is the smallest node MTU minus the overhead. With ``overlay_encrypted: auto``, an existing network
    keeps its setting, and a new network is encrypted if every node supports it.
    """
    if observed.network is None:
        refuse_conflict("overlay_subnet", params.subnets(), observed.routes)
    if params.overlay_encrypted == "auto":
        encrypted = (
            observed.network.encrypted if observed.network else bool(observed.esp) and all(observed.esp.values())
        )
    else:
        encrypted = params.overlay_encrypted == "always"
    mtu = params.overlay_mtu or container_mtu(min(observed.mtu.values()), encrypted)
    if encrypted:
        mtu -= mtu % _ESP_ALIGNMENT
    return Network(params.overlay_network, str(ipaddress.ip_network(params.overlay_subnet)), mtu, encrypted=encrypted)


create_overlay = CreateOverlay()
