"""Remove one node at a time, with a health check before each."""

from collections.abc import Callable, Iterable

from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.consul.agent_tokens import revoke_agent_token
from swarmbook.components.consul.api import ConsulApi, ConsulBusy, api, retry_while_busy
from swarmbook.components.galera.liveness import members_stable
from swarmbook.components.galera.members import running_containers_probe
from swarmbook.components.host.ownership import RELEASE_NODE
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check
from swarmbook.model.health import Role, SwarmState
from swarmbook.params import Params
from swarmbook.phases.scale.observe import Topology, consul_server_among, nodes_by_name, observe_topology, raft_peers
from swarmbook.phases.scale.plan import plan_scale, topology_checks
from swarmbook.providers import provider_for
from swarmbook.ssh.commands import sh
from swarmbook.ssh.fleet import fan_out


class ShrinkCluster(Step[Topology, Params]):
    """Remove the nodes, members and managers that the parameters no longer list.

    Raises:
        WorldError: No Synced member or no manager would remain, or a remaining member is not Synced.
        ConfirmationMissing: Machines would be removed, and the parameter ``confirm`` is not ``CANCEL``.
    """

    name = "node removal"

    def observe(self, book: Book) -> Topology:
        return observe_topology(book)

    def want(self, book: Book, seen: Topology) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Topology) -> list[Change]:
        return plan_scale(wanted, seen)

    def apply(self, book: Book, wanted: Params, seen: Topology, changes: list[Change]) -> None:
        all_nodes = book.over(
            [*(node.name for node in book.nodes), *(n for n in seen.leaving if n not in seen.missing_machines)]
        )
        try:
            _Removal(book, all_nodes, seen).apply(changes)
        finally:
            all_nodes.close()

    def verify(self, wanted: Params, seen: Topology) -> list[Check]:
        return topology_checks(wanted, seen)

    def forecast(self, ahead: Forecast, seen: Topology, changes: list[Change]) -> None:
        if changes:
            ahead.unplannable_reason = "the remaining nodes can be inspected only after the removal"


shrink = ShrinkCluster()


def _force_leave(consul: ConsulApi, name: str) -> None:
    """Remove a node from Consul's member list. Consul answers with an error if the node is no longer listed."""
    try:
        consul.write("PUT", f"agent/force-leave/{name}?prune", None)
    except ConsulBusy as error:
        if "No node found with name" not in (error.seen or ""):
            raise


class _Removal:
    """Applies the removals. Each removal is idempotent, because an interrupted run may already have applied it.

    ``book`` covers the remaining nodes, and ``all_nodes`` also covers the leaving nodes.
    """

    def __init__(self, book: Book, all_nodes: Book, topology: Topology) -> None:
        self._book = book
        self._all_nodes = all_nodes
        self._topology = topology
        self._params = book.params
        self._manager = require_swarm(book)

    def apply(self, changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.PROMOTE):
                self._change_role("promote", change.host)
            left: list[str] = []
            for change in todo.take(Action.REMOVE_MEMBER):
                left.append(change.host)
                self._remove_member(change.host, change.service, left)
            for change in todo.take(Action.LEAVE_CONSUL):
                self._leave_consul(change.host)
            for change in todo.take(Action.REMOVE_TOKEN):
                self._revoke_token(change.host)
            for change in todo.take(Action.DEMOTE):
                self._change_role("demote", change.host)
            for change in todo.take(Action.LEAVE_SWARM):
                self._leave_swarm(change.host)
            for change in todo.take(Action.FORGET):
                self._remove_swarm_node(change.node_id)
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(self._book, self._manager, change.names)
            if removed := sorted({change.host for change in todo.take(Action.REMOVE)}):
                provider_for(self._book).remove(removed)
            if unlisted := {change.host for change in todo.take(Action.UNLIST)}:
                cluster = self._book.cluster
                kept = [node for node in cluster.nodes if node.name not in unlisted]
                cluster.save_nodes(kept, provider_for(self._book).name)

    def _wait(
        self, what: str, check: Callable[[], tuple[bool, str]], where: str, next: str = "swarmbook status PARAMS"
    ) -> None:
        wait_for(what, check, timeout_s=self._params.wait_timeout, where=where, next=next, first_s=0.2)

    # -- members ------------------------------------------------------------------------------------------------------

    def _remove_member(self, name: str, service: str, left: Iterable[str]) -> None:
        """Stop a member cleanly, so that the cluster shrinks by one member and keeps serving."""
        remaining = [
            other for other in self._topology.members if other not in left and self._topology.members[other] is not None
        ]
        self._wait_until_synced(remaining, None)
        self._book.fleet[self._manager].run(sh("docker service rm @{service} >/dev/null", service=service), check=False)
        if self._topology.members[name] is not None:
            running = running_containers_probe(service)
            self._wait(
                f"the member on {name} has stopped",
                lambda: (not (ids := self._all_nodes.fleet[name].ask(running, quiet=True)), " ".join(ids)),
                name,
                f"swarmbook ssh {name} docker ps",
            )
        self._wait_until_synced(remaining, len(remaining))

    def _wait_until_synced(self, names: list[str], size: int | None) -> None:
        """Wait until the members are Synced, report the expected cluster size, and cause no flow control."""
        self._wait(
            "the remaining members are Synced and free of flow control",
            lambda: members_stable(self._all_nodes, names, size),
            ", ".join(names),
        )

    # -- Consul -------------------------------------------------------------------------------------------------------

    def _leave_consul(self, name: str) -> None:
        """Make an agent leave Consul, and stop the swarm from restarting it. A server also gives up its Raft vote."""
        managers = set(self._params.managers())
        servers = [n for n in self._params.nodes if n != name and n in self._topology.peers and n in managers]
        if not servers:
            raise WorldError(
                f"the Consul server on {name} is the last one",
                where=name,
                wanted="at least one remaining Consul server",
                next="swarmbook run PARAMS --only 04",
            )
        self._wait_for_raft(servers, None)
        left_gracefully = name not in self._topology.missing_machines and self._request_leave(name)
        # The swarm would restart the agent as long as the node has this label.
        run_update(
            self._book.fleet[self._manager],
            sh(
                "id=$(docker node ls -q --filter @{filter}) || exit 1; "
                '[ -z "$id" ] || docker node update --label-rm consul $id >/dev/null',
                filter=f"node.label=name={name}",
            ),
        )
        consul = api(self._book, servers[0])
        if not left_gracefully:
            retry_while_busy(self._book, f"Consul has removed {name}", lambda: _force_leave(consul, name))
        self._wait_for_raft(servers, name)

    def _revoke_token(self, name: str) -> None:
        server = consul_server_among(self._params.managers(), self._topology.swarm)
        revoke_agent_token(self._book, api(self._book, server) if server else None, name)

    def _request_leave(self, name: str) -> bool:
        try:
            api(self._all_nodes, name).write("PUT", "agent/leave", None)
        except WorldError:  # the agent may have exited before responding, or was not running
            return False
        return True

    def _wait_for_raft(self, servers: list[str], without: str | None) -> None:
        """Wait until all remaining Consul servers are voters under one leader, and removed servers have left Raft.

        Otherwise the last voter could be removed, and the remaining non-voters could not elect a leader.
        """
        consul = {name: api(self._book, name) for name in servers}

        def raft_is_stable() -> tuple[bool, str]:
            leaders = fan_out(ConsulApi.leader, consul)
            if len(set(leaders.values())) != 1 or not all(leaders.values()):
                return False, "; ".join(f"{name}: {leader or 'no leader'}" for name, leader in leaders.items())
            try:
                peers = raft_peers(self._book, servers[0])
            except WorldError as error:
                return False, error.seen or error.what
            voters = {peer for peer, votes in peers.items() if votes}
            settled = without not in peers and voters.issuperset(servers)
            return settled, f"voters: {', '.join(sorted(voters))}; Raft peers: {', '.join(sorted(peers))}"

        what = (
            f"Consul has a leader, and {without} is no longer a Raft peer"
            if without
            else "all remaining Consul servers are voters with the same leader"
        )
        self._wait(what, raft_is_stable, ", ".join(servers))

    # -- the swarm -----------------------------------------------------------------------------------------------------

    def _change_role(self, verb: str, name: str) -> None:
        """Promote or demote a node, and wait until all managers are reachable."""
        id = self._topology.swarm[name].id
        command = sh("docker node promote @{id}", id=id) if verb == "promote" else sh("docker node demote @{id}", id=id)
        run_update(self._book.fleet[self._manager], command)
        role = Role.MANAGER if verb == "promote" else Role.WORKER

        def role_has_changed() -> tuple[bool, str]:
            nodes = nodes_by_name(self._book, self._manager)
            unreachable = [
                f"{n.hostname}: {n.state} {n.manager}"
                for n in nodes.values()
                if n.role is Role.MANAGER and n.manager not in ("leader", "reachable")
            ]
            node = nodes[name]
            return node.role is role and not unreachable, "; ".join(unreachable) or f"{name}: {node.role.value}"

        self._wait(f"{name} is a {role.value}, and all managers are reachable", role_has_changed, name)

    def _leave_swarm(self, name: str) -> None:
        host = self._all_nodes.fleet[name]
        local = host.ask(LOCAL_SWARM_STATE, quiet=True)
        # Leave only if the node still has its ID in this swarm. A different ID means that it has joined another swarm,
        # which swarmbook must not change.
        if local.state is SwarmState.ACTIVE and local.id == self._topology.swarm[name].id:
            host.run(sh("docker swarm leave >/dev/null"), timeout_s=self._params.wait_timeout)
            host.run(RELEASE_NODE)

    def _remove_swarm_node(self, id: str) -> None:
        """Remove a node's entry from the swarm.

        The node has already left, but the swarm would take a minute to notice, so the removal is forced. The removal is
        retried, because Raft needs a moment to release the node.
        """
        script = sh(
            'exec 2>&1; ids=$(docker node ls -q) || exit 1; echo "$ids" | grep -q @{id} || exit 0; docker node rm --force @{id}',
            id=id,
        )

        def try_to_remove() -> tuple[bool, str]:
            done = self._book.fleet[self._manager].run(script, check=False)
            return done.ok, done.stdout.strip()

        self._wait(
            "the departed node is removed from the swarm's node list",
            try_to_remove,
            self._manager,
            f"swarmbook ssh {self._manager} docker node ls",
        )
