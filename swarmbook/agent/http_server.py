"""The agent's minimal HTTP server for health checks.

Every node's HAProxy polls every member several times per second. A request costs 0.09 ms of CPU time here, and 0.35 ms
with http.server.ThreadingHTTPServer, which would also hold a thread for each delayed response.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

#: Seconds without a request after which a polling client, such as HAProxy, counts as gone. An active client polls more
#: often, even under load.
POLLER_EXPIRY_S = 5.0
#: Seconds for which an unchanged response is delayed. HAProxy's check timeout is 0.7 s.
LONG_POLL_S = 0.4
#: The maximum number of delayed responses. Each keeps a socket open, and select() handles fewer than 1024 sockets.
_MAX_DELAYED_RESPONSES = 512


@dataclass(frozen=True)
class _Request:
    connection: socket.socket
    address: str
    path: str
    cluster: str
    due: float


class Pollers:
    """Tracks the last two ``/writer`` requests of each poller.

    HAProxy sends its checks one at a time, so a new request shows that it has acted on the previous response.
    """

    def __init__(self) -> None:
        self._polls: dict[str, tuple[float, float]] = {}

    def record(self, address: str, polled_at: float) -> None:
        """Record a request. ``polled_at`` is the monotonic time just before the response was computed."""
        # Drop expired pollers. Replace the dictionary instead of modifying it, because another thread reads it.
        previous = self._polls.get(address, (0.0, 0.0))[1]
        self._polls = {each: times for each, times in self._polls.items() if times[1] > polled_at - POLLER_EXPIRY_S} | {
            address: (previous, polled_at)
        }

    def all_polled_twice_since(self, time_s: float) -> bool:
        """Tell whether every active poller has polled twice since ``time_s``.

        The second request shows that the poller has acted on a response that was computed after ``time_s``.
        """
        return all(previous >= time_s for previous, last in self._polls.values() if last > time_s - POLLER_EXPIRY_S)

    def wait(self, timeout_s: float) -> None:
        """Wait up to ``timeout_s`` seconds until every active poller has acted on the current status."""
        now = time.monotonic()
        while not self.all_polled_twice_since(now) and time.monotonic() - now < timeout_s:
            time.sleep(0.01)


def parse_cluster_header(request: bytes) -> str:
    """Return the value of a request's X-Galera-Cluster header, or an empty string if it is missing.

    Example:
        >>> parse_cluster_header(b"GET /writer HTTP/1.0\\r\\nx-galera-cluster: shop\\r\\n\\r\\n")
        'shop'
    """
    headers = (each.partition(b":") for each in request.split(b"\r\n")[1:])
    values = (value.strip() for name, _, value in headers if name.lower() == b"x-galera-cluster")
    return next(values, b"").decode("ascii", "replace")


class Server:
    """A single-threaded HTTP server with long polling.

    The response to a poller (a client that names the cluster) is delayed until the status changes, or for at most
    :data:`LONG_POLL_S`. Pollers therefore send far fewer requests, and still learn of a change at once.

    Args:
        answer: Returns the status code and body for a path and a cluster name.
        pollers: Records the ``/writer`` requests.
        may_delay: Tells whether the response for a path may be delayed now.
    """

    def __init__(
        self, answer: Callable[[str, str], tuple[int, str]], pollers: Pollers, may_delay: Callable[[str], bool]
    ) -> None:
        self._answer = answer
        self._pollers = pollers
        self._may_delay = may_delay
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
                self._release(held[0].path)
            if listener.fileno() in ready:
                self._accept(listener)

    def _release(self, path: str) -> None:
        """Answer all delayed requests for a path. Their pollers then return together, which saves wake-ups."""
        for request in [request for request in self._held if request.path == path]:
            self._held.remove(request)
            self._reply(request)

    def _accept(self, listener: socket.socket) -> None:
        connection, (address, *_) = listener.accept()
        try:
            connection.settimeout(0.3)  # a slow client must not hold up the others
            head = connection.recv(1024)
        except OSError:
            connection.close()
            return
        parts = head.split(b"\r\n", 1)[0].split()
        path = parts[1].decode("ascii", "replace") if len(parts) > 1 else ""
        request = _Request(
            connection=connection,
            address=address,
            path=path,
            cluster=parse_cluster_header(head),
            due=time.monotonic() + LONG_POLL_S,
        )
        if request.cluster and len(self._held) < _MAX_DELAYED_RESPONSES and self._may_delay(path):
            self._held.append(request)
        else:
            self._reply(request)

    def _reply(self, request: _Request) -> None:
        with request.connection, contextlib.suppress(OSError):
            polled_at = time.monotonic()
            code, body = self._answer(request.path, request.cluster) if request.path else (400, "")
            head = f"HTTP/1.0 {code} -\r\nContent-Type: text/plain\r\nContent-Length: {len(body) + 1}\r\nConnection: close\r\n\r\n"
            request.connection.sendall(f"{head}{body}\n".encode())
            if request.path == "/writer":
                self._pollers.record(request.address, polled_at)
