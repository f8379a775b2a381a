"""List and remove what swarmbook installed."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step, look
from swarmbook.components.backup.services import backup_stack
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import watch_stack
from swarmbook.components.galera.positions import forget_positions
from swarmbook.components.host import layouts
from swarmbook.components.host.disk_probe import second_disk
from swarmbook.components.host.distros import ENGINE_OF_OURS
from swarmbook.components.host.packages import added_on, held_back, what_stays
from swarmbook.components.host.readiness import run_with_packages
from swarmbook.components.swarm import stack
from swarmbook.model.change import Action, Change, by_host, refuse_unknown
from swarmbook.model.checks import Check, Table, equal
from swarmbook.phases.destroy.commands import COMMANDS
from swarmbook.phases.destroy.plan import engine_stays, plan_destroy, refuse_blind, refuse_mounted, refuse_taken
from swarmbook.phases.destroy.probe import Installation, remains_on
from swarmbook.render.changes import sentence
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Probe, names


def _observe(book: Book) -> dict[str, Installation]:
    if not book.cluster.exists():
        return {}
    params = book.params
    data = data_folder(params) if params.mariadb_data_path else ""
    probe = remains_on(
        book.cluster.name, data, (stack.CONSUL, params.mariadb_cluster_name, watch_stack(params), backup_stack(params))
    )

    def one(host: Host) -> Installation:
        remains = host.ask(probe)
        if remains.other_cluster:
            return remains
        refuse_blind(host.name, remains)
        refuse_mounted(host.name, remains)
        return _packages(book, host, _disk(book, host, remains))

    return book.fleet.each(one)


def _disk(book: Book, host: Host, remains: Installation) -> Installation:
    """Look for a layout of ours, if it is to be undone."""
    if book.params.undo_storage:
        named = host.node.disk if book.params.docker_disk == "auto" else book.params.docker_disk
        disk = host.ask(second_disk(named))
        # The partition's name is ours. A file system on a whole disk has only a common label, so it needs more
        # evidence.
        if layouts.matching(disk.content) and (disk.content[0] == layouts.TABLE or disk.bare or disk.guard):
            refuse_taken(host.name, disk)
            return replace(remains, disk=disk.device, layers=tuple(disk.content))
    return remains


def _packages(book: Book, host: Host, remains: Installation) -> Installation:
    """Look for packages of ours that may go, if they are to."""
    if not book.params.packages_go():
        return remains
    patience = book.params.wait_timeout
    added = host.ask(added_on(remains.disk), timeout_s=patience)
    if not added.family:
        return remains
    why = engine_stays(remains)
    stays = held_back(added, ENGINE_OF_OURS, why)
    rest = [package for package in added.packages if package not in stays]
    goes: tuple[str, ...] = ()
    if rest:
        goes, needed = host.ask(what_stays(added.family, rest), timeout_s=patience)
        stays |= {package: f"needed by {other}" for package, other in needed.items()}
    return replace(
        remains,
        packages=goes,
        kept=tuple(package for package, how in added.packages.items() if how == "remove"),
        needed=tuple(sorted(stays.items())),
        lists=() if why else added.files,
        family=added.family,
    )


def _tasks(*flags: str) -> Probe[tuple[str, ...]]:
    # An engine that gives no answer has not stopped them, nor removed them.
    script = sh(
        """tasks=$(docker ps @{flags} --filter label=com.docker.swarm.service.name --format '{{.Names}}') || exit 1
echo "$tasks" | as tasks""",
        flags=flags,
    )
    return Probe(script, lambda facts: names(facts["tasks"]))


#: Containers of the swarm's services on a node: those that run, and those that are there.
_RUNNING, _THERE = _tasks(), _tasks("--all")
#: Seconds at least. More than the 180 that a member is given to stop; after its own grace, the engine kills a task.
_STOPPED_WITHIN = 200


def _none(host: Host, tasks: Probe[tuple[str, ...]], what: str, next: str) -> None:
    def look() -> tuple[bool, str]:
        left = host.ask(tasks, quiet=True)
        return not left, ", ".join(left)

    wait_for(
        f"the service containers on {host.name} {what}",
        look,
        timeout_s=scaled(_STOPPED_WITHIN, host.patience_s),
        where=host.name,
        next=next,
    )


class Destroy(Step[Mapping[str, Installation], None]):
    """Take swarm, services, data, images, certificates and the engines' state away; the machines stay.

    Raises:
        ConfirmationMissing: The parameter ``confirm`` is not ``DESTROY``.
    """

    name = "destroy"
    asks_nodes = False

    def observe(self, book: Book) -> Mapping[str, Installation]:
        return _observe(book)

    def want(self, book: Book, seen: Mapping[str, Installation]) -> None:
        return None

    def plan(self, wanted: None, seen: Mapping[str, Installation]) -> list[Change]:
        return plan_destroy(seen)

    def apply(self, book: Book, wanted: None, seen: Mapping[str, Installation], changes: list[Change]) -> None:
        hosts = by_host(changes)
        services = [service for change in hosts.pop("cluster", []) for service in change.things]
        refuse_unknown([change for mine in hosts.values() for change in mine], COMMANDS)
        if services:
            manager = next(host for host, remains in seen.items() if remains.services)
            # Asked to stop cleanly first: a member flushes its buffer pool. Leaving the swarm would kill what has not
            # ended.
            book.fleet[manager].run(sh("docker service rm @{names} >/dev/null", names=services), check=False)
            book.fleet.each(
                lambda host: _none(
                    host, _RUNNING, "have stopped", "to kill the remaining containers: swarmbook destroy PARAMS"
                ),
                [host for host, remains in seen.items() if remains.up],
            )

        def one(host: Host) -> None:
            for change in hosts[host.name]:
                for command in COMMANDS[change.action](change, seen[host.name]):
                    if change.action is Action.REMOVE_PACKAGES:
                        run_with_packages(host, command, max(120, book.params.wait_timeout))
                    else:
                        host.run(command, timeout_s=max(120, book.params.wait_timeout))
                if change.action is Action.LEAVE_SWARM:
                    _none(
                        host,
                        _THERE,
                        "have been removed",
                        f"swarmbook ssh {host.name} docker ps -a; then: swarmbook destroy PARAMS",
                    )

        forget_positions(book.cluster)
        book.fleet.each(one, list(hosts))

    def verify(self, wanted: None, seen: Mapping[str, Installation]) -> list[Check]:
        return [
            equal(
                host,
                "what is left of the book",
                "nothing",
                "; ".join(sentence(change) for change in plan_destroy({host: remains})) or "nothing",
            )
            for host, remains in seen.items()
        ]

    def forecast(self, ahead: Forecast, seen: Mapping[str, Installation], changes: list[Change]) -> None:
        ahead.absent |= set(seen)  # the engines' state goes: what comes after this finds them as 02 left them


destroy = Destroy()


@look()
def doomed(book: Book) -> Table:
    """Name all that 90 would remove; nothing is touched."""
    changes = plan_destroy(_observe(book))
    return Table(["where", "will be removed"], [[change.host, sentence(change)] for change in changes])
