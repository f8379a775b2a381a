"""Run a standby's replica on the member that holds the writer role.

The row ``swarmbook.following``, which Galera replicates, says which cluster is followed. Each transaction that comes
from there keeps its GTID in every member's binary log, so the member that runs the replica next goes on behind the last
one that it has.

A source that gives up commits or is restored continues under a new cluster UUID and reuses its GTIDs, which replication
cannot detect. The row therefore records the source's UUID, and the replica connects only after the agent has found the
same UUID there.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace

#: Asked with every look; a server without that table follows no one.
QUERY = "SELECT 'following', source, hosts, login, start, wanted FROM swarmbook.following WHERE id = 1;"
#: The column for the source's cluster UUID, which tables from version 0.1.0 lack.
ADD_HISTORY = "ALTER TABLE swarmbook.following ADD COLUMN IF NOT EXISTS history VARCHAR(36) NOT NULL DEFAULT '';"
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
#: Seconds from one look at the replica to the next.
EVERY_S = 1.0
#: Seconds for which a replica may be without its source before it tries the next address, or is started again.
RETRY_S = 8.0
#: Seconds without a word from the source, after which the connection counts as lost; the source says something every 2
#: s.
_SILENT_S = 6
_TLS = ("/run/galera/tls", "/dev/shm/galera-tls")  # noqa: S108 - where the entrypoint puts keys, never on a disk
_PLACE = re.compile(r"([0-9A-Fa-f.:]{2,45}|\[[0-9A-Fa-f:]{2,45}\]):([0-9]{1,5})")
_GTID = re.compile(r"([0-9]{1,10})-([0-9]{1,10})-([0-9]{1,19})")


@dataclass(frozen=True)
class ReplicationSource:
    """What the row says.

    Args:
        source: Name of the cluster that is followed.
        hosts: Where its members are reached, each ADDRESS:PORT; none where this cluster only waits, fenced.
        login: Who reads there.
        start: GTIDs behind which a member begins that has nothing of the source's yet.
    """

    source: str
    hosts: tuple[tuple[str, int], ...]
    login: str
    start: str


@dataclass(frozen=True)
class Replica:
    """What the server says of its replica.

    Args:
        receives: It is connected to its source.
        applies: It applies what it has received.
        host: Of the source.
        seconds: By how much it is behind, as far as it knows.
        received: GTIDs up to which it has received.
        error: What stopped it, or keeps it from connecting.
        diverged: The source has started a new history, so replication must not continue.
    """

    receives: bool = False
    applies: bool = False
    host: tuple[str, int] | None = None
    seconds: int | None = None
    received: str = ""
    error: str = ""
    diverged: bool = False

    @property
    def state(self) -> str:
        """All of it in a word."""
        if self.diverged:
            return "diverged"
        if self.receives and self.applies:
            return "runs"
        return "connects" if self.applies and not self.error else "stopped" if not self.applies else "no source"


def read_following(row: list[str]) -> ReplicationSource | None:
    """Read the row of :data:`QUERY`; None where no one is followed."""
    if len(row) != 6 or row[5] != "1":
        return None
    places = (_PLACE.fullmatch(each) for each in row[2].split())
    hosts = tuple((each[1].strip("[]"), int(each[2])) for each in places if each)
    start = row[4] if all(_GTID.fullmatch(each) for each in row[4].split(",")) else ""
    return ReplicationSource(re.sub(r"[^A-Za-z0-9._/-]", "", row[1]), hosts, re.sub(r"[^a-z0-9_]", "", row[3]), start)


def read_replica(said: str) -> Replica | None:
    """Read ``SHOW SLAVE STATUS\\G``; None where there is no replica."""
    found = {
        key.strip(): value.strip() for key, sep, value in (line.partition(":") for line in said.splitlines()) if sep
    }
    if "Slave_IO_Running" not in found:
        return None
    seconds = found.get("Seconds_Behind_Master", "")
    port = found.get("Master_Port", "")
    return Replica(
        found["Slave_IO_Running"] == "Yes",
        found.get("Slave_SQL_Running") == "Yes",
        (found.get("Master_Host", ""), int(port) if port.isdigit() else 0),
        int(seconds) if seconds.isdigit() else None,
        ",".join(each[0] for each in _GTID.finditer(found.get("Gtid_IO_Pos", ""))),
        (found.get("Last_SQL_Error") or found.get("Last_IO_Error") or "")[:300],
    )


def highest(*positions: str) -> str:
    """Return the highest GTID of each domain in several lists: behind these a member goes on.

    Example:
        >>> highest("7-7-12,9-9-1", "7-7-15", "")
        '7-7-15,9-9-1'
    """
    highest: dict[int, tuple[int, int]] = {}
    for match in _GTID.finditer(",".join(positions)):
        domain, server, number = int(match[1]), int(match[2]), int(match[3])
        highest[domain] = max(highest.get(domain, (0, 0)), (number, server))
    return ",".join(f"{domain}-{server}-{number}" for domain, (number, server) in sorted(highest.items()))


class ReplicaControl:
    """Starts the replica where it has to run, and stops it elsewhere.

    Args:
        ask: Has the server run statements; gives the rows of all of them.
        note: Writes a line to the log.
        status: Gives what ``SHOW SLAVE STATUS\\G`` says.
        inquire: Starts a query for a source member's cluster UUID; see :func:`_inquire`.
    """

    def __init__(
        self,
        ask: Callable[..., list[list[str]]],
        note: Callable[[str], None],
        status: Callable[[], str] | None = None,
        inquire: Callable[[str, int, str], Callable[[], str | None]] | None = None,
    ) -> None:
        self._ask, self._note, self._status, self._inquire = ask, note, status or _asked, inquire or _inquire
        self._looked = self._tried = float("-inf")
        self._attempts = 0
        self._pending: tuple[tuple[str, int], Callable[[], str | None]] | None = None
        self._error, self._diverged = "", False
        self.replica: Replica | None = None
        self._running = self._connected = False

    def look(self, following: ReplicationSource | None, serves: bool, holds: bool, now: float) -> None:
        """Look at the replica, and do what is due.

        Args:
            following: Who is followed.
            serves: This member serves; where it does not, its replica cannot commit, and has stopped by itself.
            holds: This member is the one that would be the writer.
            now: Seconds, of a clock that only goes forward.
        """
        if not serves:
            return
        if following is None or not holds or not following.hosts:
            self.stop()
            return
        if self._pending is not None and (answer := self._pending[1]()) is not None:
            place, self._pending = self._pending[0], None
            if now - self._tried < RETRY_S and self._admits(following, place, answer):
                self._start(following, place)
        if now - self._looked < EVERY_S:
            return
        # After a long pause, the server may have reconnected unobserved.
        watched, self._looked = now - self._looked < RETRY_S, now
        replica = read_replica(self._status())
        self.replica = (
            replace(replica or Replica(), error=self._error, diverged=self._diverged) if self._error else replica
        )
        if self._pending is not None:
            return
        if watched and replica is not None and replica.receives and replica.applies and replica.host in following.hosts:
            self._tried, self._connected = now, True
        elif now - self._tried >= RETRY_S or (self._connected and replica is not None):
            # The server would reconnect without checking the source's history. It still applies what it has received.
            self._ask("STOP SLAVE IO_THREAD;", timeout_s=20.0)
            place = following.hosts[self._attempts % len(following.hosts)]
            self._pending = place, self._inquire(*place, following.login)
            self._running, self._connected, self._tried = True, False, now
            self._attempts += 1

    def _admits(self, following: ReplicationSource, place: tuple[str, int], answer: str) -> bool:
        """Tell whether a source member serves the history that this cluster has followed so far; note the reason if not."""
        found = UUID.search(answer)
        if found is None or "wsrep_ready\tON" not in answer:
            if self._diverged:
                return False
            why = "it is not in a primary component" if found else " ".join(answer.split())[:200] or "no answer"
            error = f"{place[0]}:{place[1]}: {why}"
        else:
            known = self._history(found[0])
            self._diverged = known not in ("", found[0])
            if self._diverged:
                error = f"{following.source} has started a new history ({found[0]}, was {known}): swarmbook explain standby-diverged"
            else:
                error = "" if known else "the source's cluster UUID cannot be recorded"
        if error and error != self._error:
            self._note(f"cannot replicate: {error}")
        self._error = error
        return not error

    def _history(self, current: str) -> str:
        """Return the recorded UUID of the source, after recording the current UUID if there is none; empty on an error."""
        read = "SELECT 'history', history FROM swarmbook.following WHERE id = 1;"
        record = f"UPDATE swarmbook.following SET history = '{current}' WHERE id = 1 AND history = '';"  # noqa: S608 - matched by UUID
        rows = self._ask(read)
        if ["history", ""] in rows or any(row[0].startswith("ERROR 1054") for row in rows):
            rows = self._ask(ADD_HISTORY, record, read, timeout_s=20.0)
        return next((row[1] for row in rows if row[0] == "history"), "")

    def _start(self, following: ReplicationSource, place: tuple[str, int]) -> None:
        host, port = place
        rows = self._ask(
            "SELECT 'pos', @@gtid_binlog_pos, @@gtid_slave_pos;",
            "SELECT 'kept', GROUP_CONCAT(CONCAT(domain_id, '-', server_id, '-', seq_no)) FROM "
            "(SELECT domain_id, server_id, MAX(seq_no) AS seq_no FROM mysql.gtid_slave_pos GROUP BY domain_id, server_id) k;",
            "SELECT 'own', @@wsrep_gtid_domain_id;",
        )
        said = {each[0]: each[1:] for each in rows if each}
        known = highest(*(each for key in ("pos", "kept") for each in said.get(key, ()))).split(",")
        # Of this cluster's own domain the source has what the row says: a number that it does not have is one it
        # refuses. And domains of members' own, in which each counts what is its alone, are no one's to go on behind.
        domains = {each.partition("-")[0] for each in following.start.split(",")} - set(said.get("own", ()))
        arrived = [each for each in known if each.partition("-")[0] in domains]
        # A number of 0 only names a domain of which nothing is here yet.
        begin = ",".join(each for each in highest(following.start, *arrived).split(",") if not each.endswith("-0"))
        tls = _tls()
        error = self.replica.error if self.replica is not None else ""
        self._note(
            f"replicating from {following.source} at {host}:{port} after GTID {begin}"
            + (f" (previous error: {error})" if error else "")
        )
        rows = self._ask(
            "STOP SLAVE;",
            f"SET GLOBAL slave_net_timeout = {_SILENT_S}, slave_exec_mode = 'STRICT', gtid_slave_pos = '{begin}';",
            f"CHANGE MASTER TO MASTER_HOST = '{host}', MASTER_PORT = {port}, MASTER_USER = '{following.login}', MASTER_SSL = 1, "
            f"MASTER_SSL_CA = '{tls}/source_ca.pem', MASTER_SSL_CERT = '{tls}/source_cert.pem', MASTER_SSL_KEY = '{tls}/source_key.pem', "
            "MASTER_SSL_VERIFY_SERVER_CERT = 1, MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 2;",
            "START SLAVE;",
            timeout_s=20.0,
        )
        failed = [each[0] for each in rows if each[0].startswith("ERROR")]
        if failed:
            self._note(f"cannot replicate: {failed[0]}")

    def stop(self) -> None:
        """Stop the replica, where it runs; what it has received and not applied is asked for again where it runs next."""
        if not self._running:
            return
        self._ask("STOP SLAVE;", "RESET SLAVE ALL;", timeout_s=20.0)
        self._note("stopped replication on this member")
        self._running, self.replica, self._pending = False, None, None
        self._error, self._diverged = "", False
        self._looked = self._tried = float("-inf")


def _tls() -> str:
    return next((folder for folder in _TLS if os.path.exists(f"{folder}/source_ca.pem")), _TLS[0])


def _inquire(host: str, port: int, login: str) -> Callable[[], str | None]:
    """Query a source member in the background; return a function that gives the client's output, or None while it runs."""
    tls = _tls()
    command = [
        "timeout", str(_SILENT_S), "mariadb", "--no-defaults", "--protocol=tcp", f"--host={host}", f"--port={port}", f"--user={login}",
        f"--ssl-ca={tls}/source_ca.pem", f"--ssl-cert={tls}/source_cert.pem", f"--ssl-key={tls}/source_key.pem", "--ssl-verify-server-cert",
        "--batch", "--execute=SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_state_uuid', 'wsrep_ready')",
    ]  # fmt: skip
    client = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    )
    return lambda: None if client.poll() is None else client.communicate()[0]


def _asked() -> str:
    # A client of its own: the agent's gives no names of columns, and their order is another one in each version.
    command = ["mariadb", "--user=mysql", "--connect-timeout=2", "--vertical", "--execute=SHOW SLAVE STATUS"]
    try:
        return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=2, check=False).stdout
    except subprocess.TimeoutExpired:
        return ""
