"""The audited history of all runs in a project."""

import contextlib
import re
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.base.text import format_count, format_hosts
from swarmbook.model import states
from swarmbook.model.plan import FILE as PLAN_FILE
from swarmbook.model.record import Record
from swarmbook.model.results import count_requests
from swarmbook.record.access_log import read_accesses
from swarmbook.record.approval_file import read_approval
from swarmbook.record.approvals import first_uses, recorded_approvals
from swarmbook.record.audit import Report, audit_and_read
from swarmbook.record.chain import read_header
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_UNTRUSTED
from swarmbook.record.policy import Policy, policy_for
from swarmbook.record.reader import read_record
from swarmbook.record.runs import RUN_FOLDER_NAME, list_run_folders, run_order
from swarmbook.record.sequence import missing_runs, order_problems, read_headers
from swarmbook.record.signing import CLUSTER_PRINCIPAL_PREFIX, BadSignature, have_validity_periods
from swarmbook.record.store import downloaded_runs, is_store_url

VERIFIED = "verified"
MISSING = "MISSING"
ALTERED = "ALTERED"
UNFINISHED = "unfinished"
#: A command that runs no notebook has only an entry in the unsigned local log.
LOGGED = "local log"
NOT_STORED = "NOT IN STORE"
_INTEGRITY_BY_CODE = {
    "": VERIFIED,
    Code.RECORD_UNFINISHED.value: UNFINISHED,
    Code.RECORD_NOT_READ.value: "UNREADABLE",
    Code.RECORD_UNSIGNED.value: "UNSIGNED",
    Code.RECORD_FOREIGN_KEY.value: "UNTRUSTED KEY",
    Code.APPROVAL_SPENT.value: "APPROVAL USED OR EXPIRED",
    Code.APPROVED_ANOTHER_PLAN.value: "UNAPPROVED CODE",
    Code.RUN_BEFORE_MISSING.value: "follows a missing run",
    Code.RUN_BEFORE_DIFFERS.value: "follows an altered run",
}


@dataclass(frozen=True)
class Entry:
    """One run or logged command in the history.

    Unless ``integrity`` is ``verified``, the other fields come from an unverified record.

    Args:
        operator: The login that started the run, as USER@HOST.
        changes: The number of changes that steps reported.
        signer: The name of the personal key that signed the record.
        approver: The names of the keys that approved the plan. A key without a name appears as its fingerprint.
        requests: The number of requests with unknown effects.
        changed: A description of the changes.
        report: The path or URL of the run's report; empty if it has none.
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
    report: str = ""
    requests: int = 0

    @property
    def is_suspect(self) -> bool:
        """Whether the entry should have a verified record, and has none."""
        return self.integrity not in (VERIFIED, LOGGED)


def read_past_runs(
    root: Path, cluster: str = "", since: str = "", until: str = "", signers: str | None = None, store: str = ""
) -> list[Entry]:
    """Audit the runs between two days or months, inclusive, and return them in order with the logged commands.

    With ``store``, also audit the runs at that address.

    Raises:
        UsageError: A date is invalid, the store is unreadable, or the file of allowed signers is missing.
    """
    for text in filter(None, (since, until)):
        _check_date(text)
    if since and until and since[: len(until)] > until:
        raise UsageError(f"the period ends before it starts: {since} to {until}", next="swap the two dates")

    def in_period(run: str) -> bool:
        return since <= run and run[: len(until)] <= until

    names = _folder_names(root / "runs") | _folder_names(root / "clusters" / ".records")
    entries = []
    for name in [cluster] if cluster else sorted(names):
        entries += _cluster_entries(root / "runs" / name, root, signers, in_period)
    if store:
        address = store.rstrip("/") if is_store_url(store) else f"file://{Path(store).absolute()}"
        stored = _stored_entries(address, cluster=cluster, root=root, signers=signers, in_period=in_period)
        entries = _merge(entries, stored, address)
    for name in [cluster] if cluster else sorted(names):
        entries += [entry for entry in _logged_entries(root, name) if in_period(f"{entry.started:%Y-%m-%d}")]
    return sorted(entries, key=_position)


def _position(entry: Entry) -> tuple[tuple[str, int], datetime]:
    name = f"{entry.started:%Y-%m-%dT%H-%M-%SZ}" if entry.integrity == LOGGED else entry.folder.name
    return run_order(name), entry.started


def _logged_entries(root: Path, cluster: str) -> Iterator[Entry]:
    try:
        journal = Journal(root, cluster)
    except ValueError:  # the directory's name is not a valid cluster name
        return
    for access in read_accesses(journal):
        yield Entry(
            access.started,
            operator=access.operator,
            status="started",
            folder=journal.access_log,
            cluster=cluster,
            changed=f"{access.command} {access.detail}".strip(),
            integrity=LOGGED,
        )


def _check_date(text: str) -> None:
    with contextlib.suppress(ValueError):
        if re.fullmatch(r"\d{4}-\d\d(-\d\d)?", text) and date.fromisoformat(f"{text}-01"[:10]):
            return
    raise UsageError(f"{text} is not a valid date", next="write a day as 2026-11-30, or a month as 2026-11")


def _folder_names(parent: Path) -> set[str]:
    return {path.name for path in parent.glob("[!.]*") if path.is_dir()}


def _cluster_entries(
    parent: Path, root: Path, signers: str | None, in_period: Callable[[str], bool], *, in_store: bool = False
) -> list[Entry]:
    """Audit every run that should exist: those on disk, and those that the journal or another run refers to."""
    runs = list_run_folders(parent)
    headers = read_headers(runs)
    expected = headers.keys() | missing_runs(headers, in_store=in_store)
    journal = None
    if not in_store:
        with contextlib.suppress(ValueError):  # the directory's name is not a valid cluster name
            journal = Journal(root, parent.name)
            expected |= journal.heads().keys()
    problems = order_problems(headers, journal)
    policy = policy_for(parent / "RUN", root, signers=signers, cluster=parent.name if in_store else None)
    policy = replace(policy, all_runs=True, in_store=in_store, first_uses=first_uses(parent))
    if not have_validity_periods(policy.signers):
        policy = replace(policy, trusted_keys={})

    def entry_of(name: str) -> Entry:
        return _audited_entry(parent / name, problems.get(name, ""), replace(policy, run=name))

    selected = [name for name in expected if RUN_FOLDER_NAME.fullmatch(name) and in_period(name)]
    with ThreadPoolExecutor(4) as pool:  # threads help if the audits wait for ssh-keygen
        return list(pool.map(entry_of, selected))


def _stored_entries(
    address: str, cluster: str, root: Path, signers: str | None, in_period: Callable[[str], bool]
) -> list[Entry]:
    entries = []
    with downloaded_runs(address) as copy:
        if list_run_folders(copy):
            raise UsageError(
                "this is a folder inside a store", where=address, next="use the address in runs_store instead"
            )
        for name in [cluster] if cluster else sorted(_folder_names(copy)):
            for entry in _cluster_entries(copy / name, root, signers, in_period, in_store=True):
                folder = Path(name, entry.folder.name)
                report = f"{address}/{folder}/report.html" if entry.report else ""
                finding = f"in the store: {entry.finding}" if entry.finding else ""
                entries.append(replace(entry, folder=folder, report=report, finding=finding))
    return entries


def _merge(local: list[Entry], stored: list[Entry], address: str) -> list[Entry]:
    """Return one entry for each run. A run is verified only if both of its copies are."""
    merged = {(entry.cluster, entry.folder.name): entry for entry in stored}
    for entry in local:
        key = (entry.cluster, entry.folder.name)
        if key in merged:
            if merged[key].integrity == VERIFIED:
                merged[key] = entry
        elif entry.integrity == VERIFIED and _store_of(entry.folder) == address:
            finding = "the run was removed from the store, or its upload failed; the next run uploads it"
            merged[key] = replace(entry, integrity=NOT_STORED, finding=finding)
        else:
            merged[key] = entry
    return list(merged.values())


def _store_of(folder: Path) -> str:
    return str(read_header(folder).get("parameters", {}).get("runs_store", "")).rstrip("/")


def _audited_entry(folder: Path, order_problem: str, policy: Policy) -> Entry:
    started = datetime.fromtimestamp(0, UTC)
    with contextlib.suppress(ValueError):
        started = datetime.strptime(folder.name[:20], "%Y-%m-%dT%H-%M-%S%z")
    entry = Entry(started, folder=folder, cluster=folder.parent.name)
    if not folder.is_dir():
        return replace(entry, finding="the run was recorded, but its directory no longer exists")
    if (folder / "report.html").is_file():
        entry = replace(entry, report=str(folder / "report.html"))
    report, record = audit_and_read(folder, policy)
    integrity = (
        "signer not checked" if report.exit_code == EXIT_UNTRUSTED else _INTEGRITY_BY_CODE.get(report.code, ALTERED)
    )
    if order_problem and integrity == VERIFIED:
        integrity = "OUT OF ORDER"
    entry = replace(
        entry, integrity=integrity, finding=report.finding or order_problem, signer=_personal_signer(report)
    )
    # The ledger of a completed run has every step. Otherwise, the notebooks can add some.
    if record is None or record.status != states.COMPLETED:
        try:
            record = read_record(folder)
        except SwarmbookError:  # the audit's finding already explains the error
            return entry
    return replace(
        entry,
        started=datetime.fromtimestamp(record.began, UTC) if integrity == VERIFIED else started,
        operator=record.operator,
        notebooks=" ".join(chapter.number for chapter in record.reached),
        status=record.status,
        seconds=record.seconds,
        changes=record.changes,
        checks=len(record.checks),
        failed=record.failed,
        reason=record.reason,
        approver=", ".join(_approvers(folder, started, policy.signers)),
        requests=count_requests(record.steps),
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
    for path in recorded_approvals(folder):
        try:
            verdict = read_approval(path, (folder / PLAN_FILE).read_bytes(), signers, when).signer
        except BadSignature, SwarmbookError, OSError:
            yield "unverified signature"
        else:
            yield verdict.principal or verdict.key


def _describe_changes(record: Record) -> str:
    hosts: dict[str, list[str]] = {}
    for step in record.steps:
        for change in step.made:
            hosts.setdefault(change.sentence, []).append(change.host)
        for change in step.attempted:
            hosts.setdefault(f"attempted: {change.sentence}", []).append(change.host)
    parts = [f"{what} ({format_hosts(where)})" for what, where in hosts.items()]
    if not parts and record.changes:
        parts = [format_count(record.changes, "change")]
    if count := count_requests(record.steps):
        requests = dict.fromkeys(str(request) for step in record.steps for request in step.requests)
        parts.insert(0, f"{format_count(count, 'request')} with unknown effects: {'; '.join(requests)}")
    if cells := sum(step.unknown_effects and not step.requests for step in record.steps):
        parts.insert(0, f"{format_count(cells, 'cell')} with unknown effects")
    return "; ".join(parts) or "none recorded"
