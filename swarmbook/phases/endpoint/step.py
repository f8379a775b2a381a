"""Deploy HAProxy on every node."""

import hashlib
import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.endpoint.haproxy import haproxy_cfg, published_port
from swarmbook.components.firewall.ports import port_owner_script
from swarmbook.components.galera.members import (
    ROLES,
    endpoint_name,
    endpoint_service,
    endpoint_stack,
)
from swarmbook.components.images.delivery import (
    image_of,
)
from swarmbook.components.stack_step import DesiredStack, StackState, StackStep
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import labelled_placement
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.endpoint.selection import skip_reason
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.probe import Facts, Probe, line


@dataclass(frozen=True)
class EndpointState(StackState):
    """The observed state of the endpoint.

    Args:
        health: Each container's health status, by node and role.
        port_conflicts: The other process that listens on one of the endpoint's ports, by node.
    """

    health: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    port_conflicts: Mapping[str, str] = field(default_factory=dict)

    def containers(self) -> list[tuple[str, str, str]]:
        """List the node, role and health status of each expected container."""
        return [(node, role, health.get(role, "none")) for node, health in self.health.items() for role in ROLES]


def desired_endpoint(params: Params, cluster: str, image: str) -> DesiredStack:
    """Build the endpoint's stack for the swarmbook cluster ``cluster``, with this HAProxy image."""
    services = {}
    configs = {}
    for role in ROLES:
        text = haproxy_cfg(params, role)
        config = f"{endpoint_name(params, role)}-{hashlib.sha256(text.encode()).hexdigest()[:10]}"
        configs[config] = text
        service: dict[str, Any] = {
            "image": image,
            "user": "haproxy",
            "networks": {"overlay": {"aliases": [endpoint_name(params, role)]}},
            "configs": [{"source": config, "target": "/etc/swarmbook/haproxy.cfg"}],
            "read_only": True,
            "cap_drop": ["ALL"],
            "stop_grace_period": "10s",
            # The first passing check adds the container to DNS. Later checks can be infrequent, because HAProxy's
            # watchdog kills a hung process.
            "healthcheck": {
                "test": ["CMD", "bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/8404"],
                "interval": "120s",
                "timeout": "2s",
                "retries": 2,
                "start_period": "30s",
                "start_interval": "500ms",
            },
            "deploy": {
                "mode": "global",
                "placement": labelled_placement(endpoint_stack(params)),
                # Resolve to the containers' own addresses, because a virtual IP would need IPVS (decision 0009).
                "endpoint_mode": "dnsrr",
                "restart_policy": {"condition": "any", "delay": "1s"},
                # Update a third of the nodes at a time, because each node takes several seconds. Applications with
                # several addresses use the other nodes meanwhile.
                "update_config": {
                    "parallelism": math.ceil(len(params.nodes) / 3),
                    "order": "stop-first",
                    "failure_action": "pause",
                    "monitor": "1s",
                },
            },
        }
        if port := published_port(params, role):
            service["ports"] = [{"target": 3306, "published": port, "protocol": "tcp", "mode": "host"}]
        services[role] = stack.with_spec_labels(cluster, service)
    document = {
        "version": "3.12",
        "services": services,
        "networks": {"overlay": {"external": True, "name": params.overlay_network}},
        "configs": {name: {"external": True} for name in configs},
    }
    return DesiredStack(params, document, configs)


class DeployEndpoint(StackStep[EndpointState, DesiredStack]):
    """Start two HAProxy containers on every node, one for the writer and one for the readers.

    Raises:
        OutOfOrder: The swarm has not been created.
        WorldError: A published port is in use.
    """

    name = "endpoint"
    empty_state = EndpointState()

    def _skip_reason(self, book: Book) -> str:
        return skip_reason(book)

    def stack_name(self, params: Params) -> str:
        return endpoint_stack(params)

    def images(self, params: Params) -> Mapping[str, tuple[str, ...]]:
        return dict.fromkeys(params.nodes, ("haproxy",))

    def observe_services(self, book: Book) -> EndpointState:
        results = book.fleet.each(lambda host: host.ask(_containers_probe(book.params), quiet=True), book.ready())
        return EndpointState(
            {node: health for node, (health, _) in results.items()},
            {node: listener for node, (_, listener) in results.items() if listener},
        )

    def want(self, book: Book, seen: EndpointState) -> DesiredStack:
        return desired_endpoint(book.params, book.cluster.name, image_of(book, "haproxy"))

    def plan(self, wanted: DesiredStack, seen: EndpointState) -> list[Change]:
        for node, listener in seen.port_conflicts.items():
            raise WorldError(
                f"a port of the endpoint is in use on {node}",
                where=node,
                wanted="free ports endpoint_writer_port and endpoint_reader_port",
                seen=listener,
                next="choose another port, or stop the process that listens on it",
                code=Code.MEMBER_PORT_TAKEN,
            )
        return super().plan(wanted, seen)

    def plan_waits(self, wanted: DesiredStack, seen: EndpointState) -> list[Change]:
        return [
            Change(node, Action.AWAIT_ENDPOINT, service=endpoint_service(wanted.params, role))
            for node, role, health in seen.containers()
            if health != "healthy"
        ]

    def wait(self, book: Book) -> None:
        def unhealthy() -> list[str]:
            containers = self.observe_services(book).containers()
            return [f"{node}: {role} {health}" for node, role, health in containers if health != "healthy"]

        self.wait_for_rollout(book, "the endpoint's containers are healthy on every node", "writer", unhealthy)

    def verify(self, wanted: DesiredStack, seen: EndpointState) -> list[Check]:
        return self.check_definitions(wanted, seen) + [
            equal(node, f"container of {endpoint_name(wanted.params, role)}", "healthy", health)
            for node, role, health in seen.containers()
        ]


_LIST_CONTAINERS = sh("""running=$(docker ps --format '{{.Label "com.docker.swarm.service.name"}} {{.Status}}')""")
_HEALTH_STATUS = re.compile(r"\b(starting|healthy|unhealthy)\)$")


def _containers_probe(params: Params) -> Probe[tuple[Mapping[str, str], str]]:
    """Build a probe for the health of a node's endpoint containers, and for other processes on their ports."""
    parts = [
        sh(
            """status=$(echo "$running" | sed -n @{selection} | head -n 1)
if [ -n "$status" ]; then echo "$status" | as @{role}
elif [ @{port} != 0 ]; then { @!{holder}; } | as taken; fi""",
            selection=f"s/^{endpoint_service(params, role)} //p",
            holder=port_owner_script(published_port(params, role), endpoint_service(params, role)),
            role=role,
            port=published_port(params, role),
        )
        for role in ROLES
    ]

    def read(facts: Facts) -> tuple[Mapping[str, str], str]:
        health = {}
        for role in ROLES:
            if role in facts:
                status = _HEALTH_STATUS.search("".join(facts[role]))
                health[role] = status[1] if status else "unknown"
        return health, line("".join(facts.get("taken", ())))

    return Probe(lines(_LIST_CONTAINERS, *parts), read)


deploy = DeployEndpoint()
