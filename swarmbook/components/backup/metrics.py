"""The backup metrics for Prometheus. Both the control host and the schedulers use this module."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from enum import StrEnum
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from swarmbook.book.book import Book
    from swarmbook.model.pitr import Coverage

#: The folder on each node in which the control host publishes metrics.
CONTROL_HOST_METRICS = "/etc/swarmbook/metrics"


class BackupMetric(StrEnum):
    """The names of the backup metrics."""

    TAKEN = "swarmbook_backup_last_taken_seconds"
    SCHEDULED = "swarmbook_backup_last_scheduled_seconds"
    VERIFIED = "swarmbook_backup_last_verified_seconds"
    PROVEN = "swarmbook_backup_last_proven_seconds"
    NEW_HISTORY = "swarmbook_backup_history_start_seconds"
    ARCHIVED = "swarmbook_archive_last_seconds"
    RESTORABLE = "swarmbook_archive_restorable_until_seconds"
    EARLIEST = "swarmbook_archive_restorable_since_seconds"
    GAP = "swarmbook_archive_last_gap_seconds"
    FAILED_TEST = "swarmbook_backup_last_failed_test_seconds"
    RESTORING = "swarmbook_backup_last_restoring_seconds"
    OLDEST = "swarmbook_backup_oldest_seconds"
    FAILURES = "swarmbook_backup_failures"
    BINLOG_EXCESS = "swarmbook_binlog_excess_bytes"

    def sample(self, value: float, **labels: str) -> str:
        """Format one metric sample as a line for the node exporter's textfile collector."""
        pairs = ",".join(f'{name}="{text}"' for name, text in labels.items())
        return f"{self.value}{{{pairs}}} {value:.0f}\n"


def archive_metrics(coverages: Sequence[Coverage]) -> dict[BackupMetric, datetime]:
    """Return the range of times that can be restored, and the latest time that a gap or a rollback affects.

    ``coverages`` are the recent backups of the cluster's history, oldest first. The gap's time is 1970 if none.
    """
    last = coverages[-1]
    gaps = [datetime.fromtimestamp(0, UTC)]
    gaps += [later.base.time for earlier, later in pairwise(coverages) if earlier.gap and earlier.last < later.number]
    if last.gap:
        gaps.append(datetime.now(UTC))
    return {
        BackupMetric.RESTORABLE: last.latest_time,
        BackupMetric.EARLIEST: coverages[0].base.completed_at,
        BackupMetric.GAP: max(gaps),
    }


def publish_metric(book: Book, node: str, metric: BackupMetric, at: datetime) -> None:
    """Write a metric for a node's exporter. ``at`` is the time up to which the data is covered."""
    publish_metrics(book, node, {metric: at})


def publish_metrics(book: Book, node: str, times: Mapping[BackupMetric, datetime]) -> None:
    """Write metrics for a node's exporter, in one file that is named after the first of them."""
    database = book.params.mariadb_cluster_name
    path = f"{CONTROL_HOST_METRICS}/{database}-{next(iter(times)).name.lower()}.prom"
    samples = (metric.sample(at.timestamp(), database=database) for metric, at in times.items())
    book.fleet[node].put(path, "".join(samples))
