"""Audit all runs of a cluster, and check that none is missing, added or reordered."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import format_count
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, Chain, read_chain
from swarmbook.record.approvals import first_uses
from swarmbook.record.audit import Report, audit_against
from swarmbook.record.chain import links_of
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_MISMATCH, EXIT_UNREADABLE, EXIT_UNTRUSTED
from swarmbook.record.policy import policy_for
from swarmbook.record.runs import list_run_folders
from swarmbook.record.sequence import Headers, missing_runs, order_problems, read_headers


@dataclass(frozen=True)
class AuditOfAllRuns:
    """The audit of all runs of a cluster: a report for each run, and any inconsistencies between the runs."""

    folder: str
    reports: tuple[Report, ...]
    findings: tuple[tuple[str, Code], ...] = ()

    @property
    def exit_code(self) -> int:
        """The most severe exit code, in this order: mismatch, unreadable, no ssh-keygen, not trusted."""
        codes = {report.exit_code for report in self.reports} | ({EXIT_MISMATCH} if self.findings else set())
        return next((code for code in (EXIT_MISMATCH, EXIT_UNREADABLE, 3, EXIT_UNTRUSTED) if code in codes), 0)

    def to_json(self) -> dict[str, Any]:
        """Return the report as JSON data."""
        findings = [{"finding": finding, "code": code.value} for finding, code in self.findings]
        runs = [report.to_json() for report in self.reports]
        return {
            "ok": not self.exit_code,
            "exit_code": self.exit_code,
            "folder": self.folder,
            "findings": findings,
            "runs": runs,
        }

    def to_text(self) -> str:
        """Render the report as text."""
        head = {0: "all of them unchanged, and none missing", EXIT_UNTRUSTED: "all intact, but some are not trusted"}
        lines = [
            f"{self.folder}: {format_count(len(self.reports), 'run')}: {head.get(self.exit_code, 'verification failed')}"
        ]
        for report in self.reports:
            state = f"{report.status}, {report.signature}" if report.exit_code == 0 else report.finding
            lines.append(f"  {'✔' if report.exit_code == 0 else '✘'} {Path(report.folder).name}  {state}")
            lines += [f"      note: {note}" for note in report.notes]
        return "\n".join(lines + [f"  ✘ {finding}" for finding, _ in self.findings])


def audit_all(
    folder: Path,
    root: Path,
    named: str | None = None,
    *,
    cluster: str | None = None,
    second_approver: bool = False,
    in_store: bool = False,
) -> AuditOfAllRuns:
    """Audit every run in ``runs/CLUSTER``, and their order.

    A killed run has no signature. It is accepted if a later trusted run recorded the hash of the killed run's last
    ledger line. ``in_store`` marks runs that were downloaded from a store.
    The other arguments are as for :func:`swarmbook.record.audit.audit`.

    Raises:
        UsageError: The folder contains no runs, or the allowed_signers file is missing.
    """
    runs = list_run_folders(folder)
    if not runs:
        raise UsageError(
            "this is not a run directory or a cluster's runs directory",
            where=str(folder),
            wanted="runs/CLUSTER/RUN, or runs/CLUSTER",
            next="ls runs",
            code=Code.RECORD_NOT_READ,
        )
    policy = policy_for(runs[0], root, signers=named, cluster=cluster)
    policy = replace(
        policy, second_approver=second_approver, all_runs=True, in_store=in_store, first_uses=first_uses(folder)
    )
    reports = [audit_against(run, replace(policy, run=run.name)) for run in runs]
    headers = read_headers(runs)
    reports = _accept_killed_runs(reports, headers)
    journal = Journal(root, policy.cluster) if policy.in_runs_folder else None
    findings = [
        (f"{problem}: a run was added or replaced", Code.RUN_BEFORE_DIFFERS)
        for problem in order_problems(headers, journal).values()
    ]
    findings += _signing_key_findings(reports)
    # The audit of a killed run stops before its links.
    killed = {name: headers[name] if report.status == "killed" else {} for report, name in zip(reports, headers)}
    if policy.in_runs_folder or all("follows" in header for header in headers.values()):
        for name in sorted(missing_runs(killed, in_store=in_store)):
            findings.append((f"{name} is missing: a killed run links to it", Code.RUN_BEFORE_MISSING))
    if journal is not None:
        findings += [
            (f"{run} is missing: this computer recorded it", Code.RUN_BEFORE_MISSING)
            for run in journal.heads()
            if not (folder / run).is_dir()
        ]
    return AuditOfAllRuns(str(folder), tuple(reports), tuple(findings))


def _read_intact_chain(run: Path) -> Chain | None:
    """Return a run's ledger; None if it is unreadable or its hash chain is broken."""
    try:
        return read_chain((run / ledger.FILE).read_bytes())
    except OSError, BrokenChain:
        return None


def _accept_killed_runs(reports: list[Report], headers: Headers) -> list[Report]:
    first_links: dict[str, tuple[str, dict[str, Any]]] = {}
    for report, (name, header) in zip(reports, headers.items()):
        if report.exit_code == 0:
            for link in links_of(header, in_store=True):
                run = str(link.get("run"))
                first_links.setdefault(run, (name, link))
                if link.get("unsealed") and link.get("head") == first_links[run][1].get("head"):
                    first_links[run] = (name, link)  # a link through the store does not have this mark
    accepted = []
    for report, name in zip(reports, headers):
        if report.code == Code.RECORD_UNFINISHED and name in first_links:
            accepted.append(_killed_run_report(report, *first_links[name]))
        else:
            accepted.append(report)
    return accepted


def _killed_run_report(report: Report, successor: str, link: dict[str, Any]) -> Report:
    chain = _read_intact_chain(Path(report.folder))
    if chain is not None and chain.head != link.get("head"):
        return replace(report, finding=f"{report.finding}; lines were appended after {successor} started")
    if chain is not None and chain.end is not None and not link.get("unsealed"):
        return report
    note = f"it was killed, and {successor}, which is trusted, recorded its last hash; only its ledger is verified"
    return replace(report, exit_code=0, status="killed", signature="none", notes=(*report.notes, note))


def _signing_key_findings(reports: list[Report]) -> list[tuple[str, Code]]:
    """Report each run whose signing key differs from the first run's.

    This check applies only if there is no allowed_signers file.
    """
    keys = [
        (report, report.signature.split()[2].rstrip(","))
        for report in reports
        if report.signature.startswith("signed by ")
    ]
    return [
        (
            f"{Path(report.folder).name} is signed by {key}, and the first signed run here by {keys[0][1]}",
            Code.RECORD_FOREIGN_KEY,
        )
        for report, key in keys
        if key != keys[0][1]
    ]
