"""Fetch and prepare a backup, then stop the members and replace their data."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import partial

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.backup.binlog import Reader
from swarmbook.components.backup.fetch import fetch, require_free_space, require_series
from swarmbook.components.backup.relay_log import ReplayPosition, read_segment
from swarmbook.components.backup.replay import APPROXIMATE_WARNING, replay
from swarmbook.components.backup.repository import (
    contents_to_restore,
    describe_snapshot,
    owner_of,
    repository_address,
    repository_of,
    require_unambiguous_latest,
    snapshots_table,
)
from swarmbook.components.backup.restic import Contents
from swarmbook.components.galera.data import create_folder_command, data_folder
from swarmbook.components.galera.members import running_containers_probe, service_name
from swarmbook.components.galera.probe import member_probe
from swarmbook.components.galera.replication_source import Source as StandbySource
from swarmbook.components.galera.replication_source import source_of
from swarmbook.components.galera.source_connection import require_source_connection
from swarmbook.components.images.delivery import ensure_images, image_of, nodes_without_image
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.standby.replaced_source import release_source
from swarmbook.components.swarm import stack
from swarmbook.model.archive import Segment
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import LATEST, Obstacle, RecoveryTarget, Refusal, RestorePlan, parse_target, plan_restore
from swarmbook.model.snapshots import Snapshot, select_snapshot
from swarmbook.params import Params
from swarmbook.phases.restore.install import STAGING_DIR, install_datadir, restore_marker
from swarmbook.phases.restore.probe import DataDirectory, data_directory_probe
from swarmbook.ssh.commands import sh

_NEXT_COMMANDS = {
    Obstacle.UNRECORDED: "swarmbook archive PARAMS",
    Obstacle.CLOCKS: "restore to a GTID instead of a time; to find one: swarmbook find-statement PARAMS TEXT",
}
_NEAREST_LABELS = {
    Obstacle.NO_BACKUP: "the earliest point",
    Obstacle.NO_GTID: "the earliest point",
    Obstacle.AMBIGUOUS: "that earlier history",
}

_CONTAINER = "swarmbook-restore"
#: Timeout for stopping the members: their services' grace period plus a margin.
_STOP_TIMEOUT_S = 240


@dataclass(frozen=True)
class RestoreState:
    """The backup to restore, and the data that it replaces.

    Args:
        directories: The members' data folders by node, in the order of the parameters.
        snapshot: The selected snapshot, or None if none matches.
        snapshots: The number of snapshots in the repository, across all clusters.
        services: The full names of the members' services.
        without_image: The nodes that lack the members' image.
        replay_plan: For a point-in-time restore, the plan or the reason why there is none.
    """

    directories: Mapping[str, DataDirectory]
    snapshot: Snapshot | None = None
    snapshots: int = 0
    services: tuple[str, ...] = ()
    without_image: tuple[str, ...] = ()
    repository: str = ""
    replay_plan: RestorePlan | Refusal | None = None

    @property
    def restore_node(self) -> str:
        """The node to restore on: the node that bootstrapped the cluster, or else the first node."""
        return next(
            (name for name, directory in self.directories.items() if directory.bootstrapped),
            next(iter(self.directories)),
        )


@dataclass(frozen=True)
class DesiredRestore:
    """The restore settings. ``owner`` is the cluster and database that the snapshot must belong to."""

    params: Params
    owner: str
    folder: str
    image: str = field(compare=False, default="")


def restored_owner(book: Book) -> str:
    """Return the owner tag of the backups to restore."""
    other = book.params.restore_cluster
    return f"{other}/{book.params.mariadb_cluster_name}" if other else owner_of(book)


def _index_of(book: Book, segment: Segment) -> bytes:
    with book.cluster.read_only():
        return read_segment(repository_of(book), segment, Reader(segment.source)).index


def plan_replay(book: Book, target: RecoveryTarget, contents: Contents, owner: str) -> RestorePlan | Refusal:
    """Plan a point-in-time restore. This reads the repository, and needs no machines."""
    return plan_restore(target, contents.snapshots, contents.segments, owner=owner, index_of=partial(_index_of, book))


def find_source(book: Book) -> RestoreState:
    """Choose the backup and the segments to restore. This reads only the repository."""
    params = book.params
    owner = restored_owner(book)
    contents = contents_to_restore(book, params.restore_to, owner)
    replay_plan = plan_replay(book, parse_target(params.restore_to), contents, owner) if params.restore_to else None
    if isinstance(replay_plan, RestorePlan):
        snapshot: Snapshot | None = replay_plan.base
    else:
        snapshot = select_snapshot(contents.snapshots, params.restore_snapshot, owner)
        if snapshot and params.restore_snapshot == "latest" and not params.restore_to:
            require_unambiguous_latest(snapshot, contents.snapshots)
    return RestoreState(
        directories={},
        snapshot=snapshot,
        snapshots=len(contents.snapshots),
        repository=repository_address(book),
        replay_plan=replay_plan,
    )


@look(hosts=0)
def snapshots(book: Book) -> Table:
    """List the complete snapshots that can be restored."""
    return snapshots_table([snapshot for snapshot in contents_to_restore(book, "", "").snapshots if snapshot.complete])


class Restore(Step[RestoreState, DesiredRestore]):
    """Replace the database with a backup. Phase 07 then bootstraps the cluster from it.

    Raises:
        OutOfOrder: The swarm has not been created, or no member's node responds.
        UsageError: The snapshot does not exist, belongs to another cluster, or is from another MariaDB series.
        WorldError: The repository cannot be opened, the snapshot is damaged, a disk is too small, or a standby
            cannot connect to its source. The database is unchanged.
        ConfirmationMissing: Data would be replaced, and ``confirm`` is not ``RESTORE``.
    """

    name = "restore"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> RestoreState:
        params = book.params
        manager = require_swarm(book)
        source = find_source(book)
        members = book.ready(params.members())
        if not members:
            raise OutOfOrder(
                "none of the nodes in galera_nodes responds", where="galera_nodes", next="swarmbook status PARAMS"
            )
        directories = book.fleet.each(lambda host: host.ask(data_directory_probe(params, host.name)), members)
        _require_skipped_members_gone(book, members)
        specs = stack.spec_hashes(book.engine(manager), params.mariadb_cluster_name)
        # Check only before the members are removed, so that an interrupted restore can always be finished.
        if specs:
            _require_connection_to_restored_source(book)
        without_image = nodes_without_image(book.engines(members), image_of(book, "galera"))
        return replace(
            source,
            directories=directories,
            services=tuple(service_name(params, node) for node in specs),
            without_image=tuple(without_image),
        )

    def _conclude(self, book: Book) -> None:
        if source := _restored_source(book):
            release_source(book, source)

    def want(self, book: Book, seen: RestoreState) -> DesiredRestore:
        return DesiredRestore(book.params, restored_owner(book), data_folder(book.params), image_of(book, "galera"))

    def plan(self, wanted: DesiredRestore, seen: RestoreState) -> list[Change]:
        snapshot = selected_snapshot(wanted, seen)
        if _is_restore_complete(seen, restore_marker(snapshot, wanted.params.restore_to)):
            return []
        directories = seen.directories.items()
        replaced = {name: directory.replaced for name, directory in directories}
        # Double the logs' size, because the replayed rows also take space in the tables.
        logs = 2 * seen.replay_plan.size if isinstance(seen.replay_plan, RestorePlan) else 0
        require_free_space({name: directory.free - logs for name, directory in directories}, snapshot, replaced)
        first = seen.restore_node
        changes = [Change(first, Action.IMAGES, names=["MariaDB's image"])] if first in seen.without_image else []
        changes += [
            Change(name, Action.MAKE_FOLDER, path=wanted.folder)
            for name, directory in seen.directories.items()
            if not directory.folder and name == first
        ]
        changes.append(
            Change(first, Action.FETCH, snapshot=snapshot.short_id, source=snapshot.owner, position=snapshot.position)
        )
        if isinstance(seen.replay_plan, RestorePlan):
            changes.append(
                Change(
                    first,
                    Action.REPLAY,
                    position=str(parse_target(wanted.params.restore_to)),
                    segments=len(seen.replay_plan.ranges),
                    details=[APPROXIMATE_WARNING] if seen.replay_plan.before else [],
                )
            )
        changes += [Change("cluster", Action.REMOVE_MEMBER, service=service) for service in seen.services]
        number = max(directory.replaced for directory in seen.directories.values()) + 1
        changes += [
            Change(
                name,
                Action.REPLACE_DATA,
                path=wanted.folder,
                name=f"replaced-{number}",
                databases=directory.databases,
                word=Word.RESTORE,
            )
            for name, directory in seen.directories.items()
            if directory.data
        ]
        return [*changes, Change(first, Action.PUT_IN_PLACE, snapshot=snapshot.short_id)]

    def apply(self, book: Book, wanted: DesiredRestore, seen: RestoreState, changes: list[Change]) -> None:
        snapshot = selected_snapshot(wanted, seen)
        with Todo(changes) as todo:
            ensure_images(book, {change.host: ["galera"] for change in todo.take(Action.IMAGES)})
            label = f"{stack.CLUSTER_LABEL}={book.cluster.name}"
            for change in todo.take(Action.MAKE_FOLDER):
                book.fleet[change.host].run(create_folder_command(wanted.params, label))
            for change in todo.take(Action.FETCH):
                image = image_of(book, "galera")
                new = f"{wanted.folder}/{STAGING_DIR}"
                fetch(
                    book,
                    restic=repository_of(book),
                    node=change.host,
                    snapshot=snapshot,
                    image=image,
                    name=_CONTAINER,
                    folder=new,
                )
            reached: ReplayPosition | None = None
            for change in todo.take(Action.REPLAY):
                assert isinstance(seen.replay_plan, RestorePlan)
                new = f"{wanted.folder}/{STAGING_DIR}"
                reached = replay(
                    book,
                    restic=repository_of(book),
                    node=change.host,
                    plan=seen.replay_plan,
                    image=image_of(book, "galera"),
                    name=_CONTAINER,
                    folder=new,
                )
            services = [change.service for change in todo.take(Action.REMOVE_MEMBER)]
            _stop_members(book, services, list(seen.directories))
            aside = {change.host: change.name for change in todo.take(Action.REPLACE_DATA)}
            book.fleet.each(lambda host: _move_datadir_aside(book, host.name, aside[host.name]), aside)
            for change in todo.take(Action.PUT_IN_PLACE):
                mark = restore_marker(snapshot, wanted.params.restore_to)
                gtid = reached.gtid if reached else snapshot.gtid
                install_datadir(
                    book,
                    node=change.host,
                    mark=mark,
                    reached=str(reached) if reached else "",
                    gtid=gtid,
                    backup_uuid=snapshot.cluster_uuid,
                )

    def verify(self, wanted: DesiredRestore, seen: RestoreState) -> list[Check]:
        snapshot = seen.snapshot
        rows = [
            Check(
                "here",
                "the snapshot",
                wanted="complete",
                seen=describe_snapshot(snapshot) if snapshot else "none",
                ok=snapshot is not None,
            )
        ]
        for name, directory in seen.directories.items():
            if name == seen.restore_node:
                if snapshot and directory.restore_marker == restore_marker(snapshot, wanted.params.restore_to):
                    actual = "restored from the snapshot"
                elif directory.data:
                    actual = "other data"
                else:
                    actual = "none"
                rows.append(equal(name, "data directory", "restored from the snapshot", actual))
                if wanted.params.restore_to:
                    rows.append(
                        Check(
                            name,
                            "replayed up to",
                            wanted=str(parse_target(wanted.params.restore_to)),
                            seen=directory.replayed_to or "nothing",
                            ok=bool(directory.replayed_to),
                        )
                    )
                if isinstance(seen.replay_plan, RestorePlan) and seen.replay_plan.before:
                    rows.append(Check(name, "precision", wanted="one second", seen=APPROXIMATE_WARNING, ok=True))
            else:
                rows.append(
                    equal(
                        name,
                        "data directory",
                        "empty until the member joins",
                        "empty until the member joins" if not directory.data else "present",
                    )
                )
            if directory.replaced:
                kept = f"{wanted.folder}/replaced-{directory.replaced}"
                rows.append(Check(name, "previous data", wanted="kept until you remove it", seen=kept, ok=True))
        running = [name for name, directory in seen.directories.items() if directory.running]
        return [
            *rows,
            equal(
                "cluster",
                "running members",
                "none until notebook 07 runs",
                ", ".join(running) or "none until notebook 07 runs",
            ),
        ]

    def forecast(self, ahead: Forecast, seen: RestoreState, changes: list[Change]) -> None:
        if seen.snapshot is not None:
            ahead.restored = (seen.restore_node, restore_marker(seen.snapshot, ""))


restore = Restore()


def selected_snapshot(wanted: DesiredRestore, seen: RestoreState) -> Snapshot:
    """Return the snapshot to restore.

    Raises:
        UsageError: It does not exist, belongs to another cluster, or is from another MariaDB series.
    """
    requested = wanted.params.restore_snapshot
    snapshot = seen.snapshot
    if isinstance(seen.replay_plan, Refusal):
        raise unreachable_target_error(
            seen.replay_plan, parse_target(wanted.params.restore_to), wanted.owner, seen.repository
        )
    if snapshot is None:
        raise UsageError(
            f"there is no snapshot {requested} of {wanted.owner}"
            if requested == "latest"
            else f"no unique snapshot matches {requested}",
            where=seen.repository,
            wanted="the ID of a complete snapshot, or latest",
            seen=f"{seen.snapshots} swarmbook snapshots in the repository, across all clusters",
            next="the first step of notebook 27 lists the snapshots; then repeat the restore with --snapshot ID",
            code=Code.SNAPSHOT_UNKNOWN,
        )
    if snapshot.owner != wanted.owner:
        raise UsageError(
            f"the snapshot {snapshot.short_id} belongs to another cluster",
            where=seen.repository,
            wanted=wanted.owner,
            seen=describe_snapshot(snapshot),
            next="to use another cluster's snapshot, repeat the restore with --of CLUSTER",
            code=Code.SNAPSHOT_OF_ANOTHER,
        )
    require_series(wanted.params.mariadb_version, snapshot, seen.repository)
    return snapshot


def _require_skipped_members_gone(book: Book, members: list[str]) -> None:
    """Refuse to skip a member that is still in the cluster. It would keep serving after the others have left."""
    if not book.params.without:
        return
    probed = book.fleet.each(
        lambda host: host.ask(member_probe(book.params, host.name, port=False), quiet=True), members
    )
    sizes = [member.wsrep.size for member in probed.values() if member.wsrep]
    if max(sizes, default=0) > sum(member.running for member in probed.values()):
        skipped = ", ".join(book.params.without)
        raise OutOfOrder(
            "the member on a skipped node is still in the cluster, and would keep serving; nothing was changed",
            where=skipped,
            seen=f"{max(sizes)} members in the cluster",
            next=f"repeat the restore without --without; or switch {skipped} off first",
        )


def _require_connection_to_restored_source(book: Book) -> None:
    """Refuse to replace a standby's data with its source's backup if replication could not start afterwards."""
    if source := _restored_source(book):
        require_source_connection(book, source)


def _restored_source(book: Book) -> StandbySource | None:
    """Return a standby's source if the restored backup is the source's."""
    source = source_of(book) if book.params.restore_cluster else None
    return source if source is not None and source.params.cluster == book.params.restore_cluster else None


def _is_restore_complete(seen: RestoreState, mark: str) -> bool:
    """Tell whether the restore is complete, so that only phase 07 remains."""
    others = any(directory.data for name, directory in seen.directories.items() if name != seen.restore_node)
    return seen.directories[seen.restore_node].restore_marker == mark and not seen.services and not others


def _stop_members(book: Book, services: list[str], nodes: list[str]) -> None:
    """Remove the members' services, and wait until no member runs."""
    if services:
        manager = book.fleet[require_swarm(book)]
        manager.run(
            sh("docker service rm @{services} >/dev/null", services=services),
            timeout_s=scaled(_STOP_TIMEOUT_S, manager.timeout_s),
        )

    def poll() -> tuple[bool, str]:
        containers = book.fleet.each(
            lambda host: host.ask(running_containers_probe(service_name(book.params, host.name)), quiet=True), nodes
        )
        names = [name for name, ids in containers.items() if ids]
        return not names, ", ".join(names)

    wait_for(
        "the members have stopped",
        poll,
        timeout_s=max(_STOP_TIMEOUT_S, book.params.wait_timeout),
        where=", ".join(nodes),
        next=f"swarmbook ssh {nodes[0]} docker ps; then repeat the restore with the same options",
        first_s=0.2,
    )


def _move_datadir_aside(book: Book, name: str, aside: str) -> None:
    """Move the old datadir aside, unless an interrupted run has already done so."""
    book.fleet[name].run(
        sh(
            "cd @{folder} && { [ ! -d data ] || { [ ! -e @{aside} ] && mv -T data @{aside}; }; } && rm -f restored && sync -f .",
            folder=data_folder(book.params),
            aside=aside,
        )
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
    if refusal.obstacle in (Obstacle.AFTER_THE_END, Obstacle.AMBIGUOUS):
        next_action = f"if the cluster is running, run swarmbook archive PARAMS and try again; {next_action}"
    problem = f"{target} is {'after a gap in' if gap else 'outside'} the archive"
    if str(target) == LATEST:
        problem = "the end of the archive cannot be restored"
    return UsageError(
        f"{problem}; nothing was changed",
        where=repository,
        wanted=f"a backup of {owner}, and every transaction from that backup to the target",
        seen=f"missing: GTID {refusal.gap}" if gap else refusal.obstacle.value,
        next=next_action,
        code=Code.MOMENT_BEHIND_GAP if gap else Code.MOMENT_OUTSIDE,
    )
