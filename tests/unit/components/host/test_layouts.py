"""The disk commands of phase 02 touch only the approved device and layers."""

from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.components.host import layouts
from swarmbook.components.host.disk_probe import Disk
from swarmbook.components.host.distros import FAMILIES
from swarmbook.model.change import Action, Change, Word
from swarmbook.params import Params
from swarmbook.phases.post_provision.disks import DISK_COMMANDS, DesiredDisk, desired_disks, prepare_disks
from swarmbook.phases.post_provision.software import command_for
from tests.unit.doubles import Fleet, Host

BTRFS, XFS, THIN = (layouts.LAYOUTS[name] for name in ("btrfs", "lvm-xfs", "lvm-thin"))


def commands(target: DesiredDisk, action: Action, *things: str) -> str:
    return "\n".join(DISK_COMMANDS[action](target, Change("sw1", action, things)))


@pytest.mark.parametrize("action", [Action.WIPE_DISK, Action.LAY_OUT])
@pytest.mark.parametrize("layout", [BTRFS, XFS, THIN], ids=lambda layout: layout.name)
def test_only_the_approved_disk_is_written(action: Action, layout: layouts.Layout) -> None:
    rest = (layout.name, *layout.layers) if action is Action.LAY_OUT else ("ext4",)
    written = commands(DesiredDisk(layout, False, layout.layers), action, "/dev/disk/by-id/b", *rest)
    assert "/dev/disk/by-id/b" in written
    other = commands(DesiredDisk(layout, False, layout.layers), action, "/dev/disk/by-id/c", *rest)
    assert written.replace("/by-id/b", "/by-id/c") == other, "only the change determines the disk"


def test_only_the_approved_storage_layers_are_created_on_a_disk() -> None:
    target = DesiredDisk(XFS, False, XFS.layers)
    all_layers = commands(target, Action.LAY_OUT, "/dev/b", "lvm-xfs", *XFS.layers)
    assert all(tool in all_layers for tool in ("sfdisk", "pvcreate", "vgcreate", "lvcreate", "mkfs.xfs"))
    last_layer = commands(target, Action.LAY_OUT, "/dev/b", "lvm-xfs", layouts.XFS)
    assert "mkfs.xfs" in last_layer and not any(
        tool in last_layer for tool in ("sfdisk", "pvcreate", "vgcreate", "lvcreate")
    )


def test_a_device_path_is_quoted() -> None:
    for action in (Action.WIPE_DISK, Action.MOUNT):
        text = commands(DesiredDisk(BTRFS, True, ()), action, "/dev/x; rm -rf /", "/var/lib/docker")
        assert "'/dev/x; rm -rf /'" in text and "readlink -f /dev/x;" not in text


def test_wiping_touches_only_the_given_disk() -> None:
    (script,) = layouts.wipe_commands("/dev/b")
    lines = script.splitlines()
    assert lines[:2] == ["set -e", "disk=$(readlink -f /dev/b)"]
    for line in lines[2:]:
        for tool in ("wipefs", "swapoff", "blockdev"):
            assert tool not in line or '"$disk"' in line or '"$part"' in line, line


def test_the_mount_commands_never_format_the_disk() -> None:
    text = commands(DesiredDisk(BTRFS, False, ()), Action.MOUNT, "/dev/b", "/var/lib/docker")
    assert "mkfs" not in text and "wipefs" not in text and text.endswith("mount /var/lib/docker")
    assert "mount" not in commands(DesiredDisk(BTRFS, False, ()), Action.GUARD, "/dev/b").splitlines()[-1]
    assert "remount,noatime,noautodefrag" in commands(DesiredDisk(BTRFS, False, ()), Action.REMOUNT, "/dev/b", "x")


def test_apply_runs_only_the_planned_changes_on_the_planned_hosts() -> None:
    params = Params(nodes=["sw1", "sw2"], swarm_managers=1, wipe_disks=["sw1"], storage_layout="btrfs")
    foreign = Disk("/dev/b", 2**34, content=("ext4 photos",), kernel=("btrfs",))
    prepared = Disk(
        "/dev/b", 2**34, content=BTRFS.layers, kernel=("btrfs",), options="noatime",
        fstab="noatime,nofail,x-swarmbook", has_mount_dependency=True, uuid="u",
    )  # fmt: skip
    disks = {"sw1": foreign, "sw2": prepared}
    targets = desired_disks(params, disks)
    changes = prepare_disks.plan(targets, disks)
    assert [(c.host, c.action, c.word) for c in changes] == [
        ("sw1", Action.WIPE_DISK, Word.DESTROY),
        ("sw1", Action.LAY_OUT, None),
        ("sw1", Action.MOUNT, None),
    ]
    fleet = Fleet({name: Host(name) for name in disks})
    book: Any = SimpleNamespace(fleet=fleet, params=params)
    prepare_disks.apply(book, targets, disks, changes)
    assert fleet["sw2"].ran == []
    assert ["wipefs" in fleet["sw1"].ran[0], "sfdisk" in fleet["sw1"].ran[1], "mkfs.btrfs" in fleet["sw1"].ran[2]] == [
        True
    ] * 3
    with pytest.raises(AssertionError, match=r"remove-data$"):
        prepare_disks.apply(book, targets, disks, [Change("sw2", Action.REMOVE_DATA, ("/",))])
    assert fleet["sw2"].ran == []


@pytest.mark.parametrize("family", FAMILIES)
def test_approved_packages_are_never_parsed_as_options(family: str) -> None:
    command = command_for(FAMILIES[family], Change("sw1", Action.INSTALL, ("lvm2", "-oDPkg::Pre-Invoke::=touch x")))
    assert "\nset -- lvm2 '-oDPkg::Pre-Invoke::=touch x' \n" in command and '-- "$@"' in command
    assert "install" not in command_for(FAMILIES[family], Change("sw1", Action.UPDATE)).split()
