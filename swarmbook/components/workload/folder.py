"""The local folder for a workload's journals and figures."""

import contextlib
import json
from pathlib import Path
from typing import Any

from swarmbook.base.errors import LockHeld, OutOfOrder
from swarmbook.base.files import write_atomic
from swarmbook.base.locks import locked_file
from swarmbook.model.rundir import home
from swarmbook.record.runs import create_run_folder

FIGURES_FILE = "figures.json"
_TABLES_REMOVED_FILE = "tables-removed"


def _cluster_folder(cluster: str) -> Path:
    return home() / "use" / cluster


def create_workload_folder(cluster: str) -> Path:
    """Create the folder for a new workload run."""
    return create_run_folder(_cluster_folder(cluster))


def last_run_folder(cluster: str) -> Path:
    """Return the folder of the last completed run.

    Raises:
        OutOfOrder: No run has completed, or its tables have been removed.
    """
    folders = sorted(path.parent for path in _cluster_folder(cluster).glob(f"*/{FIGURES_FILE}"))
    if not folders:
        raise OutOfOrder(
            "the sample application has not run on this cluster, so there are no commits to verify",
            where=str(_cluster_folder(cluster)),
            wanted="the journals of a sample application run",
            next="run the previous cell, or: swarmbook use PARAMS",
        )
    latest = max(folders, key=lambda folder: ((folder / FIGURES_FILE).stat().st_mtime_ns, folder.name))
    if (latest / _TABLES_REMOVED_FILE).exists():
        raise OutOfOrder(
            "the sample application's tables have already been removed, so its commits cannot be verified",
            where=str(latest),
            next="run the previous cell again, or: swarmbook use PARAMS",
        )
    return latest


def mark_tables_removed(cluster: str) -> None:
    """Record that the application's tables were removed, so that their rows are not reported as lost."""
    with contextlib.suppress(OutOfOrder):
        (last_run_folder(cluster) / _TABLES_REMOVED_FILE).touch()


def save_figures(folder: Path, figures: dict[str, Any]) -> None:
    """Save the figures next to the journals."""
    write_atomic(folder / FIGURES_FILE, json.dumps(figures, indent=2) + "\n")


def load_figures(folder: Path) -> dict[str, Any]:
    """Load the figures that :func:`save_figures` saved."""
    figures: dict[str, Any] = json.loads((folder / FIGURES_FILE).read_text(encoding="utf-8"))
    return figures


def workload_lock(cluster: str) -> contextlib.AbstractContextManager[None]:
    """Allow one workload per cluster from this computer, or raise LockHeld. The lock ends with the process."""
    folder = _cluster_folder(cluster)
    busy = LockHeld(
        f"the sample application is already running on cluster {cluster}, and a second instance would use the same tables",
        where=str(folder),
        wanted="one instance at a time",
        next="stop the other instance with Ctrl-C, or wait for it to finish; then: swarmbook use PARAMS",
    )
    return locked_file(folder / "lock", busy=busy)
