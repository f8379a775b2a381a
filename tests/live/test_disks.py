"""The layouts of the second disk, on a kernel with device-mapper.

The tests share one machine, because each boot takes several seconds. Each layout is created, survives a reboot or a
power cut, and is removed by notebook 90. The second disk has 3 TiB, which requires GPT.
"""

import hashlib
import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, ForeignData, WorldError
from swarmbook.book.result import StepResult
from swarmbook.components.host.esp import HAS_ESP
from swarmbook.model.change import Action, Change
from swarmbook.phases import destroy
from swarmbook.phases.post_provision import disks as storage
from swarmbook.phases.post_provision import software
from swarmbook.render.changes import sentence
from swarmbook.ssh.upload import receive_command
from swarmbook.testing.errors import raises

from . import uml

B, C = "/dev/ubdb", "/dev/ubdc"


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[uml.Machine]:
    if reason := uml.skip_reason():
        pytest.skip(f"User-Mode Linux is unavailable: {reason}")
    folder = tmp_path_factory.mktemp("uml")
    uml.make_root(folder / "root.img")
    machine = uml.Machine(folder / "sw1", folder / "root.img", [3 * 2**40, 8 * 2**30])
    machine.boot()
    yield machine
    machine.pull_the_plug()


def lay_out(machine: uml.Machine, home: Path, layout: str = "auto", disk: str = B, **more: object) -> StepResult:
    more |= {"storage_driver": "devicemapper"} if layout == "lvm-thin" else {}
    return storage.prepare_disks(
        uml.open_book("02", machine, home, {"storage_layout": layout, "docker_disk": disk, **more})
    )


def changes_of(result: StepResult) -> list[str]:
    return [sentence(change) for change in result.changes]


def remove_layout(machine: uml.Machine, home: Path) -> list[Change]:
    book = uml.open_book("90", machine, home, {"undo_storage": True, "docker_disk": B, "confirm": "DESTROY"})
    return [change for change in destroy.destroy(book).changes if change.action is Action.UNDO_LAYOUT]


def mounted(machine: uml.Machine) -> tuple[str, str, set[str]]:
    kind, source, options = machine.sh("findmnt -n -v -o FSTYPE,SOURCE,OPTIONS --mountpoint /var/lib/docker").split()
    return kind, source, set(options.split(","))


def disk_digest(machine: uml.Machine, number: int) -> str:
    """Return a digest of a disk's non-zero blocks. Holes are ignored, because the host's file system changes them."""
    machine.sh("sync")
    digest, block = hashlib.sha256(), 4096
    with machine.images[number].open("rb") as file:
        at = 0
        while True:
            try:
                at = os.lseek(file.fileno(), at, os.SEEK_DATA) // block * block
            except OSError:
                return digest.hexdigest()
            end = os.lseek(file.fileno(), at, os.SEEK_HOLE)
            while at < end:
                if any(data := os.pread(file.fileno(), block, at)):
                    digest.update(f"{at} ".encode() + data)
                at += block


@pytest.mark.long
def test_the_esp_probe_detects_a_kernel_that_can_encrypt_an_overlay(machine: uml.Machine) -> None:
    """The probe loads the modules. The lab's kernel lacks them, so notebook 06 creates an unencrypted network there."""
    assert machine.sh(f"lsmod | grep -c ^esp4 || true; {HAS_ESP} && echo yes; lsmod | grep -c ^esp4").split() == [
        "0",
        "yes",
        "1",
    ]
    assert machine.sh("ip xfrm state") == "", "the probe must run in its own network namespace"


@pytest.mark.long
def test_the_probe_finds_the_packages_and_kernel_features(machine: uml.Machine, tmp_path: Path) -> None:
    machine.sh("dpkg-query -W ca-certificates >/dev/null 2>&1 || true")
    actual = software.install_packages.observe(uml.open_book("02", machine, tmp_path, {"docker_disk": B}))["sw1"]
    assert actual.release["ID"] == "debian"
    assert {"fdisk", "lvm2", "btrfs-progs", "xfsprogs"} <= set(actual.installed)
    assert set(actual.disk.kernel or ()) == {"btrfs", "xfs", "dm", "thin"}


@pytest.mark.long
def test_automatic_disk_selection_picks_the_only_empty_disk(machine: uml.Machine, tmp_path: Path) -> None:
    with pytest.raises(WorldError) as caught:
        lay_out(machine, tmp_path, disk="auto")
    assert all(
        words in str(caught.value)
        for words in (f"{B} (3.0 TiB, empty)", f"{C} (8 GiB, empty)", "/dev/ubda", "system disk", "docker_disk")
    )
    with raises(Code.UNEXPECTED, "sw1: /dev/ubda", "docker_disk"):
        lay_out(machine, tmp_path, disk="/dev/ubda", wipe_disks=["sw1"], confirm="DESTROY")
    machine.sh(f"mkfs.ext4 -q -L photos {C}")
    book = uml.open_book("02", machine, tmp_path, {})
    assert {name: disk.device for name, disk in storage.prepare_disks.observe(book).items()} == {"sw1": B}, (
        "the only empty disk must be selected"
    )


LAYOUTS = [
    ("lvm-btrfs", "btrfs", {"noatime"}),
    ("lvm-xfs", "xfs", {"noatime", "prjquota"}),
    ("btrfs", "btrfs", {"noatime"}),
]


@pytest.mark.long
@pytest.mark.parametrize(("layout", "kind", "options"), LAYOUTS, ids=[each[0] for each in LAYOUTS])
def test_a_disk_layout_survives_a_reboot_and_can_be_removed(
    machine: uml.Machine, tmp_path: Path, layout: str, kind: str, options: set[str]
) -> None:
    first = lay_out(machine, tmp_path, layout)
    assert len(first.changes) == 2 and changes_of(first)[0].startswith(f"{layout} created on {B}"), changes_of(first)
    assert changes_of(lay_out(machine, tmp_path, "auto")) == [], "auto must keep the existing layout"
    assert machine.sh(f"blkid -p -o value -s PTTYPE {B}") == "gpt"
    assert int(machine.sh(f"blockdev --getsize64 {B}1")) > 3 * 2**40 - 2**22, (
        "the partition must cover the whole disk, which a DOS table cannot"
    )
    machine.sh("echo kept > /var/lib/docker/letter; systemctl start docker.service")
    machine.reboot()
    actual, _, actual_options = mounted(machine)
    assert (actual, actual_options & options) == (kind, options)
    assert machine.sh("cat /var/lib/docker/letter; systemctl is-active docker.service") == "kept\nactive"
    assert changes_of(lay_out(machine, tmp_path, layout)) == []
    if layout == "lvm-xfs":
        assert "Project" in machine.sh("xfs_quota -x -c state /var/lib/docker") and machine.sh(
            "xfs_info /var/lib/docker | grep -o ftype=1"
        )
        with raises(Code.FOREIGN_DATA, f"sw1: {B}", "lvm-btrfs", "storage_layout: auto"):
            lay_out(machine, tmp_path, "lvm-btrfs")
    removal = remove_layout(machine, tmp_path)[0]
    assert (removal.device, removal.layers[0]) == (B, "gpt:swarmbook-docker")
    if layout == "btrfs":
        assert remove_layout(machine, tmp_path) == [], "a second removal must change nothing"
    assert (
        machine.sh(
            f"lsblk -n -o NAME {B}; blkid -p {B}; grep docker /etc/fstab; ls /etc/systemd/system/docker.service.d 2>/dev/null; true"
        )
        == "ubdb"
    )


@pytest.mark.long
def test_a_thin_pool_survives_a_reboot_and_can_be_removed(machine: uml.Machine, tmp_path: Path) -> None:
    assert len(lay_out(machine, tmp_path, "lvm-thin").changes) == 1
    assert changes_of(lay_out(machine, tmp_path, "lvm-thin")) == []
    machine.reboot()
    assert changes_of(lay_out(machine, tmp_path, "lvm-thin")) == []
    assert machine.sh("lvs --noheadings -o segtype,lv_active,profile docker/thinpool; ls /dev/mapper/docker-thinpool").split() == [
        "thin-pool", "active", "docker-thinpool", "/dev/mapper/docker-thinpool",
    ]  # fmt: skip
    assert len(remove_layout(machine, tmp_path)) == 1
    assert machine.sh(f"lsblk -n -o NAME {B}; blkid -p {B}; true") == "ubdb"


@pytest.mark.long
def test_the_layout_named_existing_leaves_the_disks_unchanged(machine: uml.Machine, tmp_path: Path) -> None:
    before = machine.sh("cat /etc/fstab; lsblk -f"), disk_digest(machine, 1), disk_digest(machine, 2)
    result = lay_out(machine, tmp_path, "existing")
    assert changes_of(result) == [] and [check.seen for check in result.table.checks] == ["ext4 /dev/ubda"]  # type: ignore[attr-defined]
    assert (machine.sh("cat /etc/fstab; lsblk -f"), disk_digest(machine, 1), disk_digest(machine, 2)) == before


@pytest.mark.long
def test_an_interrupted_disk_layout_resumes_after_each_command(machine: uml.Machine, tmp_path: Path) -> None:
    """Each run completes one disk command and is then interrupted. The next run continues from there.

    The test uses lvm-xfs, because a repeated mkfs.xfs would fail at once.
    """
    layout = "lvm-xfs"
    device_counts = []
    for _ in range(4):
        left = iter([True])

        def before(command: str, left: Iterator[bool] = left) -> None:
            if (
                any(word in command for word in ("sfdisk", "pvcreate", "vgcreate", "lvcreate", "mkfs."))
                and "@@" not in command
                and not next(left, False)
            ):
                raise uml.PowerLost

        machine.before = before
        with pytest.raises(uml.PowerLost):
            lay_out(machine, tmp_path, layout)
        machine.before = lambda command: None
        device_counts.append(machine.sh(f"lsblk -n -o NAME,TYPE {B} | wc -l"))
    done = lay_out(machine, tmp_path, layout)
    kind = layout.removeprefix("lvm-")
    assert changes_of(done) == [f"{layout} completed on {B}: {kind}", "mounted at /var/lib/docker"]
    assert device_counts == ["2", "2", "2", "3"]
    remove_layout(machine, tmp_path)


@pytest.mark.long
def test_a_disk_layout_interrupted_by_a_power_cut_is_completed(machine: uml.Machine, tmp_path: Path) -> None:
    """The power fails after the volumes are created, but before the step has reported any change as written."""

    def before(command: str) -> None:
        if "mkfs.btrfs" in command and "@@" not in command:
            machine.pull_the_plug()

    machine.before = before
    with pytest.raises(uml.PowerLost):
        lay_out(machine, tmp_path, "lvm-btrfs")
    machine.before = lambda command: None
    machine.boot()
    assert changes_of(lay_out(machine, tmp_path, "lvm-btrfs"))[-1] == "mounted at /var/lib/docker"
    assert changes_of(lay_out(machine, tmp_path, "lvm-btrfs")) == []


@pytest.mark.long
def test_completed_disk_changes_survive_a_power_cut(machine: uml.Machine, tmp_path: Path) -> None:
    """Covers the fstab entry and uploaded files, such as an engine's key. One file is replaced, and another is new."""
    remove_layout(machine, tmp_path)
    machine.sh("echo old > /root/renewed; sync")
    lay_out(machine, tmp_path, "lvm-btrfs")
    machine.sh(
        f"printf onetwo | {{ {receive_command({'/root/renewed': (3, 0o600), '/root/folder/new': (3, 0o600)})}; }}"
    )
    machine.pull_the_plug()
    machine.boot()
    assert machine.sh("cat /root/renewed /root/folder/new; rm -r /root/renewed /root/folder") == "onetwo"
    assert changes_of(lay_out(machine, tmp_path, "lvm-btrfs")) == []


@pytest.mark.long
def test_docker_does_not_start_without_its_disk(machine: uml.Machine, tmp_path: Path) -> None:
    """The machine must stay accessible, and Docker must not start on the empty mount point."""
    lay_out(machine, tmp_path, "lvm-btrfs")
    timeout_file = "/run/systemd/system.conf.d/soon.conf"  # by default, systemd waits 90 s for the device
    machine.sh(
        f"mkdir -p {timeout_file.rpartition('/')[0]}; printf '[Manager]\nDefaultDeviceTimeoutSec=5s\n' > {timeout_file}; systemctl daemon-reexec"
    )
    machine.sh(
        "systemctl stop docker.service; umount /var/lib/docker; vgchange -q -an docker; sed -i s/UUID=./UUID=f/ /etc/fstab; systemctl daemon-reload"
    )
    assert machine.run("systemctl start docker.service", check=False).exit != 0
    assert machine.sh(
        "systemctl is-active docker.service; mountpoint /var/lib/docker; ls -A /var/lib/docker; true"
    ).startswith("inactive")
    machine.sh(f"rm {timeout_file}; systemctl daemon-reexec; vgchange -q -ay docker; udevadm settle")
    assert changes_of(lay_out(machine, tmp_path)) == ["mounted at /var/lib/docker"]
    machine.sh("systemctl start docker.service")
    remove_layout(machine, tmp_path)


@pytest.mark.long
def test_the_manual_commands_in_the_notebook_create_the_disk_layout(machine: uml.Machine, tmp_path: Path) -> None:
    """After the notebook's commands for a real machine have been run by hand, the step only has to mount the disk."""
    cells = json.loads((Path(__file__).parents[2] / "notebooks" / "02_post_provision.ipynb").read_text())["cells"]
    text = next("".join(cell["source"]) for cell in cells if cell["id"] == "02-step2-text")
    (box,) = re.findall(r"```sh\n(echo 'type=lvm.*?)```", text, re.DOTALL)
    machine.sh(f"set -e\n{box.replace('/dev/sdb', B)}")
    assert changes_of(lay_out(machine, tmp_path)) == ["mounted at /var/lib/docker"]
    remove_layout(machine, tmp_path)


@pytest.mark.long
def test_foreign_data_is_wiped_only_after_confirmation(machine: uml.Machine, tmp_path: Path) -> None:
    """The disk is unchanged unless ``wipe_disks`` names its node and DESTROY is confirmed."""
    # Mount read-only. Otherwise ext4 writes for several more seconds while it initializes its inode tables.
    machine.sh(f"""set -e
echo 'size=2G, type=lvm
type=linux' | sfdisk -q --label gpt {B}; udevadm settle
pvcreate -q -y {B}1; vgcreate -q -y backup {B}1; lvcreate -q -y -n monday -L 1G backup; mkfs.ext4 -q /dev/backup/monday
mkdir -p /mnt/monday; mount /dev/backup/monday /mnt/monday; echo precious > /mnt/monday/letter; mount -o remount,ro /mnt/monday
mkfs.xfs -q -K {B}2; sync""")
    before = disk_digest(machine, 1)
    for layout in ("auto", "btrfs", "lvm-xfs"):
        with pytest.raises(ForeignData):
            lay_out(machine, tmp_path, layout)
    with pytest.raises(ConfirmationMissing):
        lay_out(machine, tmp_path, wipe_disks=["sw1"])
    assert remove_layout(machine, tmp_path) == [], "notebook 90 must leave a foreign layout alone"
    assert disk_digest(machine, 1) == before
    assert machine.sh("cat /mnt/monday/letter") == "precious"
    done = lay_out(machine, tmp_path, "btrfs", wipe_disks=["sw1"], confirm="DESTROY")
    assert [change.action for change in done.changes] == [Action.WIPE_DISK, Action.LAY_OUT, Action.MOUNT]
    assert changes_of(lay_out(machine, tmp_path, "btrfs")) == []
    assert mounted(machine)[:2] == ("btrfs", f"{B}1")
    assert machine.sh("vgs --noheadings -o vg_name 2>/dev/null") == ""
