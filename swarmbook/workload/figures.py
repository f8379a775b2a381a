"""Compute a workload's throughput, latency and write pauses. Pure."""

import itertools
import math
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from swarmbook.workload.accounts import TOTAL_BALANCE
from swarmbook.workload.tally import Commit, Counters

#: The shortest time without a commit that counts as a gap, in seconds.
MIN_GAP_S = 0.5


@dataclass(frozen=True)
class Figures:
    """The measurements of a workload run. Times are in seconds, and points in time count from the start.

    Args:
        seconds: The run time until the stop request.
        acknowledged: Acknowledged transfers, including those that finished after the stop request.
        again: Transfers that were acknowledged after a retry.
        unknown: Transfers whose outcome is unknown.
        undone: Transfers that are known not to have committed.
        per_second: Acknowledged transfers per second.
        median_s: The median latency. ``p95_s``, ``p99_s`` and ``slowest_s`` are the higher percentiles and maximum.
        gap_s: The longest time without a commit.
        gap_at: The start of that gap.
        stale: Reads that missed a transfer which was acknowledged before they began.
        wrong: Reads in which the total of all balances was wrong.
        writers: The time at which each successive writer was first seen, and its name.
    """

    seconds: float
    acknowledged: int
    again: int
    failed: int
    unknown: int
    undone: int
    per_second: float
    median_s: float
    p95_s: float
    p99_s: float
    slowest_s: float
    gap_s: float
    gap_at: float
    reads: int
    stale: int
    wrong: int
    writers: tuple[tuple[float, str], ...]

    def to_json(self) -> dict[str, Any]:
        """Return the figures as JSON-compatible data, with times rounded to microseconds."""
        data = {key: round(value, 6) if isinstance(value, float) else value for key, value in asdict(self).items()}
        return {**data, "writers": [{"at": round(at, 3), "member": member} for at, member in self.writers]}


@dataclass(frozen=True)
class Interval:
    """The throughput and latency in one interval of the run. The latencies are None if it has no commits."""

    begin: float
    per_second: float
    median_s: float | None = None
    slowest_s: float | None = None


def percentile(values: Sequence[float], percent: float) -> float:
    """Return the nearest-rank percentile (0 to 100) of some values, or 0 if there are none."""
    ordered = sorted(values)
    return ordered[max(0, math.ceil(len(ordered) * percent / 100) - 1)] if ordered else 0.0


def commit_gaps(commits: Iterable[Commit], seconds: float, longer_s: float = MIN_GAP_S) -> list[tuple[float, float]]:
    """List the (start, end) of each period longer than ``longer_s`` without a commit.

    The periods before the first commit and after the last commit count too.
    """
    times = [0.0, *sorted(commit.elapsed_s for commit in commits if commit.elapsed_s < seconds), seconds]
    return [(start, end) for start, end in itertools.pairwise(times) if end - start > longer_s]


def writer_changes(connections: Iterable[tuple[float, str]]) -> tuple[tuple[float, str], ...]:
    """Return the (time, member) of the first writer connection, and of each connection at which the member changed."""
    changes: list[tuple[float, str]] = []
    for at, member in sorted(connections):
        if not changes or changes[-1][1] != member:
            changes.append((at, member))
    return tuple(changes)


def compute_figures(counters: Counters) -> Figures:
    """Compute the figures from a run's counters."""
    latencies = [commit.latency_s for commit in counters.commits]
    within = sum(commit.elapsed_s < counters.seconds for commit in counters.commits)
    pauses = commit_gaps(counters.commits, counters.seconds, 0.0)
    begin, end = max(pauses, key=lambda gap: gap[1] - gap[0], default=(0.0, 0.0))
    return Figures(
        seconds=counters.seconds,
        acknowledged=len(latencies),
        again=sum(commit.retried for commit in counters.commits),
        failed=counters.failed,
        unknown=counters.unknown,
        undone=counters.undone,
        per_second=within / counters.seconds if counters.seconds else 0.0,
        median_s=percentile(latencies, 50),
        p95_s=percentile(latencies, 95),
        p99_s=percentile(latencies, 99),
        slowest_s=max(latencies, default=0.0),
        gap_s=end - begin,
        gap_at=begin,
        reads=len(counters.reads),
        stale=sum(read.stale for read in counters.reads),
        wrong=sum(read.total != TOTAL_BALANCE for read in counters.reads),
        writers=writer_changes(counters.writer_sessions),
    )


def split_into_intervals(
    commits: Sequence[Commit], begin: float, end: float, most: int = 160
) -> tuple[float, list[Interval]]:
    """Divide a period into at most ``most`` equal intervals. Return their width in seconds, and the intervals.

    ``commits`` must be sorted by time.
    """
    width = next(each for each in _INTERVAL_WIDTHS_S if (end - begin) / each <= most)
    times = [commit.elapsed_s for commit in commits]
    result = []
    for number in range(max(1, math.ceil((end - begin) / width))):
        at = begin + number * width
        in_column = commits[bisect_left(times, at) : bisect_left(times, min(at + width, end))]
        latencies = [commit.latency_s for commit in in_column]
        duration = min(width, end - at) or width
        median, slowest = (percentile(latencies, 50), max(latencies)) if latencies else (None, None)
        result.append(Interval(at, len(latencies) / duration, median, slowest))
    return width, result


_INTERVAL_WIDTHS_S = (0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 60.0, 300.0, 1200.0, 3600.0, math.inf)
