"""Label the nodes that are ready for a stack's global services.

If the services did not require the label, the swarm would keep trying to start them on a newly joined node, long before
their image arrives. Each attempt attaches and detaches the overlay, which disturbs the overlay checks of notebook 06.
"""

from collections.abc import Iterable
from typing import Any

from swarmbook.book.book import Book
from swarmbook.components.swarm.conflicts import run_update
from swarmbook.docker.api import Engine
from swarmbook.model.change import Action, Change
from swarmbook.ssh.commands import lines, sh


def label_of(stack: str) -> str:
    """Return the label that marks a node as ready for a stack, as ``KEY=VALUE``."""
    return f"{stack}=ready"


def labelled_placement(stack: str) -> dict[str, Any]:
    """Return the stack file's placement section that restricts a service to labelled nodes."""
    key, _, value = label_of(stack).partition("=")
    return {"constraints": [f"node.labels.{key} == {value}"]}


def labelled_nodes(engine: Engine, stack: str) -> frozenset[str]:
    """Return the names of the nodes that have the stack's label. ``engine`` must be a manager."""
    key, _, value = label_of(stack).partition("=")
    return frozenset(node.name for node in engine.swarm_nodes() if node.labels.get(key) == value)


def plan_labels(stack: str, nodes: Iterable[str], labelled: frozenset[str]) -> list[Change]:
    """Plan the label for each node that does not have it yet."""
    return [Change(node, Action.LABEL, label=label_of(stack)) for node in nodes if node not in labelled]


def apply_labels(book: Book, manager: str, changes: Iterable[Change]) -> None:
    """Apply the changes that :func:`plan_labels` planned."""
    changes = list(changes)
    if not changes:
        return
    ids = {node.name: node.id for node in book.engine(manager).swarm_nodes()}
    updates = (
        sh("docker node update --label-add @{label} @{id} >/dev/null", label=change.label, id=ids[change.host])
        for change in changes
    )
    run_update(book.fleet[manager], lines(sh("set -e"), *updates))
