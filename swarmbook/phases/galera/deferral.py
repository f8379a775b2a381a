"""Keep an upgrade from refusing the statements that an existing database depends on."""

from collections.abc import Collection, Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.probe import Member
from swarmbook.components.galera.refused_grants import refused_grantors_probe
from swarmbook.components.galera.refused_objects import format_objects, refused_programs_probe, stopped_programs_probe
from swarmbook.components.galera.settings import allows_only_innodb
from swarmbook.components.galera.stack import REFUSALS_LABEL, refusal_mode
from swarmbook.docker.types import Service
from swarmbook.params import Params
from swarmbook.phases.galera.tables import ORIGINAL_SUFFIX, unsafe_tables_probe


def _adds_refusals(params: Params, services: Collection[Service]) -> bool:
    """Tell whether a running cluster lacks the refusals of its mode. Once a member has them, they stay on."""
    return bool(services) and all(service.labels.get(REFUSALS_LABEL) != refusal_mode(params) for service in services)


def _synced_node(members: Mapping[str, Member]) -> str | None:
    return next((name for name, member in members.items() if member.synced), None)


def find_deferral(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Return why the new refusals must stay off, or an empty string."""
    params = book.params
    if not _adds_refusals(params, services) or not (params.mariadb_corrections or allows_only_innodb(params)):
        return ""
    node = _synced_node(members)
    names = _dependent_objects(book, node) if node else None
    if names is None:
        return "the new refusals stay off until a member can be checked"
    return f"the new refusals stay off, because they would stop {format_objects(names)}" if names else ""


def find_refused_grants(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Describe whose GRANT statements the upgrade stops, or return an empty string.

    This refusal cannot be deferred. Without it, an account with GRANT OPTION could set root's password.
    """
    params = book.params
    if not params.mariadb_corrections or not _adds_refusals(params, services):
        return ""
    node = _synced_node(members)
    names = book.fleet[node].ask(refused_grantors_probe(service_name(params, node)), quiet=True) if node else None
    if names is None:
        return "GRANT will require global privileges, and the accounts could not be checked"
    return (
        f"GRANT will be refused for {format_objects(names)}; see swarmbook explain {Code.REFUSED_GRANT}"
        if names
        else ""
    )


def find_stopped_programs(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Name the stored programs with a statement whose refusal cannot be deferred, or return an empty string."""
    params = book.params
    node = _synced_node(members)
    if not (node and params.mariadb_corrections and _adds_refusals(params, services)):
        return ""
    names = book.fleet[node].ask(stopped_programs_probe(service_name(params, node)), quiet=True)
    if names is None:
        return "more statements will be refused, and the stored programs could not be checked"
    return f"a refused statement is in {format_objects(names)}" if names else ""


def find_mixed_writes(book: Book, services: Collection[Service], members: Mapping[str, Member]) -> str:
    """Name the tables that a transaction can no longer write together with InnoDB, or return an empty string.

    This refusal cannot be deferred. With binary logs, such a transaction can lose its commit.
    """
    params = book.params
    node = _synced_node(members)
    if not (node and params.mariadb_corrections and params.mariadb_binlog_days and _adds_refusals(params, services)):
        return ""
    names = _unreplicated_tables(book, node)
    if names is None:
        return "transactions that write to several engines will be refused, and the tables could not be checked"
    return f"transactions that write to InnoDB and to {format_objects(names)} will be refused" if names else ""


def _dependent_objects(book: Book, node: str) -> Sequence[str] | None:
    """Name the stored programs that the corrections would stop, or the writes that the stock server would."""
    service = service_name(book.params, node)
    if book.params.mariadb_corrections:
        return book.fleet[node].ask(refused_programs_probe(service, book.params.mariadb_unreplicated), quiet=True)
    names = _unreplicated_tables(book, node)
    return names and [f"writes to {name}" for name in names]


def _unreplicated_tables(book: Book, node: str) -> list[str] | None:
    tables = book.fleet[node].ask(unsafe_tables_probe(service_name(book.params, node)), quiet=True)
    if tables is None:
        return None
    return [table.name for table in tables if table.engine != "InnoDB" and not table.table.endswith(ORIGINAL_SUFFIX)]
