"""Register a member and its health with the Consul agent on its node.

The service GALERA_CLUSTER reflects the member's Galera state:

    passing   Synced and ready in a primary component
    warning   ready in a primary component, but a donor or still catching up; Consul's DNS still returns it
    critical  any other state, including a joiner that is not ready; Consul's DNS omits it

Once writer election is enabled, the services GALERA_CLUSTER-writer and GALERA_CLUSTER-reader are passing while the
member has that role, and critical otherwise. Each check has a TTL, so an unresponsive member becomes critical. A new
writer does not wait for that, and removes its predecessor's writer service from the catalog.

This program runs as root, because only root can read the Consul token. On SIGTERM, it deregisters the member and exits.

Environment: GALERA_CLUSTER, GALERA_MEMBER, CONSUL_ADDR, CONSUL_SERVICE_ADDRESS, CONSUL_SERVICE_PORT.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import signal
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

#: These files are read for each new connection, so that Consul's CA can be replaced without restarting the member.
_CA_FILE = Path("/etc/swarmbook/consul-ca/consul-ca.pem")
_TOKEN_FILE = Path("/run/secrets/consul_token")
#: Describes the startup step that must finish before the member serves.
_STARTING_FILE = Path("/run/galera/starting")
_AGENT_ADDRESS = ("127.0.0.1", 9200)
#: Seconds between two polls of the member's status.
_POLL_INTERVAL_S = 0.25
#: The timeout for a Consul request, in seconds.
_TIMEOUT_S = 3.0
#: The size limit for a response. Genuine Consul responses are always smaller.
_MAX_RESPONSE_BYTES = 64 << 10
#: Seconds for which the last fresh status stays valid, because polls can be late under load.
_STALE_GRACE_S = 5.0


@dataclass(frozen=True)
class Check:
    """The health of one of the member's Consul services.

    Args:
        role: ``writer`` or ``reader``, or empty for the member's main service.
        status: ``passing``, ``warning`` or ``critical``.
        note: The check's human-readable output.
    """

    role: str
    status: str
    note: str = ""

    @property
    def ttl_s(self) -> int:
        """Seconds without an update after which Consul marks the check as critical."""
        return 6 if self.role else 15


def checks(report: Mapping[str, Any], last_fresh: Mapping[str, Any], starting: str) -> list[Check]:
    """Derive the Consul checks from the agent's status.

    Args:
        report: The agent's current status, or empty if it did not respond.
        last_fresh: The last fresh status, if it is recent enough. It stands in for a stale ``report`` in the main
            service's check, but never in the writer and reader checks.
        starting: The pending startup step, or empty if there is none.
    """
    status = "critical"
    note = "the server does not respond (starting, joining, or down)"
    if known := report if report.get("fresh") else last_fresh:
        state = known["state"]
        primary = known["primary"]
        note = f"{state}, {'Primary' if primary else 'not Primary'}, cluster size {known['members']}"
        if starting:
            note = f"{starting}; {note}"
        elif primary and state == "Synced":
            status = "passing"
        elif primary and state.startswith(("Donor", "Joined", "Joining")):
            status = "warning"
    result = [Check("", status, note)]
    if report.get("term"):  # role services exist only once writer election is enabled
        roles = {"writer": report["writer"], "reader": report["reads"]}
        result += [Check(role, "passing" if active else "critical") for role, active in roles.items()]
    return result


class Consul:
    """A client for the node's Consul agent at ``host:port``, with a persistent TLS connection."""

    def __init__(self, address: str) -> None:
        host, _, port = address.rpartition(":")
        self._address = host.strip("[]"), int(port)
        self._connection: http.client.HTTPSConnection | None = None

    def put(self, path: str, body: Mapping[str, Any]) -> str:
        """Send a PUT request. Return an error message, or an empty string for HTTP 200."""
        data = json.dumps(body).encode() if body else b""
        # Retry once, because a reused connection may have been closed.
        for new_connection in (self._connection is None, True):
            try:
                return self._exchange(path, data)
            except (OSError, ValueError, http.client.HTTPException) as error:
                self.close()
                if new_connection:
                    return f"no answer: {error}"
        raise AssertionError

    def _exchange(self, path: str, data: bytes) -> str:
        if self._connection is None:
            context = ssl.create_default_context(cafile=str(_CA_FILE))
            self._connection = http.client.HTTPSConnection(*self._address, timeout=_TIMEOUT_S, context=context)
        token = _TOKEN_FILE.read_text("ascii").strip() if _TOKEN_FILE.exists() else ""
        self._connection.request("PUT", path, data, {"X-Consul-Token": token})
        with self._connection.getresponse() as response:
            body = response.read(_MAX_RESPONSE_BYTES + 1)
        if len(body) > _MAX_RESPONSE_BYTES:
            raise ValueError("the response is too large")
        return "" if response.status == 200 else f"HTTP {response.status} {body[:300].decode(errors='replace')}".strip()

    def close(self) -> None:
        """Close the connection."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None


class Registration:
    """Keeps the member's services registered, and tracks what was last sent to Consul.

    Args:
        put: Sends a request to Consul, and returns an error message or an empty string.
        environment: The variables that give the member's name and client address.
    """

    def __init__(self, put: Callable[[str, Mapping[str, Any]], str], environment: Mapping[str, str]) -> None:
        self._put = put
        self._environment = environment
        self._sent: dict[str, tuple[Check | None, float]] = {}
        self._last_error: str | None = None
        self._last_logged = ""
        self._previous_writer = ""

    def update(self, current: list[Check], now: float) -> None:
        """Send the checks that have changed or have used a third of their TTL. ``now`` is monotonic time."""
        # Mark a role as critical if the agent no longer reports it, for example because the agent is unresponsive.
        current_roles = {check.role for check in current}
        lost = [Check(role, "critical") for role in self._sent if role not in current_roles]
        for check in (*current, *lost):
            previous, sent_at = self._sent.get(check.role, (None, float("-inf")))
            if check == previous and now - sent_at < check.ttl_s / 3:
                continue
            error = self._send(check, registered=previous is not None)
            # After an error, register again next time, because Consul may have lost the service.
            self._sent[check.role] = (None, float("-inf")) if error else (check, now)
            self._log_change(error, check)

    def remove_previous_writer(self, report: Mapping[str, Any]) -> None:
        """Remove the previous writer from the catalog once this member accepts writes.

        That member's Consul agent registers the service again when its check changes. If the request fails, the check's
        TTL still expires.
        """
        if not report.get("writer"):
            if report.get("writer_is") not in (None, "", self._environment["GALERA_MEMBER"]):
                self._previous_writer = report["writer_is"]
        elif self._previous_writer:
            node = self._previous_writer.removeprefix(f"{self._environment['GALERA_CLUSTER']}-")
            if error := self._put(
                "/v1/catalog/deregister", {"Node": node, "ServiceID": f"{self._previous_writer}-writer"}
            ):
                log(f"{self._previous_writer} was not removed from the writer's name: {error}")
            self._previous_writer = ""

    def _send(self, check: Check, *, registered: bool) -> str:
        id_ = self._id(check.role)
        state = {"Status": check.status, "Output": check.note}
        if registered and not self._put(f"/v1/agent/check/update/service:{id_}", state):
            return ""
        return self._put("/v1/agent/service/register", self._service(check)) or (
            self._put(f"/v1/agent/check/update/service:{id_}", state) if check.note else ""
        )

    def _id(self, role: str) -> str:
        return "-".join(filter(None, (self._environment["GALERA_MEMBER"], role)))

    def _service(self, check: Check) -> dict[str, Any]:
        """Return the Consul service definition, including the check's current status.

        Without the status, the service would briefly be critical after each Consul restart.
        """
        id_ = self._id(check.role)
        return {
            "ID": id_,
            "Name": "-".join(filter(None, (self._environment["GALERA_CLUSTER"], check.role))),
            "Tags": [self._environment["GALERA_MEMBER"]],
            "Address": self._environment["CONSUL_SERVICE_ADDRESS"],
            "Port": int(self._environment["CONSUL_SERVICE_PORT"]),
            "Check": {
                "CheckID": f"service:{id_}",
                "Name": "agent" if check.role else "wsrep",
                "TTL": f"{check.ttl_s}s",
                "Status": check.status,
                "Notes": "Reported by the member's agent",
            },
        }

    def _log_change(self, error: str, check: Check) -> None:
        """Log changes in the member's health and in Consul's availability, once each."""
        if error:
            if error != self._last_error:
                log(f"Consul at {self._environment['CONSUL_ADDR']}: {error}")
        elif not check.role and (self._last_error or self._last_logged != f"{check.status}: {check.note}"):
            self._last_logged = f"{check.status}: {check.note}"
            log(self._last_logged)
        self._last_error = error

    def deregister(self) -> None:
        """Deregister the member's services, roles first, so that no client is sent to a stopping member."""
        for role in sorted(self._sent, reverse=True):
            error = self._put(f"/v1/agent/service/deregister/{self._id(role)}", {})
            if not role:
                log(f"deregistered{f': {error}' if error else ''}")
        self._sent.clear()


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, f"{datetime.now(UTC):%FT%TZ} announce: {text}\n".encode())


def _fetch_status(cluster: str) -> dict[str, Any]:
    """Return the status of the member's agent, or an empty dictionary if the response is missing or incomplete."""
    connection = http.client.HTTPConnection(*_AGENT_ADDRESS, timeout=1)
    with contextlib.suppress(OSError, ValueError, http.client.HTTPException), contextlib.closing(connection):
        # The X-Galera-Cluster header requests a long poll: the agent delays its response while the status is unchanged.
        connection.request("GET", "/", headers={"X-Galera-Cluster": cluster})
        with connection.getresponse() as response:
            report = json.load(response)
        return report if isinstance(report, dict) else {}
    return {}


def main() -> None:
    """Keep this container's member registered with Consul until the process is asked to stop."""
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    consul = Consul(os.environ["CONSUL_ADDR"])
    registration = Registration(consul.put, os.environ)
    last_fresh = dict[str, Any]()
    last_fresh_at = float("-inf")
    while not stop.wait(_POLL_INTERVAL_S):
        report = _fetch_status(os.environ["GALERA_CLUSTER"])
        now = time.monotonic()
        starting = ""
        with contextlib.suppress(OSError):
            starting = _STARTING_FILE.read_text("utf-8").strip()
        if report.get("fresh"):
            last_fresh = report
            last_fresh_at = now
        registration.update(checks(report, last_fresh if now - last_fresh_at < _STALE_GRACE_S else {}, starting), now)
        registration.remove_previous_writer(report)
    registration.deregister()


if __name__ == "__main__":
    main()
