"""Fetch and prepare a backup, then stop the members and replace their data."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.agent.paths import RESTORE_FOLDER
from swarmbook.base.errors import OutOfOrder, UsageError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.backup.fetch import cleanup_command, fetch, require_free_space
from swarmbook.components.backup.locations import list_locations
from swarmbook.components.backup.relay_log import ReplayPosition
from swarmbook.components.backup.replay import APPROXIMATE_WARNING, replay
from swarmbook.components.backup.reports import request_rounds
from swarmbook.components.backup.repository import (
    describe_snapshot,
    snapshots_table,
)
from swarmbook.components.galera.data import create_folder_command, data_folder
from swarmbook.components.galera.members import running_containers_probe, service_name
from swarmbook.components.galera.probe import member_probe
from swarmbook.components.galera.source_connection import require_source_connection
from swarmbook.components.images.delivery import ensure_images, image_of, nodes_without_image
from swarmbook.components.preconditions import require_swarm
from swarmbook.components.standby.replaced_source import release_source
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, Todo, Word
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.pitr import parse_target
from swarmbook.params import Params
from swarmbook.phases.restore.install import install_datadir, restore_marker
from swarmbook.phases.restore.probe import DataDirectory, data_directory_probe
from swarmbook.phases.restore.source import RestoreSource, find_source, seeding_source
from swarmbook.phases.restore.stopped_members import require_no_commits_in_logs
from swarmbook.phases.restore.target import keeps_every_commit, require_no_later_commits
from swarmbook.ssh.commands import sh

_CONTAINER = "swarmbook-restore"
#: Timeout for stopping the members: their services' grace period plus a margin.
_STOP_TIMEOUT_S = 240


@dataclass(frozen=True)
class RestoreState:
    """The backup to restore, and the data that it replaces.

    Args:
        directories: The members' data folders by node, in the order of the parameters.
        services: The full names of the members' services.
        without_image: The nodes that lack the members' image.
    """

    directories: Mapping[str, DataDirectory]
    source: RestoreSource
    services: tuple[str, ...] = ()
    without_image: tuple[str, ...] = ()

    @property
    def restore_node(self) -> str:
        """The node to restore on: the node that bootstrapped the cluster, or else the first node."""
        return next(
            (name for name, directory in self.directories.items() if directory.bootstrapped),
            next(iter(self.directories)),
        )

    @property
    def used_nodes(self) -> list[str]:
        """The nodes with data on which a member has run."""
        return [name for name, directory in self.directories.items() if directory.data and not directory.restore_marker]


@dataclass(frozen=True)
class DesiredRestore:
    """The restore settings."""

    params: Params
    folder: str
    image: str = field(compare=False, default="")


@look(hosts=0)
def snapshots(book: Book) -> Table:
    """List the complete snapshots that can be restored."""
    listings = list_locations(book, "", "").listings.values()
    backups = [backup for contents in listings for backup in contents.snapshots if backup.complete]
    return snapshots_table(sorted(backups, key=lambda backup: backup.time))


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
        require_swarm(book)
        seen = self._observe_nodes(book, find_source(book))
        if seen.services and any(directory.data for directory in seen.directories.values()):
            require_no_later_commits(book, seen.source)
        return seen

    def _observe_nodes(self, book: Book, source: RestoreSource) -> RestoreState:
        params = book.params
        manager = require_swarm(book)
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
        return RestoreState(
            source=source,
            directories=directories,
            services=tuple(service_name(params, node) for node in specs),
            without_image=tuple(without_image),
        )

    def _conclude(self, book: Book) -> None:
        if source := seeding_source(book):
            release_source(book, source)

    def want(self, book: Book, seen: RestoreState) -> DesiredRestore:
        return DesiredRestore(book.params, data_folder(book.params), image_of(book, "galera"))

    def plan(self, wanted: DesiredRestore, seen: RestoreState) -> list[Change]:
        source = seen.source
        snapshot = source.snapshot
        if _is_restore_complete(seen, source.marker):
            return []
        directories = seen.directories.items()
        replaced = {name: directory.replaced for name, directory in directories}
        require_free_space(
            {name: directory.free - source.log_space for name, directory in directories}, snapshot, replaced
        )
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
        if source.replay_plan:
            changes.append(
                Change(
                    first,
                    Action.REPLAY,
                    position=str(parse_target(source.target)),
                    segments=len(source.replay_plan.ranges),
                    details=[APPROXIMATE_WARNING] if source.is_approximate else [],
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

    def apply(self, book: Book, wanted: DesiredRestore, seen: RestoreState, changes: list[Change]) -> RestoreState:
        source = seen.source
        snapshot = source.snapshot
        with Todo(changes) as todo:
            ensure_images(book, {change.host: ["galera"] for change in todo.take(Action.IMAGES)})
            label = f"{stack.CLUSTER_LABEL}={book.cluster.name}"
            for change in todo.take(Action.MAKE_FOLDER):
                book.fleet[change.host].run(create_folder_command(wanted.params, label))
            for change in todo.take(Action.FETCH):
                image = image_of(book, "galera")
                new = f"{wanted.folder}/{RESTORE_FOLDER}"
                fetch(
                    book,
                    restic=source.repository,
                    node=change.host,
                    snapshot=snapshot,
                    image=image,
                    name=_CONTAINER,
                    folder=new,
                )
            reached: ReplayPosition | None = None
            for change in todo.take(Action.REPLAY):
                assert source.replay_plan is not None
                new = f"{wanted.folder}/{RESTORE_FOLDER}"
                reached = replay(
                    book,
                    restic=source.repository,
                    node=change.host,
                    plan=source.replay_plan,
                    image=image_of(book, "galera"),
                    name=_CONTAINER,
                    folder=new,
                )
            services = [change.service for change in todo.take(Action.REMOVE_MEMBER)]
            try:
                if services and any(directory.data for directory in seen.directories.values()):
                    require_no_later_commits(book, source)
                _stop_members(book, services, list(seen.directories))
                if seen.used_nodes and keeps_every_commit(book):
                    require_no_commits_in_logs(book, source, seen.used_nodes)
            except UsageError:
                book.fleet[seen.restore_node].run(cleanup_command(_CONTAINER, f"{wanted.folder}/{RESTORE_FOLDER}"))
                raise
            # The schedulers then report the stopped members, so notebook 11 waits for a backup of the restored data.
            request_rounds(book)
            aside = {change.host: change.name for change in todo.take(Action.REPLACE_DATA)}
            book.fleet.each(lambda host: _move_datadir_aside(book, host.name, aside[host.name]), aside)
            for change in todo.take(Action.PUT_IN_PLACE):
                gtid = reached.gtid if reached else snapshot.gtid
                install_datadir(
                    book,
                    node=change.host,
                    mark=source.marker,
                    reached=str(reached) if reached else "",
                    gtid=gtid,
                    backup_uuid=snapshot.cluster_uuid,
                )
        # Keep the source, because the schedulers may have stored a later backup or segment.
        return self._observe_nodes(book, source)

    def verify(self, wanted: DesiredRestore, seen: RestoreState) -> list[Check]:
        source = seen.source
        rows = [Check("here", "the snapshot", wanted="complete", seen=describe_snapshot(source.snapshot), ok=True)]
        for name, directory in seen.directories.items():
            if name == seen.restore_node:
                if directory.restore_marker == source.marker:
                    actual = "restored from the snapshot"
                elif directory.data:
                    actual = "other data"
                else:
                    actual = "none"
                rows.append(equal(name, "data directory", "restored from the snapshot", actual))
                if source.target:
                    rows.append(
                        Check(
                            name,
                            "replayed up to",
                            wanted=str(parse_target(source.target)),
                            seen=directory.replayed_to or "nothing",
                            ok=bool(directory.replayed_to),
                        )
                    )
                if source.is_approximate:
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
        ahead.restored = (seen.restore_node, restore_marker(seen.source.snapshot, ""))


restore = Restore()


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
    if source := seeding_source(book):
        require_source_connection(book, source)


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
