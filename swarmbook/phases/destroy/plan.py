"""Decide what to remove from each node. This module does no I/O."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.components.firewall.nftables import FILES, TABLE
from swarmbook.components.galera.doomed_data import VOLUMES, holds_backups
from swarmbook.components.host.disk_probe import Disk
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.model.change import Action, Change, Word
from swarmbook.model.health import OriginalEngineState
from swarmbook.phases.destroy.probe import ENGINE_DATA_DIRS, STATE_FOLDER, Installation


def refuse_nested_mounts(host: str, installation: Installation) -> None:
    """Refuse to empty the engine's directories if that would also empty a file system mounted below them."""
    if installation.mounts and _state_to_restore(installation).is_absent_or_empty:
        raise WorldError(
            f"another file system is mounted under Docker's data directories on {host}; nothing was removed",
            where=host,
            wanted=f"only Docker's own mounts under {', '.join(ENGINE_DATA_DIRS)}",
            seen=", ".join(installation.mounts),
            next=f"swarmbook ssh {host} umount {installation.mounts[0]}; then: swarmbook destroy PARAMS",
        )


def refuse_foreign_mount(host: str, disk: Disk) -> None:
    """Refuse to remove a disk layout while another file system is mounted in its place."""
    if disk.foreign_mount:
        raise WorldError(
            f"another file system is mounted at {MOUNT_POINT} on {host}; nothing was removed",
            where=f"{host}: {MOUNT_POINT}",
            wanted="the file system that swarmbook created, or no mount",
            seen=disk.foreign_mount,
            next=f"swarmbook ssh {host} umount {MOUNT_POINT}; or, to keep the disk layout, set undo_storage: false",
            code=Code.MOUNT_POINT_TAKEN,
        )


def refuse_stopped_engine(host: str, installation: Installation) -> None:
    """Refuse to continue if the engine is stopped and also holds the host owner's objects.

    swarmbook's own objects cannot be listed and removed while the engine is stopped.
    """
    # If only STATE_FOLDER is left, an earlier run has already removed swarmbook's objects and restored the engine.
    if (
        installation.engine_running
        or set(installation.files) <= {STATE_FOLDER}
        or _state_to_restore(installation).is_absent_or_empty
    ):
        return
    raise WorldError(
        f"Docker is not running on {host}, so the objects that swarmbook created cannot be listed; nothing was removed",
        where=host,
        wanted="a running Docker Engine, because it also contains objects that must be kept",
        seen="docker.service is not active",
        next=f"swarmbook ssh {host} systemctl start docker; to read its log: swarmbook ssh {host} journalctl -u docker -n 50",
    )


def _state_to_restore(installation: Installation) -> OriginalEngineState:
    """Return the state to restore the engine to.

    This is its original state, unless the host's owner has since added containers, volumes or images. If the original
    state was not recorded, assume that the engine was running and held the owner's objects.
    """
    before = installation.engine_before or OriginalEngineState.RUNNING
    if before.is_absent_or_empty and installation.user_objects:
        return OriginalEngineState.RUNNING if installation.running else OriginalEngineState.HELD
    return before


def reason_to_keep_engine(installation: Installation) -> str:
    """Return the reason why a node's engine stays installed, or an empty string."""
    if not set(installation.files) - {STATE_FOLDER} and installation.engine_before is None:
        return "" if not installation.user_objects else "because it contains other objects"
    if _state_to_restore(installation) is OriginalEngineState.ABSENT:
        return ""
    return "because it contains other objects" if installation.user_objects else "because it was already installed"


def _without_task_ids(containers: Iterable[str]) -> tuple[str, ...]:
    """Return the container names without their task IDs, which change at every restart."""
    return tuple(sorted({container.partition(".")[0] for container in containers}))


def _doomed_saved_data(installation: Installation) -> list[str]:
    """Return the set-aside directories and backups that lie inside something that is removed."""
    folders = [f"{VOLUMES}/{volume}" for volume in installation.volumes]
    if installation.data:
        folders.append(installation.data)
    if installation.disk or (installation.files and _state_to_restore(installation).is_absent_or_empty):
        folders.append(MOUNT_POINT)
    return [path for path in installation.saved_data if any(path.startswith(f"{folder}/") for folder in folders)]


def plan_destroy(installations: Mapping[str, Installation]) -> list[Change]:
    """Plan the removal of everything that swarmbook installed. The operator confirms the items of these changes."""
    changes = []
    services = tuple(sorted({service for installation in installations.values() for service in installation.services}))
    if services:
        changes.append(Change("cluster", Action.REMOVE_SERVICES, names=services))
    for host, installation in installations.items():
        if installation.swarm:
            changes.append(Change(host, Action.LEAVE_SWARM))
        if installation.containers:
            changes.append(Change(host, Action.REMOVE_CONTAINERS, names=_without_task_ids(installation.containers)))
        for path in _doomed_saved_data(installation):
            if holds_backups(path):
                changes.append(Change(host, Action.REMOVE_BACKUPS, path=path))
            else:
                changes.append(Change(host, Action.REMOVE_SET_ASIDE, path=path))
        if installation.volumes:
            changes.append(Change(host, Action.REMOVE_VOLUMES, names=installation.volumes))
        if installation.data:
            changes.append(Change(host, Action.REMOVE_DATA, path=installation.data))
        if installation.images:
            changes.append(Change(host, Action.REMOVE_IMAGES, names=installation.images))
        if installation.files:
            before = _state_to_restore(installation)
            emptied = ENGINE_DATA_DIRS if before.is_absent_or_empty else ()
            changes.append(Change(host, Action.SET_BACK_ENGINE, state=before.value, paths=emptied))
            changes.append(Change(host, Action.REMOVE_FILES, paths=installation.files))
        if installation.host_rules:
            changes.append(Change(host, Action.CLOSE_PORTS, rules=installation.host_rules))
        if installation.firewall:  # Remove the firewall only after the services that it protects.
            changes.append(Change(host, Action.REMOVE_WALL, table=TABLE, paths=FILES))
        if installation.disk:
            contents = (*installation.disk_contents, *installation.user_objects)
            changes.append(Change(host, Action.UNDO_LAYOUT, device=installation.disk, layers=contents))
        if installation.family:  # Remove the packages last, because the changes above need them.
            stay = "; ".join(f"{package} stays, {why}" for package, why in installation.retained_packages)
            names = (*installation.packages, *installation.repository_files)
            changes.append(Change(host, Action.REMOVE_PACKAGES, names=names, because=stay))
    return [replace(change, word=Word.DESTROY) for change in changes]
