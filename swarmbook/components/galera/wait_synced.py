"""Wait until members are Synced, with little load on them."""

from __future__ import annotations

import math
import time
from collections.abc import Iterable, Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, api
from swarmbook.components.galera.exit_log import last_words
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member, found_on
from swarmbook.components.swarm.updates import Updates
from swarmbook.docker.api import Engine
from swarmbook.params import Params
from swarmbook.ssh.probe import understood

#: A member may fail to join and be started again: its donor was busy, say. More often than this is no bad luck.
_STARTS = 4
#: Seconds after which members that are awaited are asked though nothing calls for it.
_ASKED_S = 10.0
#: ... or, if that is more, this many times what the last one took: on a busy computer it is not we who keep it busy.
_ASKED_TIMES = 5
#: Longest rest of the members, in seconds, while Consul says that they have come.
_REST_S = 3.0
#: Seconds by which Consul may hear of a member before its engine calls it healthy.
_AHEAD_S = 3.0


def ask_members(book: Book, params: Params, names: Iterable[str]) -> dict[str, Member]:
    """Ask how members are now, once their image and service are known to be there.

    Args:
        book: The open book.
        params: Those that the members are made by.
        names: Their nodes.
    """
    return book.fleet.each(lambda host: host.ask(found_on(params, host.name), quiet=True), names)


class SyncWait:
    """Members that are awaited.

    Args:
        book: The open book.
        params: Those that the members are made by.
        manager: A manager's name.
        seen: The members as they were before.
        names: The nodes of those that are awaited.
        founder: The node of the one that founds the cluster: until it has, its first end is a failure.
        updating: The swarm replaces their containers: the old ones may still answer.
    """

    def __init__(
        self,
        book: Book,
        params: Params,
        manager: str,
        seen: Mapping[str, Member],
        names: list[str],
        *,
        founder: str = "",
        updating: bool = False,
    ) -> None:
        self._book, self._params, self._manager, self._seen = book, params, manager, seen
        self._names, self._founder = names, founder
        self._updates = Updates() if updating else None
        self._began = time.monotonic()
        self._due, self._rested = self._began + _ASKED_S, self._began
        self._wrong_since = math.inf
        self._members: dict[str, Member] = {}  # as they were when they were last asked
        self._states = dict.fromkeys(names, "starting")
        self._engine, self._consul = book.engine(manager), api(book, manager)
        self._failures = _failures(self._engine, params.mariadb_cluster_name)

    def wait(self) -> Mapping[str, Member]:
        """Wait until all are Synced.

        Returns:
            How they are then, by node.

        Raises:
            WorldError: One does not bootstrap or join; carries the last words of its log.
            WaitTimeout: It takes too long.
        """
        name = self._names[0]
        while True:
            try:
                wait_for(
                    "every member is Synced",
                    self._settled,
                    timeout_s=self._params.wait_timeout,
                    where=", ".join(self._names),
                    next=f"swarmbook ssh {name} docker service logs --tail 40 {service_name(self._params, name)}",
                    slowest_s=0.2,
                    rest_s=0,  # only asking the members is dear, and _settled sees to their rest
                )
            except WaitTimeout:
                # Initial scripts run once: one that is at work is not ended, however long it takes. It shows how far it
                # is.
                if not any(member.script for member in self._members.values()):
                    raise
            else:
                return self._members

    def _settled(self) -> tuple[bool, str]:
        book, cluster = self._book, self._params.mariadb_cluster_name
        rolling: Mapping[str, str] = {}
        if self._updates is not None:
            rolling = self._updates.late(self._engine.stack_services(cluster), self._names)
        failures = _failures(self._engine, cluster)
        called_for = failures != self._failures or time.monotonic() > self._due
        self._failures = failures
        felt: Mapping[str, Member] = {}
        # To ask a member takes a process in its container, and keeps it from getting there: first Consul, whom they
        # tell.
        rested = time.monotonic() >= self._rested
        if called_for or (rested and not rolling and _announced(self._consul, cluster, self._names)):
            begun = time.monotonic()
            felt = self._look()
            # Consul is often a moment ahead. If it stays wrong or silent, the members rest as long as each look on its
            # word took.
            if not called_for:
                now = time.monotonic()
                self._wrong_since = min(self._wrong_since, now)
                if begun - self._wrong_since > _AHEAD_S:
                    self._rested = now + min(now - begun, _REST_S)
        self._states.update({name: member.state for name, member in felt.items()})
        book.samples += [(time.time(), name, state) for name, state in self._states.items()]
        late = [name for name in self._names if name not in felt or not felt[name].synced or name in rolling]
        words = [
            f"{name}: {self._states[name]}" + (f", update {rolling[name]}" if name in rolling else "") for name in late
        ]
        return not late, f"{'; '.join(words)} after {time.monotonic() - self._began:.0f} s"

    def _look(self) -> Mapping[str, Member]:
        """Ask the members themselves, and see whether one fails."""
        begun = time.monotonic()
        self._members.update(ask_members(self._book, self._params, self._names))
        now = time.monotonic()
        self._due = max(begun + _ASKED_S, now + _ASKED_TIMES * (now - begun))
        for name, member in self._members.items():
            half_made = name == self._founder and not member.bootstrapped
            if len(member.ended - self._seen[name].ended) >= (1 if half_made else _STARTS):
                raise self._failed(name, half_made)
        return self._members

    def _failed(self, name: str, half_made: bool) -> WorldError:
        hint = "" if half_made else "; also check the donor's log"
        return WorldError(
            f"the member on {name} failed to {'bootstrap' if half_made else 'join'}",
            where=f"{name}: service {service_name(self._params, name)}",
            wanted="Synced",
            seen=last_words(self._book, name),
            next=f"fix what the log reports, then: swarmbook run PARAMS --from {self._book.phase}{hint}",
            code=Code.FOUNDING_FAILED if half_made else None,
        )


def _failures(manager: Engine, stack: str) -> frozenset[str]:
    """Return the IDs of a stack's containers that the swarm reports as failed.

    The result is empty if the swarm does not respond.
    """
    try:
        return frozenset(task.id for task in manager.tasks(stack) if task.state in ("failed", "rejected"))
    except WorldError:
        return frozenset()


def _announced(consul: ConsulApi, service: str, names: Iterable[str]) -> bool:
    """Tell whether the members are healthy according to Consul.

    Returns True if Consul does not respond, so that the caller queries the members directly.
    """
    try:
        found = consul.get(f"health/service/{service}")
        with understood(consul.name):
            well = {each["Node"]["Node"] for each in found if all(c["Status"] == "passing" for c in each["Checks"])}
    except WorldError:
        return True
    return well >= set(names)
