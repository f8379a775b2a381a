"""Detect that another member's server has exited, from the kernel's table of TCP connections.

When a process ends, its machine closes what it had open, and the other ends learn of it at once. Galera takes no
notice: it connects again, and waits until the member has been silent for long enough. A machine that lost its power, or
a link that is cut, closes nothing.

To read the kernel's table of connections takes 10 ms of CPU, so that is done once for a group. After that, the server's
open files tell: the agent belongs to the same user, and may see them.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from collections.abc import Collection, Iterable
from pathlib import Path

#: Where the server keeps the number of its process.
PID = Path("/run/mysqld/mysqld.pid")
#: The port on which members speak, and "established", as the kernel writes them.
_PORT, _ESTABLISHED = f":{4567:04X}", "01"


class Links:
    """Remembers who was connected, and by which of the server's files.

    Args:
        pid: A file with the number of the server's process.
        proc: The kernel's own folder.
    """

    def __init__(self, pid: Path = PID, proc: Path = Path("/proc")) -> None:
        self._pid, self._proc = pid, proc
        self._others: Collection[str] = ()
        self._were: frozenset[str] = frozenset()
        self._open: dict[str, str] = {}
        self._broken = False

    def broken(self, others: Collection[str]) -> bool:
        """Tell whether the connection to one of the group's members has ended.

        One to which there never was a connection does not count: messages reach it by way of another member.

        Args:
            others: Addresses of all other members of the group.
        """
        if self._broken or others != self._others or not all(_leads(file) == to for file, to in self._open.items()):
            with contextlib.suppress(OSError, ValueError):  # a server that has just ended
                found = connected((self._proc / "net" / "tcp").read_text("ascii"))
                self._were = (self._were | found.keys()).intersection(others)
                self._open = dict(self._files({found[each] for each in self._were & found.keys()}))
                self._others, self._broken = others, not self._were <= found.keys()
        return self._broken

    def _files(self, sockets: Collection[str]) -> Iterable[tuple[str, str]]:
        """Find the server's files that are these sockets."""
        folder = self._proc / self._pid.read_text("ascii").strip() / "fd"
        for number in os.listdir(folder):
            file = f"{folder}/{number}"
            if (to := _leads(file)) in sockets:
                yield file, to


def _leads(file: str) -> str:
    """Say where a link leads; nowhere where it is gone."""
    with contextlib.suppress(OSError):
        return os.readlink(file)
    return ""


def connected(table: str) -> dict[str, str]:
    """Return the sockets by which members' traffic is exchanged, by the other end's address, no matter which end connected.

    Args:
        table: ``/proc/net/tcp``, whose addresses are numbers as the machine's memory holds them.
    """
    lines = (line.split(None, 10) for line in table.splitlines() if _PORT in line)
    return {
        socket.inet_ntoa(struct.pack("=I", int(far.partition(":")[0], 16))): f"socket:[{inode}]"
        for _, near, far, state, *_, inode, _ in lines
        if state == _ESTABLISHED and _PORT in (near[-5:], far[-5:])
    }
