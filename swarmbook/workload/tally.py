"""Counters of a running workload."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Commit:
    """An acknowledged transfer.

    Args:
        elapsed_s: Its time, in seconds since the workload started.
        latency_s: Its latency, including any retry.
        member: The member that acknowledged it.
    """

    elapsed_s: float
    latency_s: float
    retried: bool = False
    member: str = ""


@dataclass(frozen=True)
class ReadResult:
    """The result of one read.

    Args:
        stale: Whether it missed a transfer that was acknowledged before the read began.
        total: The total of all balances.
    """

    seconds_since_start: float
    stale: bool
    total: int


@dataclass(frozen=True)
class Counters:
    """A snapshot of the workload's progress.

    Args:
        seconds: The time since the workload started.
        commits: The acknowledged transfers, in order.
        writer_sessions: The time and the member of each new writer session.
        unknown: The number of transfers whose outcome is unknown.
        undone: The number of transfers that are known not to have committed.
    """

    seconds: float
    commits: tuple[Commit, ...] = ()
    reads: tuple[ReadResult, ...] = ()
    writer_sessions: tuple[tuple[float, str], ...] = ()
    failed: int = 0
    unknown: int = 0
    undone: int = 0


class Tally:
    """Thread-safe counters for a running workload."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._started = clock()
        self._lock = threading.Lock()
        self._commits: list[Commit] = []
        self._reads: list[ReadResult] = []
        self._connections: list[tuple[float, str]] = []
        self._count = {"failed": 0, "unknown": 0, "undone": 0}
        self._latest: dict[int, int] = {}

    def now(self) -> float:
        """Return the seconds since the workload started."""
        return self._clock() - self._started

    def restart_clock(self) -> None:
        """Restart the clock, once all threads have connected."""
        with self._lock:
            self._started = self._clock()
            self._connections = [(0.0, member) for _, member in self._connections]

    def record_commit(self, writer: int, number: int, commit: Commit) -> None:
        """Count a transfer that was acknowledged."""
        with self._lock:
            self._commits.append(commit)
            self._latest[writer] = number

    def record_read(self, read: ReadResult) -> None:
        """Count a read."""
        with self._lock:
            self._reads.append(read)

    def record_connection(self, member: str) -> None:
        """Record the member that a writer's new session is connected to."""
        with self._lock:
            self._connections.append((self.now(), member))

    def record_failure(self) -> None:
        """Count a failed attempt."""
        self._add("failed")

    def record_unknown(self) -> None:
        """Count a transfer whose outcome is unknown."""
        self._add("unknown")

    def record_rollback(self) -> None:
        """Count a transfer that is known not to have committed."""
        self._add("undone")

    def _add(self, counter: str) -> None:
        with self._lock:
            self._count[counter] += 1

    def latest_transfers(self) -> dict[int, int]:
        """Return the number of the last transfer that was acknowledged, by writer."""
        with self._lock:
            return dict(self._latest)

    def snapshot(self) -> Counters:
        """Return a snapshot of the counters."""
        with self._lock:
            commits = tuple(sorted(self._commits, key=lambda commit: commit.elapsed_s))
            return Counters(self.now(), commits, tuple(self._reads), tuple(self._connections), **self._count)
