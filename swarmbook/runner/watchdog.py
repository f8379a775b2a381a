"""Detect a kernel that is idle but has not reported its cell's result.

If an interrupt reaches a kernel between two cells, the kernel can lose the next cell's request or its reply, and then
wait idly (observed in stress tests with ipykernel 7.4). To detect this, the watchdog pings the kernel. A kernel handles
requests in order, so an answer to a ping means that the cell is not running.
"""

import contextlib
import time
from queue import Empty
from typing import Any

from jupyter_client.session import Session

from swarmbook.runner.kernels import Kernel

PING_INTERVAL_S = 10.0
#: Seconds to wait for a reply that may already have been sent.
GRACE_S = 15.0


POLL_S = 0.25


def poll_periodically(channel: Any) -> None:
    """Make a channel poll periodically while it waits for a message.

    This works around a lost wake-up. For an output widget, nbclient sends messages while it waits for the kernel's
    reply, using a second handle to the same ZeroMQ socket (a shadow socket). ZeroMQ signals an incoming message only
    once, and a send can consume that signal. The reply then arrives, but no thread wakes up. This was observed in one
    of seven runs of a cell with four output widgets.
    """
    get = channel.get_msg

    async def get_with_polling(timeout: float | None = None) -> Any:
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            left = POLL_S if deadline is None else min(POLL_S, max(0.0, deadline - time.monotonic()))
            try:
                return await get(timeout=left)
            except Empty:
                if deadline is not None and time.monotonic() >= deadline:
                    raise

    channel.get_msg = get_with_polling


class Watchdog:
    """Polls a kernel periodically over a separate connection while a cell runs."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._client: Any = None
        self._last_request = time.monotonic()
        self._idle_since: float | None = None

    async def cell_lost(self) -> bool:
        """Tell whether the kernel has been idle for longer than the grace period without finishing the cell."""
        now = time.monotonic()
        if self._idle_since is not None:
            return now - self._idle_since > GRACE_S
        if self._client is not None:
            with contextlib.suppress(Empty):
                await self._client.get_shell_msg(timeout=0)
                self._idle_since = now
        # Repeat the ping, because the kernel can lose a ping just as it can lose a cell's request.
        if now - self._last_request > PING_INTERVAL_S:
            self._last_request = now
            if self._client is None:
                self._client = self._kernel.km.client()
                main_session = self._kernel.km.session
                # Use a new session ID. A kernel identifies clients by that ID, so with the same ID it would send the
                # cell's reply to the watchdog.
                self._client.session = Session(key=main_session.key, signature_scheme=main_session.signature_scheme)
                self._client.start_channels(iopub=False, stdin=False, hb=False, control=False)
            self._client.is_complete("1")
        return False

    def close(self) -> None:
        if self._client is not None:
            self._client.stop_channels()
            self._client = None
