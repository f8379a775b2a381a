"""Remote backup repositories: SFTP with a real sshd, S3 with moto, and restic's REST protocol with rclone."""

import contextlib
import os
import random
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret
from swarmbook.components.backup.restic import Contents, Restic
from swarmbook.model.snapshots import Snapshot, tags_of
from swarmbook.ssh.keys import generate_key
from swarmbook.testing.errors import raises
from tests.unit.sshd import Server, free_port

pytestmark = pytest.mark.long
PASSWORD = Secret("backup-password", "a-Password-of-ours-1")
FILE = "galera.mbstream"
#: The snapshot of a backup that has just started, so it has no ID or other details yet.
NEW_SNAPSHOT = Snapshot("", datetime(2030, 1, 2, tzinfo=UTC), "lab", "galera", "sw2")
#: The backup's data. It is larger than one restic pack, so that restic writes while it is still reading.
STREAM = random.Random(1).randbytes(40 << 20)


@pytest.fixture
def sftp(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """An SFTP repository, whose host is defined in an SSH configuration file as a user's would be."""
    server = Server(tmp_path)
    generate_key(tmp_path / "key", "test")
    server.authorized.write_text((tmp_path / "key.pub").read_text("utf-8"), "utf-8")
    known = tmp_path / "known_hosts"
    known.write_text(f"[127.0.0.1]:{server.port} {server.key}\n", "utf-8")
    config = tmp_path / "ssh_config"
    config.write_text(
        f"Host nas\n HostName 127.0.0.1\n Port {server.port}\n IdentityFile {tmp_path / 'key'}\n UserKnownHostsFile {known}\n BatchMode yes\n",
        "utf-8",
    )
    # ssh always reads the account's ~/.ssh/config, and no environment variable overrides that.
    ssh = tmp_path / "path" / "ssh"
    ssh.parent.mkdir()
    ssh.write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {config} "$@"\n', "utf-8")
    ssh.chmod(0o755)
    monkeypatch.setenv("PATH", f"{ssh.parent}:{os.environ['PATH']}")
    yield f"sftp:nas:{tmp_path / 'far'}"
    server.stop()


@pytest.fixture(scope="module")
def moto(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Install moto in a virtual environment, and return the path of its server."""
    folder = tmp_path_factory.mktemp("moto")
    subprocess.run([sys.executable, "-m", "venv", str(folder)], check=True, timeout=300)
    subprocess.run([str(folder / "bin" / "pip"), "install", "--quiet", "moto[server,s3]"], check=True, timeout=600)
    return folder / "bin" / "moto_server"


@pytest.fixture
def s3(moto: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    port = free_port()
    server = subprocess.Popen(
        [str(moto), "-H", "127.0.0.1", "-p", str(port)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIATEST")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "a-secret-of-the-test")
    try:
        deadline = time.monotonic() + 60
        while True:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=5):
                    break
            except urllib.error.URLError, OSError:
                assert time.monotonic() < deadline, "the server does not answer"
                time.sleep(0.2)
        yield f"s3:http://127.0.0.1:{port}/backups/galera"
    finally:
        server.terminate()
        server.wait()


@pytest.fixture
def rest(tmp_path: Path) -> Iterator[str]:
    port = free_port()
    words = ["rclone", "serve", "restic", "--addr", f"127.0.0.1:{port}", str(tmp_path / "far")]
    server = subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        deadline = time.monotonic() + 60
        while True:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5):
                break
            assert time.monotonic() < deadline and server.poll() is None, "the server does not answer"
            time.sleep(0.2)
        yield f"rest:http://127.0.0.1:{port}/galera"
    finally:
        server.terminate()
        server.wait()


@pytest.mark.parametrize("place", ["sftp", "s3", "rest"])
def test_a_backup_is_stored_and_read_back(
    place: str, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(tmp_path / "cache"))
    where: str = request.getfixturevalue(place)
    repository = Restic(where, PASSWORD, 120)
    assert repository.contents() is None
    repository.initialize()
    assert repository.contents() == Contents([], [])
    with pytest.raises(ZeroDivisionError), repository.open_snapshot("lab", tags_of(NEW_SNAPSHOT), FILE) as intake:
        intake.write(STREAM[: 20 << 20])
        _ = 1 / 0
    assert repository.contents() == Contents([], []), "an interrupted stream must not leave a snapshot"
    with repository.open_snapshot("lab", tags_of(NEW_SNAPSHOT), FILE) as intake:
        intake.write(STREAM)
        intake.commit(120)
    assert b"".join(repository.stream(intake.id, FILE)) == STREAM
    assert repository.check() == ""
    with raises(Code.REPOSITORY_PASSWORD):
        Restic(where, Secret("backup-password", "not-That-Password-1"), 120).contents()
    repository.forget([intake.id])
    assert repository.contents() == Contents([], [])
