"""Install a firewall that opens the cluster's ports to its nodes only."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.base.errors import OutOfOrder, WorldError
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.firewall.host_firewall import add_rules, remove_rules, required_rules
from swarmbook.components.firewall.nftables import FILES, TABLE, WALL, FirewallState, rules_for, sum_of
from swarmbook.components.firewall.outside import outside_checks
from swarmbook.components.firewall.ports import SERVED, Port, Users, wanted_ports
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.node import Node
from swarmbook.params import Params
from swarmbook.phases.firewalls.apply import confirm_all, pull_down, put_up, still_reached, take_back, unanswered
from swarmbook.ssh.commands import Script


@dataclass(frozen=True)
class DesiredFirewalls:
    """How the nodes' walls should be.

    Args:
        on: Whether they get any.
        ports: The cluster's ports.
        clients: Networks whose hosts may use a port that is for clients, by its number.
        rules: Of each node.
        host_rules: The rules that each node's own firewall needs.
    """

    on: bool
    ports: tuple[Port, ...]
    clients: Mapping[int, tuple[str, ...]] = field(default_factory=dict)
    rules: Mapping[str, str] = field(default_factory=dict)
    host_rules: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def things(self) -> tuple[str, ...]:
        """List each port, and for whom it is."""
        return tuple(f"{port} for {self.whom(port)}" for port in self.ports)

    def whom(self, port: Port) -> str:
        """Say for whom a port is."""
        words = {Users.NODES: "the nodes", Users.CONTAINERS: "their own containers"}
        found = [word for users, word in words.items() if users in port.users]
        return ", ".join([*found, *(self.clients[port.number] if Users.CLIENTS in port.users else ())])


def wanted_walls(params: Params, nodes: Sequence[Node], seen: Mapping[str, FirewallState]) -> DesiredFirewalls:
    """Return how the walls should be.

    Another database on the same swarm has parameters of its own: what the walls say of its port stays.

    Args:
        params: The parameters.
        nodes: All of them, with their addresses.
        seen: The walls as they are.
    """
    ports = wanted_ports(params)
    shown = {port.number for port in ports if port.protocol == "tcp"}
    others = {port: clients for wall in seen.values() for port, clients in wall.databases.items() if port not in shown}
    mine = {port.number: tuple(params.mariadb_clients) for port in ports if Users.CLIENTS in port.users}
    ports += [Port("tcp", port, "another database", SERVED | Users.CLIENTS) for port in sorted(others)]
    clients = dict(sorted({**others, **mine}.items()))
    addresses, near = [node.private_address for node in nodes], sorted({node.near for node in nodes if node.near})
    rules = {node.name: rules_for(node.private_address, addresses, near, clients, ports) for node in nodes}
    host_rules = {
        node.name: required_rules(
            seen[node.name].host_firewall,
            node.private_address,
            [address for address in (*addresses, *near) if address != node.private_address],
            ports,
        )
        for node in nodes
        if node.name in seen
    }
    return DesiredFirewalls(params.walled(), tuple(ports), clients, rules, host_rules)


class Build(Step[Mapping[str, FirewallState], DesiredFirewalls]):
    """Put up the nodes' walls, or take them down.

    Raises:
        OutOfOrder: ``nft`` is missing; 02 installs it.
        WorldError: A kernel has no nftables; or a wall shut what must stay open, and was taken back.
    """

    name = "wall"

    def observe(self, book: Book) -> Mapping[str, FirewallState]:
        return book.fleet.each(lambda host: host.ask(WALL))

    def want(self, book: Book, seen: Mapping[str, FirewallState]) -> DesiredFirewalls:
        return wanted_walls(book.params, book.nodes, seen)

    def plan(self, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState]) -> list[Change]:
        changes = []
        for host, wall in seen.items():
            if not wanted.on:
                if wall.there:
                    changes.append(Change(host, Action.REMOVE_WALL, (TABLE, *FILES)))
                continue
            _can_stand(host, wall)
            if why := _differs(wanted.rules[host], wall):
                because = "" if not wall.there else why
                changes.append(Change(host, Action.WALL, wanted.things(), because=because))
            required = wanted.host_rules.get(host, ())
            if missing := wall.host_firewall.missing(required):
                changes.append(Change(host, Action.OPEN_PORTS, tuple(missing)))
            if stale := [
                rule for rule in wall.host_firewall.ours if wall.host_firewall.manager and rule not in required
            ]:
                changes.append(Change(host, Action.CLOSE_PORTS, tuple(stale)))
        return changes

    def apply(
        self, book: Book, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState], changes: list[Change]
    ) -> None:
        with Todo(changes) as todo:
            book.fleet.each(pull_down, [change.host for change in todo.take(Action.REMOVE_WALL)])
            names = [change.host for change in todo.take(Action.WALL)]
            for action, script in ((Action.OPEN_PORTS, add_rules), (Action.CLOSE_PORTS, remove_rules)):
                _run_each(book, {change.host: script(change.things) for change in todo.take(action)})
        if not names:
            return
        before = unanswered(book, wanted.ports)
        try:
            book.fleet.each(lambda host: put_up(host, wanted.rules[host.name]), names)
            still_reached(book, wanted.ports, before)
            confirm_all(book, names)
        except BaseException:
            book.fleet.each(take_back, names)
            raise

    def verify(self, wanted: DesiredFirewalls, seen: Mapping[str, FirewallState]) -> list[Check]:
        if not wanted.on:
            return [equal(host, "wall", "none", "there" if wall.there else "none") for host, wall in seen.items()]
        rows = []
        for host, wall in seen.items():
            why = _differs(wanted.rules[host], wall)
            rows.append(
                Check(host, "wall", "loaded, unchanged, and at boot", why or "loaded, unchanged, and at boot", not why)
            )
            if manager := wall.host_firewall.manager:
                missing = wall.host_firewall.missing(wanted.host_rules[host])
                rows.append(equal(host, f"rules missing in {manager}", "none", "; ".join(missing) or "none"))
            audiences: dict[str, list[str]] = {}
            for port in wanted.ports:
                audiences.setdefault(wanted.whom(port), []).append(str(port))
            rows += [
                Check(host, f"for {whom} alone", " ".join(ports), "open to anyone" if why else " ".join(ports), not why)
                for whom, ports in audiences.items()
            ]
        return rows

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, FirewallState] | None
    ) -> Mapping[str, FirewallState]:
        return {
            name: FirewallState() if name in ahead.absent else (seen or {}).get(name, FirewallState())
            for name in params.nodes
        }


build = Build()


def _run_each(book: Book, scripts: Mapping[str, Script]) -> None:
    book.fleet.each(lambda host: host.run(scripts[host.name]), scripts)


def _can_stand(host: str, wall: FirewallState) -> None:
    if not wall.tool:
        raise OutOfOrder(
            f"nft is not installed on {host}; run notebook 02 first",
            where=host,
            wanted="the nftables package, which notebook 02 installs",
            next="swarmbook run PARAMS --from 02",
        )
    if wall.trouble:
        raise WorldError(
            f"the kernel of {host} does not accept nftables rules, so the firewall cannot be installed; nothing was changed",
            where=host,
            wanted="a kernel with nf_tables",
            seen=wall.trouble,
            next=(
                "run modprobe nf_tables, or install a kernel with that module; "
                "or set firewall: never, and restrict the cluster's ports outside the nodes"
            ),
        )


def _differs(rules: str, wall: FirewallState) -> str:
    """Say what of a wall is not as wanted; empty where it stands."""
    if not wall.loaded:
        return "not loaded"
    if wall.rules != sum_of(rules):
        return "different rules"
    if not wall.intact:
        return "changed by hand"
    return "" if wall.boots else "not enabled at boot"


def stands(host: str, wall: FirewallState) -> Check:
    """Compare a wall with what was confirmed; pure.

    Args:
        host: Its node.
        wall: What of it is there.
    """
    lacks = "" if wall.loaded else "not loaded"
    lacks = lacks or ("" if wall.intact else "modified manually") or ("" if wall.boots else "not loaded at boot")
    return Check(
        host,
        "wall",
        "stands",
        f"{lacks}; to repair it: swarmbook run PARAMS --only 03" if lacks else "stands",
        not lacks,
    )


@look()
def from_outside(book: Book) -> CheckTable:
    """Check that the firewalls are active and that the cluster's ports are closed on public addresses."""
    walls = book.fleet.each(lambda host: host.ask(WALL)) if book.params.walled() else {}
    rows = [stands(host, wall) for host, wall in walls.items()]
    return CheckTable([*rows, *outside_checks(book, before_wall=False)])
