"""Lock a file or a folder against other processes and threads."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

lazy import filelock

from swarmbook.base.codes import Code
from swarmbook.base.errors import LockHeld, WorldError

#: The file that :func:`locked_folder` leaves in a folder.
FOLDER_LOCK = ".lock"


@contextlib.contextmanager
def locked_file(file: Path, timeout_s: float = 0, *, busy: LockHeld | None = None) -> Iterator[None]:
    """Hold an exclusive lock on a file, which is created if necessary. The lock ends with the process.

    Raises:
        LockHeld: The file was still locked after the timeout. ``busy`` replaces the default error.
        WorldError: The file cannot be created or locked.
    """
    lock = filelock.FileLock(file, thread_local=False)
    try:
        lock.acquire(timeout=timeout_s, poll_interval=0.01)
    except filelock.Timeout:
        raise busy or LockHeld(
            "another run has locked this directory",
            where=str(file.parent),
            next="wait for that run to finish, and repeat the command",
        ) from None
    except OSError as error:
        raise cannot_lock(file, error) from None
    try:
        yield
    finally:
        lock.release()


def locked_folder(folder: Path) -> contextlib.AbstractContextManager[None]:
    """Hold an exclusive lock on a folder, after waiting up to two minutes for it."""
    return locked_file(folder / FOLDER_LOCK, timeout_s=120)


def cannot_lock(path: Path, error: OSError) -> WorldError:
    """Return the error for a lock that the operating system refused."""
    return WorldError(
        "a lock cannot be taken",
        code=Code.FILE_FAILED,
        where=str(path),
        seen=error.strerror or str(error),
        next="check that you can write to this path, and that its file system supports locks",
    )
