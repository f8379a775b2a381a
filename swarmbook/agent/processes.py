"""The supervisor's duties as process 1: starting, stopping and reaping processes, and handling signals."""

from __future__ import annotations

import contextlib
import os
import pwd
import select
import signal
import subprocess
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from swarmbook.agent.log_masking import copy_masked, mask_logged_statements
from swarmbook.agent.paths import CONFIG, SAFE_TLS_SHUTDOWN

#: Runs the rest of a command line as the server's user.
AS_MYSQL = ("setpriv", "--no-new-privs", "--reuid=mysql", "--regid=mysql", "--init-groups")
#: Seconds to wait for each helper process to exit. Before they exit, the agent hands over the writer role, and the
#: announcer deregisters the member from Consul.
_STOP_TIMEOUTS_S = {"agent": 15.0, "announcer": 3.0}
#: Minimum seconds between two starts of the agent or the announcer.
_MIN_RESPAWN_INTERVAL_S = 0.5
#: Seconds to wait for the end of a stopped server's log. A state transfer's script can keep the pipe open.
_LOG_END_TIMEOUT_S = 1.0


class StartFailed(Exception):
    """The member cannot start."""


class StopRequested(Exception):
    """The container was asked to stop."""


class ServerExited(Exception):
    """The server exited without being asked to."""


def log(text: str) -> None:
    """Write a line to the container's log."""
    os.write(2, f"{time.strftime('%FT%TZ', time.gmtime())} galera: {text}\n".encode(errors="replace"))


def show_errors(file: Path, prefix: str = "", descriptor: int = 2) -> None:
    """Copy the first errors and the last lines of a program's output, by default to the container's log."""
    lines = mask_logged_statements(file.read_text("utf-8", "replace")).splitlines()
    for line in dict.fromkeys([*[line for line in lines if "ERROR" in line][:10], *lines[-15:]]):
        os.write(descriptor, f"{prefix}{line}\n".encode(errors="replace"))


@contextlib.contextmanager
def as_mysql() -> Iterator[None]:
    """Access files as the server's user, so that a symlink in the datadir cannot lead root to other files."""
    user = pwd.getpwnam("mysql")
    os.setegid(user.pw_gid)
    os.seteuid(user.pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


class Processes:
    """The container's processes. Every wait goes through :meth:`sleep`, so that signals are handled at once."""

    def __init__(self) -> None:
        self.server: subprocess.Popen[bytes] | None = None
        self._server_log: threading.Thread | None = None
        self._children: dict[int, subprocess.Popen[bytes]] = {}
        self._services: dict[str, tuple[subprocess.Popen[bytes], float, Sequence[str], Mapping[str, str]]] = {}
        self._stopping = False
        self._wake, write = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        signal.set_wakeup_fd(write, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: setattr(self, "_stopping", True))

    def start(self, command: Sequence[str | Path], **options: Any) -> subprocess.Popen[bytes]:
        """Start a process."""
        process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, **options})
        self._children[process.pid] = process
        return process

    def keep_running(self, name: str, command: Sequence[str], environment: Mapping[str, str]) -> None:
        """Start the agent or the announcer, and start it again whenever it exits."""
        process = self.start(command, env={**os.environ, **environment})
        self._services[name] = process, time.monotonic(), command, environment

    def kill(self, name: str) -> None:
        """Kill the agent or the announcer, so that it is started again."""
        self._services[name][0].kill()

    def start_server(self, *options: str, environment: Mapping[str, str]) -> None:
        """Start the server, and copy its masked log to the container's log."""
        preload = ("env", f"LD_PRELOAD={SAFE_TLS_SHUTDOWN}")
        command = ["mariadbd", f"--defaults-file={CONFIG}", *options]
        # The server that bootstraps is often stopped again, so only the log keeps its command line.
        log(f"starting {' '.join(command)}")
        read, write = os.pipe()
        self._server_log = threading.Thread(target=copy_masked, args=(read, 2), daemon=True)
        self._server_log.start()
        try:
            self.server = self.start([*AS_MYSQL, *preload, *command], env={**os.environ, **environment}, stderr=write)
        finally:
            os.close(write)

    def stop_server(self, stop_signal: signal.Signals = signal.SIGTERM, timeout_s: float = float("inf")) -> int:
        """Stop the server, kill it if that takes too long, and return its exit code."""
        server, self.server = self.server, None
        assert server is not None and self._server_log is not None
        server.send_signal(stop_signal)
        if not self._wait_for_exit(server, timeout_s):
            server.kill()
        code = server.wait()
        self._server_log.join(_LOG_END_TIMEOUT_S)
        return code if code >= 0 else 128 - code

    def run(self, command: Sequence[str | Path], output: Path, **options: Any) -> int:
        """Run a command with its output in a file, and return its exit code."""
        with output.open("wb") as file:
            return self.wait(self.start(command, stdout=file, stderr=file, **options))

    def wait(self, process: subprocess.Popen[bytes]) -> int:
        """Wait for a process, and return its exit code."""
        while process.poll() is None:
            self.sleep(1)
        return process.returncode

    def sleep(self, seconds: float) -> None:
        """Sleep until ``seconds`` have passed, a signal arrives or a process exits.

        Raises:
            StopRequested: The container was asked to stop.
            ServerExited: The server has exited.
        """
        self._pause(0 if self._stopping else seconds)
        if self._stopping:
            raise StopRequested
        if self.server is not None and self.server.poll() is not None:
            raise ServerExited
        for name, (process, started, command, environment) in self._services.items():
            if process.poll() is not None and time.monotonic() - started >= _MIN_RESPAWN_INTERVAL_S:
                log(f"the {name} exited; restarting it")
                self.keep_running(name, command, environment)

    def shut_down(self) -> int | None:
        """Deregister from Consul, hand over the writer role, then stop the server and return its exit code, if any."""
        services, self._services = self._services, {}
        for process, *_ in services.values():
            process.terminate()
        if self.server is None:
            return None
        if self.server.poll() is None:
            for name, (process, *_) in services.items():
                self._wait_for_exit(process, _STOP_TIMEOUTS_S[name])
        return self.stop_server()

    def _wait_for_exit(self, process: subprocess.Popen[bytes], timeout_s: float) -> bool:
        deadline = time.monotonic() + timeout_s
        while process.poll() is None and time.monotonic() < deadline:
            self._pause(0.1)
        return process.poll() is not None

    def _pause(self, seconds: float) -> None:
        if select.select([self._wake], [], [], seconds)[0]:
            os.read(self._wake, 4096)
        # Reap orphaned processes. Leave this process's own children to Popen, which keeps their exit codes.
        with contextlib.suppress(ChildProcessError):
            while ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                child = self._children.pop(ended.si_pid, None)
                if child is not None and child.returncode is None:
                    child.poll()
                else:
                    os.waitpid(ended.si_pid, 0)
