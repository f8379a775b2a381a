"""A member's agent: keeps the writer writable and the other members read-only, and reports the role over HTTP.

    GET /writer   200 writable writer; 404 draining before a handover; 503 not the writer
    GET /reader   200 Synced; 503 not Synced
                  With X-Galera-Cluster: 200 accepts readers; 404 draining; 503 not a reader
    GET /         200 the full status as JSON
    GET /wake     200 poll the server at the full rate for a while, because a handover is about to happen
    GET /metrics  200 the status and the certificate expiry times, for Prometheus

Responses come from a poll that is at most a second old. If the agent was paused or its server hangs, the role checks
return 504: HAProxy then sends no new connections, but keeps the existing ones. A request whose X-Galera-Cluster header
names another cluster gets 503, because this address may have belonged to a member of that cluster.

The agent queries the server through a persistent ``mariadb`` client on the Unix socket.

Environment: GALERA_CLUSTER, GALERA_MEMBER, GALERA_EVENTS. On SIGTERM, a writer hands over before the agent exits.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timezone

from swarmbook.agent import commit_index, durability
from swarmbook.agent.client import LOCK_TIMEOUT_S, QUERY_TIMEOUT_S, Client, NoServer, ServerError
from swarmbook.agent.election import Action, Decision, MemberId, Memory, Observation, Row, decide
from swarmbook.agent.events import Events
from swarmbook.agent.eviction import Eviction, signal_server
from swarmbook.agent.evs_timeouts import LARGE, PATIENT, TimeoutPolicy, as_options, statements
from swarmbook.agent.http_server import Pollers, Server
from swarmbook.agent.links import Links
from swarmbook.agent.paths import SAVED_VIEW
from swarmbook.agent.peers import PORT, own_report
from swarmbook.agent.polling import MAX_STATUS_AGE_S, POLL_INTERVAL_S, STABLE_AFTER_S, PollInterval
from swarmbook.agent.replica import QUERY as _REPLICATION_QUERY
from swarmbook.agent.replica import ReplicaControl, read_following
from swarmbook.agent.status import Status, metrics

#: Maximum time between draining HAProxy and setting read_only, in seconds. HAProxy checks every 100 ms, or less often
#: under load. Existing sessions continue meanwhile. Without the drain, a new client would fail at the fence and again
#: on its retry.
DRAIN_TIMEOUT_S = 5.0

_STATUS_VARIABLES = (
    "wsrep_cluster_status",
    "wsrep_cluster_state_uuid",
    "wsrep_local_state_comment",
    "wsrep_ready",
    "wsrep_gcomm_uuid",
    "wsrep_cluster_conf_id",
    "wsrep_evs_state",
    "Threads_connected",
)
_VARIABLES = ("read_only", "event_scheduler", "max_connections", durability.VARIABLE)
_ELECTION_QUERY = "SELECT 'row', term, uuid, name, asked FROM swarmbook.writer WHERE id = 1;"
#: The sessions that fencing must kill, including those still logging in. Server threads and accounts that may write
#: despite read_only are excluded.
_CLIENT_SESSIONS = (
    "SELECT 'id', ID FROM information_schema.PROCESSLIST WHERE USER NOT IN ('root', 'mysql', 'system user', 'event_scheduler') "
    "AND COMMAND <> 'Daemon' AND CONCAT('''', USER, '''@''%''') NOT IN "
    "(SELECT GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE IN ('READ_ONLY ADMIN', 'READ ONLY ADMIN'))"
)

#: Client sessions that wait for the fence's read lock. Such a session may hold a row lock that blocks a statement which
#: the read lock is waiting for, and that deadlock would last until LOCK_TIMEOUT_S. Committing sessions are not killed,
#: because their clients could not know the outcome.
_BLOCKED_SESSIONS = f"{_CLIENT_SESSIONS} AND STATE = 'Waiting for backup lock' AND INFO NOT LIKE 'COMMIT%'"
#: Seconds between attempts to kill those sessions while the fence waits for its lock.
KILL_INTERVAL_S = 0.1
#: Seconds between two rounds of the writer's background work.
_WRITER_TASKS_INTERVAL_S = 0.5


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, (f"{datetime.now(timezone.utc):%FT%T.%f}"[:-3] + f"Z agent: {text}\n").encode())


class Agent:
    """The control loop of one member: observes the server, decides, acts and publishes the status."""

    def __init__(self, cluster: str, name: str) -> None:
        self._cluster, self._name = cluster, name
        self._server = Client()
        self._memory = Memory()
        self._replication = ReplicaControl(self._server.query, log)
        self._network = os.environ.get("GALERA_NETWORK", "lan")
        self._timeout_policy = TimeoutPolicy(self._network)
        self._links = Links()
        self._eviction = Eviction()
        self._causal_view = ""  # the last view in which the election row was read with wsrep_sync_wait
        self._current_view = ""
        self._handing_over = False
        self._last_poll = 0.0
        self._last_logged = self._local_state = self._cluster_status = self._cluster_uuid = ""
        self._membership_changing = self._connections_full = self._scheduler_on = False
        self._elected = threading.Event()  # set while this member is the writer and writable
        self._other_readers_exist = False  # on the writer: whether another member can serve reads
        self._addresses: dict[str, str] = {}
        self._peers: list[str] = []
        self._status = Status()
        self._last_change = time.monotonic()
        self.pollers = Pollers()
        self.http = Server(self.answer, self.pollers, self._may_hold)
        self.stop = threading.Event()

    @property
    def status(self) -> Status:
        """The published status. A change releases the delayed HTTP responses."""
        return self._status

    @status.setter
    def status(self, status: Status) -> None:
        previous, self._status = self._status, status
        if replace(previous, observed_at=status.observed_at, replica=status.replica) != status:
            self._last_change = time.monotonic()
            self.http.changed()

    def _is_stable(self) -> bool:
        return time.monotonic() - self._last_change > STABLE_AFTER_S and not self.stop.is_set()

    def _may_hold(self, path: str) -> bool:
        """Tell whether a response may be delayed.

        A delay postpones detecting an unresponsive writer, which matters only on a fast network.
        """
        urgent = path == "/writer" and self.status.writer == 200 and self._network == "fast"
        return not urgent and self._is_stable() and time.monotonic() - self.status.observed_at <= MAX_STATUS_AGE_S

    def run(self) -> None:
        """Run the control loop until the agent is asked to stop and has handed over the writer role."""
        deadline, interval = 0.0, PollInterval()
        while True:
            started, answered, listening, view = time.monotonic(), True, True, _view_version()
            if self.stop.is_set() and not self._memory.stopping:
                self._memory = replace(self._memory, stopping=True)
                deadline = started + 10
            try:
                done = self._step()
            except ServerError as error:
                self._log_change(f"the server does not respond: {error}")
                self.status = replace(Status(), why=str(error))
                self._causal_view = self._cluster_status = ""
                done, answered, listening = True, False, not isinstance(error, NoServer)
            if (signal_to_send := self._eviction.next_signal(self._cluster_status, time.monotonic())) is not None:
                log(f"the server has left the cluster and cannot rejoin; sending {signal_to_send.name} to restart it")
                signal_server(signal_to_send)
            if self._memory.stopping and (done or time.monotonic() > deadline):
                return
            took_s = time.monotonic() - started
            idle = not self.status.term or (self._is_stable() and self.status.reader == 200)
            self._sleep(
                interval.pause(took_s, answered=answered, idle=idle, listening=listening), view, wake_on_change=idle
            )

    def _sleep(self, seconds: float, view: object, *, wake_on_change: bool) -> None:
        """Sleep until the next poll. With ``wake_on_change``, run cheap checks meanwhile and return on a change."""
        deadline, last_change = time.monotonic() + seconds, self._last_change
        while wake_on_change and deadline - time.monotonic() > POLL_INTERVAL_S:
            time.sleep(POLL_INTERVAL_S)
            broken = self._timeout_policy.is_short and self._links.broken(self._peers)
            if broken or view != _view_version() or (self.status.writer == 200 and not self._is_still_writer()):
                self._last_change = time.monotonic()
            if self._last_change != last_change or self.stop.is_set():
                return
        time.sleep(max(deadline - time.monotonic(), 0.0))

    def _is_still_writer(self) -> bool:
        """Tell whether the election row is unchanged.

        Dirty reads are turned off, so that the query fails as soon as quorum is lost.
        """
        with contextlib.suppress(ServerError):
            rows = self._server.query(
                "SET SESSION wsrep_dirty_reads = OFF;", _ELECTION_QUERY, "SET SESSION wsrep_dirty_reads = ON;"
            )
            return [[*row[:2], *row[3:]] for row in rows] == [["row", str(self.status.term), self._name, ""]]
        return False

    def _step(self) -> bool:
        """Observe, decide and act once. Return True if this member has no writer role to hand over."""
        started = time.monotonic()
        observation = self._observe(causal=False)
        if time.monotonic() - self._last_poll > MAX_STATUS_AGE_S and self._last_poll:
            # The agent or its server was frozen, so the others may have elected a new writer. Galera would reject this
            # member's commits. Require a new causal read before reporting it as the writer.
            self._causal_view = ""
            observation = self._observe(causal=False)
        self._last_poll = started
        is_writer = observation.row is not None and observation.row.writer.uuid == observation.me.uuid
        if (
            is_writer
            and observation.row is not None
            and (self._memory.stopping or observation.row.asked or not observation.synced)
        ):
            self._memory = replace(self._memory, candidates=tuple(self._synced_candidates(observation)))
        decision = decide(observation, self._memory, time.monotonic())
        if decision.action is Action.CAUSAL_READ:
            observation = self._observe(causal=True)
            decision = decide(observation, decision.memory, time.monotonic())
        self._memory = decision.memory
        if decision.action not in (Action.NOTHING, Action.CAUSAL_READ):
            self._log_change(f"{decision.action.value}: {decision.why}")
        if self._act(decision, observation):  # observe again to publish the result of the action
            observation = self._observe(causal=False)
            if (
                decision.action is Action.CLAIM
                and observation.row is not None
                and observation.row.writer.uuid == observation.me.uuid
            ):
                return self._step()  # clients are waiting, so open without a pause
        self._replication.reconcile(
            observation.following, observation.serves, is_writer and not self._memory.stopping, time.monotonic()
        )
        self._publish_status(observation)
        if self._scheduler_on and observation.row is not None and not self._elected.is_set():
            self._server.query("SET GLOBAL event_scheduler = OFF;")
        self._update_evs_timeouts(observation)
        return observation.row is None or observation.row.writer.uuid != observation.me.uuid or not observation.primary

    # -- observing -------------------------------------------------------------------------------------------------

    def _observe(self, *, causal: bool) -> Observation:
        # A causal read waits until this member has applied everything that the cluster has committed, or times out.
        # With dirty reads, the server ignores wsrep_sync_wait.
        session = "SET SESSION wsrep_sync_wait = {}, wsrep_dirty_reads = {};".format
        row = [session(1, "OFF"), _ELECTION_QUERY, session(0, "ON")] if causal else [_ELECTION_QUERY]
        names = ", ".join(f"'{name}'" for name in _STATUS_VARIABLES)
        rows = self._server.query(
            *row,
            _REPLICATION_QUERY,
            f"SHOW GLOBAL STATUS WHERE Variable_name IN ({names});",
            " UNION ALL ".join(f"SELECT '{name}', @@GLOBAL.{name}" for name in _VARIABLES) + ";",
            "SELECT 'member', node_uuid, node_name, node_incoming_address FROM mysql.wsrep_cluster_members;",
        )
        values = {each[0]: each[1] for each in rows if len(each) == 2}
        status = {name: values.get(name, "") for name in _STATUS_VARIABLES}
        election_rows = [each for each in rows if each[0] == "row"]
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        source_rows = [each for each in rows if each[0] == "following"]
        # A missing database or table means that there is no election or no replication source. After any other error,
        # both are unknown.
        tables_readable = all(error.startswith(("ERROR 1049", "ERROR 1146")) for error in errors)
        state = status["wsrep_local_state_comment"]
        self._update_durability(state, values.get(durability.VARIABLE, ""))
        view = self._current_view = f"{status['wsrep_gcomm_uuid']} {status['wsrep_cluster_conf_id']}"
        if causal and tables_readable:
            self._causal_view = view
        members = [each for each in rows if each[0] == "member" and len(each) == 4]
        self._addresses = {each[2]: each[3].partition(":")[0] for each in members}
        observation = Observation(
            MemberId(status["wsrep_gcomm_uuid"], self._name),
            primary=tables_readable and status["wsrep_cluster_status"] == "Primary" and status["wsrep_ready"] == "ON",
            synced=state == "Synced",
            donor=state == "Donor/Desynced",
            read_only=values.get("read_only") not in ("0", "OFF"),
            view=tuple(MemberId(each[1], each[2]) for each in members),
            row=Row(int(election_rows[0][1]), MemberId(election_rows[0][2], election_rows[0][3]), election_rows[0][4])
            if election_rows
            else None,
            row_is_current=self._causal_view == view,
            following=read_following(source_rows[0]) if source_rows else None,
        )
        self._local_state, self._cluster_status = state, status["wsrep_cluster_status"]
        self._cluster_uuid = status["wsrep_cluster_state_uuid"]
        self._membership_changing = status["wsrep_evs_state"] != "OPERATIONAL"
        self._scheduler_on = values.get("event_scheduler") == "ON"
        self._connections_full = int(status["Threads_connected"] or 0) >= int(values.get("max_connections", 1))
        return observation

    def _update_durability(self, state: str, current: str) -> None:
        """Set the redo log flush mode, so that commits are durable before the agent reports that the member serves."""
        desired = durability.desired_value(state, current)
        # The query returns a row only on error. That is not logged: the next poll retries in 0.1 s, and notebook 08
        # reports a value that stays wrong.
        if not current or desired == current or self._server.query(f"SET GLOBAL {durability.VARIABLE} = {desired};"):
            return
        if desired == durability.EACH_COMMIT:
            self._server.query("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS;")
        log(f"set {durability.VARIABLE} to {desired}")

    def _synced_candidates(self, observation: Observation) -> Iterator[str]:
        """Yield the other members that report Synced. For a requested switchover, only the target is checked."""
        assert observation.row is not None
        requested = "" if self._memory.stopping or not observation.synced else observation.row.asked
        names = (
            each.name for each in observation.view if each.uuid != observation.me.uuid and requested in ("", each.name)
        )
        return (name for name in names if _is_synced(self._addresses.get(name, "")))

    # -- acting ----------------------------------------------------------------------------------------------------

    def _act(self, decision: Decision, observation: Observation) -> bool:
        action, row = decision.action, observation.row
        # The server cannot commit until it restarts, and fencing it would hang.
        if self._cluster_status == "Disconnected":
            return False
        if action is Action.OPEN:
            self._server.query("SET GLOBAL read_only = 0;")
        elif action is Action.FENCE:
            self._fence(kill=observation.primary)
        elif action is Action.CLAIM and row is not None:
            gone = "NOT EXISTS (SELECT 1 FROM mysql.wsrep_cluster_members m WHERE m.node_uuid = swarmbook.writer.uuid)"
            self._set_writer(row, observation.me, decision.why, f" AND {gone}")
        elif action is Action.HAND_OVER and row is not None:
            self._hand_over(row, decision)
        elif action is Action.CANCEL_SWITCHOVER and row is not None:
            self._server.query(f"UPDATE swarmbook.writer SET asked = '' WHERE id = 1 AND term = {row.term};")  # noqa: S608 - a number
        else:
            return False
        return True

    def _fence(self, *, kill: bool) -> None:
        """Set read_only. With ``kill``, first wait for running commits, and then kill all client sessions.

        The read lock is held until all sessions are killed. Otherwise a session could fail once on read_only and again
        when it is killed, and a client that retries only once would give up.
        """
        lock = ["FLUSH TABLES WITH READ LOCK;"] if kill else []
        for attempt in range(3):
            with _kill_blockers() if kill else contextlib.nullcontext():
                rows = self._server.query(
                    *lock, "SET GLOBAL read_only = 1;", timeout_s=2 * LOCK_TIMEOUT_S + QUERY_TIMEOUT_S
                )
            errors = [each[0] for each in rows if each[0].startswith("ERROR")]
            if kill:
                _kill_sessions(self._server, _CLIENT_SESSIONS)
                self._server.query("UNLOCK TABLES;")
            if not errors:
                return
            log(f"cannot set read_only (attempt {attempt + 1}): {errors[0]}")
        raise ServerError(errors[0])

    def _peer_addresses(self, observation: Observation) -> list[str]:
        return [
            self._addresses.get(member.name, "") for member in observation.view if member.uuid != observation.me.uuid
        ]

    def _update_evs_timeouts(self, observation: Observation) -> None:
        """Apply the EVS timeouts that the policy calls for, if they have changed."""
        now, was_short, others = time.monotonic(), self._timeout_policy.is_short, self._peer_addresses(observation)
        self._peers = others
        broken = was_short and self._links.broken(others)
        timeouts = self._timeout_policy.next_timeouts(
            self._current_view, observation.primary and observation.synced, now, len(observation.view), broken
        )
        if timeouts is None:
            return
        # Stop at the first member that is not Synced, because this agent's status ages during the requests.
        if not was_short and timeouts not in (PATIENT, LARGE) and not all(map(_is_synced, others)):
            self._timeout_policy.postpone(now)
            return
        rows = self._server.query(*statements(timeouts))
        if any(each[0].startswith("ERROR 1193") for each in rows):  # unknown variable on MariaDB 10.11
            rows = self._server.query(*as_options(timeouts))
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        self._timeout_policy.record_applied(timeouts)
        log(
            f"cannot set the timeouts: {errors[0]}"
            if errors
            else f"set evs.suspect_timeout to {timeouts.suspect_s:g} s"
        )

    def serve_as_writer(self) -> None:
        """Run the writer's blocking tasks in a thread: check for other readers, and manage scheduled events."""
        events, term, logged = Events(log), 0, ""
        while self._elected.wait():
            self._other_readers_exist = any(map(_is_synced, self._peers))
            if term != self.status.term:
                term = self.status.term
                events.resign()
            try:
                events.sync_statuses()
                if not self._scheduler_on and os.environ.get("GALERA_EVENTS") != "OFF":
                    events.start_scheduler()
            except ServerError as error:
                if logged != str(error):
                    logged = str(error)
                    log(f"scheduled events: {error}")
            time.sleep(_WRITER_TASKS_INTERVAL_S)
            if not self._elected.is_set():
                events.resign()

    def _hand_over(self, row: Row, decision: Decision) -> None:
        self.status = replace(self.status, writer=404, observed_at=time.monotonic())
        self._handing_over = True
        self._elected.clear()
        if decision.to is not None:
            _http_status(self._addresses.get(decision.to.name, ""), "/wake")
        self.pollers.wait(DRAIN_TIMEOUT_S)
        try:
            self._replication.stop()
            self._fence(kill=True)
            self.status = replace(self.status, writer=503, observed_at=time.monotonic())
            self._set_writer(row, decision.to or MemberId("", ""), decision.why)
        finally:
            self._handing_over = False

    def _set_writer(self, row: Row, to: MemberId, why: str, condition: str = "") -> None:
        text = why.replace("\\", "").replace("'", "")[:120]
        rows = self._server.query(
            # Member names and UUIDs cannot contain quotes.
            f"UPDATE swarmbook.writer SET term = term + 1, uuid = '{to.uuid}', name = '{to.name}', asked = '', why = '{text}', "  # noqa: S608
            f"since = UTC_TIMESTAMP(3) WHERE id = 1 AND term = {row.term}{condition};"
        )
        for each in rows:
            if each[0].startswith("ERROR"):
                log(f"cannot change the writer to {to.name or 'none'}: {each[0]}")

    # -- reporting -------------------------------------------------------------------------------------------------

    def _publish_status(self, observation: Observation) -> None:
        is_writer = observation.row is not None and observation.row.writer.uuid == observation.me.uuid
        writable = observation.serves and not observation.read_only and observation.row_is_current
        (self._elected.set if is_writer and writable else self._elected.clear)()
        self.status = Status(
            writer=200 if is_writer and writable else 503,
            reader=200 if observation.primary and observation.synced else 503,
            reads=503
            if not observation.primary or (is_writer and writable and self._other_readers_exist)
            else 200
            if observation.synced
            else 404,
            full=self._connections_full,
            observed_at=time.monotonic(),
            state=self._local_state,
            writer_name=observation.row.writer.name if observation.row else "",
            term=observation.row.term if observation.row else 0,
            asked=observation.row.asked if observation.row else "",
            primary=observation.primary,
            component=self._cluster_status,
            history=self._cluster_uuid,
            members=len(observation.view),
            changing=self._membership_changing,
            read_only=observation.read_only,
            follows=observation.following.source if observation.following is not None else "",
            replica=self._replication.replica if is_writer else None,
        )
        text = "writer" if self.status.writer == 200 else "reader" if self.status.reader == 200 else "not serving"
        fence = "read-only" if observation.read_only else "writable"
        self._log_change(
            f"{text}: {self._local_state}, {fence}, term {self.status.term}, writer {self.status.writer_name or 'none'}"
        )

    def _log_change(self, text: str) -> None:
        if text != self._last_logged:
            self._last_logged = text
            log(text)

    def answer(self, path: str, cluster: str = "") -> tuple[int, str]:
        """Return the HTTP status and body for a path. An empty ``cluster`` means this cluster."""
        if cluster not in ("", self._cluster):
            return 503, f"of {self._cluster}"
        status = self.status
        fresh = self._handing_over or time.monotonic() - status.observed_at <= MAX_STATUS_AGE_S
        writer, reader, reads = (status.writer, status.reader, status.reads) if fresh else (504, 504, 504)
        if path == "/":
            report = own_report()
            body = {
                "member": self._name, "writer": writer == 200, "reader": reader == 200, "leaving": writer == 404, "read_only": status.read_only,
                "state": status.state, "primary": status.primary, "members": status.members, "term": status.term, "writer_is": status.writer_name, "asked": status.asked, "fresh": fresh, "why": status.why,
                "reads": reads == 200, "full": status.full, "changing": status.changing, "standby": status.standby() if status.follows else None,
                "component": status.component, "history": status.history, "forks": report.pop("forks", []), "startup": report,
                "view": None,  # members of release 0.1.0 ignore the forks in an answer without this key
            }  # fmt: skip
            return 200, json.dumps(body)
        if path == "/wake":
            self._last_change = time.monotonic()
            return 200, status.state
        if path == "/metrics":
            return 200, metrics(status, writer == 200, reader == 200, fresh, own_report().get("waits_for", ()))
        code = {"/writer": writer, "/reader": reads if cluster else reader}.get(path, 400)
        return code, status.state


def _view_version() -> tuple[int, int] | None:
    """Return a value that changes whenever Galera installs a primary view."""
    with contextlib.suppress(OSError):
        stat = SAVED_VIEW.stat()
        return stat.st_ino, stat.st_mtime_ns
    return None


def _kill_sessions(server: Client, selection: str) -> None:
    ids = [each[1] for each in server.query(f"{selection};") if each[0] == "id"]
    if ids:
        server.query(*(f"KILL {int(each)};" for each in ids))


@contextlib.contextmanager
def _kill_blockers() -> Iterator[None]:
    """Keep killing the sessions that could block the read lock, until the context exits."""
    finished, client = threading.Event(), Client()

    def kill_until_finished() -> None:
        with contextlib.suppress(ServerError):
            while not finished.wait(KILL_INTERVAL_S):
                _kill_sessions(client, _BLOCKED_SESSIONS)
        client.close()

    thread = threading.Thread(target=kill_until_finished, daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()


def _is_synced(address: str) -> bool:
    """Ask another member's agent whether it is Synced. Return False without an address or a response."""
    return _http_status(address, "/reader") == b"200"


def _http_status(address: str, path: str) -> bytes:
    """Send a request to another member's agent, and return the status code; empty if there is no answer."""
    if address:
        with contextlib.suppress(OSError), socket.create_connection((address, PORT), timeout=0.3) as connection:
            connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            return connection.recv(64)[9:12]
    return b""


def main() -> None:
    """Run the agent of this container's member."""
    agent = Agent(os.environ["GALERA_CLUSTER"], os.environ["GALERA_MEMBER"])
    signal.signal(signal.SIGTERM, lambda *_: agent.stop.set())
    listener = socket.create_server(("", PORT), backlog=64)
    commit_index.start()
    threading.Thread(target=agent.serve_as_writer, daemon=True).start()
    threading.Thread(target=agent.http.serve, args=(listener,), daemon=True).start()
    agent.run()


if __name__ == "__main__":
    main()
