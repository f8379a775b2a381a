"""A local socket server that runs for the duration of a ``with`` block."""

import contextlib
import socketserver
import sys
import threading
from collections.abc import Iterator
from typing import Any


class QuietServer(socketserver.ThreadingMixIn):
    """A threaded server that does not print connection errors, because the client reports them with more context."""

    daemon_threads = True

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print nothing."""


@contextlib.contextmanager
def serve_in_thread(server: socketserver.BaseServer) -> Iterator[None]:
    """Run an already bound server in a thread, and close it on exit."""
    with server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05}, daemon=True).start()
        try:
            yield
        finally:
            # At interpreter exit, daemon threads stop before open contexts are finalized, so shutdown() would block
            # forever.
            if not sys.is_finalizing():
                server.shutdown()
