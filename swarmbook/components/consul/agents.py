"""Wait for Consul's agents, and test them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, ConsulUnreachable
from swarmbook.components.consul.config import STACK
from swarmbook.components.consul.probe import on_node
from swarmbook.components.swarm.updates import Updates
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.hosts import Host


def wait_for_container(book: Book, host: Host, service: str) -> None:
    """Wait until the swarm has started a node's agent again.

    Args:
        book: The open book.
        host: The node.
        service: The agent's service.

    Raises:
        WaitTimeout: It takes too long.
    """

    def runs() -> tuple[bool, str]:
        running = host.ask(on_node(), quiet=True).running
        return running == service, running or "no agent is running"

    wait_for(
        f"{service} is running on {host.name}",
        runs,
        timeout_s=book.params.wait_timeout,
        where=host.name,
        next=f"swarmbook ssh {host.name} docker ps -a --filter label=com.docker.swarm.service.name={service}",
    )


def wait_for_agents(book: Book, servers: Mapping[str, ConsulApi]) -> None:
    """Wait until all Consul servers follow one leader, all agents have joined, and the servers resolve by name.

    A server that was away has its vote back only when it has been stable for 10 s; until then another one must not go.

    Args:
        book: The open book.
        servers: The API of each server, by its node.

    Raises:
        WaitTimeout: It takes too long.
    """
    first = next(iter(servers.values()))

    def settled() -> tuple[bool, str]:
        try:
            return look_once()
        except ConsulUnreachable as error:  # a client that becomes a server still answers for a moment, and then goes
            return False, f"{error.what}: {error.seen}"

    def look_once() -> tuple[bool, str]:
        leaders = fan_out(ConsulApi.leader, servers)
        if len(set(leaders.values())) != 1 or not all(leaders.values()):
            return False, "; ".join(f"{name}: {leader or 'no leader'}" for name, leader in leaders.items())
        members = first.request("GET", "agent/members")
        alive = {m["Name"] for m in members.json() if m["Status"] == 1} if members.ok else set()
        late = [name for name in book.params.nodes if name not in alive]
        if late:
            return False, f"not joined yet: {', '.join(late)}"
        # After the first election, each server but the leader answers "the ACL system is currently in legacy mode" for
        # a while.
        policies = fan_out(lambda server: server.request("GET", "acl/policies"), servers)
        for name, answer in policies.items():
            if not answer.ok:
                return False, f"{name}: ACLs: {answer.text.strip()[:200]}"
        raft = first.request("GET", "operator/raft/configuration")
        if not raft.ok:
            return False, f"raft: {raft.text.strip()[:200]}"
        voters = {peer["Node"] for peer in raft.json()["Servers"] if peer["Voter"]}
        if not servers.keys() <= voters:
            return False, f"voters: {', '.join(sorted(voters))}"
        # A new leader enters the servers under their name within some seconds; until then, no one finds Consul by DNS.
        entered = first.request("GET", "catalog/service/consul")
        found = {entry["Node"] for entry in entered.json()} if entered.ok else set()
        return (
            servers.keys() <= found,
            f"servers registered as the consul service: {', '.join(sorted(found)) or 'none'}",
        )

    wait_for(
        "all Consul servers are registered voters with the same leader, and all agents have joined",
        settled,
        timeout_s=book.params.wait_timeout,
        where=", ".join(servers),
        next=f"swarmbook ssh {next(iter(servers))} docker service logs --tail 30 {STACK}_server",
    )


def wait_for_updates(book: Book, manager: str, services: Sequence[str]) -> None:
    """Wait until the swarm has replaced the agents of services that have changed, one node after the other.

    Args:
        book: The open book.
        manager: A manager's name.
        services: Full names.

    Raises:
        WaitTimeout: It takes too long.
    """
    updates = Updates()

    def updated() -> tuple[bool, str]:
        found = {service.name: service for service in book.engine(manager).stack_services(STACK).values()}
        late = updates.late(found, services)
        return not late, "; ".join(f"{name}: {state}" for name, state in late.items())

    if services:
        wait_for(
            "the rolling update of the Consul agents has finished",
            updated,
            timeout_s=book.params.wait_timeout,
            where=manager,
            next=f"swarmbook ssh {manager} docker service ps {services[0]}",
        )
