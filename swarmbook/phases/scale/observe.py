"""List the cluster's actual nodes, managers, Consul agents and members."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import partial

from swarmbook.book.book import Book
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.consul.agent_tokens import nodes_with_tokens
from swarmbook.components.consul.api import api, retry_if_leader_exists
from swarmbook.components.consul.tokens import list_tokens
from swarmbook.components.galera.doomed_data import saved_data_on_machines
from swarmbook.components.galera.probe import Member, member_probe
from swarmbook.components.galera.stack import member_secret_names
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.state import list_nodes
from swarmbook.docker.types import SwarmNode
from swarmbook.providers import provider_for
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, name


@dataclass(frozen=True)
class Topology:
    """The cluster's actual topology, including nodes that the parameters no longer list.

    Args:
        leaving: The inventory's nodes that the parameters no longer list.
        members: The members that have a service, by node; None if the node's machine is gone.
        other_databases: For each leaving node, the stacks of other databases that run a member on it.
        peers: The nodes whose Consul server is a Raft peer.
        resources: The resources and saved data of the leaving machines, as pairs of node and resource.
        secrets: The swarm secrets that only the removed members use.
        missing_machines: The leaving nodes whose machine no longer exists.
        with_token: The leaving nodes whose token Consul still accepts.
    """

    leaving: tuple[str, ...] = ()
    swarm: Mapping[str, SwarmNode] = field(default_factory=dict)
    members: Mapping[str, Member | None] = field(default_factory=dict)
    other_databases: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    peers: frozenset[str] = frozenset()
    resources: tuple[tuple[str, str], ...] = ()
    secrets: tuple[str, ...] = ()
    missing_machines: tuple[str, ...] = ()
    with_token: frozenset[str] = frozenset()


def _other_stacks_probe(node: str, own: Collection[str]) -> Probe[tuple[str, ...]]:
    """Build a probe for the other databases' stacks that run a member on a node, in a service named STACK_NODE."""

    def read(facts: Facts) -> tuple[str, ...]:
        services = {name(line) for line in facts["services"] if line}
        return tuple(sorted({s.removesuffix(f"_{node}") for s in services if s.endswith(f"_{node}")} - set(own)))

    script = sh("docker ps --format '{{.Label \"com.docker.swarm.service.name\"}}' | sort -u | as services")
    return Probe(script, read)


def nodes_by_name(book: Book, manager: str) -> dict[str, SwarmNode]:
    """Return the swarm's nodes by name, as a manager lists them.

    Raises:
        WorldError: The swarm has no leader.
    """
    return {node.name: node for node in list_nodes(book, manager)}


def consul_server_among(names: Collection[str], swarm: Mapping[str, SwarmNode]) -> str | None:
    """Return the first of these nodes that runs a Consul server, if any."""
    return next((name for name in names if name in swarm and swarm[name].labels.get("consul") == "server"), None)


def raft_peers(book: Book, name: str) -> dict[str, bool]:
    """Return the nodes whose Consul server is a Raft peer, and whether each is a voter.

    A server that rejoins has no vote for its first 10 s. ``name`` is the node whose agent is queried.
    """
    consul = api(book, name)
    fetch = partial(consul.get, "operator/raft/configuration")
    found = retry_if_leader_exists(book, consul, "Consul lists its Raft peers", fetch)["Servers"]
    return {str(peer["Node"]): peer["Voter"] is True for peer in found}


def observe_topology(book: Book) -> Topology:
    """Observe the topology of both the remaining and the leaving nodes.

    Raises:
        OutOfOrder: There is no swarm.
        HostUnreachable: A node whose machine exists does not respond.
    """
    leaving = tuple(book.leaving)
    provider = provider_for(book)
    parts = tuple(provider.parts(leaving))
    states = provider.states() if leaving else {}
    gone = tuple(name for name in leaving if name not in states and "" not in states)
    remaining = [node.name for node in book.nodes]
    all_nodes = book.over([*remaining, *(name for name in leaving if name not in gone)])
    try:
        manager = require_swarm(book)
        swarm = nodes_by_name(book, manager)
        cluster = book.params.mariadb_cluster_name
        specs = stack.spec_hashes(book.engine(manager), cluster)
        reachable = [name for name in specs if name in all_nodes.params.nodes]
        members = all_nodes.fleet.each(
            lambda host: host.ask(member_probe(book.params, host.name, spec=specs[host.name], port=False)), reachable
        )
        other_databases = all_nodes.fleet.each(
            lambda host: host.ask(_other_stacks_probe(host.name, [cluster, backup_stack(book.params)])),
            [n for n in leaving if n not in gone],
        )
        server = consul_server_among(remaining, swarm)
        tokens = list_tokens(book, server) if leaving and server is not None else ()
        desired = {*book.params.members(), *book.params.without}
        stale = frozenset[str]().union(
            *(member_secret_names(book.params, name) for name in {*leaving, *specs} - desired)
        )
        return Topology(
            leaving=leaving,
            swarm=swarm,
            members={name: members.get(name) for name in specs},
            other_databases={name: found for name, found in other_databases.items() if found},
            peers=frozenset(raft_peers(book, server)) if server is not None else frozenset(),
            resources=(*parts, *saved_data_on_machines(book, {node for node, _ in parts} - set(gone))),
            secrets=tuple(sorted(s for s in book.engine(manager).secrets() if stack.secret_base(s) in stale)),
            missing_machines=gone,
            with_token=nodes_with_tokens(tokens).intersection(leaving),
        )
    finally:
        all_nodes.close()
