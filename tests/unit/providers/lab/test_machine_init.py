"""The small program that stands for a lab machine's firmware."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

PROGRAM = Path(__file__).parents[4] / "swarmbook" / "images" / "node" / "lab-machine"


@pytest.mark.parametrize(
    ("found", "disk"),
    [
        ("", ""),
        ("/dev/loop9\n", "/dev/loop9"),
        # Another machine has just made it: losetup cannot ask the kernel whose file it is, and all are called disk.img.
        ("/dev/loop18 (lost)\n", ""),
        ("/dev/loop18 (lost)\n/dev/loop9\n", "/dev/loop9"),
    ],
    ids=["none", "its-own", "of-another", "both"],
)
def test_a_disk_of_another_machine_is_not_taken(tmp_path: Path, found: str, disk: str) -> None:
    losetup = tmp_path / "losetup"
    losetup.write_text(f"#!/bin/sh\nprintf %s '{found}'\n")
    losetup.chmod(0o755)
    done = subprocess.run(
        ["bash", str(PROGRAM), "disk"],
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        timeout=20,
        check=True,
    )
    assert (done.stdout.strip(), done.stderr) == (disk, "")


OVERLAY2 = '{\n "storage-driver": "overlay2"\n}'


@pytest.mark.parametrize(
    ("settings", "there", "stacks", "gets"),
    [
        (OVERLAY2, (), True, True),
        (OVERLAY2, ("image",), True, False),
        # A run was killed between the two: what lies there is nothing to an engine, and 03 sends the images.
        (OVERLAY2, ("overlay2",), True, False),
        (OVERLAY2, (), False, False),
        ('{"storage-driver": "btrfs"}', (), True, False),
        ("", (), True, False),
    ],
    ids=["fresh", "has-images", "half-moved", "no-third-overlay", "another-driver", "no-settings"],
)
def test_an_engine_gets_the_images_that_came_with_its_machine(
    tmp_path: Path, settings: str, there: tuple[str, ...], stacks: bool, gets: bool
) -> None:
    """Only on an empty disk, whole or not at all; the layers stay where they are."""
    data, made = tmp_path / "docker", tmp_path / "lab-images" / "engine"
    for folder in (made / "image", made / "overlay2", data, *(data / name for name in there)):
        folder.mkdir(parents=True)
        (folder / "file").write_text("packed" if folder.parent == made else "its own")
    layer = tmp_path / "lab-images" / "layers" / "one" / "diff"
    layer.mkdir(parents=True)
    (made / "overlay2" / "diff").symlink_to(layer)
    (tmp_path / "daemon.json").write_text(settings)
    for name, exit in (("mount", 0 if stacks else 32), ("umount", 0)):
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {exit}\n")
        (tmp_path / name).chmod(0o755)
    program = PROGRAM.read_text().replace("/var/lib", str(tmp_path)).replace("/etc/docker", str(tmp_path))
    environment = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    command = ["bash", "-c", program, "lab-machine", "unpack"]
    subprocess.run(command, env=environment, check=True, capture_output=True, timeout=20)
    seen = {path.relative_to(data).as_posix(): path.read_text() for path in data.rglob("*") if path.is_file()}
    packed = {"image/file": "packed", "overlay2/file": "packed"} if gets else {}
    assert seen == {"file": "its own"} | {f"{name}/file": "its own" for name in there} | packed
    assert not (data / "unpacking").exists()
    assert not gets or (data / "overlay2" / "diff").readlink() == layer


def test_a_host_without_any_loop_device(tmp_path):
    for name in ("mknod", "losetup"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@" >> {tmp_path}/calls\n')
        (tmp_path / name).chmod(0o755)
    command = [
        "bash",
        "-c",
        PROGRAM.read_text().replace("/sys/block", str(tmp_path / "empty")),
        "lab-machine",
        "detach",
    ]
    subprocess.run(command, env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}, check=True, timeout=20)
    assert "loop*" not in (tmp_path / "calls").read_text()
