"""Check that earlier phases have run, and name the missing notebook."""

from collections.abc import Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.docker.api import no_leader_error
from swarmbook.model.health import SwarmState
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id, line


def _read_membership(facts: Facts) -> tuple[SwarmState, bool]:
    state, _, is_manager = "".join(facts["part"]).strip().partition(" ")
    return SwarmState.read(state or "none"), is_manager == "true"


#: Probes a node's swarm state, and whether it is a manager.
_MEMBERSHIP: Probe[tuple[SwarmState, bool]] = Probe(
    sh("docker info --format '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}' 2>/dev/null | as part"),
    _read_membership,
)
#: Probes a manager's error from listing the swarm's nodes; None on success.
_LEADER_ERROR: Probe[str | None] = Probe(
    sh('said=$(docker node ls -q 2>&1) || echo "$said" | as failed'),
    lambda facts: line(" ".join(facts["failed"])) if "failed" in facts else None,
)
#: Probes the IDs of the Consul stack's containers on a node.
_CONSUL_CONTAINERS: Probe[tuple[str, ...]] = Probe(
    sh("docker ps -q --filter label=com.docker.stack.namespace=consul | as agents"),
    lambda facts: tuple(container_id(each) for each in facts["agents"] if each),
)


_STATE_DESCRIPTIONS = {
    SwarmState.NONE: "Docker does not respond",
    SwarmState.INACTIVE: "not in a swarm",
    SwarmState.ACTIVE: "a worker",
    SwarmState.LOCKED: "locked; notebook 03 unlocks it",
}


def require_lab(params: Params) -> None:
    """Refuse to inject faults unless the cluster is a lab."""
    if params.provider != "lab":
        raise UsageError(
            "a drill injects faults, so it runs only on lab clusters; nothing was changed",
            where=f"cluster {params.cluster}",
            wanted="provider: lab",
            seen=f"provider: {params.provider}",
            next="swarmbook drill params/lab.yaml",
            code=Code.DRILL_NEEDS_LAB,
        )


def require_fault_permission(book: Book, action: str) -> None:
    """Refuse an interactive cell that injects a fault, unless the cluster is a lab that the user may change alone."""
    book.cluster.require_nodes(book.params.nodes, book.phase, book.params.without)
    # Use the inventory, because the parameter `provider` defaults to lab if a notebook has no parameter file.
    if book.cluster.provider != "lab":
        raise UsageError(
            f"this cell {action}, so it runs only on a lab; nothing was changed",
            where=f"cluster {book.cluster.name}",
            wanted="provider: lab",
            seen=f"provider: {book.cluster.provider}",
            next="skip this cell, or start JupyterLab with SWARMBOOK_PARAMS set to a lab's parameter file",
            code=Code.DRILL_NEEDS_LAB,
        )
    if book.checks_only:
        raise UsageError(
            f"this cell {action}, but this project requires a second approver; nothing was changed",
            next="skip this cell",
        )


def trusted_manager(params: Params, claiming: Sequence[str]) -> str | None:
    """Return the first node that is a manager according to both the parameters and its own report.

    Return None if no node reports being a manager.

    A worker's claim to be a manager is not trusted. The worker may be compromised, and a manager receives secrets and
    admits nodes.

    Raises:
        WorldError: Only workers report being managers.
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
    """Return the first manager in the parameters that confirms that it is a manager.

    Raises:
        OutOfOrder: There is no swarm.
        WorldError: Only workers report being managers.
    """
    first, *rest = book.ready()
    states = {first: ask_cached(book, book.fleet[first], _MEMBERSHIP, quiet=True)}
    if not (states[first][1] and first in book.params.managers()):
        states |= book.fleet.each(lambda host: host.ask(_MEMBERSHIP, quiet=True), rest)
    manager = trusted_manager(book.params, [name for name, (_, is_manager) in states.items() if is_manager])
    if manager is None:
        raise OutOfOrder(
            f"{first} is not a swarm manager; run notebook 03 first",
            where=", ".join(states),
            wanted="a swarm manager",
            seen="; ".join(f"{name}: {_STATE_DESCRIPTIONS.get(state, state)}" for name, (state, _) in states.items()),
            next="swarmbook run PARAMS --from 03",
        )
    return manager


def ask_with_leader[T](book: Book, manager: str, probe: Probe[T]) -> T:
    """Check that the swarm has a leader, then run a probe on a manager.

    Without a leader, a manager finds no networks or services. The probe is run afresh, because a cached answer may
    predate the end of an election.
    """
    if (output := book.fleet[manager].ask(_LEADER_ERROR, quiet=True)) is not None:
        raise no_leader_error(manager, output)
    return book.fleet[manager].ask(probe)


def require_consul(book: Book) -> None:
    """Raise :class:`OutOfOrder` unless every node runs a Consul agent."""
    agents = book.fleet.each(lambda host: ask_cached(book, host, _CONSUL_CONTAINERS, quiet=True))
    without = [name for name, ids in agents.items() if not ids]
    if without:
        raise OutOfOrder(
            f"Consul is not running on {', '.join(without)}; run notebook 04 first",
            where=", ".join(without),
            wanted="a running agent of the consul stack on every node",
            next="swarmbook run PARAMS --from 04",
        )
