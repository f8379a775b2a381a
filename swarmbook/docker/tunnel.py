"""Expose a node's Docker Engine as a local Unix socket, through SSH.

This needs no client certificate on disk and no TCP access to the engine. Each connection runs ``docker system
dial-stdio`` on the node, as Docker's own ``ssh://`` transport does.
"""

import contextlib
import hashlib
import os
import socket
import socketserver
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from swarmbook.base.errors import WorldError
from swarmbook.base.files import is_private, runtime_folder
from swarmbook.base.text import shell_quoted
from swarmbook.net.server import QuietServer, serve_in_thread
from swarmbook.ssh.framing import Frame
from swarmbook.ssh.hosts import Host

_CHUNK_BYTES = 65536
#: The maximum number of bytes that the login shell may print, such as a banner, before the engine's response.
_MAX_BANNER_BYTES = 1 << 20
_OPEN_TIMEOUT_S = 15
#: The maximum length of a socket path in bytes. This is the limit on macOS, which is lower than on Linux.
_MAX_PATH_BYTES = 104


def socket_path(cluster: str, node: str) -> Path:
    """Return the path of the socket for a node's engine, shortened if it would exceed the system's limit."""
    folder = runtime_folder()
    path = folder / f"swarmbook-{cluster}-{node}.sock"
    if len(os.fsencode(path)) <= _MAX_PATH_BYTES:
        return path
    return folder / f"swarmbook-{hashlib.sha256(f'{cluster} {node}'.encode()).hexdigest()[:16]}.sock"


@contextlib.contextmanager
def serve(path: Path, host: Host) -> Iterator[None]:
    """Serve a node's engine on a socket that only this user can open, and remove the socket on exit.

    Raises:
        HostUnreachable: The node cannot be reached over SSH.
        WorldError: Another user owns the socket's folder, or another process is serving the socket.
    """
    host.connection()
    _prepare_socket_path(path)
    # Look up the connection for each request, so that requests use the new transport after a reconnect.
    connect = host.connection
    frame = Frame()
    command = frame.command(host.node.user, "docker", "system", "dial-stdio")

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            channel = connect().transport.open_session(timeout=_OPEN_TIMEOUT_S)
            with contextlib.closing(channel):
                channel.exec_command(command)
                responses = threading.Thread(
                    target=_forward_output, args=(channel, self.request, frame.start_marker), daemon=True
                )
                responses.start()
                with contextlib.suppress(OSError):
                    while data := self.request.recv(_CHUNK_BYTES):
                        channel.sendall(data)
                    channel.shutdown_write()  # forward the end of input, as for `docker exec -i < file`
                responses.join()

    class Server(QuietServer, socketserver.UnixStreamServer):
        pass

    old_umask = os.umask(0o177)
    try:
        server = Server(str(path), Relay)
    finally:
        os.umask(old_umask)
    try:
        with serve_in_thread(server):
            yield
    finally:
        path.unlink(missing_ok=True)


def _forward_output(channel: Any, client: socket.socket, start_marker: bytes) -> None:
    """Forward the engine's output to the client, and discard anything that the login shell printed first."""
    with contextlib.suppress(OSError):
        received = b""
        while (
            start_marker not in received and len(received) < _MAX_BANNER_BYTES and (data := channel.recv(_CHUNK_BYTES))
        ):
            received += data
        _, found, first = received.partition(start_marker)
        client.sendall(first)
        while found and (data := channel.recv(_CHUNK_BYTES)):
            client.sendall(data)
        client.shutdown(socket.SHUT_WR)


def _prepare_socket_path(path: Path) -> None:
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not is_private(path.parent):
        status = path.parent.stat()
        raise WorldError(
            "the socket's directory is not private, so another user could replace the socket",
            where=str(path.parent),
            wanted=f"a directory that is owned by user {os.getuid()} and not writable by others",
            seen=f"user {status.st_uid}, mode {status.st_mode & 0o7777:04o}",
            next="set XDG_RUNTIME_DIR to a directory that you own",
        )
    with socket.socket(socket.AF_UNIX) as probe:
        try:
            probe.connect(str(path))
        except OSError:
            path.unlink(missing_ok=True)  # remove the stale socket of a killed process
            return
    raise WorldError(
        "another process is already forwarding this Docker Engine",
        where=str(path),
        next=f"use the existing socket: export DOCKER_HOST=unix://{shell_quoted(path)}",
    )
