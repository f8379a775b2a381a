"""Control this process: its signal handlers, its limit on open files, and its optional imports."""

from __future__ import annotations

import contextlib
import resource
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError

#: What a run on seven nodes needs is below half of it.
_LEAST, _GOOD = 256, 4096


@contextlib.contextmanager
def handled(handler: Callable[[int, FrameType | None], Any] = signal.default_int_handler) -> Iterator[None]:
    """Have SIGINT, SIGTERM and SIGHUP handled as long as the context runs; outside the main thread, change nothing.

    Args:
        handler: What each of them calls; by default, it raises KeyboardInterrupt, as Ctrl-C does.
    """
    before = {}
    if threading.current_thread() is threading.main_thread():
        for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # nohup means: outlive the terminal. An ignored SIGINT only means "started with &",
            # and a person who sends one nevertheless wants the process to stop.
            if signum != signal.SIGHUP or signal.getsignal(signum) is not signal.SIG_IGN:
                before[signum] = signal.signal(signum, handler)
    try:
        yield
    finally:
        for signum, old in before.items():
            signal.signal(signum, old if old is not None else signal.SIG_DFL)


def allow_open_files() -> None:
    """Let this process, and what it starts, open as many files as a run needs, if the system allows so many.

    Raises:
        WorldError: It does not.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    good = _GOOD if hard == resource.RLIM_INFINITY else min(_GOOD, hard)
    if soft != resource.RLIM_INFINITY and soft < good:
        resource.setrlimit(resource.RLIMIT_NOFILE, (good, hard))
    if good < _LEAST:
        raise WorldError(
            "the open file limit is too low for a run",
            where="ulimit -Hn",
            wanted=f"at least {_LEAST}",
            seen=str(hard),
            next="open a new shell, or raise the limit in /etc/security/limits.conf or with LimitNOFILE= in the systemd unit",
            code=Code.TOO_MANY_FILES,
        )


@contextlib.contextmanager
def absent(*names: str) -> Iterator[None]:
    """Let modules be missing for the imports within; afterwards they can be imported again.

    Example:
        >>> with absent("turtle"):
        ...     import turtle
        Traceback (most recent call last):
        ModuleNotFoundError: import of turtle halted; None in sys.modules

    Args:
        names: Of modules; one that was imported before stays.
    """
    missing = [name for name in names if name not in sys.modules]
    for name in missing:
        sys.modules[name] = None  # type: ignore[assignment]  # to Python: there is none
    try:
        yield
    finally:
        for name in missing:
            sys.modules.pop(name, None)
