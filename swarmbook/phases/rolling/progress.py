"""Save a rolling change's progress, so that another run can continue it."""

from __future__ import annotations

import json
from dataclasses import dataclass

from swarmbook.base.files import write_atomic
from swarmbook.state.cluster import Cluster

_PROGRESS_FILE = "rolling.json"


@dataclass(frozen=True)
class Progress:
    """The progress of an unfinished rolling change.

    Args:
        kind: ``members``, ``engines`` or ``system``.
        drained_node: The node that may still be drained; empty if there is none.
        database: For ``members``, the database whose members are restarted.
    """

    kind: str
    finished_nodes: tuple[str, ...] = ()
    drained_node: str = ""
    database: str = ""


def load_progress(cluster: Cluster) -> Progress | None:
    """Return the progress of an unfinished rolling change; None if there is none, or its file is unreadable."""
    try:
        data = json.loads((cluster.folder / _PROGRESS_FILE).read_text(encoding="utf-8"))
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
        "what": progress.kind,
        "done": list(progress.finished_nodes),
        "drained": progress.drained_node,
        "database": progress.database,
    }
    write_atomic(cluster.folder / _PROGRESS_FILE, json.dumps(data) + "\n")


def clear_progress(cluster: Cluster) -> None:
    """Delete the saved progress after the change has finished."""
    (cluster.folder / _PROGRESS_FILE).unlink(missing_ok=True)
