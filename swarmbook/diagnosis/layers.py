"""Ask each node whether the layers below the database work: its services, Consul and the swarm."""

import json
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.docker.types import SwarmNode
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, line, names

#: Seconds in which a Consul agent must name its leader.
_CONSUL_TIMEOUT_S = 5
#: Seconds for each Docker command. Without a leader, a manager can take longer to report its error.
_DOCKER_TIMEOUT_S = 10


@dataclass(frozen=True)
class NodeLayers:
    """One node's view of its services, Consul and the swarm.

    Args:
        services: The swarm services with a running container that is neither starting nor unhealthy.
        consul_leader: The leader that its Consul agent names; empty without a leader; None without an answer.
        swarm_nodes: The swarm's nodes, if this node is a manager that has reached a leader.
    """

    services: frozenset[str] = frozenset()
    consul_leader: str | None = None
    swarm_nodes: tuple[SwarmNode, ...] | None = None


# Consul names its leader without a token. The request stays on the node's loopback, so it needs no CA either.
_LEADER_REQUEST = (
    r"printf 'GET /v1/status/leader HTTP/1.0\r\n\r\n' | "
    "timeout @{seconds} openssl s_client -quiet -connect 127.0.0.1:@{port}"
)
# The node's own openssl starts much faster than the one in Consul's container, but a node need not have it.
_SCRIPT = """limited() { timeout @{seconds} docker "$@" 2>/dev/null; }
running=$(limited ps --filter status=running --format '{{.Label "com.docker.swarm.service.name"}} {{.ID}} {{.Status}}') &&
  echo "$running" | grep -v -e '(health: starting)' -e '(unhealthy)' | cut -d ' ' -f 1 | as services
c=$(echo "$running" | sed -n 's/^consul_[a-z]* \\([^ ]*\\) .*/\\1/p' | head -n 1)
[ -z "$c" ] || { sh -c @{request} 2>/dev/null; [ $? != 127 ] || limited exec "$c" sh -c @{request}; } | as leader
ids=$(limited node ls -q) && nodes=$(limited node inspect $ids) && printf '%s\\n' "$nodes" | as nodes
true"""


def _parse_leader(response: list[str]) -> str | None:
    if len(response) < 2 or not response[0].startswith("HTTP/"):
        return None
    # A client agent that reaches no server responds with an error.
    return line(json.loads(response[-1])) if response[0].split()[1] == "200" else ""


def _parse_layers(facts: Facts) -> NodeLayers | None:
    if "services" not in facts:
        return None
    swarm_nodes = None
    if "nodes" in facts:
        swarm_nodes = tuple(SwarmNode.from_json(entry) for entry in json.loads("".join(facts["nodes"])))
    return NodeLayers(
        services=frozenset(names(facts["services"])),
        consul_leader=_parse_leader([text for text in facts.get("leader", ()) if text.strip()]),
        swarm_nodes=swarm_nodes,
    )


def layers_probe(params: Params) -> Probe[NodeLayers | None]:
    """Build the probe for a node's layers. The probe returns None if Docker does not list the node's containers."""
    consul_s = round(scaled(_CONSUL_TIMEOUT_S, params.wait_timeout))
    docker_s = round(scaled(_DOCKER_TIMEOUT_S, params.wait_timeout))
    request = sh(_LEADER_REQUEST, seconds=consul_s, port=params.consul_https_port)
    return Probe(sh(_SCRIPT, seconds=docker_s, request=request), _parse_layers)


def ask_layers(book: Book, nodes: Iterable[str]) -> dict[str, NodeLayers]:
    """Query these nodes in parallel. The result omits each node that could not be checked."""
    probe = layers_probe(book.params)

    def ask(host: Host) -> NodeLayers | None:
        try:
            return host.ask(probe, quiet=True)
        except SwarmbookError:
            return None

    return {node: layers for node, layers in book.fleet.each(ask, nodes).items() if layers is not None}
