"""Wait for Consul's agents, and test them."""

from collections.abc import Collection, Mapping
from typing import Any

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, ConsulUnreachable
from swarmbook.components.consul.config import STACK
from swarmbook.components.consul.probe import node_probe
from swarmbook.components.swarm.rollout import wait_for_rollout
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.hosts import Host


def wait_for_container(book: Book, host: Host, service: str) -> None:
    """Wait until the swarm has restarted a node's Consul agent."""

    def is_running() -> tuple[bool, str]:
        running = host.ask(node_probe(), quiet=True).running
        return running == service, running or "no agent is running"

    wait_for(
        f"{service} is running on {host.name}",
        is_running,
        timeout_s=book.params.wait_timeout,
        where=host.name,
        next=f"swarmbook ssh {host.name} docker ps -a --filter label=com.docker.swarm.service.name={service}",
    )


def wait_for_leader(book: Book, agent: ConsulApi) -> None:
    """Wait until an agent names a leader. Its container runs, and it is listed as alive, before its API listens."""
    wait_for(
        f"the Consul agent on {agent.name} knows the leader",
        lambda: (bool(agent.leader()), "no response, or no leader"),
        timeout_s=book.params.wait_timeout,
        where=agent.name,
        next=f"swarmbook logs PARAMS {agent.name}",
    )


def wait_for_agents(book: Book, servers: Mapping[str, ConsulApi]) -> None:
    """Wait until all Consul servers report the same leader, all agents have joined, and the servers resolve by name.

    A restarted server regains its vote only after it has been stable for 10 s. No other server may stop before then.

    Args:
        servers: The API of each server, by node.
    """
    first = next(iter(servers.values()))

    def settled() -> tuple[bool, str]:
        try:
            return check_once()
        # A client that is being promoted to a server responds briefly and then stops.
        except ConsulUnreachable as error:
            return False, f"{error.what}: {error.seen}"

    def check_once() -> tuple[bool, str]:
        leaders = fan_out(ConsulApi.leader, servers)
        if len(set(leaders.values())) != 1 or not all(leaders.values()):
            return False, "; ".join(f"{name}: {leader or 'no leader'}" for name, leader in leaders.items())
        members = first.request("GET", "agent/members")
        alive = {m["Name"] for m in members.json() if m["Status"] == 1} if members.ok else set()
        missing = [name for name in book.params.nodes if name not in alive]
        if missing:
            return False, f"not joined yet: {', '.join(missing)}"
        # After the first election, each server but the leader answers "the ACL system is currently in legacy mode" for
        # a while.
        policies = fan_out(lambda server: server.request("GET", "acl/policies"), servers)
        for name, response in policies.items():
            if not response.ok:
                return False, f"{name}: ACLs: {response.text.strip()[:200]}"
        raft = first.request("GET", "operator/raft/configuration")
        if not raft.ok:
            return False, f"raft: {raft.text.strip()[:200]}"
        voters = {peer["Node"] for peer in raft.json()["Servers"] if peer["Voter"]}
        if not servers.keys() <= voters:
            return False, f"voters: {', '.join(sorted(voters))}"
        # A new leader takes a few seconds to register the servers in the catalog. Until then, DNS cannot resolve
        # Consul.
        catalog = first.request("GET", "catalog/service/consul")
        registered = {entry["Node"] for entry in catalog.json()} if catalog.ok else set()
        return (
            servers.keys() <= registered,
            f"servers registered as the consul service: {', '.join(sorted(registered)) or 'none'}",
        )

    wait_for(
        "all Consul servers are registered voters with the same leader, and all agents have joined",
        settled,
        timeout_s=book.params.wait_timeout,
        where=", ".join(servers),
        next=f"swarmbook ssh {next(iter(servers))} docker service logs --tail 30 {STACK}_server",
    )


def wait_for_updates(book: Book, manager: str, services: Collection[str]) -> None:
    """Wait for the rolling update of the agents' services, which are named without the stack prefix."""
    if services:
        command = f"swarmbook ssh {manager} docker service ps --no-trunc {STACK}_{min(services)}"
        wait_for_rollout(
            book, STACK, "the rolling update of the Consul agents has finished", next=command, only=services
        )


def verifies_servers(debug_config: Mapping[str, Any]) -> bool:
    """Tell whether an agent verifies the servers' hostnames. Consul 1.12 moved this setting."""
    internal = (debug_config.get("TLS") or {}).get("InternalRPC") or {}
    return bool(internal.get("VerifyServerHostname") or debug_config.get("VerifyServerHostname"))
