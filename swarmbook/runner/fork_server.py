"""The process that imports the notebooks' modules once, and forks the kernels.

It reads requests from standard input, one JSON line each, and reports PIDs and exit codes on standard output. It exits
when its input ends, which means that the runner is gone. Its kernels then exit too (:mod:`swarmbook.base.orphans`).

This process must have no threads and no open sockets, because a forked kernel would inherit them in a broken state.
"""

import contextlib
import gc
import importlib
import json
import os
import select
import sys
import time
from typing import Any

from swarmbook.base.process import blocked_imports

#: Seconds between checks for exited kernels. An exit normally closes the kernel's pipe to this server, but polling is
#: still needed because a child process of the kernel can keep that pipe open.
_POLL_S = 1.0
#: The poll interval for a kernel that has closed its pipe and is about to exit.
_FAST_POLL_S = 0.01


def serve(preload: bool = True) -> None:
    """Fork a kernel for each request. This function returns only in a forked child, after its kernel has finished."""
    # Garbage collection would only slow the imports down. Each kernel enables it again.
    gc.disable()
    if preload:
        # The notebooks are not known yet. What they all need takes about as long as the runner's own startup.
        _preload_modules()
    # A headless notebook needs no debugger, and importing it takes a tenth of a second.
    with blocked_imports("debugpy"):
        from ipykernel.kernelapp import launch_new_instance

        with contextlib.suppress(ImportError):  # otherwise each kernel would retry this import
            importlib.import_module("ipykernel.debugger")

    request = _serve_until_forked()
    # Exclude existing objects from garbage collection, so that their memory pages stay shared with the forked kernels.
    gc.freeze()
    gc.enable()
    sys.argv = ["ipykernel", *request["argv"]]
    launch_new_instance()


def _preload_modules(*numbers: str) -> None:
    """Import the modules that the given notebooks need, and those that every runbook needs."""
    # Ignore import errors here, because the notebook's own import reports them.
    with contextlib.suppress(Exception):
        importlib.import_module("swarmbook.notebook").warm(*numbers)


def _send_message(**message: int) -> None:
    os.write(1, json.dumps(message).encode() + b"\n")


def _exit_code(pid: int) -> int | None:
    """Return a kernel's exit code as ``subprocess`` would, or None while it runs.

    The kernel stays a zombie until the runner releases it, so that its PID is not reused while the runner may signal it.
    """
    if sys.platform != "linux":
        raise NotImplementedError("kernels are forked only on Linux")
    exit_info = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    if exit_info is None:
        return None
    return exit_info.si_status if exit_info.si_code == os.CLD_EXITED else -exit_info.si_status


def _serve_until_forked() -> dict[str, Any]:
    """Serve requests. In each forked child, return the request that created it."""
    # Maps each kernel's PID to the read end of its pipe, or to -1 once the kernel has closed the pipe.
    kernels: dict[int, int] = {}
    zombies: set[int] = set()
    released: set[int] = set()
    partial_line = b""
    while True:
        open_pipes = [pipe for pipe in kernels.values() if pipe >= 0]
        ready, _, _ = select.select(
            [0, *open_pipes], [], [], _POLL_S if len(open_pipes) == len(kernels) else _FAST_POLL_S
        )
        for pid, pipe in list(kernels.items()):
            if pipe in ready:
                os.close(pipe)
                kernels[pid] = -1
            if (code := _exit_code(pid)) is not None:
                if kernels.pop(pid) >= 0:
                    os.close(pipe)
                _send_message(pid=pid, code=code)
                zombies.add(pid)
        for pid in zombies & released:
            os.waitpid(pid, 0)
            zombies.remove(pid)
            released.remove(pid)
        if 0 not in ready:
            continue
        read = os.read(0, 1 << 16)
        if not read:
            os._exit(0)
        *lines, partial_line = (partial_line + read).split(b"\n")
        for line in lines:
            request = json.loads(line)
            if "release" in request:
                # The PID may be unknown, if an earlier server forked the kernel.
                released |= {request["release"]} & {*kernels, *zombies}
                continue
            if "preload" in request:
                _preload_modules(*request["preload"])
                continue
            read_end, write_end = os.pipe()
            pid = os.fork()
            if pid == 0:
                for other in (read_end, *(pipe for pipe in kernels.values() if pipe >= 0)):
                    os.close(other)
                _set_up_child(request)
                return dict(request)
            os.close(write_end)
            kernels[pid] = read_end
            _send_message(order=request["number"], pid=pid)


def _set_up_child(request: dict[str, Any]) -> None:
    """Give a forked process its own session, standard streams, working directory and environment."""
    os.setsid()
    devnull = os.open(os.devnull, os.O_RDONLY)
    log = os.open(request["log"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    for stream, target in ((devnull, 0), (log, 1), (log, 2)):
        os.dup2(stream, target)
    os.close(devnull)
    os.close(log)
    os.environ.clear()
    os.environ.update({**request["env"], "JPY_PARENT_PID": str(os.getppid())})
    time.tzset()
    os.chdir(request["cwd"])
