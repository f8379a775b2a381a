"""Register a member and its health with the Consul agent on its node.

GALERA_CLUSTER, the member as Galera has it:

    passing   Synced in a primary component and ready
    warning   ready and in a primary component, but a donor, or not caught up yet: Consul's DNS still names it
    critical  anything else, so that DNS does not: also a joiner, which refuses every query while it is not ready

And once there is an election, GALERA_CLUSTER-writer and GALERA_CLUSTER-reader: passing while the member is that,
critical otherwise. Who is silent for too long is critical by itself: each check has a time to live.

This file runs in the member's container as root, who alone can read the token (Python 3, no package), and is imported
by the book's tests. Environment: GALERA_CLUSTER, GALERA_MEMBER, CONSUL_ADDR, CONSUL_SERVICE_ADDRESS,
CONSUL_SERVICE_PORT. SIGTERM: out of Consul, and end.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

#: Read for each connection, so that a member need not start again when Consul's authority is replaced.
_AUTHORITY, _TOKEN = Path("/etc/swarmbook/consul-ca/consul-ca.pem"), Path("/run/secrets/consul_token")
#: What the entrypoint still has to do before the member serves.
_STARTING = Path("/run/galera/starting")
_AGENT = ("127.0.0.1", 9200)
#: Seconds from one look to the next, and those that Consul may take to answer.
_EVERY_S, _ANSWER_S = 0.25, 3.0
#: Bytes of an answer: what is longer is none of Consul's.
_MOST = 64 << 10
#: Seconds for which the last word holds when the agent has no newer one: on a busy machine a look comes late.
_HOLDS_S = 5.0


@dataclass(frozen=True)
class Check:
    """What Consul is to know of the member in one of its services.

    Args:
        role: ``writer`` or ``reader``; empty for the member as such.
        status: As Consul names it.
        note: What a person reads beside it.
    """

    role: str
    status: str
    note: str = ""

    @property
    def ttl_s(self) -> int:
        """Seconds after which silence counts as critical."""
        return 6 if self.role else 15


def checks(said: Mapping[str, Any], before: Mapping[str, Any], starting: str) -> list[Check]:
    """Say what Consul is to know.

    Args:
        said: What the member's agent says; nothing where it is silent.
        before: What it said when it last knew, if that still holds: a writer has to be known as one, a member need not.
        starting: What is still to be done before the member serves, in words; mostly empty.
    """
    status, note = "critical", "the server does not respond (starting, joining, or down)"
    if known := said if said.get("fresh") else before:
        state, primary = known["state"], known["primary"]
        note = f"{state}, {'Primary' if primary else 'not Primary'}, cluster size {known['members']}"
        if starting:
            note = f"{starting}; {note}"
        elif primary and state == "Synced":
            status = "passing"
        elif primary and state.startswith(("Donor", "Joined", "Joining")):
            status = "warning"
    found = [Check("", status, note)]
    if said.get("term"):  # before there is an election there is no writer, and no name for one
        roles = {"writer": said["writer"], "reader": said["reads"]}
        found += [Check(role, "passing" if holds else "critical") for role, holds in roles.items()]
    return found


class Consul:
    """The agent of the node, by one connection for as long as that lasts.

    Args:
        address: Its host and port; its certificate is for that host.
    """

    def __init__(self, address: str) -> None:
        host, _, port = address.rpartition(":")
        self._to = host.strip("[]"), int(port)
        self._connection: socket.socket | None = None

    def put(self, path: str, body: Mapping[str, Any]) -> str:
        """Send a request, and return what is wrong with the answer; nothing where it is 200."""
        data = json.dumps(body).encode() if body else b""
        for fresh in (self._connection is None, True):  # one that was kept may have been closed meanwhile
            try:
                return self._exchange(path, data)
            except (OSError, ValueError) as error:
                self.close()
                if fresh:
                    return f"no answer: {error}"
        raise AssertionError

    def _exchange(self, path: str, data: bytes) -> str:
        if self._connection is None:
            plain = socket.create_connection(self._to, timeout=_ANSWER_S)
            context = ssl.create_default_context(cafile=str(_AUTHORITY))
            self._connection = context.wrap_socket(plain, server_hostname=self._to[0])
        token = _TOKEN.read_text("ascii").strip() if _TOKEN.exists() else ""
        head = f"PUT {path} HTTP/1.1\r\nHost: {self._to[0]}\r\nX-Consul-Token: {token}\r\nContent-Length: {len(data)}\r\n\r\n"
        self._connection.sendall(head.encode() + data)
        with self._connection.makefile("rb") as answer:
            status = answer.readline(1000).decode("latin-1").split(None, 2)
            if len(status) < 2:
                raise OSError("the connection was closed")
            length = -1
            while (line := answer.readline(10_000)) not in (b"\r\n", b""):
                name, _, value = line.partition(b":")
                if name.lower() == b"content-length":
                    length = int(value)
            if length > _MOST:
                raise ValueError(f"the response is too large: {length} bytes")
            said = answer.read(length if length >= 0 else 300)
        if length < 0:
            self.close()
        return "" if status[1] == "200" else f"HTTP {status[1]} {said[:300].decode(errors='replace')}".strip()

    def close(self) -> None:
        """Hang up."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None


class Registration:
    """Remembers what it has sent to Consul, and when.

    Args:
        put: Sends a body to a path of the agent's, and returns what went wrong.
        about: Environment: who the member is, and where clients reach it.
    """

    def __init__(self, put: Callable[[str, Mapping[str, Any]], str], about: Mapping[str, str]) -> None:
        self._put, self._about = put, about
        self._told: dict[str, tuple[Check | None, float]] = {}
        self._wrong: str | None = None
        self._said = ""

    def tell(self, found: list[Check], now: float) -> None:
        """Tell Consul what is new, and what it would take for silence.

        Args:
            found: How things are.
            now: Seconds, of a clock that only goes forward.
        """
        # A role that no one gives any more, as the agent is silent: not this member's.
        lost = [Check(role, "critical") for role in self._told if role not in {check.role for check in found}]
        for check in (*found, *lost):
            before, at = self._told.get(check.role, (None, float("-inf")))
            if check == before and now - at < check.ttl_s / 3:
                continue
            wrong = self._send(check, known=before is not None)
            # Consul's agent may have forgotten it: the next time it is registered again.
            self._told[check.role] = (None, float("-inf")) if wrong else (check, now)
            self._note(wrong, check)

    def _send(self, check: Check, *, known: bool) -> str:
        id_ = self._id(check.role)
        state = {"Status": check.status, "Output": check.note}
        if known and not self._put(f"/v1/agent/check/update/service:{id_}", state):
            return ""
        return self._put("/v1/agent/service/register", self._service(check)) or (
            self._put(f"/v1/agent/check/update/service:{id_}", state) if check.note else ""
        )

    def _id(self, role: str) -> str:
        return "-".join(filter(None, (self._about["GALERA_MEMBER"], role)))

    def _service(self, check: Check) -> dict[str, Any]:
        """Describe the service with the state that it has, or it would be critical for a moment after every start of Consul's agent."""
        id_ = self._id(check.role)
        return {
            "ID": id_,
            "Name": "-".join(filter(None, (self._about["GALERA_CLUSTER"], check.role))),
            "Tags": [self._about["GALERA_MEMBER"]],
            "Address": self._about["CONSUL_SERVICE_ADDRESS"],
            "Port": int(self._about["CONSUL_SERVICE_PORT"]),
            "Check": {
                "CheckID": f"service:{id_}",
                "Name": "agent" if check.role else "wsrep",
                "TTL": f"{check.ttl_s}s",
                "Status": check.status,
                "Notes": "Reported by the member's agent",
            },
        }

    def _note(self, wrong: str, check: Check) -> None:
        """Log once that Consul is away, once that it is back, and what is new of the member."""
        if wrong:
            if wrong != self._wrong:
                log(f"Consul at {self._about['CONSUL_ADDR']}: {wrong}")
        elif not check.role and (self._wrong or self._said != f"{check.status}: {check.note}"):
            self._said = f"{check.status}: {check.note}"
            log(self._said)
        self._wrong = wrong

    def leave(self) -> None:
        """Take the member out of Consul, its roles first, so that no client is sent to one that goes away."""
        for role in sorted(self._told, reverse=True):
            wrong = self._put(f"/v1/agent/service/deregister/{self._id(role)}", {})
            if not role:
                log(f"deregistered{f': {wrong}' if wrong else ''}")
        self._told.clear()


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, f"{datetime.now(timezone.utc):%FT%TZ} announce: {text}\n".encode())


def _word(cluster: str) -> dict[str, Any]:
    """Ask the member's agent; one that is silent, or half way through, says nothing."""
    with contextlib.suppress(OSError, ValueError), socket.create_connection(_AGENT, timeout=1) as to:
        # With this header, the agent delays an unchanged answer.
        to.sendall(f"GET / HTTP/1.0\r\nX-Galera-Cluster: {cluster}\r\n\r\n".encode())
        with to.makefile("rb") as answer:
            said = json.loads(answer.read().partition(b"\r\n\r\n")[2])
        return said if isinstance(said, dict) else {}
    return {}


def main() -> None:
    """Announce the member of this container until asked to stop."""
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    consul = Consul(os.environ["CONSUL_ADDR"])
    announcer = Registration(consul.put, os.environ)
    before, at = dict[str, Any](), float("-inf")
    while not stop.wait(_EVERY_S):
        said, now = _word(os.environ["GALERA_CLUSTER"]), time.monotonic()
        starting = ""
        with contextlib.suppress(OSError):
            starting = _STARTING.read_text("utf-8").strip()
        if said.get("fresh"):
            before, at = said, now
        announcer.tell(checks(said, before if now - at < _HOLDS_S else {}, starting), now)
    announcer.leave()


if __name__ == "__main__":
    main()
