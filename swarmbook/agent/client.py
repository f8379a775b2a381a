"""Query the local server through the ``mariadb`` client."""

from __future__ import annotations

import os
import select
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

#: Seconds that an answer of the server's may take.
ANSWER_S = 5.0
_SOCKET = "/run/mysqld/mysqld.sock"
#: The sockets of this container, one a line: the fourth word holds flags, the last one the path.
_SOCKETS = Path("/proc/net/unix")
_ACCEPTS = 0x10000  # __SO_ACCEPTCON of the kernel: someone listens
#: Seconds for which a statement waits for others: open ones and commits, say, that a fence is to come behind.
LOCK_S = 2


class ServerError(Exception):
    """The server does not answer, or not as it should."""


class NoServer(ServerError):
    """No server listens yet. To have found that out cost next to nothing."""


class Client:
    """MariaDB's client in the background, connected for as long as that lasts."""

    def __init__(self) -> None:
        self._client: subprocess.Popen[bytes] | None = None
        self._asked = 0

    def ask(self, *statements: str, timeout_s: float = ANSWER_S) -> list[list[str]]:
        """Run statements, each of one line, and return the rows of all of them; an error is a row that begins with ERROR."""
        client = self._client
        if client is None or client.poll() is not None:
            if not _listens():  # a client that is started in vain costs more than a look
                raise NoServer("the server is not listening yet")
            client = self._client = subprocess.Popen(
                [
                    "mariadb",
                    "--user=mysql",
                    "--batch",
                    "--skip-column-names",
                    "--unbuffered",
                    "--force",
                    "--connect-timeout=2",
                ],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
            statements = (
                f"SET SESSION wsrep_sync_wait = 0, wsrep_dirty_reads = ON, lock_wait_timeout = {LOCK_S};",
                *statements,
            )
        assert client.stdin is not None and client.stdout is not None
        self._asked += 1
        end = f"end {self._asked}"
        try:
            client.stdin.write("\n".join([*statements, f"SELECT '{end}';", ""]).encode())
            client.stdin.flush()
            return list(self._rows(client.stdout.fileno(), end, time.monotonic() + timeout_s))
        except (OSError, ServerError) as error:
            self.close()
            raise ServerError(str(error)) from None

    @staticmethod
    def _rows(pipe: int, end: str, until: float) -> Iterator[list[str]]:
        left = b""
        while True:
            ready, _, _ = select.select([pipe], [], [], max(0.0, until - time.monotonic()))
            if not ready:
                raise ServerError("the query timed out")
            read = os.read(pipe, 65536)
            if not read:
                raise ServerError((left or b"the client exited").decode(errors="replace").strip()[:200])
            *lines, left = (left + read).split(b"\n")
            for line in lines:
                text = line.decode(errors="replace")
                if text == end:
                    return
                if text.startswith(("ERROR 20", "ERROR 1045", "ERROR 1040")):
                    raise ServerError(text[:200])
                yield text.split("\t")

    def close(self) -> None:
        """End the client, whatever it is at."""
        if self._client is not None:
            self._client.kill()
            self._client.communicate()
            self._client = None


def _listens() -> bool:
    """Tell whether the server listens; the socket's file is there a moment before that."""
    found = (line.split() for line in _SOCKETS.read_text().splitlines() if line.endswith(f" {_SOCKET}"))
    return any(int(each[3], 16) & _ACCEPTS for each in found)
