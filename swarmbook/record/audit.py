"""Audit a run's folder offline, and name the first mismatch."""

import contextlib
import json
import re
from dataclasses import asdict, dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.text import format_count, join_with_verb
from swarmbook.model import ledger
from swarmbook.model.ledger import RUN_FORMAT, BrokenChain, Chain, read_chain
from swarmbook.model.record import Record
from swarmbook.record import chain as links
from swarmbook.record import envelope, manifest
from swarmbook.record.approvals import audit_approvals
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_MISMATCH, EXIT_UNREADABLE, EXIT_UNTRUSTED, AuditMismatch
from swarmbook.record.policy import Policy, policy_for
from swarmbook.record.reader import from_chain
from swarmbook.record.signing import BadSignature, SignatureInfo, fingerprint, verify

__all__ = ["Report", "audit"]

_HEADLINES = {
    EXIT_MISMATCH: "failed verification",
    EXIT_UNREADABLE: "cannot be audited",
    EXIT_UNTRUSTED: "intact, but not trusted",
}
_ADDED_ADVICE = "if you put this file there, move it out of the run's directory, and repeat the audit"
_SAVED_ADVICE = (
    "Jupyter changes a notebook when it saves it; restore the file from a copy of the record, "
    "and open only copies of a record's notebooks"
)


@dataclass(frozen=True)
class Report:
    """The result of an audit.

    Args:
        folder: The run's folder.
        exit_code: 0 if the record is intact and signed by an allowed signer; 1 for a mismatch; 2 if the folder cannot
            be audited; 3 if ssh-keygen is missing; 4 if the record is intact but not trusted.
        finding: The first mismatch, or why the record is not trusted; empty on success.
        code: The finding's error code; empty on success.
        run: The run's ID.
        cluster: The run's cluster.
        status: How the run ended, according to its ledger.
        events: The number of events in the ledger.
        files: The number of files in the manifest.
        signature: Who signed the record, and whether the signer was checked.
        before: The result of checking the previous run.
        envelope: The result of checking the in-toto envelope.
        next: What to do about the finding.
        notes: Harmless anomalies, with explanations.
        approvals: The signers of the run's plan.
    """

    folder: str
    exit_code: int = 0
    finding: str = ""
    code: str = ""
    run: str = ""
    cluster: str = ""
    status: str = ""
    events: int = 0
    files: int = 0
    signature: str = ""
    before: str = ""
    envelope: str = ""
    next: str = ""
    notes: tuple[str, ...] = ()
    approvals: tuple[str, ...] = ()

    def to_json(self) -> dict[str, Any]:
        """Return the report as JSON data."""
        return {"ok": self.exit_code == 0, **asdict(self)}

    def to_text(self) -> str:
        """Render the report as text."""
        notes = [f"  note:      {note}" for note in self.notes]
        advice = [f"  next:      {self.next}"] if self.next else []
        if self.exit_code not in (0, EXIT_UNTRUSTED):
            head = _HEADLINES.get(self.exit_code, "could not be audited")
            return "\n".join([f"{self.folder}: {head}: {self.finding}", *notes, *advice])
        verdict = (
            f"{_HEADLINES[EXIT_UNTRUSTED]}: {self.finding}" if self.exit_code else "unchanged since it was recorded"
        )
        signature = re.sub(r", as (.+) allows$", r", a trusted key in \1", self.signature)
        lines = [
            f"{self.folder}: {verdict}",
            f"  run:       {self.run} of cluster {self.cluster or '(none)'}: {self.status}",
            f"  ledger:    {self.events} events, hash chain intact",
            f"  files:     {self.files}, all match the manifest",
            f"  signature: {signature}",
            *(f"  approval:  {approval}" for approval in self.approvals),
            *([f"  previous:  {self.before}"] if self.before else []),
            *([f"  in-toto:   {self.envelope}"] if self.envelope else []),
        ]
        return "\n".join([*lines, *notes, *advice])


def audit(
    folder: Path,
    root: Path,
    named: str | None = None,
    *,
    cluster: str | None = None,
    run: str | None = None,
    second_approver: bool = False,
) -> Report:
    """Audit a run's folder, or a copy of it in any location.

    Example:
        >>> kept, signers = Path("tests/unit/kept/run-format-1"), "tests/unit/kept/run-format-1.allowed_signers"
        >>> audit(kept, Path("."), signers, run="2026-11-25T09-00-00Z").exit_code
        0

    Args:
        folder: The run's folder.
        root: The project directory, which contains the runs and the allowed_signers files.
        named: The allowed_signers file to use.
        cluster: The expected cluster; by default it is derived from the folder's location.
        run: The expected run ID; by default the folder's name.
        second_approver: Require that an allowed signer other than the operator approved the plan. Verification-only
            runs are exempt.

    Raises:
        UsageError: The allowed_signers file is missing, or the folder belongs to another cluster.
    """
    policy = replace(policy_for(folder, root, signers=named, cluster=cluster, run=run), second_approver=second_approver)
    return audit_against(folder, policy)


def audit_against(folder: Path, policy: Policy) -> Report:
    """Audit a run's folder against a given policy."""
    return audit_and_read(folder, policy)[0]


def audit_and_read(folder: Path, policy: Policy) -> tuple[Report, Record | None]:
    """Audit a run's folder. If it passes, also return the record in its ledger."""
    facts: dict[str, Any] = {"folder": str(folder)}
    record = None
    try:
        record = _audit(folder, policy, facts)
    except AuditMismatch as mismatch:
        facts.update(finding=str(mismatch), exit_code=mismatch.exit_code, code=mismatch.code.value, next=mismatch.next)
    except OSError as error:
        finding = f"{error.filename or folder} cannot be read: {error.strerror}"
        facts.update(finding=finding, exit_code=EXIT_UNREADABLE, code=Code.RECORD_NOT_READ.value)
    return Report(**facts), record


def _audit(folder: Path, policy: Policy, facts: dict[str, Any]) -> Record:
    if not folder.is_dir():
        raise AuditMismatch("there is no such folder", EXIT_UNREADABLE)
    path = folder / ledger.FILE
    if not path.is_file():
        advice = "to check the runs of all clusters: swarmbook history" if folder.name == "runs" else ""
        raise AuditMismatch(f"this is not a run folder: no {ledger.FILE} in it", EXIT_UNREADABLE, next=advice)
    data = path.read_bytes()
    if not data:
        raise AuditMismatch(f"{ledger.FILE} is empty: truncated", EXIT_UNREADABLE)
    _refuse_newer_format(ledger.format_of(data), ledger.FILE)
    hidden = (path for path in folder.glob(".*") if path.is_file() and not manifest.is_viewer_file(path.name))
    if leftovers := sorted(path.name for path in hidden):
        facts["notes"] = (
            f"{', '.join(leftovers)}: left over from an interrupted save and ignored; the original file is intact",
        )
    manifest_data = None
    raw = b""
    key = ""
    if (folder / manifest.FILE).is_file():
        raw = (folder / manifest.FILE).read_bytes()
        manifest_data = _parse_manifest(folder, raw)
        facts.update(
            run=manifest_data["run"] or "", cluster=manifest_data["cluster"], files=len(manifest_data["files"])
        )
        key = _check_signature(folder, raw, manifest_data)
        if ignored := _check_files(folder, manifest_data, data):
            note = f"not signed, and ignored as files of Jupyter, an editor or a file manager: {_listed(ignored)}"
            facts["notes"] = (*facts.get("notes", ()), note)
    chain = _parse_ledger(data)
    facts.update(events=len(chain.events), run=str(chain.run.get("run", "")), cluster=str(chain.run.get("cluster", "")))
    _note_torn_lines(chain, facts)
    links.check_identity(chain, policy)
    if manifest_data is None:
        links.ledger_up_to_journaled_head(chain, policy)
    _check_ledger(chain, manifest_data, facts)
    assert manifest_data is not None
    record = _record_matching_its_files(folder, chain)
    facts["signature"] = "unsigned"
    signer = SignatureInfo(key)
    if key:
        facts["signature"] = f"signed by {key}, not checked against any allowed_signers"
        signer = _identify_signer(folder, raw=raw, manifest_data=manifest_data, chain=chain, policy=policy)
        if signer.principal:
            facts["signature"] = f"by {signer.principal}, {signer.key}, as {signer.file} allows"
    elif policy.signers:
        lists = ", ".join(map(str, policy.signers))
        raise AuditMismatch(f"unsigned, but a signature from a key in {lists} is required", code=Code.RECORD_UNSIGNED)
    facts["envelope"] = envelope.check(folder, raw, manifest_data, key)
    links.ledger_up_to_journaled_head(chain, policy)
    _note_unsigned_draft(policy, len(data), facts)
    facts["before"] = links.check_previous_runs(folder, chain, policy)
    facts["approvals"] = audit_approvals(record, signer, policy)
    _require_trust(key, policy)
    return record


def _note_unsigned_draft(policy: Policy, ledger_size: int, facts: dict[str, Any]) -> None:
    if not policy.in_runs_folder:
        return
    draft = Journal(policy.root, policy.cluster).draft_folder(policy.run) / ledger.FILE
    with contextlib.suppress(OSError):
        if draft.stat().st_size > ledger_size:
            note = f"a later cell is still running, or its kernel was killed; its unsigned events are in {draft}"
            facts["notes"] = (*facts.get("notes", ()), note)


def _require_trust(key: str, policy: Policy) -> None:
    if not key:
        what = "unsigned, and there is no allowed signers file: anyone with write access to the directory could have created this record"
        raise AuditMismatch(what, EXIT_UNTRUSTED, Code.RECORD_NOT_VOUCHED)
    if not policy.signers:
        raise AuditMismatch(
            f"signed by {key}, but there is no allowed signers file to check the key against",
            EXIT_UNTRUSTED,
            Code.RECORD_NOT_VOUCHED,
            "confirm the key with the signer, then run: swarmbook audit RUN --allowed-signers FILE; or pass --remember to trust the key",
        )


def _refuse_newer_format(version: object, name: str) -> None:
    if refusal := replace(RUN_FORMAT, description=name).refusal(version):
        raise AuditMismatch(refusal, EXIT_UNREADABLE)


def _parse_manifest(folder: Path, raw: bytes) -> dict[str, Any]:
    is_signed = (folder / manifest.SIGNATURE).is_file()
    try:
        data = json.loads(raw)
        if isinstance(data, dict):
            _refuse_newer_format(data.get("format"), manifest.FILE)
        valid = manifest.canonical_json(data) == raw and data.keys() == {
            "format",
            "cluster",
            "run",
            "signer",
            "files",
            "ledger",
        }
        valid = valid and data["ledger"].keys() == {"head", "lines"}
        valid = valid and all(entry.keys() == {"path", "sha256", "size"} for entry in data["files"])
        valid = valid and all(isinstance(data[name], str) for name in ("cluster", "run"))
    except (ValueError, RecursionError) as error:
        if is_signed:
            raise AuditMismatch(f"{manifest.FILE} was changed: it is not in the format that swarmbook writes") from None
        raise AuditMismatch(f"{manifest.FILE} is truncated, or not JSON: {error}", EXIT_UNREADABLE) from None
    except AttributeError, KeyError, TypeError:
        valid = False
    if not valid:
        raise AuditMismatch(f"{manifest.FILE} was changed: it is not in the format that swarmbook writes")
    return dict(data)


def _check_signature(folder: Path, raw: bytes, manifest_data: dict[str, Any]) -> str:
    """Verify the manifest's signature, and return the key's fingerprint; empty if it is unsigned.

    This check comes first, because comparing files with a forged manifest proves nothing.
    """
    path = folder / manifest.SIGNATURE
    claimed = manifest_data["signer"]
    if not path.is_file():
        if claimed:
            raise AuditMismatch(f"{manifest.SIGNATURE} is missing: the manifest names {claimed} as its signing key")
        return ""
    try:
        verdict = verify(raw, path, ())
    except BadSignature as error:
        raise AuditMismatch(
            f"{manifest.FILE} or {manifest.SIGNATURE} was changed: the signature does not match ({error})"
        ) from None
    except WorldError:  # ssh-keygen is missing, which is reported after all other checks
        return claimed or ""
    if verdict.key != claimed:
        raise AuditMismatch(
            f"unexpected signature: signed by {verdict.key}, but the manifest says {claimed or 'unsigned'}",
            code=Code.RECORD_FOREIGN_KEY,
        )
    return verdict.key


def _check_files(folder: Path, manifest_data: dict[str, Any], data: bytes) -> list[str]:
    """Compare the files with the manifest, and return the names of the added files that were ignored."""
    expected = {entry["path"]: entry for entry in manifest_data["files"]}
    actual = dict(manifest.covered_files(folder))
    ignored = sorted(filter(manifest.is_viewer_file, actual.keys() - expected.keys()))
    for name in sorted({*expected, *actual} - set(ignored)):
        if name not in actual:
            raise AuditMismatch(f"{name} is missing")
        if name not in expected:
            raise AuditMismatch(f"{name} was added: it is not listed in the manifest", next=_ADDED_ADVICE)
        if actual[name].is_symlink() or not actual[name].is_file():
            raise AuditMismatch(f"{name} was replaced: it is not a regular file")
        if manifest.hash_and_size(actual[name]) != (expected[name]["sha256"], expected[name]["size"]):
            raise AuditMismatch(
                f"{name} was changed{_locate_ledger_change(data, manifest_data) if name == ledger.FILE else ''}",
                next=_SAVED_ADVICE if name.endswith(".ipynb") else "",
            )
    return ignored


def _listed(names: list[str]) -> str:
    # The names are untrusted, and must not be able to imitate the lines of the report.
    return ", ".join(json.dumps(name) for name in names)


def _locate_ledger_change(data: bytes, manifest_data: dict[str, Any]) -> str:
    """Describe where the ledger was changed. If its hash chain is broken, name the line."""
    try:
        chain = read_chain(data)
    except BrokenChain as error:
        return f": {error}"
    lines = manifest_data["ledger"]["lines"]
    return (
        f": {chain.lines} lines where the manifest has {lines}"
        if chain.lines != lines
        else f": the last line or the whole file was rewritten (line {lines})"
    )


def _parse_ledger(data: bytes) -> Chain:
    try:
        return read_chain(data)
    except BrokenChain as error:
        raise AuditMismatch(f"{ledger.FILE}: {error}") from None


def _note_torn_lines(chain: Chain, facts: dict[str, Any]) -> None:
    if chain.torn:
        lines = ", ".join(map(str, chain.torn))
        facts["notes"] = (
            *facts.get("notes", ()),
            f"{ledger.FILE}: line {lines} is incomplete because a process was stopped while writing it; nothing else is missing",
        )
    if not chain.run:
        raise AuditMismatch(f"{ledger.FILE}: line 1 does not identify the run")


def _check_ledger(chain: Chain, manifest_data: dict[str, Any] | None, facts: dict[str, Any]) -> None:
    run = chain.run
    if chain.end is None:
        raise AuditMismatch(
            "the run is unfinished: it was killed or is still running. "
            f"The ledger is intact, with {format_count(len(chain.events), 'event')} up to {chain.events[-1]['time']}",
            code=Code.RECORD_UNFINISHED,
        )
    facts["status"] = str(chain.end.get("status", ""))
    if manifest_data is None:
        raise AuditMismatch(
            f"{manifest.FILE} is missing although the ledger is complete: the file was deleted, or the run was killed before writing it",
            code=Code.RECORD_UNFINISHED,
        )
    for name, recorded in (
        ("run", run.get("run")),
        ("cluster", run.get("cluster")),
        ("ledger", {"head": chain.head, "lines": chain.lines}),
    ):
        if manifest_data[name] != recorded:
            raise AuditMismatch(
                f"{manifest.FILE}: its {name} does not match the ledger: {manifest_data[name]}, {recorded}"
            )


def _load_json(folder: Path, name: str) -> dict[str, Any]:
    try:
        data = json.loads((folder / name).read_bytes())
    except FileNotFoundError:
        raise AuditMismatch(f"{name} is missing, though the ledger reports it") from None
    except ValueError, RecursionError:
        raise AuditMismatch(f"{name} is not JSON") from None
    if not isinstance(data, dict):
        raise AuditMismatch(f"{name} is not in the format that swarmbook writes")
    return data


def _record_matching_its_files(folder: Path, chain: Chain) -> Record:
    """Build the ledger's record, and check that the summary and the notebooks agree with it."""
    end = chain.end or {}
    try:
        record = from_chain(folder, chain)
        reported = {chapter.number: chapter.status for chapter in record.reached}
        summary = _load_json(folder, "summary.json")
        for name in ("status", "exit_code"):
            if summary[name] != end.get(name):
                raise AuditMismatch(f"summary.json: {name} is {summary[name]}, but the ledger records {end.get(name)}")
        for chapter in summary["chapters"]:
            number = chapter["number"]
            status = chapter["status"]
            if status != reported.pop(number, "not-run"):
                raise AuditMismatch(
                    f"summary.json: {number} {chapter['name']} is {status}, which does not match the ledger"
                )
            if (
                chapter["notebook"]
                and status != "not-run"
                and (chapter["error"] is None or (folder / chapter["notebook"]).exists())
            ):
                shown = _load_json(folder, chapter["notebook"])["metadata"]["papermill"]["status"]
                if shown != status and not (chapter["error"] and shown in ("completed", "running")):
                    raise AuditMismatch(f"{chapter['notebook']} is {shown}, but the ledger records {status}")
        if reported:
            raise AuditMismatch(
                f"summary.json: {join_with_verb(sorted(reported), 'is', 'are')} missing, though the ledger reports it"
            )
    except LookupError, TypeError, ValueError, AttributeError:
        raise AuditMismatch(
            "summary.json, a notebook or the ledger is not in the format that swarmbook writes"
        ) from None
    return record


def _identify_signer(
    folder: Path, raw: bytes, manifest_data: dict[str, Any], chain: Chain, policy: Policy
) -> SignatureInfo:
    """Look up the signer in the allowed_signers files. If there is no such file, the result has only the key."""
    cluster = policy.cluster or manifest_data["cluster"]
    trusted = {} if policy.trusted_keys is None else policy.trusted_keys
    try:
        when = datetime.fromisoformat((chain.end or {})["time"])
        # _check_signature has verified that this key signed the manifest.
        verdict = trusted.get((cluster, manifest_data["signer"])) or verify(
            raw, signature=folder / manifest.SIGNATURE, signers=policy.signers, when=when, cluster=cluster
        )
    except KeyError, ValueError:
        raise AuditMismatch(f"{ledger.FILE}: the final event has no timestamp") from None
    except WorldError as error:
        raise AuditMismatch(
            f"all other checks passed, but {error.what}", error.exit_code, Code.RECORD_NOT_READ
        ) from None
    if verdict.principal:
        trusted[cluster, verdict.key] = verdict
        return verdict
    if policy.signers:
        known = (
            f"the key of {verdict.other_cluster_principal}, which is valid only for that cluster, and "
            if verdict.other_cluster_principal
            else ""
        )
        raise AuditMismatch(
            f"untrusted signature: {verdict.key} is {known}not among the allowed signers of {', '.join(map(str, policy.signers))}",
            code=Code.RECORD_FOREIGN_KEY,
            next=f"if you have confirmed the key with the signer and trust it, add it to {policy.signers[-1]}; "
            'list a former member as: NAME valid-before="YYYYMMDD" KEY',
        )
    signer = folder / manifest.SIGNER_FILE
    if signer.is_file() and fingerprint(signer.read_text("utf-8")) != verdict.key:
        raise AuditMismatch(f"{manifest.SIGNER_FILE} is not the key that signed", code=Code.RECORD_FOREIGN_KEY)
    return verdict
