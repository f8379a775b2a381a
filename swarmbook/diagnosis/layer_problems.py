"""Judge the machines, the engines, the swarm, Consul and the services. This module does no I/O."""

from collections.abc import Mapping

from swarmbook.base.catalog import find_entry
from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.members import ROLES, endpoint_service, monitoring_service, service_name
from swarmbook.components.swarm.anchor import ANCHOR_SERVICE, anchor_stack
from swarmbook.components.swarm.state import LEFT_OUT_LABEL, is_not_ready
from swarmbook.diagnosis.layers import NodeLayers
from swarmbook.diagnosis.problem import Problem, describe_nodes, node_problems
from swarmbook.diagnosis.status import NodeStatus
from swarmbook.docker.types import SwarmNode
from swarmbook.model.health import ConsulRole, ContainerState, EngineState, Role, SwarmState
from swarmbook.params import Params

_Layers = Mapping[str, NodeLayers]
_START_SERVICES = "To start them: swarmbook run PARAMS"


def unreachable_problems(params: Params, rows: list[NodeStatus]) -> list[Problem]:
    """Report the nodes that could not be queried."""
    return [
        Problem(
            row.error_code.value,
            f"{row.node} could not be checked: {row.error}",
            _unreachable_advice(params, row),
            nodes=(row.node,),
            exit_code=HostUnreachable.exit_code,
        )
        for row in rows
        if not row.reachable
    ]


def _unreachable_advice(params: Params, row: NodeStatus) -> str:
    if row.error_code not in (Code.HOST_UNREACHABLE, Code.HOST_OFF):
        if entry := find_entry(row.error_code):
            return f"For help: swarmbook explain {entry.name}"
        return _restart_docker_advice(row.node)
    if row.node not in params.nodes:
        return "To finish its removal: swarmbook scale PARAMS"
    start = "Start the host. Then" if params.provider == "generic" else "To start the machine and its services"
    return f"{start}: swarmbook run PARAMS\nIf the machine is lost: swarmbook replace PARAMS {row.node}"


def _restart_docker_advice(node: str) -> str:
    return (
        f"To find the cause: swarmbook logs PARAMS {node}\n"
        f"If this persists, restart Docker: swarmbook ssh {node} systemctl restart docker"
    )


def layer_problems(params: Params, rows: list[NodeStatus], layers: _Layers) -> list[Problem]:
    """Judge the reachable nodes from the bottom up. A node's services are judged only if the swarm can run them."""
    reachable = [row for row in rows if row.reachable]
    configured = [row for row in reachable if row.node in params.nodes]
    problems = _engine_problems(configured, layers) + _swarm_problems(params, reachable, layers)
    explained = {node for problem in problems for node in problem.nodes}
    working = [row for row in configured if row.node not in explained]
    problems += _consul_problems(reachable, layers, [row.node for row in working])
    problems += _service_problems(params, working, layers)
    problems += _unlisted_member_problems(params, layers)
    return problems


def _engine_problems(rows: list[NodeStatus], layers: _Layers) -> list[Problem]:
    stopped = {row.node: str(row.engine) for row in rows if row.engine is not EngineState.ACTIVE}
    problems = node_problems(
        Code.ENGINE_STOPPED.value, "Docker is not running.", stopped, "To start it: swarmbook run PARAMS"
    )
    for row in rows:
        if row.node in stopped:
            continue
        restart = _restart_docker_advice(row.node)
        if row.node not in layers or row.swarm is SwarmState.NONE:
            problems.append(
                Problem(Code.ENGINE_UNRESPONSIVE.value, f"Docker does not respond on {row.node}.", restart, (row.node,))
            )
        elif row.swarm is not SwarmState.ACTIVE:
            reason = f"{row.node} does not participate in the swarm: its state is {row.swarm}."
            advice = restart if row.swarm is SwarmState.ERROR else "To bring it in: swarmbook run PARAMS"
            problems.append(Problem(Code.SWARM_INACTIVE.value, reason, advice, (row.node,)))
    return problems


def _swarm_problems(params: Params, rows: list[NodeStatus], layers: _Layers) -> list[Problem]:
    lists = {node: view.swarm_nodes for node, view in layers.items() if view.swarm_nodes is not None}
    in_swarm = [row for row in rows if row.swarm is SwarmState.ACTIVE]
    if not lists:
        if all(row.swarm in (SwarmState.NONE, SwarmState.INACTIVE) for row in rows):
            return []  # Every node has its own problem.
        managers = " ".join(params.managers())
        return [
            Problem(
                Code.SWARM_NO_LEADER.value,
                f"No manager reports a leader of the swarm, so no container can start. A majority of {managers} is required.",
                "To start the managers that are down: swarmbook run PARAMS --to 03\n"
                f"If they are running, check the network between them: swarmbook logs PARAMS {managers}",
            )
        ]
    manager, swarm_nodes = next(iter(lists.items()))
    # A recreated machine leaves an entry of the same name, so the entry that is ready must come last.
    by_name = {node.name: node for node in sorted(swarm_nodes, key=lambda node: node.state == "ready")}
    problems = []
    for row in in_swarm:
        if row.node in params.nodes:
            problems += _swarm_node_problems(row.node, by_name.get(row.node), manager)
    return problems


def _swarm_node_problems(name: str, node: SwarmNode | None, manager: str) -> list[Problem]:
    if node is None:
        reason = f"The swarm of {manager} does not list {name}."
        return [Problem(Code.SWARM_INACTIVE.value, reason, "To bring it in: swarmbook run PARAMS", (name,))]
    problems = []
    if is_not_ready(node):
        state = node.manager if node.state == "ready" else node.state
        advice = _restart_docker_advice(name)
        problems.append(Problem(Code.SWARM_NODE_DOWN.value, f"The swarm lists {name} as {state}.", advice, (name,)))
    if node.availability != "active":
        # `run` reactivates only the nodes that `--without` has drained.
        command = f"swarmbook ssh {manager} docker node update --availability active {node.id}"
        if LEFT_OUT_LABEL in node.labels:
            command = "swarmbook run PARAMS"
        reason = f"The swarm starts no container on {name}, because its availability is {node.availability}."
        problems.append(Problem(Code.NODE_DRAINED.value, reason, f"To return it to service: {command}", (name,)))
    return problems


def _consul_problems(rows: list[NodeStatus], layers: _Layers, working: list[str]) -> list[Problem]:
    agents = [row for row in rows if row.consul is ContainerState.RUNNING and row.node in layers]
    leaders = {row.node: layers[row.node].consul_leader for row in agents}
    failures = {
        node: "does not respond" if leader is None else "knows no leader"
        for node, leader in leaders.items()
        if not leader
    }
    if not failures:
        return []
    if any(leaders.values()):
        failures = {node: failure for node, failure in failures.items() if node in working}
        advice = _restart_consul_advice(list(failures))
        return node_problems(Code.CONSUL_AGENT_FAILING.value, "These Consul agents do not work.", failures, advice)
    # Without a leader, a client can wait for the servers. Only an unresponsive server needs a restart.
    hung = [row.node for row in agents if row.agent is ConsulRole.SERVER and leaders[row.node] is None]
    advice = _restart_consul_advice(hung) if hung else "To start the servers that are down: swarmbook run PARAMS"
    return [Problem(Code.CONSUL_NO_LEADER.value, describe_nodes("Consul has no leader.", failures), advice)]


def _restart_consul_advice(nodes: list[str]) -> str:
    commands = [f"  swarmbook ssh {node} 'docker stop $(docker ps -qf name=^consul_)'" for node in nodes]
    return "\n".join(["If this persists, stop one agent at a time, and the swarm starts it again:", *commands])


def expected_services(params: Params, node: str) -> list[str]:
    """List the services that must run on a node, except for its Consul agent and its member."""
    services = [f"{anchor_stack(params.overlay_network)}_{ANCHOR_SERVICE}"]
    if params.with_endpoint:
        services += [endpoint_service(params, role) for role in ROLES]
    if params.with_watch:
        services.append(monitoring_service(params, "node-exporter"))
    if params.with_watch and node in params.managers():
        services.append(monitoring_service(params, "image-keeper"))
    if params.schedules_backups() and node in params.members():
        services.append(f"{backup_stack(params)}_{node}")
    return services


def _service_problems(params: Params, rows: list[NodeStatus], layers: _Layers) -> list[Problem]:
    details = {}
    for row in rows:
        missing = [name for name in expected_services(params, row.node) if name not in layers[row.node].services]
        if row.consul is not ContainerState.RUNNING:
            missing.insert(0, "the Consul agent")
        if missing:
            details[row.node] = ", ".join(missing)
    problems = node_problems(Code.SERVICE_MISSING.value, "These services are not running.", details, _START_SERVICES)
    if params.with_watch and any(row.role is Role.MANAGER for row in rows):
        running = {service for view in layers.values() for service in view.services}
        on_one_manager = [monitoring_service(params, part) for part in ("prometheus", "mysqld-exporter")]
        if missing := [name for name in on_one_manager if name not in running]:
            reason = f"These services run on none of the checked managers: {', '.join(missing)}."
            problems.append(Problem(Code.SERVICE_MISSING.value, reason, _START_SERVICES))
    return problems


def _unlisted_member_problems(params: Params, layers: _Layers) -> list[Problem]:
    unlisted = {
        node: "still runs a member"
        for node, view in layers.items()
        if node in params.nodes and node not in params.members() and service_name(params, node) in view.services
    }
    return node_problems(
        Code.SCALE_UNFINISHED.value,
        "The cluster's members differ from `galera_nodes`.",
        unlisted,
        "To remove these members: swarmbook scale PARAMS",
    )
