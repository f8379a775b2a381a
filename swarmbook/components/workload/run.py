"""Run the workload on a cluster, and check its commits on every member."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar, cast

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.text import many
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import writer_now
from swarmbook.components.galera.members import member_name
from swarmbook.components.workload.connections import of_members, of_role
from swarmbook.components.workload.folder import figures_of, keep_figures, made, mark_removed
from swarmbook.model.checks import Check, CheckTable, Table, equal
from swarmbook.render.load import load, milliseconds
from swarmbook.workload import accounts
from swarmbook.workload.accounts import TOTAL
from swarmbook.workload.application import Application
from swarmbook.workload.figures import Figures, columns, figures, gaps, writers
from swarmbook.workload.journal import Journal, journals
from swarmbook.workload.oracle import Verdict, judge
from swarmbook.workload.session import Client, Connector, Session
from swarmbook.workload.tally import Counters

#: Seconds that a member which was lost meanwhile is waited for before it is asked.
_BACK_S = 90.0
T = TypeVar("T")


@dataclass(frozen=True)
class WorkloadResult:
    """An application that has come to its end.

    Args:
        folder: Where its journals lie.
        seen: What it did.
        figures: What was measured.
    """

    folder: Path
    seen: Counters
    figures: Figures


def with_retries(door: Connector, ask: Callable[[Session], T]) -> T:
    """Run a query through a connector, and retry if the connection is lost or refused.

    Raises:
        WaitTimeout: No try came to its end; carries what the last one met.
    """

    def attempt() -> tuple[bool, T | str]:
        try:
            session = door.open()
            try:
                return True, ask(session)
            finally:
                session.close()
        except SwarmbookError as error:
            return False, error.seen or error.what

    found = wait_for(
        f"{door.name} responds",
        attempt,
        timeout_s=_BACK_S,
        where=door.name,
        next="swarmbook status PARAMS",
        first_s=0.2,
    )
    return cast("T", found)


def run_it(
    book: Book,
    seconds: float,
    heard: Callable[[Counters], None],
    *,
    stoppable: bool,
    enough: Callable[[], bool] = lambda: False,
) -> WorkloadResult:
    """Run the application: make its tables, let it work, keep its figures.

    Args:
        book: The open book.
        seconds: For how long at most.
        heard: Hears how far it is, about once a second.
        stoppable: Whether an interrupt ends it well, before its time.
        enough: Whether it may end before its time.

    Raises:
        OutOfOrder: There is no endpoint.
        LockHeld: Another one is at work.
    """
    writer_now(book)
    folder = made(book.cluster.name)
    application = Application(of_role(book, "writer"), of_role(book, "reader"), folder, book.params.use_connections)
    try:
        application.prepare()
        with application:
            try:
                application.go_on(seconds, heard, enough=enough)
            except KeyboardInterrupt:
                if not stoppable:
                    raise
    except BaseException:
        with contextlib.suppress(SwarmbookError):  # what stays there, the next one removes
            clean(book)
        raise
    seen = application.seen()
    found = figures(seen)
    keep_figures(folder, found.to_json())
    return WorkloadResult(folder, seen, found)


def picture(seen: Counters, last_s: float = 0.0, title: str = "Commits per second and latency") -> str:
    """Draw what an application did.

    Args:
        seen: What it did.
        last_s: Only so many seconds of it, the last ones; 0: all.
        title: Of the picture.
    """
    begin = max(0.0, seen.seconds - last_s) if last_s else 0.0
    wide, found = columns(seen.commits, begin, seen.seconds)
    drawn = [(each.begin, each.per_second, each.median_s, each.slowest_s) for each in found]
    met = list(writers(seen.met))
    shown = [
        (max(at, begin), member) for number, (at, member) in enumerate(met) if at >= begin or number == len(met) - 1
    ]
    return load(drawn, wide, gaps(seen.commits, seen.seconds), shown, title)


def figures_table(found: Figures) -> Table:
    """Put the figures into a table."""
    return Table(
        ["figure", "value"],
        [
            ["time", f"{found.seconds:.1f} s"],
            ["commits acknowledged", f"{found.acknowledged}, {found.per_second:.1f} per second"],
            ["acknowledged after a retry", found.again],
            ["failed after a retry", found.undone],
            ["outcome unknown", found.unknown],
            ["median latency", milliseconds(found.median_s)],
            ["95th percentile latency", milliseconds(found.p95_s)],
            ["99th percentile latency", milliseconds(found.p99_s)],
            ["maximum latency", milliseconds(found.slowest_s)],
            ["longest time without a commit", f"{found.gap_s:.2f} s, starting at {found.gap_at:.1f} s"],
            ["writers", ", then ".join(f"{member} (from {at:.1f} s)" for at, member in found.writers) or "none"],
            ["reads", found.reads],
            ["stale reads", found.stale],
        ],
    )


def held(book: Book, folder: Path) -> CheckTable:
    """Hold the journals in a folder against every member.

    Args:
        book: The open book.
        folder: Of an application that has come to its end.

    Raises:
        WorldError: A journal does not hold together.
    """
    kept, measured = journals(folder), figures_of(folder)
    acknowledged = sum(len(journal.acknowledged) for journal in kept)
    doors = of_members(book)
    verdicts = book.fleet.each(lambda host: _of_member(doors[host.name], kept), doors)
    rows = [
        Check("application", "commits acknowledged", "some", str(acknowledged), acknowledged > 0),
        equal(
            "application", "accounts together, in each read", f"{TOTAL}", _totals(measured["reads"], measured["wrong"])
        ),
    ]
    for node, verdict in verdicts.items():
        rows += _rows(member_name(book.params, node), acknowledged, verdict)
    return CheckTable(rows)


def _totals(reads: int, wrong: int) -> str:
    return f"a different total in {wrong} of {many(reads, 'read')}" if wrong else f"{TOTAL}"


def _of_member(door: Connector, kept: Sequence[Journal]) -> Verdict | str:
    """Ask a member, as soon as it is back; and say why it does not answer."""
    try:
        return with_retries(door, lambda session: judge(kept, accounts.read_bank(session)))
    except SwarmbookError as error:
        return error.seen or error.what


def _rows(member: str, acknowledged: int, found: Verdict | str) -> list[Check]:
    all_there = f"{acknowledged}, each once"
    if isinstance(found, str):
        return [equal(member, "commits acknowledged, and there", all_there, f"no answer: {found}")]
    unknown = found.unknown_there + found.unknown_not
    seen = [
        *_keys("missing", found.lost),
        *_keys("duplicated", found.twice),
        *_keys("present, but never sent with these values", found.strange),
    ]
    return [
        equal(
            member, "commits acknowledged, and there", all_there, "; ".join(seen) or f"{found.acknowledged}, each once"
        ),
        Check(
            member, "commits of unknown outcome", "there or not",
            f"{unknown}: {found.unknown_there} present, {found.unknown_not} absent", True
        ),
        equal(member, "accounts together", TOTAL, found.total),
        equal(
            member, "accounts that hold what the transfers make of them", "all",
            "all but " + ", ".join(map(str, found.balances[:10])) if found.balances else "all",
        ),
    ]  # fmt: skip


def _keys(what: str, keys: Sequence[tuple[int, int]]) -> list[str]:
    more = ", ..." if len(keys) > 5 else ""
    named = ", ".join(f"{number} of writer {writer}" for writer, number in keys[:5])
    return [f"{len(keys)} {what}: {named}{more}"] if keys else []


def clean(book: Book) -> None:
    """Remove the application's tables.

    Raises:
        SwarmbookError: The endpoint does not let us in.
    """
    client = Client(of_role(book, "writer"), 0, threading.Event(), lambda member: None)
    try:
        accounts.drop(client.session())
        mark_removed(book.cluster.name)
    finally:
        client.close()
