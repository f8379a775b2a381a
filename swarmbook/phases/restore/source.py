"""Choose the repository, the backup and the logs that a restore uses."""

from dataclasses import dataclass
from functools import partial

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.book.book import Book
from swarmbook.components.backup import choice
from swarmbook.components.backup.binlog import Reader
from swarmbook.components.backup.fetch import require_series
from swarmbook.components.backup.locations import CONFIGURED, Locations, list_locations
from swarmbook.components.backup.relay_log import read_segment
from swarmbook.components.backup.repository import describe_snapshot, owner_of, require_unambiguous_latest
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.components.galera.replication_source import Source as StandbySource
from swarmbook.components.galera.replication_source import source_of
from swarmbook.model.archive import Segment
from swarmbook.model.phases import PhaseId
from swarmbook.model.pitr import LATEST, Obstacle, RecoveryTarget, Refusal, RestorePlan, parse_target, plan_restore
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.phases.restore.install import restore_marker

_NEXT_COMMANDS = {
    Obstacle.UNRECORDED: "swarmbook archive PARAMS",
    Obstacle.CLOCKS: "restore to a GTID instead of a time; to find one: swarmbook find-statement PARAMS TEXT",
}
_NEAREST_LABELS = {
    Obstacle.NO_BACKUP: "the earliest point",
    Obstacle.NO_GTID: "the earliest point",
    Obstacle.AMBIGUOUS: "that earlier history",
}


@dataclass(frozen=True)
class RestoreSource:
    """A backup, and the logs to replay on it. ``target`` is empty if there are none.

    ``reason`` describes the statement before which the target stops, if a search has chosen the target.
    """

    repository: Restic
    snapshot: Snapshot
    target: str = ""
    replay_plan: RestorePlan | None = None
    reason: str = ""

    @property
    def marker(self) -> str:
        """See :func:`restore_marker`."""
        return restore_marker(self.snapshot, self.target)

    @property
    def log_space(self) -> int:
        """The bytes that a replay needs: twice the logs' size, because their rows also take space in the tables."""
        return 2 * self.replay_plan.size if self.replay_plan else 0

    @property
    def is_approximate(self) -> bool:
        """Whether the archive lacks a commit index for the target time."""
        return self.replay_plan is not None and self.replay_plan.before is not None


def restored_owner(book: Book) -> str:
    """Return the owner tag of the backups to restore."""
    other = book.params.restore_cluster
    return f"{other}/{book.params.mariadb_cluster_name}" if other else owner_of(book)


def seeding_source(book: Book) -> StandbySource | None:
    """Return a standby's source if the restored backup is the source's."""
    source = source_of(book) if book.params.restore_cluster else None
    return source if source is not None and source.params.cluster == book.params.restore_cluster else None


def names_no_point(book: Book) -> bool:
    """Tell whether the restore must reach the last commit. A standby gets its source's later commits by replication."""
    return not (book.params.restore_to or book.params.restore_snapshot or seeding_source(book))


def plan_replay(repository: Restic, target: RecoveryTarget, contents: Contents, owner: str) -> RestorePlan | Refusal:
    """Plan a point-in-time restore from one repository."""
    return plan_restore(
        target, contents.snapshots, contents.segments, owner=owner, index_of=partial(_index_of, repository)
    )


def _index_of(repository: Restic, segment: Segment) -> bytes:
    return read_segment(repository, segment, Reader(segment.source)).index


def find_source(book: Book, locations: Locations | None = None, target: str = "") -> RestoreSource:
    """Choose what to restore for the parameters, or for another ``target``.

    Raises:
        UsageError: The backup or the target does not exist, or is ambiguous.
        WorldError: A repository that may hold the answer cannot be read.
    """
    params = book.params
    owner = restored_owner(book)
    target = target or params.restore_to
    locations = locations or list_locations(book, owner, target)
    if target == LATEST or (not target and names_no_point(book)):
        source = _end_of_archives(locations, owner, required=bool(target))
    elif target:
        source = _at_target(locations, owner, target)
    else:
        source = _backup_alone(locations, owner, params.restore_snapshot or LATEST)
    if source.snapshot.owner != owner:
        raise UsageError(
            f"the snapshot {source.snapshot.short_id} belongs to another cluster",
            where=source.repository.repository,
            wanted=owner,
            seen=describe_snapshot(source.snapshot),
            next="to use another cluster's snapshot, repeat the restore with --of CLUSTER",
            code=Code.SNAPSHOT_OF_ANOTHER,
        )
    is_part = book.phase == PhaseId.RESTORE_COPY
    require_series(params.mariadb_version, source.snapshot, source.repository.repository, is_part=is_part)
    return source


def latest_target(locations: Locations, owner: str, committed: int = 0) -> str:
    """Return the target of the last commit; empty if the latest backup has no logs.

    See :func:`~swarmbook.components.backup.choice.end_of_archives`.
    """
    locations.require_complete()
    if not choice.current_coverages(locations.listings, owner):
        return ""
    name, end = choice.end_of_archives(locations.listings, owner, committed)
    _require_clear_latest(locations, owner, name)
    if isinstance(end, Refusal):
        raise unreachable_target_error(end, RecoveryTarget(), owner, locations.repositories[name].repository)
    # Leave out the time, which advances with every upload even if nothing is committed.
    return str(parse_target(end))


def _end_of_archives(locations: Locations, owner: str, *, required: bool) -> RestoreSource:
    target = latest_target(locations, owner)
    if not target and not required:
        return _backup_alone(locations, owner, LATEST)
    return _at_target(locations, owner, target or LATEST)


def _at_target(locations: Locations, owner: str, text: str) -> RestoreSource:
    target = parse_target(text)
    # A missing segment could hide a later history, or a member's different record of that second.
    intact = {name: contents for name, contents in locations.listings.items() if not contents.damage}
    plans = {
        name: plan_replay(locations.repositories[name], target, contents, owner) for name, contents in intact.items()
    }
    if not any(isinstance(plan, RestorePlan) for plan in plans.values()):
        locations.require_complete()
    name = choice.best_plan(plans, target, intact, owner)
    repository = locations.repositories[name]
    plan = plans[name]
    if isinstance(plan, Refusal):
        raise unreachable_target_error(plan, target, owner, repository.repository)
    if target.source and (names := choice.rolled_back_differently(intact, plan.base.cluster_uuid)):
        raise _ambiguous_location_error(
            "the cluster was rolled back, and the repositories have different commits", names
        )
    return RestoreSource(repository, plan.base, text, plan)


def _backup_alone(locations: Locations, owner: str, wanted: str) -> RestoreSource:
    selected = {
        name: select_snapshot(contents.snapshots, wanted, owner) for name, contents in locations.listings.items()
    }
    backups = {name: backup for name, backup in selected.items() if backup}
    if wanted == LATEST or not backups:
        locations.require_complete()
    if not backups:
        count = sum(len(contents.snapshots) for contents in locations.listings.values())
        raise UsageError(
            f"there is no snapshot latest of {owner}" if wanted == LATEST else f"no unique snapshot matches {wanted}",
            where=", ".join(repository.repository for repository in locations.repositories.values()),
            wanted="the ID of a complete snapshot, or latest",
            seen=f"{count} swarmbook snapshots, across all clusters",
            next="the first step of notebook 27 lists the snapshots; then repeat the restore with --snapshot ID",
            code=Code.SNAPSHOT_UNKNOWN,
        )
    name = max(backups, key=lambda name: backups[name].time)
    if wanted == LATEST:
        _require_clear_latest(locations, owner, name)
    return RestoreSource(locations.repositories[name], backups[name])


def _require_clear_latest(locations: Locations, owner: str, name: str) -> None:
    backup = choice.latest_backups(locations.listings, owner)[name]
    require_unambiguous_latest(backup, locations.listings[name].snapshots)
    if other := choice.of_another_build(locations.listings, name, CONFIGURED, owner):
        what = "the nodes and backup_repository hold backups from before and after a rebuild or a restore"
        seen = f"{name}: {describe_snapshot(backup)}; {CONFIGURED}: {describe_snapshot(other)}"
        raise _ambiguous_location_error(what, [CONFIGURED, name], seen)


def _ambiguous_location_error(what: str, names: list[str], seen: str = "") -> UsageError:
    options = " or ".join(f"--from {name}" for name in names)
    return UsageError(
        f"{what}; nothing was changed", seen=seen, next=f"repeat the restore with {options}", code=Code.SNAPSHOT_UNKNOWN
    )


def unreachable_target_error(
    refusal: Refusal, target: RecoveryTarget, owner: str, repository: str, *, option: str = "--to "
) -> UsageError:
    """Build the error for a target that cannot be restored. ``option`` precedes a target on the command line."""
    gap = refusal.obstacle is Obstacle.GAP
    next_action = _NEXT_COMMANDS.get(refusal.obstacle, "swarmbook backup PARAMS")
    if refusal.nearest:
        description = _NEAREST_LABELS.get(refusal.obstacle, "the latest point before it")
        next_action = f"to restore {description}, repeat the command with {option}{shell_quoted(refusal.nearest)}"
    problem = f"{target} is {'after a gap in' if gap else 'outside'} the archive"
    if str(target) == LATEST:
        problem = "the last commit cannot be restored"
        if option == "--to ":
            next_action += "; or with --snapshot latest, for the latest backup alone"
    return UsageError(
        f"{problem}; nothing was changed",
        where=repository,
        wanted=f"a backup of {owner}, and every transaction from that backup to the target",
        seen=f"missing: GTID {refusal.gap}" if gap else refusal.obstacle.value,
        next=next_action,
        code=Code.MOMENT_BEHIND_GAP if gap else Code.MOMENT_OUTSIDE,
    )
