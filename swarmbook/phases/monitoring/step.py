"""Deploy Prometheus and the exporters."""

from collections.abc import Mapping
from dataclasses import dataclass

from swarmbook.book.book import Book
from swarmbook.components.galera.members import (
    MONITORING_SERVICES,
    find_container,
    monitoring_service,
    monitoring_stack,
)
from swarmbook.components.monitoring.named_file import remember_file_for_alerts
from swarmbook.components.stack_step import StackState, StackStep
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.monitoring.services import FOLDER, DesiredMonitoring, desired_monitoring, images_by_node
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe

_IDENTITY_FILE = f"{FOLDER}/node"
#: The README of the metrics folder. The node exporter publishes the *.prom files in that folder.
_README_FILE = "/etc/swarmbook/metrics/README"
_README_TEXT = (
    "Metrics of this node's own programs: each *.prom here, which anyone may read, is passed on to Prometheus.\n"
)


@dataclass(frozen=True)
class NodeServices:
    """The monitoring services on a node.

    Args:
        identity: The contents of the node's identity file.
        running: The services that have a running container on the node.
        healthy: Whether Prometheus runs on the node and is healthy.
    """

    identity: str = ""
    running: frozenset[str] = frozenset()
    healthy: bool = False

    @property
    def is_manager(self) -> bool:
        """Whether the identity file gives the node's role as manager."""
        return self.identity.endswith(" manager\n")


@dataclass(frozen=True)
class MonitoringState(StackState):
    """The observed state of the monitoring stack, with the services on each node."""

    nodes: Mapping[str, NodeServices]


def node_services_probe(params: Params) -> Probe[NodeServices]:
    """Build a probe for the monitoring services on a node."""
    prometheus = monitoring_service(params, "prometheus")
    script = sh(
        """cat @{line} 2>/dev/null | as line
docker ps --filter @{stack} --format '{{.Label "com.docker.swarm.service.name"}}' | as running
@!{container_lookup}
[ -z "$c" ] || docker inspect --format '{{.State.Health.Status}}' "$c" | as health""",
        line=_IDENTITY_FILE,
        stack=f"label=com.docker.stack.namespace={monitoring_stack(params)}",
        container_lookup=find_container(prometheus),
    )
    known = {monitoring_service(params, part): part for part in MONITORING_SERVICES}

    def read(facts: Facts) -> NodeServices:
        running = frozenset(known[name] for name in facts["running"] if name in known)
        line = "\n".join(facts["line"]).strip()
        return NodeServices(f"{line}\n" if line else "", running, "".join(facts.get("health", ())).strip() == "healthy")

    return Probe(script, read)


def services_not_running(state: MonitoringState) -> list[str]:
    """Describe the services that are not running yet."""
    problems = [
        f"{node}: no node-exporter" for node, services in state.nodes.items() if "node-exporter" not in services.running
    ]
    if not any(services.healthy for services in state.nodes.values()):
        problems.append("Prometheus is not ready")
    if not any("mysqld-exporter" in services.running for services in state.nodes.values()):
        problems.append("no mysqld-exporter")
    for node, services in state.nodes.items():
        if services.is_manager and "image-keeper" not in services.running:
            problems.append(f"{node}: no image-keeper")
    return problems


class DeployMonitoring(StackStep[MonitoringState, DesiredMonitoring]):
    """Start Prometheus and the mysqld exporter on a manager, and a node exporter on every node.

    An idle container on every manager keeps Prometheus's image there for a failover.

    Raises:
        OutOfOrder: There is no swarm.
    """

    name = "monitoring"
    empty_state = MonitoringState({})

    def stack_name(self, params: Params) -> str:
        return monitoring_stack(params)

    def images(self, params: Params) -> Mapping[str, tuple[str, ...]]:
        return images_by_node(params)

    def observe_services(self, book: Book) -> MonitoringState:
        return MonitoringState(
            book.fleet.each(lambda host: host.ask(node_services_probe(book.params), quiet=True), book.ready())
        )

    def want(self, book: Book, seen: MonitoringState) -> DesiredMonitoring:
        return desired_monitoring(book)

    def plan_preparation(self, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Change]:
        return [
            Change(node, Action.PUT_FILES, paths=[_IDENTITY_FILE])
            for node, identity in wanted.identities.items()
            if seen.nodes.get(node, NodeServices()).identity != identity
        ]

    def prepare(self, book: Book, wanted: DesiredMonitoring, seen: MonitoringState, todo: Todo) -> None:
        remember_file_for_alerts(book)
        for change in todo.take(Action.PUT_FILES):
            book.fleet[change.host].put(_README_FILE, _README_TEXT)
            book.fleet[change.host].put(_IDENTITY_FILE, wanted.identities[change.host])

    def plan_waits(self, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Change]:
        return [Change("cluster", Action.AWAIT_WATCH)] if services_not_running(seen) else []

    def wait(self, book: Book) -> None:
        goal = "Prometheus and the exporters are running"
        self.wait_for_rollout(book, goal, "prometheus", lambda: services_not_running(self.observe_services(book)))

    def verify(self, wanted: DesiredMonitoring, seen: MonitoringState) -> list[Check]:
        return [
            *self.check_definitions(wanted, seen),
            equal(
                "cluster",
                "monitoring services that are not running",
                "none",
                "; ".join(services_not_running(seen)) or "none",
            ),
            stack.replaced_secrets_check(seen.secrets, wanted.secrets),
        ]


deploy = DeployMonitoring()
