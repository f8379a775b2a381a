"""Save a rolling change's progress, so that another run can continue it."""

from __future__ import annotations

import json
from dataclasses import dataclass

from swarmbook.base.files import write_atomic
from swarmbook.state.cluster import Cluster

_FILE = "rolling.json"


@dataclass(frozen=True)
class Progress:
    """The progress of an unfinished rolling change.

    Args:
        what: ``members``, ``engines`` or ``system``.
        done: The nodes that are finished.
        drained: The node that was drained and may still be; empty if there is none.
        database: For ``members``, the database whose members are restarted.
    """

    what: str
    done: tuple[str, ...] = ()
    drained: str = ""
    database: str = ""


def load_progress(cluster: Cluster) -> Progress | None:
    """Return the progress of an unfinished rolling change; None if there is none, or its file is unreadable."""
    try:
        data = json.loads((cluster.folder / _FILE).read_text(encoding="utf-8"))
        return Progress(
            str(data["what"]),
            tuple(map(str, data["done"])),
            str(data.get("drained", "")),
            str(data.get("database", "")),
        )
    except (OSError, ValueError, LookupError, TypeError):
        return None


def save_progress(cluster: Cluster, progress: Progress) -> None:
    """Save the progress in the cluster's folder."""
    data = {
        "what": progress.what,
        "done": list(progress.done),
        "drained": progress.drained,
        "database": progress.database,
    }
    write_atomic(cluster.folder / _FILE, json.dumps(data) + "\n")


def clear_progress(cluster: Cluster) -> None:
    """Delete the saved progress after the change has finished."""
    (cluster.folder / _FILE).unlink(missing_ok=True)
