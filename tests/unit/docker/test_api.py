"""The Docker SDK adapter, tested against a fake engine on a local port."""

import gzip
import json
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import docker
import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import EngineUnavailable, WorldError
from swarmbook.docker.api import Engine, Task, local_engine
from swarmbook.docker.containers import exec_in_container
from swarmbook.docker.images import build_image, pull_image
from swarmbook.docker.transfer import send_images
from swarmbook.model.health import Role
from swarmbook.ssh.probe import Refused

Answers = dict[str, tuple[int, Any]]

NODES = [
    {"ID": "a1" + 23 * "x", "Spec": {"Role": "manager", "Availability": "active", "Labels": {"name": "n1"}}, "Description": {"Hostname": "n1"}, "Status": {"State": "ready"}},
    {"ID": "b2" + 23 * "x", "Spec": {"Role": "worker", "Availability": "drain"}, "Status": {"State": "down"}},
]  # fmt: skip
SERVICES = [
    {"ID": 25 * "s", "Spec": {"Name": "galera_n1", "Labels": {"swarmbook.spec": "abc"}}, "UpdateStatus": {"State": "updating"}},
    {"ID": 25 * "t", "Spec": {"Name": "galera_n2"}},
]  # fmt: skip


class Daemon(ThreadingHTTPServer):
    """A fake engine that returns preset responses and records the requests."""

    daemon_threads = True

    def __init__(self) -> None:
        self.answers: Answers = {"GET /_ping": (200, "OK")}
        self.requests: list[tuple[str, bytes]] = []
        self.api_version = "1.41"
        super().__init__(("127.0.0.1", 0), Handler)


class Handler(BaseHTTPRequestHandler):
    server: Daemon

    def do_GET(self) -> None:
        path = self.path.partition("?")[0].removeprefix("/v1.41")
        encoded = self.headers.get("Transfer-Encoding") == "chunked"
        body = b"".join(self._chunks()) if encoded else self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.server.requests.append((f"{self.command} {path}", body))
        status, answer = self.server.answers.get(f"{self.command} {path}", (404, {"message": f"no such thing: {path}"}))
        data = (
            answer
            if isinstance(answer, bytes)
            else (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        )
        self.send_response(status)
        self.send_header("Api-Version", self.server.api_version)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_GET

    def _chunks(self) -> Iterator[bytes]:
        while size := int(self.rfile.readline(), 16):
            yield self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture
def make() -> Iterator[Callable[[Answers], tuple[Engine, Daemon]]]:
    daemons: list[tuple[Daemon, Engine]] = []

    def create(answers: Answers) -> tuple[Engine, Daemon]:
        daemon = Daemon()
        daemon.answers |= answers
        threading.Thread(target=daemon.serve_forever, args=(0.01,), daemon=True).start()
        client = docker.DockerClient(base_url=f"tcp://127.0.0.1:{daemon.server_port}", version="1.41", timeout=10)
        client.api.trust_env = False
        daemons.append((daemon, Engine(client, "n1")))
        return daemons[-1][1], daemon

    yield create
    for daemon, engine in daemons:
        engine.close()
        daemon.shutdown()
        daemon.server_close()


Make = Callable[[Answers], tuple[Engine, Daemon]]


#: Fake join tokens.
TOKENS = [f"SWMTKN-1-{letter * 50}-{letter * 25}" for letter in "mw"]


def test_swarm_responses_are_parsed_into_typed_objects(make: Make) -> None:
    engine, _ = make(
        {
            "GET /nodes": (200, NODES),
            "GET /services": (200, SERVICES),
            "GET /secrets": (200, [{"Spec": {"Name": "s-1"}}]),
            "GET /configs": (200, []),
            "GET /swarm": (200, {"JoinTokens": {"Manager": TOKENS[0], "Worker": TOKENS[1]}}),
            "GET /info": (200, {"ServerVersion": "26.1", "CgroupVersion": "2", "Driver": "overlay2", "Swarm": {"LocalNodeState": "active", "ControlAvailable": True, "NodeID": "a" * 25}}),
        }
    )  # fmt: skip
    engine.ping()
    one, two = engine.swarm_nodes()
    assert (one.role, one.labels, one.hostname, one.state) == (Role.MANAGER, {"name": "n1"}, "n1", "ready")
    assert (two.role, two.labels, two.availability) == (Role.WORKER, {}, "drain")
    assert (two.hostname, two.engine, two.manager) == ("", "", ""), "a joining node has no description yet"
    services = engine.stack_services("galera")
    assert {name: (s.labels.get("swarmbook.spec"), s.update) for name, s in services.items()} == {
        "n1": ("abc", "updating"),
        "n2": (None, ""),
    }
    assert engine.secrets() == {"s-1"} and engine.configs() == frozenset()
    tokens = engine.join_tokens()
    assert tokens.of(Role.WORKER) == TOKENS[1] and "SWMTKN" not in repr(tokens)
    assert (engine.info().manager, engine.info().cgroup_version, engine.info().swarm) == (True, "2", "active")


@pytest.mark.parametrize(
    "invalid", [{"ID": "$(reboot)"}, {"Spec": {"Role": "king"}}, {"Description": {"Hostname": "-v /:/x"}}]
)
def test_a_malformed_swarm_node_in_a_response_is_refused(make: Make, invalid: dict[str, Any]) -> None:
    engine, _ = make({"GET /nodes": (200, [{**NODES[0], **invalid}])})
    with pytest.raises(Refused) as caught:
        engine.swarm_nodes()
    assert caught.value.code is Code.ANSWER_REFUSED and caught.value.where == "n1"


def test_an_image_is_inspected_and_a_missing_image_is_reported(make: Make) -> None:
    engine, _ = make({"GET /images/a:1/json": (200, {"Id": "sha256:1", "Size": 7, "Config": {"Labels": None}})})
    assert engine.has_image("a:1") and not engine.has_image("b:1")
    assert engine.image_labels("a:1") == {} and (engine.image_size("a:1"), engine.image_id("a:1")) == (7, "sha256:1")
    with pytest.raises(WorldError) as caught:
        engine.image_size("b:1")
    assert caught.value.code is Code.NOT_FOUND


def test_secrets_are_sent_in_the_request_body_and_engine_errors_get_error_codes(make: Make) -> None:
    engine, daemon = make(
        {
            "POST /secrets/create": (201, {"ID": "x"}),
            "POST /configs/create": (500, {"message": "write /var/lib/docker/x: no space left on device"}),
            "POST /swarm/join": (503, {"message": "This node is already part of a swarm"}),
        }
    )
    engine.create_secret("s", b"hunter2", {"a": "b"})
    assert b"aHVudGVyMg==" in daemon.requests[-1][1] and json.loads(daemon.requests[-1][1])["Labels"] == {"a": "b"}
    with pytest.raises(WorldError) as full:
        engine.create_config("c", b"x", {})
    assert full.value.code is Code.DISK_FULL and "no space left" in (full.value.seen or "")
    with pytest.raises(WorldError) as part:
        engine.join_swarm("10.0.0.1:2377", "SWMTKN-w", listen="10.0.0.2:2377", advertise="10.0.0.2")
    assert part.value.code is Code.ENGINE_SAYS_NO and part.value.where == "n1"
    assert "SWMTKN" not in str(part.value)


def test_a_request_to_a_leaderless_swarm_suggests_starting_the_managers(make):
    engine, _ = make({"GET /nodes": (503, {"message": "rpc error: desc = The swarm does not have a leader."})})
    with pytest.raises(WorldError) as caught:
        engine.swarm_nodes()
    assert caught.value.code is Code.ENGINE_SAYS_NO and "swarmbook run PARAMS --to 03" in caught.value.next


def test_reaches_leader_fails_on_an_error_or_a_timeout(make: Make) -> None:
    assert not make({"GET /swarm": (503, {"message": "no leader"})})[0].reaches_leader(10)
    engine, daemon = make({"GET /swarm": (200, {})})
    assert engine.reaches_leader(10)
    daemon.shutdown()  # the port stays open, but nothing responds
    with pytest.raises(EngineUnavailable):
        engine.reaches_leader(0.05)


def test_an_unreachable_engine_is_reported_as_unavailable(make: Make) -> None:
    engine, daemon = make({})
    daemon.shutdown()
    daemon.server_close()
    for ask in (engine.ping, engine.secrets, lambda: engine.has_image("a:1")):
        with pytest.raises(EngineUnavailable) as caught:
            ask()
        assert caught.value.code is Code.ENGINE_UNAVAILABLE


@pytest.mark.parametrize(
    "event",
    [{"error": "no space left on device"}, {"errorDetail": {"message": "no space left on device"}}],
    ids=["error", "errorDetail"],
)
def test_a_failed_pull_build_or_load_is_recognized_by_either_error_field(make: Make, event: dict[str, Any]) -> None:
    failure = (200, event)
    engine, _ = make(
        {
            "POST /images/create": failure,
            "POST /build": failure,
            "POST /images/load": failure,
            "GET /images/get": (200, b"x"),
        }
    )
    for operation in (
        lambda: pull_image(engine, "a:1"),
        lambda: build_image(engine, "a:1", b"x", "Dockerfile", arguments={}, labels={}, say=print),
        lambda: send_images(engine, ["a:1"], {"n1": engine}),
    ):
        with pytest.raises(WorldError) as caught:
            operation()
        assert "no space left on device" in str(caught.value.seen)


@pytest.mark.parametrize(("offered", "used"), [("1.41", "1.41"), ("1.55", "1.51")])
def test_the_local_engine_is_used_with_a_tested_api_version(
    make: Make, monkeypatch: pytest.MonkeyPatch, offered: str, used: str
) -> None:
    _, daemon = make({"GET /version": (200, {"ApiVersion": offered})})
    daemon.api_version = offered
    monkeypatch.setenv("DOCKER_HOST", f"tcp://127.0.0.1:{daemon.server_port}")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    engine = local_engine()
    assert engine is not None
    engine.close()
    assert engine.client.api.api_version == used


def test_sending_images_exports_them_once_and_names_each_engine_that_rejects_them(make: Make) -> None:
    source, from_daemon = make({"GET /images/get": (200, b"x" * 3_000_000)})
    good, good_daemon = make({"POST /images/load": (200, {"stream": "loaded"})})
    full, _ = make({"POST /images/load": (200, {"error": "no space left on device", "errorDetail": {}})})
    send_images(source, ["a:1"], {"n1": good})
    assert good_daemon.requests[-1][1] == b"x" * 3_000_000
    send_images(source, ["a:1"], {"n1": good}, packed=True)
    packed = good_daemon.requests[-1][1]
    assert gzip.decompress(packed) == b"x" * 3_000_000 and len(packed) < 100_000
    with pytest.raises(WorldError) as caught:
        send_images(source, ["a:1"], {"n1": good, "n2": full})
    assert caught.value.code is Code.DISK_FULL and caught.value.where == "n2"
    assert [requests for requests, _ in from_daemon.requests] == ["GET /images/get"] * 3
    with pytest.raises(WorldError) as none:
        send_images(good, ["a:1"], {"n2": full})
    assert none.value.code is Code.NOT_FOUND


def test_exec_output_that_arrives_with_the_response_header_is_not_lost(make: Make) -> None:
    """Under load, docker-py lost the output that its HTTP client had already buffered."""
    framed = b"".join(
        bytes([stream, 0, 0, 0]) + len(output).to_bytes(4, "big") + output
        for stream, output in [(1, b"one\n" * 2000), (2, b"two\n"), (1, "drei äöü".encode())]
    )
    engine, daemon = make(
        {
            "POST /containers/c/exec": (201, {"Id": "e"}),
            "POST /exec/e/start": (200, framed),  # sent together with the header
            "GET /exec/e/json": (200, {"ExitCode": 3}),
        }
    )
    assert exec_in_container(engine.client.api, "c", ["ls"]) == (3, b"one\n" * 2000 + b"two\n" + "drei äöü".encode())
    assert json.loads(dict(daemon.requests)["POST /exec/e/start"]) == {"Tty": False, "Detach": False}


def test_exec_waits_for_the_exit_code(make: Make) -> None:
    engine, daemon = make(
        {
            "POST /containers/c/exec": (201, {"Id": "e"}),
            "POST /exec/e/start": (200, b""),
            "GET /exec/e/json": (200, {"ExitCode": None}),
        }
    )
    late = threading.Timer(0.2, lambda: daemon.answers.update({"GET /exec/e/json": (200, {"ExitCode": 0})}))
    late.start()
    assert exec_in_container(engine.client.api, "c", ["true"]) == (0, b"")


def test_running_and_pending_tasks_are_parsed(make: Make) -> None:
    """The response includes a task that is not scheduled yet, and therefore has no container and no address."""
    at = {"Network": {"Spec": {"Name": "backend"}}, "Addresses": ["10.200.0.7/24"]}
    runs = {"State": "running", "ContainerStatus": {"ContainerID": "b" * 64, "PID": 42}}
    engine, _ = make(
        {
            "GET /tasks": (
                200,
                [
                    {"ID": "t" * 25, "NodeID": "a" * 25, "Status": runs, "NetworksAttachments": [at]},
                    {"ID": "u" * 25, "Status": {"State": "pending", "Err": "no suitable node"}},
                ],
            )
        }
    )
    assert engine.tasks("galera") == [
        Task("t" * 25, "a" * 25, "running", container="b" * 64, pid=42, addresses={"backend": "10.200.0.7"}),
        Task("u" * 25, "", "pending", why="no suitable node"),
    ]
