"""Check that earlier phases have run, and name the missing notebook."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeVar

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_lately
from swarmbook.model.health import SwarmState
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id, line

T = TypeVar("T")


def _part(facts: Facts) -> tuple[SwarmState, bool]:
    state, _, manages = "".join(facts["part"]).strip().partition(" ")
    return SwarmState.read(state or "none"), manages == "true"


#: A node's part in a swarm, and whether it manages it.
_PART: Probe[tuple[SwarmState, bool]] = Probe(
    sh("docker info --format '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}' 2>/dev/null | as part"), _part
)
#: What a manager says if it cannot list the swarm's nodes; None if it can.
_LEADERLESS: Probe[str | None] = Probe(
    sh('said=$(docker node ls -q 2>&1) || echo "$said" | as failed'),
    lambda facts: line(" ".join(facts["failed"])) if "failed" in facts else None,
)
#: Ids of the containers of Consul's stack on a node.
_AGENTS: Probe[tuple[str, ...]] = Probe(
    sh("docker ps -q --filter label=com.docker.stack.namespace=consul | as agents"),
    lambda facts: tuple(container_id(each) for each in facts["agents"] if each),
)


_IN_WORDS = {
    SwarmState.NONE: "Docker does not respond",
    SwarmState.INACTIVE: "not in a swarm",
    SwarmState.ACTIVE: "a worker",
    SwarmState.LOCKED: "locked; notebook 03 unlocks it",
}


def labs_only(params: Params) -> None:
    """Refuse to break machines that were not made for that.

    Args:
        params: The parameters.

    Raises:
        UsageError: They are no lab.
    """
    if params.provider != "lab":
        raise UsageError(
            "a drill injects faults, so it runs only on lab clusters; nothing was changed",
            where=f"cluster {params.cluster}",
            wanted="provider: lab",
            seen=f"provider: {params.provider}",
            next="swarmbook drill params/lab.yaml",
            code=Code.DRILL_NEEDS_LAB,
        )


def believed_manager(params: Params, claiming: Sequence[str]) -> str | None:
    """Return the first manager by the parameters among the nodes that call themselves one; None if no node does.

    A manager is sent secrets and lets other nodes join, and a stolen worker can say of itself what it likes.

    Args:
        params: The parameters.
        claiming: Names of the nodes that say that they manage a swarm.

    Raises:
        WorldError: Only workers say so.
    """
    managers = params.managers()
    manager = next((name for name in claiming if name in managers), None)
    if claiming and manager is None:
        worker = claiming[0]
        raise WorldError(
            f"{worker} reports that it is a manager, but the parameters define it as a worker, so it is not trusted",
            where=", ".join(claiming),
            wanted=f"a manager among the first swarm_managers entries of nodes: {', '.join(managers) or 'none is left'}",
            seen=f"managers only on {', '.join(claiming)}",
            next=(
                "if you changed nodes or swarm_managers, revert the change or promote the new manager first: "
                f"swarmbook ssh {worker} docker node promote NODE; otherwise treat {worker} as compromised"
            ),
        )
    return manager


def require_swarm(book: Book) -> str:
    """Return the first manager by the parameters that answers as one.

    Args:
        book: The open book.

    Raises:
        OutOfOrder: There is no swarm.
        WorldError: Only workers call themselves managers.
    """
    first, *rest = book.ready()
    seen = {first: ask_lately(book, book.fleet[first], _PART, quiet=True)}
    if not (seen[first][1] and first in book.params.managers()):
        seen |= book.fleet.each(lambda host: host.ask(_PART, quiet=True), rest)
    manager = believed_manager(book.params, [name for name, (_, manages) in seen.items() if manages])
    if manager is None:
        raise OutOfOrder(
            f"{first} is not a swarm manager; run notebook 03 first",
            where=", ".join(seen),
            wanted="a swarm manager",
            seen="; ".join(f"{name}: {_IN_WORDS.get(state, state)}" for name, (state, _) in seen.items()),
            next="swarmbook run PARAMS --from 03",
        )
    return manager


def no_leader(manager: str, said: str) -> WorldError:
    """Return the error for a manager that cannot list the swarm's nodes.

    Args:
        manager: Its name.
        said: What its engine answered.
    """
    return WorldError(
        "the swarm has no leader, because too many managers are down",
        where=manager,
        wanted="a majority of the managers",
        seen=said,
        next="start the managers that are down: swarmbook run PARAMS --to 03; then: swarmbook status PARAMS",
    )


def ask_with_leader(book: Book, manager: str, probe: Probe[T]) -> T:
    """Make sure that the swarm has a leader, then ask a manager: without one, it finds no network and no service.

    Args:
        book: The open book.
        manager: Its name.
        probe: The question. An earlier answer to it may be from before an election ended.

    Raises:
        WorldError: It has no leader.
    """
    if (said := book.fleet[manager].ask(_LEADERLESS, quiet=True)) is not None:
        raise no_leader(manager, said)
    return book.fleet[manager].ask(probe)


def require_consul(book: Book) -> None:
    """Make sure that every node runs a Consul agent.

    Args:
        book: The open book.

    Raises:
        OutOfOrder: One does not.
    """
    agents = book.fleet.each(lambda host: ask_lately(book, host, _AGENTS, quiet=True))
    without = [name for name, ids in agents.items() if not ids]
    if without:
        raise OutOfOrder(
            f"Consul is not running on {', '.join(without)}; run notebook 04 first",
            where=", ".join(without),
            wanted="a running agent of the consul stack on every node",
            next="swarmbook run PARAMS --from 04",
        )
