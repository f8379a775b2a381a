"""The layouts of the second disk, and the commands that create each layer.

A layout is a stack of layers from the disk upwards. :mod:`swarmbook.components.host.disk_probe` describes a disk in the
same way, so the remaining work is the difference between the two stacks. This also resumes an interrupted run.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.ssh.commands import Script, lines, main_command, sh

#: The name of the only partition. It is written with the partition table, so the first write identifies the disk.
PARTITION_NAME = "swarmbook-docker"
PARTITION_TABLE = f"gpt:{PARTITION_NAME}"
PHYSICAL_VOLUME = "LVM2_member"
VOLUME_GROUP = "vg:docker"
DATA_VOLUME = "lv:data"
THIN_POOL = "lv:thinpool"
BTRFS = "btrfs:docker"
XFS = "xfs:docker"

#: Prevents the engine from starting if the second disk is not mounted. The engine would otherwise start without its
#: containers and fill the first disk. RequiresMountsFor waits for the mount only if systemd generated a mount unit from
#: fstab. AssertPathIsMountPoint works in either case.
MOUNT_DROP_IN_FILE = "/etc/systemd/system/docker.service.d/swarmbook-disk.conf"
MOUNT_DROP_IN = f"[Unit]\nRequiresMountsFor={MOUNT_POINT}\nAssertPathIsMountPoint={MOUNT_POINT}\n"

_THIN_POOL_PROFILE = "/etc/lvm/profile/docker-thinpool.profile"


@dataclass(frozen=True)
class Layout:
    """A disk layout.

    Args:
        name: The value of the parameter ``storage_layout``.
        layers: The layers, from the disk upwards.
        kernel_features: The required kernel features (see :attr:`swarmbook.components.host.disk_probe.Disk.kernel`).
        tools: The required packages (purposes in :class:`swarmbook.components.host.distros.Family`).
        options: The mount options; empty if the layout has no file system.
    """

    name: str
    layers: tuple[str, ...]
    kernel_features: frozenset[str]
    tools: tuple[str, ...]
    options: str

    @property
    def filesystem(self) -> str:
        """The file system type; empty if the layout has none."""
        return self.layers[-1].partition(":")[0] if self.options else ""

    @property
    def obsolete_options(self) -> tuple[str, ...]:
        """Options that earlier versions set and that slow a large database down."""
        return ("autodefrag",) if self.filesystem == "btrfs" else ()

    def has_mount_options(self, options: str) -> bool:
        """Tell whether the mount options that the kernel reports match this layout."""
        actual = set(options.split(","))
        return set(self.options.split(",")) <= actual and not actual & set(self.obsolete_options)

    def layers_for(self, bare: bool) -> tuple[str, ...]:
        """Return the layers for a disk. A ``bare`` disk gets no partition table, because the kernel would ignore it."""
        return self.layers[1:] if bare else self.layers


_LVM_LAYERS = (PARTITION_TABLE, PHYSICAL_VOLUME, VOLUME_GROUP)

#: The layouts by name. ``auto`` selects the first in :data:`AUTO_LAYOUTS` that the kernel supports.
LAYOUTS: Mapping[str, Layout] = {
    layout.name: layout
    for layout in (
        Layout(
            name="lvm-btrfs",
            layers=(*_LVM_LAYERS, DATA_VOLUME, BTRFS),
            kernel_features=frozenset({"dm", "btrfs"}),
            tools=("partitions", "lvm", "btrfs"),
            options="noatime",
        ),
        Layout(
            name="lvm-xfs",
            layers=(*_LVM_LAYERS, DATA_VOLUME, XFS),
            kernel_features=frozenset({"dm", "xfs"}),
            tools=("partitions", "lvm", "xfs"),
            options="noatime,prjquota",
        ),
        Layout(
            name="btrfs",
            layers=(PARTITION_TABLE, BTRFS),
            kernel_features=frozenset({"btrfs"}),
            tools=("partitions", "btrfs"),
            options="noatime",
        ),
        Layout(
            name="lvm-thin",
            layers=(*_LVM_LAYERS, THIN_POOL),
            kernel_features=frozenset({"dm", "thin"}),
            tools=("partitions", "lvm", "thin"),
            options="",
        ),
    )
}
AUTO_LAYOUTS = ("lvm-btrfs", "lvm-xfs", "btrfs")


def finished_layers(content: Sequence[str], unfinished: bool = False) -> tuple[str, ...]:
    """Return a disk's complete layers: all of them, or all but the top one if it is ``unfinished``."""
    return tuple(content[:-1] if unfinished else content)


def matching_layouts(content: Sequence[str]) -> list[Layout]:
    """List the layouts whose lowest layers are the given layers. An empty disk or a foreign disk matches no layout."""
    if not content:
        return []
    layers = tuple(content)
    matches = [layout for layout in LAYOUTS.values() if layout.layers[: len(layers)] == layers]
    # Also accept btrfs without a partition table. swarmbook creates that layout if the kernel ignores the disk's
    # partitions, and also did so before version 0.1.
    if layers == (BTRFS,):
        matches.append(LAYOUTS["btrfs"])
    return matches


def choose_layout(
    requested: str, kernel: Sequence[str], content: Sequence[str], unfinished: bool = False
) -> Layout | None:
    """Choose the layout for a disk, or return None if ``auto`` finds none that the kernel supports.

    Args:
        requested: The parameter ``storage_layout``; never ``existing``.
        kernel: The features of the node's kernel.
        content: The disk's layers. An existing swarmbook layout is kept even if the kernel has changed.
        unfinished: Whether the top layer is incomplete.
    """
    if requested != "auto":
        return LAYOUTS[requested]
    started = matching_layouts(content)
    supported = [layout for layout in map(LAYOUTS.__getitem__, AUTO_LAYOUTS) if layout.kernel_features <= set(kernel)]
    complete = [
        layout for layout in started if finished_layers(content, unfinished) in (layout.layers, layout.layers[1:])
    ]
    return next(iter([*complete, *(layout for layout in supported if layout in started), *started, *supported]), None)


# -- commands --------------------------------------------------------------------------------------------------------

_UDEV_SETTLE = sh("[ ! -S /run/udev/control ] || udevadm settle --timeout=30")
#: Marks swarmbook's fstab entry. mount and systemd ignore options that begin with ``x-``.
FSTAB_MARK = "x-swarmbook"
#: A sed command that deletes the marked fstab entry. Earlier versions wrote no mark; their entries are found by UUID.
_DELETE_FSTAB_ENTRY = rf"\|^[^#]*[[:space:]]{MOUNT_POINT}[[:space:]].*{FSTAB_MARK}|d"


def _resolved_device(disk: str) -> Script:
    """Return a shell expression for the device that a path resolves to."""
    return sh("$(readlink -f @{disk})", disk=disk)


def _partition(disk: str) -> Script:
    """Return a shell expression for the disk's only partition, whose name varies (sdb1, nvme0n1p1)."""
    return sh(
        """$(lsblk -nrpo NAME,TYPE @!{disk} | awk '$2 == "part" { print $1; exit }')""", disk=_resolved_device(disk)
    )


def filesystem_device(layout: Layout, disk: str, bare: bool) -> Script:
    """Return a shell expression for the device that holds the file system."""
    if DATA_VOLUME in layout.layers:
        return sh("/dev/docker/data")
    return _resolved_device(disk) if bare else _partition(disk)


# Scripts that create a file system unless a complete one exists. A btrfs signature proves that mkfs finished, because
# mkfs.btrfs writes it last. mkfs.xfs writes its signature first, so the script also reads the "in progress" flag at
# byte 126. Without -f, both programs refuse a device that has any signature. -K skips discarding blocks, which can
# exceed any timeout on a disk of several terabytes.
_MAKE_BTRFS = """device=@!{device}; [ "$(blkid -p -o value -s TYPE "$device")" = btrfs ] || mkfs.btrfs -q -K -L docker "$device\""""
_MAKE_XFS = """device=@!{device}; made() { [ "$(blkid -p -o value -s TYPE "$device")" = xfs ]; }
if made && [ "$(od -An -tu1 -j126 -N1 "$device" | tr -d " ")" = 1 ]; then mkfs.xfs -q -K -f -L docker "$device"; else made || mkfs.xfs -q -K -L docker "$device"; fi"""
# Creates the thin pool. Its LVM profile extends the pool automatically while the volume group has space, as Docker's
# manual recommends.
_MAKE_POOL = """mkdir -p @{folder}
printf 'activation {\\n  thin_pool_autoextend_threshold=80\\n  thin_pool_autoextend_percent=20\\n}\\n' > @{profile} && sync @{profile}
case $(lvs --noheadings -o segtype docker/thinpool 2>/dev/null | tr -d ' ') in
  thin-pool) lvchange -q -ay docker/thinpool ;;
  ?*) lvremove -q -y docker/thinpool ;;
esac
lvs docker/thinpool >/dev/null 2>&1 || lvcreate -q -y --type thin-pool -l 95%FREE -c 512K -Z n -n thinpool docker
lvchange -q -y --metadataprofile docker-thinpool docker/thinpool"""


def create_layer_commands(layout: Layout, disk: str, layers: Sequence[str], bare: bool) -> list[Script]:
    """List one idempotent command for each of the missing ``layers``, from the bottom up."""
    device = filesystem_device(layout, disk, bare)
    kind = "lvm" if PHYSICAL_VOLUME in layout.layers else "linux"
    partition = sh(
        "echo @{table} | sfdisk -q --label gpt --wipe always --wipe-partitions always @!{disk}",
        table=f"type={kind}, name={PARTITION_NAME}",
        disk=_resolved_device(disk),
    )
    commands = {
        PARTITION_TABLE: sh("@!{partition} && @!{settle}", partition=main_command(partition), settle=_UDEV_SETTLE),
        PHYSICAL_VOLUME: sh("pvcreate -q -y @!{partition}", partition=_partition(disk)),
        VOLUME_GROUP: sh("vgcreate -q -y docker @!{partition}", partition=_partition(disk)),
        DATA_VOLUME: sh(
            "if lvs docker/data >/dev/null 2>&1; then lvchange -q -ay docker/data; "
            "else lvcreate -q -y -W y -l 100%FREE -n data docker; fi && @!{settle}",
            settle=_UDEV_SETTLE,
        ),
        THIN_POOL: sh(_MAKE_POOL, folder=_THIN_POOL_PROFILE.rpartition("/")[0], profile=_THIN_POOL_PROFILE),
        BTRFS: main_command(sh(_MAKE_BTRFS, device=device), is_emphasized=True),
        XFS: main_command(sh(_MAKE_XFS, device=device), is_emphasized=True),
    }
    return [commands[layer] for layer in layers]


def fstab_options(layout: Layout) -> str:
    """Return the options of swarmbook's fstab entry.

    With ``nofail``, a machine whose second disk is missing still boots, so that an operator can log in. The engine does
    not start.
    """
    return f"{layout.options},nofail,{FSTAB_MARK}"


def mount_commands(layout: Layout, disk: str, bare: bool, how: str) -> list[Script]:
    """List the commands that add the fstab entry, make the engine depend on the mount, and mount the file system.

    Args:
        bare: Whether the file system occupies the whole disk.
        how: ``mount``, ``remount`` if it is mounted with other options, or empty to do neither.
    """
    script = [
        sh(
            """set -e
uuid=$(blkid -p -o value -s UUID @!{device}) && [ -n "$uuid" ]
sed -i -e @{marked} -e "\\|^UUID=$uuid[[:space:]]*"@{at}"[[:space:]]|d" /etc/fstab
echo "UUID=$uuid "@{entry} >> /etc/fstab
mkdir -p @{at} @{folder}
printf %s @{guard} > @{file}
sync /etc/fstab @{file} /etc @{folder}
systemctl daemon-reload""",
            device=filesystem_device(layout, disk, bare),
            marked=_DELETE_FSTAB_ENTRY,
            entry=f"{MOUNT_POINT} {layout.filesystem} {fstab_options(layout)} 0 0",
            at=MOUNT_POINT,
            folder=MOUNT_DROP_IN_FILE.rpartition("/")[0],
            guard=MOUNT_DROP_IN,
            file=MOUNT_DROP_IN_FILE,
        )
    ]
    if how == "mount":
        script.append(sh("mount @{at}", at=MOUNT_POINT))
    elif how == "remount":
        # A remount cannot enable quotas, so unmount and mount again if the engine is stopped. If the engine is running,
        # only remount.
        script.append(
            sh(
                "systemctl is-active -q docker.service && mount -o @{options} @{at} || { umount @{at} && mount @{at}; }",
                options=",".join(["remount", layout.options, *(f"no{option}" for option in layout.obsolete_options)]),
                at=MOUNT_POINT,
            )
        )
    return [lines(*script)]


#: Wipe the signatures from the top down and the partition table last, so that a partly wiped disk is still recognized.
#: The kernel cannot drop a partition while udev is examining it, hence the retries.
_WIPE_SIGNATURES = sh(
    """parts() { lsblk -nrpo NAME,TYPE "$disk" | awk '$2 == "part" { print $1 }'; }
for part in $(parts); do wipefs -a -q -f "$part"; done
@!{settle}
wipefs -a -q -f "$disk"
for try in 1 2 3 4 5; do [ -n "$(parts)" ] || break; @!{settle}; blockdev --rereadpt "$disk" 2>/dev/null || true; done
@!{settle}""",
    settle=_UDEV_SETTLE,
)


def undo_commands(disk: str) -> list[Script]:
    """List the idempotent commands that remove a swarmbook layout and leave the disk empty."""
    return [
        sh(
            """set -e
disk=$(readlink -f @{disk})
ours() {
  source=$(findmnt -n -v -o SOURCE --mountpoint @{at} | tail -n 1)
  # Without udev, a device has only its kernel name.
  lsblk -nrpo NAME,KNAME "$disk" | tr ' ' '\\n' | grep -qxF -e "$source" -e "$(readlink -f "$source")" || { echo "another file system is mounted at "@{at}": $source" >&2; exit 1; }
}
! mountpoint -q @{at} || ours
systemctl stop -q docker.socket docker.service 2>/dev/null || true
while mountpoint -q @{at}; do
  ours
  uuid=$(findmnt -n -v -o UUID --mountpoint @{at} | tail -n 1)
  umount -R @{at}
  sed -i "\\|^UUID=$uuid[[:space:]]*"@{at}"[[:space:]]|d" /etc/fstab
done
sed -i @{marked} /etc/fstab
rm -f @{file}; rmdir @{folder} 2>/dev/null || true
systemctl daemon-reload""",
            disk=disk,
            at=MOUNT_POINT,
            marked=_DELETE_FSTAB_ENTRY,
            file=MOUNT_DROP_IN_FILE,
            folder=MOUNT_DROP_IN_FILE.rpartition("/")[0],
        ),
        sh(
            """set -e
disk=$(readlink -f @{disk})
if command -v vgs >/dev/null && vgs docker >/dev/null 2>&1; then
  [ ! -b /dev/docker/data ] || wipefs -a -q -f /dev/docker/data
  vgremove -q -q -y docker
  rm -f @{profile}
fi
@!{empty}""",
            disk=disk,
            profile=_THIN_POOL_PROFILE,
            empty=_WIPE_SIGNATURES,
        ),
    ]


def wipe_commands(disk: str) -> list[Script]:
    """List the commands that wipe any disk, including its mounts, swap, volume groups, arrays and partitions."""
    return [
        sh(
            """set -e
disk=$(readlink -f @{disk})
# Also remove the wiped file systems from fstab by UUID, because earlier versions did not mark their entry.
for node in $(lsblk -nrpo NAME "$disk"); do
  uuid=$(blkid -p -o value -s UUID "$node" 2>/dev/null) || continue
  sed -i "\\|^UUID=$uuid[[:space:]]*"@{at}"[[:space:]]|d" /etc/fstab
done
lsblk -nro MOUNTPOINT "$disk" | grep '^/' | sort -ru | while read -r at; do umount -R "$(printf %b "$at")"; done
lsblk -nrpo NAME,MOUNTPOINT "$disk" | awk '$2 == "[SWAP]" { print $1 }' | xargs -r swapoff
if command -v pvs >/dev/null; then
  for pv in $(lsblk -nrpo NAME "$disk"); do pvs --noheadings -o vg_name "$pv" 2>/dev/null || true; done | sort -u | xargs -r -n 1 vgremove -q -q -y -f
fi
lsblk -nrpo NAME,TYPE "$disk" | tac | while read -r name type; do
  case $type in raid*) mdadm --stop "$name" ;; crypt|dm) dmsetup remove "$name" ;; esac
done
@!{empty}""",
            disk=disk,
            at=MOUNT_POINT,
            empty=_WIPE_SIGNATURES,
        )
    ]
