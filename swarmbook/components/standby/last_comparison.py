"""The result of a standby's last comparison with its source. The nodes keep it, so that every control host sees it."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from swarmbook.book.book import Book
from swarmbook.components.node_documents import NodeDocuments
from swarmbook.components.standby.pair import ClusterState

COMPARE_COMMAND = "swarmbook verify PARAMS --deep"
#: The number of differences that the nodes keep, and that a summary lists.
_MAX_KEPT = 10


@dataclass(frozen=True)
class LastComparison:
    """A completed comparison.

    Args:
        cluster_uuids: The UUIDs of both clusters. A restore changes a cluster's UUID, which ends the result's validity.
        differences: Each object that differs; empty if the clusters were equal.
    """

    cluster_uuids: tuple[str, ...]
    time: datetime
    differences: tuple[str, ...] = ()

    def applies_to(self, standby: ClusterState) -> bool:
        """Tell whether this comparison concerns the data that a standby and its source have now."""
        source_uuid = standby.row.source_uuid if standby.row else ""
        return standby.cluster_uuid in self.cluster_uuids and source_uuid in ("", *self.cluster_uuids)


def describe_comparison(last: LastComparison | None) -> str:
    """Say when the rows were compared, and with what result."""
    if last is None:
        return "not compared yet"
    when = f"{last.time:%Y-%m-%d %H:%M} UTC"
    if last.differences:
        return f"different at {when} ({'; '.join(_abridged(last.differences))})"
    return f"equal at {when}"


def _abridged(differences: tuple[str, ...]) -> tuple[str, ...]:
    if len(differences) <= _MAX_KEPT:
        return differences
    return (*differences[: _MAX_KEPT - 1], f"and {len(differences) - _MAX_KEPT + 1} more")


def _document_name(book: Book) -> str:
    return f"standby-comparison-{book.params.mariadb_cluster_name}"


def _documents(book: Book, nodes: Iterable[str]) -> NodeDocuments:
    return NodeDocuments(book.cluster, [book.fleet[node] for node in nodes])


def read_comparison(book: Book, standby: ClusterState) -> LastComparison | None:
    """Return the last comparison of a cluster's current data, from the nodes of its serving members."""
    data = _documents(book, standby.members).read(_document_name(book)).data
    if data is None:
        return None
    last = LastComparison(
        tuple(data["cluster_uuids"]), datetime.fromisoformat(data["time"]), tuple(data["differences"])
    )
    return last if last.applies_to(standby) else None


def save_comparison(book: Book, nodes: Iterable[str], last: LastComparison) -> None:
    """Store a comparison's result on some nodes of a cluster."""
    data = {
        "cluster_uuids": last.cluster_uuids,
        "time": last.time.isoformat(),
        "differences": _abridged(last.differences),
    }
    _documents(book, nodes).write(_document_name(book), data)
