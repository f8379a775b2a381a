"""Start and inspect the MariaDB Galera cluster, on the overlay network of :mod:`swarmbook.swarm`.

Every step and query takes the book. The steps, in order:

- ``bootstrap`` starts the members.
- ``accounts`` creates the declared databases, users and grants, and ``convert`` converts tables to InnoDB on request.
- ``check_members``, ``check_replication`` and ``check_certificates`` verify the cluster.

Example:
    >>> from swarmbook import galera, open_book
    >>> with open_book("params/lab.yaml") as book:  # doctest: +SKIP
    ...     print(galera.members(book))
    ...     print(book.sql("SHOW DATABASES"))
"""

from swarmbook.book.book import Book
from swarmbook.book.query import Rows, all_parameters, as_frame, ask_nodes
from swarmbook.components.galera.agents import serving_writer
from swarmbook.components.galera.counters import COUNTERS, counters_probe
from swarmbook.components.galera.members import member_name, service_name
from swarmbook.components.galera.probe import member_probe
from swarmbook.phases.certificates.galera import check_certificates
from swarmbook.phases.galera import accounts, bootstrap, check_members, check_replication, convert

__all__ = [
    "accounts",
    "bootstrap",
    "check_certificates",
    "check_members",
    "check_replication",
    "convert",
    "members",
    "status",
    "writer",
]


@as_frame
def members(book: Book) -> Rows:
    """List the members. A member that serves clients has the ``state`` Synced and the ``cluster_status`` Primary.

    For a member that is down, ``state`` gives the reason, such as ``not running`` or ``unreachable``.

    Example:
        >>> galera.members(book).state.tolist()  # doctest: +SKIP
        ['Synced', 'Synced', 'unreachable']
    """
    params = book.params
    rows = []
    for name, member in ask_nodes(
        book, lambda node: member_probe(params, node, transfer=False), params.members()
    ).items():
        row: dict[str, object] = {"node": name, "member": member_name(params, name), "cluster_status": "unknown"}
        row["state"] = member if isinstance(member, str) else member.state
        if not isinstance(member, str) and member.wsrep:
            row["cluster_status"] = member.wsrep.component
            row["cluster_size"] = member.wsrep.size
            row["version"] = member.wsrep.series
        rows.append(row)
    return Rows(["node", "member", "state", "cluster_status", "cluster_size", "version"], rows)


@as_frame
def status(book: Book) -> Rows:
    """List each member's replication status. The columns after ``state`` are status variables, without ``wsrep_``.

    Example:
        >>> galera.status(book).last_committed.tolist()  # doctest: +SKIP
        [21, 21, 21]
    """
    params = book.params
    answers = ask_nodes(book, lambda node: counters_probe(service_name(params, node)), params.members())
    rows = []
    for name, answer in answers.items():
        details = {"state": answer} if isinstance(answer, str) else answer
        rows.append({"node": name, "cluster_status": "unknown", **details})
    return Rows(["node", "state", "cluster_status", *COUNTERS], rows)


def writer(book: Book) -> str:
    """Return the node of the member that accepts writes.

    Without the endpoint, every member accepts writes, and the result is the first Synced member.

    Example:
        >>> galera.writer(book)  # doctest: +SKIP
        'sw1'

    Raises:
        SwarmbookError: No member accepts writes.
    """
    with all_parameters(book):
        return serving_writer(book)
