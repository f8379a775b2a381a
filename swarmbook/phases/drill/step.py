"""Show the drill's target, run the drill, and display the results."""

import json
import random
from dataclasses import asdict

from swarmbook.base.text import format_count
from swarmbook.book.book import Book
from swarmbook.book.display import LivePicture, show_picture
from swarmbook.book.step import look
from swarmbook.components.galera.option_files import custom_settings
from swarmbook.components.workload.run import draw_workload
from swarmbook.model.checks import Check, CheckTable, Table
from swarmbook.phases.drill.faults import FAULTS, KEEPS_QUORUM
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.phases.drill.run import DrillResult, Result, run_drill
from swarmbook.render.widgets import is_interactive_kernel
from swarmbook.workload.tally import Counters

#: The time span of the live chart, in seconds.
_CHART_WINDOW_S = 60.0


@look()
def parts(book: Book) -> Table:
    """Show the fault, its targets, and the expected effects.

    Raises:
        UsageError: The cluster is not a lab.
        OutOfOrder: The cluster is not healthy, or has no endpoint.
    """
    name = book.params.drill_fault
    seed = book.params.drill_seed
    fault = FAULTS[name]
    lab = DrillLab(book, random.Random(f"{name} {seed}"))
    return Table(
        ["", "this drill"],
        [
            ["fault", fault.description],
            ["current writer", lab.writer],
            ["other member that may be affected", lab.other],
            ["swarm leader", lab.leader],
            ["workload duration", f"{fault.seconds:.0f} s"],
            ["expected symptoms", fault.symptoms],
            ["automatic recovery", fault.automatic_recovery],
            ["manual action", fault.manual_action],
        ],
    )


@look(sentence="The drill has finished.", hosts=lambda book: len(book.params.members()))
def drill(book: Book) -> CheckTable:
    """Inject the fault under load, chart its effects, and check every acknowledged commit on every member.

    Raises:
        UsageError: The cluster is not a lab.
        OutOfOrder: The cluster is not healthy, or has no endpoint.
        LockHeld: Another workload is running.
    """
    interactive = is_interactive_kernel()
    live = LivePicture()

    def on_progress(counters: Counters) -> None:
        if interactive:
            live.show(draw_workload(counters, _CHART_WINDOW_S), "live workload chart")

    outcome = run_drill(book, book.params.drill_fault, book.params.drill_seed, on_progress)
    svg = drill_chart(outcome)
    live.show(svg, "effect on the application") if interactive else show_picture(
        svg, "effect on the application: the table below"
    )
    data = json.dumps(asdict(outcome.result), indent=2)
    book.keep_files({"drill.svg": svg + "\n", "drill.json": data + "\n"})
    allows_stale_reads = "wsrep_sync_wait" in custom_settings(book.params)
    checks = result_checks(outcome.result, len(book.params.members()), allows_stale_reads=allows_stale_reads)
    return CheckTable([*checks, *outcome.checks.checks])


def drill_chart(outcome: DrillResult) -> str:
    """Chart the workload during a drill."""
    return draw_workload(outcome.workload.counters, title=FAULTS[outcome.result.fault].description)


def result_checks(result: Result, members: int = 3, *, allows_stale_reads: bool = False) -> list[Check]:
    """Convert a drill's results to checks.

    A check fails if the fault was not injected, writes paused for too long, a read was stale, or the cluster did not
    fully recover.
    The pause has no limit if one of two ``members`` is lost, because the other has no quorum until it returns.
    """
    fault = FAULTS[result.fault]
    has_quorum = members > 2 or result.fault in KEEPS_QUORUM
    target_s, limit_s = (fault.target_s, fault.limit_s) if has_quorum else (None, None)
    in_time = limit_s is None or result.gap_s <= limit_s
    if target_s and in_time:
        gap = f"{target_s:g} s or less"
    elif limit_s:
        gap = f"at most {limit_s:g} s"
    else:
        gap = "-"
    return [
        Check("lab", "fault injected", wanted="yes", seen=result.not_done or "yes", ok=not result.not_done),
        Check(
            "cluster",
            "time until an unaffected member detected the fault",
            wanted="-",
            seen=_seconds(result.detect_s, "not detected"),
            ok=True,
        ),
        Check("application", "longest time without a commit", wanted=gap, seen=_seconds(result.gap_s), ok=in_time),
        Check("application", "slowest transfer", wanted="-", seen=_seconds(result.slowest_s), ok=True),
        Check(
            "application",
            "reads that missed an acknowledged commit",
            wanted="-" if allows_stale_reads else "none",
            seen=f"{result.stale} of {format_count(result.reads, 'read')}",
            ok=allows_stale_reads or not result.stale,
        ),
        Check(
            "cluster",
            "two members accepted commits at the same time",
            wanted="never",
            seen=f"for {result.double_s:.3f} s" if result.double_s else "never",
            ok=not result.double_s,
        ),
        Check(
            "cluster",
            "all members recovered automatically",
            wanted="yes",
            seen=_seconds(result.whole_s, "no: " + "; ".join(result.wrong)),
            ok=result.whole_s is not None,
        ),
        Check(
            "cluster",
            "swarm, services and Consul recovered",
            wanted="yes",
            seen=result.unhealed or "yes",
            ok=not result.unhealed,
        ),
    ]


def _seconds(value: float | None, otherwise: str = "-") -> str:
    return otherwise if value is None else f"{value:.1f} s"
