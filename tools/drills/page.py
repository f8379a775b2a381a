"""Generate docs/failure-behaviour.md: the measured effect of each fault, and what to do about it."""

import statistics
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from swarmbook.phases.drill.faults import FAULTS, UNCOVERED_FAULTS
from swarmbook.phases.drill.run import Result

_PAGE_HEADER = """<!-- Written by tools/drills from docs/drills.json, measured on {date}: make drills. Do not edit. -->
# Failure behaviour

Each fault below was injected into a three-node lab with binary logs, while the [sample application](applications.md#test-with-the-sample-application) wrote through the endpoint.
Other failure sequences [can lose data](limits.md#data-safety).

To inject a fault into a lab, pass its name from the table: `swarmbook drill params/lab.yaml --fault kill`.
The drill's notebook lists the fault's expected symptoms and its recovery. `make drills` runs all faults and regenerates this page.

## Results

The lab's computer has {machine}.
{seeds}
{stale_reads}
- **Detected**: the time until an unaffected member saw the membership change.
- **Write pause**: the longest time without an acknowledged commit. More than 15 s fails the drill, unless the fault costs the cluster its quorum, takes two members, changes the schema or is a large transaction. On a link that keeps failing for longer than in `flap`, pauses can add up to more.
- **Slowest transaction**: the longest time that an acknowledged transaction took, including its retry. The client waits up to 15 s for each response, and abandons a transaction after one retry. An abandoned transaction is not counted, so a write pause can be longer than the slowest transaction.
- **Recovered**: the time until all members were Synced in one component again. After a loss of quorum, writes can resume later than that, because the members must still elect a writer, and the clients must reconnect.
- **Lost**: acknowledged commits missing from any member afterwards. Every commit was checked.

{table}

The `outvoted` drill first makes the writer's data diverge, and then commits a change that the readers cannot apply.
That commit is acknowledged, but the cluster discards it, and you must [recover it manually](divergence.md).

## After a fault

The cluster [ends a stall](stalls.md#what-the-cluster-does-by-itself) and [restarts its members](recovery.md#how-members-start) by itself, and clients must [reconnect and retry](applications.md#handle-failovers).
Clients that connected through a disconnected node hang until they time out.
The database and the endpoint do not depend on Consul.
Only these faults need an action:

| Fault | Action |
| --- | --- |
{actions}

{warnings}## Faults not covered

{not_here}{not_yet}
"""
#: With current reads, a stale read fails a drill.
_STALE_READS = "The members ran without [current reads](applications.md#reads-are-current).\n"


def result_rows(results: Sequence[Result]) -> list[list[str]]:
    """Return the results table: a header, and one row per fault."""
    table_rows = [
        [
            "Fault",
            "Name",
            "Detected",
            "Write pause",
            "Slowest transaction",
            "Recovered",
            "Commits",
            "Retried",
            "Lost",
        ]
    ]
    for name, fault in FAULTS.items():
        runs = [run for run in results if run.fault == name]
        if runs:
            table_rows.append(
                [
                    fault.description,
                    name,
                    _format_seconds([run.detect_s for run in runs]),
                    _format_seconds([run.gap_s for run in runs]),
                    _format_seconds([run.slowest_s for run in runs]),
                    _format_seconds([run.whole_s for run in runs]),
                    str(sum(run.acknowledged for run in runs)),
                    str(sum(run.again for run in runs)),
                    _describe_loss(name, runs),
                ]
            )
    return table_rows


def _describe_loss(name: str, runs: Sequence[Result]) -> str:
    if not all(run.kept for run in runs):
        return "SOME"
    if name == "outvoted":
        # Each run makes one commit outside the sample application, and requires Galera to discard it.
        return f"{len(runs)}, kept only in set-aside data"
    return "none"


def _format_seconds(values: Sequence[float | None]) -> str:
    measured = [value for value in values if value is not None]
    if not measured:
        return "-"
    never = "" if len(measured) == len(values) else f", {len(values) - len(measured)} never"
    median, worst = statistics.median(measured), max(measured)
    return (f"{median:.1f} s" if len(values) == 1 else f"{median:.1f} / {worst:.1f} s") + never


def render_page(results: Sequence[Result], machine: Mapping[str, Any], date: str) -> str:
    """Render the page from all drills' results, the machine's description and the date."""
    table = result_rows(results)
    seeds = len({run.seed for run in results})
    unmeasured = [fault.description for name, fault in FAULTS.items() if name not in {run.fault for run in results}]
    cores = "cores (not reserved for the lab)" if "beside" in machine else "cores"
    description = f"{machine['cores']} {cores}, {machine['memory_gib']:.0f} GiB and Linux {machine['kernel']}"
    return _PAGE_HEADER.format(
        date=date,
        machine=description,
        seeds="Each fault was run once."
        if seeds == 1
        else f"Times are the median and the worst of {seeds} runs, with varying start, target and duration.",
        stale_reads=_STALE_READS if any(run.stale for run in results) else "",
        table="\n".join([_table_row(table[0]), _table_row(["---"] * len(table[0])), *map(_table_row, table[1:])]),
        actions="\n".join(_table_row(row) for row in _action_rows()),
        warnings="".join(f"{warning}\n\n" for warning in _warnings(results)),
        not_here="\n".join(f"- {what}. {why}" for what, why in UNCOVERED_FAULTS.items()),
        not_yet="".join(f"\n- {what}. Not yet measured." for what in unmeasured),
    )


def _table_row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _action_rows() -> Iterator[list[str]]:
    """Yield each manual action once, with the names of the faults that need it."""
    names_by_action: dict[str, list[str]] = {}
    for name, fault in FAULTS.items():
        if fault.manual_action != "None.":
            names_by_action.setdefault(fault.manual_action.removeprefix("None. "), []).append(name)
    for action, names in names_by_action.items():
        yield [", ".join(f"`{name}`" for name in names), action]


def _warnings(results: Sequence[Result]) -> Iterator[str]:
    for run in results:
        if not run.kept:
            yield f"**Data lost in `{run.fault}`:** {'; '.join(run.wrong)}"
        if run.double_s:
            yield f"**In `{run.fault}`, two members accepted writes at the same time for {run.double_s:.1f} s.**"
