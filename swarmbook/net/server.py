"""A local socket server that runs for the duration of a ``with`` block."""

from __future__ import annotations

import contextlib
import socketserver
import sys
import threading
from collections.abc import Iterator
from typing import Any


class QuietServer(socketserver.ThreadingMixIn):
    """One thread for each connection, and no word on one that fails: its client sees it closed, and says it better."""

    daemon_threads = True

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print nothing."""


@contextlib.contextmanager
def serving(server: socketserver.BaseServer) -> Iterator[None]:
    """Answer in a thread until the context ends, and close the server's socket then.

    Args:
        server: What has bound its address already.
    """
    with server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True).start()
        try:
            yield
        finally:
            # Python ends such threads before it drops what a script left open, and one would wait for them for good.
            if not sys.is_finalizing():
                server.shutdown()
