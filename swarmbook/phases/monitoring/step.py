"""Deploy Prometheus and the exporters."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.members import (
    MONITORING_SERVICES,
    docker_ps_command,
    monitoring_service,
    monitoring_stack,
)
from swarmbook.components.images.delivery import (
    ensure_images,
    image_materials,
    image_of,
    image_sboms,
    missing_images,
)
from swarmbook.components.monitoring.services import FOLDER, DesiredMonitoring, desired_monitoring, image_nodes
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.node_labels import apply_labels, labelled_nodes, plan_labels
from swarmbook.images.pins import recipe_of
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.model.deployed import Material
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe

_IDENTITY_FILE = f"{FOLDER}/node"
#: The README in the folder whose metrics the node exporter publishes.
_README = "/etc/swarmbook/metrics/README"
_README_TEXT = (
    "Metrics of this node's own programs: each *.prom here, which anyone may read, is passed on to Prometheus.\n"
)


@dataclass(frozen=True)
class NodeServices:
    """The monitoring services on a node.

    Args:
        line: The node's identity line.
        running: The services that have a running container on the node.
        healthy: Whether Prometheus runs on the node and is healthy.
    """

    line: str = ""
    running: frozenset[str] = frozenset()
    healthy: bool = False


@dataclass(frozen=True)
class MonitoringState:
    """The observed state of the monitoring stack.

    Args:
        nodes: The services on each node.
        lacking: The tags of the missing images, by node.
        configs: The names of the swarm's configs.
        secrets: The names of the swarm's secrets.
        specs: The definition hash of each service.
        prepared: The nodes that are labelled to run the node exporter.
    """

    nodes: Mapping[str, NodeServices]
    lacking: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    configs: frozenset[str] = frozenset()
    secrets: frozenset[str] = frozenset()
    specs: Mapping[str, str] = field(default_factory=dict)
    prepared: frozenset[str] = frozenset()


def on_node(params: Params) -> Probe[NodeServices]:
    """Build a probe for the monitoring services on a node."""
    prometheus = monitoring_service(params, "prometheus")
    script = sh(
        """cat @{line} 2>/dev/null | as line
docker ps --filter @{stack} --format '{{.Label "com.docker.swarm.service.name"}}' | as running
c=$(@!{prometheus} -q | head -n 1)
[ -z "$c" ] || docker inspect --format '{{.State.Health.Status}}' "$c" | as health""",
        line=_IDENTITY_FILE,
        stack=f"label=com.docker.stack.namespace={monitoring_stack(params)}",
        prometheus=docker_ps_command(prometheus),
    )
    known = {monitoring_service(params, part): part for part in MONITORING_SERVICES}

    def read(facts: Facts) -> NodeServices:
        running = frozenset(known[name] for name in facts["running"] if name in known)
        line = "\n".join(facts["line"]).strip()
        return NodeServices(f"{line}\n" if line else "", running, "".join(facts.get("health", ())).strip() == "healthy")

    return Probe(script, read)


def not_running(wanted: DesiredMonitoring, state: MonitoringState) -> list[str]:
    """Describe the services that are not running yet."""
    problems = [
        f"{node}: no node-exporter" for node, services in state.nodes.items() if "node-exporter" not in services.running
    ]
    if not any(services.healthy for services in state.nodes.values()):
        problems.append("Prometheus is not ready")
    if not any("mysqld-exporter" in services.running for services in state.nodes.values()):
        problems.append("no mysqld-exporter")
    return problems


class Deploy(Step[MonitoringState, DesiredMonitoring]):
    """Start Prometheus and the mysqld exporter on a manager, and a node exporter on every node.

    Raises:
        OutOfOrder: There is no swarm.
    """

    name = "watch"

    def observe(self, book: Book) -> MonitoringState:
        client, params = book.engine(require_swarm(book)), book.params
        tags = {node: [image_of(book, name) for name in names] for node, names in image_nodes(params).items()}
        ready = book.ready()
        lacking = missing_images(book.engines(), {node: tags[node] for node in ready})
        return MonitoringState(
            book.fleet.each(lambda host: host.ask(on_node(params), quiet=True), ready),
            {node: found for node, found in lacking.items() if found},
            client.configs(),
            client.secrets(),
            stack.specs(client, monitoring_stack(params)),
            labelled_nodes(client, monitoring_stack(params)),
        )

    def want(self, book: Book, seen: MonitoringState) -> DesiredMonitoring:
        return desired_monitoring(book)

    def plan(self, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Change]:
        changes = [
            # Omit the content hash: it is unknown until the image is built, so the plan would change after the build.
            Change(node, Action.IMAGES, tuple(tag.partition("-")[0] for tag in lacking))
            for node, lacking in seen.lacking.items()
        ]
        changes += [
            Change(node, Action.PUT_FILES, (_IDENTITY_FILE,))
            for node, line in wanted.lines.items()
            if seen.nodes[node].line != line
        ]
        changes += plan_labels(monitoring_stack(wanted.params), wanted.lines, seen.prepared)
        changes += [
            Change("cluster", Action.SECRET, (stack.secret_base(name),))
            for name in wanted.secrets
            if name not in seen.secrets
        ]
        changes += [Change("cluster", Action.CONFIG, (name,)) for name in wanted.configs if name not in seen.configs]
        changes += [
            Change("cluster", Action.DEPLOY, (monitoring_service(wanted.params, name),))
            for name, spec in wanted.specs.items()
            if seen.specs.get(name) != spec
        ]
        if not changes and not_running(wanted, seen):
            changes.append(Change("cluster", Action.AWAIT_WATCH))
        if old := stack.replaced_secrets(seen.secrets, wanted.secrets):
            changes.append(Change("cluster", Action.REMOVE_SECRETS, old))
        return changes

    def apply(self, book: Book, wanted: DesiredMonitoring, seen: MonitoringState, changes: list[Change]) -> None:
        params, manager = wanted.params, require_swarm(book)
        labels = {"swarmbook.galera": params.mariadb_cluster_name}
        with Todo(changes) as todo:
            ensure_images(book, {change.host: wanted.images[change.host] for change in todo.take(Action.IMAGES)})
            wanted = self.want(book, seen)  # the images' full tags are known now
            for change in todo.take(Action.PUT_FILES):
                book.fleet[change.host].put(_README, _README_TEXT)
                book.fleet[change.host].put(_IDENTITY_FILE, wanted.lines[change.host])
            bases = {change.things[0] for change in todo.take(Action.SECRET)}
            made = {name: text for name, text in wanted.secrets.items() if stack.secret_base(name) in bases}
            stack.ensure_secrets(book, book.engine(manager), made, labels)
            for change in todo.take(Action.CONFIG):
                content = wanted.configs[change.things[0]]
                started = time.monotonic()
                book.engine(manager).create_config(
                    change.things[0], content.encode(), labels={stack.CLUSTER_LABEL: book.cluster.name, **labels}
                )
                command = f"docker config create {change.things[0]} - <<'END'\n{content}END"
                book.transcript.record(manager, command, 0, time.monotonic() - started)
            if todo.take(Action.DEPLOY):
                stack.deploy(book, manager, monitoring_stack(params), wanted.document)
            # label after deploying, so that only the new definition starts
            apply_labels(book, manager, todo.take(Action.LABEL))
            todo.take(Action.AWAIT_WATCH)
            self._wait(book, wanted)
            for change in todo.take(Action.REMOVE_SECRETS):
                stack.remove_secrets(book, manager, change.things)

    def _wait(self, book: Book, wanted: DesiredMonitoring) -> None:
        client = book.engine(require_swarm(book))

        def done() -> tuple[bool, str]:
            state = MonitoringState(
                book.fleet.each(lambda host: host.ask(on_node(wanted.params), quiet=True), book.ready())
            )
            rolling = [
                f"{name}: update {service.update}"
                for name, service in client.stack_services(monitoring_stack(wanted.params)).items()
                if service.update not in ("", "completed")
            ]
            missing = [*not_running(wanted, state), *rolling]
            return not missing, "; ".join(missing)

        wait_for(
            "Prometheus and the exporters are running",
            done,
            timeout_s=wanted.params.wait_timeout,
            where="cluster",
            next=f"swarmbook ssh {wanted.params.nodes[0]} docker service ps --no-trunc {monitoring_service(wanted.params, 'prometheus')}",
            first_s=0.2,
        )

    def verify(self, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Check]:
        rows = [
            equal(
                "cluster", f"service {monitoring_service(wanted.params, name)}", "as the file says",
                "as the file says" if seen.specs.get(name) == spec else "another",
            )
            for name, spec in wanted.specs.items()
        ]  # fmt: skip
        rows.append(equal("cluster", "does not run yet", "none", "; ".join(not_running(wanted, seen)) or "none"))
        return [*rows, stack.replaced_secrets_check(seen.secrets, wanted.secrets)]

    def files(self, book: Book, wanted: DesiredMonitoring) -> Mapping[str, str]:
        name = monitoring_stack(wanted.params)
        found = {f"stack-{name}.yaml": stack.file(book.cluster.name, name, wanted.document)}
        node = next((node for node in book.ready() if len(wanted.images[node]) == len(wanted.tags)), "")
        tags = list(wanted.tags.values())
        if node and not any(missing_images({node: book.engine(node)}, {node: tags}).values()):
            found |= image_sboms(book.engine(node), tags)
        return found

    def materials(self, book: Book, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Material]:
        tags = {node: [wanted.tags[name] for name in wanted.images[node]] for node in seen.nodes}
        return image_materials(book.engines(seen.nodes), tags)

    def assume(self, ahead: Forecast, params: Params, seen: MonitoringState | None) -> MonitoringState:
        known = seen or MonitoringState({})
        names = image_nodes(params)
        new = [node for node in params.nodes if node not in known.nodes]
        return MonitoringState(
            {**known.nodes, **{node: NodeServices() for node in new}},
            {**known.lacking, **{node: tuple(recipe_of(params, name).tag for name in names[node]) for node in new}},
            known.configs,
            known.secrets,
            known.specs,
            known.prepared - set(new),
        )


deploy = Deploy()
