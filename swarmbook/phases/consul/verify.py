"""Verify Consul on every node."""

import uuid
from collections.abc import Mapping
from typing import Any, NamedTuple

from swarmbook.book.book import Book
from swarmbook.book.shared_probes import ask_cached
from swarmbook.book.step import look
from swarmbook.components.consul.agents import verifies_servers, wait_for_agents, wait_for_leader
from swarmbook.components.consul.api import api, retry_while_busy
from swarmbook.components.consul.cli import TEST_KEY
from swarmbook.components.consul.probe import NodeState, node_probe
from swarmbook.components.preconditions import require_consul, require_swarm
from swarmbook.model.checks import Check, CheckTable, equal
from swarmbook.model.deployed import MaterialKind, parse_deployed_software
from swarmbook.model.health import Role
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out


class _AgentReport(NamedTuple):
    """The responses of one Consul agent. ``anonymous_status`` is the HTTP status of a request without a token."""

    leader: str
    agent_info: Mapping[str, Any]
    test_key_value: str
    anonymous_status: int
    node_state: NodeState


@look(traces="one key in Consul's KV store")
def check_agents(book: Book) -> CheckTable:
    """Test Consul: membership, Raft, a KV write read back on every server, TLS, and denial of anonymous requests."""
    manager = require_swarm(book)
    require_consul(book)
    nodes = book.engine(manager).swarm_nodes()
    managers = {node.labels.get("name", "") for node in nodes if node.role is Role.MANAGER}
    servers = [name for name in book.params.nodes if name in managers]
    consul = {name: api(book, name, shown=True) for name in book.params.nodes}
    wait_for_agents(book, {name: consul[name] for name in servers})
    first = consul[servers[0]]
    members = {m["Name"]: m for m in first.get("agent/members")}
    peers = retry_while_busy(book, "Consul lists its Raft peers", lambda: first.get("operator/raft/configuration"))[
        "Servers"
    ]
    key = TEST_KEY
    value = str(uuid.uuid4())
    retry_while_busy(book, "Consul stores a test key", lambda: first.put(f"kv/{key}", value.encode()))

    def query_agent(name: str) -> _AgentReport:
        agent = consul[name]
        if name not in servers:
            wait_for_leader(book, agent)
        info = agent.get("agent/self")
        return _AgentReport(
            leader=agent.leader(),
            agent_info={**info["DebugConfig"], "Version": info["Config"]["Version"]},
            test_key_value=agent.wait_for_key(key, value) if name in servers else "",
            anonymous_status=agent.anonymous_status(f"kv/{key}"),
            node_state=ask_cached(book, book.fleet[name], node_probe()),
        )

    try:
        answers = fan_out(query_agent, {name: name for name in consul}, MAX_CONCURRENT_HOSTS)
    finally:
        first.request("DELETE", f"kv/{key}")
    book.transcript.record_materials(
        parse_deployed_software(name, MaterialKind.SERVER, "consul", str(answer.agent_info["Version"]))
        for name, answer in answers.items()
    )
    leader = answers[servers[0]].leader
    rows = []
    for node in book.nodes:
        name = node.name
        address = node.private_address
        answer = answers[node.name]
        role = "server" if name in servers else "client"
        rows.append(equal(name, "member", f"alive {role}", _describe_member(members.get(name))))
        if role == "server":
            read_back = "the same" if answer.test_key_value == value else answer.test_key_value
            rows.append(
                equal(name, "Raft leader known to this server", leader or "one leader", answer.leader or "none")
            )
            rows.append(equal(name, "KV write read back", "the same", read_back))
        listens = " ".join(sorted({a.rpartition("://")[2] for a in answer.agent_info.get("DNSAddrs") or []}))
        nameservers = answer.node_state.nameservers
        rows += [
            equal(
                name,
                "TLS to servers, verify_server_hostname",
                "true",
                str(verifies_servers(answer.agent_info)).lower(),
            ),
            equal(name, "HTTP status of a KV read without a token", 403, answer.anonymous_status),
            equal(name, "DNS listens on", f"{address}:53", listens),
            Check(
                name,
                "name servers in the node's resolv.conf",
                wanted="not the Consul agent",
                seen=" ".join(nameservers),
                ok=address not in nameservers,
            ),
        ]
    rows.append(equal("cluster", "raft peers", len(servers), len([p for p in peers if p["Voter"]])))
    return CheckTable(rows)


def _describe_member(member: Mapping[str, Any] | None) -> str:
    if member is None:
        return "not a Consul member"
    role = {"consul": "server", "node": "client"}.get(member["Tags"].get("role", ""), "?")
    return f"{'alive' if member['Status'] == 1 else 'not alive'} {role}"
