"""Check whether the swarm has finished updating services."""

import time
from collections.abc import Iterable, Mapping

from swarmbook.docker.types import Service, Task
from swarmbook.model.change import Action, Change
from swarmbook.params import Params

#: Seconds to wait for an update to start. The swarm clears the previous update's status when a new update is requested,
#: and starts the new update shortly afterwards, or much later on a busy machine. An update never starts if it replaces
#: no container. An example is a new placement constraint that the current node already meets.
_START_TIMEOUT_S = 30.0


class Updates:
    """Tracks service updates that were just requested."""

    def __init__(self) -> None:
        self._requested_at = time.monotonic()

    def unfinished(self, services: Mapping[str, Service], names: Iterable[str]) -> dict[str, str]:
        """Return the state of each service in ``names`` whose update has not finished."""
        return {
            name: services[name].update or "not started"
            for name in names
            if name in services and not self._is_finished(services[name])
        }

    def _is_finished(self, service: Service) -> bool:
        if service.update:
            return service.update in ("completed", "rollback_completed")
        return not service.replaces_containers or time.monotonic() - self._requested_at > _START_TIMEOUT_S


def stopping_services(services: Mapping[str, Service], tasks: Iterable[Task]) -> frozenset[str]:
    """Return the names of the services in which an old container is still running."""
    ids = {task.service for task in tasks if task.stopping}
    return frozenset(name for name, service in services.items() if service.id in ids)


def resumable_services(params: Params, services: Mapping[str, Service]) -> frozenset[str]:
    """Return the names of the services whose update a failed container has paused.

    The result is empty while nodes are left out: their containers cannot be checked, and Consul could lose its quorum.
    """
    if params.without:
        return frozenset()
    return frozenset(name for name, service in services.items() if service.update == "paused")


def plan_resumption(stack: str, paused: Iterable[str]) -> list[Change]:
    """Plan to deploy these services again, which resumes their updates. Until then, some nodes run old containers.

    Resume an update only while all containers work. Otherwise, it could spread a faulty definition to more nodes.
    """
    because = "its update was paused"
    return [Change("cluster", Action.DEPLOY, service=f"{stack}_{name}", because=because) for name in sorted(paused)]
