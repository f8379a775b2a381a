"""Detect that another member's server has exited, from the kernel's table of TCP connections.

When a process exits, the kernel closes its connections, and the peers notice at once. Galera ignores this: it
reconnects and waits for the suspect timeout. A power failure or a network partition closes nothing, so it is not
detected here.

Reading the table takes 10 ms of CPU time, so it is read only once after each membership change. Later checks look only
at the server's file descriptors, which the agent can read because both run as the same user.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from collections.abc import Collection, Iterable
from pathlib import Path

#: The server's PID file.
PID_FILE = Path("/run/mysqld/mysqld.pid")
#: Galera's replication port, as written in /proc/net/tcp.
_PORT = f":{4567:04X}"
#: The TCP state ESTABLISHED, as written in /proc/net/tcp.
_ESTABLISHED = "01"


class Links:
    """Tracks the server's connections to the other members. ``pid`` is the server's PID file."""

    def __init__(self, pid: Path = PID_FILE, proc: Path = Path("/proc")) -> None:
        self._pid = pid
        self._proc = proc
        self._others: Collection[str] = ()
        self._ever_connected: frozenset[str] = frozenset()
        self._sockets: dict[str, str] = {}
        self._broken = False

    def any_closed(self, others: Collection[str]) -> bool:
        """Tell whether the connection to any of these member addresses has closed.

        A member that was never connected is ignored, because another member relays its messages.
        """
        if (
            self._broken
            or others != self._others
            or not all(_link_target(file) == target for file, target in self._sockets.items())
        ):
            with contextlib.suppress(OSError, ValueError):  # the server has just exited
                connections = parse_connections((self._proc / "net" / "tcp").read_text("ascii"))
                self._ever_connected = (self._ever_connected | connections.keys()).intersection(others)
                self._sockets = dict(
                    self._descriptors({connections[each] for each in self._ever_connected & connections.keys()})
                )
                self._others = others
                self._broken = not self._ever_connected <= connections.keys()
        return self._broken

    def _descriptors(self, sockets: Collection[str]) -> Iterable[tuple[str, str]]:
        """Yield a (file descriptor, socket) pair for each of these sockets that the server has open."""
        folder = self._proc / self._pid.read_text("ascii").strip() / "fd"
        for number in os.listdir(folder):
            file = f"{folder}/{number}"
            if (target := _link_target(file)) in sockets:
                yield file, target


def _link_target(file: str) -> str:
    """Return the target of a symbolic link, or an empty string if the link is gone."""
    with contextlib.suppress(OSError):
        return os.readlink(file)
    return ""


def parse_connections(table: str) -> dict[str, str]:
    """Parse ``/proc/net/tcp`` and return the established replication sockets by remote address.

    Both incoming and outgoing connections count. The table's addresses are in native byte order.
    """
    lines = (line.split(None, 10) for line in table.splitlines() if _PORT in line)
    return {
        socket.inet_ntoa(struct.pack("=I", int(remote.partition(":")[0], 16))): f"socket:[{inode}]"
        for _, local, remote, state, *_, inode, _ in lines
        if state == _ESTABLISHED and _PORT in (local[-5:], remote[-5:])
    }
