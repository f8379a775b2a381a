"""The agent's HTTP server, and its tracking of which pollers have seen a response."""

import socket
import threading
import time

from swarmbook.agent.http_server import POLLER_EXPIRY_S, Pollers, Server, parse_cluster_header


def test_a_status_counts_as_seen_after_every_poller_polls_twice() -> None:
    pollers = Pollers()
    assert pollers.all_polled_twice_since(100.0), "there are no pollers yet"
    pollers.record("a", 99.9)
    pollers.record("b", 99.95)
    pollers.record("gone", 100.0 - POLLER_EXPIRY_S - 1)
    assert not pollers.all_polled_twice_since(100.0)
    for address, polled_at in (("a", 100.05), ("b", 100.1), ("a", 100.15)):
        pollers.record(address, polled_at)
        assert not pollers.all_polled_twice_since(100.0), (
            "only the next request proves that a poller acted on a response"
        )
    pollers.record("b", 100.2)
    assert pollers.all_polled_twice_since(100.0)


def test_waiting_for_pollers_ends_on_timeout_or_after_two_polls() -> None:
    pollers = Pollers()
    pollers.record("silent", time.monotonic())
    began = time.monotonic()
    pollers.wait(0.05)
    assert time.monotonic() - began >= 0.05
    for after in (0.02, 0.04):
        threading.Timer(after, lambda: pollers.record("silent", time.monotonic())).start()
    pollers.wait(60)


def test_only_clients_of_the_writer_check_are_tracked_as_pollers() -> None:
    pollers, responses = Pollers(), {"/writer": (404, "leaving"), "/reader": (200, "Synced")}
    listener = socket.create_server(("127.0.0.1", 0))
    server = Server(lambda path, _: responses[path], pollers, lambda _: True)
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    for path, answer in (("/reader", b"HTTP/1.0 200"), ("/writer", b"HTTP/1.0 404")):
        with socket.create_connection(listener.getsockname(), timeout=5) as connection:
            connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            assert connection.recv(100).startswith(answer)
            while connection.recv(100):
                pass
        assert pollers.all_polled_twice_since(time.monotonic()) is (path == "/reader")


def test_a_long_poll_waits_for_a_status_change_without_blocking_other_requests(monkeypatch):
    monkeypatch.setattr("swarmbook.agent.http_server.LONG_POLL_S", 3600)
    responses = [503]
    server = Server(lambda *_: (responses[0], ""), Pollers(), lambda _: True)
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    with socket.create_connection(listener.getsockname(), timeout=60) as poller:
        poller.sendall(b"GET /writer HTTP/1.0\r\nX-Galera-Cluster: shop\r\n\r\n")
        with socket.create_connection(listener.getsockname(), timeout=60) as other:
            other.sendall(b"GET /writer HTTP/1.0\r\n\r\n")
            assert other.recv(100).startswith(b"HTTP/1.0 503")
        responses[0] = 200
        server.changed()
        assert poller.recv(100).startswith(b"HTTP/1.0 200")


def test_a_long_poll_is_answered_after_its_timeout_if_nothing_changes():
    server = Server(lambda *_: (200, ""), Pollers(), lambda _: True)
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    with socket.create_connection(listener.getsockname(), timeout=60) as poller:
        poller.sendall(b"GET /reader HTTP/1.0\r\nX-Galera-Cluster: shop\r\n\r\n")
        assert poller.recv(100).startswith(b"HTTP/1.0 200")


def test_the_cluster_header_is_parsed() -> None:
    assert parse_cluster_header(b"GET / HTTP/1.1\r\nHost: x\r\nX-Galera-Cluster:shop \r\n\r\n") == "shop"
    assert (
        parse_cluster_header(b"GET / HTTP/1.0\r\n\r\n")
        == parse_cluster_header(b"")
        == parse_cluster_header(b"x-galera-cluster: shop")
        == ""
    )
