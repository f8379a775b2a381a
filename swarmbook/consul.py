"""Deploy and inspect Consul, on the swarm of :mod:`swarmbook.swarm`.

Every step and query takes the book. The step ``deploy`` starts an agent on every node, and ``check_agents`` tests them.

Example:
    >>> from swarmbook import consul, open_book
    >>> with open_book("params/lab.yaml") as book:  # doctest: +SKIP
    ...     consul.deploy(book)
    ...     print(consul.members(book))
"""

from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.book.query import Rows, all_parameters, as_frame
from swarmbook.components.consul.api import ConsulUnreachable
from swarmbook.components.consul.listing import ask_server, read_members, read_services
from swarmbook.phases.consul import check_agents, deploy

__all__ = ["check_agents", "deploy", "leader", "members", "services"]


@as_frame
def members(book: Book) -> Rows:
    """List the agents, as ``consul members`` does.

    ``state`` changes from ``alive`` to ``failed`` a few seconds after a node goes down, and to ``left`` once Consul has
    removed it. It is ``unknown`` if the agent has not joined, or if no server responds.

    Example:
        >>> consul.members(book).state.tolist()  # doctest: +SKIP
        ['alive', 'alive', 'failed']
    """
    try:
        agents = ask_server(book, read_members)
    except ConsulUnreachable:
        agents = {}
    rows = [{"node": name, "state": "unknown", **agents.get(name, {})} for name in book.params.nodes]
    return Rows(["node", "state", "role", "leader", "address", "version"], rows)


@as_frame
def services(book: Book) -> Rows:
    """List each instance of each service in the catalog. ``health`` is ``passing``, ``warning`` or ``critical``.

    Example:
        >>> consul.services(book).query("service == 'galera'").health.tolist()  # doctest: +SKIP
        ['passing', 'passing', 'critical']

    Raises:
        SwarmbookError: No server responds, or Consul has no leader.
    """
    return Rows(["service", "node", "health", "address", "port"], ask_server(book, read_services))


def leader(book: Book) -> str:
    """Return the node of the Raft leader.

    Example:
        >>> consul.leader(book)  # doctest: +SKIP
        'sw2'

    Raises:
        SwarmbookError: No server responds, or Consul has no leader.
    """
    with all_parameters(book):
        agents = ask_server(book, read_members)
    for name, agent in agents.items():
        if agent["leader"]:
            return name
    raise WorldError("Consul has no leader", next="swarmbook status PARAMS")
