"""Who has heard what a member's agent says."""

from __future__ import annotations

import socket
import threading
import time

from swarmbook.agent.http_server import ASKS_S, Pollers, Server, cluster_of


def test_everyone_who_asks_has_asked_twice() -> None:
    heard = Pollers()
    assert heard.all_since(100.0), "no one asks"
    heard.note("a", 99.9)
    heard.note("b", 99.95)
    heard.note("gone", 100.0 - ASKS_S - 1)
    assert not heard.all_since(100.0)
    for who, asked in (("a", 100.05), ("b", 100.1), ("a", 100.15)):
        heard.note(who, asked)
        assert not heard.all_since(100.0), "an answer may not have been acted upon before the next question"
    heard.note("b", 100.2)
    assert heard.all_since(100.0)


def test_it_is_waited_for_and_not_for_ever() -> None:
    heard = Pollers()
    heard.note("silent", time.monotonic())
    began = time.monotonic()
    heard.wait(0.05)
    assert time.monotonic() - began >= 0.05
    for after in (0.02, 0.04):
        threading.Timer(after, lambda: heard.note("silent", time.monotonic())).start()
    heard.wait(60)


def test_who_asks_for_the_writer_is_noted() -> None:
    heard, said = Pollers(), {"/writer": (404, "leaving"), "/reader": (200, "Synced")}
    listener = socket.create_server(("127.0.0.1", 0))
    server = Server(lambda path, _: said[path], heard, lambda _: True)
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    for path, answer in (("/reader", b"HTTP/1.0 200"), ("/writer", b"HTTP/1.0 404")):
        with socket.create_connection(listener.getsockname(), timeout=5) as to:
            to.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            assert to.recv(100).startswith(answer)
            while to.recv(100):
                pass
        assert heard.all_since(time.monotonic()) is (path == "/reader")


def test_a_poller_waits_for_a_change_and_others_are_answered_at_once(monkeypatch):
    monkeypatch.setattr("swarmbook.agent.http_server.HOLD_S", 3600)
    said = [503]
    server = Server(lambda *_: (said[0], ""), Pollers(), lambda _: True)
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    with socket.create_connection(listener.getsockname(), timeout=60) as poller:
        poller.sendall(b"GET /writer HTTP/1.0\r\nX-Galera-Cluster: shop\r\n\r\n")
        with socket.create_connection(listener.getsockname(), timeout=60) as other:
            other.sendall(b"GET /writer HTTP/1.0\r\n\r\n")
            assert other.recv(100).startswith(b"HTTP/1.0 503")
        said[0] = 200
        server.changed()
        assert poller.recv(100).startswith(b"HTTP/1.0 200")


def test_a_poller_is_answered_without_a_change_too():
    server = Server(lambda *_: (200, ""), Pollers(), lambda _: True)
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=server.serve, args=(listener,), daemon=True).start()
    with socket.create_connection(listener.getsockname(), timeout=60) as poller:
        poller.sendall(b"GET /reader HTTP/1.0\r\nX-Galera-Cluster: shop\r\n\r\n")
        assert poller.recv(100).startswith(b"HTTP/1.0 200")


def test_a_client_says_which_cluster_it_believes_to_ask() -> None:
    assert cluster_of(b"GET / HTTP/1.1\r\nHost: x\r\nX-Galera-Cluster:shop \r\n\r\n") == "shop"
    assert cluster_of(b"GET / HTTP/1.0\r\n\r\n") == cluster_of(b"") == cluster_of(b"x-galera-cluster: shop") == ""
