"""Decide what to remove from each node. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.firewall.nftables import FILES, TABLE
from swarmbook.components.host.disk_probe import Disk
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.health import EngineBefore
from swarmbook.phases.destroy.probe import HELD, RECORD, Installation


def refuse_mounted(host: str, remains: Installation) -> None:
    """Refuse to empty an engine's folders while something is mounted below them: it would be emptied with them."""
    if remains.mounts and _before(remains).ours:
        raise WorldError(
            f"another file system is mounted under Docker's data directories on {host}; nothing was removed",
            where=host,
            wanted=f"only Docker's own mounts under {', '.join(HELD)}",
            seen=", ".join(remains.mounts),
            next=f"swarmbook ssh {host} umount {remains.mounts[0]}; then: swarmbook destroy PARAMS",
        )


def refuse_taken(host: str, disk: Disk) -> None:
    """Refuse to remove a disk layout while another file system is mounted in its place.

    That file system must be unmounted first.
    """
    if disk.taken:
        raise WorldError(
            f"another file system is mounted at {MOUNT_POINT} on {host}; nothing was removed",
            where=f"{host}: {MOUNT_POINT}",
            wanted="the file system that swarmbook created, or no mount",
            seen=disk.taken,
            next=f"swarmbook ssh {host} umount {MOUNT_POINT}; or, to keep the disk layout, set undo_storage: false",
            code=Code.MOUNT_POINT_TAKEN,
        )


def refuse_blind(host: str, remains: Installation) -> None:
    """Refuse to go on where an engine that holds other things does not run: nothing says what in it is the book's."""
    # What comes before the engine is set back has taken the book's things out of it; the record alone is left then.
    if remains.up or set(remains.files) <= {RECORD} or _before(remains).ours:
        return
    raise WorldError(
        f"Docker is not running on {host}, so the objects that swarmbook created cannot be listed; nothing was removed",
        where=host,
        wanted="a running Docker Engine, because it also contains objects that must be kept",
        seen="docker.service is not active",
        next=f"swarmbook ssh {host} systemctl start docker; to read its log: swarmbook ssh {host} journalctl -u docker -n 50",
    )


def _before(remains: Installation) -> EngineBefore:
    """Return what the engine is set back to: what it was, or what keeps that which has come into it since.

    Without a record it is taken for one that held other things.
    """
    before = remains.before or EngineBefore.RUNNING
    if before.ours and remains.theirs:
        return EngineBefore.RUNNING if remains.running else EngineBefore.HELD
    return before


def engine_stays(remains: Installation) -> str:
    """Say why a node's engine stays installed; empty where it need not."""
    if not set(remains.files) - {RECORD} and remains.before is None:
        return "" if not remains.theirs else "because it contains other objects"
    if _before(remains) is EngineBefore.ABSENT:
        return ""
    return "because it contains other objects" if remains.theirs else "because it was already installed"


def _short(containers: Iterable[str]) -> tuple[str, ...]:
    """Return the containers' names without the ids of tasks, which are others after every restart."""
    return tuple(sorted({container.partition(".")[0] for container in containers}))


def plan_destroy(seen: Mapping[str, Installation]) -> list[Change]:
    """Plan the changes that take it all away; their things are what the operator is asked to confirm."""
    changes = []
    services = tuple(sorted({service for remains in seen.values() for service in remains.services}))
    if services:
        changes.append(Change("cluster", Action.REMOVE_SERVICES, services))
    for host, remains in seen.items():
        if remains.swarm:
            changes.append(Change(host, Action.LEAVE_SWARM))
        if remains.containers:
            changes.append(Change(host, Action.REMOVE_CONTAINERS, _short(remains.containers)))
        if remains.volumes:
            changes.append(Change(host, Action.REMOVE_VOLUMES, remains.volumes))
        if remains.data:
            changes.append(Change(host, Action.REMOVE_DATA, (remains.data,)))
        if remains.images:
            changes.append(Change(host, Action.REMOVE_IMAGES, remains.images))
        if remains.files:
            before = _before(remains)
            changes.append(Change(host, Action.SET_BACK_ENGINE, (before.value, *(HELD if before.ours else ()))))
            changes.append(Change(host, Action.REMOVE_FILES, remains.files))
        if remains.host_rules:
            changes.append(Change(host, Action.CLOSE_PORTS, remains.host_rules))
        if remains.wall:  # not before all is gone that it stands before
            changes.append(Change(host, Action.REMOVE_WALL, (TABLE, *FILES)))
        if remains.disk:
            changes.append(Change(host, Action.UNDO_LAYOUT, (remains.disk, *remains.layers, *remains.theirs)))
        if remains.family:  # what undoes all of the above is among them
            stay = "; ".join(f"{package} stays, {why}" for package, why in remains.needed)
            changes.append(Change(host, Action.REMOVE_PACKAGES, (*remains.packages, *remains.lists), because=stay))
    return [replace(change, word=Word.DESTROY) for change in changes]
