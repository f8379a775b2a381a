"""Create, record and audit a second person's signature on a plan."""

import contextlib
import hashlib
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.model.plan import DIGEST_PREFIX, FILE, Plan, read_plan
from swarmbook.model.record import Record
from swarmbook.record.approval_file import APPROVAL_NAMESPACE, Limits, SignedApproval, read_approval
from swarmbook.record.manifest import is_viewer_file, without_viewer_files
from swarmbook.record.mismatch import EXIT_UNREADABLE, AuditMismatch
from swarmbook.record.policy import Policy
from swarmbook.record.runs import list_run_folders, run_order
from swarmbook.record.signing import (
    CLUSTER_PRINCIPAL_PREFIX,
    BadSignature,
    CannotSign,
    SignatureInfo,
    SigningKey,
    verify_text,
)

#: Matches the approvals in a run's folder, and also a viewer's files beside them, such as ``NAME~``.
RECORDED_APPROVALS = f"{FILE}.approval-*"
#: A run checks the expiry shortly before its ledger begins.
_START_DELAY = timedelta(seconds=30)


def sign_approval(file: Path, plan: Plan, signing: SigningKey, limits: Limits) -> Path:
    """Sign a plan with a personal key, and return the signature's file, which is written beside the plan.

    Raises:
        UsageError: No personal key is available, or it cannot sign.
    """
    limits = replace(limits, signed=datetime.now(UTC).replace(microsecond=0))
    try:
        if not signing.is_personal:
            raise CannotSign("no personal key was given, and the cluster's key is shared by all operators")
        signature = signing.sign(plan.canonical() + limits.encode(), APPROVAL_NAMESPACE)
        suffix = hashlib.sha256(signing.fingerprint().encode()).hexdigest()[:8]
    except CannotSign as reason:
        raise UsageError(
            "the plan was not approved",
            seen=str(reason),
            next=f"swarmbook approve {shell_quoted(file)} --signing-key ~/.ssh/id_ed25519",
        ) from None
    target = file.with_name(f"{file.name}.approval-{suffix}.sig")
    write_atomic(target, limits.encode() + signature)
    return target


def signatures_of(file: Path, plan: Plan, signers: Sequence[Path]) -> list[SignedApproval]:
    """Return the signed approvals stored next to a plan file.

    Each approval comes with its signing key. The key's owner is included if one of the allowed_signers files in
    ``signers`` lists the key.

    Raises:
        UsageError: An approval is for a different plan.
    """
    approvals = []
    for path in sorted(path for path in file.parent.iterdir() if path.name.startswith(f"{file.name}.approval-")):
        if is_viewer_file(FILE + path.name.removeprefix(file.name)):
            continue
        try:
            approvals.append(read_approval(path, plan.canonical(), signers))
        except BadSignature as error:
            raise UsageError(
                "the approval is for a different plan; nothing was changed",
                where=str(path),
                seen=str(error),
                next=f"delete that file, and have the plan approved again: swarmbook approve {shell_quoted(file)}",
                code=Code.APPROVED_ANOTHER_PLAN,
            ) from None
    return approvals


def missing_approval_reason(
    approvals: Sequence[SignedApproval], plan: Plan | None, signing: SigningKey, approvers: Path
) -> str:
    """Return the reason why a run lacks the second approval that ``approvers`` requires; empty if the run has it."""
    if problem := _problem_with_list(approvers):
        return problem
    if plan is None or plan.partial:
        return "the run has no approved plan"
    if not signing.is_personal:
        return "the operator has no personal signing key"
    # Sign a test message to identify the operator, because only a signature proves that the operator holds the key.
    message = b"operator"
    try:
        operator = verify_text(message, signing.sign(message, trust=False), [approvers])
    except CannotSign as reason:
        return f"the operator's key cannot sign: {reason}"
    if not operator.principal:
        return f"the operator's key, {operator.key}, is not listed or has expired"
    signers = [read_approval(approval.path, plan.canonical(), [approvers]).signer for approval in approvals]
    if not any(_is_second_person(signer, operator) for signer in signers):
        return f"the plan has no valid approval from a listed person other than the operator, {operator.principal}"
    return ""


def _problem_with_list(approvers: Path) -> str:
    try:
        content = approvers.read_bytes().strip()
    except OSError as error:
        return f"the list of keys cannot be read: {error.strerror}"
    if not content:
        return "the list of keys is empty"
    if b"\r" in content and b"\n" not in content:
        return "the list of keys has CR line ends; save it with LF or CRLF"
    return ""


def is_listed_person(signer: SignatureInfo) -> bool:
    """Tell whether a signature comes from a trusted key that is not a cluster's generated key."""
    return bool(signer.principal) and not signer.principal.startswith(CLUSTER_PRINCIPAL_PREFIX)


def _is_second_person(approver: SignatureInfo, operator: SignatureInfo) -> bool:
    return is_listed_person(approver) and approver.key != operator.key and approver.principal != operator.principal


def recorded_approvals(folder: Path) -> list[Path]:
    """List the approvals that belong to the run in ``folder``."""
    return without_viewer_files(folder, folder.glob(RECORDED_APPROVALS))


def first_uses(parent: Path) -> dict[str, str]:
    """Map the ID of each approval for one run to the first run in a cluster's runs directory that used it up."""
    uses: dict[str, str] = {}
    for run in list_run_folders(parent):
        for path in recorded_approvals(run):
            with contextlib.suppress(OSError):  # the audit of that run reports the file
                limits = Limits.of(path.read_bytes())
                summary = run / "summary.json"
                if limits.is_used_by(summary.read_bytes() if summary.is_file() else b""):
                    uses.setdefault(limits.once, run.name)
    return uses


def audit_approvals(record: Record, operator: SignatureInfo, policy: Policy) -> tuple[str, ...]:
    """Verify the signed approvals in a run's folder, and describe each. ``operator`` is the signer of the record.

    Raises:
        AuditMismatch: An approval is invalid or not allowed, or a required one is missing.
    """
    files = recorded_approvals(record.folder)
    plan = (record.folder / FILE).read_bytes() if files else b""
    if files and (record.plan is None or record.plan.digest != DIGEST_PREFIX + hashlib.sha256(plan).hexdigest()):
        raise AuditMismatch(f"{FILE} is not the plan that the ledger names")
    began = datetime.fromtimestamp(record.began, UTC)
    lines = []
    independent = False
    for path in files:
        try:
            approval = read_approval(path, plan, policy.signers, began)
        except BadSignature as error:
            raise AuditMismatch(f"{path.name} is not a signature of the run's plan ({error})") from None
        verdict = approval.signer
        if policy.signers_given and not verdict.principal:
            raise AuditMismatch(
                f"the plan was approved by {verdict.key}, which is not an allowed signer in {policy.signers[0]}",
                code=Code.RECORD_FOREIGN_KEY,
                next=f"if you trust the key, list it there, without a namespace or with {APPROVAL_NAMESPACE}",
            )
        _audit_limits(approval.limits, record, began, policy)
        by = f"by {verdict.principal}, {verdict.key}" if verdict.principal else f"by {verdict.key}, not checked"
        signed = [f"signed {approval.limits.signed:%Y-%m-%d %H:%M:%S} UTC"] if approval.limits.signed else []
        lines.append(", ".join([by, *signed, *approval.limits.describe()]))
        independent |= _is_second_person(verdict, operator)
    if files and (record.modules or record.edited_files):
        _audit_code(record)
    if policy.second_approver and (record.unknown_effects or not record.checks_only):
        anonymous = not is_listed_person(operator)
        if not files or anonymous or not independent:
            if not files:
                reason = "the run has no signed approval"
            elif anonymous:
                reason = "the record is not signed with the operator's personal key"
            else:
                reason = f"no allowed signer other than the operator, {operator.principal}, approved the plan"
            raise AuditMismatch(
                f"a second approver is required, but {reason}",
                code=Code.APPROVAL_MISSING,
                next="swarmbook explain approval-missing",
            )
    return tuple(lines)


def _audit_limits(limits: Limits, record: Record, began: datetime, policy: Policy) -> None:
    problem = ""
    if limits.expires and began - _START_DELAY > limits.expires:
        problem = "the run started later"
    elif limits.once:
        uses = first_uses(record.folder.resolve().parent) if policy.first_uses is None else policy.first_uses
        # Failed runs may precede the run that used the approval up.
        first = uses.get(limits.once, record.run)
        if first != record.run and not (limits.retry and run_order(record.run) < run_order(first)):
            problem = f"{uses[limits.once]} had already used the approval"
    if problem:
        raise AuditMismatch(
            f"the plan was approved {', '.join(limits.describe())}, but {problem}",
            code=Code.APPROVAL_SPENT,
            next="swarmbook explain approval-spent",
        )


def _audit_code(record: Record) -> None:
    """Detect pinned code that was edited after the run had started."""
    try:
        pinned = read_plan(record.folder / FILE).files
    except UsageError as error:
        raise AuditMismatch(f"{FILE}: {error.what}", EXIT_UNREADABLE) from None
    digests = pinned.digests if pinned else {}
    for path, digest in record.modules:
        if digests.get(path, digest) != digest:
            raise AuditMismatch(
                f"the run executed a version of {path} that was not approved", code=Code.APPROVED_ANOTHER_PLAN
            )
    # No kernel reports scripts and SQL files. An edit to a file that the notebook does not mention raises no alarm, and
    # neither does a rewritten notebook, which is usually the output of a nested run.
    unreported = set(pinned.sources if pinned else ()) - {path for path, _ in record.modules}
    for path in record.edited_files:
        if path in unreported and not path.endswith(".ipynb"):
            raise AuditMismatch(
                f"{path} was edited during the run, which may have executed a version that was not approved",
                code=Code.APPROVED_ANOTHER_PLAN,
            )
