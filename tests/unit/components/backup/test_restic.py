"""Reading, checking and recording, with the real restic."""

import random
import shlex
import socket
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.secrets import Secret
from swarmbook.components.backup.shards import ShardedRepository
from swarmbook.testing.errors import raises

pytestmark = [pytest.mark.slow, pytest.mark.needs("restic")]
PASSWORD = Secret("backup-password", "a-Password-of-ours-1")
DATA = random.Random(1).randbytes(12 << 20)


@pytest.fixture(autouse=True)
def _own_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("RESTIC_CACHE_DIR", str(tmp_path / "cache"))


@pytest.fixture
def repository(tmp_path):
    repository = ShardedRepository(str(tmp_path / "repository"), PASSWORD, 120)
    repository.initialize()
    return repository


def store(repository, data):
    with repository.open_snapshot("lab", ["test"], "data") as stream:
        stream.write(data)
        stream.commit(120)
    return stream.id


def read(repository, name):
    return b"".join(repository.stream(name, "data"))


def test_a_snapshot_is_read_from_a_read_only_repository(repository):
    name = store(repository, b"rows")
    folder = Path(repository.repository)

    def modification_times():
        return {path: path.stat().st_mtime_ns for path in [folder, *folder.rglob("*")]}

    before = modification_times()
    for path in before:
        path.chmod(0o500)
    try:
        assert repository.contents() is not None
        assert read(repository, name) == b"rows"
    finally:
        for path in before:
            path.chmod(0o700)
    # Root ignores the permissions, but even a temporary lock would change the time of its directory.
    assert modification_times() == before


def test_a_flipped_bit_in_data_that_a_new_backup_reuses_fails_the_check_and_the_restore(repository):
    store(repository, b"monday" + DATA)
    assert repository.check() == ""
    pack = max(Path(repository.repository, "data").glob("*/*"), key=lambda file: file.stat().st_size)
    content = bytearray(pack.read_bytes())
    content[len(content) // 2] ^= 1
    pack.chmod(0o600)
    pack.write_bytes(content)
    newest = store(repository, b"monday" + DATA)

    assert repository.check()
    with raises(Code.SNAPSHOT_DAMAGED):
        read(repository, newest)


def test_an_empty_repository_passes_the_check(repository):
    assert repository.check() == ""


def test_a_wrong_password_is_not_reported_as_damage(repository):
    other = ShardedRepository(repository.repository, Secret("other", "not-That-Password-1"), 120)
    with raises(Code.REPOSITORY_PASSWORD):
        read(other, "0" * 64)


def test_an_unmounted_repository_is_not_reported_as_damage(tmp_path):
    with raises(Code.REPOSITORY_NOT_THERE):
        read(ShardedRepository(str(tmp_path / "unmounted"), PASSWORD, 120), "0" * 64)


def test_an_unreachable_repository_is_not_reported_as_damage():
    # A port that is bound but does not listen refuses connections.
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"rest:http://127.0.0.1:{closed.getsockname()[1]}/"
        with raises(Code.REPOSITORY_NOT_THERE):
            read(ShardedRepository(address, PASSWORD, 120, retry_s=1), "0" * 64)


def test_only_the_commands_that_change_the_repository_are_reported(tmp_path):
    changes = []
    repository = ShardedRepository(str(tmp_path / "repository"), PASSWORD, 120)
    repository.on_change = lambda text, exit_code, seconds: changes.append((text, exit_code))

    repository.initialize()
    name = store(repository.shard(""), b"rows")
    read(repository, name)
    repository.forget([name])

    commands = [(shlex.split(text)[3], exit_code) for text, exit_code in changes]
    assert commands == [("init", 0), ("backup", 0), ("forget", 0), ("prune", 0)]
    assert not any(PASSWORD.reveal() in text for text, _ in changes)
