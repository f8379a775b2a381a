"""The audited history of all runs in a project."""

from __future__ import annotations

import contextlib
import csv
import io
import re
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from datetime import date, datetime, timezone
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.base.markup import tag
from swarmbook.base.text import format_count, format_hosts
from swarmbook.model import states
from swarmbook.model.checks import Table
from swarmbook.model.plan import FILE as PLAN_FILE
from swarmbook.model.record import Record
from swarmbook.record import page
from swarmbook.record.approvals import APPROVAL_NAMESPACE
from swarmbook.record.audit import Report, audit
from swarmbook.record.audit_all import read_intact_chain
from swarmbook.record.chain import previous_link
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_UNTRUSTED
from swarmbook.record.policy import policy_for
from swarmbook.record.reader import read_record
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders, run_order
from swarmbook.record.signing import CLUSTER_PRINCIPAL_PREFIX, BadSignature, verify

VERIFIED = "verified"
MISSING = "MISSING"
ALTERED = "ALTERED"
UNFINISHED = "unfinished"
_INTEGRITY_BY_CODE = {
    "": VERIFIED,
    Code.RECORD_UNFINISHED.value: UNFINISHED,
    Code.RECORD_NOT_READ.value: "UNREADABLE",
    Code.RECORD_UNSIGNED.value: "UNSIGNED",
    Code.RECORD_FOREIGN_KEY.value: "UNTRUSTED KEY",
    Code.RUN_BEFORE_MISSING.value: "follows a missing run",
    Code.RUN_BEFORE_DIFFERS.value: "follows an altered run",
}


@dataclass(frozen=True)
class Entry:
    """One run in the history. Unless ``integrity`` is ``verified``, the other fields come from an unverified record.

    Args:
        operator: The login that started the run, as USER@HOST.
        changes: The number of changes that steps reported.
        signer: The name of the personal key that signed the record.
        approver: The names of the keys that approved the plan. A key without a name appears as its fingerprint.
        changed: A description of the changes.
    """

    started: datetime
    operator: str = ""
    notebooks: str = ""
    status: str = ""
    seconds: float = 0.0
    changes: int | None = None
    checks: int = 0
    failed: int = 0
    reason: str = ""
    folder: Path = Path()
    cluster: str = ""
    signer: str = ""
    approver: str = ""
    changed: str = "unknown"
    unknown_effects: bool = True
    warnings: int = 0
    integrity: str = MISSING
    finding: str = ""


def read_history(
    root: Path, cluster: str = "", since: str = "", until: str = "", signers: str | None = None
) -> list[Entry]:
    """Audit the runs between two days or months, inclusive, and return them in order.

    Raises:
        UsageError: A date is invalid, or the file of allowed signers is missing.
    """
    for text in filter(None, (since, until)):
        _check_date(text)
    if since and until and since[: len(until)] > until:
        raise UsageError(f"the period ends before it starts: {since} to {until}", next="swap the two dates")
    names: set[str] = set()
    for pattern in ("runs/[!.]*", "clusters/.records/*"):
        names.update(path.name for path in root.glob(pattern) if path.is_dir())
    selected = [cluster] if cluster else sorted(names)
    runs = []
    for name in selected:
        for folder, problem in _expected_runs(root, name):
            if since <= folder.name and folder.name[: len(until)] <= until:
                runs.append((folder, problem))
    with ThreadPoolExecutor(4) as pool:  # threads help, because an audit mostly waits for ssh-keygen
        entries = list(pool.map(lambda run: _audited_entry(run[0], run[1], root, signers), runs))
    return sorted(entries, key=lambda entry: (run_order(entry.folder.name), entry.started))


def _check_date(text: str) -> None:
    with contextlib.suppress(ValueError):
        if re.fullmatch(r"\d{4}-\d\d(-\d\d)?", text) and date.fromisoformat(f"{text}-01"[:10]):
            return
    raise UsageError(f"{text} is not a valid date", next="write a day as 2026-11-30, or a month as 2026-11")


def _expected_runs(root: Path, cluster: str) -> Iterator[tuple[Path, str]]:
    """Yield the folder of every run that should exist, with an error message if the run is out of order.

    These are the runs on disk, and the runs that the journal or another run refers to.
    """
    parent = root / "runs" / cluster
    present = [folder.name for folder in list_run_folders(parent)]
    expected = set(present)
    # ValueError means that the directory's name is not a valid cluster name, so it has no journal.
    with contextlib.suppress(ValueError):
        expected |= Journal(root, cluster).heads().keys()
    problems = {}
    for before, name in zip(["", *present], present):
        if (chain := read_intact_chain(parent / name)) is not None and "before" in chain.run:
            linked = str((previous_link(chain) or {}).get("run") or "")
            expected.add(linked)
            if linked != before and (not linked or linked in present):
                problems[name] = f"its previous run should be {linked or 'none'}, but is {before or 'none'}"
    return ((parent / name, problems.get(name, "")) for name in expected if RUN_FOLDER_NAME.fullmatch(name))


def _audited_entry(folder: Path, order_problem: str, root: Path, signers: str | None) -> Entry:
    started = datetime.fromtimestamp(0, timezone.utc)
    with contextlib.suppress(ValueError):
        started = datetime.strptime(folder.name[:20], "%Y-%m-%dT%H-%M-%S%z")
    entry = Entry(started, folder=folder, cluster=folder.parent.name)
    if not folder.is_dir():
        return replace(entry, finding="the run was recorded, but its directory no longer exists")
    report = audit(folder, root, signers)
    integrity = (
        "signer not checked" if report.exit_code == EXIT_UNTRUSTED else _INTEGRITY_BY_CODE.get(report.code, ALTERED)
    )
    if order_problem and integrity == VERIFIED:
        integrity = "OUT OF ORDER"
    entry = replace(
        entry, integrity=integrity, finding=report.finding or order_problem, signer=_personal_signer(report)
    )
    try:
        record = read_record(folder)
    except SwarmbookError:  # the audit's finding already explains the error
        return entry
    return replace(
        entry,
        started=datetime.fromtimestamp(record.began, timezone.utc) if integrity == VERIFIED else started,
        operator=record.operator,
        notebooks=" ".join(chapter.number for chapter in record.reached),
        status=record.status,
        seconds=record.seconds,
        changes=record.changes,
        checks=len(record.checks),
        failed=record.failed,
        reason=record.reason,
        approver=", ".join(_approvers(folder, started, policy_for(folder, root, signers=signers).signers)),
        changed=_describe_changes(record),
        unknown_effects=record.unknown_effects,
        warnings=sum(bool(step.warning) for step in record.steps),
    )


def _personal_signer(report: Report) -> str:
    match = re.match(r"by (.+?), SHA256:", report.signature)
    return match[1] if match and not match[1].startswith(CLUSTER_PRINCIPAL_PREFIX) else ""


def _approvers(folder: Path, when: datetime, signers: Sequence[Path]) -> Iterator[str]:
    """Identify the approvers from their signatures.

    The names in the ledger are not trusted, because the operator wrote them.
    """
    for path in sorted(folder.glob(f"{PLAN_FILE}.approval-*")):
        try:
            verdict = verify((folder / PLAN_FILE).read_bytes(), path, signers, when, namespace=APPROVAL_NAMESPACE)
        except (BadSignature, SwarmbookError, OSError):
            yield "unverified signature"
        else:
            yield verdict.principal or verdict.key


def _describe_changes(record: Record) -> str:
    hosts: dict[str, list[str]] = {}
    for step in record.steps:
        for change in step.planned:
            prefix = "" if step.status == states.COMPLETED else "attempted: "
            hosts.setdefault(prefix + change.sentence, []).append(change.host)
    parts = [f"{what} ({format_hosts(where)})" for what, where in hosts.items()]
    if not parts and record.changes:
        parts = [format_count(record.changes, "change")]
    if cells := sum(step.unknown_effects for step in record.steps):
        parts.insert(0, f"{format_count(cells, 'cell')} with unknown effects")
    return "; ".join(parts) or "none recorded"


def history_table(entries: Sequence[Entry], *, brief: bool = False) -> Table:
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
            changes = f"{changes[:60]}... ({entry.changes} in all)"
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
            entry.folder.name,
        ]
        rows.append(row)
    return Table(columns[:-2], [row[:-2] for row in rows]) if brief else Table(columns, rows)


def history_csv(entries: Sequence[Entry]) -> str:
    """Render the runs as CSV. Text that a spreadsheet would evaluate as a formula gets a leading apostrophe."""
    table = history_table(entries)
    stream = io.StringIO()
    # In some locales, a spreadsheet also starts a new cell after a semicolon or a tab.
    formula = re.compile(r"""(^|[;\t\n])(?=[\s"]*[-=+@\uff1d\uff0b\uff0d\uff20])""")
    writer = csv.writer(stream, quoting=csv.QUOTE_ALL)
    writer.writerow(table.columns)
    for row in table.rows:
        writer.writerow([formula.sub(r"\1'", cell) for cell in row])
    return "\ufeff" + stream.getvalue()  # Excel requires the byte order mark to read UTF-8


def history_html(entries: Sequence[Entry], period: str) -> str:
    """Render the runs as a self-contained page."""
    rows = []
    for entry, (time, name, notebooks, *middle, changes, integrity, finding, _) in zip(
        entries, history_table(entries).rows
    ):
        good = entry.integrity == VERIFIED
        listed = (
            page.collapsible(format_count(entry.changes or 0, "change"), "", changes, printed=True)
            if len(changes) > 300
            else changes
        )
        state = tag("div", page.result_badge(good, integrity), page.muted(finding) if finding else "")
        rows.append(("" if good else "bad", [time, f"{name}: {notebooks}".rstrip(": "), *middle, listed, state]))
    columns = ("time (UTC)", "notebooks", "operator", "approver", "reason", "result", "changes", "record")
    bad = sum(entry.integrity != VERIFIED for entry in entries)
    summary = f"{format_count(len(entries), 'run')}, {bad} not verified. Audited on {datetime.now(timezone.utc):%Y-%m-%d %H:%M} UTC."
    title = f"History of runs {period}".strip()
    return page.html_page(title, tag("main", tag("h1", title), tag("p", summary), page.table(columns, rows)))
