"""Locate the anchor containers on the overlay, and ping between them."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.swarm.anchor import anchor_stack
from swarmbook.components.swarm.stack import typed_container
from swarmbook.docker.api import Engine, SwarmNode, Task
from swarmbook.phases.overlay.pings import PingResult, parse_ping_replies, ping_excerpts, ping_script
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Probe


@dataclass(frozen=True)
class OverlayEndpoint:
    """A container on the overlay: its address, its ID, and the PID of its main process on the node."""

    address: str
    container: str
    pid: int


def endpoints_of(
    tasks: Iterable[Task], nodes: Iterable[SwarmNode], network: str
) -> tuple[dict[str, OverlayEndpoint], dict[str, str]]:
    """Return a service's endpoints by node, and the known reasons why it is not running on other nodes."""
    names = {node.id: node.name for node in nodes}
    endpoints = {}
    reasons = {}
    for task in tasks:
        node = names.get(task.node, "")
        if task.state == "running" and task.pid and network in task.addresses:
            endpoints[node] = OverlayEndpoint(task.addresses[network], task.container, task.pid)
        elif task.why:
            reasons[node] = task.why
    return endpoints, {node: reason for node, reason in reasons.items() if node not in endpoints}


def wait_for_anchors(
    book: Book, network: str, manager: Engine, removed: Collection[str] = ()
) -> dict[str, OverlayEndpoint]:
    """Wait until the anchor runs on every node, and return its endpoints by node.

    ``removed`` lists the containers to ignore: they were stopped, but the swarm may still report them as running.

    Raises:
        WaitTimeout: The anchor is not running on some node. The error gives the reason.
    """
    nodes = manager.swarm_nodes()
    names = book.ready()
    endpoints: dict[str, OverlayEndpoint] = {}

    def all_running() -> tuple[bool, str]:
        found, reasons = endpoints_of(manager.tasks(anchor_stack(network)), nodes, network)
        endpoints.clear()
        endpoints.update({name: endpoint for name, endpoint in found.items() if endpoint.container not in removed})
        absent = [f"{name}: {reasons.get(name, 'not yet')}" for name in names if name not in endpoints]
        return not absent, "; ".join(absent)

    wait_for(
        "the anchor container is running on every node",
        all_running,
        timeout_s=book.params.wait_timeout,
        where=manager.name,
        next=f"swarmbook ssh {manager.name} docker stack ps --no-trunc {anchor_stack(network)}",
    )
    return endpoints


def ping_probe(
    source: OverlayEndpoint, others: Mapping[str, str], mtu: int | None, shown_stack: str = ""
) -> Probe[dict[str, PingResult]]:
    """Build a probe that pings the addresses in ``others`` from a container's network namespace.

    It uses the node's ping program, or the container's if the node has none. See :func:`ping_script` for ``mtu``.
    If ``shown_stack`` names the container's stack, the transcript shows the large pings to the first address.
    """
    pings = ping_script(others, mtu)
    command = sh(
        """if command -v nsenter && command -v ping; then run="nsenter --net --target @{pid}"; else run="docker exec @{container}"; fi >/dev/null
$run sh -c @{pings} | as came""",
        pid=source.pid,
        container=source.container,
        pings=pings,
    )
    shown = {"came": partial(ping_excerpts, typed_container(shown_stack), others, mtu)} if shown_stack and mtu else {}
    return Probe(command, lambda facts: parse_ping_replies(facts["came"], others), shown=shown)
