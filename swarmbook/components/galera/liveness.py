"""A cheap liveness probe, and the check that a member can stop safely."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from swarmbook.book.book import Book
from swarmbook.components.galera.agents import ask_agent
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.components.galera.probe import Wsrep, read_wsrep
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id

#: The largest acceptable fraction of time for which flow control pauses writes.
MAX_PAUSED_FRACTION = 0.1


@dataclass(frozen=True)
class Liveness:
    """A member's current state.

    Args:
        container: Its container ID, or empty if no container is running.
        healthy: Whether its health check passes. Docker's DNS returns only healthy members.
        wsrep: Its Galera status, or None if the server did not respond or was not queried.
    """

    container: str = ""
    healthy: bool = False
    wsrep: Wsrep | None = None

    @property
    def synced(self) -> bool:
        """Whether the member is Synced and ready, so that it can be a donor."""
        return self.healthy and self.wsrep is not None and self.wsrep.serves

    @property
    def state(self) -> str:
        """The Galera state, or the container's state if the server does not respond."""
        return (self.wsrep.state if self.wsrep else "") or ("starting" if self.container else "not running")


def liveness_probe(service: str, *, flow: bool = False) -> Probe[Liveness]:
    """Build a probe for the liveness of a member's service. ``flow`` adds a half-second flow control sample.

    Only healthy members are queried for their Galera status. Each query costs 0.1 s of CPU time in the container, which
    would slow down a starting member.
    """
    script = sh(
        """found=$(@!{running} --format '{{.ID}} {{.Status}}' | head -n 1)
echo "$found" | as running
case $found in *"(healthy)"*) docker exec "${found%% *}" galera-status @{flow} 2>/dev/null | as wsrep ;; esac""",
        running=docker_ps_command(service),
        flow=["--flow"] if flow else [],
    )

    def read(facts: Facts) -> Liveness:
        container, _, status = "".join(facts["running"]).partition(" ")
        if not container:
            return Liveness()
        return Liveness(container_id(container), "(healthy)" in status, read_wsrep("".join(facts.get("wsrep", ()))))

    return Probe(script, read)


def probe_liveness(book: Book, names: Iterable[str], *, flow: bool = False) -> dict[str, Liveness]:
    """Return the liveness of the members on these nodes."""
    return book.fleet.each(
        lambda host: host.ask(liveness_probe(service_name(book.params, host.name), flow=flow), quiet=True), names
    )


def members_stable(book: Book, names: Sequence[str], size: int | None) -> tuple[bool, str]:
    """Tell whether these members are all Synced, current and free of flow control, and describe any that are not.

    If ``size`` is given, each member must also report that cluster size.
    """
    members = probe_liveness(book, names, flow=True)
    problems = []
    for name, member in members.items():
        wsrep = member.wsrep
        if not member.synced or wsrep is None or size not in (None, wsrep.size):
            problems.append(f"{name}: {member.state}, cluster size {wsrep.size if wsrep else 0}")
        elif wsrep.paused > MAX_PAUSED_FRACTION:
            problems.append(f"{name}: flow control pauses writes {wsrep.paused:.0%} of the time")
    if not problems:
        agents = book.fleet.each(lambda host: ask_agent(book.params, host), names)
        for name, agent in agents.items():
            if agent is None:
                problems.append(f"{name}: its agent does not respond")
            elif agent.impairment or agent.stall:
                problems.append(f"{name}: {agent.impairment or agent.stall}")
    return not problems, "; ".join(problems)
