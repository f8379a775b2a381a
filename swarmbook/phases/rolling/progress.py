"""The progress of a rolling change, which the nodes keep so that any control host can continue it."""

import json
from dataclasses import dataclass
from typing import Any

from swarmbook.book.book import Book
from swarmbook.components.node_documents import NodeDocuments

_DOCUMENT = "roll"
#: Up to version 0.5.0, the progress is in this file in the cluster's folder.
_LOCAL_FILE = "rolling.json"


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


def load_progress(book: Book) -> Progress | None:
    """Return the progress of an unfinished rolling change; None if there is none."""
    document = NodeDocuments(book.cluster, book.fleet).read(_DOCUMENT)
    try:
        data = document.data if document.serial else _read_local_file(book)
        return Progress(
            str(data["what"]),
            tuple(map(str, data["done"])),
            str(data.get("drained", "")),
            str(data.get("database", "")),
        )
    except OSError, ValueError, LookupError, TypeError:
        return None


def _read_local_file(book: Book) -> Any:
    return json.loads((book.cluster.folder / _LOCAL_FILE).read_text(encoding="utf-8"))


def save_progress(book: Book, progress: Progress | None) -> None:
    """Save the progress, or None after the change has finished."""
    data = progress and {
        "what": progress.kind,
        "done": list(progress.finished_nodes),
        "drained": progress.drained_node,
        "database": progress.database,
    }
    NodeDocuments(book.cluster, book.fleet).write(_DOCUMENT, data)
    (book.cluster.folder / _LOCAL_FILE).unlink(missing_ok=True)
