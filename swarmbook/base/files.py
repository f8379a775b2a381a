"""Write files atomically and durably."""

from __future__ import annotations

import errno
import json
import os
import tempfile
from pathlib import Path

from swarmbook.base.errors import WaitTimeout
from swarmbook.base.wait import wait_for

#: An editor has saved a notebook within so many seconds.
_SAVED_S = 2.0


def runtime_folder() -> Path:
    """Return the folder for what lives no longer than this user's session; it may not be there yet."""
    return Path(os.environ.get("XDG_RUNTIME_DIR") or f"{tempfile.gettempdir()}/swarmbook-{os.getuid()}")


def is_private(folder: Path) -> bool:
    """Tell whether a folder is this user's, and no one else may write to it.

    Args:
        folder: It is there.
    """
    about = folder.stat()
    return about.st_uid == os.getuid() and not about.st_mode & 0o022


def read_settled(path: Path) -> str:
    """Read a JSON file that an editor may be saving.

    Jupyter truncates a notebook before writing it, so a concurrent read can find it incomplete.

    Args:
        path: The file.

    Returns:
        Its text; after 2 s, also one that is no JSON.

    Raises:
        OSError: It cannot be read.
    """

    def read() -> tuple[bool, str]:
        text = path.read_text("utf-8", errors="replace")
        try:
            json.loads(text)
        except ValueError:
            return False, ""
        return True, text

    try:
        return wait_for(f"{path.name} is saved", read, timeout_s=_SAVED_S)
    except WaitTimeout:
        return path.read_text("utf-8")


def write_atomic(path: Path, content: str | bytes, mode: int = 0o644) -> None:
    """Write a file aside and rename it into place.

    Args:
        path: Where it goes; missing folders are made.
        content: Text (written as UTF-8) or bytes.
        mode: Permissions, set before there is any content.
    """
    data = content.encode() if isinstance(content, str) else content
    _make(path.parent)
    handle, aside = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        os.fchmod(handle, mode)
        with os.fdopen(handle, "wb") as stream:
            stream.write(data)
            stream.flush()
            os.fsync(stream.fileno())
        os.replace(aside, path)
    except BaseException:
        Path(aside).unlink(missing_ok=True)
        raise
    _sync(path.parent)


def _make(folder: Path, mode: int = 0o777) -> None:
    """Make a folder, and those above it that are missing; each is written into the one above."""
    if folder.is_dir():
        return
    _make(folder.parent)
    folder.mkdir(exist_ok=True, mode=mode)
    _sync(folder.parent)


def _sync(folder: Path) -> None:
    """Write a folder's names to the disk: without that, a power cut may leave the file's old content, or no file."""
    try:
        handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    except PermissionError:  # a folder that we may write to and not read
        return
    try:
        os.fsync(handle)
    except OSError as error:
        if error.errno != errno.EINVAL:  # a file system that cannot do that for folders
            raise
    finally:
        os.close(handle)


def write_private(path: Path, content: str | bytes) -> None:
    """Write a file that only its owner may read; its folder likewise."""
    _make(path.parent, mode=0o700)
    write_atomic(path, content, mode=0o600)
