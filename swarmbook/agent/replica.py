"""Run a standby's replica on the member that holds the writer role.

The replicated row in ``swarmbook.following`` names the source cluster. Each transaction from the source keeps its GTID
in every member's binary log, so any member can resume replication after the last transaction that it has.

After a restore or a loss of commits, the source gets a new cluster UUID but reuses its GTIDs. Replication cannot detect
the reuse. The row therefore records the source's UUID, and the agent connects the replica only after checking that the
source still has this UUID.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace

from swarmbook.agent import external_source
from swarmbook.agent.log_masking import mask_logged_statements

CREATE_TABLE = (
    "CREATE TABLE IF NOT EXISTS swarmbook.following (id TINYINT NOT NULL PRIMARY KEY, "
    "source VARCHAR(200) NOT NULL, hosts VARCHAR(1000) NOT NULL, login VARCHAR(80) NOT NULL, start VARCHAR(1000) NOT NULL, "
    "wanted TINYINT NOT NULL, since DATETIME(3) NOT NULL) ENGINE=InnoDB"
)
#: Reads the replication source on every poll. A server without the table ``swarmbook.following`` is not a standby.
SOURCE_QUERY = "SELECT 'following', source, hosts, login, start, wanted FROM swarmbook.following WHERE id = 1;"
#: The column for the source's cluster UUID, which tables from version 0.1.0 lack.
ADD_HISTORY_COLUMN = "ALTER TABLE swarmbook.following ADD COLUMN IF NOT EXISTS history VARCHAR(36) NOT NULL DEFAULT '';"
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
#: Seconds between checks of the replica.
POLL_INTERVAL_S = 1.0
#: Seconds without a connection after which the replica is restarted with the next source address.
RETRY_S = 8.0
#: Seconds of silence after which the connection counts as lost. The source sends a heartbeat every 2 s.
_NET_TIMEOUT_S = 6
_TLS_FOLDERS = ("/run/galera/tls", "/dev/shm/galera-tls")  # noqa: S108  # the entrypoint keeps keys in memory, never on disk
_ADDRESS = re.compile(r"([0-9A-Za-z.:_-]{2,253}|\[[0-9A-Fa-f:]{2,45}\]):([0-9]{1,5})")
_GTID = re.compile(r"([0-9]{1,10})-([0-9]{1,10})-([0-9]{1,19})")


@dataclass(frozen=True)
class ReplicationSource:
    """The source cluster of a standby, from ``swarmbook.following``.

    Args:
        source: The source cluster's name.
        hosts: The addresses of its members. If empty, this cluster stays read-only and does not replicate.
        login: The replication user.
        start: The GTID position to start from if nothing has been replicated yet.
    """

    source: str
    hosts: tuple[tuple[str, int], ...]
    login: str
    start: str

    @property
    def is_external(self) -> bool:
        """Whether the source is a server that is being migrated, instead of another swarmbook cluster."""
        return self.source.startswith(external_source.PREFIX)


@dataclass(frozen=True)
class Replica:
    """The replica's state, from ``SHOW SLAVE STATUS``.

    Args:
        receives: The I/O thread is connected to the source.
        applies: The SQL thread is running.
        host: The source's address.
        seconds: The replication lag, if it is known.
        received: The GTID position received so far.
        error: The last connection or apply error.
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
        """A short summary of the state."""
        if self.diverged:
            return "diverged"
        if self.receives and self.applies:
            return "runs"
        if not self.applies:
            return "stopped"
        if self.error:
            return "no source"
        return "connects"


def parse_source_row(row: list[str]) -> ReplicationSource | None:
    """Parse the result of :data:`SOURCE_QUERY`, or return None if this cluster is not a standby."""
    if len(row) != 6 or row[5] != "1":
        return None
    matches = (_ADDRESS.fullmatch(each) for each in row[2].split())
    hosts = tuple((each[1].strip("[]"), int(each[2])) for each in matches if each)
    start = row[4] if all(_GTID.fullmatch(each) for each in row[4].split(",")) else ""
    return ReplicationSource(re.sub(r"[^A-Za-z0-9._/-]", "", row[1]), hosts, re.sub(r"[^a-z0-9_]", "", row[3]), start)


def parse_replica_status(output: str) -> Replica | None:
    """Parse ``SHOW SLAVE STATUS\\G``, or return None if no replica is configured."""
    fields = {}
    for line in output.splitlines():
        key, separator, value = line.partition(":")
        if separator:
            fields[key.strip()] = value.strip()
    if "Slave_IO_Running" not in fields:
        return None
    seconds = fields.get("Seconds_Behind_Master", "")
    port = fields.get("Master_Port", "")
    return Replica(
        receives=fields["Slave_IO_Running"] == "Yes",
        applies=fields.get("Slave_SQL_Running") == "Yes",
        host=(fields.get("Master_Host", ""), int(port) if port.isdigit() else 0),
        seconds=int(seconds) if seconds.isdigit() else None,
        received=",".join(each[0] for each in _GTID.finditer(fields.get("Gtid_IO_Pos", ""))),
        error=mask_logged_statements(fields.get("Last_SQL_Error") or fields.get("Last_IO_Error") or "")[:300],
    )


def highest_gtids(*positions: str) -> str:
    """Return the highest GTID of each domain in several GTID lists.

    Example:
        >>> highest_gtids("7-7-12,9-9-1", "7-7-15", "")
        '7-7-15,9-9-1'
    """
    by_domain: dict[int, tuple[int, int]] = {}
    for match in _GTID.finditer(",".join(positions)):
        domain, server, number = int(match[1]), int(match[2]), int(match[3])
        by_domain[domain] = max(by_domain.get(domain, (0, 0)), (number, server))
    return ",".join(f"{domain}-{server}-{number}" for domain, (number, server) in sorted(by_domain.items()))


class ReplicaControl:
    """Runs the replica on the writer, and stops it on the other members.

    Args:
        query: Runs statements on the local server and returns their rows.
        status: Returns the output of ``SHOW SLAVE STATUS\\G``.
        query_source: Starts a query for a source member's cluster UUID. See :func:`_query_source`.
    """

    def __init__(
        self,
        query: Callable[..., list[list[str]]],
        log: Callable[[str], None],
        status: Callable[[], str] | None = None,
        query_source: Callable[[str, int, str], Callable[[], str | None]] | None = None,
    ) -> None:
        self._query = query
        self._log = log
        self._status = status or _show_replica_status
        self._query_source = query_source or _query_source
        self._last_poll = self._last_attempt = float("-inf")
        self._attempts = 0
        self._pending: tuple[tuple[str, int], Callable[[], str | None]] | None = None
        self._error = ""
        self._diverged = False
        self.replica: Replica | None = None
        self._running = self._connected = False

    def reconcile(self, following: ReplicationSource | None, serves: bool, is_writer: bool, now: float) -> None:
        """Start, restart or stop the replica as needed.

        Args:
            following: The source cluster, or None if this cluster is not a standby.
            serves: Whether this member serves. If not, its replica cannot commit and has already stopped.
            is_writer: Whether this member holds the writer role.
            now: Monotonic time, in seconds.
        """
        if not serves:
            return
        if following is None or not is_writer or not following.hosts:
            self.stop()
            return
        if self._pending is not None and (output := self._pending[1]()) is not None:
            address = self._pending[0]
            self._pending = None
            if now - self._last_attempt < RETRY_S and self._check_source(following, address, output):
                self._start(following, address)
        if now - self._last_poll < POLL_INTERVAL_S:
            return
        # After a long pause between polls, the replica may have reconnected without the agent noticing.
        observed_recently = now - self._last_poll < RETRY_S
        self._last_poll = now
        replica = parse_replica_status(self._status())
        self.replica = (
            replace(replica or Replica(), error=self._error, diverged=self._diverged) if self._error else replica
        )
        if self._pending is not None or (following.is_external and self._is_controlled_by_session()):
            return
        if (
            observed_recently
            and replica is not None
            and replica.receives
            and replica.applies
            and replica.host in following.hosts
        ):
            self._last_attempt = now
            self._connected = True
            self._running = True
        elif now - self._last_attempt >= RETRY_S or (self._connected and replica is not None):
            # Stop the I/O thread, which would otherwise reconnect before the source's cluster UUID is checked. The SQL
            # thread still applies the events that were received.
            self._query("STOP SLAVE IO_THREAD;", timeout_s=20.0)
            address = following.hosts[self._attempts % len(following.hosts)]
            self._running = True
            self._connected = False
            self._last_attempt = now
            self._attempts += 1
            # An external source may have no cluster UUID, so skip that check.
            if following.is_external:
                self._start(following, address)
            else:
                self._pending = address, self._query_source(*address, following.login)

    def _is_controlled_by_session(self) -> bool:
        return ["0"] in self._query(f"SELECT IS_FREE_LOCK('{external_source.REPLICA_CONTROL_LOCK}');")

    def _check_source(self, following: ReplicationSource, address: tuple[str, int], output: str) -> bool:
        """Tell whether a source member is ready and has the recorded cluster UUID. If not, log the reason."""
        uuid = UUID.search(output)
        if uuid is None or "wsrep_ready\tON" not in output:
            if self._diverged:
                return False
            why = "it is not in a primary component" if uuid else " ".join(output.split())[:200] or "no answer"
            error = f"{address[0]}:{address[1]}: {why}"
        else:
            recorded = self._recorded_source_uuid(uuid[0])
            self._diverged = recorded not in ("", uuid[0])
            if self._diverged:
                error = f"{following.source} has started a new history ({uuid[0]}, was {recorded}): swarmbook explain standby-diverged"
            else:
                error = "" if recorded else "the source's cluster UUID cannot be recorded"
        if error and error != self._error:
            self._log(f"cannot replicate: {error}")
        self._error = error
        return not error

    def _recorded_source_uuid(self, current: str) -> str:
        """Return the source's recorded UUID, or an empty string on error. If none is recorded, store ``current``."""
        read = "SELECT 'history', history FROM swarmbook.following WHERE id = 1;"
        record = f"UPDATE swarmbook.following SET history = '{current}' WHERE id = 1 AND history = '';"  # noqa: S608 - matched by UUID
        rows = self._query(read)
        if ["history", ""] in rows or any(row[0].startswith("ERROR 1054") for row in rows):
            rows = self._query(ADD_HISTORY_COLUMN, record, read, timeout_s=20.0)
        return next((row[1] for row in rows if row[0] == "history"), "")

    def _start(self, following: ReplicationSource, address: tuple[str, int]) -> None:
        host, port = address
        try:
            prepare, login = (
                external_source.login_options() if following.is_external else ("", _login_options(following))
            )
        except OSError:
            self._log("cannot replicate: this member has no login for the source; repeat swarmbook migrate")
            return
        # Stop the replica first, or it could apply a transaction after the position is read.
        self._query("STOP SLAVE;", timeout_s=20.0)
        rows = self._query(
            "SELECT 'pos', @@gtid_binlog_pos, @@gtid_slave_pos;",
            "SELECT 'kept', GROUP_CONCAT(CONCAT(domain_id, '-', server_id, '-', seq_no)) FROM "
            "(SELECT domain_id, server_id, MAX(seq_no) AS seq_no FROM mysql.gtid_slave_pos GROUP BY domain_id, server_id) k;",
            "SELECT 'own', @@wsrep_gtid_domain_id;",
        )
        values = {each[0]: each[1:] for each in rows if each}
        known = highest_gtids(*values.get("pos", ()), *values.get("kept", ())).split(",")
        # Advance the recorded start position, but not in this cluster's own GTID domain: the source rejects a GTID that
        # it does not have. Also skip the members' local domains, whose transactions were never replicated.
        domains = {each.partition("-")[0] for each in following.start.split(",")} - set(values.get("own", ()))
        applied = [each for each in known if each.partition("-")[0] in domains]
        # Sequence number 0 marks a domain from which nothing has been received yet.
        start_gtids = ",".join(
            each for each in highest_gtids(following.start, *applied).split(",") if not each.endswith("-0")
        )
        error = self.replica.error if self.replica is not None else ""
        self._log(
            f"replicating from {following.source} at {host}:{port} after GTID {start_gtids}"
            + (f" (previous error: {error})" if error else "")
        )
        rows = self._query(
            prepare,
            f"SET GLOBAL slave_net_timeout = {_NET_TIMEOUT_S}, slave_exec_mode = 'STRICT', gtid_slave_pos = '{start_gtids}';",
            f"CHANGE MASTER TO MASTER_HOST = '{host}', MASTER_PORT = {port}, {login}, "
            "MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 2;",
            "START SLAVE;",
            timeout_s=20.0,
        )
        errors = [each[0] for each in rows if each[0].startswith("ERROR")]
        if errors:
            self._log(f"cannot replicate: {errors[0]}")

    def stop(self) -> None:
        """Stop the replica if it is running. The next replica fetches any unapplied events again."""
        if not self._running:
            return
        self._query("STOP SLAVE;", "RESET SLAVE ALL;", timeout_s=20.0)
        self._log("stopped replication on this member")
        self._running = False
        self.replica = None
        self._pending = None
        self._error = ""
        self._diverged = False
        self._last_poll = self._last_attempt = float("-inf")


def _login_options(following: ReplicationSource) -> str:
    tls = _tls_folder()
    return (
        f"MASTER_USER = '{following.login}', MASTER_SSL = 1, MASTER_SSL_CA = '{tls}/source_ca.pem', "
        f"MASTER_SSL_CERT = '{tls}/source_cert.pem', MASTER_SSL_KEY = '{tls}/source_key.pem', MASTER_SSL_VERIFY_SERVER_CERT = 1"
    )


def _tls_folder() -> str:
    return next((folder for folder in _TLS_FOLDERS if os.path.exists(f"{folder}/source_ca.pem")), _TLS_FOLDERS[0])


def _query_source(host: str, port: int, login: str) -> Callable[[], str | None]:
    """Query a source member in the background. Return a function that gives the output, or None until it is done."""
    tls = _tls_folder()
    command = [
        "timeout", str(_NET_TIMEOUT_S), "mariadb", "--no-defaults", "--protocol=tcp", f"--host={host}", f"--port={port}", f"--user={login}",
        f"--ssl-ca={tls}/source_ca.pem", f"--ssl-cert={tls}/source_cert.pem", f"--ssl-key={tls}/source_key.pem", "--ssl-verify-server-cert",
        "--batch", "--execute=SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_state_uuid', 'wsrep_ready')",
    ]  # fmt: skip
    client = subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    )
    return lambda: None if client.poll() is None else client.communicate()[0]


def _show_replica_status() -> str:
    # Use a separate client, because the agent's client omits column names and their order varies by version.
    command = ["mariadb", "--user=mysql", "--connect-timeout=2", "--vertical", "--execute=SHOW SLAVE STATUS"]
    try:
        return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=2, check=False).stdout
    except subprocess.TimeoutExpired:
        return ""
