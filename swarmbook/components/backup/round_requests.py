"""Let other processes make a scheduler run a round now, and wait until it has finished."""

from __future__ import annotations

import select
import socket
from pathlib import Path

from swarmbook.ssh.commands import sh

_SOCKET = Path("/run/backup/requests")
#: The command for the scheduler's container. It returns when the scheduler closes the connection.
REQUEST_ROUND = sh(
    "python3 -I -S -c @{program}",
    program=f"import socket; s = socket.socket(socket.AF_UNIX); s.connect('{_SOCKET}'); s.recv(1)",
)


class RoundRequests:
    """The scheduler's end. Each connection is a request, and is closed after a round that began later."""

    def __init__(self) -> None:
        _SOCKET.unlink(missing_ok=True)
        self._listener = socket.create_server(str(_SOCKET), family=socket.AF_UNIX)
        self._callers: list[socket.socket] = []

    def wait(self, timeout_s: float) -> bool:
        """Answer the requests of the last round, and wait for new ones. Tell whether any has arrived."""
        while self._callers:
            self._callers.pop().close()
        while select.select([self._listener], [], [], 0 if self._callers else timeout_s)[0]:
            self._callers.append(self._listener.accept()[0])
        return bool(self._callers)

    def send(self) -> None:
        """Request a round from another thread, without waiting for it."""
        with socket.socket(socket.AF_UNIX) as caller:
            caller.connect(str(_SOCKET))
