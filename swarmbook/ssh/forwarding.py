"""Forward a local loopback port through SSH channels."""

from __future__ import annotations

import contextlib
import select
import socketserver
from collections.abc import Callable, Iterator
from typing import Any

from swarmbook.net.server import QuietServer, serve_in_thread


@contextlib.contextmanager
def forward_local_port(open_channel: Callable[[], Any]) -> Iterator[int]:
    """Listen on a free port of 127.0.0.1, yield the port, and relay each connection to a new channel.

    ``open_channel`` must return a socket-like object that supports recv, sendall, select and close.
    """

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.closing(open_channel()) as channel:
                _relay(self.request, channel)

    class Server(QuietServer, socketserver.TCPServer):
        pass

    server = Server(("127.0.0.1", 0), Relay)
    with serve_in_thread(server):
        yield int(server.server_address[1])


def _relay(one: Any, other: Any) -> None:
    while True:
        ready, _, _ = select.select([one, other], [], [], 60)
        for source in ready:
            data = source.recv(65536)
            if not data:
                return
            (other if source is one else one).sendall(data)
