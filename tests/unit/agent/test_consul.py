"""The checks that a member registers with Consul, and its connection to Consul."""

import http.client
import http.server
import json
import socket
import ssl
import threading
from collections.abc import Iterator, Mapping
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from swarmbook.agent import consul as module
from swarmbook.agent.consul import Check, Consul, Registration, checks
from swarmbook.state.pki import CertificateAuthority, KeyUsage

SERVING = {"fresh": True, "state": "Synced", "primary": True, "members": 3, "term": 0, "writer": False, "reads": True}
ENVIRONMENT = {
    "GALERA_MEMBER": "galera-sw1", "GALERA_CLUSTER": "galera", "CONSUL_ADDR": "127.0.0.1:8501", "CONSUL_SERVICE_ADDRESS": "10.0.0.1",
    "CONSUL_SERVICE_PORT": "3306",
}  # fmt: skip


@pytest.mark.parametrize(
    ("said", "starting", "status"),
    [
        ({}, "", "critical"),
        ({"fresh": False, "state": "", "primary": False}, "", "critical"),
        ({}, "", "passing"),
        ({}, "running the initial scripts", "critical"),
        ({"state": "Donor/Desynced"}, "", "warning"),
        ({"state": "Joining: receiving State Transfer"}, "", "warning"),
        ({"primary": False}, "", "critical"),
    ],
)
def test_health_reflects_whether_the_member_can_answer_queries(
    said: dict[str, Any], starting: str, status: str
) -> None:
    answer = {**SERVING, **said} if said or status == "passing" or starting else {}
    (result,) = checks(answer, {}, starting)
    assert (result.role, result.status) == ("", status) and starting in result.note


def test_role_services_appear_once_election_is_enabled() -> None:
    assert [(each.role, each.status) for each in checks({**SERVING, "term": 4}, {}, "")] == [
        ("", "passing"),
        ("writer", "critical"),
        ("reader", "passing"),
    ]


def test_a_stale_status_fails_the_role_checks_but_not_the_member_check() -> None:
    late = {"fresh": False, "state": "Synced", "term": 4, "writer": False, "reads": False}
    result = checks(late, {**SERVING, "term": 4, "writer": True}, "")
    assert [each.status for each in result] == ["passing", "critical", "critical"]
    assert checks(late, {}, "")[0].status == "critical"


class FakeConsul:
    """A Consul agent that can go down and lose its registrations."""

    def __init__(self) -> None:
        self.paths: list[str] = []
        self.known: dict[str, str] = {}
        self.down = False

    def put(self, path: str, body: Mapping[str, Any]) -> str:
        self.paths.append(path.removeprefix("/v1/agent/"))
        if self.down:
            return "no answer: refused"
        what, id_ = path.rsplit("/", 1)
        if what.endswith("update"):
            if id_.removeprefix("service:") not in self.known:
                return "HTTP 404 Unknown check"
            self.known[id_.removeprefix("service:")] = body["Status"]
        elif what.endswith("deregister"):
            del self.known[id_]
        else:
            self.known[body["ID"]] = body["Check"]["Status"]
        return ""


def test_a_new_writer_removes_its_predecessor_once_and_only_after_it_accepts_writes() -> None:
    requests = []
    registration = Registration(lambda path, body: requests.append((path, body)) or "", ENVIRONMENT)
    for report in ({"writer_is": "galera-sw-2"}, {}, {"writer_is": "galera-sw1"}):
        registration.remove_previous_writer(report)
    assert not requests
    for _ in range(2):
        registration.remove_previous_writer({"writer_is": "galera-sw1", "writer": True})
    assert requests == [("/v1/catalog/deregister", {"Node": "sw-2", "ServiceID": "galera-sw-2-writer"})]


def test_a_changed_check_is_sent_at_once_and_an_unchanged_check_before_its_ttl_expires(
    capfd: pytest.CaptureFixture[str],
) -> None:
    consul = FakeConsul()
    registration = Registration(consul.put, ENVIRONMENT)
    registration.update([Check("", "critical", "starts")], 0.0)
    assert consul.known == {"galera-sw1": "critical"}
    consul.paths.clear()
    registration.update([Check("", "critical", "starts")], 4.9)
    assert not consul.paths
    registration.update([Check("", "critical", "starts")], 5.0)
    registration.update([Check("", "passing", "Synced"), Check("writer", "passing")], 5.1)
    assert consul.paths == [
        "check/update/service:galera-sw1", "check/update/service:galera-sw1", "service/register",
    ]  # fmt: skip
    assert consul.known == {"galera-sw1": "passing", "galera-sw1-writer": "passing"}

    registration.update([Check("", "critical", "silent")], 5.2)
    assert consul.known["galera-sw1-writer"] == "critical", "an unresponsive agent must lose the writer role"

    consul.known.clear()  # Consul lost its data
    registration.update([Check("", "passing", "Synced"), Check("writer", "passing")], 5.3)
    assert consul.known == {"galera-sw1": "passing", "galera-sw1-writer": "passing"}
    consul.down = True
    for now in range(6, 12):
        registration.update([Check("", "passing", "Synced")], float(now))
    consul.down = False
    registration.update([Check("", "passing", "Synced")], 20.0)
    registration.deregister()
    assert not consul.known
    logged = [line.partition(" announce: ")[2] for line in capfd.readouterr().err.splitlines()]
    assert logged == [
        "critical: starts", "passing: Synced", "critical: silent", "passing: Synced",
        "Consul at 127.0.0.1:8501: no answer: refused", "passing: Synced", "deregistered",
    ]  # fmt: skip


class Agent(http.server.BaseHTTPRequestHandler):
    """A minimal Consul agent that accepts PUT requests over persistent connections."""

    protocol_version = "HTTP/1.1"
    requests: list[tuple[int, str, str, Any]]

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.requests.append(
            (
                self.client_address[1],
                self.path,
                self.headers["X-Consul-Token"],
                json.loads(body or b"null"),
            )
        )
        good = self.path != "/wrong"
        self.send_response(200 if good else 403)
        self.send_header("Content-Length", "0" if good else "9")
        self.end_headers()
        self.wfile.write(b"" if good else b"forbidden")

    def log_message(self, *_: object) -> None:
        """Disable logging."""


@pytest.fixture
def agent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[http.server.ThreadingHTTPServer]:
    ca = CertificateAuthority(tmp_path, "consul CA")
    leaf = ca.leaf("sw1", ["sw1", "127.0.0.1"], KeyUsage.PEER, life=timedelta(days=1), renew=timedelta(0))
    (tmp_path / "chain.pem").write_bytes(leaf.key + leaf.certificate)
    (tmp_path / "token").write_text("a-token\n")
    monkeypatch.setattr(module, "_CA_FILE", ca.file)
    monkeypatch.setattr(module, "_TOKEN_FILE", tmp_path / "token")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "chain.pem")
    Agent.requests = []
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Agent) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_requests_reuse_one_connection_and_reconnect_when_it_closes(agent: http.server.ThreadingHTTPServer) -> None:
    consul = Consul(f"127.0.0.1:{agent.server_port}")
    assert consul.put("/a", {"Status": "passing"}) == consul.put("/b", {}) == ""
    assert consul.put("/wrong", {}) == "HTTP 403 forbidden"
    assert consul._connection is not None
    consul._connection.sock.close()  # simulate Consul closing the connection
    assert consul.put("/c", {}) == ""
    consul.close()
    ports, paths, tokens, bodies = zip(*Agent.requests, strict=True)
    assert paths == ("/a", "/b", "/wrong", "/c") and set(tokens) == {"a-token"} and bodies[0] == {"Status": "passing"}
    assert len(set(ports)) == 2


def test_a_wrong_certificate_or_a_stopped_consul_is_reported(
    agent: http.server.ThreadingHTTPServer, tmp_path: Path
) -> None:
    assert "CERTIFICATE_VERIFY_FAILED" in Consul(f"localhost:{agent.server_port}").put("/a", {})
    agent.shutdown()
    agent.server_close()
    assert Consul(f"127.0.0.1:{agent.server_port}").put("/a", {}).startswith("no answer: ")


def test_an_oversized_response_is_rejected() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        consul = Consul("127.0.0.1:1")
        consul._connection = http.client.HTTPSConnection("127.0.0.1", 1)
        consul._connection.sock = ours
        theirs.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n" + b"x" * 70_000)
        with pytest.raises(ValueError, match="too large"):
            consul._exchange("/", b"")
