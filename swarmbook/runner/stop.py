"""Handle SIGINT, SIGTERM and SIGHUP."""

import contextlib
import signal
from collections.abc import Callable, Iterator
from types import FrameType

from swarmbook.base.process import handle_signals


class StopSignals:
    """Turns SIGINT, SIGTERM and SIGHUP into a flag and callbacks within the ``with`` block.

    The handler raises no exception, so a signal cannot interrupt a save or a shutdown. Repeated signals change nothing.
    Outside the main thread, only :meth:`request` works.
    """

    def __init__(self) -> None:
        self.signum: int | None = None
        self._callbacks: list[Callable[[], object]] = []
        self._handled = contextlib.ExitStack()

    @property
    def requested(self) -> bool:
        return self.signum is not None

    @property
    def name(self) -> str:
        return signal.Signals(self.signum).name if self.signum is not None else ""

    def request(self, signum: int = signal.SIGINT) -> None:
        if self.signum is None:
            self.signum = signum
        for callback in list(self._callbacks):
            callback()

    @contextlib.contextmanager
    def on_stop(self, callback: Callable[[], object]) -> Iterator[None]:
        self._callbacks.append(callback)
        try:
            yield
        finally:
            self._callbacks.remove(callback)

    def _handle(self, signum: int, frame: FrameType | None) -> None:
        self.request(signum)

    def __enter__(self) -> StopSignals:
        self._handled.enter_context(handle_signals(self._handle))
        return self

    def __exit__(self, *exc: object) -> None:
        self._handled.close()
