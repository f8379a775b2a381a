"""Publish the agent's status over HTTP.

    GET /writer   200 writable writer; 404 draining before a handover; 503 not the writer
    GET /reader   200 Synced; 503 not Synced, or its definitions differ from the majority's
                  With X-Galera-Cluster: 200 accepts readers; 404 draining; 503 not a reader
    GET /         200 the full status as JSON
    GET /wake     200 poll the server at the full rate for a while, because a handover is about to happen
    GET /test-disk  200 write to the data disk now, because another member is about to leave
    GET /schema   200 the digest of each bucket of definitions; /schema/BUCKET lists one bucket
    GET /metrics  200 the status and the certificate expiry times, for Prometheus

Responses come from a poll that is at most a second old. If the agent was paused or its server hangs, the role checks
return 504: HAProxy then sends no new connections, but keeps the existing ones. A request whose X-Galera-Cluster header
names another cluster gets 503, because this address may have belonged to a member of that cluster.
"""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable
from dataclasses import replace

from swarmbook.agent.binlog_space import was_purged_recently
from swarmbook.agent.http_server import Pollers, Server
from swarmbook.agent.lost_names import LostNames
from swarmbook.agent.peer_outages import PeerOutages
from swarmbook.agent.peers import own_report
from swarmbook.agent.polling import MAX_STATUS_AGE_S, STABLE_AFTER_S
from swarmbook.agent.schema_monitor import SchemaMonitor
from swarmbook.agent.stalls import Progress
from swarmbook.agent.status import Status, divergence_metrics, metrics, stall_metric


class Publisher:
    """Holds the published status, and answers HTTP requests from it.

    Only the control loop writes ``status`` and ``handing_over``; any thread may read them. A status is immutable, so
    readers need no lock. The HTTP thread runs :meth:`answer` and :meth:`may_delay`. Any thread may call :meth:`wake`.
    """

    def __init__(
        self,
        cluster: str,
        name: str,
        network: str,
        stop: threading.Event,
        progress: Callable[[], Progress],
        test_disk: Callable[[], None],
    ) -> None:
        self._cluster = cluster
        self._name = name
        self._network = network
        self._stop = stop
        self._status = Status()
        self._progress = progress
        self._test_disk = test_disk
        # During a handover, the control loop does not poll. This flag keeps the status from expiring meanwhile.
        self.handing_over = False
        self.last_change = time.monotonic()
        self.pollers = Pollers()
        self.peer_outages = PeerOutages()
        self.lost_names = LostNames()
        self.schema_monitor = SchemaMonitor(progress, lambda: self.peer_outages.schemas)
        self.http = Server(self.answer, self.pollers, self.may_delay)

    @property
    def status(self) -> Status:
        """The published status. A change releases the delayed HTTP responses."""
        return self._status

    @status.setter
    def status(self, status: Status) -> None:
        previous, self._status = self._status, status
        if (
            replace(previous, observed_at=status.observed_at, replica=status.replica, position=status.position)
            != status
        ):
            self.wake()
            self.http.changed()

    def wake(self) -> None:
        """Record a change, so that the control loop polls at the full rate and responses are not delayed."""
        self.last_change = time.monotonic()

    def is_stable(self) -> bool:
        """Tell whether nothing has changed for a while, and the agent has not been asked to stop."""
        return time.monotonic() - self.last_change > STABLE_AFTER_S and not self._stop.is_set()

    def may_delay(self, path: str) -> bool:
        """Tell whether a response may be delayed.

        A delayed response makes HAProxy slower to detect an unresponsive writer. That matters only if
        ``galera_network`` is ``fast``, so the writer's response to ``/writer`` is never delayed there.
        """
        urgent = path == "/writer" and self.status.writer == 200 and self._network == "fast"
        return not urgent and self.is_stable() and time.monotonic() - self.status.observed_at <= MAX_STATUS_AGE_S

    def answer(self, path: str, cluster: str = "") -> tuple[int, str]:
        """Return the HTTP status and body for a path. An empty ``cluster`` means this cluster."""
        if cluster not in ("", self._cluster):
            return 503, f"of {self._cluster}"
        status = self.status
        fresh = self.handing_over or time.monotonic() - status.observed_at <= MAX_STATUS_AGE_S
        writer, reader, reads = (status.writer, status.reader, status.reads) if fresh else (504, 504, 504)
        if path == "/":
            report = own_report()
            body = {
                "member": self._name,
                "writer": writer == 200,
                "reader": reader == 200,
                "leaving": writer == 404,
                "read_only": status.read_only,
                "state": status.state,
                "primary": status.primary,
                "members": status.members,
                "term": status.term,
                "writer_is": status.writer_name,
                "asked": status.asked,
                "fresh": fresh,
                "why": status.why,
                "reads": reads == 200,
                "full": status.full,
                "changing": status.changing,
                "standby": status.standby() if status.follows else None,
                "blocked_by": status.blocked_by,
                "component": status.component,
                "history": status.history,
                "forks": report.pop("forks", []),
                "startup": report,
                "progress": vars(self._progress()),
                "lagging": self._progress().lags,
                "position": status.position,
                "schema": self.schema_monitor.summary() | vars(self.schema_monitor.findings),
                "corrections": os.environ.get("GALERA_CORRECTIONS") != "no",
                "lost_names": self.lost_names.members,
                "logs_purged": was_purged_recently(),
                "clock": time.time(),
                # During a rolling upgrade, members of release 0.1.0 ignore "forks" unless this key is present.
                "view": None,
            }
            return 200, json.dumps(body)
        if path.startswith("/schema"):
            return 200, json.dumps(self.schema_monitor.answer(path.removeprefix("/schema").lstrip("/")))
        if path == "/wake":
            self.wake()
            return 200, status.state
        if path == "/test-disk":
            self._test_disk()
            return 200, status.state
        if path == "/metrics":
            gauges = metrics(
                status,
                writer=writer == 200,
                reader=reader == 200,
                fresh=fresh,
                waits_for=own_report().get("waits_for", ()),
            )
            # A member outside the primary component does not know the other members' current addresses.
            outages = self.peer_outages.metrics() if fresh and status.primary else []
            findings = self.schema_monitor.findings
            divergence = divergence_metrics(findings.differing, findings.uncompared)
            return 200, "\n".join([stall_metric(self._progress()), *outages, *divergence, gauges])
        if path == "/reader" and self.schema_monitor.findings.outvoted:
            return 503, status.state
        code = {"/writer": writer, "/reader": reads if cluster else reader}.get(path, 400)
        return code, status.state
