"""The command `use`."""

import contextlib
import json
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

import click
lazy from tqdm import tqdm

from swarmbook.api.preflight import register_secrets
from swarmbook.cli.common import example, json_option, open_book, require_machines, say, terminal_width, with_parameters
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
lazy from swarmbook.base.sanitize import sanitize_text
lazy from swarmbook.components.workload.folder import workload_lock
lazy from swarmbook.components.workload.run import drop_tables, figures_table, run_workload, verify_journals
lazy from swarmbook.diagnosis.node_selection import select_nodes
lazy from swarmbook.render.load import format_latency
lazy from swarmbook.workload.figures import percentile, writer_changes
lazy from swarmbook.workload.tally import Counters

#: The period over which the progress line averages its figures, in seconds.
_WINDOW_S = 3.0
#: The interval between progress lines when the output is not a terminal, in seconds.
_PRINT_INTERVAL_S = 10.0


@click.command(epilog=example("swarmbook use params/lab.yaml --seconds 120"))
@with_parameters
@click.option(
    "--seconds",
    type=click.IntRange(1, 3600),
    metavar="N",
    help="Duration of the workload. Press Ctrl-C to stop early.  [default: the use_seconds parameter]",
)
@click.option("--keep", is_flag=True, help="Keep the workload's tables in the database.")
@json_option
def use(params: Params, seconds: int | None, keep: bool, as_json: bool) -> None:
    """Run a test workload and check that no commits were lost.

    The workload simulates money transfers between accounts, as in notebook 09. It connects through the endpoint. You
    can cause failures, such as killing a member, while the workload runs. Afterwards, the command prints performance
    figures and checks each member: every acknowledged commit must exist exactly once, and the total balance must be
    unchanged.

    If a check fails, the command keeps the tables and exits with code 1. The workload's log of its commits is stored in
    use/CLUSTER in the project directory.
    """
    require_machines(params, "use")
    register_secrets(params)
    params = select_nodes(params, [PhaseId.WORKLOAD])
    with open_book(params) as book, workload_lock(book.cluster.name):
        with _progress() as report_progress:
            ran = run_workload(book, seconds or params.use_seconds, report_progress, stoppable=True)
        checks = verify_journals(book, ran.folder)
        if not (checks.failed or keep or params.use_keep):
            drop_tables(book)
    journals = os.path.relpath(ran.folder)
    if as_json:
        result = {"holds": not checks.failed, **ran.figures.to_json(), "checks": checks.to_json(), "journals": journals}
        say(json.dumps(result, indent=2))
    else:
        width = terminal_width()
        say(f"{figures_table(ran.figures).to_text(width)}\n\n{checks.to_text(width)}\n\nJournals: {journals}")
    if checks.failed and as_json:
        sys.exit(1)
    checks.raise_for_failures("swarmbook status PARAMS; swarmbook logs PARAMS")


@contextlib.contextmanager
def _progress() -> Iterator[Callable[[Counters], None]]:
    """Yield a progress callback. On a terminal it updates one line; otherwise it prints a line periodically."""
    if sys.stderr.isatty():
        with tqdm(total=0, bar_format="{desc}", file=sys.stderr, leave=True) as bar:
            yield lambda counters: bar.set_description_str(progress_line(counters))
        return
    latest = [-_PRINT_INTERVAL_S]

    def report_progress(counters: Counters) -> None:
        if counters.seconds - latest[0] >= _PRINT_INTERVAL_S:
            latest[0] = counters.seconds
            say(progress_line(counters), err=True)

    yield report_progress


def progress_line(counters: Counters) -> str:
    """Describe the workload's progress in one line."""
    since = max(0.0, counters.seconds - _WINDOW_S)
    recent = [commit.latency_s for commit in counters.commits if commit.elapsed_s >= since]
    idle_s = counters.seconds - (counters.commits[-1].elapsed_s if counters.commits else 0.0)
    rate = len(recent) / (counters.seconds - since) if counters.seconds else 0.0
    writer: Any = writer_changes(counters.writer_sessions)[-1][1] if counters.writer_sessions else "none"
    parts = [
        f"{counters.seconds:.0f} s",
        f"{len(counters.commits)} commits",
        f"{rate:.0f} per second",
        f"p95 latency {format_latency(percentile(recent, 95))}" if recent else "",
        f"writer {writer}",
        f"no commit for {idle_s:.1f} s" if idle_s > 0.5 else "",
    ]
    return sanitize_text(" · ".join(part for part in parts if part))
