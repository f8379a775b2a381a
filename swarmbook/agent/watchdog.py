"""Measure the member's progress, and carry out the decisions of :mod:`swarmbook.agent.stalls`.

The watchdog has its own thread and connection, because the control loop's statements wait when commits have stopped.
It uses SHOW where it can: a query on information_schema may need a temporary table on the disk that has failed.
"""

from __future__ import annotations

import contextlib
import signal
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from swarmbook.agent import datadir, peers, stalls, vitals
from swarmbook.agent.client import Client, ServerError, ServerNotListening
from swarmbook.agent.eviction import signal_server
from swarmbook.agent.flow_control import FlowControl
from swarmbook.agent.log import log
from swarmbook.agent.paths import NO_REMEDIES_MARKER, SAVED_VIEW
from swarmbook.agent.sessions import (
    LOCKS_QUERY,
    Session,
    blocking_session,
    global_lock_waiters,
    is_deadlocked,
    parse_sessions,
    schema_change_blockers,
)
from swarmbook.agent.stalls import Progress, Remedy
from swarmbook.agent.status import Status

_INTERVAL_S = 1.0
_TIMEOUT_S = 2.0
#: The most that one watchdog check adds to a fault's duration, in seconds. This limit excludes time in which the whole
#: container was frozen.
_MAX_ROUND_S = 2.5
#: Seconds that the other members get for a requested test write.
_DISK_PROOF_WAIT_S = 0.3
#: Seconds that a deadlocked server gets to leave the group in order.
_MAX_LEAVE_S = 20.0
_STATUS_QUERY = "SHOW GLOBAL STATUS LIKE 'wsrep%'; SELECT 'read_only', @@read_only;"
_OLDEST_STATEMENTS_QUERY = "SELECT ID FROM information_schema.PROCESSLIST ORDER BY QUERY_ID;"


class Watchdog:
    """Watches the member ``name``. Any thread may read ``progress``.

    Args:
        published: Returns the agent's status.
        recent_peers: Returns the other members' progress, which may be a few seconds old.
    """

    def __init__(
        self, name: str, published: Callable[[], Status], recent_peers: Callable[[], Sequence[Progress]]
    ) -> None:
        self._server = Client()
        self._published = published
        self._recent_peers = recent_peers
        self._status: Mapping[str, str] = {}  # the server's last answer; empty unless it was serving
        self._durations: dict[str, float] = {}
        self._last_round = time.monotonic()
        self._positions: deque[int] = deque(maxlen=stalls.POSITION_WINDOW_S)
        self._finished_writes = 0
        self._needed_since: float | None = None
        self._shutdown_began: float | None = None
        self._flow_control = FlowControl(self._server)
        self._progress = Progress(name, suspended=self._flow_control.suspended)
        self.disk = vitals.DiskCheck()

    @property
    def progress(self) -> Progress:
        return replace(self._progress, disk_age_s=self.disk.age_s)

    @property
    def lock_wait_s(self) -> float:
        """Seconds for which sessions have waited for the global read lock, or behind a request for it."""
        return self._durations.get("global lock", 0.0)

    @property
    def _is_writer(self) -> bool:
        return self._published().writer_name == self._progress.name

    def run(self) -> None:
        """Check the member for as long as the process lives."""
        while True:
            started = time.monotonic()
            with contextlib.suppress(ServerError):
                self._check()
            time.sleep(max(started + _INTERVAL_S - time.monotonic(), 0.1))

    def _check(self) -> None:
        sessions = self._observe()
        me = self._progress
        if self._shutdown_began is not None:
            self._finish_shutdown(time.monotonic() - self._shutdown_began)
            return
        if not self._status or NO_REMEDIES_MARKER.exists():
            return
        if me.fault == stalls.DEADLOCK:
            self._end_deadlock()
            return
        if me.fault and self._must_leave():
            # Kill the server before logging, because the log may be on the disk that has failed.
            signal_server(signal.SIGKILL)
            if me.fault == stalls.FULL_DISK:  # the server may just have failed to apply a change
                with contextlib.suppress(OSError):
                    datadir.mark_unsafe()
            log(f"this member leaves the cluster, because {me.fault}")
            return
        if not sessions:
            return
        self._limit_backlog(sessions)
        if self._durations.get("blocked change", 0.0) >= stalls.MAX_BLOCKED_S:
            self._unblock_schema_change(sessions)
        if me.lag_s >= stalls.MAX_SERVED_LAG_S and self._published().term:
            stale = [session for session in sessions if session.is_remote and not session.blocks_appliers]
            self._end(stale, f"this member is {me.lag_s} s behind")
        if me.stalled_s >= stalls.MAX_LOCK_REQUEST_S:
            self._cancel_lock_request(sessions)

    def _end_deadlock(self) -> None:
        if stalls.must_stop_deadlocked_server(self._progress, self._peers()):
            signal_server(signal.SIGTERM)
            self._shutdown_began = time.monotonic()
            log(f"this member leaves the cluster, because {stalls.DEADLOCK}")

    def _finish_shutdown(self, waited_s: float) -> None:
        """Kill the server once it has left the group, because its shutdown would wait for the appliers for ever."""
        # Galera removes the saved view after it has left. Killing the server earlier could cost the others their quorum.
        # If it cannot leave, commits would never continue. The saved view then restores the quorum after the restart.
        if not SAVED_VIEW.exists() or waited_s >= _MAX_LEAVE_S:
            signal_server(signal.SIGKILL)
            self._shutdown_began = None

    def _must_leave(self) -> bool:
        peers.fetch(self._addresses(), path="/test-disk", timeout_s=peers.BRIEF_TIMEOUT_S)
        time.sleep(_DISK_PROOF_WAIT_S)
        return stalls.must_leave(self._progress, self._peers())

    def _limit_backlog(self, sessions: Sequence[Session]) -> None:
        me = self._progress
        flow_control = self._flow_control
        queue = int(self._status["local_recv_queue"])
        if me.suspended and not me.blocked and flow_control.has_caught_up(queue):
            flow_control.restore()
        if not me.blocked and not flow_control.suspended:
            self._needed_since = None
            return
        others = self._peers()
        needed_s = self._time_needed(others)
        full = flow_control.is_full(queue)
        remedy = stalls.remedy_for_backlog(me, others, needed_s=needed_s, backlog_full=full)
        if remedy is Remedy.SUSPEND_FLOW_CONTROL:
            flow_control.suspend(running_appliers=int(self._status["applier_thread_count"]))
        elif remedy is Remedy.RESTORE_FLOW_CONTROL:
            flow_control.restore()
        elif remedy is Remedy.END_LOCKS:
            holders = [session for session in sessions if session.blocks_appliers]
            if not (me.stalled_s or full) and needed_s < stalls.MAX_BACKUP_STAGE_S:
                holders = [session for session in holders if not session.holds_backup_stage]
            self._end(holders, "its lock keeps this member from catching up")
            flow_control.restore()

    def _unblock_schema_change(self, sessions: Sequence[Session]) -> None:
        # Only a change that has been replicated holds up all commits. Any other member has then applied it.
        if self._progress.size == 1 or stalls.is_behind_another_member(self._progress, self._peers()):
            self._end(schema_change_blockers(sessions), "it blocks a schema change, which holds up all commits")

    def _time_needed(self, others: Sequence[Progress]) -> float:
        now = time.monotonic()
        if not stalls.is_needed(self._progress, others):
            self._needed_since = None
            return 0.0
        if self._needed_since is None:
            self._needed_since = now
        return now - self._needed_since

    def _end(self, sessions: Iterable[Session], reason: str) -> None:
        for session in sessions:
            self._server.query(f"KILL {session.id};")
            log(f"ended {session}, because {reason}")

    def _cancel_lock_request(self, sessions: Sequence[Session]) -> None:
        waiters = {str(session.id): session for session in global_lock_waiters(sessions)}
        if len(waiters) < 2:
            return
        oldest_first = (row[0] for row in self._server.query(_OLDEST_STATEMENTS_QUERY))
        queue = [waiters[id] for id in oldest_first if id in waiters]
        # A write that began just before the request can still queue behind it.
        requester = min(queue, key=lambda session: not session.requests_global_lock, default=None)
        if requester is not None and requester.is_client:
            self._server.query(f"KILL QUERY {requester.id};")
            log(f"cancelled the request of {requester} for the global read lock, because it blocks all writes")

    def _observe(self) -> list[Session]:
        """Update ``progress``, and return the sessions. There are none if the server does not respond."""
        answered, sessions = self._query_server()
        status = self._status
        before = self._progress
        if not status:
            self._progress = Progress(before.name)
            self._durations = {}
            self._positions.clear()
            return []
        position = int(status["last_committed"])
        idle = position == before.position
        self._record_position(position)
        durations = self._update_durations(self._conditions(sessions, answered=answered, idle=idle))
        fault = stalls.first_overdue_fault(durations)
        stalled_s = durations.get("stall", 0.0)
        cause = fault or (stalls.DEADLOCK if stalls.DEADLOCK in durations else blocking_session(sessions))
        cause = cause or "it is busy with a large transaction, or waits for another member"
        in_view = status["evs_state"] == "OPERATIONAL" or stalls.HUNG_SERVER in durations
        suspended = self._flow_control.suspended
        me = Progress(
            name=before.name,
            history=status["cluster_state_uuid"],
            size=int(status["cluster_size"]) if in_view else 0,
            synced=status["local_state_comment"] == "Synced" and not suspended,
            position=position,
            backlog_s=durations.get("backlog", 0.0),
            fault=fault,
            stalled_s=stalled_s,
            cause=cause if stalled_s >= stalls.REPORT_AFTER_S else "",
            recent_positions=tuple(self._positions),
            holds_locks=any(session.blocks_appliers for session in sessions),
            suspended=suspended,
            paused=status["flow_control_active"] == "true",
        )
        self._progress = me if self._is_writer or me.size == 1 else self._with_lag(me, sessions, idle=idle)
        return sessions

    def _with_lag(self, me: Progress, sessions: Sequence[Session], *, idle: bool) -> Progress:
        # Also use the member's own queue, because the members that are ahead may be unreachable.
        lag_s = max(stalls.lag_s(me, self._recent_peers()), int(self._durations.get("queue", 0)))
        applier_waits = any(session.is_applier and session.waits_for_lock for session in sessions)
        # A global lock pauses the appliers inside Galera, where their state does not show it.
        # The lock also delays a membership change, so this member would not notice that the writer has left.
        has_work = lag_s > 0 or self._writer_is_missing()
        paused = has_work and any(session.holds_global_lock for session in sessions)
        return replace(me, lag_s=lag_s, blocked=idle and me.holds_locks and (applier_waits or paused))

    def _writer_is_missing(self) -> bool:
        writer = self._published().writer_name
        serving = [peer.name for peer in self._recent_peers() if peer.size]
        return bool(writer) and writer not in serving

    def _record_position(self, position: int) -> None:
        seconds = int(time.monotonic()) - int(self._last_round)
        self._positions.extend([position] * min(seconds, 3))

    def _conditions(self, sessions: Sequence[Session], *, answered: bool, idle: bool) -> dict[str, bool]:
        status = self._status
        fault = self._progress.fault
        writable = status["read_only"] in ("0", "OFF")
        waiting = idle and writable and any(session.waits_to_commit for session in sessions)
        # If another member has triggered flow control, this member is not to blame for the waiting clients.
        blocks_clients = waiting and status["flow_control_active"] != "true"
        # On a failed disk, a write can hang in any state, or fail at once.
        has_writes = not answered or fault == stalls.FULL_DISK or any(session.is_writing for session in sessions)
        fails_writes = bool(fault) and writable and has_writes
        explained = any(session.waits_for_lock or session.changes_schema for session in sessions)
        changes_schema = any(session.changes_schema for session in sessions)
        if self._finished_writes != self.disk.finished_writes:  # a disk that finishes its writes is slow, not hung
            self._finished_writes = self.disk.finished_writes
            self._durations.pop(stalls.HUNG_DISK, None)
        return {
            "backlog": idle and (not answered or blocks_clients or status["local_recv_queue"] != "0"),
            "queue": idle and status["local_recv_queue"] != "0" and not changes_schema,
            "stall": idle and (blocks_clients or fails_writes or status["flow_control_requested"] == "true"),
            "global lock": any(session.waits_for_global_lock for session in sessions),
            "blocked change": idle and bool(schema_change_blockers(sessions)),
            stalls.FULL_DISK: self.disk.full,
            stalls.HUNG_DISK: idle and self.disk.writing and not changes_schema,
            stalls.HUNG_SERVER: not answered and not vitals.server_is_busy(),
            stalls.DEADLOCK: idle and is_deadlocked(sessions),
            stalls.HUNG_COMMIT: waiting and not explained and self._is_lagging_writer(),
        }

    def _is_lagging_writer(self) -> bool:
        return (
            self._is_writer and not vitals.server_is_busy() and stalls.is_behind_majority(self._progress, self._peers())
        )

    def _query_server(self) -> tuple[bool, list[Session]]:
        try:
            rows = self._server.query(_STATUS_QUERY, timeout_s=_TIMEOUT_S)
            status = {row[0].removeprefix("wsrep_"): row[1] for row in rows if len(row) == 2}
            serves = (status.get("cluster_status"), status.get("ready")) == ("Primary", "ON") and "read_only" in status
            self._status = status if serves else {}
            if not serves:
                return True, []
            return True, parse_sessions(self._server.query("SHOW PROCESSLIST;", LOCKS_QUERY, timeout_s=_TIMEOUT_S))
        except ServerError as error:
            if isinstance(error, ServerNotListening) or any(f"ERROR {code}" in str(error) for code in (1040, 1045)):
                self._status = {}  # the server has stopped, or it is responsive but refuses the login
            return False, []

    def _update_durations(self, conditions: Mapping[str, bool]) -> Mapping[str, float]:
        """Return the seconds for which each true condition has been true without interruption."""
        now = time.monotonic()
        round_s = min(now - self._last_round, _MAX_ROUND_S)
        self._last_round = now
        self._durations = {name: self._durations.get(name, 0.0) + round_s for name, true in conditions.items() if true}
        return self._durations

    def _addresses(self) -> list[str]:
        hosts = (address.partition(":")[0] for address in self._status["incoming_addresses"].split(","))
        return [host for host in hosts if host[:1].isdecimal()]

    def _peers(self) -> list[Progress]:
        members = peers.read_progress(peers.fetch(self._addresses()).values())
        return [member for member in members if member.name != self._progress.name]
