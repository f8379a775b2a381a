"""Probe a node's disks."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from swarmbook.base.text import format_size
from swarmbook.components.host import layouts
from swarmbook.components.host.engine_data import MOUNT_POINT
from swarmbook.components.host.layouts import MOUNT_DROP_IN_FILE
from swarmbook.model.command import Excerpt
from swarmbook.model.node import NO_DISK
from swarmbook.render.changes import describe_layers
from swarmbook.ssh.commands import lines, sh
from swarmbook.ssh.probe import Facts, Probe, line, number, word
from swarmbook.ssh.probe import device as device_path

#: The minimum size in bytes of an automatically selected second disk. The images alone need more than this.
MIN_DISK_BYTES = 4 * 2**30
_DISK_TYPES = ("disk", "loop", "mpath")
_SYSTEM_MOUNTS = ("/", "/boot", "/boot/efi", "/usr", "/var", "[SWAP]")


@dataclass(frozen=True)
class Disk:
    """The observed state of a node's second disk.

    Args:
        device: The configured path, or the by-id path of the detected disk; empty if no disk was detected.
        size: The size in bytes; 0 if the disk does not exist.
        content: The layers, from the disk upwards (see :mod:`swarmbook.components.host.layouts`). Foreign content is
            summarized in one final entry.
        unfinished: Whether the top layer is inactive, or was left incomplete by an interrupted run.
        kernel: The kernel's features among ``dm``, ``thin``, ``btrfs`` and ``xfs``; None if the node was not probed.
        ignores_partitions: Whether the kernel ignores the disk's partitions (a loop device without partition scanning).
        uuid: The UUID of the file system in the top layer.
        mounts: The mount points of the disk and its parts.
        options: The options with which its file system is mounted at Docker's mount point.
        fstab: The options in the fstab entry for this UUID; empty if there is no entry.
        foreign_fstab_entry: A foreign fstab entry for the mount point; empty if there is none.
        has_mount_dependency: Whether the systemd drop-in is installed that makes the engine wait for the mount.
        foreign_mount: The type and source of a foreign file system at the mount point; empty if there is none.
        mount_point_has_files: Whether the mount point contains files while nothing is mounted on it.
        system: Whether this is the system disk.
        shared: A volume group on this disk that also spans other disks.
        candidates: Descriptions of the disks that were considered when none was configured.
        current_filesystem: The type and source of the file system that currently holds the mount point.
        absent: The node's error message if the configured disk does not exist.
        dispensable: Whether the node can do without a second disk. This applies only if none was configured, and the
            host has no empty disk or Docker already has a data directory.
    """

    device: str = ""
    size: int = 0
    content: tuple[str, ...] = ()
    unfinished: bool = False
    kernel: tuple[str, ...] | None = None
    ignores_partitions: bool = False
    uuid: str = ""
    mounts: tuple[str, ...] = ()
    options: str = ""
    fstab: str = ""
    foreign_fstab_entry: str = ""
    has_mount_dependency: bool = False
    foreign_mount: str = ""
    mount_point_has_files: bool = False
    system: bool = False
    shared: str = ""
    candidates: tuple[str, ...] = ()
    current_filesystem: str = ""
    absent: str = ""
    dispensable: bool = False


# Prints the kernel's storage features. Device mapper counts as usable only outside containers, because its names are
# kernel-wide (two containers could not both have a volume group `docker`) and its device nodes need udev. If the kernel
# has no modules directory, any feature may be built in or provided by the host. The script then looks for device mapper
# in /proc, and assumes that the file systems work.
_KERNEL_FEATURES_SCRIPT = """modules=/lib/modules/$(uname -r)
loads() { [ -d "$modules" ] && modprobe -n -q "$1" 2>/dev/null; }
{ for fs in btrfs xfs; do { grep -qw $fs /proc/filesystems || [ ! -d "$modules" ] || loads $fs; } && echo $fs; done
if ! systemd-detect-virt -cq && { grep -qw device-mapper /proc/misc || loads dm_mod; }; then echo dm; { [ -d /sys/module/dm_thin_pool ] || loads dm_thin_pool; } && echo thin; fi; } | as kernel"""

_DISKS_SCRIPT = """PATH=$PATH:/usr/sbin:/sbin; at=@{at}
found=$(lsblk -J -b -p -o NAME,KNAME,TYPE,SIZE,RO,RM,MOUNTPOINT @!{only} 2>/dev/null)
echo "$found" | as disks
{ [ -n "$found" ] || { ls -lL @{device}; lsblk @{device}; } 2>&1 >/dev/null; } | as absent
for node in $(lsblk -nrpo NAME @!{only} 2>/dev/null | sort -u); do
  found=$(blkid -p -o export "$node" 2>/dev/null); code=$?
  head -c 512 "$node" >/dev/null 2>&1 || code=9
  echo "= $node $code"; echo "$found"
  case $found in *TYPE=xfs*) echo "BEGUN=$(od -An -tu1 -j126 -N1 "$node" | tr -d ' ')" ;; esac
done | as signatures
cat "/sys/block/$(basename "$(readlink -f @{device})")/loop/partscan" 2>/dev/null | as partscan
if command -v pvs >/dev/null; then
  pvs --noheadings --separator '|' -o pv_name,vg_name 2>/dev/null | as pvs
  lvs --noheadings --separator '|' -o vg_name,lv_name,segtype,lv_active 2>/dev/null | as lvs
fi
for id in /dev/disk/by-id/*; do [ -L "$id" ] && echo "$id $(readlink -f "$id")"; done | as ids
awk -v at=$at '$1 !~ /^#/ && $2 == at { print $1, $4 }' /etc/fstab | as fstab
findmnt -n -v -r -o UUID,OPTIONS --mountpoint $at 2>/dev/null | tail -n 1 | as mount
findmnt -n -v -r -o FSTYPE,SOURCE --target $at 2>/dev/null | tail -n 1 | as under
cat @{guard} 2>/dev/null | as guard
{ mountpoint -q $at || ls -A $at 2>/dev/null | head -n 1; } | as occupied"""


def second_disk_probe(device: str) -> Probe[Disk]:
    """Return the probe for a node's second disk and its content.

    If ``device`` is empty, the probe selects the disk with a swarmbook layout, or else the only empty disk.
    """
    only = sh('"$(readlink -f @{device})"', device=device) if device else sh("-e 1,2,7,11")
    disks = sh(_DISKS_SCRIPT, at=MOUNT_POINT, only=only, device=device or "/dev/null", guard=MOUNT_DROP_IN_FILE)
    script = lines(sh(_KERNEL_FEATURES_SCRIPT), disks)
    return Probe(script, lambda facts: read_disk(facts, device), shown={"under": _show_file_system})


def _show_file_system(found: Sequence[str]) -> list[Excerpt]:
    command = f"findmnt -n -v -r -o FSTYPE,SOURCE --target {MOUNT_POINT}"
    return [Excerpt(command, "\n".join(found))] if any(found) else []


#: The layers from the bottom up, the topmost device, and whether the top layer is incomplete.
_Content = tuple[tuple[str, ...], str, bool]


@dataclass(frozen=True)
class _ProbeOutput:
    sections: Mapping[str, list[str]]
    signatures: Mapping[str, Mapping[str, str]] = field(default_factory=dict)

    def rows(self, name: str) -> list[list[str]]:
        return [[part.strip() for part in line.split("|")] for line in self.sections.get(name, []) if line.strip()]


def read_disk(facts: Facts, device: str) -> Disk:
    """Parse the facts of :func:`second_disk_probe`. ``device`` is the configured disk, or empty."""
    sections = {name: list(section) for name, section in facts.items()}
    for needed in ("kernel", "disks", "signatures", "ids", "fstab", "mount", "under", "guard", "occupied", "partscan"):
        if needed not in sections:
            raise ValueError(f"the probe output has no {needed} section")
    output = _ProbeOutput(sections, _parse_signatures(sections["signatures"]))
    disks = json.loads("\n".join(sections["disks"]) or "{}").get("blockdevices", [])
    common = Disk(
        device=device,
        kernel=tuple(word(each) for each in sections["kernel"] if each),
        mount_point_has_files=any(sections["occupied"]),
        current_filesystem=line(" ".join(sections["under"])),
        has_mount_dependency="\n".join(sections["guard"]).strip() == layouts.MOUNT_DROP_IN.strip(),
        absent=line("; ".join(each for each in sections.get("absent", []) if each)),
    )
    if device == NO_DISK:
        return replace(common, dispensable=True)
    # udev puts the disk's model into link names. Skip links whose names are unsafe in a command.
    id_fields = [row.split() for row in sections["ids"]]
    ids = [pair for pair in id_fields if len(pair) == 2 and _is_device(pair[0])]
    parsed = {
        disk["name"]: _parse_disk(
            output, disk, replace(common, device=device or _stable_path(device_path(disk["name"]), ids))
        )
        for disk in disks
        if disk["type"] in _DISK_TYPES
    }
    if device:
        return next(iter(parsed.values()), common)
    return _choose_disk(parsed, disks, common, in_use=common.mount_point_has_files or any(sections["mount"]))


def _is_device(path: str) -> bool:
    try:
        return bool(device_path(path))
    except ValueError:
        return False


def _choose_disk(parsed: Mapping[str, Disk], raw: Sequence[Mapping[str, Any]], common: Disk, *, in_use: bool) -> Disk:
    """Choose the disk with a swarmbook layout, or else the only empty disk. Otherwise list the candidates."""
    managed = [disk for disk in parsed.values() if layouts.matching_layouts(disk.content)]
    fixed = {disk["name"] for disk in raw if not disk["ro"] and not disk["rm"] and disk["type"] != "loop"}
    empty = [
        disk
        for name, disk in parsed.items()
        if name in fixed and not disk.content and not disk.mounts and disk.size >= MIN_DISK_BYTES
    ]
    chosen = managed or empty
    # The second disk is never optional if the mount drop-in exists. The drop-in shows that the node had a data disk,
    # even if that disk is missing now.
    dispensable = not managed and not common.has_mount_dependency and (in_use or not empty)
    if len(chosen) == 1:
        return replace(chosen[0], dispensable=dispensable)
    return replace(
        common,
        dispensable=dispensable,
        candidates=tuple(
            sorted(f"{disk.device} ({format_size(disk.size)}, {_describe(disk)})" for disk in parsed.values())
        ),
    )


def _describe(disk: Disk) -> str:
    if disk.system:
        return "system disk"
    if not disk.content:
        return "empty" if disk.size >= MIN_DISK_BYTES else f"empty, below {format_size(MIN_DISK_BYTES)}"
    return describe_layers(disk.content, disk.unfinished)


def _stable_path(name: str, ids: Sequence[Sequence[str]]) -> str:
    """Return a stable path for a disk, or the kernel's name if there is none.

    A link with the model and serial number is preferred to one with an opaque ID.
    """
    links = [link for link, real in ids if real == name]
    return min(
        links,
        key=lambda link: (link.rpartition("/")[2].startswith(("wwn-", "nvme-eui.", "scsi-3", "lvm-", "dm-")), link),
        default=name,
    )


def _parse_signatures(lines: Sequence[str]) -> dict[str, dict[str, str]]:
    signatures: dict[str, dict[str, str]] = {}
    values: dict[str, str] = {}
    for each in lines:
        if each.startswith("= "):
            _, node, code = each.split()
            values = signatures[node] = {"code": code}
        elif "=" in each:
            key, _, value = each.partition("=")
            values[key] = value.replace("\\ ", " ")
    return signatures


def _flatten_devices(tree: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    return [tree, *(below for child in tree.get("children", ()) for below in _flatten_devices(child))]


def _parse_disk(output: _ProbeOutput, tree: Mapping[str, Any], common: Disk) -> Disk:
    nodes = _flatten_devices(tree)
    mounts = tuple(dict.fromkeys(line(node["mountpoint"]) for node in nodes if node["mountpoint"]))
    content, top, unfinished = _disk_content(output, tree)
    uuid = word(output.signatures.get(top, {}).get("UUID", ""))
    mounted, _, options = " ".join(output.sections["mount"]).partition(" ")
    entries = [each.split() for each in output.sections["fstab"] if len(each.split()) == 2]
    fstab = next((options for source, options in entries if uuid and source == f"UUID={uuid}"), "")
    foreign = [
        f"{source} {options}"
        for source, options in entries
        if not (uuid and source == f"UUID={uuid}") and layouts.FSTAB_MARK not in options.split(",")
    ]
    is_mounted = bool(uuid) and mounted == uuid
    names = {node["name"] for node in nodes}
    groups = {group for name, group in output.rows("pvs") if name in names and group}
    return replace(
        common,
        size=number(tree["size"]),
        content=content,
        unfinished=unfinished,
        ignores_partitions=tree["type"] == "loop" and output.sections["partscan"] != ["1"],
        uuid=uuid,
        mounts=mounts,
        options=options if is_mounted else "",
        fstab=fstab,
        foreign_fstab_entry=line(next(iter(foreign), "")),
        foreign_mount=common.current_filesystem if any(output.sections["mount"]) and not is_mounted else "",
        system=any(mount in _SYSTEM_MOUNTS for mount in mounts),
        shared=next((group for name, group in output.rows("pvs") if group in groups and name not in names), ""),
    )


def _disk_content(output: _ProbeOutput, tree: Mapping[str, Any]) -> _Content:
    values = output.signatures.get(tree["name"], {})
    parts = [child for child in tree.get("children", ()) if child["type"] == "part"]
    if "PTTYPE" not in values and not parts:
        return _device_content(output, tree)
    names = [output.signatures.get(part["name"], {}).get("PART_ENTRY_NAME", "") for part in parts]
    if values.get("PTTYPE") == "gpt" and names == [layouts.PARTITION_NAME]:
        content, top, unfinished = _device_content(output, parts[0])
        return (layouts.PARTITION_TABLE, *content), top, unfinished
    inside = [
        " ".join(filter(None, map(output.signatures.get(part["name"], {}).get, ("TYPE", "LABEL")))) for part in parts
    ]
    partitions = f"{len(parts)} partition{'s'[: len(parts) != 1]}" + (
        f": {', '.join(filter(None, inside))}" if any(inside) else ""
    )
    return (f"{values.get('PTTYPE', 'partitions')}" + (f" ({partitions})" if parts else ""),), tree["name"], False


def _device_content(output: _ProbeOutput, node: Mapping[str, Any]) -> _Content:
    """Return the content of an unpartitioned device."""
    name = node["name"]
    values = output.signatures.get(name, {})
    if values.get("code") == "9":
        return ("cannot be read",), name, False
    if values.get("code") == "8":  # blkid exits with 8 if it finds several signatures.
        return ("several signatures",), name, False
    kind = values.get("TYPE", "")
    if kind == "LVM2_member":
        return _lvm_content(output, node)
    if kind:
        label = values.get("LABEL", "")
        layer = (
            f"{kind}:{label}"
            if label == "docker"
            else f"{kind} {label} {values.get('UUID', '')}".replace("  ", " ").strip()
        )
        return (layer,), name, values.get("BEGUN", "0") != "0"
    holders = [child["type"] for child in node.get("children", ())]
    return ((f"held by {', '.join(holders)}",) if holders else ()), name, False


def _lvm_content(output: _ProbeOutput, node: Mapping[str, Any]) -> _Content:
    """Return the content of an LVM physical volume.

    The details are available only if the LVM commands are installed.
    """
    name = node["name"]
    group = next((group for pv, group in output.rows("pvs") if pv == name), "")
    if not group:
        return (layouts.PHYSICAL_VOLUME,), name, False
    volumes = [(lv, kind, active) for vg, lv, kind, active in output.rows("lvs") if vg == group]
    below = (layouts.PHYSICAL_VOLUME, f"vg:{group}")
    if not volumes:
        return below, name, False
    known_volumes = {"data": layouts.DATA_VOLUME, "thinpool": layouts.THIN_POOL}
    if group != "docker" or len(volumes) > 1 or volumes[0][0] not in known_volumes:
        return (*below, f"volumes {' '.join(lv for lv, _, _ in volumes)}"), name, False
    volume, kind, active = volumes[0]
    layer = known_volumes[volume]
    if active != "active" or (layer == layouts.THIN_POOL and kind != "thin-pool"):
        return (*below, layer), name, True
    child = next((child for child in node.get("children", ()) if child["name"].endswith("/docker-data")), None)
    if layer == layouts.THIN_POOL or child is None:
        return (*below, layer), name, False
    content, top, unfinished = _device_content(output, child)
    return (*below, layer, *content), top, unfinished
