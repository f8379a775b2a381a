"""Forward a local loopback port through SSH channels."""

from __future__ import annotations

import contextlib
import select
import socketserver
from collections.abc import Callable, Iterator
from typing import Any

from swarmbook.net.server import QuietServer, serving


@contextlib.contextmanager
def forwarded(opened: Callable[[], Any]) -> Iterator[int]:
    """Listen on a free port of 127.0.0.1, and open a channel for each connection to it.

    Args:
        opened: Opens a channel: something to receive from, send to, select and close.

    Yields:
        The port.
    """

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.closing(opened()) as channel:
                _relay(self.request, channel)

    class Server(QuietServer, socketserver.TCPServer):
        pass

    server = Server(("127.0.0.1", 0), Relay)
    with serving(server):
        yield int(server.server_address[1])


def _relay(one: Any, other: Any) -> None:
    while True:
        ready, _, _ = select.select([one, other], [], [], 60)
        for end in ready:
            data = end.recv(65536)
            if not data:
                return
            (other if end is one else one).sendall(data)
