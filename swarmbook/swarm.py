"""Build and inspect the Docker Swarm, on the machines of :mod:`swarmbook.provision`.

Every step and query takes the book. The steps, in order:

- ``configure_firewall``, ``renew_certificates`` and ``configure_engines`` prepare the nodes.
- ``build`` forms the swarm. Deploy :mod:`swarmbook.consul` before you continue.
- ``check_nodes``, ``check_dns``, ``check_firewall`` and ``check_certificates`` verify the swarm.
- ``create_overlay`` and ``anchor_overlay`` set up the database's network, and ``check_overlay`` tests it.

Example:
    >>> from swarmbook import open_book, swarm
    >>> with open_book("params/lab.yaml") as book:  # doctest: +SKIP
    ...     swarm.check_nodes(book)
    ...     print(swarm.services(book))
"""

from swarmbook.book.book import Book
from swarmbook.book.query import Rows, as_frame, ask_nodes
from swarmbook.components.swarm.listing import RUNNING_SERVICES, SERVICES, NoManager, ask_manager
from swarmbook.components.swarm.probe import LOCAL_SWARM_STATE, SWARM_NODES
from swarmbook.phases.certificates.swarm import check_certificates
from swarmbook.phases.dns import check_dns
from swarmbook.phases.engine import configure_engines
from swarmbook.phases.firewalls import check_firewall, configure_firewall
from swarmbook.phases.overlay import anchor_overlay, check_overlay, create_overlay
from swarmbook.phases.renewal import renew_certificates
from swarmbook.phases.swarm import build, check_nodes

__all__ = [
    "anchor_overlay",
    "build",
    "check_certificates",
    "check_dns",
    "check_firewall",
    "check_nodes",
    "check_overlay",
    "configure_engines",
    "configure_firewall",
    "create_overlay",
    "nodes",
    "renew_certificates",
    "services",
]


@as_frame
def nodes(book: Book) -> Rows:
    """List the nodes, as ``docker node ls`` does.

    The swarm needs a minute to notice a failure, so ``state`` also reports a node that is ``unreachable`` or has its
    ``engine down``. If the swarm has no leader, the state of the other nodes is ``unknown``.

    Example:
        >>> swarm.nodes(book).manager_status.tolist()  # doctest: +SKIP
        ['leader', 'reachable', 'reachable']
    """
    try:
        listed = ask_manager(book, SWARM_NODES)
    except NoManager:
        listed = ()
    rows = []
    for name, local in ask_nodes(book, lambda _: LOCAL_SWARM_STATE, book.params.nodes).items():
        row = {"node": name, "state": "unknown"}
        if isinstance(local, str):
            row["state"] = local
        elif not local.responds:
            row["state"] = "engine down"
        elif node := next((node for node in listed if node.id == local.id), None):
            row["state"] = node.state
            row["role"] = node.role.value
            row["availability"] = node.availability
            row["manager_status"] = node.manager
            row["version"] = node.engine
        rows.append(row)
    return Rows(["node", "state", "role", "availability", "manager_status", "version"], rows)


@as_frame
def services(book: Book) -> Rows:
    """List the services with their running and desired tasks, as ``docker service ls`` does.

    Unlike that command, it counts only the tasks that a node confirms over SSH, so none on a node that is down.

    Example:
        >>> swarm.services(book).query("running < desired").service.tolist()  # doctest: +SKIP
        ['galera_sw3']

    Raises:
        SwarmbookError: No manager responds, or the swarm has no leader.
    """
    rows = [dict(service) for service in ask_manager(book, SERVICES)]
    containers = []
    for answer in ask_nodes(book, lambda _: RUNNING_SERVICES, book.params.nodes).values():
        if not isinstance(answer, str):
            containers += answer
    for row in rows:
        row["running"] = min(row["running"], containers.count(row["service"]))
    return Rows(["service", "mode", "running", "desired"], rows)
