"""Switch the writes from the source to the cluster."""

import contextlib
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.sql.schema import KINDS
from swarmbook.components.sql.target import Target, open_target
from swarmbook.phases.migrate import replication
from swarmbook.phases.migrate.comparison import require_no_differences
from swarmbook.phases.migrate.fence import (
    Fence,
    lift_fences,
    plan_fence,
    require_unused_kept_accounts,
    source_writable_error,
    stop_clients,
    stop_events,
)
from swarmbook.phases.migrate.objects import copy_events, definition_differences, event_statuses
from swarmbook.phases.migrate.progress import MigrationProgress, make_cluster_writable, save_progress
from swarmbook.phases.migrate.source import Source, addresses_of, connect, open_source
from swarmbook.phases.migrate.way_back import (
    install_cluster_ca,
    reverse_replication_obstacle,
    start_reverse_replication,
)

#: Seconds for which the source must log nothing after it has become read-only.
_QUIET_PERIOD_S = 0.5
#: Seconds without progress after which the cutover is rolled back. The limit is short, because the application cannot
#: write meanwhile.
_STALL_TIMEOUT_S = 10


@contextlib.contextmanager
def _all_servers(book: Book) -> Iterator[list[Source]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect(book, address)) for address in dict.fromkeys(addresses_of(book))]


def plan_fences(source: Source, earlier: Mapping[str, Fence]) -> dict[str, Fence]:
    """List what the cutover disables on each server. Refuse if that would not stop all of the source's writes."""
    size = int(source.server.rows("SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1]) if source.is_galera else 1
    if size > len(set(addresses_of(source.book))):
        raise source_writable_error(
            "migrate_from", f"the source has {size} members, and migrate_from must list them all"
        )
    fences = {}
    with _all_servers(source.book) as members:
        for member in members:
            address = str(member.address)
            # A stopped replica would start again with its server.
            if member.server.rows("SHOW ALL SLAVES STATUS"):
                raise source_writable_error(address, "it is a replica of another server; end that with RESET SLAVE ALL")
            require_unused_kept_accounts(member)
            fences[address] = plan_fence(member, earlier.get(address))
    return fences


def _gtid_positions(members: Sequence[Source]) -> list[str]:
    return [member.server.value("SELECT @@gtid_binlog_pos") for member in members]


def _require_fenced(member: Source) -> None:
    names = plan_fence(member).names
    if names or not member.server.value("SELECT @@read_only"):
        raise source_writable_error(str(member.address), f"still able to write: {', '.join(names) or 'all sessions'}")
    require_unused_kept_accounts(member)


def _fence_source(target: Target, members: Sequence[Source], fences: Mapping[str, Fence]) -> tuple[float, str]:
    """Stop the source's writes, and wait until the cluster has all its commits.

    Returns:
        The monotonic time at which the writes stopped, and the source's final position.
    """
    # Catch up several times before stopping the writes. Each round is shorter than the last, so little remains to apply
    # during the write pause.
    for _ in range(3):
        replication.catch_up(target, _gtid_positions(members)[0])
    for member in members:
        stop_events(member, fences[str(member.address)])
    stopped_at = time.monotonic()
    for member in members:
        stop_clients(member, fences[str(member.address)], _STALL_TIMEOUT_S)
        if member.is_galera:
            member.server.rows("SET SESSION wsrep_sync_wait = 1")
    final = _gtid_positions(members)
    quiet_until = time.monotonic() + _QUIET_PERIOD_S
    replication.catch_up(target, final[0], _STALL_TIMEOUT_S)
    time.sleep(max(quiet_until - time.monotonic(), 0))
    for member in members:
        _require_fenced(member)
    if _gtid_positions(members) != final:
        raise source_writable_error(str(members[0].address), "it committed a transaction after read_only was set")
    return stopped_at, final[0]


def _refuse_unrecorded_fence(source: Source, progress: MigrationProgress) -> None:
    """Refuse a source on which a killed cutover of release 0.3.0 may have turned off the event scheduler.

    That release did not record whether the scheduler was on, so only the user knows whether the events should run.
    """
    begun_by_0_3_0 = progress.objects is None
    has_enabled_events = any(progress.event_statuses.values())
    is_fenced = source.variables["read_only"] != "OFF" and source.variables["event_scheduler"] == "OFF"
    if begun_by_0_3_0 and has_enabled_events and is_fenced:
        raise WorldError(
            "an interrupted cutover may have turned off the source's event scheduler",
            where=str(source.address),
            seen="the source is read-only, and has enabled events that do not run",
            next="on each server of the source, run SET GLOBAL read_only = OFF, and if its events should run, "
            "SET GLOBAL event_scheduler = ON; then repeat the command",
            code=Code.MIGRATION_REFUSED,
        )


def _prepare(target: Target, progress: MigrationProgress) -> MigrationProgress:
    """Copy the events and compare everything, while the source still accepts writes."""
    with open_source(target.book) as source:
        # Find out before the writes move whether the way back can be verified.
        if not reverse_replication_obstacle(source):
            install_cluster_ca(source)
        equal_table_count = replication.compare_live(source, target)
        statuses = progress.event_statuses
        # An interrupted cutover may already have disabled the events.
        if not progress.fences:
            _refuse_unrecorded_fence(source, progress)
            statuses = statuses | event_statuses(source)
        # The events cannot run yet, because the event scheduler starts only when the cluster becomes writable.
        # Galera aborts the replica's transaction if an event is created in the same database.
        with replication.replica_paused(target.server):
            copy_events(source, target, statuses)
        replication.wait_for_replica(target)
        different = definition_differences(source, target, KINDS, progress.objects)
    require_no_differences(different, replication.RESTART_HINT)
    return replace(progress, equal_table_count=equal_table_count, event_statuses=statuses)


def _switch_writes(target: Target, progress: MigrationProgress, fences: dict[str, Fence]) -> MigrationProgress:
    progress = save_progress(target, replace(_prepare(target, progress), fences=fences))
    try:
        with _all_servers(target.book) as members:
            stopped_at, final = _fence_source(target, members, fences)
    except BaseException:
        # Use new sessions, because an interruption may have closed the original sessions.
        with contextlib.suppress(WorldError):
            lift_fences(target.book, fences)
            with open_target(target.book) as again:
                save_progress(again, replace(progress, fences={}))
        raise
    # From here on, a failure leaves the source locked, because the cluster may already accept writes.
    position = target.server.value("SELECT @@gtid_binlog_pos")
    progress = replace(progress, stage="cutover", source_position=final, cluster_position=position)
    make_cluster_writable(target, progress)
    return save_progress(target, replace(progress, pause_s=time.monotonic() - stopped_at))


def cut_over(target: Target, progress: MigrationProgress, fences: dict[str, Fence]) -> None:
    """Move the writes to the cluster, and make the source follow it if that is possible."""
    if progress.stage != "cutover":
        progress = _switch_writes(target, progress, fences)
    replication.remove_login(target)
    with open_source(target.book) as source:
        if not reverse_replication_obstacle(source):
            start_reverse_replication(source, target, progress.cluster_position)
    save_progress(target, replace(progress, finished=True))
