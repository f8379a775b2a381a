"""Keep an upgrade from refusing the statements that an existing database depends on."""

from collections.abc import Collection, Mapping, Sequence

from swarmbook.book.book import Book
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member
from swarmbook.components.galera.refused_objects import format_objects, refused_programs_probe
from swarmbook.components.galera.settings import allows_only_innodb
from swarmbook.components.galera.stack import REFUSALS_LABEL, refusal_mode
from swarmbook.docker.types import Service
from swarmbook.phases.galera.tables import ORIGINAL_SUFFIX, unsafe_tables_probe


def find_deferral(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Return why the new refusals must stay off, or an empty string. Once a member has them, they stay on."""
    params = book.params
    if not services or any(service.labels.get(REFUSALS_LABEL) == refusal_mode(params) for service in services):
        return ""
    if not params.mariadb_corrections and not allows_only_innodb(params):
        return ""
    node = next((name for name, member in members.items() if member.synced), None)
    names = _dependent_objects(book, node) if node else None
    if names is None:
        return "the new refusals stay off until a member can be checked"
    return f"the new refusals stay off, because they would stop {format_objects(names)}" if names else ""


def _dependent_objects(book: Book, node: str) -> Sequence[str] | None:
    """Name the stored programs that the corrections would stop, or the writes that the stock server would."""
    service = service_name(book.params, node)
    if book.params.mariadb_corrections:
        return book.fleet[node].ask(refused_programs_probe(service, book.params.mariadb_unreplicated), quiet=True)
    tables = book.fleet[node].ask(unsafe_tables_probe(service), quiet=True)
    if tables is None:
        return None
    unreplicated = (table for table in tables if table.engine != "InnoDB" and not table.table.endswith(ORIGINAL_SUFFIX))
    return [f"writes to {table.name}" for table in unreplicated]
