"""HTTP responses are limited in size and time, and redirects are not followed."""

import contextlib
import socket
import threading
import time
from collections.abc import Callable, Iterator

import docker
import pytest
import requests

from swarmbook.base.codes import Code
from swarmbook.docker.api import Engine
from swarmbook.net.http import limit_responses
from swarmbook.testing.errors import raises

Serve = Callable[[Callable[[socket.socket], None]], str]


@pytest.fixture
def serve() -> Iterator[Serve]:
    """Start a server that responds with whatever a function writes, and return its URL."""
    with contextlib.ExitStack() as stack:

        def start(write: Callable[[socket.socket], None]) -> str:
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))

            def accept_loop() -> None:
                while True:
                    try:
                        client, _ = listener.accept()
                    except OSError:
                        return
                    with client, contextlib.suppress(OSError):
                        client.recv(65536)
                        write(client)

            threading.Thread(target=accept_loop, daemon=True).start()
            stack.callback(listener.shutdown, socket.SHUT_RDWR)
            return f"http://127.0.0.1:{listener.getsockname()[1]}/"

        yield start


HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"


def endless(client: socket.socket) -> None:
    client.sendall(HEAD + b"\r\n[")
    while True:
        client.sendall(b"0," * 32768)


def trickle(client: socket.socket) -> None:
    client.sendall(HEAD + b"Transfer-Encoding: chunked\r\n\r\n")
    while True:
        client.sendall(b"1\r\n0\r\n")
        time.sleep(0.02)


def complete(client: socket.socket) -> None:
    client.sendall(HEAD + b'Content-Length: 7\r\n\r\n{"a":1}')


@pytest.fixture
def session() -> Iterator[requests.Session]:
    with requests.Session() as session:
        session.trust_env = False
        limit_responses(session, most=1 << 20)
        yield session


def test_a_normal_response_is_read(serve: Serve, session: requests.Session) -> None:
    response = session.get(serve(complete), timeout=30)
    assert (response.json(), response.text, response.content) == ({"a": 1}, '{"a":1}', b'{"a":1}')


def test_an_oversized_response_is_refused(serve: Serve, session: requests.Session) -> None:
    with pytest.raises(requests.ConnectionError, match="1 MiB"):
        session.get(serve(endless), timeout=30)


def test_a_response_that_arrives_too_slowly_times_out(serve: Serve, session: requests.Session) -> None:
    session.hooks["response"].clear()
    limit_responses(session, whole_s=0.5)
    with pytest.raises(requests.ConnectionError, match=r"0\.5 s"):
        session.get(serve(trickle), timeout=30)


def test_a_streamed_response_is_exempt_from_the_size_and_time_limits(serve: Serve, session: requests.Session) -> None:
    with session.get(serve(endless), timeout=30, stream=True) as response:
        assert len(next(response.iter_content(1 << 16))) > 0


def test_redirects_are_not_followed(serve: Serve, session: requests.Session) -> None:
    visits: list[bytes] = []

    def other(client: socket.socket) -> None:
        visits.append(b"came")
        complete(client)

    elsewhere = serve(other)

    def moved(client: socket.socket) -> None:
        client.sendall(f"HTTP/1.1 302 Found\r\nLocation: {elsewhere}\r\nContent-Length: 0\r\n\r\n".encode())

    with pytest.raises(requests.TooManyRedirects):
        session.get(serve(moved), timeout=30)
    assert not visits


def test_an_oversized_engine_response_is_reported(serve: Serve) -> None:
    client = docker.DockerClient(base_url=serve(endless).replace("http", "tcp").rstrip("/"), version="1.41", timeout=30)
    client.api.trust_env = False
    limit_responses(client.api, most=1 << 20)
    engine = Engine(client, "n1")
    try:
        with raises(Code.ENGINE_UNAVAILABLE, "n1", "1 MiB"):
            engine.info()
    finally:
        engine.close()
