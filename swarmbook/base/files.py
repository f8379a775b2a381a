"""Write files atomically and durably."""

from __future__ import annotations

import errno
import json
import os
import tempfile
from pathlib import Path

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for

#: Seconds to wait for an editor to finish saving a notebook.
_SAVE_TIMEOUT_S = 2.0


def runtime_folder() -> Path:
    """Return the folder for temporary files of the user's login session. The folder may not exist yet."""
    return Path(os.environ.get("XDG_RUNTIME_DIR") or f"{tempfile.gettempdir()}/swarmbook-{os.getuid()}")


def is_private(folder: Path) -> bool:
    """Tell whether an existing folder belongs to this user and is not writable by anyone else."""
    stat = folder.stat()
    return stat.st_uid == os.getuid() and not stat.st_mode & 0o022


def read_when_saved(path: Path) -> str:
    """Read a JSON file that an editor may be saving.

    Jupyter truncates a notebook before writing it, so a concurrent read can find it incomplete. After 2 s, the text is
    returned even if it is not valid JSON.
    """

    def read() -> tuple[bool, str]:
        text = path.read_text("utf-8", errors="replace")
        try:
            json.loads(text)
        except ValueError:
            return False, ""
        return True, text

    try:
        return wait_for(f"{path.name} is saved", read, timeout_s=_SAVE_TIMEOUT_S)
    except WaitTimeout:
        return path.read_text("utf-8")


def write_atomic(path: Path, content: str | bytes, mode: int = 0o644) -> None:
    """Write a temporary file and rename it to ``path``, creating any missing folders.

    Text is encoded as UTF-8. The mode is set before any content is written.
    """
    data = content.encode() if isinstance(content, str) else content
    _make_folder(path.parent)
    handle, temporary = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        os.fchmod(handle, mode)
        with os.fdopen(handle, "wb") as stream:
            stream.write(data)
            stream.flush()
            os.fsync(stream.fileno())
        os.replace(temporary, path)
    except BaseException:
        Path(temporary).unlink(missing_ok=True)
        raise
    _sync_folder(path.parent)


def _make_folder(folder: Path, mode: int = 0o777) -> None:
    """Create a folder and its missing parents, and sync each new directory entry."""
    if folder.is_dir():
        return
    _make_folder(folder.parent)
    folder.mkdir(exist_ok=True, mode=mode)
    _sync_folder(folder.parent)


def sync_data(handle: int) -> None:
    """Flush a file's contents to disk with fdatasync, or with fsync on macOS, which lacks fdatasync."""
    sync = getattr(os, "fdatasync", os.fsync)
    sync(handle)


def _sync_folder(folder: Path) -> None:
    """Call fsync on a folder. Without this call, a power cut can undo a recent rename or file creation."""
    try:
        handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except PermissionError:  # skip the sync if the folder cannot be opened for reading
        return
    try:
        os.fsync(handle)
    except OSError as error:
        if error.errno != errno.EINVAL:  # some file systems cannot sync a folder
            raise
    finally:
        os.close(handle)


def write_private(path: Path, content: str | bytes) -> None:
    """Write a file that only its owner can read. A missing folder is created with mode 0700."""
    _make_folder(path.parent, mode=0o700)
    write_atomic(path, content, mode=0o600)
