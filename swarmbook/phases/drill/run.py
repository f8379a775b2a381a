"""Run one drill: start the workload, inject the fault, and check every member."""

import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from swarmbook.agent.evs_timeouts import LONG_TIMEOUTS
from swarmbook.base.errors import SwarmbookError, UsageError, WaitTimeout
from swarmbook.base.external_errors import to_swarmbook_error
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.health_gate import wait_until_healthy
from swarmbook.components.workload.connections import SshConnector, member_connectors
from swarmbook.components.workload.folder import workload_lock
from swarmbook.components.workload.run import WorkloadResult, drop_tables, run_workload, verify_journals
from swarmbook.model.change import Action, Change
from swarmbook.model.checks import CheckTable
from swarmbook.model.corrections import HAS_CORRECTIONS
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.timeline import (
    Sample,
    detection_time,
    longest_writer_overlap,
    recovery_time,
    unaffected_members,
)
from swarmbook.workload.session import Session
from swarmbook.workload.tally import Counters

#: The range of the random delay before the fault is injected, in seconds.
_DELAY_RANGE_S = (5.0, 8.0)
#: Seconds between samples of a member.
_SAMPLE_INTERVAL_S = 0.2
#: Seconds for all members to recover.
_RECOVERY_TIMEOUT_S = 240.0
#: Seconds for which the cluster must stay healthy before a fault counts as over. During this time, the swarm may still
#: restart containers after losing contact with them.
_STABLE_S = 15.0
#: Seconds to wait for members to restore their normal failure detection timeouts after a membership change.
_SETTLE_TIMEOUT_S = 60.0
_STATUS_QUERY = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_local_state_comment', 'wsrep_cluster_size', 'wsrep_cluster_status')"
)


@dataclass(frozen=True)
class Result:
    """The measured effects of one fault. All times are in seconds.

    Args:
        fault: The fault's name.
        seed: The seed of all random choices.
        writer: The writer's node at the start.
        detect_s: The time until an unaffected member reported a membership change; None if none did.
        gap_s: The longest time without a commit.
        slowest_s: The longest duration of one transfer, including its retry.
        whole_s: The time until all members served again and kept serving; None if they did not.
        acknowledged: The number of acknowledged commits.
        again: The number of those commits that needed a retry.
        undone: The number of transfers that are known to have failed.
        unknown: The number of transfers whose outcome is unknown.
        stale: The number of reads that missed an acknowledged commit.
        reads: The total number of reads.
        double_s: The longest time for which two members accepted commits at once.
        kept: Whether every member has each acknowledged commit exactly once, and the total balance is correct.
        wrong: Descriptions of the failed checks.
        not_done: The reason why the fault was not injected correctly; empty if it was.
        unhealed: The parts of the swarm, its services or Consul that did not recover; empty if all did.
    """

    fault: str
    seed: int
    writer: str
    detect_s: float | None
    gap_s: float
    slowest_s: float
    whole_s: float | None
    acknowledged: int
    again: int
    undone: int
    unknown: int
    stale: int
    reads: int
    double_s: float
    kept: bool
    wrong: tuple[str, ...] = ()
    not_done: str = ""
    unhealed: str = ""


class _Sampler:
    """Samples one member's state in its own thread, so that a frozen member does not delay the others."""

    def __init__(self, connector: SshConnector, over: threading.Event) -> None:
        self.samples: list[Sample] = []
        self._connector = connector
        self._stop = over
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        session: Session | None = None
        while not self._stop.wait(_SAMPLE_INTERVAL_S):
            try:
                session = session or self._connector.open()
                sample = _take_sample(session)
            except SwarmbookError:
                if session is not None:
                    session.close()
                session = None
                sample = Sample(time.monotonic())
            self.samples.append(sample)
        if session is not None:
            session.close()

    def end(self) -> None:
        """Wait for the sampling thread to stop, and close the connection."""
        self._thread.join()
        self._connector.close()


def _wait_for_normal_timeouts(book: Book) -> None:
    """Wait until no member still uses the longer failure detection timeouts that follow a membership change.

    A fault injected before then would be a double fault, which is a different scenario.
    """

    def check() -> tuple[bool, str]:
        rows = []
        for connector in member_connectors(book).values():
            with contextlib.closing(connector), contextlib.closing(connector.open()) as session:
                rows += session.query("SHOW GLOBAL VARIABLES LIKE 'wsrep_provider_evs_suspect_timeout'")
        # MariaDB 10.11 lacks this variable and returns no rows, so the check passes at once.
        return all(float(value) != LONG_TIMEOUTS.suspect_s for _, value in rows), str(rows)

    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the members have returned to their normal failure detection timeout",
            check,
            timeout_s=_SETTLE_TIMEOUT_S,
            first_s=1.0,
        )


def _wait_for_recovery(book: Book) -> str:
    """Wait for the rest of the cluster to recover, and describe anything that does not.

    The members recover much earlier. Consul was observed to readmit a server half a minute after its network was
    restored.
    """
    try:
        wait_until_healthy(book, f"cluster {book.cluster.name}")
    except SwarmbookError as error:  # Report the error as text, because the drill's measurements are still valid.
        return f"{error.what}: {error.seen}"
    return ""


def _take_sample(session: Session) -> Sample:
    status = {str(name): str(value) for name, value in session.query(_STATUS_QUERY)}
    session.commit()
    size = int(status["wsrep_cluster_size"]) if status["wsrep_cluster_status"] == "Primary" else 0
    return Sample(time.monotonic(), status["wsrep_local_state_comment"], size)


@contextlib.contextmanager
def _sampling(book: Book) -> Iterator[dict[str, _Sampler]]:
    over = threading.Event()
    found = {node: _Sampler(connector, over) for node, connector in member_connectors(book).items()}
    try:
        yield found
    finally:
        over.set()
        for item in found.values():
            item.end()


@dataclass(frozen=True)
class DrillResult:
    """The complete results of one drill.

    Args:
        result: The measurements.
        workload: The workload's results.
        checks: The acknowledged commits, checked on every member.
        samples: The states of each node's member during the drill.
    """

    result: Result
    workload: WorkloadResult
    checks: CheckTable
    samples: Mapping[str, Sequence[Sample]] = field(default_factory=dict)


def _require_corrections(lab: DrillLab, name: str) -> None:
    if lab.sql(lab.writer, f"SELECT {HAS_CORRECTIONS}").strip() != "1":
        raise UsageError(
            f"the drill {name} tests a correction, and would evict the writer of a stock server; nothing was changed",
            where="mariadb_corrections",
            next="choose another fault; or set mariadb_corrections: true, and then: swarmbook run PARAMS",
        )


def run_drill(book: Book, name: str, seed: int, on_progress: Callable[[Counters], None]) -> DrillResult:
    """Inject one fault into a lab while the workload runs.

    Args:
        book: The book of a healthy lab that has an endpoint.
        name: The fault's name.
        seed: The seed for the fault's start, target and duration.
        on_progress: Receives the workload's counters about once a second.

    Raises:
        UsageError: The cluster is not a lab, or the fault requires the corrections.
        OutOfOrder: The cluster is not healthy, or has no endpoint.
        LockHeld: Another workload is running.
    """
    fault = FAULTS[name]
    rng = random.Random(f"{name} {seed}")
    lab = DrillLab(book, rng)
    if fault.needs_corrections:
        _require_corrections(lab, name)
    delay_s = rng.uniform(*_DELAY_RANGE_S)
    hit: list[str] = []
    wrong: list[str] = []
    started: list[float] = []
    ended: list[float] = []
    failed: list[SwarmbookError] = []

    def inject_fault() -> None:
        started.append(time.monotonic())
        try:
            hit.extend(fault.inject(lab))
        except Exception as error:
            # Keep the error for the main thread. It would otherwise be lost when this thread ends.
            failed.append(to_swarmbook_error(error))
        ended.append(time.monotonic())

    injector = threading.Thread(target=inject_fault)

    def listen(observed: Counters) -> None:
        if observed.seconds >= delay_s and injector.ident is None:
            book.announce(Change("cluster", Action.FAULT, details=[f"fault injected: {fault.description}"]))
            injector.start()
        on_progress(observed)

    _wait_for_normal_timeouts(book)
    with workload_lock(book.cluster.name), _sampling(book) as samplers:

        def samples() -> dict[str, list[Sample]]:
            return {node: list(item.samples) for node, item in samplers.items()}

        def is_drill_over() -> bool:
            """Tell whether the fault has ended, and all members have been serving again for a while."""
            if not ended:
                return False
            latest = recovery_time(samples(), started[0])
            return latest is not None and time.monotonic() - max(started[0] + latest, ended[0]) > _STABLE_S

        ran = run_workload(book, fault.seconds, listen, stoppable=False, enough=is_drill_over)
        injector.join()

        # Keep the samples that end the wait. A later one may show a member that a scheduled backup has desynced.
        observed: dict[str, list[Sample]] = {}

        def has_recovered() -> tuple[bool, str]:
            observed.update(samples())
            return recovery_time(observed, started[0]) is not None, _describe_latest(observed)

        try:
            wait_for(
                "all members are serving again",
                has_recovered,
                timeout_s=_RECOVERY_TIMEOUT_S,
                where=", ".join(lab.nodes),
                next="swarmbook status PARAMS",
            )
        except WaitTimeout as error:
            wrong.append(f"{error.what}; {error.seen}")
        checks = verify_journals(book, ran.folder)
        if not checks.failed:
            drop_tables(book)
        unhealed = "not checked, because some members are not serving"
        if recovery_time(observed, started[0]) is not None:
            if not checks.failed:
                lab.remove_moved_data()
            unhealed = _wait_for_recovery(book)
    wrong += [f"{item.host}, {item.name}: expected {item.wanted}, actual {item.seen}" for item in checks.failed]
    not_done = [f"{error.what}: {error.seen}" for error in failed]
    not_done += [
        f"the fault had no effect on the member on {node}" for node in unaffected_members(observed, hit, started[0])
    ]
    figures = ran.figures
    result = Result(
        fault=name,
        seed=seed,
        writer=lab.writer,
        detect_s=detection_time(observed, hit, started[0]),
        gap_s=figures.gap_s,
        slowest_s=figures.slowest_s,
        whole_s=recovery_time(observed, started[0]),
        acknowledged=figures.acknowledged,
        again=figures.again,
        undone=figures.undone,
        unknown=figures.unknown,
        stale=figures.stale,
        reads=figures.reads,
        double_s=longest_writer_overlap(ran.counters.commits),
        kept=not checks.failed,
        wrong=tuple(wrong),
        not_done="; ".join(not_done),
        unhealed=unhealed,
    )
    return DrillResult(result, ran, checks, observed)


def _describe_latest(samples: Mapping[str, Sequence[Sample]]) -> str:
    return "; ".join(
        f"{node}: {node_samples[-1].state or 'no answer'}, component size {node_samples[-1].size}"
        for node, node_samples in samples.items()
        if node_samples
    )
