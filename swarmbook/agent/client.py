"""Query the local server through the ``mariadb`` client."""

from __future__ import annotations

import contextlib
import os
import select
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

#: Default query timeout, in seconds.
QUERY_TIMEOUT_S = 5.0
_SOCKET = "/run/mysqld/mysqld.sock"
#: Lists this container's Unix sockets. The fourth column holds the flags, and the last column the path.
_UNIX_SOCKET_TABLE = Path("/proc/net/unix")
_SO_ACCEPTCON = 0x10000  # the kernel's flag for a listening socket
#: The session's lock_wait_timeout. It limits how long fencing waits for running statements and commits.
LOCK_TIMEOUT_S = 2
#: Keeps a session's reads from waiting for earlier commits, which a stalled or isolated member cannot apply.
NO_SYNC_WAIT = "SET SESSION wsrep_sync_wait = 0"
NO_SYNC_WAIT_OPTION = f"--init-command={NO_SYNC_WAIT}"


class ServerError(Exception):
    """The server is unresponsive or returned an unexpected error."""


class ServerNotListening(ServerError):
    """The server is not listening yet. This is detected cheaply, without starting a client."""


class Client:
    """A persistent ``mariadb`` client process, which is restarted when needed."""

    def __init__(self) -> None:
        self._client: subprocess.Popen[bytes] | None = None
        self._query_count = 0

    def query(self, *statements: str, timeout_s: float = QUERY_TIMEOUT_S) -> list[list[str]]:
        """Run one-line statements and return all their rows. An SQL error is a row that starts with ERROR."""
        client = self._client
        if client is None or client.poll() is not None:
            if not _is_listening():  # this check is much cheaper than starting a client that fails
                raise ServerNotListening("the server is not listening yet")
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
                f"{NO_SYNC_WAIT}, wsrep_dirty_reads = ON, lock_wait_timeout = {LOCK_TIMEOUT_S};",
                *statements,
            )
        assert client.stdin is not None and client.stdout is not None
        self._query_count += 1
        sentinel = f"end {self._query_count}"
        try:
            client.stdin.write("\n".join([*statements, f"SELECT '{sentinel}';", ""]).encode())
            client.stdin.flush()
            return list(self._read_rows(client.stdout.fileno(), sentinel, time.monotonic() + timeout_s))
        except (OSError, ServerError) as error:
            self.close()
            raise ServerError(str(error)) from None

    @staticmethod
    def _read_rows(pipe: int, sentinel: str, deadline: float) -> Iterator[list[str]]:
        partial = b""
        while True:
            ready, _, _ = select.select([pipe], [], [], max(0.0, deadline - time.monotonic()))
            if not ready:
                raise ServerError("the query timed out")
            chunk = os.read(pipe, 65536)
            if not chunk:
                raise ServerError((partial or b"the client exited").decode(errors="replace").strip()[:200])
            *lines, partial = (partial + chunk).split(b"\n")
            for line in lines:
                text = line.decode(errors="replace")
                if text == sentinel:
                    return
                if text.startswith(("ERROR 20", "ERROR 1045", "ERROR 1040")):
                    raise ServerError(text[:200])
                yield text.split("\t")

    def disconnect(self) -> None:
        """End an idle session normally, so that the server logs no aborted connection."""
        if self._client is not None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._client.communicate(timeout=1)
        self.close()

    def close(self) -> None:
        """Kill the client, even during a query."""
        if self._client is not None:
            self._client.kill()
            self._client.communicate()
            self._client = None


def _is_listening() -> bool:
    """Tell whether the server is listening. The socket file is no proof, because it appears slightly earlier."""
    entries = (line.split() for line in _UNIX_SOCKET_TABLE.read_text().splitlines() if line.endswith(f" {_SOCKET}"))
    return any(int(each[3], 16) & _SO_ACCEPTCON for each in entries)
