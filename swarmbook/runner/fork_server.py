"""The process that imports the notebooks' modules once, and forks the kernels.

It reads orders from its standard input, a line of JSON each, and says on its standard output whom it has forked and how
they ended. When the input ends, the runner is gone, and so is this process; its kernels notice that
(:mod:`swarmbook.base.orphans`).

No thread may run here, and no socket be open: a kernel would have half of it.
"""

from __future__ import annotations

import contextlib
import gc
import importlib
import json
import os
import select
import sys
import time
from typing import Any

from swarmbook.base.process import absent

#: Seconds after which it looks for kernels that ended while something that they had started still holds on to their
#: pipe.
_LOOK_S = 1.0
#: ... and for one that is about to end.
_SOON_S = 0.01


def serve() -> None:
    """Fork for each order. In a kernel this returns when the kernel has ended, and nowhere else."""
    gc.disable()  # what imports create stays; a kernel collects its own garbage again
    _warm("01")  # the runner's own start takes about as long; to import all phases would keep it waiting
    # No one steps through a notebook that runs by itself, and importing the debugger takes a tenth of a second.
    with absent("debugpy"):
        from ipykernel.kernelapp import launch_new_instance

        with contextlib.suppress(ImportError):  # each kernel would look for it again
            importlib.import_module("ipykernel.debugger")

    order = _next_kernel()
    gc.freeze()  # pages that no collection touches stay shared
    gc.enable()
    sys.argv = ["ipykernel", *order["argv"]]
    launch_new_instance()


def _warm(*numbers: str) -> None:
    """Import what some notebooks need; by default, what all of them do."""
    with contextlib.suppress(Exception):  # the notebook's own import says what is wrong
        importlib.import_module("swarmbook.notebook").warm(*numbers)


def _say(**what: int) -> None:
    os.write(1, json.dumps(what).encode() + b"\n")


def _ended(pid: int) -> int | None:
    """Return how a kernel has ended, as ``subprocess`` does; None while it runs.

    It stays a zombie until this process ends, too: no other process gets its pid, which the runner may still send a
    signal to.
    """
    found = os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    if found is None:
        return None
    return found.si_status if found.si_code == os.CLD_EXITED else -found.si_status


def _next_kernel() -> dict[str, Any]:
    """Wait for orders; return one in the process that was forked for it."""
    warm = False
    kernels: dict[int, int] = {}  # pid, and the end of a pipe that it holds; -1 where it has let go of that, and ends
    begun = b""
    while True:
        held = [pipe for pipe in kernels.values() if pipe >= 0]
        ready, _, _ = select.select([0, *held], [], [], _LOOK_S if len(held) == len(kernels) else _SOON_S)
        for pid, pipe in list(kernels.items()):
            if pipe in ready:
                os.close(pipe)
                kernels[pid] = -1
            if (code := _ended(pid)) is not None:
                if kernels.pop(pid) >= 0:
                    os.close(pipe)
                _say(pid=pid, code=code)
        if 0 not in ready:
            continue
        read = os.read(0, 1 << 16)
        if not read:
            os._exit(0)
        *lines, begun = (begun + read).split(b"\n")
        for line in lines:
            order = json.loads(line)
            ours, theirs = os.pipe()
            pid = os.fork()
            if pid == 0:
                for other in (ours, *(pipe for pipe in kernels.values() if pipe >= 0)):
                    os.close(other)
                _settle(order)
                return dict(order)
            os.close(theirs)
            kernels[pid] = ours
            _say(order=order["number"], pid=pid)
        if not warm:  # the first notebook is under way by now
            warm = True
            _warm()


def _settle(order: dict[str, Any]) -> None:
    """Make a forked process what a started one would be: a session, streams, folder and environment of its own."""
    os.setsid()
    nothing = os.open(os.devnull, os.O_RDONLY)
    log = os.open(order["log"], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    for stream, target in ((nothing, 0), (log, 1), (log, 2)):
        os.dup2(stream, target)
    os.close(nothing)
    os.close(log)
    os.environ.clear()
    os.environ.update({**order["env"], "JPY_PARENT_PID": str(os.getppid())})
    time.tzset()
    os.chdir(order["cwd"])
