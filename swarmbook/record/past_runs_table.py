"""Render the history for a terminal, a spreadsheet or a browser."""

import csv
import io
import os
import re
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote

from swarmbook.base.markup import tag
from swarmbook.base.text import format_count
from swarmbook.model.checks import Table
from swarmbook.record import page
from swarmbook.record.past_runs import LOGGED, Entry
from swarmbook.record.store import is_store_url


def past_runs_table(entries: Sequence[Entry], *, brief: bool = False) -> Table:
    """Tabulate the runs. ``brief`` shortens the changes and omits the details of the audit, for a terminal."""
    columns = [
        "time (UTC)",
        "name",
        "notebooks",
        "operator",
        "approver",
        "reason",
        "result",
        "changes",
        "record",
        "finding",
        "run",
    ]
    rows = []
    for entry in entries:
        result = entry.status
        if entry.warnings:
            result += f", {format_count(entry.warnings, 'warning')}"
        changes = entry.changed
        if brief and len(changes) > 80:
            total = f"({(entry.changes or 0) + entry.requests} in all)"
            changes = f"{changes[:77]}..." if entry.integrity == LOGGED else f"{changes[:60]}... {total}"
        row = [
            f"{entry.started:%Y-%m-%d %H:%M:%S}",
            entry.cluster,
            entry.notebooks,
            entry.signer or entry.operator,
            entry.approver,
            " ".join(entry.reason.split()),
            result,
            changes,
            entry.integrity,
            entry.finding,
            "" if entry.integrity == LOGGED else entry.folder.name,
        ]
        rows.append(row)
    return Table(columns[:-2], [row[:-2] for row in rows]) if brief else Table(columns, rows)


def past_runs_csv(entries: Sequence[Entry]) -> str:
    """Render the runs as CSV. Text that a spreadsheet would evaluate as a formula gets a leading apostrophe."""
    table = past_runs_table(entries)
    stream = io.StringIO()
    # In some locales, a spreadsheet also starts a new cell after a semicolon or a tab.
    formula = re.compile(r"""(^|[;\t\n])(?=[\s"]*[-=+@\uff1d\uff0b\uff0d\uff20])""")
    writer = csv.writer(stream, quoting=csv.QUOTE_ALL)
    writer.writerow(table.columns)
    for row in table.rows:
        writer.writerow([formula.sub(r"\1'", cell) for cell in row])
    return "\ufeff" + stream.getvalue()  # Excel requires the byte order mark to read UTF-8


def past_runs_html(entries: Sequence[Entry], period: str, folder: Path) -> str:
    """Render the runs as a self-contained page that will be saved in ``folder``."""
    rows = []
    for entry, (time, name, notebooks, *middle, changes, integrity, finding, _) in zip(
        entries, past_runs_table(entries).rows
    ):
        good = not entry.is_suspect
        listed = page.collapsible(_count_changes(entry), "", changes, printed=True) if len(changes) > 300 else changes
        badge = integrity if entry.integrity == LOGGED else page.result_badge(good, integrity)
        state = tag("div", badge, page.muted(finding) if finding else "")
        link = tag("a", time, href=_report_url(entry.report, folder)) if entry.report else time
        rows.append(("" if good else "bad", [link, f"{name}: {notebooks}".rstrip(": "), *middle, listed, state]))
    columns = ("time (UTC)", "notebooks", "operator", "approver", "reason", "result", "changes", "record")
    runs = sum(entry.integrity != LOGGED for entry in entries)
    bad = sum(entry.is_suspect for entry in entries)
    summary = f"{format_count(runs, 'run')}, {bad} not verified. Audited on {datetime.now(UTC):%Y-%m-%d %H:%M} UTC."
    title = f"History of runs {period}".strip()
    return page.html_page(title, tag("main", tag("h1", title), tag("p", summary), page.table(columns, rows)))


def _count_changes(entry: Entry) -> str:
    counts = [format_count(entry.changes, "change")] if entry.changes else []
    if entry.requests:
        counts.append(f"{format_count(entry.requests, 'request')} with unknown effects")
    return " + ".join(counts) or "Details"


def _report_url(report: str, folder: Path) -> str:
    return report if is_store_url(report) else quote(os.path.relpath(report, folder))
