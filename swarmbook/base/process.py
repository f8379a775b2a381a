"""Control this process: its signal handlers, its limit on open files, and its optional imports."""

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

#: The minimum and the preferred limit on open files. A run on seven nodes uses less than half of the minimum.
_MIN_OPEN_FILES = 256
_PREFERRED_OPEN_FILES = 4096


@contextlib.contextmanager
def handle_signals(handler: Callable[[int, FrameType | None], Any] = signal.default_int_handler) -> Iterator[None]:
    """Install a handler for SIGINT, SIGTERM and SIGHUP within the context. Outside the main thread, do nothing.

    The default handler raises KeyboardInterrupt, as Ctrl-C does.
    """
    before = {}
    if threading.current_thread() is threading.main_thread():
        for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # Leave SIGHUP alone if it is ignored, as under nohup. Handle SIGINT even if it is ignored: a shell ignores
            # SIGINT for every job started with "&", and an explicit SIGINT should still stop that job.
            if signum != signal.SIGHUP or signal.getsignal(signum) is not signal.SIG_IGN:
                before[signum] = signal.signal(signum, handler)
    try:
        yield
    finally:
        for signum, old in before.items():
            signal.signal(signum, old if old is not None else signal.SIG_DFL)


def raise_open_file_limit() -> None:
    """Raise the soft limit on open files for this process and its children.

    Raises:
        WorldError: The hard limit is too low for a run.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    limit = _PREFERRED_OPEN_FILES if hard == resource.RLIM_INFINITY else min(_PREFERRED_OPEN_FILES, hard)
    if soft != resource.RLIM_INFINITY and soft < limit:
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
    if limit < _MIN_OPEN_FILES:
        raise WorldError(
            "the open file limit is too low for a run",
            where="ulimit -Hn",
            wanted=f"at least {_MIN_OPEN_FILES}",
            seen=str(hard),
            next="open a new shell, or raise the limit in /etc/security/limits.conf or with LimitNOFILE= in the systemd unit",
            code=Code.TOO_MANY_FILES,
        )


@contextlib.contextmanager
def blocked_imports(*names: str) -> Iterator[None]:
    """Block the import of modules within the context. Modules that are already imported are not affected.

    Example:
        >>> with blocked_imports("turtle"):
        ...     import turtle  # doctest: +ELLIPSIS
        Traceback (most recent call last):
        ModuleNotFoundError: ...
    """
    missing = [name for name in names if name not in sys.modules]
    for name in missing:
        sys.modules[name] = None  # type: ignore[assignment]  # None makes the import fail
    try:
        yield
    finally:
        for name in missing:
            sys.modules.pop(name, None)
