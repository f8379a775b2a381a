"""Install a firewall that opens the cluster's ports to its nodes only."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.firewall.exposure import public_port_checks
from swarmbook.components.firewall.host_firewall import add_rules, remove_rules, required_rules
from swarmbook.components.firewall.nftables import FILES, FIREWALL, TABLE, FirewallState, rules_for, rules_hash
from swarmbook.components.firewall.ports import NODES_AND_CONTAINERS, AllowedSources, Port, cluster_ports
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.node import Node
from swarmbook.params import Params
from swarmbook.phases.firewalls.apply import (
    confirm_rules,
    load_rules,
    remove_firewall,
    require_connectivity,
    roll_back,
    timed_out_ports,
)
from swarmbook.ssh.commands import Script


@dataclass(frozen=True)
class DesiredFirewalls:
    """The desired state of the nodes' firewalls.

    Args:
        clients: The networks that may connect to each client port, by port number.
        rules: The nftables rules of each node.
        host_rules: The rules that each node's own firewall needs.
    """

    enabled: bool
    ports: tuple[Port, ...]
    clients: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    rules: Mapping[str, str] = field(default_factory=dict)
    host_rules: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def port_rules(self) -> tuple[str, ...]:
        """List each port with its allowed sources."""
        return tuple(f"{port} for {self.describe_sources(port)}" for port in self.ports)

    def describe_sources(self, port: Port) -> str:
        """Describe the sources that may connect to a port."""
        words = {AllowedSources.NODES: "the nodes", AllowedSources.CONTAINERS: "their own containers"}
        found = [word for users, word in words.items() if users in port.users]
        return ", ".join([*found, *(self.clients[port.number] if AllowedSources.CLIENTS in port.users else ())])


def desired_firewalls(params: Params, nodes: Sequence[Node], states: Mapping[str, FirewallState]) -> DesiredFirewalls:
    """Return the desired firewalls.

    Another database on the same swarm has its own parameters, so the existing rules for its port are kept.
    """
    ports = cluster_ports(params)
    own_ports = {port.number for port in ports if port.protocol == "tcp"}
    others: dict[int, tuple[str, ...]] = {}
    for firewall in states.values():
        others.update({port: clients for port, clients in firewall.databases.items() if port not in own_ports})
    own_clients = {port.number: tuple(params.mariadb_clients) for port in ports if AllowedSources.CLIENTS in port.users}
    ports += [
        Port("tcp", port, "another database", NODES_AND_CONTAINERS | AllowedSources.CLIENTS) for port in sorted(others)
    ]
    clients = dict(sorted({**others, **own_clients}.items()))
    addresses = [node.private_address for node in nodes]
    near = sorted({node.near for node in nodes if node.near})
    rules = {
        node.name: rules_for(node.private_address, nodes=addresses, near=near, clients=clients, ports=ports)
        for node in nodes
    }
    host_rules = {}
    for node in nodes:
        if node.name in states:
            peers = [address for address in (*addresses, *near) if address != node.private_address]
            host_rules[node.name] = required_rules(states[node.name].host_firewall, node.private_address, peers, ports)
    return DesiredFirewalls(
        enabled=params.has_firewall(), ports=tuple(ports), clients=clients, rules=rules, host_rules=host_rules
    )


class ConfigureFirewalls(Step[Mapping[str, FirewallState], DesiredFirewalls]):
    """Install or remove the nodes' firewalls.

    Raises:
        OutOfOrder: ``nft`` is missing. Notebook 02 installs it.
        WorldError: A kernel lacks nftables, or the new rules blocked a required connection and were rolled back.
    """

    name = "firewall"

    def observe(self, book: Book) -> Mapping[str, FirewallState]:
        return book.fleet.each(lambda host: host.ask(FIREWALL))

    def want(self, book: Book, seen: Mapping[str, FirewallState]) -> DesiredFirewalls:
        return desired_firewalls(book.params, book.nodes, seen)

    def plan(self, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState]) -> list[Change]:
        changes = []
        for host, firewall in seen.items():
            if not wanted.enabled:
                if firewall.installed:
                    changes.append(Change(host, Action.REMOVE_WALL, table=TABLE, paths=FILES))
                continue
            _require_nftables(host, firewall)
            if why := _describe_drift(wanted.rules[host], firewall):
                because = "" if not firewall.installed else why
                changes.append(Change(host, Action.WALL, rules=wanted.port_rules(), because=because))
            required = wanted.host_rules.get(host, ())
            if missing := firewall.host_firewall.missing(required):
                changes.append(Change(host, Action.OPEN_PORTS, rules=tuple(missing)))
            if stale := [
                rule
                for rule in firewall.host_firewall.swarmbook_rules
                if firewall.host_firewall.manager and rule not in required
            ]:
                changes.append(Change(host, Action.CLOSE_PORTS, rules=tuple(stale)))
        return changes

    def apply(
        self, book: Book, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState], changes: list[Change]
    ) -> None:
        with Todo(changes) as todo:
            book.fleet.each(remove_firewall, [change.host for change in todo.take(Action.REMOVE_WALL)])
            names = [change.host for change in todo.take(Action.WALL)]
            for action, script in ((Action.OPEN_PORTS, add_rules), (Action.CLOSE_PORTS, remove_rules)):
                _run_each(book, {change.host: script(change.rules) for change in todo.take(action)})
        if not names:
            return
        before = timed_out_ports(book, wanted.ports)
        try:
            book.fleet.each(lambda host: load_rules(host, wanted.rules[host.name]), names)
            require_connectivity(book, wanted.ports, before)
            confirm_rules(book, names)
        except BaseException:
            book.fleet.each(roll_back, names)
            raise

    def verify(self, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState]) -> list[Check]:
        if not wanted.enabled:
            return [
                equal(host, "firewall", "none", "present" if firewall.installed else "none")
                for host, firewall in seen.items()
            ]
        rows = []
        for host, firewall in seen.items():
            why = _describe_drift(wanted.rules[host], firewall)
            rows.append(
                Check(
                    host,
                    "firewall",
                    wanted="loaded, unchanged, enabled at boot",
                    seen=why or "loaded, unchanged, enabled at boot",
                    ok=not why,
                )
            )
            if manager := firewall.host_firewall.manager:
                missing = firewall.host_firewall.missing(wanted.host_rules[host])
                rows.append(equal(host, f"rules missing in {manager}", "none", "; ".join(missing) or "none"))
            audiences: dict[str, list[str]] = {}
            for port in wanted.ports:
                audiences.setdefault(wanted.describe_sources(port), []).append(str(port))
            rows += [
                Check(
                    host,
                    f"ports restricted to {sources}",
                    wanted=" ".join(ports),
                    seen="unrestricted" if why else " ".join(ports),
                    ok=not why,
                )
                for sources, ports in audiences.items()
            ]
        return rows

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, FirewallState] | None
    ) -> Mapping[str, FirewallState]:
        return {
            name: FirewallState() if name in ahead.absent else (seen or {}).get(name, FirewallState())
            for name in params.nodes
        }


configure_firewall = ConfigureFirewalls()


def _run_each(book: Book, scripts: Mapping[str, Script]) -> None:
    book.fleet.each(lambda host: host.run(scripts[host.name]), scripts)


def _require_nftables(host: str, firewall: FirewallState) -> None:
    if not firewall.tool:
        raise OutOfOrder(
            f"nft is not installed on {host}; run notebook 02 first",
            where=host,
            wanted="the nftables package, which notebook 02 installs",
            next="swarmbook run PARAMS --from 02",
        )
    if firewall.error:
        raise WorldError(
            f"the kernel of {host} does not accept nftables rules, so the firewall cannot be installed; nothing was changed",
            where=host,
            wanted="a kernel with nf_tables",
            seen=firewall.error,
            next=(
                "run modprobe nf_tables, or install a kernel with that module; "
                "or set firewall: never, and restrict the cluster's ports outside the nodes"
            ),
        )


def _describe_drift(rules: str, firewall: FirewallState) -> str:
    if not firewall.loaded:
        return "not loaded"
    if firewall.rules != rules_hash(rules):
        return "different rules"
    if not firewall.intact:
        return "changed by hand"
    return "" if firewall.enabled_at_boot else "not enabled at boot"


def firewall_check(host: str, firewall: FirewallState) -> Check:
    """Check that a firewall is loaded, unmodified since its confirmation, and enabled at boot.

    This is a pure function.
    """
    problem = "" if firewall.loaded else "not loaded"
    problem = (
        problem
        or ("" if firewall.intact else "modified manually")
        or ("" if firewall.enabled_at_boot else "not loaded at boot")
    )
    return Check(
        host,
        "firewall",
        wanted="active",
        seen=f"{problem}; to repair it: swarmbook run PARAMS --only 03" if problem else "active",
        ok=not problem,
    )


@look()
def check_firewall(book: Book) -> CheckTable:
    """Check that the firewalls are active and that the cluster's ports are closed on public addresses."""
    firewalls = book.fleet.each(lambda host: host.ask(FIREWALL)) if book.params.has_firewall() else {}
    rows = [firewall_check(host, firewall) for host, firewall in firewalls.items()]
    return CheckTable([*rows, *public_port_checks(book, before_wall=False)])
