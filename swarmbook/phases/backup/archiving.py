"""Archive the binary logs through the control host, for point-in-time restore."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from typing import TypeVar

from swarmbook.base.errors import CommandFailed, OutOfOrder
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.backup.archiver import ArchiveRun, base_backups, unreadable
from swarmbook.components.backup.logs import BinlogPosition, Member, followed_by_any
from swarmbook.components.backup.metrics import BackupMetric, tell
from swarmbook.components.backup.repository import (
    alone_at,
    contents_of,
    owner_of,
    place_of_backups,
    remember,
    repository_of,
)
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.source import caught_up, survey
from swarmbook.model.archive import Segment, Span, span_in_words
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import Coverage, reaches_of
from swarmbook.ssh.channel import Flow
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import PACK, unpacked
from swarmbook.ssh.probe import Probe

T = TypeVar("T")


@look(hosts=1, sentence="Archived the binary logs of one member.")
def archive(book: Book) -> Table | list[Check]:
    """Archive the transactions committed since the last run, if binary logging is on."""
    rows = archived(book, book.params.backup_timeout)
    return rows or Table(["binary logs"], [["disabled, because mariadb_binlog_days is 0"]])


def archived(book: Book, patience_s: float) -> list[Check]:
    """Archive the transactions committed since the last run, and fill earlier gaps from any member that can.

    Args:
        book: The open book.
        patience_s: Seconds to wait while the repository is locked.

    Returns:
        The state of the archive; empty if binary logging is off.

    Raises:
        OutOfOrder: The cluster's current history has no backup.
        WorldError: No member answers, the repository cannot be opened, or the new logs cannot be read from any member.
    """
    members = {node: member for node, member in survey(book).items() if member.log.on}
    if not members:
        return []
    with alone_at(book, patience_s):
        began, found = time.monotonic(), contents_of(book) or Contents()
        node, log = caught_up(book, members)
        members = {node: replace(members[node], log=log)} | {
            name: one for name, one in members.items() if name != node and one.log.history == log.history
        }
        reaches = _reaches(book, found, log)
        remember(book)
        about = Segment("", datetime.now(timezone.utc), book.cluster.name, book.params.mariadb_cluster_name)
        run = ArchiveRun(_OverSsh(book, members), repository_of(book, patience_s), about, members, reaches, log)
        run.archive()
        rows = _rows(book, run, time.monotonic() - began)
        run.merge(all_members=len(members) == len(book.params.members()))
    tell(book, node, BackupMetric.ARCHIVED, datetime.now(timezone.utc))
    return rows


def _reaches(book: Book, found: Contents, log: BinlogPosition) -> list[Coverage]:
    """Return the backups that the archive builds on, oldest first."""
    every = reaches_of(found.snapshots, found.pieces, owner_of(book))
    if usable := base_backups(every, log, book.params.archive_days):
        return usable
    own = [each for each in every if (each.base.history, each.source) == (log.history, log.source)]
    raise OutOfOrder(
        "the archive requires a base backup, and none is usable",
        where=place_of_backups(book),
        wanted="a backup taken with binary logging on, since the cluster was created, restored or forced to recover",
        seen=f"the archive reaches GTID {log.source}-{own[-1].end}, but the cluster is at {log.source}-{log.used}"
        if own
        else "none",
        next="swarmbook backup PARAMS",
    )


@dataclass(frozen=True)
class _OverSsh:
    """Reads the members' logs through SSH, compressed."""

    book: Book
    members: Mapping[str, Member]

    def ask(self, node: str, probe: Probe[T]) -> T:
        return self.book.fleet[node].ask(probe)

    def pour(self, node: str, script: Script, sink: Callable[[bytes], None]) -> None:
        command = sh(
            "docker exec --user mysql @{container} bash -o pipefail -c @{inner}",
            container=self.members[node].container,
            inner=sh("@!{script} | @!{pack}", script=script, pack=PACK),
        )
        flow = Flow(sink=unpacked(sink, lambda said: unreadable(node, said)))
        try:
            output = self.book.fleet[node].run(
                command, check=False, timeout_s=self.book.params.backup_timeout, flow=flow
            )
        except CommandFailed as error:
            raise unreadable(node, error.seen or error.what) from None
        if not output.ok:
            raise unreadable(node, output.stderr)


def _rows(book: Book, run: ArchiveRun, seconds: float) -> list[Check]:
    """Report the state of the archive. Anything that blocks restores after the last backup is a failure."""
    log, (node, member) = run.log, next(iter(run.members.items()))
    reach = replace(run.reaches[-1], pieces=(*run.reaches[-1].pieces, *run.new))

    def named(spans: Sequence[Span]) -> str:
        return "; ".join(span_in_words(log.source, span) for span in spans)

    new = f"nothing is new since GTID {log.source}-{log.number}"
    if spans := [piece.span for piece in run.new if piece.span]:
        new = f"GTID {named(spans)}, {sum(piece.size for piece in run.new) / 1e6:,.1f} MB in {seconds:.1f} s"
    waited = f"{max(log.now - run.oldest.timestamp(), 0) + seconds:.0f} s" if run.oldest else "nothing waited"
    rows = [
        Check(node, "archived now", "what is new", new, True),
        Check("here", "longest outside the archive", "measured", waited, True),
        Check(
            "here", "moments that can be had", "from the last backup up to now",
            f"{reach.earliest} to {reach.latest}", True,
        ),
    ]  # fmt: skip
    if reach.lacks_replicated(followed_by_any(run.members)):
        then = "point-in-time restore is unavailable on a standby" if member.follows else "take another backup"
        rows.append(Check(
            "here", "received as a standby since the last backup", "nothing", f"transactions: {then}",
            bool(member.follows),
        ))  # fmt: skip
    if before := [gap for gap in run.gaps() if gap[1] <= reach.number]:
        rows.append(Check("here", "gaps before the last backup", "none", named(before), True))
    after = [gap for gap in run.gaps() if gap[1] > reach.number]
    absent = ", ".join(name for name in book.params.members() if name not in run.members)
    then = "take another backup" + (f", or archive again when {absent} is back" if absent else "")
    return [
        *rows,
        equal("here", "gaps since the last backup", "none", f"{named(after)}: {then}" if after else "none"),
    ]
