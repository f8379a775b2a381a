"""The swarm's state, as the nodes and managers report it."""

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, OutOfOrder, WaitTimeout, WorldError
from swarmbook.base.text import join_with_verb
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.components.preconditions import trusted_manager
from swarmbook.components.swarm.autolock import is_unlock_key_saved
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE, NOT_INSTALLED, SWARM_NODES, LocalSwarmState
from swarmbook.docker.api import no_leader_error
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.ssh.commands import sh

#: Run on a manager. Rotates the join tokens, so that no node can join with the old tokens.
NEW_JOIN_TOKENS = sh(
    "for role in worker manager; do docker swarm join-token --rotate --quiet $role >/dev/null || exit; done"
)

#: Marks a node that swarmbook drained because a run excluded it. A node drained by an operator lacks this label.
LEFT_OUT_LABEL = "swarmbook.left-out"
#: The states of a manager that participates in Raft.
RAFT_MEMBER_STATES = ("leader", "reachable")
#: Timeout for a leader election, in seconds. Managers notice a lost leader after 10 to 20 s, and the new leader marks a
#: node as down after two missed heartbeats.
_ELECTION_TIMEOUT_S = 40
#: The normal states of a node: in a swarm, joining a swarm, or in no swarm. Every other state is a fault.
_HEALTHY_STATES = (SwarmState.ACTIVE, SwarmState.PENDING, SwarmState.INACTIVE)


@dataclass(frozen=True)
class Swarm:
    """The swarm's state, as each node and a manager report it.

    Args:
        local: Each node's own view, by name.
        nodes: The manager's list of nodes, by node ID.
        id: The swarm's ID; empty if there is no swarm.
        autolock: Whether managers are locked when their engine starts.
        heartbeat_s: The nodes' heartbeat period, in seconds.
        unlock_key_saved: Whether the cluster's folder holds the current unlock key.
    """

    local: Mapping[str, LocalSwarmState]
    nodes: Mapping[str, SwarmNode] = field(default_factory=dict)
    id: str = ""
    autolock: bool = False
    heartbeat_s: float = 0
    unlock_key_saved: bool = False

    def node(self, name: str) -> SwarmNode | None:
        """Return the manager's entry for a node, looked up by the ID that the node itself reports."""
        return self.nodes.get(self.local[name].id)


def observe(book: Book, *, fresh: bool = False) -> Swarm:
    """Query every node, then a manager. With ``fresh``, bypass the cache of recent probe results.

    Raises:
        OutOfOrder: An engine is not running or not installed.
        ForeignData: A node belongs to another swarm.
        WorldError: The swarm has no leader, or an engine is locked or has an expired certificate.
    """
    local = book.fleet.each(
        lambda host: host.ask(LOCAL_SWARM_STATE) if fresh else ask_cached(book, host, LOCAL_SWARM_STATE)
    )
    if any(not view.responds for view in local.values()):
        raise _unresponsive_error(local)
    return read_swarm(book, local)


def _unresponsive_error(local: Mapping[str, LocalSwarmState]) -> OutOfOrder:
    unresponsive = {name: view for name, view in local.items() if not view.responds}
    names = ", ".join(unresponsive)
    missing = any(view.engine_state == NOT_INSTALLED for view in unresponsive.values())
    return OutOfOrder(
        f"Docker is not installed on {names}; run notebook 03 first"
        if missing
        else f"Docker is not running on {names}",
        where=names,
        wanted="a running Docker Engine",
        seen="\n".join(f"{name}: {view.engine_state}: {view.error}" for name, view in unresponsive.items()),
        next="swarmbook run PARAMS --from 03",
        code=None if missing else Code.ENGINE_STOPPED,
    )


def read_swarm(book: Book, local: Mapping[str, LocalSwarmState]) -> Swarm:
    """Combine the nodes' own views with a manager's list of nodes. All engines in ``local`` must have responded.

    Raises:
        ForeignData: A node belongs to another swarm.
        WorldError: The swarm has no leader, an engine cannot participate in it, or only workers claim to be managers.
    """
    broken = [name for name, view in local.items() if view.state not in _HEALTHY_STATES]
    if broken:
        raise _inactive_error(broken, local)
    manager = trusted_manager(book.params, [name for name, view in local.items() if view.manager])
    if manager is None:
        stranded = [name for name, view in local.items() if view.state is not SwarmState.INACTIVE]
        if stranded:
            raise ForeignData(
                f"{join_with_verb(stranded, 'belongs', 'belong')} to a swarm that has no manager among this cluster's nodes",
                where=", ".join(stranded),
                wanted="no swarm, or a swarm with a manager among the nodes",
                seen=_describe_states(stranded, local),
                next=f"if that swarm is lost: swarmbook ssh {stranded[0]} docker swarm leave --force",
            )
        return Swarm(local)
    nodes = {node.id: node for node in list_nodes(book, manager)}
    if not local[manager].swarm:
        local = {**local, manager: _state_after_election(book, manager)}
    foreign = [name for name, view in local.items() if view.state is SwarmState.ACTIVE and view.id not in nodes]
    if foreign:
        raise ForeignData(
            f"{join_with_verb(foreign, 'belongs', 'belong')} to another swarm",
            where=", ".join(foreign),
            wanted=f"the swarm of {manager}",
            seen=", ".join(f"{name}: node id {local[name].id}" for name in foreign),
            next=f"to leave that swarm: swarmbook ssh {foreign[0]} docker swarm leave --force",
        )
    view = local[manager]
    key = view.autolock and is_unlock_key_saved(book, manager)
    return Swarm(
        local=local,
        nodes=nodes,
        id=view.swarm,
        autolock=view.autolock,
        heartbeat_s=view.heartbeat_s,
        unlock_key_saved=key,
    )


def _state_after_election(book: Book, manager: str) -> LocalSwarmState:
    """Query a manager again after a leader election.

    Without a leader, a manager reports neither the swarm's ID nor its settings, as if there were no swarm.
    """
    view = LocalSwarmState()

    def knows_swarm() -> tuple[bool, str]:
        nonlocal view
        view = book.fleet[manager].ask(LOCAL_SWARM_STATE)
        return bool(view.swarm), view.error

    wait_for(
        "the manager reports its swarm's ID and settings",
        knows_swarm,
        timeout_s=scaled(_ELECTION_TIMEOUT_S, book.params.wait_timeout),
        where=manager,
        next="swarmbook status PARAMS",
    )
    return view


def list_nodes(book: Book, manager: str) -> tuple[SwarmNode, ...]:
    """Return the swarm's nodes as a manager lists them.

    After the loss of a leader, the managers elect a new leader, which lists each node as unknown until its first
    heartbeat. Wait for the election and for the heartbeats of the reachable nodes.

    Raises:
        WorldError: The swarm has no leader.
    """
    found: tuple[SwarmNode, ...] | str = ""

    def all_known() -> tuple[bool, str]:
        nonlocal found
        found = ask_cached(book, book.fleet[manager], SWARM_NODES, fresh=True)
        if isinstance(found, str):
            return False, found
        unknown = [node.name for node in found if node.state == "unknown" and node.name in book.ready()]
        return not unknown, f"no heartbeat yet from {', '.join(unknown)}"

    # Ignore a timeout: a node whose state is still unknown is returned to the caller with that state.
    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the swarm has a leader that reports the state of every node",
            all_known,
            timeout_s=scaled(_ELECTION_TIMEOUT_S, book.params.wait_timeout),
            where=manager,
        )
    if isinstance(found, str):
        raise no_leader_error(manager, found)
    return found


def _inactive_error(names: list[str], local: Mapping[str, LocalSwarmState]) -> WorldError:
    """Build the error for nodes that belong to a swarm but are not active in it.

    The error does not suggest leaving the swarm, because leaving would destroy state that can still be repaired.
    """
    locked = all(local[name].state is SwarmState.LOCKED for name in names)
    return WorldError(
        f"the Docker Engine on {', '.join(names)} cannot participate in its swarm",
        where=", ".join(names),
        wanted="the swarm state active or inactive",
        seen=_describe_states(names, local),
        next="unlock it: swarmbook run PARAMS --from 03"
        if locked
        else f"see Docker's error above, and read its log: swarmbook ssh {names[0]} journalctl -u docker -n 50; "
        f"if its disk was full, free some space, then: swarmbook ssh {names[0]} systemctl restart docker",
        code=Code.SWARM_LOCKED if locked else None,
    )


def _describe_states(names: list[str], local: Mapping[str, LocalSwarmState]) -> str:
    return "\n".join(
        f"{name}: {local[name].state}" + (f": {local[name].error}" if local[name].error else "") for name in names
    )


def is_not_ready(node: SwarmNode) -> bool:
    """Tell whether a node is not ready, or is a manager that does not participate in Raft."""
    return node.state != "ready" or (node.role is Role.MANAGER and node.manager not in RAFT_MEMBER_STATES)


def is_excluded(params: Params, node: SwarmNode) -> bool:
    """Tell whether ``--without`` excludes a node from this run."""
    return node.name in params.without
