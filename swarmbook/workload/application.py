"""Run the workload's writers and readers, each in a thread with its own connection."""

import contextlib
import itertools
import random
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.workload import accounts
from swarmbook.workload.accounts import ACCOUNT_COUNT, begin_transfer, read_transfer_and_total, transfer_exists
from swarmbook.workload.journal import JournalWriter, journal_path
from swarmbook.workload.session import Client, Connector, DatabaseError
from swarmbook.workload.tally import Commit, Counters, ReadResult, Tally

#: Seconds between two transfers on each connection. The workload measures service under a steady load, not capacity,
#: and a higher rate would saturate two cores.
_TRANSFER_INTERVAL_S = 0.02
#: Seconds between two reads on each connection.
_READ_INTERVAL_S = 0.05
#: COMMIT errors that guarantee a rollback: a conflict with another transaction, or a read-only member.
_ROLLED_BACK_ERRORS = frozenset((1213, 1290))
_DUPLICATE_KEY = 1062
#: The largest amount of a transfer.
_MAX_AMOUNT = 10


class Writer:
    """Makes a transfer at most once every ``every_s`` seconds until the workload stops. Writers are numbered from 1."""

    def __init__(self, number: int, client: Client, journal: JournalWriter, tally: Tally, every_s: float) -> None:
        self._writer = number
        self._client = client
        self._journal = journal
        self._tally = tally
        self._every_s = every_s
        self._random = random.Random(number)

    def connect(self) -> None:
        """Open a session."""
        self._client.session()

    def close(self) -> None:
        """Close the session and the journal."""
        self._client.close()
        self._journal.close()

    def run(self) -> None:
        """Make transfers until the workload stops."""
        number = 0
        while not self._client.stopping:
            number += 1
            started = self._tally.now()
            self.transfer(number)
            self._client.sleep(started + self._every_s - self._tally.now())

    def transfer(self, number: int) -> None:
        """Make one transfer and record its outcome. The transfer's primary key is (this writer's ID, ``number``)."""
        one, other = self._random.sample(range(ACCOUNT_COUNT), 2)
        amount = self._random.randint(1, _MAX_AMOUNT)
        started = self._tally.now()
        unknown = False
        why = ""
        for is_retry in (False, True):
            sent = False
            try:
                session = self._client.session()
                # The first attempt may have committed although its response was lost.
                if not (unknown and transfer_exists(session, self._writer, number)):
                    transfer = begin_transfer(session, self._writer, number, one=one, other=other, amount=amount)
                    self._journal.record_begin(number, transfer)
                    sent = True
                session.commit()
            except SwarmbookError as error:
                self._client.fail_over()
                error_number = error.number if isinstance(error, DatabaseError) else 0
                if unknown and error_number == _DUPLICATE_KEY:
                    self._record_acknowledged(number, started, is_retry)
                    return
                unknown = unknown or (sent and error_number not in _ROLLED_BACK_ERRORS)
                why = error.seen or error.what
                self._tally.record_failure()
                if self._client.stopping:
                    break
            else:
                self._record_acknowledged(number, started, is_retry)
                return
        if unknown:
            self._journal.record_unknown(number, why)
            self._tally.record_unknown()
        else:
            self._journal.record_rollback(number, why)
            self._tally.record_rollback()

    def _record_acknowledged(self, number: int, started: float, is_retry: bool) -> None:
        at = self._tally.now()
        self._journal.record_acknowledged(number, at, at - started)
        self._tally.record_commit(self._writer, number, Commit(at, at - started, is_retry, self._client.member))


class Reader:
    """Reads at most once every ``every_s`` seconds until the workload stops."""

    def __init__(self, client: Client, tally: Tally, every_s: float) -> None:
        self._client = client
        self._tally = tally
        self._every_s = every_s

    def connect(self) -> None:
        """Open a session."""
        self._client.session()

    def close(self) -> None:
        """Close the session."""
        self._client.close()

    def run(self) -> None:
        """Check each writer's latest transfer in turn, until the workload stops."""
        for turn in itertools.count():
            if self._client.stopping:
                return
            started = self._tally.now()
            latest = sorted(self._tally.latest_transfers().items())
            if latest:
                self.read(*latest[turn % len(latest)])
            self._client.sleep(started + self._every_s - self._tally.now())

    def read(self, writer: int, number: int) -> None:
        """Read one acknowledged transfer, and count the read as stale if the transfer is missing."""
        try:
            found, total = read_transfer_and_total(self._client.session(), writer, number)
        except SwarmbookError:
            self._client.fail_over()
            return
        self._tally.record_read(ReadResult(self._tally.now(), not found, total))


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
