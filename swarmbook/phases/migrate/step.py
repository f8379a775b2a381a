"""Advance a migration from a running server to the stage given in ``migrate_stage``."""

from __future__ import annotations

import time
from dataclasses import asdict, dataclass, field, replace

from swarmbook.agent.external_source import PREFIX
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.schema import SchemaObject, objects_of, user_databases
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.migrate import cutover, replication
from swarmbook.phases.migrate.assessment import BlockedMigration, require_migratable
from swarmbook.phases.migrate.copy import checksums, copy, copy_events, definitions_of, event_statuses, require_equal
from swarmbook.phases.migrate.dump import collations_in
from swarmbook.phases.migrate.load import require_collations
from swarmbook.phases.migrate.source import Source, addresses_of, open_source, snapshot

_JOURNAL_ID = "migration"


@dataclass(frozen=True)
class MigrationProgress:
    """The journal's entry for the latest migration.

    Args:
        source: The source's addresses and databases.
        stage: The last completed stage: ``copy``, ``replicate`` or ``cutover``; empty during the copy.
        compared: The number of tables that were equal in the last comparison; None before it.
        source_position: The source's final GTID position.
        cluster_position: The cluster's GTID position at the cutover.
        pause_s: The time for which neither side accepted writes; None if the cutover was interrupted.
        finished: The tasks after the cutover are done.
        event_statuses: Whether each event was enabled during the copy. A Galera source loses an event's status if the
            member that holds it fails.
    """

    source: str = ""
    stage: str = ""
    compared: int | None = None
    source_position: str = ""
    cluster_position: str = ""
    pause_s: float | None = None
    finished: bool = False
    event_statuses: dict[str, bool] = field(default_factory=dict)


@dataclass(frozen=True)
class MigrationState:
    """The observed state of a migration.

    ``replaced`` lists the objects that a copy would replace, and ``obstacle`` is the reason why the source could not
    replicate from the cluster after a cutover.
    """

    progress: MigrationProgress = field(default_factory=MigrationProgress)
    replaced: tuple[SchemaObject, ...] = ()
    obstacle: str = ""
    checks: tuple[Check, ...] = ()


def _refusal_error(what: str, next: str) -> UsageError:
    return UsageError(f"{what}; nothing was changed", where="migrate_stage", next=next, code=Code.MIGRATION_REFUSED)


def _matches_recorded_source(source: str, recorded: str) -> bool:
    (databases, _, addresses), (same, _, known) = (each.rpartition(" from ") for each in (source, recorded))
    return databases == same and set(addresses.split()) <= set(known.split())


def _needs_copy(stage: str, progress: MigrationProgress) -> bool:
    return progress.stage not in (stage, "cutover") and stage != "cutover"


def _prepare_copy(source: Source, target: Target, *, live: bool) -> tuple[SchemaObject, ...]:
    """Check everything that can be checked before a copy, and return the cluster's objects that it replaces."""
    require_migratable(source, BlockedMigration.LIVE if live else BlockedMigration.COPY)
    if not (live and target.agent.follows.startswith(PREFIX)):
        target.require_writable()
    definitions = definitions_of(source)
    existing = objects_of(target.server, user_databases(target.server))
    if live and not (target.agent.term and target.server.value("SELECT @@log_bin")):
        raise _refusal_error(
            "a live migration needs the endpoint and binary logs",
            "set with_endpoint and mariadb_binlog_days; then: swarmbook run PARAMS",
        )
    if live and (others := [item for item in existing if item.kind == "TABLE" and item not in definitions]):
        raise _refusal_error(
            f"a live migration would make {others[0]} and all other tables read-only",
            "use an empty cluster, or --stage copy",
        )
    target.require_capacity(source.size)
    require_collations(target, {name for each in definitions.values() for name in collations_in(each.sql)})
    for database in {item.database for item in definitions if item.kind not in ("TABLE", "SEQUENCE")}:
        target.definer(database)
    return tuple(sorted(item for item in existing if item in definitions))


def _current_checks(source: Source, target: Target, progress: MigrationProgress) -> list[Check]:
    if progress.stage == "replicate":
        replica = target.agent.replica
        lag = f"{replica.seconds} s" if replica and replica.seconds is not None else "unknown"
        return [
            equal("cluster", "replication", "running", replication.replica_state(target.server)),
            Check("cluster", "replication lag", "-", lag, True),
            equal("cluster", "writable members", 0, sum(not agent.read_only for agent in target.agents.values())),
        ]
    if progress.stage != "cutover":
        return []
    # Ignore the cluster's own GTID domain, because a source with log_slave_updates also logs the cluster's
    # transactions.
    own = f"{target.server.value('SELECT @@wsrep_gtid_domain_id')}-"
    now = source.server.value("SELECT @@gtid_binlog_pos").split(",")
    later = [each for each in now if each not in progress.source_position.split(",") and not each.startswith(own)]
    rows = [
        Check(
            "cluster", "write pause", "-", "unknown" if progress.pause_s is None else f"{progress.pause_s:.2f} s", True
        ),
        equal("cluster", "read_only on the writer", 0, target.server.value("SELECT @@read_only")),
        equal("source", "read_only", "ON", source.variables["read_only"]),
        equal("source", "commits after the cutover", "none", ",".join(later) or "none"),
    ]
    if not cutover.reverse_replication_obstacle(source):
        rows.append(
            equal("source", "replication from the cluster", "running", replication.replica_state(source.server))
        )
    return rows


def _save(target: Target, progress: MigrationProgress) -> MigrationProgress:
    target.write_journal_entry(_JOURNAL_ID, **asdict(progress))
    return progress


def _make_cluster_writable(target: Target, progress: MigrationProgress) -> None:
    """Stop replicating from the source, and record that in the journal in the same transaction."""
    target.server.rows("BEGIN")
    _save(target, progress)
    target.server.rows("DELETE FROM swarmbook.following")
    target.server.rows("COMMIT")
    replication.wait_for_read_only_state(target, read_only=False)


class Migrate(Step[MigrationState, Params]):
    """Copy a server's databases, replicate from it, or cut over. Each stage can be repeated after an interruption."""

    name = "migration"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return 0 if book.params.migrate_stage == "assess" else len(book.params.members())

    def observe(self, book: Book) -> MigrationState:
        params, stage = book.params, book.params.migrate_stage
        if not (params.migrate_from or params.migrate_dump or stage == "abandon"):
            raise _refusal_error(
                "there is no source",
                "swarmbook migrate PARAMS --from USER@HOST; or: swarmbook migrate PARAMS --dump FILE",
            )
        if stage == "assess" or params.migrate_dump:
            return MigrationState()
        with open_target(book) as target:
            progress = MigrationProgress(**target.journal().get(_JOURNAL_ID, {}))
            following = target.agent.follows.startswith(PREFIX)
            if stage == "abandon":  # Do not connect to the source, which may no longer exist.
                return MigrationState(progress if following else MigrationProgress())
            with open_source(book) as source:
                name = f"{', '.join(source.databases)} from {' '.join(sorted(map(str, addresses_of(book))))}"
                # Keep the recorded name if the current addresses are a subset of the recorded addresses. A Galera
                # source may have lost a member since the migration began.
                if _matches_recorded_source(name, progress.source):
                    name = progress.source
                if progress.source != name and following:
                    raise _refusal_error(
                        f"the cluster is migrating {progress.source}", "finish that migration, or use --stage abandon"
                    )
                progress = progress if progress.source == name else MigrationProgress(name)
                if stage == "cutover" and progress.stage != stage:
                    if progress.stage != "replicate":
                        raise _refusal_error(
                            "the cluster does not replicate from this source", "first use --stage replicate"
                        )
                    target.require_capacity(0)
                    cutover.require_fenceable(source)
                live = stage != "copy"
                replaced = _prepare_copy(source, target, live=live) if _needs_copy(stage, progress) else ()
                obstacle = cutover.reverse_replication_obstacle(source) if live else "this is an offline copy"
                return MigrationState(progress, replaced, obstacle, tuple(_current_checks(source, target, progress)))

    def plan(self, wanted: Params, seen: MigrationState) -> list[Change]:
        stage, progress = wanted.migrate_stage, seen.progress
        if not progress.source:
            return []
        if stage == "abandon":
            return [Change("cluster", Action.ABANDON_MIGRATION, (progress.source,), Word.PROMOTE)]
        way_back = (
            f"no way back, because {seen.obstacle}"
            if seen.obstacle
            else "after the cutover, the source follows the cluster as a way back"
        )
        changes = [Change("cluster", Action.OVERWRITE, tuple(map(str, seen.replaced)), Word.DESTROY)] * bool(
            seen.replaced
        )
        if copies := _needs_copy(stage, progress):
            changes.append(Change("cluster", Action.COPY_DATABASES, (progress.source, way_back)))
        healthy = progress.compared is not None and all(check.ok for check in seen.checks)
        if stage == "replicate" and (copies or (progress.stage == stage and not healthy)):
            changes.append(Change("cluster", Action.REPLICATE, (progress.source,)))
        if stage == "cutover" and not progress.finished:
            changes.append(Change("cluster", Action.CUT_OVER, (progress.source, way_back), Word.PROMOTE))
        return changes

    def apply(self, book: Book, wanted: Params, seen: MigrationState, changes: list[Change]) -> None:
        with Todo(changes) as todo, open_target(book) as target:
            if todo.take(Action.ABANDON_MIGRATION):
                _make_cluster_writable(target, MigrationProgress())
                replication.remove_login(target)
                return
            with open_source(book) as source:
                progress = seen.progress
                todo.take(Action.OVERWRITE)
                if todo.take(Action.COPY_DATABASES):
                    progress = _copy(source, target, seen, live=wanted.migrate_stage == "replicate")
                if todo.take(Action.REPLICATE):
                    # Install the login again, because the operator may have corrected the password.
                    replication.install_login(target, source)
                    _save(target, replace(progress, compared=replication.compare_live(source, target)))
                if todo.take(Action.CUT_OVER):
                    _cut_over(source, target, seen)

    def verify(self, wanted: Params, seen: MigrationState) -> list[Check]:
        if not seen.progress.source:
            return []
        compared = seen.progress.compared
        actual = "not compared" if compared is None else f"all {compared}"
        return [
            Check("cluster", "tables with equal rows, when last compared", "all", actual, compared is not None),
            *seen.checks,
        ]


move = Migrate()


def _copy(source: Source, target: Target, seen: MigrationState, *, live: bool) -> MigrationProgress:
    progress = _save(target, MigrationProgress(seen.progress.source))
    if live:
        replication.set_source(target, source, None)
        position = copy(source, target, seen.replaced, live=True)
        replication.install_login(target, source)
        replication.set_source(target, source, position)
        return _save(target, replace(progress, stage="replicate", event_statuses=event_statuses(source)))
    copy(source, target, seen.replaced, live=False)
    # Compare with a new snapshot, which also reveals any writes to the source during the copy.
    with snapshot(source, live=False) as (_, tables):
        expected = checksums(tables)
    require_equal(expected, target, "stop all writes to both servers, and repeat the command")
    copy_events(source, target, {})
    return _save(target, replace(progress, stage="copy", compared=len(expected)))


def _cut_over(source: Source, target: Target, seen: MigrationState) -> None:
    progress = seen.progress
    if progress.stage != "cutover":
        compared = replication.compare_live(source, target)
        # The events cannot run yet, because the event scheduler starts only when the cluster becomes writable.
        # Galera aborts the replica's transaction if an event is created in the same database.
        with replication.replica_paused(target.server):
            copy_events(source, target, progress.event_statuses)
        replication.wait_for_replica(target)
        stopped_at, final = cutover.fence_source(target.book, target)
        # From here on, a failure leaves the source read-only, because the cluster may already accept writes.
        progress = MigrationProgress(
            progress.source, "cutover", compared, final, target.server.value("SELECT @@gtid_binlog_pos")
        )
        _make_cluster_writable(target, progress)
        progress = _save(target, replace(progress, pause_s=time.monotonic() - stopped_at))
    replication.remove_login(target)
    if not seen.obstacle:
        cutover.start_reverse_replication(source, target, progress.cluster_position)
    _save(target, replace(progress, finished=True))
