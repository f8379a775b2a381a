"""Find the nodes that do not respond, so that a command can work with the others."""

from swarmbook.base.terminal import say
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book

#: Seconds to wait for a node's SSH server. A command waits this long only once.
RESPONSE_TIMEOUT_S = 5.0


def missing_minority(book: Book) -> list[str]:
    """Return the nodes that do not respond, provided that more than half of the cluster's nodes do.

    Any two majorities share a node, so the lock on the nodes still excludes a second operator.
    """
    params = book.params
    if book.standalone:
        return []
    # While nodes are being added or removed, the steps decide which ones they need.
    if {*params.nodes, *params.without} != {*(node.name for node in book.cluster.nodes), *params.without}:
        return []
    timeout_s = scaled(RESPONSE_TIMEOUT_S, params.wait_timeout)
    responses = book.fleet.each(lambda host: host.responds(timeout_s))
    missing = [name for name, responds in responses.items() if not responds]
    responding = len(responses) - len(missing)
    return missing if responding > len(missing) + len(params.without) else []


def announce_skipped(missing: list[str]) -> None:
    """Name the nodes that a command leaves out."""
    for name in missing:
        say(f"warning: {name} does not respond over SSH, and is skipped", err=True)


def skip_missing_nodes(book: Book) -> None:
    """Remove a missing minority of the nodes from the book's fleet."""
    missing = missing_minority(book)
    announce_skipped(missing)
    book.fleet.remove_hosts(missing)
