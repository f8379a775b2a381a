"""Generate docs/what-happens-when.md: the measured effect of each fault, and what to do about it."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.phases.drill.faults import FAULTS, NOT_HERE, Fault
from swarmbook.phases.drill.run import Result

_HEAD = """<!-- Written by tools/drills from docs/drills.json: make drills. Do not edit. -->
# Failure behaviour

Each fault below was injected into a three-node lab while the [sample application](using-the-cluster.md#test-with-the-sample-application) wrote through the HAProxy endpoint.
The endpoint sends all writes to one member, the *writer*; the other members are *readers*.
Other failure sequences [can lose data](limits.md#data-safety).

To inject a fault into a lab that has the endpoint, pass its name from the table: `swarmbook drill params/lab.yaml --fault kill`.
`make drills` runs all faults and regenerates this page.

## Results

Measured with {machine}
{seeds}

- **Detected**: the time until an unaffected member saw the membership change.
- **Write pause**: the longest time without an acknowledged commit.
- **Slowest transaction**: includes any retry. The client waits up to 15 s for each response.
- **Recovered**: the time until all members served again.
- **Stale reads**: reads that missed an already acknowledged commit.
- **Lost**: acknowledged commits missing from any member afterwards. Every commit was checked.

{table}

## Faults in detail

Recovery is automatic, except as noted under **Action**.

{faults}## Faults not covered

{not_here}{not_yet}
"""


def rows(results: Sequence[Result]) -> list[list[str]]:
    """Put the results into rows: one a fault, under a head.

    Args:
        results: In any order.
    """
    found = [
        [
            "Fault",
            "Name",
            "Detected",
            "Write pause",
            "Slowest transaction",
            "Recovered",
            "Commits",
            "Retried",
            "Stale reads",
            "Lost",
        ]
    ]
    for name, fault in FAULTS.items():
        tries = [one for one in results if one.fault == name]
        if tries:
            found.append([
                fault.what, name, _seconds([one.detect_s for one in tries]), _seconds([one.gap_s for one in tries]), _seconds([one.slowest_s for one in tries]), _seconds([one.whole_s for one in tries]),
                str(sum(one.acknowledged for one in tries)), str(sum(one.again for one in tries)),
                f"{sum(one.stale for one in tries)} of {sum(one.reads for one in tries)}", "none" if all(one.kept for one in tries) else "SOME",
            ])  # fmt: skip
    return found


def _seconds(values: Sequence[float | None]) -> str:
    there = [value for value in values if value is not None]
    if not there:
        return "-"
    never = "" if len(there) == len(values) else f", {len(values) - len(there)} never"
    middle, worst = statistics.median(there), max(there)
    return (f"{middle:.1f} s" if len(values) == 1 else f"{middle:.1f} / {worst:.1f} s") + never


def page(results: Sequence[Result], machine: Mapping[str, Any], date: str) -> str:
    """Write the page.

    Args:
        results: Of all drills.
        machine: What it ran on.
        date: When.
    """
    table = rows(results)
    seeds = len({one.seed for one in results})
    late = [fault.what for name, fault in FAULTS.items() if name not in {one.fault for one in results}]
    beside = "; other processes were running during some measurements" if "beside" in machine else ""
    about = f"{machine['cores']} cores, {machine['memory_gib']:.0f} GiB, Linux {machine['kernel']}, {date}{beside}."
    return _HEAD.format(
        machine=about,
        seeds="Each fault was run once."
        if seeds == 1
        else f"Times are the median and the worst of {seeds} runs, with varying start, target and duration.",
        table="\n".join([_line(table[0]), _line(["---"] * len(table[0])), *map(_line, table[1:])]),
        faults="".join(
            _section(fault, [one for one in results if one.fault == name]) for name, fault in FAULTS.items()
        ),
        not_here="\n".join(f"- {what}. {why}" for what, why in NOT_HERE.items()),
        not_yet="".join(f"\n- {what}. Not yet measured." for what in late),
    )


def _line(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _section(fault: Fault, tries: Sequence[Result]) -> str:
    if not tries:
        return ""
    lines = [fault.seen, fault.book]
    if fault.you != "None.":
        lines.append(f"**Action:** {fault.you.removeprefix('None. ')}")
    if not all(one.kept for one in tries):
        lines.append(f"**Data lost:** {'; '.join(word for one in tries for word in one.wrong)}")
    if double := max(one.double_s for one in tries):
        lines.append(f"**Two members accepted writes at the same time for {double:.1f} s.**")
    return "\n".join([f"### {fault.what}", "", *lines, "", ""])
