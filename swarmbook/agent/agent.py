"""A member's agent: keeps the writer writable and the other members read-only, and reports the role over HTTP.

These threads share the work:

- The control loop (:class:`Agent`) polls the server, decides, acts and publishes the status.
- The HTTP thread answers health checks from that status (:class:`Publisher`).
- A third thread runs the writer's blocking tasks (:class:`WriterTasks`).
- Two more threads check the member's progress and its disk (:class:`Watchdog`).
- One thread compares the members' definitions (:class:`SchemaMonitor`).
- One thread compares the serving members with DNS (:class:`LostNames`).
- One thread keeps the binary logs from filling the disk (:mod:`binlog_space`).
- The last thread polls the other members for their outages and positions (:class:`PeerOutages`).

``Publisher``, ``WriterTasks`` and ``Watchdog`` hold all the state that the threads share. Everything else belongs to
the control loop, including its connection: a persistent ``mariadb`` client on the Unix socket.

Environment: GALERA_CLUSTER, GALERA_MEMBER, GALERA_NETWORK, GALERA_EVENTS, GALERA_OWN_ID_OFFSETS, GALERA_PEERS,
GALERA_SUBNET. On SIGTERM, a writer hands over before the agent exits.
"""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import threading
import time
from dataclasses import replace

from swarmbook.agent import binlog_space, commit_index, datadir
from swarmbook.agent.client import Client, ServerError, ServerNotListening
from swarmbook.agent.clock import ClockCheck
from swarmbook.agent.election import OFFERED, Action, Decision, ElectionRow, ElectionState, MemberId, decide
from swarmbook.agent.election_sql import ElectionClient, Poll
from swarmbook.agent.eviction import Eviction, signal_server
from swarmbook.agent.evs_control import TimeoutControl, saved_view_version
from swarmbook.agent.fence import FenceBlocked, end_lock_holders, fence, read_lock_holders
from swarmbook.agent.log import log
from swarmbook.agent.log_masking import watch_dumps
from swarmbook.agent.paths import DATA, SERVER_STATUS, file_version
from swarmbook.agent.peers import PORT
from swarmbook.agent.polling import MAX_STATUS_AGE_S, POLL_INTERVAL_S, PollInterval
from swarmbook.agent.publisher import Publisher
from swarmbook.agent.replica import ReplicaControl
from swarmbook.agent.status import Status
from swarmbook.agent.successors import find_successors, majority_confirms_writer
from swarmbook.agent.watchdog import Watchdog
from swarmbook.agent.writer_tasks import WriterTasks

#: The longest wait for HAProxy to stop sending new clients before read_only is set, in seconds. HAProxy checks every
#: 100 ms, or less often under load. Existing sessions continue meanwhile. Without the wait, a new client would fail
#: when the server is fenced, and again on its retry.
DRAIN_TIMEOUT_S = 5.0


class Agent:
    """The control loop of one member: polls the server, decides, acts and publishes the status."""

    def __init__(self, cluster: str, name: str) -> None:
        network = os.environ.get("GALERA_NETWORK", "lan")
        self._server = Client()
        self._election = ElectionClient(self._server, name)
        self._replication = ReplicaControl(self._server.query, log)
        self._timeouts = TimeoutControl(self._server, network)
        self._memory = ElectionState()
        self._last_poll = 0.0
        self._last_logged = ""
        self._blocked_by = ""  # the session that blocked the last handover
        self._successors: dict[str, bool] = {}  # see find_successors
        # Shared with the signal handler and the other threads:
        self.stop = threading.Event()
        self.watchdog: Watchdog = Watchdog(
            name, lambda: self.publisher.status, lambda: self.publisher.peer_outages.progress
        )
        self.publisher = Publisher(
            cluster=cluster,
            name=name,
            network=network,
            stop=self.stop,
            progress=lambda: self.watchdog.progress,
            test_disk=self.watchdog.disk.requested.set,
        )
        self.writer_tasks = WriterTasks(lambda: self.publisher.status.term)

    def run(self) -> None:
        """Run the control loop until the agent is asked to stop and has handed over the writer role."""
        deadline = 0.0
        interval = PollInterval()
        eviction = Eviction()
        publisher = self.publisher
        while True:
            started = time.monotonic()
            answered = True
            listening = True
            view = saved_view_version()
            state = file_version(SERVER_STATUS)
            if self.stop.is_set() and not self._memory.stopping:
                self._memory = replace(self._memory, stopping=True)
                deadline = started + 10
            try:
                poll = self._step()
                holds_role = poll.is_writer and poll.primary
                cluster_status = poll.cluster_status
            except ServerError as error:
                self._log_change(f"the server does not respond: {error}")
                publisher.status = Status(why=str(error))
                self._election.require_causal_read()
                holds_role = False
                cluster_status = ""
                answered = False
                listening = not isinstance(error, ServerNotListening)
            if (signal_to_send := eviction.next_signal(cluster_status, time.monotonic())) is not None:
                log(f"the server has left the cluster and cannot rejoin; sending {signal_to_send.name} to restart it")
                signal_server(signal_to_send)
            if self._memory.stopping and (not holds_role or time.monotonic() > deadline):
                return
            took_s = time.monotonic() - started
            idle = not publisher.status.term or (publisher.is_stable() and publisher.status.reader == 200)
            self._sleep(
                interval.next_sleep_s(took_s, answered=answered, idle=idle, listening=listening),
                view=view,
                state=state,
                wake_on_change=idle,
            )

    def _sleep(self, seconds: float, *, view: object, state: object, wake_on_change: bool) -> None:
        """Sleep until the next poll. With ``wake_on_change``, run cheap checks meanwhile and return on a change.

        ``view`` and ``state`` are the versions of the saved view and of the server's status file before the last poll.
        """
        deadline = time.monotonic() + seconds
        last_change = self.publisher.last_change
        while wake_on_change and deadline - time.monotonic() > POLL_INTERVAL_S:
            time.sleep(POLL_INTERVAL_S)
            if self._timeouts.link_closed() or view != saved_view_version():
                self.publisher.wake()
            if self.publisher.last_change != last_change or self.stop.is_set() or state != file_version(SERVER_STATUS):
                return
        time.sleep(max(deadline - time.monotonic(), 0.0))

    def _step(self) -> Poll:
        """Poll, decide and act once. Return the last poll."""
        started = time.monotonic()
        poll = self._poll(causal=False)
        if time.monotonic() - self._last_poll > MAX_STATUS_AGE_S and self._last_poll:
            # The agent or its server was frozen, so the other members may have elected a new writer, and Galera would
            # reject this member's commits. Reread the election row with wsrep_sync_wait before reporting the writer
            # role.
            self._election.require_causal_read()
            poll = self._poll(causal=False)
        self._last_poll = started
        self._update_id_offsets(poll)
        was_writer = poll.is_writer
        # A causal read would wait for a running schema change, and HAProxy would then disconnect the clients.
        unconfirmed = was_writer and poll.serves and not poll.read_only and not poll.row_is_current
        if unconfirmed and majority_confirms_writer(poll):
            self._election.trust_row(poll)
            poll = replace(poll, row_is_current=True)
        if was_writer and poll.serves:
            self._prepare_handover(poll)
        decision = decide(poll, self._memory, time.monotonic())
        if decision.action is Action.CAUSAL_READ:
            poll = self._poll(causal=True)
            decision = decide(poll, decision.memory, time.monotonic())
        self._memory = decision.memory
        if decision.action not in (Action.NOTHING, Action.CAUSAL_READ):
            self._log_change(f"{decision.action.value}: {decision.why}")
        # If the agent acted, poll again, so that the published status shows the result.
        row_before = poll.row
        if self._act(decision, poll):
            poll = self._poll(causal=False)
            if decision.action in (Action.CLAIM, Action.ACCEPT) and poll.is_writer and poll.row != row_before:
                return self._step()  # make the server writable at once, because clients are waiting
        # A member that has just handed over must not start its replica again, because the new writer runs one.
        keeps_role = was_writer and poll.is_writer and not self._memory.stopping
        offered = poll.row is not None and poll.row.switchover_target == OFFERED
        self._replication.reconcile(poll.following, poll.serves, keeps_role and not offered, time.monotonic())
        self._publish_status(poll)
        if poll.scheduler_on and poll.row is not None and not self.writer_tasks.elected.is_set():
            self._server.query("SET GLOBAL event_scheduler = OFF;")
        self.writer_tasks.peers = poll.peers
        self._timeouts.update(poll)
        return poll

    def _update_id_offsets(self, poll: Poll) -> None:
        """Let generated IDs be consecutive while the members elect a writer. Several writers need their own offsets."""
        needs_offsets = poll.row is None
        if poll.primary and poll.has_id_offsets != needs_offsets and not os.environ.get("GALERA_OWN_ID_OFFSETS"):
            self._server.query(f"SET GLOBAL wsrep_auto_increment_control = {needs_offsets:d};")

    def _prepare_handover(self, poll: Poll) -> None:
        """If the writer may have to hand over, find its possible successors and the sessions that are in the way."""
        assert poll.row is not None
        requested = poll.row.switchover_target not in ("", OFFERED)
        if not (requested or self._memory.stopping or not poll.synced or poll.outvoted):
            self._memory = replace(self._memory, candidates=())
            return
        if requested:
            self._blocked_by = ""
        self.publisher.handing_over = poll.row_is_current
        try:
            self._successors = find_successors(poll, stopping=self._memory.stopping)
        finally:
            self.publisher.handing_over = False
        holders = read_lock_holders(self._server) if poll.donor else []
        self._memory = replace(
            self._memory,
            candidates=tuple(self._successors),
            read_lock_holders=tuple(session.id for session in holders if session.is_client),
            backup_holds_lock=any(not session.is_client for session in holders),
        )

    def _poll(self, *, causal: bool) -> Poll:
        poll = self._election.poll(causal=causal)
        self.writer_tasks.scheduler_on = poll.scheduler_on
        progress = self.watchdog.progress
        poll = replace(
            poll,
            holds_locks=progress.holds_locks,
            lock_wait_s=self.watchdog.lock_wait_s,
            outvoted=self.publisher.schema_monitor.findings.outvoted,
        )
        if poll.synced and progress.lags and not poll.is_writer:
            # Report the member like a donor, so that it keeps its existing clients and gets no new ones.
            return replace(poll, synced=False, donor=True, local_state="Donor/Desynced")
        return poll

    def _act(self, decision: Decision, poll: Poll) -> bool:
        """Carry out a decision. Return False if there was nothing to do."""
        action = decision.action
        row = poll.row
        # A disconnected server cannot commit until it restarts, and fencing it would hang.
        if poll.cluster_status == "Disconnected":
            if poll.local_state == "Inconsistent":
                with contextlib.suppress(OSError):
                    datadir.mark_unsafe()
            # Sync the server's last errors, so that the reason for the disconnect survives a power cut.
            with contextlib.suppress(OSError):
                datadir.sync(SERVER_STATUS, DATA)
            return False
        if action is Action.OPEN:
            if row is not None:
                end_lock_holders(self._server)
            self._server.query("SET GLOBAL read_only = 0;")
        elif action is Action.FENCE:
            fence(self._server, kill=poll.primary)
        elif action is Action.CLAIM and row is not None:
            self._election.claim(row, poll.me, decision.why)
        elif action is Action.HAND_OVER and row is not None:
            self._hand_over(row, decision)
        elif action in (Action.ACCEPT, Action.CANCEL_SWITCHOVER) and row is not None:
            self._election.clear_request(row)
        elif action is Action.END_READ_LOCK:
            self._server.query(*(f"KILL {each};" for each in self._memory.read_lock_holders))
        else:
            return False
        return True

    def _hand_over(self, row: ElectionRow, decision: Decision) -> None:
        """Drain HAProxy, fence the server, and only then name the next writer."""
        publisher = self.publisher
        publisher.status = replace(publisher.status, writer=404, observed_at=time.monotonic())
        publisher.handing_over = True
        self.writer_tasks.elected.clear()
        successor = decision.new_writer or MemberId("", "")
        publisher.pollers.wait(DRAIN_TIMEOUT_S)
        try:
            self._replication.stop()
            fence(self._server, kill=True)
            publisher.status = replace(publisher.status, writer=503, observed_at=time.monotonic())
            self._election.set_writer(row, successor, decision.why, offer=self._successors.get(successor.name, False))
        except FenceBlocked as blocker:
            log(f"the handover is withdrawn, because it is blocked by {blocker}")
            self._blocked_by = str(blocker)
            self._memory = replace(self._memory, fence_blocked=True)
            self._election.clear_request(row)
        finally:
            publisher.handing_over = False

    def _publish_status(self, poll: Poll) -> None:
        elected = poll.is_writer and poll.serves and not poll.read_only and poll.row_is_current
        if elected:
            self.writer_tasks.elected.set()
        else:
            self.writer_tasks.elected.clear()
        refuses_readers = not poll.primary or poll.outvoted or (elected and self.writer_tasks.other_readers_exist)
        if refuses_readers:
            reads = 503
        elif poll.synced:
            reads = 200
        else:
            reads = 404
        self.publisher.status = status = Status(
            writer=200 if elected else 503,
            reader=200 if poll.primary and poll.synced else 503,
            reads=reads,
            full=poll.connections_full,
            observed_at=time.monotonic(),
            state=poll.local_state,
            writer_name=poll.row.writer.name if poll.row else "",
            term=poll.row.term if poll.row else 0,
            asked=poll.row.switchover_target if poll.row else "",
            primary=poll.primary,
            component=poll.cluster_status,
            history=poll.cluster_uuid,
            members=len(poll.view),
            changing=poll.membership_changing,
            read_only=poll.read_only,
            position=poll.position,
            blocked_by=self._blocked_by,
            follows=poll.following.source if poll.following is not None else "",
            standby_fenced=poll.following is not None and not poll.following.hosts,
            replica=self._replication.replica if poll.is_writer else None,
        )
        if status.writer == 200:
            role = "writer"
        elif status.reader == 200:
            role = "reader"
        else:
            role = "not serving"
        mode = "read-only" if poll.read_only else "writable"
        self._log_change(f"{role}: {status.state}, {mode}, term {status.term}, writer {status.writer_name or 'none'}")

    def _log_change(self, text: str) -> None:
        if text != self._last_logged:
            self._last_logged = text
            log(text)


def _exit_on_thread_error(failure: threading.ExceptHookArgs) -> None:
    """Exit the process when a thread fails, so that the supervisor starts a new agent with all its threads."""
    log(f"a thread failed: {failure.exc_value!r}")
    os._exit(1)


def main() -> None:
    """Run the agent of this container's member."""
    agent = Agent(os.environ["GALERA_CLUSTER"], os.environ["GALERA_MEMBER"])
    signal.signal(signal.SIGTERM, lambda *_: agent.stop.set())
    listener = socket.create_server(("", PORT), backlog=64)
    # Wake up once for a connection and its request.
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 1)
    commit_index.start(ClockCheck(lambda: agent.writer_tasks.peers).is_trusted)
    threading.excepthook = _exit_on_thread_error
    for task in (agent.writer_tasks, agent.watchdog, agent.watchdog.disk, agent.publisher.schema_monitor):
        threading.Thread(target=task.run, daemon=True).start()
    threading.Thread(target=binlog_space.run, daemon=True).start()
    threading.Thread(target=watch_dumps, daemon=True).start()
    outages = agent.publisher.peer_outages
    threading.Thread(target=outages.run, args=(lambda: agent.writer_tasks.peers,), daemon=True).start()
    lookup = (os.environ["GALERA_PEERS"], os.environ["GALERA_SUBNET"], lambda: outages.synced)
    threading.Thread(target=agent.publisher.lost_names.run, args=lookup, daemon=True).start()
    threading.Thread(target=agent.publisher.http.serve, args=(listener,), daemon=True).start()
    agent.run()


if __name__ == "__main__":
    main()
