"""The agent's minimal HTTP server for health checks."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

#: Seconds in which everyone who goes by the answer asks again, on a busy machine too; who has not asked for longer does
#: not.
ASKS_S = 5.0
#: Seconds for which an unchanged answer is delayed. HAProxy waits 0.7 s for it.
HOLD_S = 0.4
#: Each delayed answer keeps a file open, and select() handles fewer than 1024.
_MOST_HELD = 512


@dataclass(frozen=True)
class _Request:
    connection: socket.socket
    who: str
    path: str
    cluster: str
    due: float


class Pollers:
    """Who asks for the writer, and when each did so last, and before that.

    One that asks again has done what follows from the answer before: HAProxy asks one question after the other.
    """

    def __init__(self) -> None:
        self._asked: dict[str, tuple[float, float]] = {}

    def note(self, who: str, asked: float) -> None:
        """Note that someone asked.

        Args:
            who: The asker's address.
            asked: When, before the answer was looked up: seconds, of a clock that only goes forward.
        """
        # Who asks no more is forgotten. The whole is replaced at once, since another thread reads it.
        before = self._asked.get(who, (0.0, 0.0))[1]
        self._asked = {each: two for each, two in self._asked.items() if two[1] > asked - ASKS_S} | {
            who: (before, asked)
        }

    def all_since(self, moment: float) -> bool:
        """Tell whether everyone who asks has asked twice since a moment, and so goes by what is said from then on."""
        return all(before >= moment for before, last in self._asked.values() if last > moment - ASKS_S)

    def wait(self, most_s: float) -> None:
        """Wait until everyone who asks goes by what is said from now on.

        Args:
            most_s: Seconds to wait at most: one that asks no more has no say.
        """
        now = time.monotonic()
        while not self.all_since(now) and time.monotonic() - now < most_s:
            time.sleep(0.01)


def cluster_of(request: bytes) -> str:
    """Return the cluster that a client believes to ask; empty where it does not say.

    Example:
        >>> cluster_of(b"GET /writer HTTP/1.0\\r\\nx-galera-cluster: shop\\r\\n\\r\\n")
        'shop'

    Args:
        request: The head of its request.
    """
    headers = (each.partition(b":") for each in request.split(b"\r\n")[1:])
    found = (value.strip() for name, _, value in headers if name.lower() == b"x-galera-cluster")
    return next(found, b"").decode("ascii", "replace")


class Server:
    """Answers one request after the other.

    While nothing changes, the answer to a poller (a client that names the cluster) is delayed until something does, or
    for :data:`HOLD_S`. Pollers therefore send far fewer requests, and still learn of a change at once.

    Args:
        answer: Returns the status and the body for a path and what :func:`cluster_of` found.
        heard: Keeps who asked for the writer.
        may_hold: Tells whether the answer for a path may be delayed now.
    """

    def __init__(
        self, answer: Callable[[str, str], tuple[int, str]], heard: Pollers, may_hold: Callable[[str], bool]
    ) -> None:
        self._answer, self._heard, self._may_hold = answer, heard, may_hold
        self._held: deque[_Request] = deque()
        self._changed = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)

    def changed(self) -> None:
        """Send the delayed answers now. Any thread may call this."""
        os.eventfd_write(self._changed, 1)

    def serve(self, listener: socket.socket) -> None:
        """Serve for as long as the process lives."""
        held = self._held
        while True:
            timeout_s = max(held[0].due - time.monotonic(), 0.0) if held else None
            ready, _, _ = select.select([listener.fileno(), self._changed], [], [], timeout_s)
            changed = self._changed in ready and os.eventfd_read(self._changed)
            while held and (changed or held[0].due <= time.monotonic()):
                self._reply(held.popleft())
            if listener.fileno() in ready:
                self._accept(listener)

    def _accept(self, listener: socket.socket) -> None:
        connection, (who, *_) = listener.accept()
        try:
            connection.settimeout(0.3)  # a slow client must not hold up the others
            head = connection.recv(1024)
        except OSError:
            connection.close()
            return
        words = head.split(b"\r\n", 1)[0].split()
        path = words[1].decode("ascii", "replace") if len(words) > 1 else ""
        request = _Request(connection, who, path, cluster_of(head), time.monotonic() + HOLD_S)
        if request.cluster and len(self._held) < _MOST_HELD and self._may_hold(path):
            self._held.append(request)
        else:
            self._reply(request)

    def _reply(self, request: _Request) -> None:
        with request.connection, contextlib.suppress(OSError):
            asked = time.monotonic()
            code, body = self._answer(request.path, request.cluster) if request.path else (400, "")
            head = f"HTTP/1.0 {code} -\r\nContent-Type: text/plain\r\nContent-Length: {len(body) + 1}\r\nConnection: close\r\n\r\n"
            request.connection.sendall(f"{head}{body}\n".encode())
            if request.path == "/writer":
                self._heard.note(request.who, asked)
