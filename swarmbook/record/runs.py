"""List a cluster's run folders in order."""

import json
import re
from datetime import UTC, datetime
from pathlib import Path

from swarmbook.model import ledger
from swarmbook.model.record import Record
from swarmbook.model.states import NOT_STARTED_STATES
from swarmbook.record.reader import SUMMARY, read_record

#: Matches the name of a run's folder.
RUN_FOLDER_NAME = re.compile(r"\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ(-\d+)?")


def list_run_folders(parent: Path) -> list[Path]:
    """List the run folders in a cluster's runs directory, oldest first."""
    if not parent.is_dir():
        return []
    folders = [path for path in parent.iterdir() if _is_run_folder(path)]
    return sorted(folders, key=lambda path: run_order(path.name))


def _is_run_folder(path: Path) -> bool:
    if not RUN_FOLDER_NAME.fullmatch(path.name):
        return False
    return (path / SUMMARY).exists() or (path / ledger.FILE).exists()


def run_order(name: str) -> tuple[str, int]:
    """Return a sort key that orders runs from the same second numerically."""
    stamp, _, suffix = name.partition("Z")
    return stamp, int(suffix.lstrip("-") or 1)


def previous_run(record: Record) -> Record | None:
    """Find the most recent earlier run that has at least one notebook in common with ``record``."""
    numbers = {chapter.number for chapter in record.chapters}
    for folder in reversed([path for path in list_run_folders(record.folder.parent) if path.name < record.folder.name]):
        ran = _reached_notebooks(folder)
        if not ran or ran & numbers:
            return read_record(folder)
    return None


def _reached_notebooks(folder: Path) -> set[str]:
    """Return the numbers of the notebooks that a run reached. For speed, read only its summary."""
    try:
        summary = json.loads((folder / SUMMARY).read_text("utf-8"))
        return {
            str(chapter["number"]) for chapter in summary["chapters"] if chapter["status"] not in NOT_STARTED_STATES
        }
    except OSError, ValueError, LookupError, TypeError:
        return set()


def create_run_folder(parent: Path, *, shared: bool = False) -> Path:
    """Create the folder for a new run in a cluster's runs directory.

    With ``shared``, the name includes the microseconds, because another computer may start a run in the same second.
    """
    now = datetime.now(UTC)
    stamp = now.strftime("%Y-%m-%dT%H-%M-%SZ")
    if shared:
        suffixes = [f"-{now.microsecond + offset:06}" for offset in range(100)]
    else:
        suffixes = ["", *(f"-{number}" for number in range(2, 100))]
    for suffix in suffixes:
        folder = parent / f"{stamp}{suffix}"
        try:
            folder.mkdir(parents=True)
        except FileExistsError:  # another run began in the same second, so try the next suffix
            continue
        return folder
    raise FileExistsError(parent / stamp)
