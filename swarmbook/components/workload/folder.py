"""The local folder for a workload's journals and figures."""

from __future__ import annotations

import contextlib
import fcntl
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from swarmbook.base.errors import LockHeld, OutOfOrder
from swarmbook.base.files import write_atomic
from swarmbook.model.rundir import home
from swarmbook.record.runs import new_folder

FIGURES = "figures.json"
_REMOVED = "tables-removed"


def _of(cluster: str) -> Path:
    return home() / "use" / cluster


def made(cluster: str) -> Path:
    """Make a folder for an application that begins now.

    Args:
        cluster: The cluster's name.
    """
    return new_folder(_of(cluster))


def last(cluster: str) -> Path:
    """Return the folder of the application that ran last.

    Args:
        cluster: The cluster's name.

    Raises:
        OutOfOrder: None has run to its end.
    """
    found = sorted(path.parent for path in _of(cluster).glob(f"*/{FIGURES}"))
    if not found:
        raise OutOfOrder(
            "the sample application has not run on this cluster, so there are no commits to verify",
            where=str(_of(cluster)),
            wanted="the journals of a sample application run",
            next="run the previous cell, or: swarmbook use PARAMS",
        )
    latest = max(found, key=lambda folder: ((folder / FIGURES).stat().st_mtime_ns, folder.name))
    if (latest / _REMOVED).exists():
        raise OutOfOrder(
            "the sample application's tables have already been removed, so its commits cannot be verified",
            where=str(latest),
            next="run the previous cell again, or: swarmbook use PARAMS",
        )
    return latest


def mark_removed(cluster: str) -> None:
    """Record that the application's tables were removed, so that their rows are not reported as lost."""
    with contextlib.suppress(OutOfOrder):
        (last(cluster) / _REMOVED).touch()


def keep_figures(folder: Path, figures: dict[str, Any]) -> None:
    """Keep the figures beside the journals."""
    write_atomic(folder / FIGURES, json.dumps(figures, indent=2) + "\n")


def figures_of(folder: Path) -> dict[str, Any]:
    """Read them back."""
    found: dict[str, Any] = json.loads((folder / FIGURES).read_text(encoding="utf-8"))
    return found


@contextlib.contextmanager
def claimed(cluster: str) -> Iterator[None]:
    """Hold the application's tables, of which a cluster has one set: by a file's lock, which goes with this process.

    Args:
        cluster: The cluster's name.

    Raises:
        LockHeld: Another application of this computer is at work there.
    """
    folder = _of(cluster)
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            raise LockHeld(
                f"the sample application is already running on cluster {cluster}, and a second instance would use the same tables",
                where=str(folder),
                wanted="one instance at a time",
                next="stop the other instance with Ctrl-C, or wait for it to finish; then: swarmbook use PARAMS",
            ) from None
        yield
