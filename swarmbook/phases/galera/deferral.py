"""Keep an upgrade from refusing the statements that an existing database depends on."""

from collections.abc import Collection, Mapping

from swarmbook.book.book import Book
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member
from swarmbook.components.galera.refused_objects import format_objects, refused_programs_probe
from swarmbook.components.galera.stack import REFUSALS_LABEL, refusal_mode
from swarmbook.docker.types import Service


def find_deferral(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Return why the new refusals must stay off, or an empty string. Once a member has them, they stay on."""
    params = book.params
    if not services or any(service.labels.get(REFUSALS_LABEL) == refusal_mode(params) for service in services):
        return ""
    if not params.mariadb_corrections:
        return ""
    node = next((name for name, member in members.items() if member.synced), None)
    names = None
    if node:
        names = book.fleet[node].ask(refused_programs_probe(service_name(params, node), params), quiet=True)
    if names is None:
        return "the new refusals stay off until a member can be checked"
    return f"the new refusals stay off, because they would stop {format_objects(names)}" if names else ""
