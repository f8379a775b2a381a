"""Locate the anchor containers on the overlay, and ping between them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.docker.api import Engine, SwarmNode, Task
from swarmbook.phases.overlay.pings import PingResult, pings, read_pings
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe


def anchor_stack(network: str) -> str:
    """Return the name of the anchor's stack.

    Args:
        network: The overlay's name.
    """
    return f"{network}-overlay"


@dataclass(frozen=True)
class OverlayEndpoint:
    """Where a container stands on the network.

    Args:
        address: Its address there.
        container: Its id.
        pid: Of its first process, on its node.
    """

    address: str
    container: str
    pid: int


def places_of(
    tasks: Iterable[Task], nodes: Iterable[SwarmNode], network: str
) -> tuple[dict[str, OverlayEndpoint], dict[str, str]]:
    """Find out where a service runs.

    Args:
        tasks: The service's.
        nodes: The swarm's.
        network: The network's name.

    Returns:
        By node, where its container stands; and why none runs on others, as far as that is known.
    """
    names = {node.id: node.name for node in nodes}
    there, why = {}, {}
    for task in tasks:
        node = names.get(task.node, "")
        if task.state == "running" and task.pid and network in task.addresses:
            there[node] = OverlayEndpoint(task.addresses[network], task.container, task.pid)
        elif task.why:
            why[node] = task.why
    return there, {node: words for node, words in why.items() if node not in there}


def standing(book: Book, network: str, manager: Engine, gone: Collection[str] = ()) -> dict[str, OverlayEndpoint]:
    """Wait until the anchor runs on every node.

    Args:
        book: The open book.
        network: The network's name.
        manager: The engine that is asked.
        gone: Containers that were taken away, which the swarm may not know yet.

    Returns:
        Where it stands, by node.

    Raises:
        WaitTimeout: It does not run on one; says why.
    """
    nodes, names = manager.swarm_nodes(), book.ready()
    there: dict[str, OverlayEndpoint] = {}

    def look() -> tuple[bool, str]:
        found, why = places_of(manager.tasks(anchor_stack(network)), nodes, network)
        there.clear()
        there.update({name: place for name, place in found.items() if place.container not in gone})
        absent = [f"{name}: {why.get(name, 'not yet')}" for name in names if name not in there]
        return not absent, "; ".join(absent)

    wait_for(
        "the anchor container is running on every node",
        look,
        timeout_s=book.params.wait_timeout,
        where=manager.name,
        next=f"swarmbook ssh {manager.name} docker stack ps --no-trunc {anchor_stack(network)}",
    )
    return there


def from_place(place: OverlayEndpoint, others: Mapping[str, str], mtu: int | None) -> Probe[dict[str, PingResult]]:
    """Ping other addresses from a container's network namespace.

    The container is not affected, unless its node has no ping program.

    Args:
        place: Where to ping from.
        others: Addresses by the names of their nodes.
        mtu: The network's, bytes; None to send small packets alone.
    """
    command = sh(
        """if command -v nsenter && command -v ping; then run="nsenter --net --target @{pid}"; else run="docker exec @{container}"; fi >/dev/null
$run sh -c @{pings} | as came""",
        pid=place.pid,
        container=place.container,
        pings=pings(others, mtu),
    )
    return Probe(command, lambda facts: read_pings(facts["came"], others))
