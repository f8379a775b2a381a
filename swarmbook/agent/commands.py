"""Commands that report on a member from inside its container: galera-status, galera-health and galera-script.

They run often, so this module imports as little as possible.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import time

from swarmbook.agent.paths import (
    INTERIM_CERTIFICATES,
    READY_MARKER,
    REPORT_FILE,
    RUNNING_SCRIPT_FILE,
    SOCKET,
    STARTING_MARKER,
    VISIBLE_IN_DNS,
)

#: Maps the keys in the output of galera-status to the server's variable names.
_TEXT_FIELDS = {
    "state_comment": "wsrep_local_state_comment",
    "cluster_status": "wsrep_cluster_status",
    "cluster_state_uuid": "wsrep_cluster_state_uuid",
    "node_name": "wsrep_node_name",
    "provider_version": "wsrep_provider_version",
    "version": "version",
}
_NUMBER_FIELDS = {
    "state": "wsrep_local_state",
    "cluster_size": "wsrep_cluster_size",
    "last_committed": "wsrep_last_committed",
    "local_index": "wsrep_local_index",
}
_PAUSED_VARIABLE = "wsrep_flow_control_paused_ns"
#: Use SHOW, which works without a quorum, unlike SELECT. Turn wsrep_sync_wait off, or a lagging member would not
#: answer.
_QUERY = (
    "SET SESSION wsrep_sync_wait = 0; SHOW GLOBAL STATUS LIKE 'wsrep%'; "
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('wsrep_node_name', 'version')"
)
#: The value that wsrep_local_index has while the server is not in a group.
_INDEX_OUTSIDE_GROUP = str(2**64 - 1)


class _QueryFailed(Exception):
    """The server did not answer a query."""


def _run_sql(query: str, timeout_s: float) -> str:
    command = ["mariadb", "--user=root", "--batch", "--skip-column-names", "-e", query]
    try:
        result = subprocess.run(
            command, capture_output=True, text=True, errors="replace", timeout=timeout_s, check=False
        )
    except subprocess.TimeoutExpired:
        raise _QueryFailed(f"no answer within {timeout_s} s") from None
    if result.returncode:
        raise _QueryFailed(" ".join(result.stderr.split()) or f"the client exited with code {result.returncode}")
    return result.stdout


def _variables(timeout_s: float) -> dict[str, str]:
    return dict(line.partition("\t")[::2] for line in _run_sql(_QUERY, timeout_s).split("\n"))


def _is_writer() -> bool:
    # Importing http.client would raise this command's startup from 18 to 42 ms of CPU time.
    import socket

    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", 9200), timeout=1) as agent:
        agent.sendall(b"GET /writer HTTP/1.0\r\n\r\n")
        return agent.recv(64).startswith(b"HTTP/1.0 200")
    return False


def status() -> None:
    """Print the member's state as JSON. Exit with 1 and print ``error`` if the server does not answer.

    ``waiting`` gives the reason if the member cannot continue by itself. With ``--flow``, ``paused`` is the fraction of
    the next half second for which flow control blocked writes.
    """
    facts: dict[str, object] = {}
    # Scale the timeout with the parameter wait_timeout, which is long on slow machines.
    timeout_s = max(5, int(os.environ.get("GALERA_JOIN_TIMEOUT") or 0) // 30)
    with contextlib.suppress(OSError):
        if (report := json.loads(REPORT_FILE.read_text("utf-8")))["waits_for"]:
            facts["waiting"] = report["why"]
    try:
        variables = _variables(timeout_s)
        facts |= {key: variables.get(name, "") for key, name in _TEXT_FIELDS.items()}
        for key, name in _NUMBER_FIELDS.items():
            value = variables.get(name, "")
            facts[key] = int(value) if value.removeprefix("-").isdecimal() and value != _INDEX_OUTSIDE_GROUP else None
        facts |= {key: variables.get(f"wsrep_{key}") == "ON" for key in ("ready", "connected")}
        started = time.monotonic_ns()
        paused = None
        if "--flow" in sys.argv and facts["ready"]:
            time.sleep(0.5)
            paused_ns = int(_variables(timeout_s).get(_PAUSED_VARIABLE, 0)) - int(variables.get(_PAUSED_VARIABLE, 0))
            paused = round(paused_ns / (time.monotonic_ns() - started), 3)
        facts |= {"writer": _is_writer(), "paused": paused}
    except _QueryFailed as error:
        facts["error"] = str(error)
    sys.stdout.write(f"{json.dumps(facts)}\n")
    sys.exit("error" in facts)


def health() -> None:
    """Answer Docker's health check.

    Docker adds a task to DNS when the task first becomes healthy, and kills the task when it becomes unhealthy. So a
    starting member reports healthy once it is Synced, or earlier if the other members must find it in DNS after an
    outage. From then on, it reports unhealthy only if a restart would help. A member without a quorum stays healthy.
    """
    # Starting a health check costs 0.1 s of CPU time, so each check keeps polling for up to two seconds.
    deadline = time.monotonic() + 2
    while True:
        ready = READY_MARKER.exists()
        healthy, message = _running_health() if ready else _startup_health()
        if healthy or ready or time.monotonic() > deadline:
            sys.stdout.write(f"{message}\n")
            sys.exit(not healthy)
        time.sleep(0.2)


def _state(timeout_s: float) -> tuple[str, ...]:
    variables = _variables(timeout_s)
    return tuple(
        variables.get(f"wsrep_{name}", "") for name in ("local_state_comment", "cluster_status", "ready", "connected")
    )


def _startup_health() -> tuple[bool, str]:
    with contextlib.suppress(FileNotFoundError):
        return VISIBLE_IN_DNS.exists(), f"starting: {STARTING_MARKER.read_text('utf-8').strip()}"
    if not SOCKET.exists():
        return VISIBLE_IN_DNS.exists(), "starting: the server is not listening yet"
    try:
        state = _state(10)
        if state[:3] == ("Synced", "Primary", "ON"):
            # Restore flushing at every commit before reporting the member as ready. The agent turns it off while the
            # member catches up, and may be late in turning it back on if the machine is busy.
            _run_sql("SET GLOBAL innodb_flush_log_at_trx_commit = 1; FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS", 10)
            READY_MARKER.touch()
            if INTERIM_CERTIFICATES.exists():
                from swarmbook.agent.certificates import delete_obsolete_interim_files

                delete_obsolete_interim_files()
    except _QueryFailed as error:
        return VISIBLE_IN_DNS.exists(), f"no answer: {error}"
    return READY_MARKER.exists() or VISIBLE_IN_DNS.exists(), ", ".join(state[:2])


def _running_health() -> tuple[bool, str]:
    try:
        state, component, _, connected = _state(40)
    except _QueryFailed as error:
        # Error 1040 (too many connections) counts as healthy, because a restart would not help.
        return "ERROR 1040" in str(error), f"no answer: {error}"
    # Only a restart brings back a member that Galera has disconnected.
    return state != "Inconsistent" and connected == "ON", f"{state}, {component}, connected {connected}"


def script() -> None:
    """Print the progress of the running init script, if any: name, bytes read, size, seconds and the current statement.

    Only the first words of the statement are printed, because its values may be secret.
    """
    try:
        reader, size, name = RUNNING_SCRIPT_FILE.read_text("utf-8").rstrip("\n").split(" ", 2)
        seconds = int(time.time() - os.stat(RUNNING_SCRIPT_FILE).st_mtime)
        with open(f"/proc/{reader}/fdinfo/0", encoding="ascii") as file:
            position = file.readline().split()[1]
    except (OSError, ValueError):
        return
    statement = ""
    with contextlib.suppress(_QueryFailed):
        statement = _run_sql(
            "SELECT REGEXP_SUBSTR(LEFT(INFO, 200), '^[A-Za-z]+( +[A-Za-z_.0-9]+){0,2}') FROM information_schema.PROCESSLIST "
            "WHERE COMMAND = 'Query' AND ID <> CONNECTION_ID() AND USER = 'root' ORDER BY TIME_MS DESC LIMIT 1",
            4,
        )
    sys.stdout.write(f"{name}\n{position}\n{size}\n{seconds}\n{statement.strip()}\n")
