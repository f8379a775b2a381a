"""Deploy HAProxy on every node."""

from __future__ import annotations

import hashlib
import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.endpoint.haproxy import haproxy_cfg, published_port
from swarmbook.components.firewall.ports import port_owner
from swarmbook.components.galera.members import (
    ROLES,
    docker_ps_command,
    endpoint_name,
    endpoint_service,
    endpoint_stack,
)
from swarmbook.components.images.delivery import (
    ensure_images,
    image_materials,
    image_of,
    image_sboms,
    nodes_without_image,
)
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import apply_labels, labelled_nodes, labelled_placement, plan_labels
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.deployed import Material
from swarmbook.params import Params
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.probe import Facts, Probe, line


@dataclass(frozen=True)
class Endpoint:
    """The observed state of the endpoint.

    Args:
        lacking: The nodes without the HAProxy image.
        configs: The names of the swarm's configs.
        specs: The specification hash on each service, by role.
        health: Each container's health status, by node and role.
        taken: The other process that listens on one of the endpoint's ports, by node.
        prepared: The nodes whose label allows HAProxy to start there.
    """

    lacking: tuple[str, ...] = ()
    configs: frozenset[str] = frozenset()
    specs: Mapping[str, str] = field(default_factory=dict)
    health: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    taken: Mapping[str, str] = field(default_factory=dict)
    prepared: frozenset[str] = frozenset()


@dataclass(frozen=True)
class DesiredEndpoint:
    """The endpoint's stack file, and its HAProxy configurations by config name."""

    params: Params
    image: str
    document: Mapping[str, Any]
    settings: Mapping[str, str]

    @property
    def specs(self) -> dict[str, str]:
        """The specification hash of each service, by role."""
        return {
            role: service["deploy"]["labels"][stack.SPEC_LABEL] for role, service in self.document["services"].items()
        }


def desired_endpoint(params: Params, cluster: str, image: str) -> DesiredEndpoint:
    """Build the endpoint's stack for the swarmbook cluster ``cluster``, with this HAProxy image."""
    services, settings = {}, {}
    for role in ROLES:
        text = haproxy_cfg(params, role)
        config = f"{endpoint_name(params, role)}-{hashlib.sha256(text.encode()).hexdigest()[:10]}"
        settings[config] = text
        service: dict[str, Any] = {
            "image": image,
            "user": "haproxy",
            "networks": {"overlay": {"aliases": [endpoint_name(params, role)]}},
            "configs": [{"source": config, "target": "/etc/swarmbook/haproxy.cfg"}],
            "read_only": True,
            "cap_drop": ["ALL"],
            "stop_grace_period": "10s",
            # The first passing check adds the container to DNS. Later checks are rare, because HAProxy's watchdog kills
            # a hung process.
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
                # Update a third of the nodes at a time, because each takes several seconds. Applications with several
                # addresses use the other nodes meanwhile.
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
        services[role] = stack.stamp(cluster, service)
    document = {
        "version": "3.12",
        "services": services,
        "networks": {"overlay": {"external": True, "name": params.overlay_network}},
        "configs": {name: {"external": True} for name in settings},
    }
    return DesiredEndpoint(params, image, document, settings)


class Deploy(Step[Endpoint, DesiredEndpoint]):
    """Start two HAProxy containers on every node, one for the writer and one for the readers.

    Raises:
        OutOfOrder: The swarm has not been created.
        WorldError: A published port is in use.
    """

    name = "endpoint"

    def observe(self, book: Book) -> Endpoint:
        manager = require_swarm(book)
        client, params = book.engine(manager), book.params
        lacking = nodes_without_image(book.engines(), image_of(book, "haproxy"))
        results = book.fleet.each(lambda host: host.ask(_containers_probe(params), quiet=True), book.ready())
        return Endpoint(
            tuple(lacking),
            client.configs(),
            stack.specs(client, endpoint_stack(params)),
            {node: health for node, (health, _) in results.items()},
            {node: taken for node, (_, taken) in results.items() if taken},
            labelled_nodes(client, endpoint_stack(params)),
        )

    def want(self, book: Book, seen: Endpoint) -> DesiredEndpoint:
        return desired_endpoint(book.params, book.cluster.name, image_of(book, "haproxy"))

    def plan(self, wanted: DesiredEndpoint, seen: Endpoint) -> list[Change]:
        for node, taken in seen.taken.items():
            raise WorldError(
                f"a port of the endpoint is in use on {node}",
                where=node,
                wanted="free ports endpoint_writer_port and endpoint_reader_port",
                seen=taken,
                next="choose another port, or stop the process that listens on it",
                code=Code.MEMBER_PORT_TAKEN,
            )
        changes = [Change(node, Action.IMAGES, ("HAProxy's image",)) for node in seen.lacking]
        changes += plan_labels(endpoint_stack(wanted.params), seen.health, seen.prepared)
        changes += [Change("cluster", Action.CONFIG, (name,)) for name in wanted.settings if name not in seen.configs]
        changes += [
            Change("cluster", Action.DEPLOY, (endpoint_service(wanted.params, role),))
            for role, spec in wanted.specs.items()
            if seen.specs.get(role) != spec
        ]
        if changes:
            return changes
        return [
            Change(node, Action.AWAIT_ENDPOINT, (endpoint_service(wanted.params, role),))
            for node, health in seen.health.items()
            for role in ROLES
            if health.get(role) != "healthy"
        ]

    def apply(self, book: Book, wanted: DesiredEndpoint, seen: Endpoint, changes: list[Change]) -> None:
        params, manager = wanted.params, require_swarm(book)
        with Todo(changes) as todo:
            ensure_images(book, {change.host: ["haproxy"] for change in todo.take(Action.IMAGES)})
            wanted = self.want(book, seen)  # the image has its full tag now
            for change in todo.take(Action.CONFIG):
                content = wanted.settings[change.things[0]]
                labels = {stack.CLUSTER_LABEL: book.cluster.name, "swarmbook.galera": params.mariadb_cluster_name}
                started = time.monotonic()
                book.engine(manager).create_config(change.things[0], content.encode(), labels=labels)
                command = f"docker config create {change.things[0]} - <<'END'\n{content}END"
                book.transcript.record(manager, command, 0, time.monotonic() - started)
            deployed = {change.things[0] for change in todo.take(Action.DEPLOY)}
            if deployed:
                stack.deploy(book, manager, endpoint_stack(params), wanted.document)
            # Label the nodes after deploying. Otherwise Swarm would start the old version there and replace it at once.
            apply_labels(book, manager, todo.take(Action.LABEL))
            todo.take(Action.AWAIT_ENDPOINT)
        self._wait(book, wanted)

    def _wait(self, book: Book, wanted: DesiredEndpoint) -> None:
        client = book.engine(require_swarm(book))

        def poll() -> tuple[bool, str]:
            results = book.fleet.each(lambda host: host.ask(_containers_probe(wanted.params), quiet=True), book.ready())
            unhealthy = [
                f"{node}: {role} {health.get(role, 'none')}"
                for node, (health, _) in results.items()
                for role in ROLES
                if health.get(role) != "healthy"
            ]
            rolling = [
                f"{role}: update {service.update}"
                for role, service in client.stack_services(endpoint_stack(wanted.params)).items()
                if service.update not in ("", "completed")
            ]
            return not unhealthy and not rolling, "; ".join([*unhealthy, *rolling])

        wait_for(
            "the endpoint's containers are healthy on every node",
            poll,
            timeout_s=wanted.params.wait_timeout,
            where="cluster",
            next=f"swarmbook ssh {wanted.params.nodes[0]} docker service ps --no-trunc {endpoint_service(wanted.params, 'writer')}",
            first_s=0.2,
        )

    def verify(self, wanted: DesiredEndpoint, seen: Endpoint) -> list[Check]:
        rows = [
            equal(
                "cluster", f"service {endpoint_service(wanted.params, role)}", "as the file says",
                "as the file says" if seen.specs.get(role) == spec else "another",
            )
            for role, spec in wanted.specs.items()
        ]  # fmt: skip
        return rows + [
            equal(node, f"container of {endpoint_name(wanted.params, role)}", "healthy", health.get(role, "none"))
            for node, health in seen.health.items()
            for role in ROLES
        ]

    def files(self, book: Book, wanted: DesiredEndpoint) -> Mapping[str, str]:
        name = endpoint_stack(wanted.params)
        files = {f"stack-{name}.yaml": stack.file(book.cluster.name, name, wanted.document)}
        if not nodes_without_image({wanted.params.nodes[0]: book.engine(book.ready()[0])}, wanted.image):
            files |= image_sboms(book.engine(book.ready()[0]), [wanted.image])
        return files

    def materials(self, book: Book, wanted: DesiredEndpoint, seen: Endpoint) -> list[Material]:
        return image_materials(book.engines(seen.health), {node: [wanted.image] for node in seen.health})

    def assume(self, ahead: Forecast, params: Params, seen: Endpoint | None) -> Endpoint:
        known = seen or Endpoint()
        new = [node for node in params.nodes if node not in known.health]
        return replace(
            known,
            lacking=(*known.lacking, *new),
            health={**known.health, **{node: {} for node in new}},
            prepared=known.prepared - set(new),
        )


_HEALTH = ("starting", "healthy", "unhealthy")


def _containers_probe(params: Params) -> Probe[tuple[Mapping[str, str], str]]:
    """Build a probe for the health of a node's endpoint containers, and for other processes on their ports."""
    parts = [
        sh(
            """c=$(@!{running} -q | head -n 1)
if [ -n "$c" ]; then docker inspect --format '{{.State.Health.Status}}' "$c" | as @{role}
elif [ @{port} != 0 ]; then { @!{holder}; } | as taken; fi""",
            running=docker_ps_command(endpoint_service(params, role)),
            holder=port_owner(published_port(params, role), endpoint_service(params, role)),
            role=role,
            port=published_port(params, role),
        )
        for role in ROLES
    ]

    def read(facts: Facts) -> tuple[Mapping[str, str], str]:
        health = {}
        for role in ROLES:
            if role in facts:
                status = "".join(facts[role]).strip()
                health[role] = status if status in _HEALTH else "unknown"
        return health, line("".join(facts.get("taken", ())))

    return Probe(lines(*parts), read)


deploy = Deploy()
