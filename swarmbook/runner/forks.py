"""Fork kernels instead of starting them, which saves about a second of imports each.

A command starts the fork server before its own imports, so this module must import little.
"""

import atexit
import contextlib
import json
import os
import platform
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
lazy import asyncio

_SERVER_SCRIPT = (
    "import sys; sys.path = [p for p in sys.path if p]; from swarmbook.runner.fork_server import serve; serve({})"
)
_POLL_S = 0.01
#: Timeout for the server to import everything and fork, even on a busy computer.
_FORK_TIMEOUT_S = 120.0
#: Timeout for the server to exit after its input is closed.
_EXIT_TIMEOUT_S = 5.0


class ForkServer:
    """The client side of the fork server. A request starts the server if it is not running.

    ``env`` is the server's environment. All kernels inherit any values that modules read from ``env`` on import.
    With ``preload``, the server also imports the modules that every runbook needs.
    """

    def __init__(self, env: Mapping[str, str], *, preload: bool = True) -> None:
        self._env = dict(env)
        self._preload = preload
        self._log = tempfile.TemporaryFile()  # noqa: SIM115 - the server's stderr; closed by close()
        self._process: subprocess.Popen[bytes] | None = None
        self._request_count = 0
        self._pids: dict[int, int] = {}
        self._codes: dict[int, int] = {}
        self._buffer = b""
        self._lock = threading.Lock()  # the threads of a batch share one server

    def request_kernel(self, argv: list[str], env: Mapping[str, str], cwd: str, log: Path) -> ForkedProcess:
        """Request a kernel, which is forked as soon as the server has finished its imports.

        Args:
            argv: ipykernel's arguments.
            env: The kernel's complete environment.
            log: The file for its own standard output and error.

        Raises:
            OSError: The server does not accept requests.
        """
        with self._lock:
            self._ensure_running()
            self._request_count += 1
            self._send({"number": self._request_count, "argv": argv, "env": dict(env), "cwd": cwd, "log": str(log)})
            return ForkedProcess(self, self._request_count)

    def release(self, pid: int) -> None:
        """Let the server reap a kernel once it has exited. The PID must not be signalled afterwards."""
        with self._lock, contextlib.suppress(OSError, ValueError):  # a server that has exited has no zombies
            self._send({"release": pid})

    def preload(self, numbers: Sequence[str]) -> None:
        """Let the server import the modules of these built-in notebooks, for the kernels that it forks later."""
        with self._lock, contextlib.suppress(OSError):  # the request for a kernel reports a failed server
            self._ensure_running()
            self._send({"preload": numbers})

    def _ensure_running(self) -> None:
        if self._process is None or self._process.poll() is not None:
            self.start()

    def _send(self, message: Mapping[str, object]) -> None:
        if self._process is not None and self._process.stdin is not None:
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
            self._process.stdin.flush()

    def start(self) -> None:
        """Start the server, which imports its modules in the background."""
        self._stop_process()
        self._process = subprocess.Popen(
            [sys.executable, "-c", _SERVER_SCRIPT.format(self._preload)],
            env=self._env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._log,
            start_new_session=True,  # only the runner should receive Ctrl-C
        )
        assert self._process.stdout is not None
        os.set_blocking(self._process.stdout.fileno(), False)

    def read_messages(self) -> bool:
        """Read the server's pending messages, and tell whether it is still running."""
        with self._lock:
            if self._process is None or self._process.stdout is None:
                return False
            running = self._process.poll() is None  # check before reading, so that no final message is missed
            with contextlib.suppress(BlockingIOError, ValueError):
                while read := os.read(self._process.stdout.fileno(), 1 << 16):
                    self._buffer += read
            *lines, self._buffer = self._buffer.split(b"\n")
            for output in map(json.loads, lines):
                if "order" in output:
                    self._pids[output["order"]] = output["pid"]
                    self._codes.pop(output["pid"], None)  # a long batch can reuse a PID
                else:
                    self._codes[output["pid"]] = output["code"]
            return running

    def pid_of(self, order: int) -> int | None:
        """Return the PID of a request's kernel, or None if it has not been forked yet."""
        return self._pids.get(order)

    def exit_code(self, pid: int) -> int | None:
        """Return a kernel's exit code as ``subprocess`` would, or None while it runs."""
        return self._codes.get(pid)

    def log_tail(self) -> str:
        """Return the last lines of the server's standard error."""
        # Use pread, which does not move the file offset that this process shares with the server.
        output = os.pread(self._log.fileno(), 1 << 16, 0)
        return "\n".join(output.decode(errors="replace").strip().splitlines()[-6:])

    def close(self) -> None:
        """Stop the server permanently. Any remaining kernels exit with it."""
        self._stop_process()
        self._log.close()

    def _stop_process(self) -> None:
        process = self._process
        self._process = None
        if process is None:
            return
        assert process.stdin is not None and process.stdout is not None
        # A server that has received no request may still be importing. It has nothing to clean up, so kill it.
        if not self._request_count:
            process.kill()
        with contextlib.suppress(OSError):
            process.stdin.close()
        try:
            process.wait(_EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        process.stdout.close()


class ForkedProcess:
    """A forked kernel process, with the part of the ``Popen`` interface that jupyter_client uses."""

    stdin = stdout = stderr = None

    def __init__(self, server: ForkServer, order: int) -> None:
        self._server = server
        self._order = order
        self.pid = 0
        self.returncode: int | None = None

    async def wait_until_forked(self) -> None:
        """Wait until the kernel has been forked.

        Raises:
            OSError: The server exited, or did not fork in time.
        """
        deadline = time.monotonic() + _FORK_TIMEOUT_S
        while not self.pid:
            if time.monotonic() > deadline:
                raise OSError(
                    f"no kernel was forked within {_FORK_TIMEOUT_S:g} s: {self._server.log_tail() or 'no output'}"
                )
            running = self._server.read_messages()
            self.pid = self._server.pid_of(self._order) or 0
            if not running and not self.pid:
                raise OSError(f"the kernel fork server has exited: {self._server.log_tail() or 'no output'}")
            await asyncio.sleep(_POLL_S)

    def poll(self) -> int | None:
        """Return the exit code, or None while the process runs."""
        if self.returncode is None:
            running = self._server.read_messages()
            self.returncode = self._server.exit_code(self.pid)
            # A kernel exits when the fork server does, and its exit code is then not reported.
            if self.returncode is None and not running:
                self.returncode = -signal.SIGKILL
        return self.returncode

    def wait(self) -> int | None:
        """Return the exit code. jupyter_client calls this only after the process has exited."""
        return self.poll()

    def send_signal(self, signum: int) -> None:
        """Send a signal if the process is still running."""
        if self.poll() is None:
            os.kill(self.pid, signum)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


_prestarted_server: ForkServer | None = None


def prestart_server(*, preload: bool = True) -> None:
    """Start the fork server early, so that it and this process run their imports in parallel."""
    global _prestarted_server
    if _prestarted_server is None and platform.system() == "Linux":
        _prestarted_server = ForkServer(os.environ, preload=preload)
        _prestarted_server.start()
        atexit.register(_prestarted_server.close)


def close_unclaimed_server() -> None:
    """Stop a server that was started early but never used, so that no later run inherits its environment."""
    if has_prestarted_server():
        fork_server({}).close()


def has_prestarted_server() -> bool:
    """Tell whether a server was started early and has not been claimed yet."""
    return _prestarted_server is not None


def fork_server(env: Mapping[str, str]) -> ForkServer:
    """Return the server that was started early, or a new server with the environment ``env``."""
    global _prestarted_server
    server = _prestarted_server
    _prestarted_server = None
    return server or ForkServer(env)
