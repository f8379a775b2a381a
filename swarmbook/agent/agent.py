"""A member's agent: keeps the writer open and the other members read-only, and reports the role over HTTP.

    GET /writer   200 this member is the writer, and open; 404 it is about to hand over: no new client; 503 neither
    GET /reader   200 it is Synced; 503 it is not
                  With X-Galera-Cluster: 200 it takes readers; 404 it keeps its sessions, but takes no new ones; 503 neither
    GET /         200 all of that as JSON
    GET /wake     200 look at the server often for a while: the writer is about to hand over
    GET /metrics  200 the same for Prometheus, and when the member's certificates end

An answer is given from a look that is at most a second old. An agent that was stopped, or whose server hangs, does not
know, and says 504: HAProxy sends no one there then, and leaves those who are there alone. One that is asked for another
cluster (X-Galera-Cluster) says 503: its address was that of a member there. The server is asked by MariaDB's own
client, which stays connected, through the unix socket.

Environment: GALERA_CLUSTER, GALERA_MEMBER, GALERA_EVENTS. SIGTERM: hand over, where there is something to hand over,
and end.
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
from swarmbook.agent.client import ANSWER_S, LOCK_S, Client, NoServer, ServerError
from swarmbook.agent.election import Action, Decision, MemberId, Memory, Observation, Row, decide
from swarmbook.agent.events import Events
from swarmbook.agent.eviction import Eviction, end
from swarmbook.agent.evs_timeouts import LARGE, PATIENT, TimeoutPolicy, as_options, statements
from swarmbook.agent.http_server import Pollers, Server
from swarmbook.agent.links import Links
from swarmbook.agent.paths import SAVED_VIEW
from swarmbook.agent.peers import PORT, own_report
from swarmbook.agent.polling import CALM_S, EVERY_S, FRESH_S, PollInterval
from swarmbook.agent.replica import QUERY as _FOLLOWING
from swarmbook.agent.replica import ReplicaControl, read_following
from swarmbook.agent.status import Status, metrics

#: Seconds at most between the word that no new client is to come, and the fence: HAProxy asks every 100 ms, and on a
#: busy machine later. Who is there goes on meanwhile. One that came after the fence would be refused, and again at its
#: second try.
NOTICE_S = 5.0

_STATUS = (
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
_ROW = "SELECT 'row', term, uuid, name, asked FROM swarmbook.writer WHERE id = 1;"
#: Sessions that a fence is for, those that are just logging in among them: not the server's own, and no one's who may
#: write all the same.
_CLIENTS = (
    "SELECT 'id', ID FROM information_schema.PROCESSLIST WHERE USER NOT IN ('root', 'mysql', 'system user', 'event_scheduler') "
    "AND COMMAND <> 'Daemon' AND CONCAT('''', USER, '''@''%''') NOT IN "
    "(SELECT GRANTEE FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE IN ('READ_ONLY ADMIN', 'READ ONLY ADMIN'))"
)

#: Those of them that stand still before the fence. One may hold a row that another one waits for, and the fence comes
#: behind that one: each would wait for the next until LOCK_S is over. One that commits is not sent away: its client
#: could not know what became of it.
_STOPPED = f"{_CLIENTS} AND STATE = 'Waiting for backup lock' AND INFO NOT LIKE 'COMMIT%'"
#: Seconds for which the fence waits before it sends them away, again and again until it stands.
HELD_UP_S = 0.1
#: Seconds between two rounds of the writer's background work.
_DUTIES_S = 0.5


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, (f"{datetime.now(timezone.utc):%FT%T.%f}"[:-3] + f"Z agent: {text}\n").encode())


class Agent:
    """Looks, decides, and does."""

    def __init__(self, cluster: str, name: str) -> None:
        self._cluster, self._name = cluster, name
        self._server = Client()
        self._memory = Memory()
        self._follower = ReplicaControl(self._server.ask, log)
        self._network = os.environ.get("GALERA_NETWORK", "lan")
        self._patience = TimeoutPolicy(self._network)
        self._links = Links()
        self._outcast = Eviction()
        self._view = ""  # the view in which the row was read behind everything else
        self._seen_view = ""
        self._leaving = False
        self._looked = 0.0
        self._said = self._state = self._status = self._history = ""
        self._changing = self._full = self._scheduler = False
        self._elected = threading.Event()  # set while this member is the open writer
        self._others_read = False  # while it is the writer: another member can take the readers
        self._addresses: dict[str, str] = {}
        self._peers: list[str] = []
        self._word = Status()
        self._stirred = time.monotonic()  # when something last changed
        self.heard = Pollers()
        self.http = Server(self.answer, self.heard, self._may_hold)
        self.stop = threading.Event()

    @property
    def word(self) -> Status:
        """What the agent reports. Setting a different report sends the answers that were being delayed."""
        return self._word

    @word.setter
    def word(self, word: Status) -> None:
        before, self._word = self._word, word
        if replace(before, at=word.at, replica=word.replica) != word:
            self._stirred = time.monotonic()
            self.http.changed()

    def _calm(self) -> bool:
        return time.monotonic() - self._stirred > CALM_S and not self.stop.is_set()

    def _may_hold(self, path: str) -> bool:
        """Tell whether an answer may be delayed. That delays noticing an unresponsive writer, which matters only on a fast network."""
        urgent = path == "/writer" and self.word.writer == 200 and self._network == "fast"
        return not urgent and self._calm() and time.monotonic() - self.word.at <= FRESH_S

    def run(self) -> None:
        """Look and act until asked to stop, and then until nothing is left to hand over."""
        until, pace = 0.0, PollInterval()
        while True:
            begun, answered, listens, view = time.monotonic(), True, True, _view_version()
            if self.stop.is_set() and not self._memory.stopping:
                self._memory = replace(self._memory, stopping=True)
                until = begun + 10
            try:
                done = self._once()
            except ServerError as error:
                self._note(f"the server does not respond: {error}")
                self.word = replace(Status(), why=str(error))
                self._view = self._status = ""
                done, answered, listens = True, False, not isinstance(error, NoServer)
            if (how := self._outcast.due(self._status, time.monotonic())) is not None:
                log(f"the server has left the cluster and cannot rejoin; sending {how.name} to restart it")
                end(how)
            if self._memory.stopping and (done or time.monotonic() > until):
                return
            took_s = time.monotonic() - begun
            easy = not self.word.term or (self._calm() and self.word.reader == 200)
            self._rest(pace.pause(took_s, answered=answered, easy=easy, listens=listens), view, watchful=easy)

    def _rest(self, seconds: float, view: object, *, watchful: bool) -> None:
        """Sleep until the next look. A member at ease sleeps longer, so it checks cheap signs of a change every EVERY_S."""
        until, stirred = time.monotonic() + seconds, self._stirred
        while watchful and until - time.monotonic() > EVERY_S:
            time.sleep(EVERY_S)
            broken = self._patience.quick and self._links.broken(self._peers)
            if broken or view != _view_version() or (self.word.writer == 200 and not self._still_the_writer()):
                self._stirred = time.monotonic()
            if self._stirred != stirred or self.stop.is_set():
                return
        time.sleep(max(until - time.monotonic(), 0.0))

    def _still_the_writer(self) -> bool:
        """Tell whether the election's row is unchanged. Without dirty reads, the query fails as soon as the quorum is lost."""
        with contextlib.suppress(ServerError):
            rows = self._server.ask("SET SESSION wsrep_dirty_reads = OFF;", _ROW, "SET SESSION wsrep_dirty_reads = ON;")
            return [[*row[:2], *row[3:]] for row in rows] == [["row", str(self.word.term), self._name, ""]]
        return False

    def _once(self) -> bool:
        """Look once and do what follows; tell whether there is nothing to hand over."""
        begun = time.monotonic()
        seen = self._look(causal=False)
        if time.monotonic() - self._looked > FRESH_S and self._looked:
            # It was frozen, or its server was: the others may have gone on without it, and it does not know yet. What
            # it would commit is refused then, and it is not called the writer before it has read the row behind all
            # that the others committed.
            self._view = ""
            seen = self._look(causal=False)
        self._looked = begun
        mine = seen.row is not None and seen.row.writer.uuid == seen.me.uuid
        if mine and seen.row is not None and (self._memory.stopping or seen.row.asked or not seen.synced):
            self._memory = replace(self._memory, able=tuple(self._able(seen)))
        decision = decide(seen, self._memory, time.monotonic())
        if decision.action is Action.LOOK_AGAIN:
            seen = self._look(causal=True)
            decision = decide(seen, decision.memory, time.monotonic())
        self._memory = decision.memory
        if decision.action not in (Action.NOTHING, Action.LOOK_AGAIN):
            self._note(f"{decision.action.value}: {decision.why}")
        if self._act(decision, seen):  # what it says now holds from the next look on
            seen = self._look(causal=False)
            if decision.action is Action.CLAIM and seen.row is not None and seen.row.writer.uuid == seen.me.uuid:
                return self._once()  # clients are waiting, so open without a pause
        self._follower.look(seen.following, seen.serves, mine and not self._memory.stopping, time.monotonic())
        self._speak(seen)
        if self._scheduler and seen.row is not None and not self._elected.is_set():
            self._server.ask("SET GLOBAL event_scheduler = OFF;")
        self._be_patient(seen)
        return seen.row is None or seen.row.writer.uuid != seen.me.uuid or not seen.primary

    # -- what it sees ----------------------------------------------------------------------------------------------

    def _look(self, *, causal: bool) -> Observation:
        # Behind everything that was committed: the server waits until that is applied here, or gives up.
        # With dirty reads, the server ignores wsrep_sync_wait.
        session = "SET SESSION wsrep_sync_wait = {}, wsrep_dirty_reads = {};".format
        row = [session(1, "OFF"), _ROW, session(0, "ON")] if causal else [_ROW]
        names = ", ".join(f"'{name}'" for name in _STATUS)
        rows = self._server.ask(
            *row,
            _FOLLOWING,
            f"SHOW GLOBAL STATUS WHERE Variable_name IN ({names});",
            " UNION ALL ".join(f"SELECT '{name}', @@GLOBAL.{name}" for name in _VARIABLES) + ";",
            "SELECT 'member', node_uuid, node_name, node_incoming_address FROM mysql.wsrep_cluster_members;",
        )
        facts = {each[0]: each[1] for each in rows if len(each) == 2}
        status = {name: facts.get(name, "") for name in _STATUS}
        found = [each for each in rows if each[0] == "row"]
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        followed = [each for each in rows if each[0] == "following"]
        # No database, or no table: there is no election, and no one is followed. Any other error says nothing of
        # either.
        known = all(error.startswith(("ERROR 1049", "ERROR 1146")) for error in errors)
        state = status["wsrep_local_state_comment"]
        self._be_durable(state, facts.get(durability.VARIABLE, ""))
        view = self._seen_view = f"{status['wsrep_gcomm_uuid']} {status['wsrep_cluster_conf_id']}"
        if causal and known:
            self._view = view
        members = [each for each in rows if each[0] == "member" and len(each) == 4]
        self._addresses = {each[2]: each[3].partition(":")[0] for each in members}
        seen = Observation(
            MemberId(status["wsrep_gcomm_uuid"], self._name),
            primary=known and status["wsrep_cluster_status"] == "Primary" and status["wsrep_ready"] == "ON",
            synced=state == "Synced",
            donor=state == "Donor/Desynced",
            read_only=facts.get("read_only") not in ("0", "OFF"),
            view=tuple(MemberId(each[1], each[2]) for each in members),
            row=Row(int(found[0][1]), MemberId(found[0][2], found[0][3]), found[0][4]) if found else None,
            current=self._view == view,
            following=read_following(followed[0]) if followed else None,
        )
        self._state, self._status = state, status["wsrep_cluster_status"]
        self._history = status["wsrep_cluster_state_uuid"]
        self._changing = status["wsrep_evs_state"] != "OPERATIONAL"
        self._scheduler = facts.get("event_scheduler") == "ON"
        self._full = int(status["Threads_connected"] or 0) >= int(facts.get("max_connections", 1))
        return seen

    def _be_durable(self, state: str, now: str) -> None:
        """Set whether each commit waits for the disk: where a member serves again, before this agent says that it does."""
        wanted = durability.wanted(state, now)
        # An error is a row. It is not logged: the next look, in a tenth of a second, tries again, and 08 shows what
        # stays wrong.
        if not now or wanted == now or self._server.ask(f"SET GLOBAL {durability.VARIABLE} = {wanted};"):
            return
        if wanted == durability.AT_ONCE:
            self._server.ask("FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS;")
        log(f"set {durability.VARIABLE} to {wanted}")

    def _able(self, seen: Observation) -> Iterator[str]:
        """Give the names of the other members that say that they are Synced; while only a wish is open, of no one but its member."""
        assert seen.row is not None
        only = "" if self._memory.stopping or not seen.synced else seen.row.asked
        names = (each.name for each in seen.view if each.uuid != seen.me.uuid and only in ("", each.name))
        return (name for name in names if _is_able(self._addresses.get(name, "")))

    # -- what it does ----------------------------------------------------------------------------------------------

    def _act(self, decision: Decision, seen: Observation) -> bool:
        action, row = decision.action, seen.row
        if self._status == "Disconnected":  # it cannot commit again before it restarts, and a fence would hang it
            return False
        if action is Action.OPEN:
            self._server.ask("SET GLOBAL read_only = 0;")
        elif action is Action.FENCE:
            self._fence(kill=seen.primary)
        elif action is Action.CLAIM and row is not None:
            gone = "NOT EXISTS (SELECT 1 FROM mysql.wsrep_cluster_members m WHERE m.node_uuid = swarmbook.writer.uuid)"
            self._change(row, seen.me, decision.why, f" AND {gone}")
        elif action is Action.HAND_OVER and row is not None:
            self._hand_over(row, decision)
        elif action is Action.FORGET and row is not None:
            self._server.ask(f"UPDATE swarmbook.writer SET asked = '' WHERE id = 1 AND term = {row.term};")  # noqa: S608 - a number
        else:
            return False
        return True

    def _fence(self, *, kill: bool) -> None:
        """Let no one write any more: what is being committed is waited for, and who is in a transaction then is sent away.

        Everything stands still until all have been sent away: a session that came up against the fence before that
        would fail at it, and once more when it is sent away, which a client that tries again once does not survive.
        """
        still = ["FLUSH TABLES WITH READ LOCK;"] if kill else []
        for attempt in range(3):
            with _unknotted() if kill else contextlib.nullcontext():
                rows = self._server.ask(*still, "SET GLOBAL read_only = 1;", timeout_s=2 * LOCK_S + ANSWER_S)
            failed = [each[0] for each in rows if each[0].startswith("ERROR")]
            if kill:
                _send_away(self._server, _CLIENTS)
                self._server.ask("UNLOCK TABLES;")
            if not failed:
                return
            log(f"cannot set read_only (attempt {attempt + 1}): {failed[0]}")
        raise ServerError(failed[0])

    def _others(self, seen: Observation) -> list[str]:
        """Return the addresses of the other members."""
        return [self._addresses.get(place.name, "") for place in seen.view if place.uuid != seen.me.uuid]

    def _be_patient(self, seen: Observation) -> None:
        """Set how long the others may be silent, where that is to change."""
        now, was_quick, others = time.monotonic(), self._patience.quick, self._others(seen)
        self._peers = others
        broken = was_quick and self._links.broken(others)
        timeouts = self._patience.due(self._seen_view, seen.primary and seen.synced, now, len(seen.view), broken)
        if timeouts is None:
            return
        # The first that does not say so is enough: while they are asked, this member's own word grows old.
        if not was_quick and timeouts not in (PATIENT, LARGE) and not all(map(_is_able, others)):
            self._patience.put_off(now)
            return
        rows = self._server.ask(*statements(timeouts))
        if any(each[0].startswith("ERROR 1193") for each in rows):  # an unknown variable: 10.11
            rows = self._server.ask(*as_options(timeouts))
        failed = [each[0] for each in rows if each[0].startswith("ERROR")]
        self._patience.is_set(timeouts)
        log(
            f"cannot set the timeouts: {failed[0]}"
            if failed
            else f"set evs.suspect_timeout to {timeouts.suspect_s:g} s"
        )

    def serve_as_writer(self) -> None:
        """Do the writer's work that may block, in a thread of its own: find other members for the readers, and run the events."""
        events, term, logged = Events(log), 0, ""
        while self._elected.wait():
            self._others_read = any(map(_is_able, self._peers))
            if term != self.word.term:
                term = self.word.term
                events.resign()
            try:
                events.keep()
                if not self._scheduler and os.environ.get("GALERA_EVENTS") != "OFF":
                    events.start_scheduler()
            except ServerError as error:
                if logged != str(error):
                    logged = str(error)
                    log(f"scheduled events: {error}")
            time.sleep(_DUTIES_S)
            if not self._elected.is_set():
                events.resign()

    def _hand_over(self, row: Row, decision: Decision) -> None:
        self.word = replace(self.word, writer=404, at=time.monotonic())
        self._leaving = True
        self._elected.clear()
        if decision.to is not None:
            _status_of(self._addresses.get(decision.to.name, ""), "/wake")
        self.heard.wait(NOTICE_S)
        try:
            self._follower.stop()
            self._fence(kill=True)
            self.word = replace(self.word, writer=503, at=time.monotonic())
            self._change(row, decision.to or MemberId("", ""), decision.why)
        finally:
            self._leaving = False

    def _change(self, row: Row, to: MemberId, why: str, only: str = "") -> None:
        text = why.replace("\\", "").replace("'", "")[:120]
        rows = self._server.ask(
            # A member's name has no quote, and an id neither.
            f"UPDATE swarmbook.writer SET term = term + 1, uuid = '{to.uuid}', name = '{to.name}', asked = '', why = '{text}', "  # noqa: S608
            f"since = UTC_TIMESTAMP(3) WHERE id = 1 AND term = {row.term}{only};"
        )
        for each in rows:
            if each[0].startswith("ERROR"):
                log(f"cannot change the writer to {to.name or 'none'}: {each[0]}")

    # -- what it says ----------------------------------------------------------------------------------------------

    def _speak(self, seen: Observation) -> None:
        mine = seen.row is not None and seen.row.writer.uuid == seen.me.uuid
        open_ = seen.serves and not seen.read_only and seen.current
        (self._elected.set if mine and open_ else self._elected.clear)()
        self.word = Status(
            writer=200 if mine and open_ else 503,
            reader=200 if seen.primary and seen.synced else 503,
            reads=503 if not seen.primary or (mine and open_ and self._others_read) else 200 if seen.synced else 404,
            full=self._full,
            at=time.monotonic(),
            state=self._state,
            who=seen.row.writer.name if seen.row else "",
            term=seen.row.term if seen.row else 0,
            asked=seen.row.asked if seen.row else "",
            primary=seen.primary,
            component=self._status,
            history=self._history,
            members=len(seen.view),
            changing=self._changing,
            read_only=seen.read_only,
            follows=seen.following.source if seen.following is not None else "",
            replica=self._follower.replica if mine else None,
        )
        text = "writer" if self.word.writer == 200 else "reader" if self.word.reader == 200 else "not serving"
        fence = "read-only" if seen.read_only else "writable"
        self._note(f"{text}: {self._state}, {fence}, term {self.word.term}, writer {self.word.who or 'none'}")

    def _note(self, text: str) -> None:
        if text != self._said:
            self._said = text
            log(text)

    def answer(self, path: str, cluster: str = "") -> tuple[int, str]:
        """Return the status and the body for a path, and for the cluster that is asked for; an empty one is this one."""
        if cluster not in ("", self._cluster):
            return 503, f"of {self._cluster}"
        word = self.word
        fresh = self._leaving or time.monotonic() - word.at <= FRESH_S
        writer, reader, reads = (word.writer, word.reader, word.reads) if fresh else (504, 504, 504)
        if path == "/":
            report = own_report()
            said = {
                "member": self._name, "writer": writer == 200, "reader": reader == 200, "leaving": writer == 404, "read_only": word.read_only,
                "state": word.state, "primary": word.primary, "members": word.members, "term": word.term, "writer_is": word.who, "asked": word.asked, "fresh": fresh, "why": word.why,
                "reads": reads == 200, "full": word.full, "changing": word.changing, "standby": word.standby() if word.follows else None,
                "component": word.component, "history": word.history, "forks": report.pop("forks", []), "startup": report,
                "view": None,  # members of release 0.1.0 ignore the forks in an answer without this key
            }  # fmt: skip
            return 200, json.dumps(said)
        if path == "/wake":
            self._stirred = time.monotonic()
            return 200, word.state
        if path == "/metrics":
            return 200, metrics(word, writer == 200, reader == 200, fresh, own_report().get("waits_for", ()))
        code = {"/writer": writer, "/reader": reads if cluster else reader}.get(path, 400)
        return code, word.state


def _view_version() -> tuple[int, int] | None:
    """Return a value that changes whenever Galera installs a primary view."""
    with contextlib.suppress(OSError):
        found = SAVED_VIEW.stat()
        return found.st_ino, found.st_mtime_ns
    return None


def _send_away(server: Client, whom: str) -> None:
    ids = [each[1] for each in server.ask(f"{whom};") if each[0] == "id"]
    if ids:
        server.ask(*(f"KILL {int(each)};" for each in ids))


@contextlib.contextmanager
def _unknotted() -> Iterator[None]:
    """Send those away who hold the fence up, for as long as this lasts."""
    stands, beside = threading.Event(), Client()

    def watch() -> None:
        with contextlib.suppress(ServerError):
            while not stands.wait(HELD_UP_S):
                _send_away(beside, _STOPPED)
        beside.close()

    watching = threading.Thread(target=watch, daemon=True)
    watching.start()
    try:
        yield
    finally:
        stands.set()
        watching.join()


def _is_able(address: str) -> bool:
    """Ask another member's agent whether that member is Synced; one without an address, or that says nothing, is not."""
    return _status_of(address, "/reader") == b"200"


def _status_of(address: str, path: str) -> bytes:
    """Send a request to another member's agent, and return the status code; empty if there is no answer."""
    if address:
        with contextlib.suppress(OSError), socket.create_connection((address, PORT), timeout=0.3) as to:
            to.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            return to.recv(64)[9:12]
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
