"""Keep a source read-only after its standby has taken over.

A lost source cannot be told about the takeover. The takeover therefore leaves a file in the source's folder, and the
commands that reach the source later make it read-only. Decision 0119 has the reasons.
"""

import contextlib
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import owner_of
from swarmbook.components.galera.replication_source import Source, gtid_domain_id, source_book, source_of
from swarmbook.components.standby.pair import observe_cluster, wait_until_read_only, write_source_row
from swarmbook.components.standby.probe import REPLACED_PREFIX, SourceRow
from swarmbook.model.checks import Check, CheckTable
from swarmbook.model.replaced_source import Replacement
from swarmbook.state.cluster import Cluster

_FILE_PREFIX = "replaced-"


def _file(side: Book | Source) -> Path:
    return side.cluster.folder / f"{_FILE_PREFIX}{side.params.mariadb_cluster_name}"


def successor_of(side: Book | Source) -> str:
    """Return the ``CLUSTER/DATABASE`` that has taken over from a cluster, or an empty string."""
    file = _file(side)
    return file.read_text("utf-8").strip() if file.exists() else ""


def record_successor(source: Source, successor: str) -> None:
    """Record in a source's folder, unless it was deleted, that a standby takes over from it."""
    if source.cluster.exists():
        write_atomic(_file(source), f"{successor}\n")


def forget_successor(side: Book | Source) -> None:
    """Delete the record of a takeover from a cluster."""
    _file(side).unlink(missing_ok=True)


def release_source(book: Book, source: Source) -> None:
    """End a cluster's takeover from a source, because the cluster is a copy of that source again."""
    if successor_of(source) == owner_of(book):
        forget_successor(source)


def release_all_sources(cluster: Cluster) -> None:
    """End the takeovers by a cluster whose data has been deleted."""
    for file in cluster.folder.parent.glob(f"*/{_FILE_PREFIX}*"):
        if file.read_text("utf-8").startswith(f"{cluster.name}/"):
            file.unlink()


def observe_replacement(book: Book) -> Replacement:
    """Read whether a cluster was replaced. Only then are its members asked."""
    if not (successor := successor_of(book)):
        return Replacement()
    state, _ = observe_cluster(book, gtid_domain_id(book.params))
    return Replacement(owner_of(book), successor, state.is_fenced)


def fence_replaced_source(book: Book) -> None:
    """Make a replaced cluster read-only, if a member serves. This changes only the table ``swarmbook.following``."""
    state, _ = observe_cluster(book, gtid_domain_id(book.params))
    if not state.members:
        return
    if not state.is_fenced:
        write_source_row(book, state, SourceRow(REPLACED_PREFIX + successor_of(book)))
    # A new cluster becomes read-only with its election, which comes later.
    if any(agent.term for agent in state.agents.values()):
        wait_until_read_only(book)


@dataclass(frozen=True)
class SecondWriter:
    """A replaced source that accepts writes, with the command that makes it read-only."""

    source: str
    successor: str
    nodes: list[str]
    command: str

    def checks(self) -> CheckTable:
        """Return the failed check."""
        name = f"{self.source} accepts writes, although {self.successor} has taken over"
        check = Check("cluster", name, "no", f"on {', '.join(self.nodes)}", ok=False, code=Code.SECOND_WRITER)
        return CheckTable([check], next=self.command)


def find_second_writer(book: Book) -> SecondWriter | None:
    """Find a replaced source that accepts writes: this cluster, or the cluster from which this one took over."""
    if successor_of(book):
        return _second_writer(book, "PARAMS")
    # The promoted cluster must keep working after its source's files are deleted.
    with contextlib.suppress(SwarmbookError):
        if (source := source_of(book)) and successor_of(source) == owner_of(book):
            with source_book(book, source) as source_side:
                return _second_writer(source_side, shell_quoted(source.file))
    return None


def _second_writer(book: Book, file: str) -> SecondWriter | None:
    state, _ = observe_cluster(book, gtid_domain_id(book.params))
    if not state.writable_nodes:
        return None
    return SecondWriter(owner_of(book), successor_of(book), state.writable_nodes, f"swarmbook run {file}")
