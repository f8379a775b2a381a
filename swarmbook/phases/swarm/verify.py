"""Verify the swarm."""

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.shared_probes import ask_cached
from swarmbook.book.step import look
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.connectivity import port_checks
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE, LocalSwarmState
from swarmbook.components.swarm.state import RAFT_MEMBER_STATES, Swarm, is_excluded, read_swarm
from swarmbook.docker.types import SwarmNode
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.health import Role
from swarmbook.params import Params
from swarmbook.render.drawing import Card, Part, topology


def swarm_checks(params: Params, swarm: Swarm) -> list[Check]:
    """Check every node's role and state, that there is one leader, and that the swarm has no extra nodes."""
    rows = []
    managers = params.managers()
    for name in params.nodes:
        role = "manager" if name in managers else "worker"
        node = swarm.node(name)
        if node is None:
            rows.append(equal(name, "swarm", role, swarm.local[name].state))
            continue
        rows += [
            equal(name, "role", role, node.role),
            equal(name, "state", "ready, active", f"{node.state}, {node.availability}"),
        ]
        if role == "manager":
            healthy = node.manager in RAFT_MEMBER_STATES
            rows.append(Check(name, "manager status", wanted="leader or reachable", seen=node.manager, ok=healthy))
    leaders = [node.name for node in swarm.nodes.values() if node.manager == "leader"]
    rows.append(equal("cluster", "leaders", 1, len(leaders)))
    included = [node for node in swarm.nodes.values() if not is_excluded(params, node)]
    rows.append(equal("cluster", "nodes in the swarm", len(params.nodes), len(included)))
    if params.swarm_autolock:
        key = "" if swarm.unlock_key_saved else ", but the unlock key is not in the cluster directory"
        rows.append(equal("cluster", "autolock", "on", f"on{key}" if swarm.autolock else "off"))
    return rows


def _node_card(name: str, node: SwarmNode | None) -> Card:
    if node is None:
        return Card(name, (Part("swarm", "not joined", "bad"),))
    healthy = node.manager in RAFT_MEMBER_STATES or node.role is Role.WORKER
    return Card(
        name,
        (
            Part("state", node.state, "ok" if node.state == "ready" else "bad"),
            Part("availability", node.availability, "ok" if node.availability == "active" else "bad"),
            Part("role", node.role.value, "ok"),
            Part("raft", node.manager or "none", "ok" if healthy else "bad"),
        ),
    )


def engine_checks(local: Mapping[str, LocalSwarmState]) -> list[Check]:
    """Check that Docker responds on every node.

    When Docker is stopped, the node's manager, Consul agent and member are down too.
    """
    return [
        Check(
            name,
            "engine",
            wanted="running",
            seen="running" if state.responds else state.engine_state,
            ok=state.responds,
            code=Code.ENGINE_STOPPED,
        )
        for name, state in local.items()
    ]


@look()
def check_nodes(book: Book) -> CheckTable:
    """Show every node's role, state, manager status, engine and labels.

    If any engine does not respond, show only the engines' states. If a port is blocked, show only the ports.
    """
    require_swarm(book)
    local = book.fleet.each(lambda host: ask_cached(book, host, LOCAL_SWARM_STATE))
    engines_up = engine_checks(local)
    if not all(check.ok for check in engines_up):
        cards = [Card(c.host, (Part("engine", c.seen, "ok" if c.ok else "bad"),)) for c in engines_up]
        show_picture(topology(cards, "The engines"), "the engines: the table below")
        return CheckTable(engines_up)
    ports = port_checks(book)
    if not all(check.ok for check in ports):
        return CheckTable(ports, next="open these ports between the nodes; then: swarmbook verify PARAMS")
    swarm = read_swarm(book, local)
    rows = swarm_checks(book.params, swarm) + ports
    engines = sorted({node.engine for node in swarm.nodes.values()})
    cards = [_node_card(name, swarm.node(name)) for name in book.params.nodes]
    show_picture(topology(cards, "The swarm"), "the swarm: the table below")
    rows.append(Check("cluster", "engine versions", wanted="one", seen=", ".join(engines), ok=len(engines) == 1))
    return CheckTable(rows)
