"""Run one drill: start the workload, inject the fault, and check every member."""

from __future__ import annotations

import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.evs_timeouts import PATIENT
from swarmbook.base.errors import SwarmbookError, WaitTimeout
from swarmbook.base.translate import ours
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.health_gate import wait_until_whole
from swarmbook.components.workload.connections import ThroughSsh, of_members
from swarmbook.components.workload.folder import claimed
from swarmbook.components.workload.run import WorkloadResult, clean, held, run_it
from swarmbook.model.checks import CheckTable
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.timeline import Sample, detected, overlap, whole
from swarmbook.workload.session import Session
from swarmbook.workload.tally import Counters

#: Seconds after which the fault is done, at least and at most: the seed draws.
_BEGUN_S = (5.0, 8.0)
#: Seconds from one look at a member to the next, and how long the members may take to be whole again.
_LOOK_S, _WHOLE_S = 0.2, 240.0
#: Seconds for which all is well after a fault, before it counts as over: the swarm may still restart what it had lost
#: sight of.
_CALM_S = 15.0
#: Seconds in which members become quick again after an earlier change, at most.
_QUICK_S = 60.0
_ASKED = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_local_state_comment', 'wsrep_cluster_size', 'wsrep_cluster_status')"
)


@dataclass(frozen=True)
class Result:
    """What one fault did.

    Args:
        fault: Its name.
        seed: Of all that is drawn.
        writer: The node of the writer when it began.
        detect_s: Until a member that was not hit was in another component, seconds; None where none ever was.
        gap_s: Longest time without a commit, seconds.
        slowest_s: Longest time that one transfer took, a second try included, seconds.
        whole_s: Until all members served again, and went on so, seconds; None where they do not.
        acknowledged: Commits that were acknowledged.
        again: ... at a second try.
        undone: Transfers that are known not to have been done.
        unknown: Transfers of which no one knew what became of them.
        stale: Reads that missed an acknowledged commit.
        reads: All reads.
        double_s: Longest time in which two members took commits at once, seconds.
        kept: Whether every acknowledged commit is there once, on every member, and the total holds.
        wrong: What did not hold, in words.
        not_done: Why the fault could not be done, or not as it should; empty where it was.
        unhealed: What the swarm, its services or Consul still lack; empty where they are whole again.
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


class _Looking:
    """Looks at one member again and again, in a thread of its own: one that stands still keeps no other waiting."""

    def __init__(self, door: ThroughSsh, over: threading.Event) -> None:
        self.looks: list[Sample] = []
        self._door, self._over = door, over
        self._thread = threading.Thread(target=self._go_on, daemon=True)
        self._thread.start()

    def _go_on(self) -> None:
        session: Session | None = None
        while not self._over.wait(_LOOK_S):
            try:
                session = session or self._door.open()
                look = _look(session)
            except SwarmbookError:
                if session is not None:
                    session.close()
                session, look = None, Sample(time.monotonic())
            self.looks.append(look)
        if session is not None:
            session.close()

    def end(self) -> None:
        """Look no more."""
        self._thread.join()
        self._door.close()


def _settle(book: Book) -> None:
    """Wait until no member still uses an extended timeout because of an earlier change.

    A fault injected before then would be a double fault, which is a different scenario.
    """

    def asked() -> tuple[bool, str]:
        seen = []
        for door in of_members(book).values():
            with contextlib.closing(door), contextlib.closing(door.open()) as session:
                seen += session.ask("SHOW GLOBAL VARIABLES LIKE 'wsrep_provider_evs_suspect_timeout'")
        # MariaDB 10.11 has no such variable.
        return all(float(value) != PATIENT.suspect_s for _, value in seen), str(seen)

    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the members have returned to their normal failure detection timeout",
            asked,
            timeout_s=_QUICK_S,
            first_s=1.0,
        )


def _unhealed(book: Book) -> str:
    """Wait for the rest of the cluster, and say what does not come back.

    Members serve long before that: Consul has taken a server back only half a minute after its cable was plugged in
    again (seen).
    """
    try:
        wait_until_whole(book, f"cluster {book.cluster.name}")
    except SwarmbookError as error:  # the drill's figures count all the same
        return f"{error.what}: {error.seen}"
    return ""


def _look(session: Session) -> Sample:
    said = {str(name): str(value) for name, value in session.ask(_ASKED)}
    session.commit()
    size = int(said["wsrep_cluster_size"]) if said["wsrep_cluster_status"] == "Primary" else 0
    return Sample(time.monotonic(), said["wsrep_local_state_comment"], size)


@contextlib.contextmanager
def _looking(book: Book) -> Iterator[dict[str, _Looking]]:
    over = threading.Event()
    found = {node: _Looking(door, over) for node, door in of_members(book).items()}
    try:
        yield found
    finally:
        over.set()
        for one in found.values():
            one.end()


@dataclass(frozen=True)
class DrillResult:
    """What was seen of one fault, all of it.

    Args:
        result: In figures.
        ran: The application.
        checks: What was acknowledged, held against every member.
    """

    result: Result
    ran: WorkloadResult
    checks: CheckTable


def hold(book: Book, name: str, seed: int, heard: Callable[[Counters], None]) -> DrillResult:
    """Do one fault to a lab while the application works.

    Args:
        book: The open book of a lab that is whole, with its endpoint.
        name: Of the fault.
        seed: Of all that is drawn: when it begins, whom it hits, how long it lasts.
        heard: Hears how far the application is, about once a second.

    Raises:
        UsageError: It is no lab.
        OutOfOrder: It is not whole, or has no endpoint.
        LockHeld: Another application is at work.
    """
    fault, rng = FAULTS[name], random.Random(f"{name} {seed}")
    stage, begins = DrillLab(book, rng), rng.uniform(*_BEGUN_S)
    hit: list[str] = []
    wrong: list[str] = []
    moment: list[float] = []
    ended: list[float] = []
    failed: list[SwarmbookError] = []

    def act() -> None:
        moment.append(time.monotonic())
        try:
            hit.extend(fault.act(stage))
        except Exception as error:  # in a thread of its own no one would hear of it
            failed.append(ours(error))
        ended.append(time.monotonic())

    acting = threading.Thread(target=act)

    def listen(seen: Counters) -> None:
        if seen.seconds >= begins and acting.ident is None:
            acting.start()
        heard(seen)

    _settle(book)
    with claimed(book.cluster.name), _looking(book) as looking:

        def looks() -> dict[str, list[Sample]]:
            return {node: list(one.looks) for node, one in looking.items()}

        def over() -> bool:
            """Tell whether the fault has ended, and all members have served again for a while."""
            if not ended:
                return False
            latest = whole(looks(), moment[0])
            return latest is not None and time.monotonic() - max(moment[0] + latest, ended[0]) > _CALM_S

        ran = run_it(book, fault.seconds, listen, stoppable=False, enough=over)
        acting.join()

        try:
            wait_for(
                "all members are serving again",
                lambda: (whole(looks(), moment[0]) is not None, _last(looks())),
                timeout_s=_WHOLE_S,
                where=", ".join(stage.nodes),
                next="swarmbook status PARAMS",
            )
        except WaitTimeout as error:
            wrong.append(f"{error.what}; {error.seen}")
        checks = held(book, ran.folder)
        if not checks.failed:
            clean(book)
        seen = looks()
        unhealed = "not checked, because some members are not serving"
        if whole(seen, moment[0]) is not None:
            stage.forget_aside()
            unhealed = _unhealed(book)
    wrong += [f"{one.host}, {one.name}: expected {one.wanted}, actual {one.seen}" for one in checks.failed]
    figures = ran.figures
    result = Result(
        name, seed, stage.writer, detected(seen, hit, moment[0]), figures.gap_s, figures.slowest_s,
        whole(seen, moment[0]), figures.acknowledged,
        figures.again, figures.undone, figures.unknown, figures.stale, figures.reads, overlap(ran.seen.commits),
        not checks.failed, tuple(wrong), "; ".join(f"{error.what}: {error.seen}" for error in failed), unhealed,
    )  # fmt: skip
    return DrillResult(result, ran, checks)


def _last(looks: Mapping[str, Sequence[Sample]]) -> str:
    return "; ".join(
        f"{node}: {seen[-1].state or 'no answer'}, component size {seen[-1].size}"
        for node, seen in looks.items()
        if seen
    )
