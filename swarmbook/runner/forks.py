"""Fork kernels instead of starting them, which saves about a second of imports each.

A command that will need them starts the server before it imports anything itself, so this module imports little.
"""

from __future__ import annotations

import atexit
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

_START = "import sys; sys.path = [p for p in sys.path if p]; from swarmbook.runner.fork_server import serve; serve()"
_SOON_S = 0.01
#: What the server may take to import everything and fork, on a busy computer too.
_BORN_S = 120.0
#: What the server may take to end once no one speaks to it.
_LEAVE_S = 5.0


class ForkServer:
    """The process that forks, on this side of its pipes; started by the first order, and again where it has ended.

    Args:
        env: Its environment; what modules read of it while they are imported is every kernel's.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = dict(env)
        self._log = tempfile.TemporaryFile()  # noqa: SIM115 - what it says on its own; goes with this object
        self._process: subprocess.Popen[bytes] | None = None
        self._orders = 0
        self._pids: dict[int, int] = {}
        self._codes: dict[int, int] = {}
        self._heard = b""

    def order(self, argv: list[str], env: Mapping[str, str], cwd: str, log: Path) -> Fork:
        """Order a kernel; it is forked as soon as the server has imported everything.

        Args:
            argv: What ipykernel is given.
            env: The kernel's whole environment.
            cwd: The folder that it runs in.
            log: File for what it says on its own.

        Raises:
            OSError: The server does not take orders.
        """
        if self._process is None or self._process.poll() is not None:
            self.start()
        assert self._process is not None and self._process.stdin is not None
        self._orders += 1
        order = {"number": self._orders, "argv": argv, "env": dict(env), "cwd": cwd, "log": str(log)}
        self._process.stdin.write(json.dumps(order).encode() + b"\n")
        self._process.stdin.flush()
        return Fork(self, self._orders)

    def start(self) -> None:
        """Start it; from here on it imports."""
        self._end()
        self._process = subprocess.Popen(
            [sys.executable, "-c", _START],
            env=self._env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._log,
            start_new_session=True,  # Ctrl-C in a terminal is the runner's
        )
        assert self._process.stdout is not None
        os.set_blocking(self._process.stdout.fileno(), False)

    def hear(self) -> bool:
        """Take in what the server has said; tell whether it is still there."""
        if self._process is None or self._process.stdout is None:
            return False
        there = self._process.poll() is None  # before reading: its last words count
        with contextlib.suppress(BlockingIOError, ValueError):
            while read := os.read(self._process.stdout.fileno(), 1 << 16):
                self._heard += read
        *lines, self._heard = self._heard.split(b"\n")
        for said in map(json.loads, lines):
            if "order" in said:
                self._pids[said["order"]] = said["pid"]
            else:
                self._codes[said["pid"]] = said["code"]
        return there

    def pid_of(self, order: int) -> int | None:
        """Return the kernel of an order, once there is one."""
        return self._pids.get(order)

    def code_of(self, pid: int) -> int | None:
        """Return how a kernel has ended, as Python's ``subprocess`` does; None while it runs."""
        return self._codes.get(pid)

    def last_words(self) -> str:
        """Return the end of what the server itself wrote."""
        said = os.pread(self._log.fileno(), 1 << 16, 0)  # its place in the file is the server's, too
        return "\n".join(said.decode(errors="replace").strip().splitlines()[-6:])

    def close(self) -> None:
        """End the server for good; kernels that are left end with it."""
        self._end()
        self._log.close()

    def _end(self) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None and process.stdout is not None
        if not self._orders:  # it may be importing, and has nothing to put away
            process.kill()
        with contextlib.suppress(OSError):
            process.stdin.close()
        try:
            process.wait(_LEAVE_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        process.stdout.close()


class Fork:
    """A kernel's process, with what jupyter_client asks of a ``Popen``."""

    stdin = stdout = stderr = None

    def __init__(self, server: ForkServer, order: int) -> None:
        self._server, self._order = server, order
        self.pid = 0
        self.returncode: int | None = None

    async def born(self) -> None:
        """Wait until it is there.

        Raises:
            OSError: The server ended before, or did not fork in time.
        """
        import asyncio

        until = time.monotonic() + _BORN_S
        while not self.pid:
            if time.monotonic() > until:
                raise OSError(f"no kernel was forked within {_BORN_S:g} s: {self._server.last_words() or 'no output'}")
            there = self._server.hear()
            self.pid = self._server.pid_of(self._order) or 0
            if not there and not self.pid:
                raise OSError(f"the kernel fork server has exited: {self._server.last_words() or 'no output'}")
            await asyncio.sleep(_SOON_S)

    def poll(self) -> int | None:
        """Return how it ended, or None."""
        if self.returncode is None:
            there = self._server.hear()
            self.returncode = self._server.code_of(self.pid)
            if self.returncode is None and not there:  # it ends with the server; no one says how
                self.returncode = -signal.SIGKILL
        return self.returncode

    def wait(self) -> int | None:
        """Return how it ended; jupyter_client asks only when it has."""
        return self.poll()

    def send_signal(self, signum: int) -> None:
        """Send a signal, where it still runs."""
        if self.poll() is None:
            os.kill(self.pid, signum)

    def terminate(self) -> None:
        """Ask it to end."""
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        """End it."""
        self.send_signal(signal.SIGKILL)


_ahead: ForkServer | None = None


def start_ahead() -> None:
    """Start this process's server before anything orders a kernel: the two import at the same time."""
    global _ahead
    if _ahead is None and sys.platform == "linux":
        _ahead = ForkServer(os.environ)
        _ahead.start()
        atexit.register(_ahead.close)


def is_ahead() -> bool:
    """Tell whether one was started ahead that no one has taken yet."""
    return _ahead is not None


def fork_server(env: Mapping[str, str]) -> ForkServer:
    """Return the one that was started ahead, or a new one.

    Args:
        env: Of a new one; see :class:`ForkServer`.
    """
    global _ahead
    server, _ahead = _ahead, None
    return server or ForkServer(env)
