"""Measure the member's progress, and carry out the decisions of :mod:`swarmbook.agent.stalls`.

The watchdog has its own thread and connection, because the control loop's statements wait when commits have stopped.
It uses SHOW where it can: a query on information_schema may need a temporary table on the disk that has failed.
"""

from __future__ import annotations

import contextlib
import json
import signal
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from swarmbook.agent import peers, stalls, vitals
from swarmbook.agent.client import Client, ServerError, ServerNotListening
from swarmbook.agent.eviction import signal_server
from swarmbook.agent.flow_control import FlowControl
from swarmbook.agent.log import log
from swarmbook.agent.stalls import Progress, Session

_INTERVAL_S = 1.0
_TIMEOUT_S = 2.0
#: The most that one watchdog check adds to a fault's duration, in seconds. This limit excludes time in which the whole
#: container was frozen.
_MAX_ROUND_S = 2.5
_STATUS_QUERY = "SHOW GLOBAL STATUS LIKE 'wsrep%'; SELECT 'read_only', @@read_only;"
#: The sessions that hold the global read lock, or a lock from LOCK TABLES or FLUSH TABLES.
_LOCK_HOLDERS = (
    "SELECT THREAD_ID FROM information_schema.METADATA_LOCK_INFO WHERE LOCK_MODE RLIKE 'FTWRL|WAIT_|_NO_|READ_ONLY';"
)


class Watchdog:
    """Watches the member ``name``. Any thread may read ``progress`` and ``flow_control.suspended``."""

    def __init__(self, name: str, is_writer: Callable[[], bool]) -> None:
        self._server = Client()
        self._is_writer = is_writer
        self._status: Mapping[str, str] = {}  # the server's last answer; empty unless it was serving
        self._durations: dict[str, float] = {}
        self._last_round = time.monotonic()
        self._wakeups = ""
        self._finished_writes = 0
        self.disk = vitals.DiskCheck()
        self.flow_control = FlowControl(self._server)
        self.progress = Progress(name)

    def run(self) -> None:
        """Check the member for as long as the process lives."""
        while True:
            started = time.monotonic()
            with contextlib.suppress(ServerError):
                self._check()
            time.sleep(max(started + _INTERVAL_S - time.monotonic(), 0.1))

    def _check(self) -> None:
        sessions = self._observe()
        me = self.progress
        status = self._status
        if me.fault and stalls.must_leave(me, self._peers()):
            # Kill the server before logging, because the log may be on the disk that has failed.
            signal_server(signal.SIGKILL)
            log(f"this member leaves the cluster, because {me.fault}")
        elif status.get("flow_control_requested") == "true":
            if not self._is_writer() and stalls.must_suspend_flow_control(sessions, me.stalled_s):
                self.flow_control.suspend()
        elif status:
            self.flow_control.restore(int(status["local_recv_queue"]))
        if me.stalled_s >= stalls.MAX_LOCK_REQUEST_S:
            for session in (each for each in sessions if each.requests_global_lock):
                self._server.query(f"KILL QUERY {session.id};")
                log(f"cancelled the request of {session} for the global read lock, because it blocks all writes")

    def _observe(self) -> list[Session]:
        """Update ``progress``, and return the sessions if the member has committed nothing since the last round."""
        answered, sessions = self._query_server()
        status = self._status
        before = self.progress
        if not status:
            self.progress = Progress(before.name)
            self._durations = {}
            return []
        position = int(status["last_committed"])
        writable = status["read_only"] in ("0", "OFF")
        idle = position == before.position
        waiting = writable and any(each.waits_to_commit for each in sessions)
        # If another member has triggered flow control, this member is not to blame for the waiting clients.
        blocks_clients = waiting and status["flow_control_active"] != "true"
        blocker = stalls.blocking_session(sessions, self._lock_holders(sessions))
        previous_wakeups = self._wakeups
        self._wakeups = vitals.supervisor_wakeups()
        hung = not answered and not vitals.server_is_busy()
        failed = before.fault not in ("", stalls.HUNG_SUPERVISOR) and (writable or not answered)
        unexplained = waiting and not blocker and not any(each.waits_for_lock for each in sessions)
        if self._finished_writes != self.disk.finished_writes:  # a disk that finishes its writes is slow, not hung
            self._finished_writes = self.disk.finished_writes
            self._durations.pop(stalls.HUNG_DISK, None)
        durations = self._update_durations(
            {
                "backlog": idle and (not answered or blocks_clients or status["local_recv_queue"] != "0"),
                "stall": idle and (blocks_clients or status["flow_control_requested"] == "true" or failed),
                stalls.FULL_DISK: self.disk.full,
                stalls.HUNG_DISK: idle and self.disk.writing and not any(each.changes_schema for each in sessions),
                stalls.HUNG_SERVER: hung,
                stalls.HUNG_COMMIT: unexplained and self._is_lagging_writer(),
                stalls.HUNG_SUPERVISOR: self._wakeups == previous_wakeups,
            }
        )
        fault = stalls.first_overdue_fault(durations)
        stalled_s = durations.get("stall", 0.0)
        cause = fault or blocker or "it is busy with a large transaction, or waits for another member"
        self.progress = Progress(
            name=before.name,
            history=status["cluster_state_uuid"],
            size=int(status["cluster_size"]) if status["evs_state"] == "OPERATIONAL" or hung else 0,
            synced=status["local_state_comment"] == "Synced" and not self.flow_control.suspended,
            position=position,
            backlog_s=durations.get("backlog", 0.0),
            fault=fault,
            stalled_s=stalled_s,
            cause=cause if stalled_s >= stalls.REPORT_AFTER_S else "",
        )
        return sessions

    def _is_lagging_writer(self) -> bool:
        return (
            self._is_writer()
            and not vitals.server_is_busy()
            and stalls.is_behind_majority(self.progress, self._peers())
        )

    def _query_server(self) -> tuple[bool, list[Session]]:
        try:
            rows = self._server.query(_STATUS_QUERY, timeout_s=_TIMEOUT_S)
            status = {row[0].removeprefix("wsrep_"): row[1] for row in rows if len(row) == 2}
            serves = (status.get("cluster_status"), status.get("ready")) == ("Primary", "ON") and "read_only" in status
            self._status = status if serves else {}
            if not serves or int(status["last_committed"]) != self.progress.position:
                return True, []
            return True, parse_sessions(self._server.query("SHOW PROCESSLIST;", timeout_s=_TIMEOUT_S))
        except ServerError as error:
            if isinstance(error, ServerNotListening) or any(f"ERROR {code}" in str(error) for code in (1040, 1045)):
                self._status = {}  # the server has stopped, or it is responsive but refuses the login
            return False, []

    def _lock_holders(self, sessions: Iterable[Session]) -> list[int]:
        if any(each.waits_for_lock for each in sessions):
            with contextlib.suppress(ServerError):
                rows = self._server.query(_LOCK_HOLDERS, timeout_s=_TIMEOUT_S)
                return [int(row[0]) for row in rows if row[0].isdecimal()]
        return []

    def _update_durations(self, conditions: Mapping[str, bool]) -> Mapping[str, float]:
        """Return the seconds for which each true condition has been true without interruption."""
        now = time.monotonic()
        round_s = min(now - self._last_round, _MAX_ROUND_S)
        self._last_round = now
        self._durations = {name: self._durations.get(name, 0.0) + round_s for name, true in conditions.items() if true}
        return self._durations

    def _peers(self) -> list[Progress]:
        addresses = (each.partition(":")[0] for each in self._status["incoming_addresses"].split(","))
        found = map(parse_progress, peers.fetch(each for each in addresses if each[:1].isdecimal()).values())
        return [each for each in found if each is not None and each.name != self.progress.name]


def parse_sessions(rows: Iterable[list[str]]) -> list[Session]:
    """Parse the output of SHOW PROCESSLIST."""
    return [
        Session(
            id=int(row[0]),
            user=row[1],
            seconds=int(row[5]) if row[5].isdecimal() else 0,
            state=row[6],
            statement=row[7].replace("\\n", " "),
        )
        for row in rows
        if len(row) >= 8
    ]


def parse_progress(answer: bytes) -> Progress | None:
    """Parse an agent's response to ``GET /``. Return None if it is invalid, or if the agent reports no progress."""
    try:
        values = json.loads(answer.partition(b"\r\n\r\n")[2])["progress"]
        empty = Progress("")
        return replace(empty, **{name: type(default)(values[name]) for name, default in vars(empty).items()})
    except (ValueError, KeyError, TypeError, OverflowError, RecursionError):
        return None
