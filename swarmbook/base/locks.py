"""Lock a folder against other processes and threads on this computer, without creating a lock file."""

import contextlib
import fcntl
import os
import time
from collections.abc import Iterator
from pathlib import Path

from swarmbook.base.errors import LockHeld

_POLL_S = 0.01


@contextlib.contextmanager
def locked_folder(folder: Path, timeout_s: float = 120) -> Iterator[None]:
    """Hold an exclusive lock on an existing folder.

    Raises:
        LockHeld: The folder was still locked after the timeout.
    """
    deadline = time.monotonic() + timeout_s
    handle = os.open(folder, os.O_RDONLY)
    try:
        while not _try_lock(handle):
            if time.monotonic() >= deadline:
                raise LockHeld(
                    "another run has locked this directory",
                    where=str(folder),
                    next="wait for that run to finish, and repeat the command",
                )
            time.sleep(_POLL_S)
        yield
    finally:
        os.close(handle)


def _try_lock(handle: int) -> bool:
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError:  # some network file systems cannot lock a folder, which must not prevent every run
        return True
    return True
