"""Publish the times of the last backup, test restore and archive run for Prometheus."""

from __future__ import annotations

from datetime import datetime
from enum import Enum

from swarmbook.book.book import Book


class BackupMetric(str, Enum):
    """The names of the backup metrics."""

    TAKEN = "swarmbook_backup_last_taken_seconds"
    VERIFIED = "swarmbook_backup_last_verified_seconds"
    ARCHIVED = "swarmbook_archive_last_seconds"


def publish_metric(book: Book, node: str, metric: BackupMetric, at: datetime) -> None:
    """Write a metric for a node's exporter. ``at`` is the time up to which the data is covered."""
    database = book.params.mariadb_cluster_name
    path = f"/etc/swarmbook/metrics/{database}-{metric.name.lower()}.prom"
    book.fleet[node].put(path, f'{metric.value}{{database="{database}"}} {at.timestamp():.0f}\n')
