"""Advance a migration from a running server to the stage given in ``migrate_stage``."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from swarmbook.agent.external_source import PREFIX
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.book.book import Book
from swarmbook.book.step import Step
from swarmbook.components.sql.replacements import record_replacement
from swarmbook.components.sql.schema import objects_of, user_databases
from swarmbook.components.sql.target import Target, open_target
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.migrate import cutover, replication, way_back
from swarmbook.phases.migrate.assessment import require_migratable
from swarmbook.phases.migrate.behaviour import behaviour_changes, require_definer_access
from swarmbook.phases.migrate.comparison import require_no_differences
from swarmbook.phases.migrate.copy import COPIED_KINDS, compare_offline, copy
from swarmbook.phases.migrate.fence import (
    Fence,
    disable_events,
    events_not_disabled,
    events_with_status,
    kept_accounts,
    lift_fences,
    plan_fence,
)
from swarmbook.phases.migrate.findings import BlockedMigration
from swarmbook.phases.migrate.objects import copy_events, definition_differences, event_statuses, rehearse_copy
from swarmbook.phases.migrate.progress import (
    MigrationProgress,
    make_cluster_writable,
    read_cutovers,
    read_progress,
    save_progress,
)
from swarmbook.phases.migrate.rehearsal import Rehearsal
from swarmbook.phases.migrate.replication import replica_state, replica_verifies
from swarmbook.phases.migrate.source import Source, addresses_of, open_source
from swarmbook.phases.migrate.source_tls import is_verified
from swarmbook.phases.migrate.way_back import follows_cluster, reverse_replication_obstacle

_COPY_AGAIN = "to replace the cluster's tables with a new copy, add --again"


def _cluster_is_read_only(target: Target) -> Check:
    return equal(
        "cluster",
        "writable members during the migration",
        0,
        sum(not agent.read_only for agent in target.agents.values()),
    )


def _while_replicating(target: Target) -> list[Check]:
    replica = target.agent.replica
    lag = f"{replica.seconds} s" if replica and replica.seconds is not None else "unknown"
    checks = [
        equal("cluster", "replication", "running", replica_state(target.server)),
        Check("cluster", "replication lag", "-", lag, ok=True),
        _cluster_is_read_only(target),
    ]
    # The migration may have begun without verification. A failed check installs the login and the CA again.
    if is_verified(target.book):
        actual = "verified" if replica_verifies(target.server) else "not verified"
        checks.append(equal("cluster", "the source's certificate", "verified", actual))
    return checks


def _after_cutover(source: Source, target: Target, progress: MigrationProgress) -> list[Check]:
    # Ignore the cluster's own GTID domain, because a source with log_slave_updates also logs the cluster's
    # transactions.
    own_domain = f"{target.server.value('SELECT @@wsrep_gtid_domain_id')}-"
    final = progress.source_position.split(",")
    current = source.server.value("SELECT @@gtid_binlog_pos").split(",")
    later = [gtid for gtid in current if gtid not in final and not gtid.startswith(own_domain)]
    pause = "unknown" if progress.pause_s is None else f"{progress.pause_s:.2f} s"
    checks = [
        Check("cluster", "write pause", "-", pause, ok=True),
        equal("cluster", "read_only on the writer", 0, target.server.value("SELECT @@read_only")),
        equal("source", "read_only", "ON", source.variables["read_only"]),
        equal("source", "commits after the cutover", "none", ",".join(later) or "none"),
    ]
    if progress.fences:
        writers = ", ".join(plan_fence(source).names)
        checks.append(equal("source", "unlocked accounts and enabled events", "none", writers or "none"))
    if not reverse_replication_obstacle(source):
        checks.append(equal("source", "replication from the cluster", "running", replica_state(source.server)))
    return checks


def _after_going_back(source: Source, target: Target) -> list[Check]:
    return [
        _cluster_is_read_only(target),
        equal("source", "read_only", "OFF", source.variables["read_only"]),
        equal("source", "replication from the cluster", "removed", "set up" if follows_cluster(source) else "removed"),
    ]


def _current_checks(source: Source, target: Target, progress: MigrationProgress) -> list[Check]:
    """Check the state that the last completed stage has left."""
    if progress.stage == "replicate":
        return _while_replicating(target)
    if progress.stage == "cutover":
        return _after_cutover(source, target, progress)
    if progress.stage == "back":
        return _after_going_back(source, target)
    return []


@dataclass(frozen=True)
class MigrationState:
    """The observed state of a migration.

    Args:
        rehearsal: The effects of the copy; None if nothing has to be copied.
        fences: What the requested stage disables or restores, by the server's address.
        events: The cluster's events to disable, because the source keeps running its own.
        details: What else the plan says about that stage.
        warnings: What will behave differently on the cluster.
    """

    progress: MigrationProgress = field(default_factory=MigrationProgress)
    rehearsal: Rehearsal | None = None
    fences: dict[str, Fence] = field(default_factory=dict)
    events: list[list[str]] = field(default_factory=list)
    details: Sequence[str] = ()
    warnings: Sequence[Check] = ()
    checks: Sequence[Check] = ()


def _refusal_error(what: str, next: str) -> UsageError:
    return UsageError(f"{what}; nothing was changed", where="migrate_stage", next=next, code=Code.MIGRATION_REFUSED)


def _progress_of(source: Source, target: Target) -> MigrationProgress:
    """Return the journal's entry if it is about this source, and otherwise a new entry."""
    progress = read_progress(target)
    databases = ", ".join(source.databases)
    addresses = sorted(map(str, addresses_of(source.book)))

    def is_same_source(entry: MigrationProgress) -> bool:
        recorded_databases, _, recorded_addresses = entry.source.rpartition(" from ")
        # A Galera source may have lost a member since the migration began.
        return databases == recorded_databases and set(addresses) <= set(recorded_addresses.split())

    if is_same_source(progress):
        return progress
    if target.agent.follows.startswith(PREFIX):
        raise _refusal_error(
            f"the cluster is migrating {progress.source}", "finish that migration, or use --stage abandon"
        )
    new = MigrationProgress(f"{databases} from {' '.join(addresses)}")
    return next(filter(is_same_source, read_cutovers(target)), new)


def _describe_way_back(source: Source, *, live: bool = True) -> str:
    obstacle = way_back.reverse_replication_obstacle(source) if live else "this is an offline copy"
    if obstacle:
        return f"no way back, because {obstacle}"
    security = "with a copy of the cluster's CA certificate" if is_verified(source.book) else "with unverified TLS"
    return f"after the cutover, the source follows the cluster as a way back, {security}"


def _listed(names: Sequence[str]) -> str:
    return " ".join(sorted(set(names))) or "none"


def _observe_copy(source: Source, target: Target, progress: MigrationProgress, *, live: bool) -> MigrationState:
    """Check everything that can be checked before a copy."""
    if way_back.follows_cluster(source) or (progress.fences and progress.stage != "cutover"):
        raise _refusal_error(
            "a cutover has locked the source, so the cluster may hold the only current data",
            "first use --stage back; if the cutover did not finish, use --stage abandon",
        )
    require_migratable(source, BlockedMigration.LIVE if live else BlockedMigration.COPY)
    if not (live and target.agent.follows.startswith(PREFIX)):
        target.require_writable()
    if live and not (target.agent.term and target.server.value("SELECT @@log_bin")):
        raise _refusal_error(
            "a live migration needs the endpoint and binary logs",
            "set with_endpoint and mariadb_binlog_days; then: swarmbook run PARAMS",
        )
    target.require_capacity(source.size)
    rehearsal = rehearse_copy(source, target, progress.objects or ())
    require_definer_access(source, target)
    others = set(objects_of(target.server, user_databases(target.server))) - set(rehearsal.dropped)
    if live and (tables := sorted(item for item in others if item.kind == "TABLE")):
        raise _refusal_error(
            f"a live migration would make {tables[0]} and all other tables read-only",
            "use an empty cluster, or --stage copy",
        )
    warnings = [finding.check() for finding in behaviour_changes(source, target.server) if finding.items]
    details = [_describe_way_back(source, live=live)]
    details += [f"{warning.name}: {warning.seen} ({warning.wanted})" for warning in warnings]
    return MigrationState(progress, rehearsal=rehearsal, details=details, warnings=warnings)


def _observe_cutover(source: Source, target: Target, progress: MigrationProgress) -> MigrationState:
    if progress.stage == "cutover":
        if way_back.has_outdated_ca(source):
            progress = replace(progress, finished=False)
        return MigrationState(progress, details=[_describe_way_back(source)])
    if progress.stage != "replicate":
        raise _refusal_error("the cluster does not replicate from this source", "first use --stage replicate")
    target.require_capacity(0)
    require_migratable(source, BlockedMigration.LIVE)
    fences = cutover.plan_fences(source, progress.fences)
    details = [
        _describe_way_back(source),
        f"accounts locked and events disabled: {_fenced_names(fences)}",
        f"logins kept: {_listed(kept_accounts(source.server))}",
    ]
    return MigrationState(progress, fences=fences, details=details)


def _fenced_names(fences: dict[str, Fence]) -> str:
    names = []
    for fence in fences.values():
        names += fence.names
    return _listed(names)


def _observe_going_back(source: Source, target: Target, progress: MigrationProgress) -> MigrationState:
    if progress.stage not in ("cutover", "back"):
        raise _refusal_error("there was no cutover from this source", "to end a migration, use --stage abandon")
    fences = way_back.fences_to_lift(source, target, progress)
    running = events_with_status(target.server, user_databases(target.server), "ENABLED")
    details = [
        f"accounts unlocked and events enabled on the source: {_fenced_names(fences)}",
        f"events stopped on the cluster: {_listed(['.'.join(event) for event in running])}",
    ]
    return MigrationState(progress, fences=fences, details=details)


def _observe_abandoning(target: Target) -> MigrationState:
    if not target.agent.follows.startswith(PREFIX):
        return MigrationState()
    progress = read_progress(target)
    if progress.stage == "cutover":
        return MigrationState(progress)
    details = []
    fences = progress.fences if progress.stage == "replicate" else {}
    if fences:
        outcome = "restored" if target.book.params.migrate_from else "left disabled unless you add --from"
        details.append(f"{outcome}: {_fenced_names(fences)}")
    events = events_not_disabled(target.server, progress.databases)
    if events:
        details.append(f"events disabled on the cluster: {_listed(['.'.join(event) for event in events])}")
    return MigrationState(progress, fences=fences, events=events, details=details)


def _observe_stage(source: Source, target: Target, progress: MigrationProgress) -> MigrationState:
    params = source.book.params
    stage = params.migrate_stage
    if stage == "cutover":
        return _observe_cutover(source, target, progress)
    if stage == "back":
        return _observe_going_back(source, target, progress)
    if params.migrate_again or progress.stage not in (stage, "cutover"):
        return _observe_copy(source, target, progress, live=stage == "replicate")
    note = Check("cluster", "copied by this run", "-", f"nothing; {_COPY_AGAIN}", ok=True)
    return MigrationState(progress, warnings=[note])


def _copy(source: Source, target: Target, name: str, rehearsal: Rehearsal, *, live: bool) -> MigrationProgress:
    progress = save_progress(target, MigrationProgress(name, objects=list(rehearsal.created)))
    record_replacement(target, [*rehearsal.dropped, *rehearsal.created])
    if live:
        replication.set_source(target, source, None)
        replication.wait_for_stopped_replica(target)
        position = copy(source, target, rehearsal.dropped, live=True)
        replication.install_login(target, source)
        replication.set_source(target, source, position)
        return save_progress(target, replace(progress, stage="replicate", event_statuses=event_statuses(source)))
    copy(source, target, rehearsal.dropped, live=False)
    # The events stay disabled until the comparison has finished, because they would change rows.
    copy_events(source, target, {})
    # The comparison uses a new snapshot, which also reveals any writes to the source during the copy.
    advice = "stop all writes to both servers, and repeat the command"
    equal_table_count = compare_offline(source, target, progress.objects, advice)
    copy_events(source, target, event_statuses(source))
    return save_progress(target, replace(progress, stage="copy", equal_table_count=equal_table_count))


def _verify_replica(source: Source, target: Target, progress: MigrationProgress) -> None:
    # Install the login again, because the operator may have corrected the password.
    replication.install_login(target, source)
    equal_table_count = replication.compare_live(source, target)
    different = definition_differences(source, target, COPIED_KINDS, progress.objects)
    require_no_differences(different, replication.RESTART_HINT)
    save_progress(target, replace(progress, equal_table_count=equal_table_count))


class Migrate(Step[MigrationState, Params]):
    """Copy a server's databases, replicate from it, cut over or go back. An interrupted stage can be repeated."""

    name = "migration"
    asks_nodes = False

    def hosts(self, book: Book) -> int:
        return 0 if book.params.migrate_stage == "assess" else len(book.params.members())

    def observe(self, book: Book) -> MigrationState:
        params = book.params
        if not (params.migrate_from or params.migrate_dump or params.migrate_stage == "abandon"):
            raise _refusal_error(
                "there is no source",
                "swarmbook migrate PARAMS --from USER@HOST; or: swarmbook migrate PARAMS --dump FILE",
            )
        if params.migrate_stage == "assess" or params.migrate_dump:
            return MigrationState()
        with open_target(book) as target:
            if params.migrate_stage == "abandon":  # Do not connect to the source, which may no longer exist.
                return _observe_abandoning(target)
            with open_source(book) as source:
                state = _observe_stage(source, target, _progress_of(source, target))
                return replace(state, checks=_current_checks(source, target, state.progress))

    def plan(self, wanted: Params, seen: MigrationState) -> list[Change]:
        stage = wanted.migrate_stage
        progress = seen.progress
        if not progress.source:
            return []
        if stage == "abandon":
            note = "; ".join(seen.details)
            return [
                Change("cluster", Action.ABANDON_MIGRATION, source=progress.source, word=Word.PROMOTE, because=note)
            ]
        if stage in ("cutover", "back"):
            if progress.stage == stage and progress.finished:
                return []
            return [
                Change(
                    "cluster",
                    Action.CUT_OVER if stage == "cutover" else Action.GO_BACK,
                    source=progress.source,
                    details=seen.details,
                    word=Word.PROMOTE,
                )
            ]
        changes = []
        if seen.rehearsal:
            if overwritten := tuple(map(str, seen.rehearsal.overwritten)):
                changes.append(Change("cluster", Action.OVERWRITE, names=overwritten, word=Word.DESTROY))
            changes.append(Change("cluster", Action.COPY_DATABASES, source=progress.source, details=seen.details))
        elif progress.stage == "copy":
            changes.append(Change("cluster", Action.COMPARE, name=progress.source))
        healthy = progress.equal_table_count is not None and all(check.ok for check in seen.checks)
        if stage == "replicate" and (seen.rehearsal or (progress.stage == stage and not healthy)):
            changes.append(Change("cluster", Action.REPLICATE, source=progress.source))
        return changes

    def apply(self, book: Book, wanted: Params, seen: MigrationState, changes: list[Change]) -> MigrationState | None:
        progress = seen.progress
        with Todo(changes) as todo, open_target(book) as target:
            if todo.take(Action.ABANDON_MIGRATION):
                lift_fences(book, seen.fences)
                # The event scheduler starts as soon as the cluster is writable.
                with target.connect(target.node) as server:
                    disable_events(server, seen.events)
                # If going back was interrupted, the cutover stays in force.
                make_cluster_writable(target, progress if progress.stage == "cutover" else MigrationProgress())
                replication.remove_login(target)
                return None
            if todo.take(Action.CUT_OVER):
                cutover.cut_over(target, progress, seen.fences)
            with open_source(book) as source:
                todo.take(Action.OVERWRITE)
                if todo.take(Action.COPY_DATABASES):
                    assert seen.rehearsal is not None
                    live = wanted.migrate_stage == "replicate"
                    progress = _copy(source, target, progress.source, seen.rehearsal, live=live)
                if todo.take(Action.COMPARE):
                    compare_offline(source, target, progress.objects, _COPY_AGAIN)
                if todo.take(Action.REPLICATE):
                    _verify_replica(source, target, progress)
                if todo.take(Action.GO_BACK):
                    way_back.go_back(source, target, progress, seen.fences)
        # With migrate_again, observing again would prepare another copy.
        with open_target(book) as target, open_source(book) as source:
            progress = read_progress(target)
            return MigrationState(progress, warnings=seen.warnings, checks=_current_checks(source, target, progress))

    def verify(self, wanted: Params, seen: MigrationState) -> list[Check]:
        if not seen.progress.source:
            return []
        equal_table_count = seen.progress.equal_table_count
        actual = "not compared" if equal_table_count is None else f"all {equal_table_count}"
        return [
            Check(
                "cluster", "tables with equal rows, when last compared", "all", actual, ok=equal_table_count is not None
            ),
            *seen.checks,
            *seen.warnings,
        ]


move = Migrate()
