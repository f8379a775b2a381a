"""The swarm's state, as the nodes and managers report it."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, OutOfOrder, WaitTimeout, WorldError
from swarmbook.base.text import subject
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_lately
from swarmbook.components.preconditions import believed_manager, no_leader
from swarmbook.components.swarm.autolock import key_is_kept
from swarmbook.components.swarm.probe import LISTING, LOCAL, NOT_INSTALLED, Local
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.ssh.commands import sh

#: Run on a manager. With the tokens of before, no node joins any more.
NEW_JOIN_TOKENS = sh(
    "for role in worker manager; do docker swarm join-token --rotate --quiet $role >/dev/null || exit; done"
)

#: A manager that takes part in raft.
IN_RAFT = ("leader", "reachable")
#: Managers miss their leader after 10 to 20 s; and the next one calls a node down that has not reported after two of
#: its heartbeats.
_ELECTED_S = 40
#: In a swarm, on the way into one, or in none; every other word of an engine is a fault.
_SOUND = (SwarmState.ACTIVE, SwarmState.PENDING, SwarmState.INACTIVE)


@dataclass(frozen=True)
class Swarm:
    """What each node says about itself, and what the managers say about all.

    Args:
        local: By node.
        nodes: By the swarm's node id.
        id: The swarm's id, or nothing when there is none.
        autolock: Whether managers are locked when their engine starts.
        heartbeat_s: Seconds in which each node reports to the managers.
        key_is_kept: Whether the cluster's folder has the key that unlocks them.
    """

    local: Mapping[str, Local]
    nodes: Mapping[str, SwarmNode] = field(default_factory=dict)
    id: str = ""
    autolock: bool = False
    heartbeat_s: float = 0
    key_is_kept: bool = False

    def node(self, name: str) -> SwarmNode | None:
        """Return a node's entry, by what the node itself says its id is."""
        return self.nodes.get(self.local[name].id)


def observe(book: Book, *, fresh: bool = False) -> Swarm:
    """Ask every node, then the first manager that answers.

    Args:
        book: The open book.
        fresh: Ask again what they have said a moment ago.

    Raises:
        OutOfOrder: An engine does not run, or is not installed.
        ForeignData: A node belongs to another swarm.
        WorldError: The swarm has no leader, or an engine takes no part in it: it is locked, or its certificate has
            expired.
    """
    local = book.fleet.each(lambda host: host.ask(LOCAL) if fresh else ask_lately(book, host, LOCAL))
    if any(not seen.answers for seen in local.values()):
        raise _silent(local)
    return read(book, local)


def _silent(local: Mapping[str, Local]) -> OutOfOrder:
    """Build the error for engines that do not answer."""
    silent = {name: seen for name, seen in local.items() if not seen.answers}
    names = ", ".join(silent)
    missing = any(seen.silence == NOT_INSTALLED for seen in silent.values())
    return OutOfOrder(
        f"Docker is not installed on {names}; run notebook 03 first"
        if missing
        else f"Docker is not running on {names}",
        where=names,
        wanted="a running Docker Engine",
        seen="\n".join(f"{name}: {seen.silence}: {seen.error}" for name, seen in silent.items()),
        next="swarmbook run PARAMS --from 03",
        code=None if missing else Code.ENGINE_STOPPED,
    )


def read(book: Book, local: Mapping[str, Local]) -> Swarm:
    """Add to what the nodes say about themselves what a manager says about all.

    Args:
        book: The open book.
        local: What each node said; all their engines answer.

    Raises:
        ForeignData: A node belongs to another swarm.
        WorldError: The swarm has no leader, an engine takes no part in it, or only workers call themselves managers.
    """
    broken = [name for name, seen in local.items() if seen.state not in _SOUND]
    if broken:
        raise _broken(broken, local)
    manager = believed_manager(book.params, [name for name, seen in local.items() if seen.manager])
    if manager is None:
        stranded = [name for name, seen in local.items() if seen.state is not SwarmState.INACTIVE]
        if stranded:
            raise ForeignData(
                f"{subject(stranded, 'belongs', 'belong')} to a swarm that has no manager among this cluster's nodes",
                where=", ".join(stranded),
                wanted="no swarm, or a swarm with a manager among the nodes",
                seen=_words(stranded, local),
                next=f"if that swarm is lost: swarmbook ssh {stranded[0]} docker swarm leave --force",
            )
        return Swarm(local)
    nodes = {node.id: node for node in listed(book, manager)}
    if not local[manager].swarm:
        local = {**local, manager: _after_election(book, manager)}
    foreign = [name for name, seen in local.items() if seen.state is SwarmState.ACTIVE and seen.id not in nodes]
    if foreign:
        raise ForeignData(
            f"{subject(foreign, 'belongs', 'belong')} to another swarm",
            where=", ".join(foreign),
            wanted=f"the swarm of {manager}",
            seen=", ".join(f"{name}: node id {local[name].id}" for name in foreign),
            next=f"to leave that swarm: swarmbook ssh {foreign[0]} docker swarm leave --force",
        )
    seen = local[manager]
    key = seen.autolock and key_is_kept(book, manager)
    return Swarm(local, nodes, seen.swarm, seen.autolock, seen.heartbeat_s, key)


def _after_election(book: Book, manager: str) -> Local:
    """Query a manager again after a leader election.

    Without a leader, a manager reports neither the swarm's ID nor its settings, as if there were no swarm.
    """
    seen = Local()

    def knows() -> tuple[bool, str]:
        nonlocal seen
        seen = book.fleet[manager].ask(LOCAL)
        return bool(seen.swarm), seen.error

    wait_for(
        "the manager reports its swarm's ID and settings",
        knows,
        timeout_s=scaled(_ELECTED_S, book.params.wait_timeout),
        where=manager,
        next="swarmbook status PARAMS",
    )
    return seen


def listed(book: Book, manager: str) -> tuple[SwarmNode, ...]:
    """Return the swarm's nodes as a manager lists them.

    Where the leader has just gone, the others elect one, and it calls every node unknown until that node has reported
    to it: this waits for both, though not for nodes that cannot be asked.

    Args:
        book: The open book.
        manager: The manager's node.

    Raises:
        WorldError: The swarm has no leader.
    """
    found: tuple[SwarmNode, ...] | str = ""

    def known() -> tuple[bool, str]:
        nonlocal found
        found = book.fleet[manager].ask(LISTING)
        if isinstance(found, str):
            return False, found
        unheard = [node.name for node in found if node.state == "unknown" and node.name in book.ready()]
        return not unheard, f"no heartbeat yet from {', '.join(unheard)}"

    # A node that stays unknown is no error here: the one that asks sees its state.
    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the swarm has a leader that reports the state of every node",
            known,
            timeout_s=scaled(_ELECTED_S, book.params.wait_timeout),
            where=manager,
        )
    if isinstance(found, str):
        raise no_leader(manager, found)
    return found


def _broken(names: list[str], local: Mapping[str, Local]) -> WorldError:
    """Build the error for nodes that belong to a swarm but are not active in it.

    Leaving the swarm would destroy state that can still be repaired.
    """
    locked = all(local[name].state is SwarmState.LOCKED for name in names)
    return WorldError(
        f"the Docker Engine on {', '.join(names)} cannot participate in its swarm",
        where=", ".join(names),
        wanted="the swarm state active or inactive",
        seen=_words(names, local),
        next="unlock it: swarmbook run PARAMS --from 03"
        if locked
        else f"see Docker's error above, and read its log: swarmbook ssh {names[0]} journalctl -u docker -n 50",
        code=Code.SWARM_LOCKED if locked else None,
    )


def _words(names: list[str], local: Mapping[str, Local]) -> str:
    """Quote what engines say of their part."""
    return "\n".join(
        f"{name}: {local[name].state}" + (f": {local[name].error}" if local[name].error else "") for name in names
    )


def late(node: SwarmNode) -> bool:
    """Tell whether the swarm does not find a node ready, or a manager takes no part in raft."""
    return node.state != "ready" or (node.role is Role.MANAGER and node.manager not in IN_RAFT)


def gone(params: Params, node: SwarmNode) -> bool:
    """Tell whether a node is one that the run goes on without."""
    return node.name in params.without
