"""Detect that `swarmbook standby` or `swarmbook migrate` has left a cluster read-only, and give the next command."""

import contextlib
from dataclasses import dataclass, replace
from enum import StrEnum

from swarmbook.agent.external_source import PREFIX
from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.backup.repository import owner_of
from swarmbook.components.galera.members import service_name
from swarmbook.components.galera.replication_source import FENCE_PREFIX, fence_probe, source_of
from swarmbook.components.standby.probe import REPLACED_PREFIX
from swarmbook.diagnosis.migration import Migration, migration_problem, read_migration
from swarmbook.diagnosis.problem import Problem
from swarmbook.diagnosis.status import NodeStatus
from swarmbook.ssh.hosts import Host

#: The values of ``NodeStatus.writer_role`` in a cluster that names a replication source.
STANDBY_ROLES = ("replica", "standby")


class FenceKind(StrEnum):
    """Why a cluster is read-only. The values are shown in the status table."""

    SETUP = "standby setup is unfinished"
    SOURCE = "read-only since a switchover"
    REPLACED = "read-only since a failover"
    STANDBY = "switchover is unfinished"
    MIGRATION = "read-only for a migration"
    UNKNOWN = "read-only for an unknown reason"


@dataclass(frozen=True)
class Fence:
    """A read-only state that only an operator can end. ``other`` is the name of the pair's other cluster."""

    kind: FenceKind
    other: str = ""
    migration: Migration | None = None


def classify_fence(owner: str, fenced_for: str, source: str, source_fenced_for: str) -> Fence | None:
    """Classify the state of a read-only cluster. All arguments are ``CLUSTER/DATABASE``, or empty. Pure.

    Args:
        owner: This cluster.
        fenced_for: The cluster for which this cluster was made read-only.
        source: This cluster's source.
        source_fenced_for: The cluster for which the source was made read-only.
    """
    if fenced_for == owner:
        return Fence(FenceKind.SETUP)
    if fenced_for.startswith(REPLACED_PREFIX):
        return Fence(FenceKind.REPLACED, fenced_for.removeprefix(REPLACED_PREFIX).partition("/")[0])
    if fenced_for:
        return Fence(FenceKind.SOURCE, fenced_for.partition("/")[0])
    if source_fenced_for == owner:
        return Fence(FenceKind.STANDBY, source.partition("/")[0])
    return None


def find_fence(book: Book, rows: list[NodeStatus]) -> Fence | None:
    """Ask the cluster, and then its source, whether it was made read-only without replicating."""
    nodes = [row.node for row in rows if row.writer_role in STANDBY_ROLES]
    if not nodes:
        return None
    fenced_for = _read_fence(book, nodes)
    if fenced_for is None:
        return Fence(FenceKind.UNKNOWN)
    if fenced_for.startswith(PREFIX):
        migration = read_migration(book, nodes)
        return Fence(FenceKind.MIGRATION, migration=migration) if migration else Fence(FenceKind.UNKNOWN)
    source_owner = ""
    source_fenced_for = ""
    # A standby's status must also work while its source is lost.
    with contextlib.suppress(SwarmbookError):
        if not fenced_for and (source := source_of(book)):
            source_owner = source.owner
            with Book("", source.params, cluster=source.cluster) as source_side:
                source_fenced_for = _read_fence(source_side, source.params.members()) or ""
    return classify_fence(owner_of(book), fenced_for, source_owner, source_fenced_for)


def _read_fence(book: Book, nodes: list[str]) -> str | None:
    """Return the cluster for which these members were made read-only, or None if no member answers."""

    def ask(host: Host) -> str | None:
        try:
            answer = host.ask(fence_probe(service_name(book.params, host.name)), quiet=True)
        except SwarmbookError:
            return None
        return answer.removeprefix(FENCE_PREFIX) if answer.startswith(FENCE_PREFIX) else None

    answers = [answer for answer in book.fleet.each(ask, nodes).values() if answer is not None]
    return max(answers, default=None)


def mark_fenced(rows: list[NodeStatus], fence: Fence | None) -> list[NodeStatus]:
    """Mark the members of a fenced cluster as unhealthy."""
    if fence is None:
        return rows
    return [
        replace(row, impairment=row.impairment or fence.kind.value) if row.writer_role in STANDBY_ROLES else row
        for row in rows
    ]


def fence_problems(book: Book, fence: Fence | None) -> list[Problem]:
    """Explain why the cluster is read-only, and give the next command. Empty if there is no fence."""
    if fence is None:
        return []
    if fence.migration is not None:
        return [migration_problem(book.params, fence.migration)]
    if fence.kind is FenceKind.UNKNOWN:
        reason = "This cluster is read-only, and no member has reported why."
        return [Problem(Code.READ_ONLY.value, reason, "To ask again: swarmbook status PARAMS")]
    if fence.kind is FenceKind.SETUP:
        lines = [
            "This cluster is read-only, but has not started to replicate.",
            "To finish its setup: swarmbook standby PARAMS",
        ]
    elif fence.kind is FenceKind.STANDBY:
        lines = [
            f"Neither cluster accepts writes. {fence.other} was made read-only, but this cluster was not promoted.",
            "To finish the switchover: swarmbook standby PARAMS --take-over switch",
        ]
    elif fence.kind is FenceKind.REPLACED:
        lines = [
            f"This cluster is read-only, because {fence.other} has taken over from it. It may have commits that {fence.other} lacks.",
            "To save them: swarmbook backup PARAMS",
            "To make this cluster the standby, follow docs/standby.md#make-a-lost-source-the-standby",
        ]
    else:
        file = f"params/{fence.other}.yaml"
        other_file = shell_quoted(file) if (book.cluster.root / file).is_file() else "STANDBY_PARAMS"
        lines = [
            f"This cluster was made read-only for a switchover to {fence.other}, and does not replicate.",
            f"If {fence.other} has no writer, finish the switchover: swarmbook standby {other_file} --take-over switch",
            f"Otherwise, set standby_of: {other_file}, and start replication: swarmbook standby PARAMS",
        ]
    advice = [*lines[1:], f"For help: swarmbook explain {Code.STANDBY_FENCED}"]
    return [Problem(Code.STANDBY_FENCED.value, lines[0], "\n".join(advice))]
