"""Run the workload's writers and readers, each in a thread with its own connection."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from swarmbook.workload import accounts
from swarmbook.workload.journal import JournalWriter, journal_path
from swarmbook.workload.reader import SESSION_SETUP, Reader
from swarmbook.workload.session import Client, Connector
from swarmbook.workload.tally import Counters, Tally
from swarmbook.workload.writer import Writer

#: Seconds between two transfers on each connection. The workload measures service under a steady load, not capacity,
#: and a higher rate would saturate two cores.
_TRANSFER_INTERVAL_S = 0.02
#: Seconds between two reads on each connection.
_READ_INTERVAL_S = 0.05


class Application:
    """A context manager that runs the writer and reader threads.

    Args:
        writing: Connectors to the writer.
        reading: Connectors to the readers.
        folder: An empty directory for the journals.
        connections: The number of writer threads. There are half as many reader threads, and at least two.
    """

    def __init__(
        self, writing: Sequence[Connector], reading: Sequence[Connector], folder: Path, connections: int
    ) -> None:
        self._writing = writing
        self._reading = reading
        self._folder = folder
        self._connections = connections
        self._stop_event = threading.Event()
        self._tally = Tally()
        self._threads: list[threading.Thread] = []
        self._stopped_at: float | None = None
        self._ready = threading.Barrier(1)
        self._errors: list[BaseException] = []

    def prepare(self) -> None:
        """Create the tables."""
        client = Client(self._writing, 0, threading.Event(), lambda member: None)
        try:
            accounts.prepare(client.session())
        finally:
            client.close()

    def __enter__(self) -> Application:
        """Start all threads together, once each has connected. If a thread cannot connect, raise its error."""
        self._tally = Tally()
        workers: list[Writer | Reader] = []
        for number in range(1, self._connections + 1):
            client = Client(self._writing, number, self._stop_event, self._tally.record_connection)
            journal = JournalWriter(journal_path(self._folder, number), number)
            workers.append(
                Writer(number=number, client=client, journal=journal, tally=self._tally, every_s=_TRANSFER_INTERVAL_S)
            )
        for number in range(max(2, self._connections // 2)):
            client = Client(
                connectors=self._reading,
                first=number,
                stop_event=self._stop_event,
                on_connect=lambda member: None,
                settings=SESSION_SETUP,
            )
            workers.append(Reader(client, self._tally, _READ_INTERVAL_S))
        self._ready = threading.Barrier(len(workers) + 1, self._tally.restart_clock)
        self._threads = [threading.Thread(target=self._run_worker, args=(worker,), daemon=True) for worker in workers]
        for thread in self._threads:
            thread.start()
        try:
            self._ready.wait()
        except threading.BrokenBarrierError:
            self._stop()
            raise self._errors[0] from None
        except BaseException:
            self._ready.abort()
            self._stop()
            raise
        return self

    def __exit__(self, *exc: object) -> None:
        """Stop the threads, letting running transfers finish."""
        self._stopped_at = self._tally.now()
        self._stop()
        if self._errors and exc[1] is None:
            raise self._errors[0]

    def _stop(self) -> None:
        self._stop_event.set()
        for thread in self._threads:
            thread.join()

    def _run_worker(self, worker: Writer | Reader) -> None:
        with contextlib.closing(worker):
            try:
                worker.connect()
                self._ready.wait()
                worker.run()
            except threading.BrokenBarrierError:  # the thread that aborted the barrier records the error
                pass
            except BaseException as error:  # re-raised in the main thread
                self._errors.append(error)
                self._stop_event.set()
                self._ready.abort()

    def snapshot(self) -> Counters:
        """Return the application's counters so far.

        Once the application has stopped, the duration ends at the stop request. The counts still include operations
        that finished after that request.
        """
        counters = self._tally.snapshot()
        return counters if self._stopped_at is None else replace(counters, seconds=self._stopped_at)

    def run_for(
        self,
        seconds: float,
        on_progress: Callable[[Counters], None],
        every_s: float = 1.0,
        enough: Callable[[], bool] = lambda: False,
    ) -> None:
        """Let the workload run for up to ``seconds``, or until ``enough`` returns true.

        ``on_progress`` receives the counters every ``every_s`` seconds, or less often if it is slow.
        """
        deadline = time.monotonic() + seconds
        while not self._stop_event.is_set() and (remaining := deadline - time.monotonic()) > 0 and not enough():
            self._stop_event.wait(min(remaining, every_s))
            on_progress(self.snapshot())
