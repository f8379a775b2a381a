"""List the swarm's objects through any manager that responds."""

from typing import Any

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.book.query import ask_nodes
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, name, number


class NoManager(WorldError):
    """No manager can answer, for example because the swarm has no leader."""


def ask_manager[T](book: Book, probe: Probe[T | str]) -> T:
    """Return the answer of the first manager that has one. A probe reports a failure by returning its message."""
    failures = []
    for manager in book.ready(book.params.managers()):
        answer = ask_nodes(book, lambda _: probe, [manager])[manager]
        if not isinstance(answer, str):
            return answer
        failures.append(f"{manager}: {answer}")
    raise NoManager("no swarm manager can answer", seen="\n".join(failures), next="swarmbook status PARAMS")


def _parse_services(facts: Facts) -> list[dict[str, Any]] | str:
    if "error" in facts:
        return line(" ".join(facts["error"]))
    services: list[dict[str, Any]] = []
    for entry in facts["services"]:
        service, mode, replicas = entry.split("|")
        running, desired = replicas.split()[0].split("/")
        services.append(
            {
                "service": name(service),
                "mode": line(mode),
                "running": number(running),
                "desired": number(desired),
            }
        )
    return services


SERVICES: Probe[list[dict[str, Any]] | str] = Probe(
    sh("""if output=$(docker service ls --format '{{.Name}}|{{.Mode}}|{{.Replicas}}' 2>&1); then
  printf %s "$output" | as services
else
  printf %s "$output" | as error
fi"""),
    _parse_services,
)

#: The service of each container that runs on a node; empty if its engine is down.
RUNNING_SERVICES: Probe[list[str]] = Probe(
    sh("""docker ps --filter status=running --format '{{.Label "com.docker.swarm.service.name"}}' | as services"""),
    lambda facts: [name(service) for service in facts["services"] if service],
)
