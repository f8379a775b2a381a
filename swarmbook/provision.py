"""Create, inspect and remove the machines.

Every step and query takes the book. The steps, in order:

- ``key`` creates the cluster's SSH key, and ``price`` shows what the machines cost.
- ``machines`` creates the machines. ``reach`` and ``preflight`` check them.
- ``install_packages`` and ``prepare_disks`` make them ready for :mod:`swarmbook.swarm`.
- ``cancel`` deletes the machines and their data, which ``doomed`` lists. It requires the parameter ``confirm=CANCEL``.

``swarmbook.run(PARAMS)`` builds the whole cluster in one call, and records the run.

Example:
    >>> from swarmbook import load_params, open_book, provision
    >>> with open_book(load_params("params/lab.yaml", given=["confirm=CANCEL"])) as book:  # doctest: +SKIP
    ...     provision.key(book)
    ...     provision.machines(book)
    ...     print(provision.inventory(book))
    ...     provision.cancel(book)
"""

from swarmbook.book.book import Book
from swarmbook.book.query import Rows, as_frame, ask_nodes
from swarmbook.components.host.overview import DATA_DISK, MACHINE
from swarmbook.phases.post_provision import install_packages, prepare_disks
from swarmbook.phases.provision import cancel, doomed, key, machines, preflight, price, reach

__all__ = [
    "cancel",
    "disks",
    "doomed",
    "install_packages",
    "inventory",
    "key",
    "machines",
    "preflight",
    "prepare_disks",
    "price",
    "reach",
]


@as_frame
def inventory(book: Book) -> Rows:
    """List the machines, with their addresses, operating system and size.

    ``state`` is ``up``, ``unreachable`` or ``unresponsive``.

    Example:
        >>> provision.inventory(book).state.tolist()  # doctest: +SKIP
        ['up', 'up', 'unreachable']
    """
    rows = []
    for name, answer in ask_nodes(book, lambda _: MACHINE, book.params.nodes).items():
        node = book.node(name)
        details = {"state": answer} if isinstance(answer, str) else answer
        rows.append({"node": name, "address": node.private_address, "ssh": str(node.ssh), **details})
    return Rows(["node", "state", "address", "ssh", "system", "cpus", "memory_mb"], rows)


@as_frame
def disks(book: Book) -> Rows:
    """List the file system that holds ``/var/lib/docker`` on each machine.

    Example:
        >>> provision.disks(book).query("free_mb < 2000").node.tolist()  # doctest: +SKIP
        []
    """
    rows = []
    for name, answer in ask_nodes(book, lambda _: DATA_DISK, book.params.nodes).items():
        details = {"state": answer} if isinstance(answer, str) else answer
        rows.append({"node": name, **details})
    return Rows(["node", "state", "device", "filesystem", "mount", "size_mb", "free_mb"], rows)
