"""Create run folders that several processes and computers can share."""

import contextlib
import fcntl
import os
import weakref
from collections.abc import Callable, Iterator
from pathlib import Path

from swarmbook.base.files import write_atomic
from swarmbook.base.locks import FOLDER_LOCK, cannot_lock, locked_folder
from swarmbook.record.runs import create_run_folder

_GIT_FILES = {
    ".gitattributes": """\
# Records are signed, so git must not convert line ends or strip notebooks.
* -text -filter -ident
# Avoids conflicts if the generated index pages were committed.
/index.html merge=union
/*/index.html merge=union
""",
    ".gitignore": f"""\
{FOLDER_LOCK}
# Every run writes the index pages again.
/index.html
/*/index.html
# A record needs all its files, even if the project ignores logs or data.
!/*/*/**
""",
}


def create_record_folder(root: Path, cluster: str, *, has_store: bool = False) -> Path:
    """Create the folder for a new run's record, and the git settings that keep records intact."""
    in_git = any((folder / ".git").exists() for folder in (root, *root.parents))
    folder = create_run_folder(root / "runs" / cluster, shared=has_store or in_git)
    for name, text in _GIT_FILES.items():
        if not (root / "runs" / name).exists():
            write_atomic(root / "runs" / name, text)
    return folder


@contextlib.contextmanager
def starting_run(parent: Path) -> Iterator[Callable[[], None]]:
    """Let one run at a time start in a cluster's runs directory, so that each run can link to the previous one.

    Yields:
        The function that admits the next run. Call it once the ledger has its first line.
    """
    parent.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        stack.enter_context(locked_folder(parent))
        yield stack.close


class RunningMark:
    """Marks a run as running until :meth:`release` is called or the process ends.

    The mark is a lock on the folder itself, because a lock file would become a part of the record.
    ``locked_file`` cannot lock a folder, and lacks the shared mode that lets several :func:`is_running` calls overlap.

    Raises:
        WorldError: The folder cannot be locked.
    """

    def __init__(self, folder: Path) -> None:
        descriptors = contextlib.ExitStack()
        self.release = weakref.finalize(self, descriptors.close)
        try:
            descriptor = os.open(folder, os.O_RDONLY)
            descriptors.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX)  # waits only for is_running
        except FileNotFoundError:
            pass  # the ledger reports that the folder is gone
        except OSError as error:
            raise cannot_lock(folder, error) from None


def is_running(folder: Path) -> bool:
    """Tell whether a process on this computer is still writing a run's record."""
    with contextlib.suppress(OSError):  # no run can have marked a folder that cannot be locked
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        finally:
            os.close(descriptor)
    return False
