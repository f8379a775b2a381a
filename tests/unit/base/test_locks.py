"""A lock excludes a second holder, and a lock that cannot be taken is an error."""

import errno
import fcntl
from pathlib import Path

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import LockHeld
from swarmbook.base.locks import FOLDER_LOCK, locked_file, locked_folder
from swarmbook.record.sharing import RunningMark
from swarmbook.testing.errors import raises


def test_a_lock_has_one_holder_at_a_time(tmp_path: Path) -> None:
    with locked_folder(tmp_path), pytest.raises(LockHeld), locked_file(tmp_path / FOLDER_LOCK):
        pass
    with locked_file(tmp_path / FOLDER_LOCK):
        pass


def test_a_file_system_without_locks_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", refuse)
    with raises(Code.FILE_FAILED, "No locks available"), locked_folder(tmp_path):
        pytest.fail("the lock counted as held")
    with raises(Code.FILE_FAILED, "No locks available"):
        RunningMark(tmp_path)
