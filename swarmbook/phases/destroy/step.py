"""List and remove what swarmbook installed."""

from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.doomed_data import saved_data_probe
from swarmbook.components.galera.members import monitoring_stack
from swarmbook.components.galera.positions import forget_positions
from swarmbook.components.host import layouts
from swarmbook.components.host.disk_probe import second_disk_probe
from swarmbook.components.host.distros import ALL_ENGINE_PACKAGES
from swarmbook.components.host.packages import added_packages_probe, packages_to_keep, removable_packages_probe
from swarmbook.components.host.readiness import run_package_command
from swarmbook.components.standby.replaced_source import release_all_sources
from swarmbook.components.swarm import stack
from swarmbook.components.swarm.stack import forget_saved_files
from swarmbook.model.change import Action, Change, by_host, refuse_unknown
from swarmbook.model.checks import Check, Table, equal
from swarmbook.phases.destroy.commands import REMOVAL_COMMANDS
from swarmbook.phases.destroy.plan import (
    plan_destroy,
    reason_to_keep_engine,
    refuse_foreign_mount,
    refuse_nested_mounts,
    refuse_stopped_engine,
)
from swarmbook.phases.destroy.probe import Installation, installation_probe
from swarmbook.render.changes import sentence
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, names


def _observe_installations(book: Book) -> dict[str, Installation]:
    if not book.cluster.exists():
        return {}
    params = book.params
    data = data_folder(params) if params.mariadb_data_path else ""
    probe = installation_probe(
        book.cluster.name,
        data,
        (stack.CONSUL, params.mariadb_cluster_name, monitoring_stack(params), backup_stack(params)),
    )

    def observe_host(host: Host) -> Installation:
        installation = host.ask(probe)
        if installation.other_cluster:
            return installation
        refuse_stopped_engine(host.name, installation)
        refuse_nested_mounts(host.name, installation)
        installation = replace(installation, saved_data=host.ask(saved_data_probe(params.mariadb_data_path)))
        return _with_packages(book, host, _with_disk(book, host, installation))

    return book.fleet.each(observe_host)


def _with_disk(book: Book, host: Host, installation: Installation) -> Installation:
    """Add the second disk to the installation if it has a swarmbook layout that is to be removed."""
    if book.params.undo_storage:
        named = host.node.disk if book.params.docker_disk == "auto" else book.params.docker_disk
        disk = host.ask(second_disk_probe(named))
        # Recognize swarmbook's partition by its name. A file system on an unpartitioned disk has only a generic label.
        # It counts as swarmbook's only if the kernel ignores partitions, or swarmbook's mount drop-in exists.
        if layouts.matching_layouts(disk.content) and (
            disk.content[0] == layouts.PARTITION_TABLE or disk.ignores_partitions or disk.has_mount_dependency
        ):
            refuse_foreign_mount(host.name, disk)
            return replace(installation, disk=disk.device, disk_contents=tuple(disk.content))
    return installation


def _with_packages(book: Book, host: Host, installation: Installation) -> Installation:
    """Add the removable packages to the installation, if the parameters ask for their removal."""
    if not book.params.packages_go():
        return installation
    timeout_s = book.params.wait_timeout
    added = host.ask(added_packages_probe(installation.disk), timeout_s=timeout_s)
    if not added.family:
        return installation
    why = reason_to_keep_engine(installation)
    retained = packages_to_keep(added, ALL_ENGINE_PACKAGES, why)
    rest = [package for package in added.packages if package not in retained]
    removable: tuple[str, ...] = ()
    if rest:
        removable, needed = host.ask(removable_packages_probe(added.family, rest), timeout_s=timeout_s)
        retained |= {package: f"needed by {other}" for package, other in needed.items()}
    return replace(
        installation,
        packages=removable,
        keep_config_of=tuple(package for package, how in added.packages.items() if how == "remove"),
        retained_packages=tuple(sorted(retained.items())),
        repository_files=() if why else added.files,
        family=added.family,
    )


def _task_containers_probe(*flags: str) -> Probe[tuple[str, ...]]:
    # Fail if the engine does not respond, because the tasks may still exist.
    script = sh(
        """tasks=$(docker ps @{flags} --filter label=com.docker.swarm.service.name --format '{{.Names}}') || exit 1
echo "$tasks" | as tasks""",
        flags=flags,
    )
    return Probe(script, lambda facts: names(facts["tasks"]))


#: Probes for the swarm's task containers on a node. _RUNNING_TASKS lists the running containers, and _ALL_TASKS also
#: lists the stopped containers.
_RUNNING_TASKS = _task_containers_probe()
_ALL_TASKS = _task_containers_probe("--all")
#: Minimum seconds to wait for the tasks to stop. The engine kills a member after a grace period of 180 s.
_STOP_TIMEOUT_S = 200


def _wait_for_no_tasks(host: Host, tasks: Probe[tuple[str, ...]], what: str, next: str) -> None:
    def no_tasks_left() -> tuple[bool, str]:
        left = host.ask(tasks, quiet=True)
        return not left, ", ".join(left)

    wait_for(
        f"the service containers on {host.name} {what}",
        no_tasks_left,
        timeout_s=scaled(_STOP_TIMEOUT_S, host.timeout_s),
        where=host.name,
        next=next,
    )


class DestroyCluster(Step[Mapping[str, Installation], None]):
    """Remove the swarm, services, data, images, certificates and engine state, but keep the machines.

    Raises:
        ConfirmationMissing: The parameter ``confirm`` is not ``DESTROY``.
    """

    name = "destroy"
    asks_nodes = False

    def observe(self, book: Book) -> Mapping[str, Installation]:
        return _observe_installations(book)

    def want(self, book: Book, seen: Mapping[str, Installation]) -> None:
        return None

    def plan(self, wanted: None, seen: Mapping[str, Installation]) -> list[Change]:
        return plan_destroy(seen)

    def apply(self, book: Book, wanted: None, seen: Mapping[str, Installation], changes: list[Change]) -> None:
        hosts = by_host(changes)
        services = [service for change in hosts.pop("cluster", []) for service in change.names]
        refuse_unknown([change for host_changes in hosts.values() for change in host_changes], REMOVAL_COMMANDS)
        if services:
            manager = next(host for host, installation in seen.items() if installation.services)
            # Stop the services cleanly first, so that each member flushes its buffer pool. Leaving the swarm would kill
            # them.
            book.fleet[manager].run(sh("docker service rm @{names} >/dev/null", names=services), check=False)
            book.fleet.each(
                lambda host: _wait_for_no_tasks(
                    host, _RUNNING_TASKS, "have stopped", "to kill the remaining containers: swarmbook destroy PARAMS"
                ),
                [host for host, installation in seen.items() if installation.engine_running],
            )

        def apply_to_host(host: Host) -> None:
            for change in hosts[host.name]:
                for command in REMOVAL_COMMANDS[change.action](change, seen[host.name]):
                    if change.action is Action.REMOVE_PACKAGES:
                        run_package_command(host, command, max(120, book.params.wait_timeout))
                    else:
                        host.run(command, timeout_s=max(120, book.params.wait_timeout))
                if change.action is Action.LEAVE_SWARM:
                    _wait_for_no_tasks(
                        host,
                        _ALL_TASKS,
                        "have been removed",
                        f"swarmbook ssh {host.name} docker ps -a; then: swarmbook destroy PARAMS",
                    )

        forget_positions(book.cluster)
        book.fleet.each(apply_to_host, list(hosts))
        release_all_sources(book.cluster)
        forget_saved_files(book.cluster)

    def verify(self, wanted: None, seen: Mapping[str, Installation]) -> list[Check]:
        checks = []
        for host, installation in seen.items():
            remaining = "; ".join(sentence(change) for change in plan_destroy({host: installation}))
            checks.append(equal(host, "remaining swarmbook components", "nothing", remaining or "nothing"))
        return checks

    def forecast(self, ahead: Forecast, seen: Mapping[str, Installation], changes: list[Change]) -> None:
        # Later steps must plan for engines without swarmbook objects, as they are after notebook 02.
        ahead.absent |= set(seen)


destroy = DestroyCluster()


@look()
def doomed(book: Book) -> Table:
    """List everything that notebook 90 would remove, without changing anything."""
    changes = plan_destroy(_observe_installations(book))
    return Table(["where", "will be removed"], [[change.host, sentence(change)] for change in changes])
