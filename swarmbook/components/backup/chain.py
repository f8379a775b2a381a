"""Prove that the cluster continues the archive, by the contents of the last archived transaction.

A cluster that was rolled back, as with a disk snapshot, keeps its UUID and reuses its transaction numbers. Its later
backups and segments belong to a new chain, so that no restore mixes them with the discarded transactions.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from swarmbook.components.backup.logs import BinlogPosition, Member, binlogs_probe, fingerprint_probe
from swarmbook.components.backup.restic import Contents
from swarmbook.model.archive import last_seqno_of, missing_spans
from swarmbook.model.snapshots import Snapshot, history_id
from swarmbook.ssh.probe import Probe

#: Runs a probe against the member on a node.
Ask = Callable[[str, Probe[Any]], Any]
#: Only the latest gaps are examined, because each costs a request in every round of a scheduler.
_MAX_GAPS = 3


@dataclass(frozen=True)
class Chain:
    """The chain to which the cluster's next backup or segment belongs.

    Args:
        number: See :func:`~swarmbook.model.snapshots.history_id`.
        rollback: The evidence that the cluster has left the archive's latest chain; empty if there is none.
        is_proven: A member has the last archived transaction, with the same contents.
    """

    cluster_uuid: str
    number: int = 1
    rollback: str = ""
    is_proven: bool = False

    @property
    def history(self) -> str:
        return history_id(self.cluster_uuid, self.number)


@dataclass(frozen=True)
class Head:
    """The end of the archive's latest chain.

    Args:
        last: The highest transaction number in its backups and segments.
        last_with_fingerprint: The highest number with a fingerprint, or 0.
        before_gaps: The numbers and fingerprints of the transactions after which the archive has a gap. A member whose
            logs begin after a rollback cannot notice that rollback, and its first upload leaves such a gap.
    """

    chain: int
    last: int
    last_with_fingerprint: int
    fingerprint: str
    before_gaps: tuple[tuple[int, str], ...] = ()


def head_of(contents: Contents, owner: str, log: BinlogPosition) -> Head:
    """Return the end of the latest chain that has the cluster's UUID."""
    segments = [
        segment
        for segment in contents.segments
        if (segment.owner, segment.cluster_uuid, segment.source) == (owner, log.cluster_uuid, log.source)
    ]
    entries = [
        (max(segment.chain, 1), segment.span[1] if segment.span else 0, segment.fingerprint) for segment in segments
    ]
    entries += [
        (max(backup.chain, 1), last_seqno_of(backup, log.source) or 0, backup.fingerprint)
        for backup in contents.snapshots
        if backup.complete and (backup.owner, backup.cluster_uuid) == (owner, log.cluster_uuid)
    ]
    chain, last, _ = max(entries, default=(1, 0, ""))
    fingerprints = {number: fingerprint for own, number, fingerprint in entries if own == chain and fingerprint}
    last_with_fingerprint = max(fingerprints, default=0)
    gaps = missing_spans((segment for segment in segments if max(segment.chain, 1) == chain), 0, last_with_fingerprint)
    before_gaps = [
        (number, fingerprint)
        for number, fingerprint in sorted(fingerprints.items())
        if any(first <= number + 1 <= end for first, end in gaps)
    ]
    return Head(
        chain, last, last_with_fingerprint, fingerprints.get(last_with_fingerprint, ""), tuple(before_gaps[-_MAX_GAPS:])
    )


def choose_chain(head: Head, log: BinlogPosition, fingerprint: str) -> Chain:
    """Decide whether the cluster continues a head.

    Args:
        log: The cluster's position, read after the repository was listed.
        fingerprint: The cluster's fingerprint of the transaction ``head.last_with_fingerprint``; empty if it is unknown.
    """
    highest = max(log.used, log.number)
    if head.last > highest:
        rollback = f"the archive reaches GTID {log.source}-{head.last}, but the cluster is at {log.source}-{highest}"
    elif fingerprint and fingerprint != head.fingerprint:
        rollback = _describe_difference(log, head.last_with_fingerprint)
    else:
        return Chain(log.cluster_uuid, head.chain, is_proven=bool(fingerprint))
    return Chain(log.cluster_uuid, head.chain + 1, rollback)


def _describe_difference(log: BinlogPosition, number: int) -> str:
    return f"GTID {log.source}-{number} is another transaction in the cluster than in the archive"


def find_chain(ask: Ask, members: Mapping[str, Member], contents: Contents, owner: str, log: BinlogPosition) -> Chain:
    """Compare the end of the archive with the first member whose logs reach back that far."""
    if not log.on:
        return Chain(log.cluster_uuid)
    head = head_of(contents, owner, log)

    def in_cluster(number: int) -> str:
        return next(filter(None, (fingerprint_of(ask, node, member, number) for node, member in members.items())), "")

    for number, archived in head.before_gaps:
        if in_cluster(number) not in ("", archived):
            return Chain(log.cluster_uuid, head.chain + 1, _describe_difference(log, number))
    return choose_chain(head, log, in_cluster(head.last_with_fingerprint))


def fingerprint_of(ask: Ask, node: str, member: Member, number: int) -> str:
    """Return the fingerprint of a transaction, or an empty string if the member's logs do not cover it."""
    log = member.log
    if not log.oldest < number <= log.number:
        return ""
    first = ask(node, binlogs_probe(member.container, log.domain, number - 1, rotate=False))[0]
    if first.before >= number:
        return ""
    return str(ask(node, fingerprint_probe(member, first.name, number)))


def with_fingerprint(ask: Ask, node: str, member: Member, backup: Snapshot) -> Snapshot:
    """Add the fingerprint of a complete backup's last transaction, if the member's logs cover it."""
    number = last_seqno_of(backup, member.log.source) if member.log.on else None
    if not number:
        return backup
    # The member's position was read before the backup.
    current = replace(member, log=replace(member.log, number=number))
    return replace(backup, fingerprint=fingerprint_of(ask, node, current, number))
