"""The parameter file that the commands in alerts name.

The cluster's folder remembers the file. Otherwise, every operator with another path would restart Prometheus.
"""

import json
import os
from pathlib import Path

from swarmbook.base.files import write_private
from swarmbook.base.hints import FILE_VARIABLE, current_file
from swarmbook.book.book import Book


def _record(book: Book) -> Path:
    return book.cluster.folder / f"{book.params.mariadb_cluster_name}-alerts.json"


def _remembered_file(book: Book) -> str:
    if not _record(book).exists():
        return ""
    record = json.loads(_record(book).read_bytes())
    root = book.cluster.root
    was_renamed = record["project"] == str(root) and not (root / record["file"]).exists()
    return "" if was_renamed else str(record["file"])


def file_for_alerts(book: Book) -> str:
    """Return the parameter file, relative to the project directory if it lies there; empty if it is unknown."""
    if remembered := _remembered_file(book):
        return remembered
    given = book.file or current_file() or os.environ.get(FILE_VARIABLE)
    # Prometheus would read braces as a template.
    if not given or "{{" in str(given) or not Path(given).is_file():
        return ""
    path = Path(given).resolve()
    root = book.cluster.root.resolve()
    return str(path.relative_to(root) if path.is_relative_to(root) else path)


def remember_file_for_alerts(book: Book) -> None:
    """Store the result of :func:`file_for_alerts`, unless the folder already remembers a file."""
    if not _remembered_file(book) and (file := file_for_alerts(book)):
        write_private(_record(book), json.dumps({"project": str(book.cluster.root), "file": file}) + "\n")
