"""The lab-machine script, which acts as a lab machine's firmware."""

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
        # Another machine has just created this device. losetup cannot identify its backing file, and every
        # machine's file is called disk.img.
        ("/dev/loop18 (lost)\n", ""),
        ("/dev/loop18 (lost)\n/dev/loop9\n", "/dev/loop9"),
    ],
    ids=["none", "its-own", "of-another", "both"],
)
def test_a_disk_of_another_machine_is_ignored(tmp_path: Path, found: str, disk: str) -> None:
    losetup = tmp_path / "losetup"
    losetup.write_text(f"#!/bin/sh\nprintf %s '{found}'\n")
    losetup.chmod(0o755)
    result = subprocess.run(
        ["bash", str(PROGRAM), "disk"],
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        timeout=20,
        check=True,
    )
    assert (result.stdout.strip(), result.stderr) == (disk, "")


OVERLAY2 = '{\n "storage-driver": "overlay2"\n}'


@pytest.mark.parametrize(
    ("settings", "existing", "complete", "unpacked"),
    [
        (OVERLAY2, (), True, True),
        (OVERLAY2, ("image",), True, False),
        # A killed run moved the layers into place, but not the image database.
        # The engine ignores those layers, and phase 03 sends the images.
        (OVERLAY2, ("overlay2",), True, False),
        (OVERLAY2, (), False, False),
        ('{"storage-driver": "btrfs"}', (), True, False),
        ("", (), True, False),
    ],
    ids=["fresh", "has-images", "half-moved", "incomplete", "another-driver", "no-settings"],
)
def test_preloaded_images_are_unpacked_into_the_engine(
    tmp_path: Path, settings: str, existing: tuple[str, ...], complete: bool, unpacked: bool
) -> None:
    """Unpacking needs an empty disk and is all or nothing. The layers are linked, not copied."""
    data, preloaded = tmp_path / "docker", tmp_path / "lab-images" / "engine"
    for folder in (preloaded / "image", preloaded / "overlay2", data, *(data / name for name in existing)):
        folder.mkdir(parents=True)
        (folder / "file").write_text("packed" if folder.parent == preloaded else "its own")
    layer = tmp_path / "lab-images" / "layers" / "one" / "diff"
    layer.mkdir(parents=True)
    (preloaded / "overlay2" / "diff").symlink_to(layer)
    (tmp_path / "daemon.json").write_text(settings)
    if complete:
        (preloaded.parent / "complete").touch()
    program = PROGRAM.read_text().replace("/var/lib", str(tmp_path)).replace("/etc/docker", str(tmp_path))
    command = ["bash", "-c", program, "lab-machine", "unpack"]
    subprocess.run(command, check=True, capture_output=True, timeout=20)
    actual = {path.relative_to(data).as_posix(): path.read_text() for path in data.rglob("*") if path.is_file()}
    packed = {"image/file": "packed", "overlay2/file": "packed"} if unpacked else {}
    assert actual == {"file": "its own"} | {f"{name}/file": "its own" for name in existing} | packed
    assert not (data / "unpacking").exists()
    assert not unpacked or (data / "overlay2" / "diff").readlink() == layer


def test_detach_works_on_a_host_without_loop_devices(tmp_path):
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
