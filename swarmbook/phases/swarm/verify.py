"""Verify the swarm."""

from __future__ import annotations

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.book.display import show_picture
from swarmbook.book.shared_probes import ask_lately
from swarmbook.book.step import look
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm.probe import LOCAL, Local
from swarmbook.components.swarm.state import IN_RAFT, Swarm, gone, read
from swarmbook.docker.types import SwarmNode
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.health import Role
from swarmbook.params import Params
from swarmbook.render.drawing import Card, Part, topology


def swarm_checks(params: Params, seen: Swarm) -> list[Check]:
    """Check every node's role and state, one leader, and no node too many."""
    rows = []
    managers = params.managers()
    for name in params.nodes:
        role = "manager" if name in managers else "worker"
        node = seen.node(name)
        if node is None:
            rows.append(equal(name, "swarm", role, seen.local[name].state))
            continue
        rows += [
            equal(name, "role", role, node.role),
            equal(name, "state", "ready, active", f"{node.state}, {node.availability}"),
        ]
        if role == "manager":
            fine = node.manager in IN_RAFT
            rows.append(Check(name, "manager status", "leader or reachable", node.manager, fine))
    leaders = [node.hostname for node in seen.nodes.values() if node.manager == "leader"]
    rows.append(equal("cluster", "leaders", 1, len(leaders)))
    here = [node for node in seen.nodes.values() if not gone(params, node)]
    rows.append(equal("cluster", "nodes in the swarm", len(params.nodes), len(here)))
    if params.swarm_autolock:
        key = "" if seen.key_is_kept else ", but the unlock key is not in the cluster directory"
        rows.append(equal("cluster", "autolock", "on", f"on{key}" if seen.autolock else "off"))
    return rows


def _card(name: str, node: SwarmNode | None) -> Card:
    if node is None:
        return Card(name, (Part("swarm", "not joined", "bad"),))
    fine = node.manager in IN_RAFT or node.role is Role.WORKER
    return Card(
        name,
        (
            Part("state", node.state, "ok" if node.state == "ready" else "bad"),
            Part("availability", node.availability, "ok" if node.availability == "active" else "bad"),
            Part("role", node.role.value, "ok"),
            Part("raft", node.manager or "none", "ok" if fine else "bad"),
        ),
    )


def engine_checks(local: Mapping[str, Local]) -> list[Check]:
    """Check that Docker responds on every node.

    When Docker is stopped, the node's manager, Consul agent and member are down too.
    """
    return [
        Check(name, "engine", "running", "running" if seen.answers else seen.silence, seen.answers, Code.ENGINE_STOPPED)
        for name, seen in local.items()
    ]


@look()
def nodes_table(book: Book) -> CheckTable:
    """Show every node's role, state, manager status, engine and labels; of engines that do not answer, only that."""
    require_swarm(book)
    local = book.fleet.each(lambda host: ask_lately(book, host, LOCAL))
    engines_up = engine_checks(local)
    if not all(check.ok for check in engines_up):
        cards = [Card(c.host, (Part("engine", c.seen, "ok" if c.ok else "bad"),)) for c in engines_up]
        show_picture(topology(cards, "The engines"), "the engines: the table below")
        return CheckTable(engines_up)
    seen = read(book, local)
    rows = swarm_checks(book.params, seen)
    engines = sorted({node.engine for node in seen.nodes.values()})
    cards = [_card(name, seen.node(name)) for name in book.params.nodes]
    show_picture(topology(cards, "The swarm"), "the swarm: the table below")
    rows.append(Check("cluster", "engine versions", "one", ", ".join(engines), len(engines) == 1))
    return CheckTable(rows)
