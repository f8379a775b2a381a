"""Judge the rollout of a stack's services by their tasks.

A service's update status is no evidence. It is empty until the update begins, and it stays empty for the rest of the
update if the service is deployed again meanwhile. It remains ``paused`` even after every container has been replaced.
"""

import time
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass

from swarmbook.base.errors import WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.preconditions import require_swarm
from swarmbook.docker.api import Engine
from swarmbook.docker.types import Service, SwarmNode, Task
from swarmbook.model.change import Action, Change
from swarmbook.params import Params

#: Seconds for which the same tasks must run after an update. A container that fails at once is briefly "running".
_SETTLE_S = 3.0
_PAUSED = ("paused", "rollback_paused")


@dataclass(frozen=True)
class Rollout:
    """The tasks of one service, on the nodes that count.

    Args:
        outdated: The tasks with an earlier definition that run or should run.
        starting: The up-to-date tasks that do not run yet. A task runs once its health check has passed.
        running: The up-to-date tasks that run.
        error: The error of an up-to-date task; empty if there is none.
    """

    service: Service
    outdated: tuple[Task, ...]
    starting: tuple[Task, ...]
    running: tuple[Task, ...]
    error: str

    @property
    def is_stuck(self) -> bool:
        """Whether old containers remain that the swarm will not replace by itself."""
        return self.service.update in _PAUSED and any(task.should_run for task in self.outdated)

    @property
    def problem(self) -> str:
        """What is unfinished; empty if every task that should run is running with the service's definition."""
        counts = {"outdated": len(self.outdated), "not running": len(self.starting)}
        parts = [f"{count} {state}" for state, count in counts.items() if count]
        if not parts:
            return ""
        cause = f" ({self.error})" if self.error else ""
        return f"tasks of {self.service.name}: {', '.join(parts)}{cause}"


def judge_rollout(
    service: Service, tasks: Iterable[Task], nodes: Iterable[SwarmNode], names: Collection[str]
) -> Rollout:
    """Classify a service's tasks on the nodes ``names``.

    Nodes that are down, drained or paused do not count, because their old tasks remain. A node in the state ``unknown``
    counts: every node has that state after a change of leader.
    """
    node_ids = {
        node.id for node in nodes if node.name in names and node.state != "down" and node.availability == "active"
    }

    def counts(task: Task) -> bool:
        if task.node:
            return task.node in node_ids
        return not task.why.startswith("no suitable node")  # The service is tied to a missing node.

    own = [task for task in tasks if task.service == service.id and counts(task)]
    current = [task for task in own if task.template == service.template]
    return Rollout(
        service,
        outdated=tuple(
            task for task in own if task.template != service.template and (task.should_run or task.stopping)
        ),
        starting=tuple(task for task in current if task.should_run and task.state != "running"),
        running=tuple(task for task in current if task.should_run and task.state == "running"),
        error=next((task.why for task in current if task.why), ""),
    )


def read_rollouts(
    engine: Engine, stack: str, services: Mapping[str, Service], names: Collection[str]
) -> dict[str, Rollout]:
    """Judge ``services`` on the nodes ``names``. ``engine`` must be a manager."""
    if not services:
        return {}
    tasks = engine.tasks(stack)
    nodes = engine.swarm_nodes()
    return {name: judge_rollout(service, tasks, nodes, names) for name, service in services.items()}


def outdated_services(params: Params, engine: Engine, stack: str, services: Mapping[str, Service]) -> frozenset[str]:
    """Return the services that have containers with an earlier definition.

    Paused updates are omitted while nodes are left out, because a run cannot resume them until those nodes return.
    """
    rollouts = read_rollouts(engine, stack, services, params.nodes)
    return frozenset(
        name for name, rollout in rollouts.items() if rollout.outdated and not (params.without and rollout.is_stuck)
    )


def plan_update_waits(stack: str, services: Iterable[str]) -> list[Change]:
    """Plan to wait for the updates that an earlier run started."""
    return [Change("cluster", Action.AWAIT_UPDATE, service=f"{stack}_{name}") for name in sorted(services)]


def wait_for_rollout(
    book: Book,
    stack: str,
    goal: str,
    *,
    next: str,
    only: Collection[str] | None = None,
    problems: Callable[[], list[str]] = list,
) -> None:
    """Wait until every task that should run is running with its service's definition, and ``problems`` is empty.

    Args:
        goal: The condition, for the progress line and the error message.
        next: The command that shows why a container fails.
        only: The services to wait for, without the stack prefix; by default all of them.
        problems: Checks the containers themselves. It is called only once the old containers are gone.

    Raises:
        WorldError: The swarm has paused an update, and old containers remain.
        WaitTimeout: The services were not ready within ``wait_timeout``.
    """
    engine = book.engine(require_swarm(book))
    saw_update = False
    running: frozenset[str] = frozenset()
    running_since = time.monotonic()

    def poll() -> tuple[bool, str]:
        nonlocal saw_update, running, running_since
        services = {
            name: service for name, service in engine.stack_services(stack).items() if only is None or name in only
        }
        rollouts = read_rollouts(engine, stack, services, book.params.nodes).values()
        for rollout in rollouts:
            if rollout.is_stuck:
                raise _paused_error(rollout, next)
            if rollout.outdated or rollout.service.update in ("updating", *_PAUSED):
                saw_update = True
        now_running = frozenset(task.id for rollout in rollouts for task in rollout.running)
        if now_running != running:
            running = now_running
            running_since = time.monotonic()
        pending = [rollout.problem for rollout in rollouts if rollout.problem]
        # Checking the containers slows their start, so do that only once they run, or if they are late.
        is_late = time.monotonic() - running_since > _SETTLE_S
        if not pending or (is_late and not any(rollout.outdated for rollout in rollouts)):
            pending = problems() + pending
        if not pending and saw_update and time.monotonic() - running_since < _SETTLE_S:
            return False, "the new containers have just started"
        return not pending, "; ".join(pending)

    wait_for(goal, poll, timeout_s=book.params.wait_timeout, where="cluster", next=next, first_s=0.1)


def _paused_error(rollout: Rollout, command: str) -> WorldError:
    return WorldError(
        f"Swarm paused the update of {rollout.service.name}, because a new container failed",
        where="cluster",
        wanted="every container runs the new definition",
        seen=rollout.problem,
        next=f"find the cause: {command}; correct it, then: swarmbook run PARAMS",
    )
