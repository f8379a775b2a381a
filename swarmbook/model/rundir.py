"""Locate the project folder and the current run's folder."""

import os
import stat
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.files import write_atomic

OUTPUT_DIR_VARIABLE = "SWARMBOOK_OUTPUT_DIR"
_RUN_DIR_VARIABLE = "SWARMBOOK_RUN_DIR"
APPROVERS_FILE = "required_approvers"


@dataclass(frozen=True)
class RunFolder:
    """The folder that a run and its kernels write to."""

    path: Path

    @classmethod
    def of_this_process(cls) -> RunFolder | None:
        """Return the folder of the run that started this process; None in an interactive notebook."""
        path = os.environ.get(_RUN_DIR_VARIABLE)
        return cls(Path(path)) if path else None

    def environment(self) -> dict[str, str]:
        """Return the environment variables that tell a kernel about this folder."""
        return {_RUN_DIR_VARIABLE: str(self.path)}

    @property
    def activity_file(self) -> Path:
        """The file in which a kernel reports its current activity. It exists only while a step runs."""
        return self.path / ".at-work"

    @property
    def outputs(self) -> Path:
        """The folder for the files that a user's notebook adds to the record."""
        return self.path / "outputs"

    def keep(self, name: str, content: str) -> None:
        """Write a file into the folder. The content is not masked."""
        write_atomic(self.path / name, content)


def home() -> Path:
    """Return the folder that holds ``clusters/`` and ``runs/``.

    This is ``SWARMBOOK_HOME`` if it is set. Otherwise it is the nearest folder, from the working directory upwards,
    that contains ``notebooks/`` and ``params/``, because JupyterLab runs a notebook inside ``notebooks/``. The fallback
    is the working directory.
    """
    chosen = os.environ.get("SWARMBOOK_HOME")
    if chosen:
        return Path(chosen).expanduser().resolve()
    here = Path.cwd()
    for folder in (here, *here.parents):
        if (folder / "notebooks").is_dir() and (folder / "params").is_dir():
            return folder
    return here


def approvers_files(*folders: Path) -> list[Path]:
    """Return the nearest file of operators and approvers at or above each folder. Each requires a second approver."""
    files = []
    for folder in map(Path.resolve, folders):
        candidates = (parent / APPROVERS_FILE for parent in (folder, *folder.parents))
        nearest = next(filter(_is_own_file, candidates), None)
        if nearest is not None and nearest not in files:
            files.append(nearest)
    return files


def _is_own_file(file: Path) -> bool:
    """Tell whether a file exists, ignoring another user's file in a public folder such as /tmp."""
    if not os.path.lexists(file):
        return False
    public = stat.S_ISVTX | stat.S_IWOTH
    return file.parent.stat().st_mode & public != public or file.lstat().st_uid in (0, os.getuid())
