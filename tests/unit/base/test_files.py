"""Files are written atomically, and have their mode from the start."""

import os
import threading
import time
from pathlib import Path

import pytest

from swarmbook.base.files import read_when_saved, write_atomic, write_private
from swarmbook.record.notebooks import read_notebook


@pytest.mark.parametrize("content", ["grüße\n", b"\x00\xff"])
def test_write_atomic_writes_text_and_bytes_and_creates_folders(tmp_path: Path, content: str | bytes) -> None:
    file = tmp_path / "a" / "b" / "file"
    write_atomic(file, content)
    assert file.read_bytes() == (content.encode() if isinstance(content, str) else content)
    assert file.stat().st_mode & 0o777 == 0o644
    assert os.listdir(file.parent) == ["file"]


def test_write_private_restricts_the_file_and_its_folder(tmp_path: Path) -> None:
    file = tmp_path / "s" / "key"
    write_private(file, "k")
    assert file.stat().st_mode & 0o777 == 0o600
    assert file.parent.stat().st_mode & 0o777 == 0o700


def test_write_private_restricts_the_permissions_of_an_existing_file(tmp_path: Path) -> None:
    file = tmp_path / "key"
    file.write_text("old")
    file.chmod(0o644)
    write_private(file, "new")
    assert file.stat().st_mode & 0o777 == 0o600


def test_a_failed_write_keeps_the_old_file_and_removes_the_temporary_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = tmp_path / "f"
    write_atomic(file, "old")

    def full(_: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(OSError, match="No space left"):
        write_atomic(file, "new")
    assert file.read_text() == "old"
    assert os.listdir(tmp_path) == ["f"]


def test_the_old_content_is_readable_until_the_rename(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "f"
    write_atomic(file, "old")
    seen, replace = [], os.replace

    def watched(source: str, target: Path) -> None:
        seen.append(file.read_text())
        assert os.stat(source).st_mode & 0o777 == 0o600
        replace(source, target)

    monkeypatch.setattr(os, "replace", watched)
    write_private(file, "new")
    assert (seen, file.read_text()) == (["old"], "new")


def test_the_folder_is_synced_after_the_rename(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A power cut undoes a rename unless the folder is synced."""
    order, fsync, replace = [], os.fsync, os.replace

    def watched(handle: int) -> None:
        (synced,) = (
            path for path in (tmp_path, *tmp_path.rglob("*")) if os.path.samestat(path.stat(), os.fstat(handle))
        )
        order.append(f"sync {synced.name}" if synced.is_dir() else "sync file")
        fsync(handle)

    monkeypatch.setattr(os, "fsync", watched)
    monkeypatch.setattr(os, "replace", lambda *names: (order.append("rename"), replace(*names)))
    write_atomic(tmp_path / "a" / "b" / "file", "new")
    assert order == [f"sync {tmp_path.name}", "sync a", "sync file", "rename", "sync b"]


def test_a_notebook_that_is_being_saved_is_read_completely(tmp_path: Path) -> None:
    """Jupyter truncates the file before writing it."""
    file, text = tmp_path / "n.ipynb", '{"cells": [], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}'

    def save() -> None:
        with file.open("w") as stream:
            for part in (text[:9], text[9:]):
                time.sleep(0.1)
                stream.write(part)
                stream.flush()

    for read in (read_when_saved, lambda path: read_notebook(path) and text):
        file.write_text("")
        editor = threading.Thread(target=save)
        editor.start()
        assert read(file) == text
        editor.join()


def test_read_when_saved_returns_the_text_of_a_file_that_never_becomes_valid_json(tmp_path: Path) -> None:
    file = tmp_path / "n.ipynb"
    file.write_text("{")
    assert read_when_saved(file) == "{"
