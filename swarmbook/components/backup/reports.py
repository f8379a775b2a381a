"""Read the schedulers' reports, and ask the schedulers for a round."""

import contextlib
import json
from dataclasses import dataclass

from swarmbook.base.errors import CommandFailed, HostUnreachable
from swarmbook.book.book import Book
from swarmbook.components.backup.round_requests import REQUEST_ROUND
from swarmbook.components.backup.scheduler import STATUS
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.members import find_container, find_process
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe, line


@dataclass(frozen=True)
class Report:
    """The status that a scheduler reports. Until it has finished its first round, only ``error`` is set.

    Args:
        protection: Whether its login is append-only.
        error: Why its last round failed.
        backup_error: Why its last backup failed.
        backup: The latest backup of the current history.
        archive: The latest segment.
        failing: A failure that has lasted for more than one attempt.
        exempt: Why it takes no backups.
    """

    protection: str = ""
    error: str = "the scheduler has not reported"
    backup_error: str = ""
    backup: str = ""
    archive: str = ""
    failing: str = ""
    exempt: str = ""


def report_of(service: str) -> Probe[Report]:
    """Build a probe that reads the report of a scheduler's service."""

    def read(facts: Facts) -> Report:
        values = json.loads("".join(facts.get("status", ())) or "{}")
        return Report(**{key: line(str(value)) for key, value in values.items()})

    # The container could replace the file with a link to a file of the node, or with a pipe.
    script = sh(
        '@!{process_lookup}\ndd if=/proc/"$pid"/root@{file} iflag=nofollow,nonblock 2>/dev/null | as status',
        process_lookup=find_process(service),
        file=STATUS,
    )
    return Probe(script, read)


def read_reports(book: Book) -> dict[str, Report]:
    """Return the schedulers' reports, by node."""
    name = backup_stack(book.params)
    members = book.ready(book.params.members())
    return book.fleet.each(lambda host: host.ask(report_of(f"{name}_{host.name}"), quiet=True), members)


def request_rounds(book: Book) -> None:
    """Make every running scheduler archive its member's logs now. The caller must check the result."""

    def request(host: Host) -> None:
        lookup = find_container(f"{backup_stack(book.params)}_{host.name}")
        script = sh('@!{lookup}; docker exec "$c" @!{request}', lookup=lookup, request=REQUEST_ROUND)
        with contextlib.suppress(CommandFailed, HostUnreachable):
            host.run(script, check=False, quiet=True, timeout_s=book.params.wait_timeout)

    book.fleet.each(request, book.ready(book.params.members()))
