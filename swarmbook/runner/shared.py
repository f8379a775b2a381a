"""The resources that the runs of a notebook batch share."""

import contextlib
import os
import platform
from collections.abc import Iterator
from dataclasses import dataclass

lazy from papermill.iorw import local_file_io_cwd

from swarmbook.runner.forks import ForkServer, fork_server
from swarmbook.runner.stop import StopSignals
lazy from swarmbook.runner.papermill_engine import register


@dataclass(frozen=True)
class SharedRunner:
    """One signal handler and one fork server for runs in several threads, so that no run repeats the imports.

    Args:
        forks: None where kernels cannot be forked.
    """

    stop: StopSignals
    forks: ForkServer | None


@contextlib.contextmanager
def shared_runner() -> Iterator[SharedRunner]:
    """Provide the shared resources. Call this in the main thread, which alone receives signals."""
    register()
    # papermill saves and restores a global directory around each notebook, and threads can restore it out of order.
    with local_file_io_cwd(), StopSignals() as stop, contextlib.closing(fork_server(os.environ)) as forks:
        yield SharedRunner(stop, forks if platform.system() == "Linux" else None)
