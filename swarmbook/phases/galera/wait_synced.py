"""Wait until members are Synced, with little load on them."""

import math
import time
from collections.abc import Iterable, Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, api
from swarmbook.components.galera.exit_log import exit_reason
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member, member_probe
from swarmbook.components.galera.transfers import TransferProgress
from swarmbook.components.swarm.updates import Updates, stopping_services
from swarmbook.docker.api import Engine
from swarmbook.params import Params
from swarmbook.ssh.probe import understood

#: The number of failed starts after which a join counts as failed. A few failures are normal, for example while the
#: donor is busy.
_MAX_FAILED_STARTS = 4
#: Seconds after which the members are probed even if nothing has changed.
_PROBE_INTERVAL_S = 10.0
#: The interval between probes is at least this multiple of the last probe's duration, to limit the load on a busy
#: computer.
_PROBE_COST_FACTOR = 5
#: The longest pause between probes while Consul reports the members as healthy, in seconds.
_MAX_BACKOFF_S = 3.0
#: Seconds by which Consul may report a member as healthy before Docker does.
_CONSUL_LEAD_S = 3.0


def ask_members(book: Book, params: Params, names: Iterable[str]) -> dict[str, Member]:
    """Probe the members on these nodes, whose images and services must already exist."""
    return book.fleet.each(lambda host: host.ask(member_probe(params, host.name), quiet=True), names)


class SyncWait:
    """Waits until the members on the given nodes are Synced.

    Args:
        manager: The name of a manager node.
        before: The members' states before the wait.
        names: The nodes to wait for.
        founder: The bootstrap node. Until it has bootstrapped, a single exit counts as a failure.
        updating: Swarm is replacing the containers, so old containers may still respond.
    """

    def __init__(
        self,
        book: Book,
        params: Params,
        manager: str,
        before: Mapping[str, Member],
        names: list[str],
        *,
        founder: str = "",
        updating: bool = False,
    ) -> None:
        self._book = book
        self._params = params
        self._manager = manager
        self._before = before
        self._names = names
        self._founder = founder
        self._updates = Updates() if updating else None
        self._started = time.monotonic()
        self._next_probe = self._started + _PROBE_INTERVAL_S
        self._backoff_until = self._started
        self._consul_ahead_since = math.inf
        self._members: dict[str, Member] = {}  # The members' states from the last probe, by node.
        self._states = dict.fromkeys(names, "starting")
        self._engine = book.engine(manager)
        self._consul = api(book, manager)
        self._failed_containers = _failed_containers(self._engine, params.mariadb_cluster_name)

    def wait(self) -> Mapping[str, Member]:
        """Wait until all the members are Synced, and return their states by node.

        Raises:
            WorldError: A member fails to bootstrap or join. The error includes the end of its log.
            WaitTimeout: No member makes progress for ``wait_timeout``.
        """
        name = self._names[0]
        progress = TransferProgress(self._book)
        while True:
            try:
                wait_for(
                    "every member is Synced",
                    self._poll,
                    timeout_s=self._params.wait_timeout,
                    where=", ".join(self._names),
                    next=f"swarmbook ssh {name} docker service logs --tail 40 {service_name(self._params, name)}",
                    slowest_s=0.2,
                    # No extra pause is needed: only probing the members is expensive, and _poll() limits how often that
                    # happens.
                    rest_s=0,
                    progress=progress,
                )
            except WaitTimeout:
                # Init scripts run only once, so keep waiting while one is running. Its progress is displayed.
                if not any(member.script for member in self._members.values()):
                    raise
            else:
                return self._members

    def _poll(self) -> tuple[bool, str]:
        book = self._book
        cluster = self._params.mariadb_cluster_name
        try:
            rolling = self._unfinished_updates()
        except WorldError as error:  # This is not a failure of the member, which the caller would roll back.
            return False, f"cannot check the update: {error.what}"
        failures = _failed_containers(self._engine, cluster)
        must_probe = failures != self._failed_containers or time.monotonic() > self._next_probe
        self._failed_containers = failures
        probed: Mapping[str, Member] = {}
        # A probe starts a process in each member's container and slows its startup, so check Consul first.
        backoff_over = time.monotonic() >= self._backoff_until
        if must_probe or (backoff_over and not rolling and _healthy_in_consul(self._consul, cluster, self._names)):
            probe_started = time.monotonic()
            probed = self._probe_members()
            # Consul often reports a member as healthy slightly before Docker does. If Docker lags for longer, or Consul
            # does not respond, pause after each probe for as long as the probe took.
            if not must_probe:
                now = time.monotonic()
                self._consul_ahead_since = min(self._consul_ahead_since, now)
                if probe_started - self._consul_ahead_since > _CONSUL_LEAD_S:
                    self._backoff_until = now + min(now - probe_started, _MAX_BACKOFF_S)
        self._states.update({name: member.state for name, member in probed.items()})
        book.samples += [(time.time(), name, state) for name, state in self._states.items()]
        pending = [name for name in self._names if name not in probed or not probed[name].synced or name in rolling]
        details = [
            f"{name}: {self._states[name]}" + (f", update {rolling[name]}" if name in rolling else "")
            for name in pending
        ]
        return not pending, f"{'; '.join(details)} after {time.monotonic() - self._started:.0f} s"

    def _unfinished_updates(self) -> Mapping[str, str]:
        """Return the state of each update whose old container may still respond, by node."""
        if self._updates is None:
            return {}
        cluster = self._params.mariadb_cluster_name
        services = self._engine.stack_services(cluster)
        states = self._updates.unfinished(services, self._names)
        # After one failed start, the update stays paused, although the swarm starts another new container.
        paused = {name for name, state in states.items() if state in ("paused", "rollback_paused")}
        if paused:
            paused -= stopping_services(services, self._engine.tasks(cluster))
        return {name: state for name, state in states.items() if name not in paused}

    def _probe_members(self) -> Mapping[str, Member]:
        """Probe the members, and raise an error if one has failed too often."""
        probe_started = time.monotonic()
        self._members.update(ask_members(self._book, self._params, self._names))
        now = time.monotonic()
        self._next_probe = max(probe_started + _PROBE_INTERVAL_S, now + _PROBE_COST_FACTOR * (now - probe_started))
        for name, member in self._members.items():
            bootstrapping = name == self._founder and not member.bootstrapped
            if len(member.exited_containers - self._before[name].exited_containers) >= (
                1 if bootstrapping else _MAX_FAILED_STARTS
            ):
                raise self._start_error(name, bootstrapping)
        return self._members

    def _start_error(self, name: str, bootstrapping: bool) -> WorldError:
        hint = "" if bootstrapping else "; also check the donor's log"
        return WorldError(
            f"the member on {name} failed to {'bootstrap' if bootstrapping else 'join'}",
            where=f"{name}: service {service_name(self._params, name)}",
            wanted="Synced",
            seen=exit_reason(self._book, name),
            next=f"fix what the log reports, then: swarmbook run PARAMS --from {self._book.phase or '07'}{hint}",
            code=Code.FOUNDING_FAILED if bootstrapping else None,
        )


def _failed_containers(manager: Engine, stack: str) -> frozenset[str]:
    """Return the IDs of a stack's containers that the swarm reports as failed.

    The result is empty if the swarm does not respond.
    """
    try:
        return frozenset(task.id for task in manager.tasks(stack) if task.state in ("failed", "rejected"))
    except WorldError:
        return frozenset()


def _healthy_in_consul(consul: ConsulApi, service: str, names: Iterable[str]) -> bool:
    """Tell whether the members are healthy according to Consul.

    Returns True if Consul does not respond, so that the caller queries the members directly.
    """
    try:
        entries = consul.get(f"health/service/{service}")
        with understood(consul.name):
            healthy = set()
            for entry in entries:
                if all(check["Status"] == "passing" for check in entry["Checks"]):
                    healthy.add(entry["Node"]["Node"])
    except WorldError:
        return True
    return healthy >= set(names)
