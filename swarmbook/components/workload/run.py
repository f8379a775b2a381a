"""Run the workload on a cluster, and check its commits on every member."""

import contextlib
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import format_count
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.galera.members import member_name
from swarmbook.components.workload.connections import consul_connectors, member_connectors, role_connectors
from swarmbook.components.workload.folder import create_workload_folder, load_figures, mark_tables_removed, save_figures
from swarmbook.model.checks import Check, CheckTable, Table, equal
from swarmbook.model.command import Excerpt, Via
from swarmbook.model.transcript import Request
from swarmbook.render.load import draw_load, format_latency
from swarmbook.workload import accounts
from swarmbook.workload.accounts import TOTAL_BALANCE
from swarmbook.workload.application import Application
from swarmbook.workload.figures import Figures, commit_gaps, compute_figures, split_into_intervals, writer_changes
from swarmbook.workload.journal import Journal, read_journals
from swarmbook.workload.oracle import Verdict, compare_with_journals
from swarmbook.workload.session import Client, Connector, Session
from swarmbook.workload.tally import Counters

_SUMMARY = "-- the sample application creates its tables, and commits transfers through the endpoint"
#: Seconds to wait for a member that went down during the run.
_RETRY_TIMEOUT_S = 90.0


@dataclass(frozen=True)
class WorkloadResult:
    """A completed workload run: its journal folder, its counters and its figures."""

    folder: Path
    counters: Counters
    figures: Figures


def with_retries[T](connector: Connector, ask: Callable[[Session], T]) -> T:
    """Run a query through a connector, and retry if the connection is lost or refused.

    Raises:
        WaitTimeout: No attempt succeeded. The error includes the last failure.
    """

    def attempt() -> tuple[bool, T | str]:
        try:
            session = connector.open()
            try:
                return True, ask(session)
            finally:
                session.close()
        except SwarmbookError as error:
            return False, error.seen or error.what

    result = wait_for(
        f"{connector.name} responds",
        attempt,
        timeout_s=_RETRY_TIMEOUT_S,
        where=connector.name,
        next="swarmbook status PARAMS",
        first_s=0.2,
    )
    return cast("T", result)


def run_workload(
    book: Book,
    seconds: float,
    on_progress: Callable[[Counters], None],
    *,
    stoppable: bool,
    enough: Callable[[], bool] = lambda: False,
) -> WorkloadResult:
    """Create the workload's tables, run it for up to ``seconds``, and save its figures.

    Args:
        on_progress: Receives the counters about once a second.
        stoppable: Whether Ctrl-C ends the run normally instead of aborting it.
        enough: Ends the run early when it returns true.

    Raises:
        OutOfOrder: The endpoint is not deployed.
    """
    current_writer(book)
    connectors = consul_connectors if book.params.use_route == "consul" else role_connectors
    writers = connectors(book, "writer", recorded=False)
    readers = connectors(book, "reader", recorded=False)
    folder = create_workload_folder(book.cluster.name)
    application = Application(writers, readers, folder, book.params.use_connections)
    summary = Request("here", _SUMMARY, Via.SQL, excerpts=[Excerpt(_SUMMARY)])
    try:
        with book.transcript.sending(summary):
            application.prepare()
            with application:
                try:
                    application.run_for(seconds, on_progress, enough=enough)
                except KeyboardInterrupt:
                    if not stoppable:
                        raise
            commits = compute_figures(application.snapshot()).acknowledged
            # A count of 0 would stand for a result that was reused.
            summary.count = max(commits, 1)
            if not commits:
                summary.text += "; none was acknowledged"
                summary.excerpts = [Excerpt(summary.text)]
    except BaseException:
        with contextlib.suppress(SwarmbookError):  # Ignore a failure, because the next run drops any leftover tables.
            drop_tables(book)
        raise
    counters = application.snapshot()
    measured = compute_figures(counters)
    save_figures(folder, measured.to_json())
    return WorkloadResult(folder, counters, measured)


def draw_workload(counters: Counters, last_s: float = 0.0, title: str = "Commits per second and latency") -> str:
    """Draw a run's throughput and latency. If ``last_s`` is not 0, draw only the last ``last_s`` seconds."""
    begin = max(0.0, counters.seconds - last_s) if last_s else 0.0
    width, intervals = split_into_intervals(counters.commits, begin, counters.seconds)
    points = [(each.begin, each.per_second, each.median_s, each.slowest_s) for each in intervals]
    changes = list(writer_changes(counters.writer_sessions))
    shown = [
        (max(at, begin), member)
        for number, (at, member) in enumerate(changes)
        if at >= begin or number == len(changes) - 1
    ]
    return draw_load(
        points, wide=width, gaps=commit_gaps(counters.commits, counters.seconds), writers=shown, title=title
    )


def figures_table(measured: Figures) -> Table:
    """Return the figures as a table."""
    return Table(
        ["figure", "value"],
        [
            ["time", f"{measured.seconds:.1f} s"],
            ["commits acknowledged", f"{measured.acknowledged}, {measured.per_second:.1f} per second"],
            ["acknowledged after a retry", measured.again],
            ["failed after a retry", measured.undone],
            ["outcome unknown", measured.unknown],
            ["median latency", format_latency(measured.median_s)],
            ["95th percentile latency", format_latency(measured.p95_s)],
            ["99th percentile latency", format_latency(measured.p99_s)],
            ["maximum latency", format_latency(measured.slowest_s)],
            ["longest time without a commit", f"{measured.gap_s:.2f} s, starting at {measured.gap_at:.1f} s"],
            ["writers", ", then ".join(f"{member} (from {at:.1f} s)" for at, member in measured.writers) or "none"],
            ["reads", measured.reads],
            ["stale reads", measured.stale],
        ],
    )


def verify_journals(book: Book, folder: Path) -> CheckTable:
    """Compare a completed run's journals with every member, or raise WorldError if a journal is corrupt."""
    all_journals = read_journals(folder)
    measured = load_figures(folder)
    acknowledged = sum(len(journal.acknowledged) for journal in all_journals)
    connectors = member_connectors(book, keeps_rows=False)
    verdicts = book.fleet.each(lambda host: _verify_member(connectors[host.name], all_journals), connectors)
    rows = [
        Check("application", "commits acknowledged", wanted="some", seen=str(acknowledged), ok=acknowledged > 0),
        equal(
            "application",
            "total balance in every read",
            f"{TOTAL_BALANCE}",
            _describe_totals(measured["reads"], measured["wrong"]),
        ),
    ]
    for node, verdict in verdicts.items():
        rows += _member_checks(member_name(book.params, node), acknowledged, verdict)
    return CheckTable(rows)


def _describe_totals(reads: int, wrong: int) -> str:
    return f"a different total in {wrong} of {format_count(reads, 'read')}" if wrong else f"{TOTAL_BALANCE}"


def _verify_member(connector: Connector, all_journals: Sequence[Journal]) -> Verdict | str:
    """Compare the journals with one member, retrying while it is down. Return the reason if it stays down."""
    try:
        return with_retries(connector, lambda session: compare_with_journals(all_journals, accounts.read_bank(session)))
    except SwarmbookError as error:
        return error.seen or error.what


def _member_checks(member: str, acknowledged: int, verdict: Verdict | str) -> list[Check]:
    expected = f"{acknowledged}, each once"
    if isinstance(verdict, str):
        return [equal(member, "acknowledged commits present", expected, f"no answer: {verdict}")]
    unknown = verdict.unknown_present + verdict.unknown_absent
    problems = [
        *_describe_transfers("missing", verdict.lost),
        *_describe_transfers("duplicated", verdict.duplicated),
        *_describe_transfers("present, but never sent with these values", verdict.unexpected),
    ]
    return [
        equal(
            member,
            "acknowledged commits present",
            expected,
            "; ".join(problems) or f"{verdict.acknowledged}, each once",
        ),
        Check(
            member,
            "commits of unknown outcome",
            wanted="present or absent",
            seen=f"{unknown}: {verdict.unknown_present} present, {verdict.unknown_absent} absent",
            ok=True,
        ),
        equal(member, "total balance", TOTAL_BALANCE, verdict.total),
        equal(
            member,
            "accounts whose balance matches the transfers",
            "all",
            "all but " + ", ".join(map(str, verdict.wrong_balances[:10])) if verdict.wrong_balances else "all",
        ),
    ]


def _describe_transfers(problem: str, keys: Sequence[tuple[int, int]]) -> list[str]:
    more = ", ..." if len(keys) > 5 else ""
    listed = ", ".join(f"{number} of writer {writer}" for writer, number in keys[:5])
    return [f"{len(keys)} {problem}: {listed}{more}"] if keys else []


def drop_tables(book: Book) -> None:
    """Drop the workload's tables through the writer endpoint."""
    client = Client(role_connectors(book, "writer"), 0, threading.Event(), lambda member: None)
    try:
        accounts.drop(client.session())
        mark_tables_removed(book.cluster.name)
    finally:
        client.close()
