"""The backup metrics for Prometheus. Both the control host and the schedulers use this module."""

from __future__ import annotations

from datetime import datetime
from enum import Enum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from swarmbook.book.book import Book


class BackupMetric(str, Enum):
    """The names of the backup metrics."""

    TAKEN = "swarmbook_backup_last_taken_seconds"
    SCHEDULED = "swarmbook_backup_last_scheduled_seconds"
    VERIFIED = "swarmbook_backup_last_verified_seconds"
    ARCHIVED = "swarmbook_archive_last_seconds"
    RESTORING = "swarmbook_backup_last_restoring_seconds"
    OLDEST = "swarmbook_backup_oldest_seconds"
    FAILURES = "swarmbook_backup_failures"
    BINLOG_EXCESS = "swarmbook_binlog_excess_bytes"

    def sample(self, value: float, **labels: str) -> str:
        """Format one metric sample as a line for the node exporter's textfile collector."""
        pairs = ",".join(f'{name}="{text}"' for name, text in labels.items())
        return f"{self.value}{{{pairs}}} {value:.0f}\n"


def publish_metric(book: Book, node: str, metric: BackupMetric, at: datetime) -> None:
    """Write a metric for a node's exporter. ``at`` is the time up to which the data is covered."""
    database = book.params.mariadb_cluster_name
    path = f"/etc/swarmbook/metrics/{database}-{metric.name.lower()}.prom"
    book.fleet[node].put(path, metric.sample(at.timestamp(), database=database))
