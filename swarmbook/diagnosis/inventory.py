"""Open a cluster on the machines that exist, even while `nodes` differs from the inventory."""

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.diagnosis.problem import Problem, node_problems
from swarmbook.diagnosis.status import NodeStatus, status
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

_NO_MACHINE = "no machine yet"


def open_inventory(params: Params) -> Book:
    """Return a book for the configured nodes that have a machine, and for the nodes that are yet to be removed."""
    cluster = Cluster(params.cluster)
    existing = [node.name for node in cluster.nodes]
    leaving = cluster.leaving([*params.nodes, *params.without])
    if not cluster.exists() or (not leaving and set(params.nodes) <= set(existing)):
        return Book("", params)
    changes = {
        "nodes": [node for node in params.nodes if node in existing] + leaving,
        # A leaving node may still run a member, which may be the writer.
        "galera_nodes": [node for node in params.members() if node in existing] + leaving,
    }
    return Book("", params.model_copy(update=changes))


def inventory_status(book: Book, params: Params) -> list[NodeStatus]:
    """Query the nodes of :func:`open_inventory`, and add a row for each configured node that has no machine."""
    absent = [NodeStatus(node, _NO_MACHINE) for node in params.nodes if node not in book.params.nodes]
    return [*status(book), *absent]


def has_machine(row: NodeStatus) -> bool:
    """Tell whether a row of :func:`inventory_status` belongs to a node in the inventory."""
    return row.error != _NO_MACHINE


def scale_problems(params: Params, rows: list[NodeStatus]) -> list[Problem]:
    """Report the nodes that are yet to be added or removed."""
    details = {row.node: "still in the cluster, but not in `nodes`" for row in rows if row.node not in params.nodes}
    details |= {row.node: "in `nodes`, but has no machine" for row in rows if not has_machine(row)}
    return node_problems(
        Code.SCALE_UNFINISHED.value,
        "The cluster's nodes differ from the parameters.",
        details,
        "To add and remove these nodes: swarmbook scale PARAMS",
    )
