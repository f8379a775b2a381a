"""Forward a local loopback port through SSH channels."""

import contextlib
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from typing import Any

from swarmbook.net.server import QuietServer, serve_in_thread


@contextlib.contextmanager
def forward_local_port(open_channel: Callable[[], Any]) -> Iterator[int]:
    """Listen on a free port of 127.0.0.1, yield the port, and relay each connection to a new channel.

    ``open_channel`` must return a socket-like object that supports recv, sendall and close.
    """

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            _relay(self.request, open_channel())

    class Server(QuietServer, socketserver.TCPServer):
        pass

    server = Server(("127.0.0.1", 0), Relay)
    with serve_in_thread(server):
        yield int(server.server_address[1])


def _relay(client: socket.socket, channel: Any) -> None:
    """Copy data in both directions until one side closes.

    This uses a thread per direction instead of select(). To support select(), paramiko gives the channel a pipe. If
    data arrives while the channel closes, paramiko writes to the closed pipe, which ends the whole SSH connection.
    """

    def copy(source: Any, target: Any) -> None:
        with contextlib.suppress(OSError, EOFError), contextlib.closing(channel):
            while data := source.recv(65536):
                target.sendall(data)

    def copy_responses() -> None:
        copy(channel, client)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    responses = threading.Thread(target=copy_responses, daemon=True)
    responses.start()
    copy(client, channel)
    responses.join()
