"""Process 1 of a member's container. It carries out the decisions of :func:`swarmbook.agent.startup.decide`."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from dataclasses import replace

from swarmbook.agent import bootstrap, certificates, datadir, peers, time_zones, vitals
from swarmbook.agent.evs_timeouts import MAX_SMALL_GROUP_SIZE
from swarmbook.agent.paths import DATA, READY_MARKER, REPORT_FILE, ROOT, RUN, SOCKET, STARTING_MARKER, VISIBLE_IN_DNS
from swarmbook.agent.positions import DatadirCondition, DatadirState, Position, set_aside_cause
from swarmbook.agent.processes import (
    AS_MYSQL,
    Processes,
    ServerExited,
    StartFailed,
    StopRequested,
    as_mysql,
    log,
    show_errors,
)
from swarmbook.agent.settings import Settings, read_settings, write_private
from swarmbook.agent.startup import Action, Decision, Report, State, data_when_joining, decide

#: Seconds that a member waits after a clean stop before it makes itself visible in DNS. It usually finds the cluster
#: within this time.
_DNS_DELAY_S = 3.0
#: Seconds after which a waiting member polls the others less often.
_FAST_POLL_PERIOD_S = 30.0
#: The number of consecutive timeouts after which the agent is restarted. A limit in seconds would also count the time
#: for which the whole container was frozen.
MAX_AGENT_TIMEOUTS = 3
#: Seconds that a server gets to leave its group, if it cannot finish its shutdown.
_LEAVE_TIMEOUT_S = 10.0
_DISK_FULL_MESSAGE = "No space left on the data disk, or the disk is read-only"
#: The port on which the server receives an incremental state transfer (IST).
_IST_PORT = 4568


def _ist_sockets(state: str) -> bytes:
    command = ["ss", "--no-header", "--tcp", "--numeric", "--info", "state", state, "sport", "=", str(_IST_PORT)]
    return subprocess.run(command, capture_output=True, check=False).stdout


def _is_waiting_for_donor() -> bool:
    """Tell whether the server has requested an IST, and no donor has connected. Galera listens only until then."""
    return bool(_ist_sockets("listening").strip())


def _ist_received_bytes() -> int:
    """Return the amount that the running IST has received, or 0 if there is none."""
    return sum(map(int, re.findall(rb"bytes_received:(\d+)", _ist_sockets("connected"))))


def _new_uuid() -> str:
    """Return a time-based UUID in Galera's format. The image's Python has no ``uuid`` module."""
    clock = f"{time.time_ns() // 100 + 0x01B21DD213814000:015x}"
    rest = os.urandom(8).hex()
    return f"{clock[7:]}-{clock[3:7]}-1{clock[:3]}-8{rest[:3]}-{rest[4:]}"


class Supervisor:
    """Starts and watches one member's server."""

    def __init__(self, settings: Settings, processes: Processes) -> None:
        self._settings = settings
        self._processes = processes
        self._report = Report(settings.member)
        self._decision = Decision()
        self._decided_at = 0.0
        self._ist_progress = (0, 0)
        self._published = ""
        self._recovered = ""  # the position from InnoDB recovery, if it ran
        self._view_id = ""
        self._state_since = time.monotonic()
        self._upgrade = False
        self._has_time_zones = False
        self._agent_timeouts = 0
        self._copy_server: subprocess.Popen[bytes] | None = None

    def run(self) -> None:
        """Supervise the server until the container has to exit. This method ends only by raising an exception."""
        settings = self._settings
        processes = self._processes
        self._wait_for_previous_server()
        create = bootstrap.is_requested(settings)
        if create and (running := [peer.name for peer in self._peers() if peer.state is not State.UNKNOWN]):
            raise StartFailed(
                f"the cluster already has running members ({', '.join(running)}), so no second cluster is bootstrapped. Run notebook 07 again"
            )
        self._upgrade = datadir.needs_upgrade()
        self._start_services()
        if create:
            STARTING_MARKER.write_text("bootstrapping the cluster\n")
            bootstrap.create(settings, processes)
        if processes.server is None:
            self._share_new_database()
            self._begin_wait()
        else:
            self._publish(ticket=_new_uuid())
            STARTING_MARKER.unlink()
        try:
            self._supervise()
        except (StopRequested, StartFailed):
            # Kill a resuming server, because it may ignore SIGTERM. That is safe: the server has not opened any data
            # yet.
            if self._report.state is State.RESUMING:
                processes.stop_server(signal.SIGKILL)
            raise
        except ServerExited:
            # On a full disk, the server may have failed to apply a change without being able to record that.
            if _disk_is_full() and any(peer.state is State.PRIMARY for peer in self._peers()):
                datadir.force_full_state_transfer()
            raise

    def _wait_for_previous_server(self) -> None:
        """Wait until no other server uses the data. An update waits only a minute for the old container to stop."""
        if not datadir.is_in_use():
            return
        log("waiting for the previous server to shut down")
        deadline = time.monotonic() + self._settings.timeout_s
        while datadir.is_in_use():
            if time.monotonic() > deadline:
                raise StartFailed("another server uses this member's data. To find it, run on this node: docker ps")
            self._processes.sleep(0.5)

    def _supervise(self) -> None:
        while True:
            me = self._observe()
            if me.state is State.PRIMARY and me.synced:
                self._finish_start()
            if me.state is State.NON_PRIMARY:
                self._extend_grace_period_during_ist(me)
            settled = me.state in (State.PRIMARY, State.UNKNOWN)
            self._handle(decide(me, () if settled else self._peers(), datadir.read_startup_orders(me.name)), me.state)
            poll_fast = (
                time.monotonic() - self._state_since < _FAST_POLL_PERIOD_S and len(me.members) <= MAX_SMALL_GROUP_SIZE
            )
            if poll_fast and me.state is State.WAITING:
                pause_s = 0.1
            elif poll_fast:
                pause_s = 0.5
            else:
                pause_s = 1.0
            self._processes.sleep(pause_s)

    def _extend_grace_period_during_ist(self, me: Report) -> None:
        """Keep a server running while an IST advances. The server is non-primary until it applies a membership change.

        Only the received bytes grow while an IST refills the certification index. Only the seqno grows while the
        appliers work through their queue.
        """
        progress = (_ist_received_bytes(), me.seqno)
        if progress != self._ist_progress:
            self._ist_progress = progress
            self._decided_at = time.monotonic()

    def _start_services(self) -> None:
        settings = self._settings
        provider_options = settings.custom_value("wsrep_provider_options") or ""
        # The agent does not change timeouts that the operator has set.
        network = (
            "own"
            if "evs.suspect_timeout" in provider_options or "evs.inactive_timeout" in provider_options
            else settings.network
        )
        events = "OFF" if (settings.custom_value("event_scheduler") or "").upper() in ("OFF", "0", "DISABLED") else "ON"
        environment = {"GALERA_NETWORK": network, "GALERA_EVENTS": events}
        if settings.custom_value("wsrep_auto_increment_control") is not None:
            environment["GALERA_OWN_ID_OFFSETS"] = "yes"
        self._processes.keep_running("agent", [*AS_MYSQL, "galera-agent"], environment)
        if os.environ.get("CONSUL_ADDR"):
            address = {"CONSUL_SERVICE_ADDRESS": settings.address, "CONSUL_SERVICE_PORT": "3306"}
            self._processes.keep_running("announcer", ["galera-announcer"], {**address, **os.environ})

    def _share_new_database(self) -> None:
        """If the database has just been created, serve a copy to the other members or fetch that copy."""
        created_database = "".join(datadir.read(datadir.INITIAL_MEMBERS_FILE).split()[:1])
        if created_database == self._report.name:
            VISIBLE_IN_DNS.touch()
            self._copy_server = bootstrap.serve_datadir(self._settings, self._processes)
        elif created_database and not datadir.has_data():
            STARTING_MARKER.write_text(f"waiting for {created_database} to bootstrap the cluster\n")
            VISIBLE_IN_DNS.touch()
            deadline = time.monotonic() + self._settings.timeout_s
            next_check = 0.0
            pause_s = 0.1 if len(datadir.read_members(self._report.name)) <= MAX_SMALL_GROUP_SIZE else 1.0
            while (
                not bootstrap.fetch_datadir(self._settings, self._processes, created_database)
                and time.monotonic() < deadline
            ):
                if time.monotonic() > next_check:
                    if any(peer.state is State.PRIMARY for peer in self._peers()):
                        return
                    next_check = time.monotonic() + 2
                self._processes.sleep(pause_s)

    # Observing

    def _peers(self) -> list[Report]:
        addresses = peers.resolve(self._settings.peers, self._settings.subnet)
        return peers.reports(address for address in addresses if address != self._settings.address)

    def _begin_wait(self) -> None:
        """Read the position of the stopped server's data, and report it with a new ticket."""
        self._settings.configure("")
        data, self._recovered = datadir.inspect_datadir(self._processes, self._settings.gtid_domain)
        self._state_since = time.monotonic()
        self._has_time_zones = False
        self._report = Report(
            name=self._report.name,
            state=State.WAITING,
            ticket=_new_uuid(),
            members=datadir.read_members(self._report.name),
            data=data,
        )
        self._publish()
        log(f"data: {data.condition.value}, position {data.position or 'unknown'}")

    def _observe(self) -> Report:
        """Return this member's report, updated with the server's state as reported by the agent."""
        self._publish(members=datadir.read_members(self._report.name))
        if self._report.state is State.RESUMING and datadir.saved_view_id() != self._view_id:
            self._publish(state=State.JOINING, view=())
        if self._report.state in (State.WAITING, State.RESUMING):
            return self._report
        me = self._ask_agent() or self._report
        if me.state is State.PRIMARY:
            self._publish(state=State.UNKNOWN, history=me.history)
        return me

    def _ask_agent(self) -> Report | None:
        """Return the agent's report. Kill a hung agent, because HAProxy sends no clients to its member."""
        started = time.monotonic()
        report = next(iter(peers.reports(["127.0.0.1"])), None)
        # Only a slow failure counts as a timeout. An agent that is still starting refuses the connection at once.
        timed_out = report is None and time.monotonic() - started >= peers.TIMEOUT_S
        self._agent_timeouts = self._agent_timeouts + 1 if timed_out else 0
        if self._agent_timeouts == MAX_AGENT_TIMEOUTS:
            log("the agent does not respond; killing it")
            self._agent_timeouts = 0
            self._processes.kill("agent")
        return report

    def _publish(self, **changes: object) -> None:
        self._report = replace(self._report, **changes)  # type: ignore[arg-type]
        if (text := peers.to_json(self._report, self._decision)) != self._published:
            write_private(REPORT_FILE, text)
            self._published = text

    # Acting

    def _handle(self, decision: Decision, state: State) -> None:
        now = time.monotonic()
        if (decision.action, decision.why) != (self._decision.action, self._decision.why):
            self._decision = decision
            self._decided_at = now
            self._publish()
            if decision.waits_for:
                log(f"{decision.why}. To continue without waiting, run: swarmbook recover PARAMS")
            elif decision.after_s:
                log(f"{decision.why}; {decision.action.value} in {decision.after_s:g} s unless that changes")
            if decision.why and state is State.WAITING:
                STARTING_MARKER.write_text(f"{decision.why}\n")
        if decision.action is Action.RESTART and now - self._decided_at >= decision.after_s:
            self._restart(decision.why, state)
        elif decision.action is not Action.WAIT and now - self._decided_at >= decision.after_s:
            self._start(decision)
        elif state in (State.WAITING, State.RESUMING):
            if decision.action is Action.WAIT and (self._recovered or now - self._state_since >= _DNS_DELAY_S):
                VISIBLE_IN_DNS.touch()
            if now - self._state_since >= self._settings.timeout_s:
                raise StartFailed(
                    f"no primary component after {self._settings.timeout_s} s: {decision.why or 'the servers do not connect'}. "
                    "To compare the members and choose one, run: swarmbook recover PARAMS"
                )

    def _start(self, decision: Decision) -> None:
        """Start the server, after writing to disk everything that a later start needs to know."""
        settings = self._settings
        action = decision.action
        if self._copy_server is not None:
            self._copy_server.terminate()
        datadir.consume_startup_orders()
        data = self._prepare_bootstrap(decision) if action is Action.BOOTSTRAP else self._prepare_join(decision)
        extra_lines = []
        if data.condition is DatadirCondition.SOUND and not decision.new_history:
            if action is Action.RESUME and not self._recovered and settings.custom_value("wsrep_gtid_mode") is not None:
                self._recovered = datadir.recover_position(self._processes)
            gtid = self._recovered.partition(",")[2]
            if gtid == "0-0-0":
                # InnoDB had only prepared its last transaction. The server takes the number from its binary log.
                gtid = f"{settings.gtid_domain}-0-0"
            extra_lines.append(f"wsrep_start_position = {data.position}{gtid and f',{gtid}'}")
            if gtid and action is Action.RESUME:
                # Set the GTID domain explicitly. A server that neither bootstraps nor has a donor would use domain 0
                # (MariaDB 10.11 and 11.8).
                write_private(RUN / "begin.sql", f"SET GLOBAL wsrep_gtid_domain_id = {gtid.partition('-')[0]};\n")
                extra_lines.append(f"init_file = {RUN / 'begin.sql'}")
        if donors := [peer.name for peer in decision.peers if peer.synced and not peer.writer]:
            # Prefer a reader as the donor, because a writer that becomes a donor has to hand over. The final comma lets
            # Galera choose any donor if these are unavailable.
            extra_lines.append(f"wsrep_sst_donor = {','.join(donors)},")
        addresses = ",".join(peer.address for peer in decision.peers)
        size = max(len(self._report.members), len(decision.peers) + 1)
        environment = settings.configure(addresses or settings.address, size, extra_lines)
        datadir.save_view(decision.view, self._report.ticket)
        self._view_id = datadir.saved_view_id()
        self._state_since = time.monotonic()
        state, verb = {
            Action.JOIN: (State.JOINING, "joining"),
            Action.RESUME: (State.RESUMING, "resuming"),
            Action.BOOTSTRAP: (State.UNKNOWN, "continuing"),
        }[action]
        log(f"{verb} {settings.cluster}{addresses and f' at {addresses}'}: {decision.why}")
        self._publish(state=state, data=data, history=decision.history, view=decision.view)
        if self._upgrade:
            STARTING_MARKER.write_text("upgrading the system tables\n")
        else:
            STARTING_MARKER.unlink()
        if action is Action.RESUME:
            VISIBLE_IN_DNS.touch()
        new = ["--wsrep-new-cluster"] if action is Action.BOOTSTRAP else []
        self._processes.start_server(*new, environment=environment)

    def _prepare_bootstrap(self, decision: Decision) -> DatadirState:
        position = self._report.data.position
        forks = self._report.data.forks
        assert position is not None
        if decision.new_history:
            forks = (*decision.forks, (position, str(time.time_ns())))
            datadir.write_forks(forks)
            datadir.remove(DATA / "galera.cache")
            position = Position(_new_uuid(), 0)
            log(f"starting the new history {position.uuid} from {self._report.data.position}")
        datadir.allow_bootstrap(position)
        return DatadirState(DatadirCondition.SOUND, position, forks)

    def _prepare_join(self, decision: Decision) -> DatadirState:
        data = data_when_joining(self._report.data, decision)
        # Record the position before changing the datadir. Otherwise, after a power cut, the member could have an empty
        # datadir and report the lower position that was recorded for an earlier state transfer.
        datadir.write(datadir.POSITION_BEFORE_TRANSFER, f"{data.position or 'unknown'}\n")
        # A setting can keep InnoDB from opening any datadir. Do not keep another copy for each failed attempt to join.
        if decision.set_aside and not (self._report.data.position is None and datadir.join_was_interrupted()):
            datadir.move_aside(set_aside_cause(self._report.data, decision.forks))
        if decision.action is Action.JOIN:
            datadir.JOINING_MARKER.touch()
        if data.condition is not DatadirCondition.SOUND:
            datadir.force_full_state_transfer()
        datadir.write_forks(decision.forks)
        return data

    def _restart(self, why: str, state: State) -> None:
        """Stop the server and wait again. The container stays up, because a leaderless swarm would not replace it."""
        log(f"stopping the server: {why}")
        STARTING_MARKER.write_text(f"{why}\n")
        VISIBLE_IN_DNS.touch()
        READY_MARKER.unlink(missing_ok=True)
        self._publish(state=State.UNKNOWN)
        # A server that has not finished initializing ignores SIGTERM, so it needs SIGKILL.
        stop_signal = signal.SIGTERM if state is State.NON_PRIMARY else signal.SIGKILL
        # A server that waits for its donor's connection leaves the group on SIGTERM, but never exits.
        timeout_s = _LEAVE_TIMEOUT_S if _is_waiting_for_donor() else self._settings.timeout_s
        self._processes.stop_server(stop_signal, timeout_s)
        # Kill any state transfer script. Also kill the agent, so that it restarts without state from the old server.
        subprocess.run(["pkill", "-KILL", "--euid", "mysql"], check=False)
        SOCKET.unlink(missing_ok=True)
        self._begin_wait()

    def _finish_start(self) -> None:
        """Finish the startup tasks that need a Synced member."""
        datadir.finish_join()
        if self._upgrade:
            log(f"upgrading the system tables to MariaDB {datadir.image_series()}")
            command = [*AS_MYSQL, "mariadb-upgrade", "--user=mysql", f"--socket={SOCKET}", "--skip-write-binlog"]
            if code := self._processes.run(command, RUN / "upgrade.log"):
                show_errors(RUN / "upgrade.log")
                raise StartFailed(f"mariadb-upgrade ended with exit code {code}; its last lines are above")
            datadir.record_series()
            STARTING_MARKER.unlink()
            self._upgrade = False
        self._has_time_zones = self._has_time_zones or time_zones.update(self._processes, self._settings.timeout_s)


def _disk_is_full() -> bool:
    with as_mysql():
        return not vitals.is_writable(ROOT / "tmp")


def _wait_for_disk_space(processes: Processes) -> None:
    """Delay the container's exit while the disk is full.

    Docker may use the same disk. If the container exited now, Docker would keep listing it as running, and a swarm
    manager would stop because it cannot record the replacement task.
    """
    STARTING_MARKER.write_text(f"{_DISK_FULL_MESSAGE}\n")
    VISIBLE_IN_DNS.touch()
    READY_MARKER.unlink(missing_ok=True)
    log(f"ERROR: {_DISK_FULL_MESSAGE}; this member restarts when the disk has space")
    with contextlib.suppress(StopRequested):
        while _disk_is_full():
            processes.sleep(2)


def main() -> None:
    """Run the member of this container."""
    os.umask(0o027)
    processes = Processes()
    failed = False
    try:
        datadir.prepare()
        if _disk_is_full():  # with a full disk, the member would block the cluster's commits again
            raise StartFailed(_DISK_FULL_MESSAGE)
        STARTING_MARKER.write_text("reading the data\n")
        Supervisor(read_settings(os.environ, certificates.install()), processes).run()
    except StopRequested:
        log("asked to stop")
    except ServerExited:
        # mariadb-backup writes its errors to files in the datadir.
        with as_mysql():
            for file in DATA.glob("mariabackup.[pm]*.log"):
                if "completed OK!" not in datadir.read(file):
                    show_errors(file, f"{file.name}: ")
    except (StartFailed, OSError, subprocess.CalledProcessError) as error:
        log(f"ERROR: {error}")
        failed = True
    code = processes.shut_down()
    if code is not None:
        log(f"mariadbd ended with exit code {code}")
    if code is not None and _disk_is_full():
        _wait_for_disk_space(processes)
    if failed:
        sys.exit(1)
    sys.exit(143 if code is None else code)
