"""Promote a standby."""

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, SwarmbookError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.galera.gtid_numbers import skip_used_numbers
from swarmbook.components.galera.members import member_name
from swarmbook.components.galera.replication_source import gtid_domain_id, source_book
from swarmbook.components.standby.checks import new_comparison_checks
from swarmbook.components.standby.last_comparison import (
    LastComparison,
    describe_comparison,
    read_comparison,
    save_comparison,
)
from swarmbook.components.standby.pair import (
    ClusterState,
    ReplicationPair,
    observe_cluster,
    observe_pair,
    wait_until_applied,
    wait_until_read_only,
    write_source_row,
)
from swarmbook.components.standby.probe import SourceRow
from swarmbook.components.standby.replaced_source import forget_successor, record_successor, successor_of
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check
from swarmbook.model.gtids import highest_seqno
from swarmbook.params import Params

#: The maximum replication lag for a switchover, in seconds. Writes are blocked until the standby catches up.
MAX_LAG_S = 30
#: A switchover relies on a comparison of this age, such as that of the notebook's previous step.
_MAX_COMPARISON_AGE = timedelta(minutes=1)


@dataclass(frozen=True)
class DesiredPromotion:
    """The takeover mode (``no``, ``switch`` or ``lost``), and the standby's ``CLUSTER/DATABASE``.

    Args:
        last_comparison: The last comparison of the standby with its source.
        is_recorded: One of the clusters' folders records a takeover, or the source has no folder.
    """

    params: Params
    method: str
    standby_name: str
    last_comparison: LastComparison | None = None
    is_recorded: bool = True


class TakeOver(Step[ReplicationPair, DesiredPromotion]):
    """Promote the standby to accept writes. The source cluster is fenced first, unless it is declared lost.

    Raises:
        OutOfOrder: This cluster is not replicating.
        WorldError: A lost source still accepts writes, a source to fence does not respond, or the lag is too high.
        CheckFailed: Before a switchover, the standby differs from its source, or cannot be compared with it.
        ConfirmationMissing: ``confirm`` is not ``PROMOTE``.
        WaitTimeout: The source's commits do not arrive. The source is then made writable again.
    """

    name = "promotion"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def _skip_reason(self, book: Book) -> str:
        return "takeover is no" if book.params.takeover == "no" else ""

    def observe(self, book: Book) -> ReplicationPair:
        return observe_pair(book)

    def want(self, book: Book, seen: ReplicationPair) -> DesiredPromotion:
        return DesiredPromotion(
            params=book.params,
            method=book.params.takeover,
            standby_name=f"{book.cluster.name}/{book.params.mariadb_cluster_name}",
            last_comparison=read_comparison(book, seen.standby),
            is_recorded=bool(successor_of(seen.source) or successor_of(book)) or not seen.source.cluster.exists(),
        )

    def plan(self, wanted: DesiredPromotion, seen: ReplicationPair) -> list[Change]:
        if wanted.method == "no":
            return []
        source = seen.source.owner
        if seen.row is not None and not seen.row.enabled:
            # The source's folder lacks the record if the takeover ran in another copy of it, or in release 0.6.0.
            if wanted.method == "lost" and not wanted.is_recorded and not (seen.upstream and seen.upstream.is_fenced):
                return [_promotion(wanted, source, f"the next run of {source} makes it read-only")]
            return []
        # After a switchover, the old source is fenced and does not replicate yet. It may still take over again if the
        # new source is lost.
        is_fenced_source = seen.row is not None or seen.is_replaced
        if not (seen.row is not None and seen.row.replicates) and not (is_fenced_source and wanted.method == "lost"):
            raise OutOfOrder(
                f"this cluster is not replicating from {source}, so it cannot take over",
                where=f"cluster {wanted.params.cluster}",
                wanted=f"a standby of {source}",
                seen=f"elected member: {seen.standby.writer_node(wanted.params) or 'none'}",
                next="swarmbook standby PARAMS",
            )
        changes = []
        if wanted.method == "switch":
            seen.require_same_history()
            _require_low_lag(wanted, seen)
            assert seen.upstream is not None
            if not _is_fenced_for(seen.upstream, wanted.standby_name):
                changes.append(Change("cluster", Action.FENCE_SOURCE, source=source))
            because = "nothing is lost"
        else:
            if seen.upstream is not None and seen.upstream.writable_nodes:
                raise WorldError(
                    f"{source} still accepts writes, so it cannot be treated as lost",
                    where=", ".join(seen.upstream.writable_nodes),
                    wanted="no source member that accepts writes",
                    seen=f"writable on {', '.join(seen.upstream.writable_nodes)}",
                    next="swarmbook standby PARAMS --take-over switch",
                    code=Code.STANDBY_LAGS,
                )
            because = (
                f"the source's commits after transaction {seen.last_applied_seqno} are lost unless they have already been "
                f"received; compared with the source, the rows were {describe_comparison(wanted.last_comparison)}"
            )
        return [*changes, _promotion(wanted, source, because)]

    def apply(self, book: Book, wanted: DesiredPromotion, seen: ReplicationPair, changes: list[Change]) -> None:
        source = seen.source
        row = seen.row or SourceRow(source.owner)
        with Todo(changes) as todo:
            must_fence = todo.take(Action.FENCE_SOURCE)
            for change in todo.take(Action.TAKE_OVER):
                if change.method == "switch":
                    seen = _require_equal_rows(book, seen, wanted) if must_fence else seen
                    _switch_over(book, seen, wanted, bool(must_fence))
                else:
                    wait_until_applied(book, source.domain, 0, and_received=True)
                # An interruption after this line leaves no writer, instead of two.
                record_successor(source, wanted.standby_name)
                forget_successor(book)
                write_source_row(book, seen.standby, replace(row, enabled=False, source_uuid=""))

        def poll() -> tuple[bool, str]:
            standby, _ = observe_cluster(book, gtid_domain_id(book.params))
            return len(standby.writable_nodes) == 1, f"open: {', '.join(standby.writable_nodes) or 'none'}"

        wait_for(
            "one member of the standby accepts writes",
            poll,
            timeout_s=book.params.wait_timeout,
            where=f"cluster {book.cluster.name}",
            next="swarmbook status PARAMS; then repeat the command, which resumes where it stopped",
            first_s=0.1,
        )

    def verify(self, wanted: DesiredPromotion, seen: ReplicationPair) -> list[Check]:
        standby = seen.standby
        row = seen.row
        if row is None or row.enabled:
            return [Check("cluster", "accepts writes", wanted="only the writer", seen="not promoted", ok=False)]
        writer_node = standby.writer_node(wanted.params)
        only_writer = [writer_node] == standby.writable_nodes
        writable_members = ", ".join(member_name(wanted.params, node) for node in standby.writable_nodes) or "none"
        rows = [
            Check(
                "cluster",
                "accepts writes",
                wanted="only the writer",
                seen=writable_members,
                ok=only_writer,
            )
        ]
        upstream = seen.upstream
        if upstream is None:
            rows.append(
                Check(
                    "cluster",
                    f"{seen.source.owner} accepts writes",
                    wanted="no",
                    seen="unresponsive",
                    ok=True,
                )
            )
        else:
            # Always check that the old source is read-only. A lost source that comes back has no record of the
            # takeover.
            rows.append(
                Check(
                    "cluster",
                    f"{seen.source.owner} accepts writes",
                    wanted="no",
                    seen=", ".join(upstream.writable_nodes) or "no",
                    ok=not upstream.writable_nodes,
                    code=Code.SECOND_WRITER if upstream.writable_nodes else Code.CHECK_FAILED,
                )
            )
        return rows


take_over = TakeOver()


def _promotion(wanted: DesiredPromotion, source: str, because: str) -> Change:
    return Change("cluster", Action.TAKE_OVER, source=source, method=wanted.method, word=Word.PROMOTE, because=because)


def begins_switchover(book: Book, seen: ReplicationPair) -> bool:
    """Tell whether :data:`take_over` would make the source read-only. An interrupted switchover has already done so."""
    changes = take_over.plan(take_over.want(book, seen), seen)
    return any(change.action is Action.FENCE_SOURCE for change in changes)


def _require_equal_rows(book: Book, seen: ReplicationPair, wanted: DesiredPromotion) -> ReplicationPair:
    """Refuse a switchover unless a comparison has just found no difference. Return the state after that comparison."""
    last = wanted.last_comparison
    if last is None or last.differences or not timedelta(0) <= datetime.now(UTC) - last.time <= _MAX_COMPARISON_AGE:
        new_comparison_checks(book, seen).raise_for_failures("")
        seen = observe_pair(book)
        _require_low_lag(wanted, seen)
        last = read_comparison(book, seen.standby)
    assert last is not None and seen.upstream is not None
    # The result also holds for the source, which becomes the standby.
    with source_book(book, seen.source) as source_side:
        save_comparison(source_side, seen.upstream.members, last)
    return seen


def _is_fenced_for(upstream: ClusterState, owner: str) -> bool:
    row = upstream.row
    return row is not None and row.enabled and row.source == owner


def _require_low_lag(wanted: DesiredPromotion, seen: ReplicationPair) -> None:
    """Refuse to fence the source unless the standby can catch up quickly."""
    source = seen.source.owner
    upstream = seen.upstream
    standby = seen.standby
    if upstream is None:
        raise WorldError(
            f"{source} does not respond, so it cannot be made read-only",
            where=f"cluster {seen.source.params.cluster}",
            wanted="a source cluster that is serving",
            seen=seen.source_errors,
            next="bring the source back; or, if it is permanently lost: swarmbook standby PARAMS --take-over lost",
            code=Code.STANDBY_CANNOT_READ,
        )
    writer_node = standby.writer_node(wanted.params)
    replica = standby.replica(wanted.params)
    if replica is None or replica.state != "runs" or (replica.seconds or 0) > MAX_LAG_S:
        seconds = "" if replica is None or replica.seconds is None else f", {replica.seconds} s behind"
        actual = "no replica"
        if replica:
            actual = replica.state + seconds
            if replica.error:
                actual += f": {replica.error}"
        raise WorldError(
            f"the standby is stopped or too far behind {source}, "
            "and a switchover would block writes until it caught up; nothing was changed",
            where=writer_node or ", ".join(standby.members),
            wanted=f"a running replica that is at most {MAX_LAG_S} s behind",
            seen=actual,
            next="swarmbook explain standby-lags",
            code=Code.STANDBY_LAGS,
        )


def _switch_over(book: Book, seen: ReplicationPair, wanted: DesiredPromotion, must_fence: bool) -> None:
    """Fence the source and wait for all its commits. On failure, make the source writable again."""
    assert seen.upstream is not None
    with (
        source_book(book, seen.source) as source_side,
        source_side.cluster.lock(f"{book.phase}: {wanted.standby_name} takes over"),
    ):
        try:
            if must_fence:
                # When the source becomes the standby, it must skip this cluster's earlier transactions.
                own_domain = gtid_domain_id(book.params)
                last_own = _advance_past_source(book, seen)
                write_source_row(
                    source_side,
                    seen.upstream,
                    SourceRow(
                        wanted.standby_name,
                        start_gtids=f"{own_domain}-{own_domain}-{last_own}",
                        source_uuid=seen.standby.cluster_uuid,
                    ),
                )
            last = wait_until_read_only(source_side, f"swarmbook status {shell_quoted(seen.source.file)}")
            wait_until_applied(book, seen.source.domain, last, and_received=True)
        except SwarmbookError, KeyboardInterrupt:
            write_source_row(source_side, seen.upstream, SourceRow(wanted.standby_name, enabled=False))
            raise


def _advance_past_source(book: Book, seen: ReplicationPair) -> int:
    """Advance the standby's own GTIDs past those that its source knows, and return its last sequence number."""
    assert seen.upstream is not None
    domain = seen.standby.gtid_domain
    used = highest_seqno(seen.upstream.position, domain)
    if used <= seen.standby.last_own_seqno:
        return seen.standby.last_own_seqno
    skip_used_numbers(book, seen.standby.writer_node(book.params), used)

    def poll() -> tuple[bool, list[int]]:
        standby, _ = observe_cluster(book, domain)
        numbers = [highest_seqno(member.binlog_gtids, domain) for member in standby.members.values()]
        return min(numbers, default=0) > used, numbers

    numbers = wait_for(
        f"the standby numbers its own transactions above {used}",
        poll,
        timeout_s=book.params.wait_timeout,
        where=f"cluster {book.cluster.name}",
        next="swarmbook status PARAMS",
    )
    return max(numbers)
