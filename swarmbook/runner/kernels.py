"""Start, warm up and stop the kernels of the papermill engine."""

import asyncio
import contextlib
import logging
import os
import platform
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Coroutine, Mapping, Sequence
from pathlib import Path
from queue import Empty
from typing import Any

from jupyter_client.kernelspec import KernelSpec
from jupyter_client.manager import AsyncKernelManager

from swarmbook.base import probe_cache
from swarmbook.base.errors import WorldError
from swarmbook.base.locks import locked_file
from swarmbook.runner.fork_provisioner import ForkProvisioner
from swarmbook.runner.forks import ForkServer, fork_server, has_prestarted_server

log = logging.getLogger("swarmbook.runner")
# Without a handler, Python prints the warnings of nbclient and jupyter_client to the terminal.
log.addHandler(logging.NullHandler())

# The code that preloads modules in a new kernel. It defines no names, so that a notebook behaves the same whether or
# not this code has run.
WARM_UP_SCRIPT = "try:\n    __import__('swarmbook.notebook')\nexcept Exception:\n    pass"

# The maximum length of the socket folder's path. A socket path is limited to 108 bytes on Linux and 104 on macOS, which
# must leave room for a file name such as "/k-5".
_MAX_FOLDER_LENGTH = 96
_FOLDER_PREFIX = "swbk-"
# The code that makes a kernel exit with its runner. It runs after the kernel's imports and, like the warm-up script,
# defines no names.
_EXIT_WITH_RUNNER = "__import__('swarmbook.base.orphans', fromlist=['*']).exit_with_runner()"
#: The kernel name in the book's notebooks. It always means this interpreter, regardless of any installed kernelspec.
DEFAULT_KERNEL = "python3"
#: The name that selects the installed kernelspec ``python3`` instead.
INSTALLED_PYTHON3 = "installed python3"
# Seconds that a kernel gets for its ``atexit`` functions and threads before it is killed.
_EXIT_TIMEOUT_S = 12.0
# The code that ends a kernel. It only joins the threads, runs the ``atexit`` functions and calls _exit, as a
# multiprocessing child does. Fully shutting down the interpreter and ipykernel's sockets would add 0.3 s per notebook.
_EXIT_SCRIPT = """
def _swarmbook_leave():
    import atexit, os, threading
    from ipykernel.kernelapp import IPKernelApp
    try:
        atexit.unregister(IPKernelApp.instance().close)
        threading._shutdown()
        atexit._run_exitfuncs()
    finally:
        os._exit(0)
_swarmbook_shell = __import__('IPython').get_ipython()
try:
    _swarmbook_shell.kernel.io_loop.call_later(0.005, _swarmbook_leave)
except Exception:
    _swarmbook_shell.ask_exit()
"""


# The code that starts a kernel. It imports swarmbook before IPython adds the working directory to the module path,
# because that directory may contain a checkout of another swarmbook version.
_LAUNCH_SCRIPT = (
    "import sys; sys.path = [p for p in sys.path if p]; import swarmbook; "
    "from ipykernel.kernelapp import launch_new_instance as start; start()"
)


def _default_kernel_spec() -> KernelSpec:
    argv = [sys.executable, "-c", _LAUNCH_SCRIPT, "-f", "{connection_file}"]
    # Name the provisioner explicitly, to override any provisioner that the environment selects.
    metadata = {"kernel_provisioner": {"provisioner_name": "local-provisioner"}}
    return KernelSpec(argv=argv, display_name="Python 3", language="python", metadata=metadata)


class Kernel:
    """One new kernel process and its client. It is bound to the event loop that started it."""

    def __init__(self, name: str, folder: Path, forks: ForkServer | None = None) -> None:
        self.folder = folder
        self.log_path = folder / "kernel.log"
        self.started = time.monotonic()
        self.km = AsyncKernelManager(
            kernel_name=DEFAULT_KERNEL if name == INSTALLED_PYTHON3 else name,
            transport="ipc",  # Unix sockets need no TCP ports, and other users cannot connect to them
            ip=str(folder / "k"),
            connection_file=str(folder / "k.json"),
            log=log,
        )
        if name == DEFAULT_KERNEL:
            self.km._kernel_spec = _default_kernel_spec()
            if forks is not None:
                self.km.provisioner = ForkProvisioner(kernel_id="", kernel_spec=self.km.kernel_spec, parent=self.km)
                self.km.provisioner.server = forks
                self.km.provisioner.log_path = self.log_path
        self.kc: Any = None
        self.language_info: dict[str, Any] = {}
        self._pgid: int | None = None

    @property
    def interpreter(self) -> str:
        """The path of the kernel's interpreter."""
        spec = self.km.kernel_spec
        return str(spec.argv[0]) if spec is not None else self.km.kernel_name

    @property
    def _is_python(self) -> bool:
        return self.km.kernel_spec is not None and self.km.kernel_spec.language == "python"

    async def spawn(self, env: Mapping[str, str], cwd: str | None) -> None:
        """Start the process, which then boots in the background."""
        with self.log_path.open("wb") as sink:  # keep the kernel's own output off the terminal
            await self.km.start_kernel(
                extra_arguments=[
                    "--HistoryManager.hist_file=:memory:",
                    f"--IPKernelApp.exec_lines={_EXIT_WITH_RUNNER}",
                ]
                if self._is_python
                else [],
                env={**os.environ, "PYDEVD_DISABLE_FILE_VALIDATION": "1", **env},
                cwd=cwd,
                stdin=subprocess.DEVNULL,
                stdout=sink,
                stderr=sink,
            )
        self._pgid = getattr(self.km.provisioner, "pgid", None)
        self.kc = self.km.client()
        self.kc.start_channels(stdin=False, hb=False)

    async def ready(self, timeout: float) -> None:
        """Wait until the kernel answers on both channels.

        jupyter_client's ``wait_for_ready`` spends 0.2 s draining iopub. Receiving the idle message for this request
        proves the same without the delay.
        """
        deadline = time.monotonic() + timeout
        while True:
            request_id = self.kc.kernel_info()
            with contextlib.suppress(Empty):
                reply = await self._wait_for_message(self.kc.shell_channel, request_id, 1.0)
                self.language_info = reply["content"].get("language_info", {})
                await self._wait_for_message(self.kc.iopub_channel, request_id, 0.3, state="idle")
                return
            if not await self.km.is_alive() or time.monotonic() > deadline:
                raise WorldError(
                    "the notebook's kernel did not start",
                    where=f"{self.km.kernel_name}: {self.interpreter}",
                    wanted=f"an answer within {timeout:g} s",
                    seen=self.log_tail() or "no answer",
                    next=f"{shlex.quote(self.interpreter)} -m ipykernel_launcher --version",
                )

    async def _wait_for_message(self, channel: Any, request_id: str, timeout: float, state: str = "") -> dict[str, Any]:
        deadline = time.monotonic() + timeout
        while True:
            message: dict[str, Any] = await channel.get_msg(timeout=max(0.0, deadline - time.monotonic()))
            if message["parent_header"].get("msg_id") == request_id and (
                not state or message["content"].get("execution_state") == state
            ):
                return message

    def log_tail(self, lines: int = 6) -> str:
        """Return the last lines of the kernel's own output."""
        with contextlib.suppress(OSError):
            text = self.log_path.read_text("utf-8", "replace").strip()
            return "\n".join(text.splitlines()[-lines:])
        return ""

    async def describe_exit(self) -> str:
        """Describe how the process exited."""
        code = await self.km.provisioner.poll() if self.km.provisioner else None
        if code is None:
            return "the process has exited"
        if code < 0:
            with contextlib.suppress(ValueError):
                return f"killed by {signal.Signals(-code).name}"
        return f"exit code {code}"

    async def alive(self) -> bool:
        return bool(await self.km.is_alive())

    async def interrupt(self) -> None:
        with contextlib.suppress(Exception):  # the kernel may already have died
            await self.km.interrupt_kernel()

    async def _request_exit(self) -> None:
        """Ask the kernel to exit, so that its ``atexit`` functions run. Kill it if it does not.

        ``shutdown_request`` is not used. ipykernel handles it on its control thread, which deadlocks with the main
        thread's cleanup in one of twenty shutdowns (observed with 7.4; posit-dev/positron#7142).
        """
        self.kc.execute(_EXIT_SCRIPT, silent=True, store_history=False)
        deadline = time.monotonic() + _EXIT_TIMEOUT_S
        while await self.km.is_alive():
            if time.monotonic() > deadline:
                await self.km.shutdown_kernel(now=True)
                return
            await asyncio.sleep(0.01)

    async def shutdown(self, *, now: bool = False, group: bool = False) -> None:
        """Stop the process, and remove its files.

        Args:
            now: Kill the process instead of asking it to exit.
            group: Also kill its process group. Use this for a kernel that died or had to be stopped, because nothing
                waits for its children.
        """
        ended = False
        try:
            if self.km.has_kernel and await self.km.is_alive():
                if now or not self._is_python:
                    await self.km.shutdown_kernel(now=now)
                else:
                    await self._request_exit()
            ended = True
        except Exception as error:
            log.warning("shutting a kernel down: %s", error)
        finally:
            # Also kill the process group after a failed shutdown, because nothing else would stop the kernel.
            if self._pgid and (now or group or not ended):
                with contextlib.suppress(OSError):
                    os.killpg(self._pgid, signal.SIGKILL)
                if self.km.provisioner is not None and not ended:
                    with contextlib.suppress(Exception):
                        await self.km.provisioner.wait()  # reap the zombie
            if self.kc is not None:
                self.kc.stop_channels()
            with contextlib.suppress(Exception):
                await self.km.cleanup_resources()
            if self._pgid and isinstance(self.km.provisioner, ForkProvisioner):
                self.km.provisioner.server.release(self._pgid)
                self._pgid = None
            shutil.rmtree(self.folder, ignore_errors=True)


class KernelPool:
    """Provides new kernels, and boots the next kernel while the current notebook executes.

    All kernels share the pool's event loop. The loop is paused between notebooks, because papermill is synchronous, but
    a started kernel process continues to boot.

    Args:
        env: Additional environment variables for every kernel.
        notebooks: The number of notebooks to run. No more kernels than this are warmed.
        warm_up: Code to run silently in each kernel before its notebook, or None.
        forks: A fork server that the caller shares between pools, and closes.
        phases: The numbers of the built-in notebooks among them, in order.
    """

    def __init__(
        self,
        *,
        env: Mapping[str, str] | None = None,
        cwd: str | os.PathLike[str] | None = None,
        notebooks: int = 1,
        warm_up: str | None = WARM_UP_SCRIPT,
        forks: ForkServer | None = None,
        phases: Sequence[str] = (),
    ) -> None:
        self._phases = phases
        self._env = dict(env or {})
        self._cwd = os.fspath(cwd) if cwd is not None else None
        self._left = notebooks
        # Do not start a fork server for a single notebook, because the server's imports take as long as starting the
        # kernel directly. Avoid forking on macOS, where Python warns about it.
        self._forked = has_prestarted_server() or (notebooks > 1 and platform.system() == "Linux")
        self._warm_up = warm_up
        self._loop = asyncio.new_event_loop()
        self._folder: Path | None = None
        self._forks = forks
        self._owns_forks = forks is None
        self._folder_lock = contextlib.ExitStack()
        self._count = 0
        self._next: tuple[str, asyncio.Task[Kernel]] | None = None
        self._alive: set[Kernel] = set()

    def run[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine to completion on the pool's loop."""
        return self._loop.run_until_complete(coroutine)

    def warm(self, kernel_name: str = DEFAULT_KERNEL) -> None:
        """Start booting the next kernel. This may also be called before the first notebook."""
        if self._next is None and self._left > 0:
            task = self._loop.create_task(self._boot(kernel_name, 60.0, self._warm_up))
            self._next = (kernel_name, task)
            if not self._loop.is_running():
                # Run the event loop briefly to start the kernel's process, which then boots while the loop is paused.
                self.run(asyncio.sleep(0.02))

    async def take(self, kernel_name: str, start_timeout: float = 60.0) -> Kernel:
        """Return a ready, unused kernel: the kernel that :meth:`warm` started, or a new one."""
        prestarted = self._next
        self._next = None
        self._left -= 1
        if prestarted is not None:
            try:
                kernel = await prestarted[1]
                if prestarted[0] == kernel_name and await kernel.alive():
                    return kernel
                await self.release(kernel, now=True)
            except WorldError as error:
                log.warning("a pre-started kernel failed to start: %s", error)
        return await self._boot(kernel_name, start_timeout, None)

    async def release(self, kernel: Kernel, *, now: bool = False, group: bool = False) -> None:
        await kernel.shutdown(now=now, group=group)
        self._alive.discard(kernel)

    async def _boot(self, name: str, timeout: float, warm_up: str | None) -> Kernel:
        self._count += 1
        folder = self._socket_folder() / str(self._count)
        folder.mkdir(mode=0o700)
        if self._forks is None and self._forked:
            self._forks = fork_server({**os.environ, **self._env})
        # Importing the modules of all phases at once would delay the first notebook.
        if self._forks is not None and self._phases and self._count <= 2:
            self._forks.preload(self._phases[:1] if self._count == 1 else self._phases)
        kernel = Kernel(name, folder, self._forks)
        self._alive.add(kernel)
        shared = self._socket_folder() / "lately"
        shared.mkdir(mode=0o700, exist_ok=True)
        try:
            await kernel.spawn({**self._env, probe_cache.CACHE_FOLDER_VARIABLE: str(shared)}, self._cwd)
            await kernel.ready(timeout)
            if warm_up and name == DEFAULT_KERNEL:
                request_id = kernel.kc.execute(warm_up, silent=True, store_history=False)
                with contextlib.suppress(Empty):
                    await kernel._wait_for_message(kernel.kc.iopub_channel, request_id, timeout, state="idle")
                    await kernel._wait_for_message(kernel.kc.shell_channel, request_id, 1.0)
        except WorldError:
            await self.release(kernel, now=True)
            raise
        except Exception as error:
            await self.release(kernel, now=True)
            raise WorldError(
                "the notebook's kernel did not start", where=name, seen=f"{type(error).__name__}: {error}"
            ) from error
        return kernel

    def _socket_folder(self) -> Path:
        """Return a private folder with a path short enough for unix sockets, removed by :meth:`close`."""
        if self._folder is None:
            # A shared directory such as /tmp is safe here, because mkdtemp creates a private folder in it.
            for base in dict.fromkeys((tempfile.gettempdir(), "/tmp", "/var/tmp", "/dev/shm")):  # noqa: S108
                if len(os.fsencode(base)) + len(_FOLDER_PREFIX) + 8 + 5 > _MAX_FOLDER_LENGTH:
                    continue
                with contextlib.suppress(OSError, WorldError):
                    _remove_stale_folders(Path(base))
                    self._folder = Path(tempfile.mkdtemp(prefix=_FOLDER_PREFIX, dir=base))
                    self._folder_lock.enter_context(locked_file(self._folder / "lock"))
                    return self._folder
            raise WorldError(
                "no temporary folder for the kernels' sockets",
                wanted=f"a writable directory with free space and a path of at most {_MAX_FOLDER_LENGTH} bytes",
                seen=tempfile.gettempdir(),
                next="export TMPDIR=/tmp",
            )
        return self._folder

    def close(self) -> None:
        """Stop all remaining kernels, and remove the sockets."""

        async def end() -> None:
            if self._next is not None:
                self._next[1].cancel()
                await asyncio.gather(self._next[1], return_exceptions=True)
            await asyncio.gather(*(self.release(kernel, now=True) for kernel in list(self._alive)))
            rest = asyncio.all_tasks() - {asyncio.current_task()}
            for task in rest:
                task.cancel()
            await asyncio.gather(*rest, return_exceptions=True)

        if self._loop.is_closed():
            return
        try:
            self.run(end())
            self.run(self._loop.shutdown_asyncgens())
        finally:
            self._loop.close()
            if self._forks is not None and self._owns_forks:
                self._forks.close()
            if self._folder is not None:
                self._folder_lock.close()
                shutil.rmtree(self._folder, ignore_errors=True)

    def __enter__(self) -> KernelPool:
        return self

    def __exit__(self, *exc: object) -> None:
        self.close()


def _remove_stale_folders(base: Path) -> None:
    """Remove the socket folders of killed runners. A folder is stale if it is unlocked and more than a minute old."""
    for folder in base.glob(_FOLDER_PREFIX + "*"):
        with contextlib.suppress(OSError, WorldError):
            if folder.is_symlink() or time.time() - folder.stat().st_mtime < 60 or not (folder / "lock").exists():
                continue
            with locked_file(folder / "lock"):
                shutil.rmtree(folder, ignore_errors=True)
