"""A cheap liveness probe, and the check that a member can stop safely."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from swarmbook.book.book import Book
from swarmbook.components.galera.members import of_service, service_name
from swarmbook.components.galera.probe import Wsrep, read_wsrep
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, container_id

#: Share of a moment in which flow control may hold writers back.
MOST_PAUSED = 0.1


@dataclass(frozen=True)
class Liveness:
    """A member at this moment.

    Args:
        container: Id of its container; nothing while none runs.
        healthy: Whether its healthcheck says so; names resolve only to healthy members.
        wsrep: What wsrep says; None where it does not answer, or was not asked.
    """

    container: str = ""
    healthy: bool = False
    wsrep: Wsrep | None = None

    @property
    def synced(self) -> bool:
        """Whether it serves, and may donate."""
        return self.healthy and self.wsrep is not None and self.wsrep.serves

    @property
    def state(self) -> str:
        """wsrep's word for how it is, or what can be seen from outside while it says nothing."""
        return (self.wsrep.state if self.wsrep else "") or ("starting" if self.container else "not running")


def pulse_of(service: str, *, flow: bool = False) -> Probe[Liveness]:
    """Ask how a member is at this moment.

    What wsrep says is asked of healthy members only: to ask takes a process in the container, a tenth of a second of a
    core, and those that start have none to spare.

    Args:
        service: The full name of its service.
        flow: Look at its flow control, too; that takes half a second.
    """
    script = sh(
        """found=$(@!{running} --format '{{.ID}} {{.Status}}' | head -n 1)
echo "$found" | as running
case $found in *"(healthy)"*) docker exec "${found%% *}" galera-status @{flow} 2>/dev/null | as wsrep ;; esac""",
        running=of_service(service),
        flow=["--flow"] if flow else [],
    )

    def read(facts: Facts) -> Liveness:
        container, _, status = "".join(facts["running"]).partition(" ")
        if not container:
            return Liveness()
        return Liveness(container_id(container), "(healthy)" in status, read_wsrep("".join(facts.get("wsrep", ()))))

    return Probe(script, read)


def pulses(book: Book, names: Iterable[str], *, flow: bool = False) -> dict[str, Liveness]:
    """Ask several members how they are at this moment.

    Args:
        book: The open book.
        names: Their nodes.
        flow: Look at their flow control, too.
    """
    return book.fleet.each(
        lambda host: host.ask(pulse_of(service_name(book.params, host.name), flow=flow), quiet=True), names
    )


def at_ease(book: Book, names: Sequence[str], size: int | None) -> tuple[bool, str]:
    """Tell whether members are all Synced, count as many as they should, and hold no writer back; and what is seen.

    Args:
        book: The open book.
        names: Their nodes.
        size: What each should count; None where that is not to be looked at.
    """
    members = pulses(book, names, flow=True)
    seen = []
    for name, member in members.items():
        wsrep = member.wsrep
        if not member.synced or wsrep is None or size not in (None, wsrep.size):
            seen.append(f"{name}: {member.state}, cluster size {wsrep.size if wsrep else 0}")
        elif wsrep.paused > MOST_PAUSED:
            seen.append(f"{name}: flow control pauses writes {wsrep.paused:.0%} of the time")
    return not seen, "; ".join(seen)
