"""Archive the binary logs through the control host, for point-in-time restore."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from swarmbook.base.errors import CommandFailed, OutOfOrder
from swarmbook.book.book import Book
from swarmbook.components.backup.archiver import ArchiveRun, base_backups, record_rollback, unreadable_logs_error
from swarmbook.components.backup.chain import Chain, find_chain
from swarmbook.components.backup.logs import BinlogPosition, Member, cluster_replicated_gtids
from swarmbook.components.backup.metrics import BackupMetric, archive_metrics, publish_metrics
from swarmbook.components.backup.repository import (
    archive_lock,
    contents_of,
    owner_of,
    record_repository_use,
    repository_address,
    repository_of,
)
from swarmbook.components.backup.restic import Contents
from swarmbook.components.backup.source import first_caught_up, responding_members
from swarmbook.model.archive import Segment, Span, describe_gtid_range
from swarmbook.model.checks import Check, equal
from swarmbook.model.pitr import Coverage, coverage_of
from swarmbook.ssh.channel import CommandStreams
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.compression import COMPRESS, decompressing_sink
from swarmbook.ssh.probe import Probe


def archived(book: Book, patience_s: float) -> list[Check]:
    """Archive the transactions committed since the last run, and fill earlier gaps from any member that has the logs.

    Args:
        patience_s: Seconds to wait while the repository is locked.

    Returns:
        The state of the archive, or an empty list if binary logging is off.

    Raises:
        OutOfOrder: The cluster's current history has no backup.
        WorldError: No member responds, the repository cannot be opened, or no member can supply the new logs.
    """
    members = {node: member for node, member in responding_members(book).items() if member.log.on}
    if not members:
        return []
    with archive_lock(book, patience_s):
        started = time.monotonic()
        contents = contents_of(book, days=book.params.archive_days, may_be_damaged=True) or Contents()
        node, log = first_caught_up(book, members)
        members = {node: replace(members[node], log=log)} | {
            name: member
            for name, member in members.items()
            if name != node and member.log.cluster_uuid == log.cluster_uuid
        }
        source = SshLogSource(book, members)
        chain = find_chain(source.ask, members, contents, owner_of(book), log)
        template = Segment("", datetime.now(UTC), book.cluster.name, book.params.mariadb_cluster_name)
        if chain.rollback:
            record_rollback(repository_of(book, patience_s), template, log, chain.number)
        bases = _base_backups(book, contents, log, chain)
        record_repository_use(book)
        run = ArchiveRun(
            source=source,
            restic=repository_of(book, patience_s),
            template=template,
            members=members,
            coverages=bases,
            log=log,
        )
        run.archive()
        rows = [_continuity_check(chain), *_archive_checks(book, run, time.monotonic() - started)]
        if contents.damage:
            rows.append(equal("here", "unreadable snapshots", "none", contents.damage))
        run.merge(all_members=len(members) == len(book.params.members()) and not book.params.without)
    values = {BackupMetric.ARCHIVED: datetime.now(UTC), **archive_metrics(run.updated_coverages())}
    publish_metrics(book, node, values)
    return rows


def _base_backups(book: Book, contents: Contents, log: BinlogPosition, chain: Chain) -> list[Coverage]:
    """Return the backups from which the archived logs can be replayed, oldest first."""
    # A backup that is dated in the future is used only if there is no other.
    for backups in (contents.until(datetime.now(UTC)).snapshots, contents.snapshots):
        coverages = coverage_of(backups, contents.segments, owner_of(book))
        if usable := base_backups(coverages, log, book.params.archive_days, chain.history):
            return usable
    raise OutOfOrder(
        "the cluster was rolled back, so the archive requires a new base backup"
        if chain.number > 1
        else "the archive requires a base backup, and none is usable",
        where=repository_address(book),
        wanted="a backup taken with binary logging on, since the cluster was created, restored or forced to recover",
        seen=chain.rollback or "none",
        next="swarmbook backup PARAMS",
    )


def _continuity_check(chain: Chain) -> Check:
    expected = "the same in the cluster"
    actual = expected if chain.is_proven else "not compared: it has no fingerprint, or no member's logs have it"
    return Check("here", "last archived transaction", wanted=expected, seen=actual, ok=True)


@dataclass(frozen=True)
class SshLogSource:
    """Reads the members' logs through SSH, compressed."""

    book: Book
    members: Mapping[str, Member]

    def ask[T](self, node: str, probe: Probe[T]) -> T:
        return self.book.fleet[node].ask(probe)

    def stream_output(self, node: str, script: Script, sink: Callable[[bytes], None]) -> None:
        command = sh(
            "docker exec --user mysql @{container} bash -o pipefail -c @{inner}",
            container=self.members[node].container,
            inner=sh("@!{script} | @!{pack}", script=script, pack=COMPRESS),
        )
        flow = CommandStreams(sink=decompressing_sink(sink, lambda message: unreadable_logs_error(node, message)))
        try:
            output = self.book.fleet[node].run(
                command, check=False, timeout_s=self.book.params.backup_timeout, flow=flow
            )
        except CommandFailed as error:
            raise unreadable_logs_error(node, error.seen or error.what) from None
        if not output.ok:
            raise unreadable_logs_error(node, output.stderr)


def _archive_checks(book: Book, run: ArchiveRun, seconds: float) -> list[Check]:
    """Report the state of the archive.

    A check fails if a point after the last backup cannot be restored. Replicated transactions on a standby are exempt.
    """
    log = run.log
    node, member = next(iter(run.members.items()))
    coverage = run.updated_coverages()[-1]

    def describe(spans: Sequence[Span]) -> str:
        return "; ".join(describe_gtid_range(log.source, span) for span in spans)

    new = f"nothing is new since GTID {log.source}-{log.number}"
    if spans := [segment.span for segment in run.new_segments if segment.span]:
        new = f"GTID {describe(spans)}, {sum(segment.size for segment in run.new_segments) / 1e6:,.1f} MB in {seconds:.1f} s"
    waited = f"{max(log.now - run.oldest.timestamp(), 0) + seconds:.0f} s" if run.oldest else "no delay"
    rows = [
        Check(node, "newly archived transactions", wanted="all new transactions", seen=new, ok=True),
        Check("here", "longest delay before archiving", wanted="measured", seen=waited, ok=True),
        Check(
            "here",
            "point-in-time restore range",
            wanted="from the last backup until now",
            seen=f"{coverage.earliest} to {coverage.latest}",
            ok=True,
        ),
    ]
    if coverage.lacks_replicated_gtids(cluster_replicated_gtids(run.members)):
        advice = "point-in-time restore is unavailable on a standby" if member.follows else "take another backup"
        rows.append(
            Check(
                "here",
                "received as a standby since the last backup",
                wanted="nothing",
                seen=f"transactions: {advice}",
                ok=bool(member.follows),
            )
        )
    if before := [gap for gap in run.gaps() if gap[1] <= coverage.number]:
        rows.append(Check("here", "gaps before the last backup", wanted="none", seen=describe(before), ok=True))
    after = [gap for gap in run.gaps() if gap[1] > coverage.number]
    absent = ", ".join(name for name in [*book.params.members(), *book.params.without] if name not in run.members)
    advice = "take another backup" + (f", or archive again when {absent} is back" if absent else "")
    return [
        *rows,
        equal("here", "gaps since the last backup", "none", f"{describe(after)}: {advice}" if after else "none"),
    ]
