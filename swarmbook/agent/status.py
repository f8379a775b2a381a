"""The status that an agent reports, and its Prometheus metrics."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Sequence
from dataclasses import dataclass

from swarmbook.agent.binlog_space import was_purged_recently
from swarmbook.agent.paths import EVICTED_MARKER, ROOT
from swarmbook.agent.replica import Replica
from swarmbook.agent.stalls import Progress

#: Holds the certificate expiry metrics. The entrypoint writes it when it installs the certificates.
CERTIFICATE_METRICS_FILE = "/run/galera/certificates"


@dataclass(frozen=True)
class Status:
    """The agent's status and its timestamp. ``writer``, ``reader`` and ``reads`` are HTTP status codes."""

    writer: int = 503
    reader: int = 503
    observed_at: float = float("-inf")
    state: str = "starting"
    writer_name: str = ""
    term: int = 0
    asked: str = ""
    primary: bool = False
    component: str = ""
    history: str = ""
    members: int = 0
    changing: bool = False  # whether the group is agreeing on a new membership
    read_only: bool = True
    why: str = ""
    follows: str = ""
    standby_fenced: bool = False  # whether `swarmbook standby` made the cluster read-only without starting replication
    replica: Replica | None = None
    reads: int = 503  # the HTTP status code for HAProxy's reader check
    full: bool = False  # whether max_connections is reached
    position: int = 0  # the last committed seqno
    blocked_by: str = ""  # the session that blocked the last handover

    def standby(self) -> dict[str, object]:
        """Return the source cluster's name, and the replication state if this member runs the replica."""
        if self.replica is None:
            return {"of": self.follows}
        replica = self.replica
        return {
            "of": self.follows,
            "state": replica.state,
            "seconds": replica.seconds,
            "received": replica.received,
            "error": replica.error,
        }


def metrics(status: Status, writer: bool, reader: bool, fresh: bool, waits_for: Sequence[str] = ()) -> str:
    """Return the status as Prometheus metrics. A stale status reports no role and no primary component."""
    gauges = {
        "writer": writer,
        "synced": reader,
        "primary": fresh and status.primary,
        "open": fresh and not status.read_only,
        "term": status.term,
        "fresh": fresh,
        "diverged_datadirs": len(list(ROOT.glob("forked-*"))),
        "evicted": EVICTED_MARKER.exists(),
        "logs_purged": was_purged_recently(),
        "connections_exhausted": fresh and status.full,
    }
    if fresh and status.follows:
        gauges["follows"] = True
        gauges["standby_fenced"] = status.standby_fenced
    if fresh and status.replica is not None:
        gauges["replica_runs"] = status.replica.state == "runs"
        if status.replica.seconds is not None:
            gauges["replica_behind_seconds"] = status.replica.seconds
    lines = [
        f"# TYPE swarmbook_member_{name} gauge\nswarmbook_member_{name} {int(value)}" for name, value in gauges.items()
    ]
    if waits_for:
        lines.append("# TYPE swarmbook_member_waiting_for gauge")
        lines += [f'swarmbook_member_waiting_for{{member="{name}"}} 1' for name in waits_for]
    with contextlib.suppress(OSError), open(CERTIFICATE_METRICS_FILE, encoding="ascii") as file:
        lines.append(file.read().strip())
    return "\n".join(lines)


def _label(text: str) -> str:
    return re.sub(r"[^\w ,.-]", "?", text)


def divergence_metrics(differing: Sequence[str], uncompared: Sequence[str]) -> list[str]:
    """Return a sample for each object whose definition differs, and for each table whose rows may differ."""
    lines = []
    for metric, objects in (("definition_differs", differing), ("rows_uncompared", uncompared)):
        name = f"swarmbook_member_{metric}"
        lines.append(f"# TYPE {name} gauge")
        lines += [f'{name}{{object="{label}"}} 1' for label in sorted(set(map(_label, objects)))]
    return lines


def stall_metric(progress: Progress) -> str:
    """Return the time for which the member has held up commits, labelled with the cause, and whether it lags."""
    name = "swarmbook_member_stalled_seconds"
    cause = _label(progress.cause)
    lines = [
        f"# TYPE {name} gauge",
        f'{name}{{cause="{cause}"}} {progress.stalled_s:.0f}',
        "# TYPE swarmbook_member_lagging gauge",
        f"swarmbook_member_lagging {progress.lags:d}",
    ]
    return "\n".join(lines)
