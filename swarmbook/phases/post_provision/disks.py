"""Partition, format and mount the second disk."""

import contextlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import ForeignData, WaitTimeout, WorldError
from swarmbook.base.text import format_size
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.host import layouts
from swarmbook.components.host.disk_probe import Disk, second_disk_probe
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.components.host.layouts import LAYOUTS, PHYSICAL_VOLUME, Layout
from swarmbook.model.change import Action, Change, Word, by_host, refuse_unknown
from swarmbook.model.checks import Check, equal
from swarmbook.model.node import NO_DISK
from swarmbook.params import Params
from swarmbook.render.changes import describe_layers
from swarmbook.ssh.commands import Script
from swarmbook.ssh.hosts import Host

_DISK_APPEAR_TIMEOUT_S = 10


@dataclass(frozen=True)
class DesiredDisk:
    """The desired state of one node's disk.

    Args:
        whole_disk: Whether the file system uses the whole disk, without a partition.
        layers: The missing layers, from the bottom up.
    """

    layout: Layout
    whole_disk: bool
    layers: tuple[str, ...]
    wipe: bool = False


@dataclass(frozen=True)
class DesiredDisks:
    """The desired state of all disks. There are no targets with ``storage_layout: existing``."""

    params: Params
    targets: Mapping[str, DesiredDisk] = field(default_factory=dict)


def configured_devices(book: Book) -> dict[str, str]:
    """Return each node's device from the parameters or the provider. An empty string means auto-detection."""
    chosen = book.params.docker_disk
    return {node.name: node.disk if chosen == "auto" else chosen for node in book.nodes}


class LayOutDisks(Step[Mapping[str, Disk], DesiredDisks]):
    """Lay out the second disk and mount it at ``/var/lib/docker``.

    Raises:
        WorldError: A disk is missing or cannot be identified, or the node does not support the layout.
        ForeignData: A disk holds foreign data and its node is not in ``wipe_disks``, or the mount point is not
            empty. No node was changed.
        ConfirmationMissing: A disk is to be wiped, and the parameter ``confirm`` is not ``DESTROY``.
    """

    name = "second disk"

    def observe(self, book: Book) -> Mapping[str, Disk]:
        named = configured_devices(book)
        if book.params.storage_layout == "existing":  # the disks are left alone, so skip the detection

            def probe_filesystem_only(host: Host) -> Disk:
                return replace(host.ask(second_disk_probe(named[host.name] or NO_DISK)), device="")

            return book.fleet.each(probe_filesystem_only)
        return book.fleet.each(lambda host: _probe_disk(host, named[host.name]))

    def want(self, book: Book, seen: Mapping[str, Disk]) -> DesiredDisks:
        return desired_disks(book.params, seen)

    def plan(self, wanted: DesiredDisks, seen: Mapping[str, Disk]) -> list[Change]:
        changes: list[Change] = []
        for name, target in wanted.targets.items():
            changes += _plan_disk(wanted.params, name, target, seen[name])
        return changes

    def apply(self, book: Book, wanted: DesiredDisks, seen: Mapping[str, Disk], changes: list[Change]) -> None:
        refuse_unknown(changes, DISK_COMMANDS)
        hosts = by_host(changes)

        def apply_to_host(host: Host) -> None:
            for change in hosts[host.name]:
                for command in DISK_COMMANDS[change.action](wanted.targets[host.name], change):
                    host.run(command, timeout_s=book.params.wait_timeout)

        book.fleet.each(apply_to_host, hosts)

    def verify(self, wanted: DesiredDisks, seen: Mapping[str, Disk]) -> list[Check]:
        rows: list[Check] = []
        for name, disk in seen.items():
            if disk.device == NO_DISK:
                actual = "a plain volume, because the kernel provides no loop devices or no btrfs"
                rows.append(
                    Check(name, "Docker's data", wanted="any disk", seen=actual, ok=True, code=Code.FALLBACK_USED)
                )
                continue
            if name not in wanted.targets:
                rows.append(
                    Check(
                        name,
                        f"storage for {MOUNT_POINT}",
                        wanted="not managed",
                        seen=disk.current_filesystem,
                        ok=True,
                    )
                )
                continue
            layout = wanted.targets[name].layout
            whole_disk = disk.content == layout.layers[1:]
            rows.append(
                equal(
                    name,
                    f"{layout.name} on {disk.device} ({format_size(disk.size)})",
                    describe_layers(layout.layers_for(whole_disk)),
                    describe_layers(disk.content, disk.unfinished),
                )
            )
            if layout.options:
                rows += _mount_checks(name, layout, disk)
        return rows

    def assume(self, ahead: Forecast, params: Params, seen: Mapping[str, Disk] | None) -> Mapping[str, Disk]:
        device = "the second disk" if params.docker_disk == "auto" else params.docker_disk
        return {name: (seen or {}).get(name) or Disk(device, size=1) for name in params.nodes}


prepare_disks = LayOutDisks()


def desired_disks(params: Params, disks: Mapping[str, Disk]) -> DesiredDisks:
    """Return the desired state of the disks.

    Raises:
        WorldError: A disk is missing or cannot be identified, or the kernel or engine does not support the layout.
        ForeignData: A disk holds foreign data, and its node is not in ``wipe_disks``.
    """
    managed = {name: disk for name, disk in disks.items() if not keeps_existing_filesystem(params, name, disk)}
    return DesiredDisks(params, {name: _desired_disk(params, name, disk) for name, disk in managed.items()})


def keeps_existing_filesystem(params: Params, name: str, disk: Disk) -> bool:
    """Tell whether Docker's data stays on the file system that the node already has."""
    if params.storage_layout == "auto":
        return disk.dispensable and name not in params.wipe_disks
    return params.storage_layout == "existing"


def _desired_disk(params: Params, name: str, disk: Disk) -> DesiredDisk:
    _require_second_disk(name, disk)
    layout = _choose_layout(params, name, disk)
    whole_disk = disk.ignores_partitions
    content = disk.content
    unfinished = disk.unfinished
    wipe = bool(content) and layout not in layouts.matching_layouts(content)
    if wipe:
        _require_wipe_allowed(params, name, disk)
        content = ()
        unfinished = False
    elif content and content[0] != layouts.PARTITION_TABLE:
        # Keep the existing layout without a partition table. It was created when the kernel did not support partitions.
        whole_disk = True
    missing = layout.layers_for(whole_disk)[len(layouts.finished_layers(content, unfinished)) :]
    if missing:
        _require_layout_support(params, name, disk, layout, whole_disk)
    return DesiredDisk(layout, whole_disk, missing, wipe)


def _plan_disk(params: Params, name: str, target: DesiredDisk, disk: Disk) -> list[Change]:
    layout = target.layout
    device = disk.device
    changes = []
    if target.wipe:
        changes.append(Change(name, Action.WIPE_DISK, device=device, layers=disk.content, word=Word.DESTROY))
    if target.layers:
        begun = bool(disk.content) and not target.wipe
        because = "finished" if begun else ""
        if disk.kernel is None and params.storage_layout == "auto":
            # Name only the device, because the layout depends on the kernel, which has not been probed yet.
            changes.append(Change(name, Action.LAY_OUT, device=device, because=because))
        else:
            changes.append(
                Change(name, Action.LAY_OUT, device=device, layout=layout.name, layers=target.layers, because=because)
            )
    if not layout.options:
        return changes
    if disk.foreign_fstab_entry:
        raise ForeignData(
            f"/etc/fstab on {name} already has an entry for {MOUNT_POINT} that swarmbook did not create",
            where=f"{name}: /etc/fstab",
            wanted=f"no entry for {MOUNT_POINT}, or the entry that swarmbook creates",
            seen=disk.foreign_fstab_entry,
            next=f"if that disk is not needed, log in and remove the entry: swarmbook ssh {name}; to keep it, set storage_layout: existing",
            code=Code.MOUNT_POINT_TAKEN,
        )
    if target.layers or not disk.options:
        if disk.foreign_mount:
            raise ForeignData(
                f"another file system is mounted at {MOUNT_POINT} on {name}; mounting over it would hide its contents",
                where=f"{name}: {MOUNT_POINT}",
                wanted="no mount, or the file system that swarmbook created",
                seen=disk.foreign_mount,
                next=f"if it is not needed: swarmbook ssh {name} umount {MOUNT_POINT}; to keep it, set storage_layout: existing",
                code=Code.MOUNT_POINT_TAKEN,
            )
        if disk.mount_point_has_files:
            raise ForeignData(
                f"{MOUNT_POINT} on {name} already contains files on the system disk; mounting over it would hide them",
                where=f"{name}: {MOUNT_POINT}",
                wanted="an empty directory",
                next=f"Docker has already run on this host; log in, then remove or move its data: swarmbook ssh {name}",
            )
        changes.append(Change(name, Action.MOUNT, device=device, path=MOUNT_POINT))
    elif not layout.has_mount_options(disk.options):
        changes.append(Change(name, Action.REMOUNT, device=device, options=layout.options))
    elif disk.fstab != layouts.fstab_options(layout):
        changes.append(Change(name, Action.FSTAB, device=device, options=layouts.fstab_options(layout)))
    elif not disk.has_mount_dependency:
        changes.append(Change(name, Action.GUARD, device=device))
    return changes


# -- commands for each change; they use the device that the approved change names ---


def _wipe(target: DesiredDisk, change: Change) -> list[Script]:
    return layouts.wipe_commands(change.device)


def _create_layout(target: DesiredDisk, change: Change) -> list[Script]:
    device = change.device
    # The plan lists no layers if it was made before the kernel was probed. Use the desired state's layers then.
    layers = change.layers or target.layers
    return layouts.create_layer_commands(target.layout, device, layers, target.whole_disk)


def _mount(target: DesiredDisk, change: Change) -> list[Script]:
    return layouts.mount_commands(target.layout, change.device, target.whole_disk, "mount")


def _remount(target: DesiredDisk, change: Change) -> list[Script]:
    return layouts.mount_commands(target.layout, change.device, target.whole_disk, "remount")


def _write_fstab(target: DesiredDisk, change: Change) -> list[Script]:
    return layouts.mount_commands(target.layout, change.device, target.whole_disk, "")


DISK_COMMANDS: Mapping[Action, Callable[[DesiredDisk, Change], list[Script]]] = {
    Action.WIPE_DISK: _wipe,
    Action.LAY_OUT: _create_layout,
    Action.MOUNT: _mount,
    Action.REMOUNT: _remount,
    Action.FSTAB: _write_fstab,
    Action.GUARD: _write_fstab,
}


def _mount_checks(name: str, layout: Layout, disk: Disk) -> list[Check]:
    at = MOUNT_POINT if disk.options else ", ".join(disk.mounts) or "nowhere"
    entered = disk.fstab == layouts.fstab_options(layout)
    return [
        equal(name, "mounted at", MOUNT_POINT, at),
        Check(
            name, "mount options", wanted=layout.options, seen=disk.options, ok=layout.has_mount_options(disk.options)
        ),
        Check(
            name, "in fstab by UUID", wanted=disk.uuid, seen=disk.uuid if entered else disk.fstab or "no", ok=entered
        ),
        Check(
            name,
            "Docker requires the mount",
            wanted="yes",
            seen="yes" if disk.has_mount_dependency else "no",
            ok=disk.has_mount_dependency,
        ),
    ]


def _probe_disk(host: Host, device: str) -> Disk:
    """Look up a node's second disk.

    A named disk that is missing may still appear, because a freshly booted machine detects its disks one at a time.
    """
    attempts: list[Disk] = []

    def disk_is_present() -> tuple[bool, str]:
        attempts.append(host.ask(second_disk_probe(device)))
        return device in ("", NO_DISK) or bool(attempts[-1].size), attempts[-1].absent

    with contextlib.suppress(WaitTimeout):  # Ignore a timeout, because planning reports the missing disk.
        wait_for(
            f"{device} appears on {host.name}",
            disk_is_present,
            timeout_s=scaled(_DISK_APPEAR_TIMEOUT_S, host.timeout_s),
            where=host.name,
        )
    return attempts[-1]


def _require_second_disk(name: str, disk: Disk) -> None:
    if not disk.device:
        listed = "\n".join(disk.candidates) or "no disks"
        raise WorldError(
            f"the second disk of {name} cannot be identified; nothing was changed",
            where=name,
            wanted="exactly one empty disk besides the system disk, or a disk that swarmbook has formatted",
            seen=listed,
            next="set docker_disk in the parameters, preferably to a path under /dev/disk/by-id",
        )
    if not disk.size:
        raise WorldError(
            "the second disk was not found",
            where=name,
            wanted=f"a block device {disk.device}",
            seen=disk.absent or "no such block device",
            next=f"list the disks: swarmbook ssh {name} lsblk; then set docker_disk in the parameters",
        )
    if disk.system:
        raise WorldError(
            f"the disk selected for {name} is its system disk; nothing was changed",
            where=f"{name}: {disk.device}",
            wanted="a second disk",
            seen=f"mounted at {', '.join(disk.mounts)}",
            next=f"list the disks: swarmbook ssh {name} lsblk; then set docker_disk in the parameters",
        )


def _choose_layout(params: Params, name: str, disk: Disk) -> Layout:
    all_features = frozenset().union(*(layout.kernel_features for layout in LAYOUTS.values()))
    layout = layouts.choose_layout(
        params.storage_layout,
        tuple(all_features) if disk.kernel is None else disk.kernel,
        disk.content,
        disk.unfinished,
    )
    if layout is None:
        raise WorldError(
            f"the kernel of {name} supports none of the storage layouts",
            where=name,
            wanted="btrfs, or device-mapper and xfs",
            seen=" ".join(disk.kernel or ()) or "none of btrfs, xfs, dm",
            next=f"mount a file system at {MOUNT_POINT} yourself, and set storage_layout: existing",
        )
    return layout


def _require_layout_support(params: Params, name: str, disk: Disk, layout: Layout, whole_disk: bool) -> None:
    """Refuse a layout that the node does not support, before any node is changed."""
    kernel = layout.kernel_features if disk.kernel is None else frozenset(disk.kernel)
    if lacks := layout.kernel_features - kernel:
        descriptions = {"dm": "device-mapper", "thin": "thin pools (dm_thin_pool)", "btrfs": "btrfs", "xfs": "xfs"}
        fits = [other for other in layouts.AUTO_LAYOUTS if LAYOUTS[other].kernel_features <= kernel]
        raise WorldError(
            f"the kernel of {name} does not support the layout {layout.name}",
            where=name,
            wanted=", ".join(descriptions[feature] for feature in sorted(layout.kernel_features)),
            seen=f"no {', no '.join(descriptions[feature] for feature in sorted(lacks))}",
            next=f"storage_layout: {fits[0] if fits else 'existing'}"
            + (", or auto" if fits else f", with a file system at {MOUNT_POINT}"),
        )
    if whole_disk and PHYSICAL_VOLUME in layout.layers:
        raise WorldError(
            f"the kernel of {name} cannot read partitions on {disk.device}, and the layout {layout.name} requires a partition",
            where=f"{name}: {disk.device}",
            wanted="a disk, or a loop device with partition scanning",
            next="set storage_layout: btrfs, or attach the device with losetup --partscan",
        )


def _require_wipe_allowed(params: Params, name: str, disk: Disk) -> None:
    if disk.shared:
        raise ForeignData(
            f"the second disk of {name} belongs to a volume group that includes other disks; it was not wiped",
            where=f"{name}: {disk.device}",
            seen=f"volume group {disk.shared}",
            next=f"remove the disk from the volume group: swarmbook ssh {name} vgreduce {disk.shared} PHYSICAL_VOLUME",
        )
    if name in params.wipe_disks:
        return
    mounted = f", mounted at {', '.join(disk.mounts)}" if disk.mounts else ""
    known_layouts = [layout.name for layout in layouts.matching_layouts(disk.content)]
    if known_layouts:
        raise ForeignData(
            f"the second disk of {name} already has a swarmbook layout other than {params.storage_layout}; nothing was changed",
            where=f"{name}: {disk.device}",
            wanted=params.storage_layout,
            seen=f"{' or '.join(known_layouts)}{mounted}",
            next=(
                f"to keep the layout, set storage_layout: auto; to erase the disk, set wipe_disks: [{name}]; "
                "or, to delete the cluster and its layouts, set undo_storage: true, then: swarmbook destroy PARAMS"
            ),
        )
    raise ForeignData(
        f"the second disk of {name} contains data that swarmbook did not create; nothing was changed",
        where=f"{name}: {disk.device}",
        wanted="an empty disk",
        seen=f"{describe_layers(disk.content, disk.unfinished)}{mounted}",
        next=f"inspect the disk: swarmbook ssh {name} lsblk -f; to erase it, set wipe_disks: [{name}] in the parameters",
        code=Code.DISK_NOT_EMPTY,
    )
