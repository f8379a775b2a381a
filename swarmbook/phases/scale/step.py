"""Remove one node at a time, with a health check before each."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, api, patiently
from swarmbook.components.galera.liveness import at_ease
from swarmbook.components.galera.members import running_of
from swarmbook.components.host.ownership import RELEASE
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.probe import LOCAL
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.phases.scale.observe import Topology, extent_of, listing, raft_peers
from swarmbook.phases.scale.plan import checks, plan_scale
from swarmbook.providers import provider_for
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import fan_out


class Shrink(Step[Topology, Params]):
    """Let nodes, members and managers go that the parameters do not name any more.

    Raises:
        WorldError: No Synced member would be left, or no manager; or a member that stays is not Synced.
        ConfirmationMissing: Machines would be removed, and the parameter ``confirm`` is not ``CANCEL``.
    """

    name = "shrink"

    def observe(self, book: Book) -> Topology:
        return extent_of(book)

    def want(self, book: Book, seen: Topology) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Topology) -> list[Change]:
        return plan_scale(wanted, seen)

    def apply(self, book: Book, wanted: Params, seen: Topology, changes: list[Change]) -> None:
        whole = book.over([*(node.name for node in book.nodes), *(n for n in seen.leaving if n not in seen.gone)])
        try:
            _Leaving(book, whole, seen).apply(changes)
        finally:
            whole.close()

    def verify(self, wanted: Params, seen: Topology) -> list[Check]:
        return checks(wanted, seen)

    def forecast(self, ahead: Forecast, seen: Topology, changes: list[Change]) -> None:
        if changes:
            ahead.unknown = "the remaining nodes can be inspected only after the removal"


shrink = Shrink()


def _force_leave(consul: ConsulApi, name: str) -> None:
    """Remove a node from Consul's member list. Consul answers with an error if the node is no longer listed."""
    try:
        consul.write("PUT", f"agent/force-leave/{name}?prune", None)
    except ConsulBusy as error:
        if "No node found with name" not in (error.seen or ""):
            raise


class _Leaving:
    """The changes, applied; each may have been done already by a run that was killed.

    Args:
        book: On the nodes that stay.
        whole: On those that leave as well.
        seen: What there was.
    """

    def __init__(self, book: Book, whole: Book, seen: Topology) -> None:
        self._book, self._whole, self._seen = book, whole, seen
        self._params = book.params
        self._manager = require_swarm(book)

    def apply(self, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.PROMOTE):
                self._on_manager_node("promote", change.host)
            left: list[str] = []
            for change in todo.take(Action.REMOVE_MEMBER):
                left.append(change.host)
                self._remove_member(change.host, change.things[0], left)
            for change in todo.take(Action.LEAVE_CONSUL):
                self._leave_consul(change.host)
            for change in todo.take(Action.DEMOTE):
                self._on_manager_node("demote", change.host)
            for change in todo.take(Action.LEAVE_SWARM):
                self._leave_swarm(change.host)
            for change in todo.take(Action.FORGET):
                self._forget(change.things[0])
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(self._book, self._manager, change.things)
            if removed := sorted({change.host for change in todo.take(Action.REMOVE)}):
                provider_for(self._book).remove(removed)
            if unlisted := {change.host for change in todo.take(Action.UNLIST)}:
                cluster = self._book.cluster
                kept = [node for node in cluster.nodes if node.name not in unlisted]
                cluster.save_nodes(kept, provider_for(self._book).name)

    def _wait(
        self, what: str, look: Callable[[], tuple[bool, str]], where: str, next: str = "swarmbook status PARAMS"
    ) -> None:
        wait_for(what, look, timeout_s=self._params.wait_timeout, where=where, next=next, first_s=0.2)

    # -- members ------------------------------------------------------------------------------------------------------

    def _remove_member(self, name: str, service: str, left: Iterable[str]) -> None:
        """Stop a member cleanly; it says goodbye to its group, which counts one fewer and goes on."""
        stay = [other for other in self._seen.members if other not in left and self._seen.members[other] is not None]
        self._at_ease(stay, None)
        self._book.fleet[self._manager].run(sh("docker service rm @{service} >/dev/null", service=service), check=False)
        if self._seen.members[name] is not None:
            running = running_of(service)
            self._wait(
                f"the member on {name} has stopped",
                lambda: (not (ids := self._whole.fleet[name].ask(running, quiet=True)), " ".join(ids)),
                name,
                f"swarmbook ssh {name} docker ps",
            )
        self._at_ease(stay, len(stay))

    def _at_ease(self, names: list[str], size: int | None) -> None:
        """Wait until members are Synced, count as many as they should, and hold no writers back."""
        self._wait(
            "the remaining members are Synced and free of flow control",
            lambda: at_ease(self._whole, names, size),
            ", ".join(names),
        )

    # -- Consul -------------------------------------------------------------------------------------------------------

    def _leave_consul(self, name: str) -> None:
        """Have an agent leave, and the swarm start none in its place; a server takes its vote with it."""
        managers = set(self._params.managers())
        servers = [n for n in self._params.nodes if n != name and n in self._seen.peers and n in managers]
        if not servers:
            raise WorldError(
                f"the Consul server on {name} is the last one",
                where=name,
                wanted="at least one remaining Consul server",
                next="swarmbook run PARAMS --only 04",
            )
        self._raft_whole(servers, None)
        said_goodbye = name not in self._seen.gone and self._agent_leaves(name)
        # The swarm starts it again where the label says so.
        self._book.fleet[self._manager].run(
            sh(
                "id=$(docker node ls -q --filter @{filter}) || exit 1; "
                '[ -z "$id" ] || docker node update --label-rm consul $id >/dev/null',
                filter=f"node.label=name={name}",
            )
        )
        asked = api(self._book, servers[0])
        if not said_goodbye:
            patiently(self._book, f"Consul has removed {name}", lambda: _force_leave(asked, name))
        self._raft_whole(servers, name)

    def _agent_leaves(self, name: str) -> bool:
        try:
            api(self._whole, name).write("PUT", "agent/leave", None)
        except WorldError:  # it may have gone before it could answer, or not have run
            return False
        return True

    def _raft_whole(self, servers: list[str], without: str | None) -> None:
        """Wait until all remaining Consul servers are voters under one leader, and removed servers have left Raft.

        Without a vote they could elect no leader once the last one that has one is gone.
        """
        asked = {name: api(self._book, name) for name in servers}

        def look() -> tuple[bool, str]:
            leaders = fan_out(ConsulApi.leader, asked)
            if len(set(leaders.values())) != 1 or not all(leaders.values()):
                return False, "; ".join(f"{name}: {leader or 'no leader'}" for name, leader in leaders.items())
            try:
                peers = raft_peers(self._book, servers[0])
            except WorldError as error:
                return False, error.seen or error.what
            voters = {peer for peer, votes in peers.items() if votes}
            whole = without not in peers and voters.issuperset(servers)
            return whole, f"voters: {', '.join(sorted(voters))}; Raft peers: {', '.join(sorted(peers))}"

        what = (
            f"Consul has a leader, and {without} is no longer a Raft peer"
            if without
            else "all remaining Consul servers are voters with the same leader"
        )
        self._wait(what, look, ", ".join(servers))

    # -- the swarm -----------------------------------------------------------------------------------------------------

    def _on_manager_node(self, verb: str, name: str) -> None:
        """Promote or demote a node, and wait until raft is whole again."""
        id = self._seen.swarm[name].id
        command = sh("docker node promote @{id}", id=id) if verb == "promote" else sh("docker node demote @{id}", id=id)
        self._book.fleet[self._manager].run(command)
        wanted = Role.MANAGER if verb == "promote" else Role.WORKER

        def look() -> tuple[bool, str]:
            nodes = listing(self._book, self._manager)
            late = [
                f"{n.hostname}: {n.state} {n.manager}"
                for n in nodes.values()
                if n.role is Role.MANAGER and n.manager not in ("leader", "reachable")
            ]
            node = nodes[name]
            return node.role is wanted and not late, "; ".join(late) or f"{name}: {node.role.value}"

        self._wait(f"{name} is a {wanted.value}, and all managers are reachable", look, name)

    def _leave_swarm(self, name: str) -> None:
        host = self._whole.fleet[name]
        local = host.ask(LOCAL, quiet=True)
        # A node with a different ID has joined another swarm, which is not ours to change.
        if local.state is SwarmState.ACTIVE and local.id == self._seen.swarm[name].id:
            host.run(sh("docker swarm leave >/dev/null"), timeout_s=self._params.wait_timeout)
            host.run(RELEASE)

    def _forget(self, id: str) -> None:
        """Remove a node's entry from the swarm.

        The node has already left, but the swarm would take a minute to notice. Raft needs a moment to release the node.
        """
        script = sh(
            'exec 2>&1; ids=$(docker node ls -q) || exit 1; echo "$ids" | grep -q @{id} || exit 0; docker node rm --force @{id}',
            id=id,
        )

        def look() -> tuple[bool, str]:
            done = self._book.fleet[self._manager].run(script, check=False)
            return done.ok, done.stdout.strip()

        self._wait(
            "the departed node is removed from the swarm's node list",
            look,
            self._manager,
            f"swarmbook ssh {self._manager} docker node ls",
        )
