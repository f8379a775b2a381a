"""Publish the times of the last backup, test restore and archive run for Prometheus."""

from __future__ import annotations

from datetime import datetime
from enum import Enum

from swarmbook.book.book import Book


class BackupMetric(str, Enum):
    """What was done, as the name of its metric."""

    TAKEN = "swarmbook_backup_last_taken_seconds"
    VERIFIED = "swarmbook_backup_last_verified_seconds"
    ARCHIVED = "swarmbook_archive_last_seconds"


def tell(book: Book, node: str, what: BackupMetric, at: datetime) -> None:
    """Have a node say when something was last done.

    Args:
        book: The open book.
        node: Which one.
        what: What was done.
        at: Up to when the data goes.
    """
    database = book.params.mariadb_cluster_name
    path = f"/etc/swarmbook/metrics/{database}-{what.name.lower()}.prom"
    book.fleet[node].put(path, f'{what.value}{{database="{database}"}} {at.timestamp():.0f}\n')
