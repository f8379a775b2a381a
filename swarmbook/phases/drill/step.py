"""Show the drill's target, run the drill, and display the results."""

from __future__ import annotations

import json
import random
from dataclasses import asdict

from swarmbook.base.text import many
from swarmbook.book.book import Book
from swarmbook.book.display import LivePicture, show_picture
from swarmbook.book.step import look
from swarmbook.components.workload.run import picture
from swarmbook.model.checks import Check, CheckTable, Table
from swarmbook.phases.drill.faults import FAULTS
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.run import DrillResult, Result, hold
from swarmbook.render.widgets import somebody_watches
from swarmbook.workload.tally import Counters

#: What a live picture shows, seconds.
_LIVE_S = 60.0


@look()
def parts(book: Book) -> Table:
    """Say what would be done, to whom, and what is to be expected.

    Raises:
        UsageError: It is no lab.
        OutOfOrder: It is not whole, or has no endpoint.
    """
    name, seed = book.params.drill_fault, book.params.drill_seed
    fault, stage = FAULTS[name], DrillLab(book, random.Random(f"{name} {seed}"))
    return Table(
        ["", "this drill"],
        [
            ["fault", fault.what],
            ["current writer", stage.writer],
            ["other member that may be affected", stage.other],
            ["swarm leader", stage.leader],
            ["workload duration", f"{fault.seconds:.0f} s"],
            ["expected symptoms", fault.seen],
            ["automatic recovery", fault.book],
            ["manual action", fault.you],
        ],
    )


@look(sentence="The drill has finished.", hosts=lambda book: len(book.params.members()))
def drill(book: Book) -> CheckTable:
    """Do the fault while the application works, draw that, and hold what was acknowledged against every member.

    Raises:
        UsageError: It is no lab.
        OutOfOrder: It is not whole, or has no endpoint.
        LockHeld: Another application is at work.
    """
    watched, live = somebody_watches(), LivePicture()

    def heard(seen: Counters) -> None:
        if watched:
            live.show(picture(seen, _LIVE_S), "live workload chart")

    course = hold(book, book.params.drill_fault, book.params.drill_seed, heard)
    svg = course_picture(course)
    live.show(svg, "effect on the application") if watched else show_picture(
        svg, "effect on the application: the table below"
    )
    data = json.dumps(asdict(course.result), indent=2)
    book.keep_files({"drill.svg": svg + "\n", "drill.json": data + "\n"})
    return CheckTable([*result_checks(course.result), *course.checks.checks])


def course_picture(course: DrillResult) -> str:
    """Draw the application while the fault was done.

    Args:
        course: What was seen.
    """
    return picture(course.ran.seen, title=FAULTS[course.result.fault].what)


def result_checks(result: Result) -> list[Check]:
    """Convert a drill's results to checks.

    A check fails if the fault was not injected or the cluster did not fully recover.

    Args:
        result: Of a drill.
    """
    wanted = FAULTS[result.fault].wanted_s
    gap = f"{wanted:g} s are wanted" if wanted else "-"
    return [
        Check("lab", "the fault was done", "yes", result.not_done or "yes", not result.not_done),
        Check("cluster", "noticed by a member that was not hit", "-", _seconds(result.detect_s, "not at all"), True),
        Check("application", "longest time without a commit", gap, _seconds(result.gap_s), True),
        Check("application", "slowest transfer", "-", _seconds(result.slowest_s), True),
        Check(
            "application", "reads that missed an acknowledged commit", "-",
            f"{result.stale} of {many(result.reads, 'read')}", True,
        ),
        Check(
            "cluster", "two members took commits at once", "never",
            f"for {result.double_s:.3f} s" if result.double_s else "never", not result.double_s,
        ),
        Check(
            "cluster", "all members serve again, by themselves", "yes",
            _seconds(result.whole_s, "no: " + "; ".join(result.wrong)), result.whole_s is not None,
        ),
        Check(
            "cluster", "the swarm, its services and Consul are whole again", "yes", result.unhealed or "yes",
            not result.unhealed,
        ),
    ]  # fmt: skip


def _seconds(value: float | None, otherwise: str = "-") -> str:
    return otherwise if value is None else f"{value:.1f} s"
