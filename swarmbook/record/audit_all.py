"""Audit all runs of a cluster, and check that none is missing, added or reordered."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import format_count
from swarmbook.model import ledger
from swarmbook.model.ledger import BrokenChain, Chain, read_chain
from swarmbook.record.audit import Report, audit
from swarmbook.record.chain import previous_link
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_MISMATCH, EXIT_UNREADABLE, EXIT_UNTRUSTED
from swarmbook.record.policy import policy_for
from swarmbook.record.runs import list_run_folders


@dataclass(frozen=True)
class HistoryAudit:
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
    folder: Path, root: Path, named: str | None = None, *, cluster: str | None = None, second_approver: bool = False
) -> HistoryAudit:
    """Audit every run in ``runs/CLUSTER``, and their order.

    A killed run has no signature. It is accepted if a later trusted run recorded the hash of the killed run's last
    ledger line. The other arguments are as for :func:`swarmbook.record.audit.audit`.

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
    reports = [audit(run, root, named, cluster=cluster, second_approver=second_approver) for run in runs]
    chains = {run.name: read_intact_chain(run) for run in runs}
    for at, report in enumerate(reports):
        successors = [
            later
            for later in reports[at + 1 :]
            if later.exit_code == 0 and _previous_run(chains, later) == runs[at].name
        ]
        if report.code == Code.RECORD_UNFINISHED and successors and _was_extended(chains, runs[at].name, successors[0]):
            finding = f"{report.finding}; lines were appended after {Path(successors[0].folder).name} started"
            reports[at] = replace(report, finding=finding)
        elif report.code == Code.RECORD_UNFINISHED and successors:
            note = f"it was killed, and {Path(successors[0].folder).name}, which is trusted, recorded its last hash"
            reports[at] = replace(report, exit_code=0, status="killed", signature="none", notes=(*report.notes, note))
    findings = [*_run_order_findings(list(chains), chains), *_signing_key_findings(reports)]
    policy = policy_for(runs[0], root, signers=named, cluster=cluster)
    if policy.in_runs_folder:
        findings += [
            (f"{run} is missing: this computer recorded it", Code.RUN_BEFORE_MISSING)
            for run in Journal(root, policy.cluster).heads()
            if not (folder / run).is_dir()
        ]
    return HistoryAudit(str(folder), tuple(reports), tuple(findings))


def read_intact_chain(run: Path) -> Chain | None:
    """Return a run's ledger; None if it is unreadable or its hash chain is broken."""
    try:
        return read_chain((run / ledger.FILE).read_bytes())
    except (OSError, BrokenChain):
        return None


def _previous_run(chains: Mapping[str, Chain | None], report: Report) -> str:
    chain = chains[Path(report.folder).name]
    return str((previous_link(chain) or {}).get("run") or "") if chain is not None else ""


def _was_extended(chains: Mapping[str, Chain | None], name: str, successor: Report) -> bool:
    """Tell whether lines were appended to a run's ledger after the next run recorded the ledger's last hash."""
    chain = chains[name]
    after = chains[Path(successor.folder).name]
    recorded_head = (previous_link(after) or {}).get("head") if after is not None else None
    return chain is not None and chain.head != recorded_head


def _run_order_findings(names: list[str], chains: Mapping[str, Chain | None]) -> list[tuple[str, Code]]:
    """List the runs whose link to the previous run does not match the order of the folders.

    This happens if a run was inserted or its date was changed.
    """
    findings = []
    for before, name in zip([None, *names], names):
        chain = chains[name]
        # Skip a damaged run, because its own report shows the damage. Also skip a run from an older version, which did
        # not link to the previous run.
        if chain is None or "before" not in chain.run:
            continue
        named = (previous_link(chain) or {}).get("run")
        # Do not report a missing previous run here, because the run's own report already does.
        if named != before and not (named is not None and named not in chains):
            message = f"{name} records {named or 'none'} as the previous run, but {before or 'none'} was found"
            findings.append((f"{message}: a run was added or replaced", Code.RUN_BEFORE_DIFFERS))
    return findings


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
