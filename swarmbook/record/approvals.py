"""Create, record and audit a second person's signature on a plan."""

from __future__ import annotations

import hashlib
import tempfile
from collections.abc import Sequence
from datetime import datetime, timezone
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.model.plan import DIGEST_PREFIX, FILE, Plan
from swarmbook.model.record import Record
from swarmbook.record.mismatch import AuditMismatch
from swarmbook.record.policy import Policy
from swarmbook.record.signing import (
    CLUSTER_PRINCIPAL_PREFIX,
    BadSignature,
    CannotSign,
    SignatureInfo,
    SigningKey,
    verify,
)

#: The SSH signature namespace of approvals. It differs from the namespace of records and plans, so that the author's
#: signature on a plan cannot be reused as an approval.
APPROVAL_NAMESPACE = "swarmbook-approval"


def sign_approval(file: Path, plan: Plan, signing: SigningKey) -> Path:
    """Sign a plan with a personal key, and return the signature's file, which is written beside the plan.

    Raises:
        UsageError: No personal key is available, or it cannot sign.
    """
    try:
        if not signing.is_personal:
            raise CannotSign("no personal key was given, and the cluster's key is shared by all operators")
        signature = signing.sign(plan.canonical(), APPROVAL_NAMESPACE)
        suffix = hashlib.sha256(signing.fingerprint().encode()).hexdigest()[:8]
    except CannotSign as reason:
        raise UsageError(
            "the plan was not approved",
            seen=str(reason),
            next=f"swarmbook approve {shell_quoted(file)} --signing-key ~/.ssh/id_ed25519",
        ) from None
    target = file.with_name(f"{file.name}.approval-{suffix}.sig")
    write_atomic(target, signature)
    return target


def signatures_of(file: Path, plan: Plan, signers: Sequence[Path]) -> list[tuple[Path, SignatureInfo]]:
    """Return the signed approvals stored next to a plan file.

    Each approval comes with its signing key. The key's owner is included if one of the allowed_signers files in
    ``signers`` lists the key.

    Raises:
        UsageError: An approval is for a different plan.
    """
    approvals = []
    for path in sorted(path for path in file.parent.iterdir() if path.name.startswith(f"{file.name}.approval-")):
        try:
            approvals.append((path, verify(plan.canonical(), path, signers, namespace=APPROVAL_NAMESPACE)))
        except BadSignature as error:
            raise UsageError(
                "the approval is for a different plan; nothing was changed",
                where=str(path),
                seen=str(error),
                next=f"delete that file, and have the plan approved again: swarmbook approve {shell_quoted(file)}",
                code=Code.APPROVED_ANOTHER_PLAN,
            ) from None
    return approvals


def missing_approval_reason(file: Path | None, plan: Plan | None, signing: SigningKey, approvers: Path) -> str:
    """Return the reason why a run lacks the second approval that ``approvers`` requires; empty if the run has it."""
    if file is None or plan is None or plan.partial:
        return "the run has no approved plan"
    if not signing.is_personal:
        return "the operator has no personal signing key"
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
        # Sign a test message to identify the operator, because only a signature proves that the operator holds the key.
        proof = Path(folder, "proof")
        message = b"operator"
        try:
            proof.write_bytes(signing.sign(message, trust=False))
        except CannotSign as reason:
            return f"the operator's key cannot sign: {reason}"
        operator = verify(message, proof, [approvers])
    if not operator.principal:
        return f"the operator's key, {operator.key}, is not listed"
    if not any(_is_second_person(verdict, operator) for _, verdict in signatures_of(file, plan, [approvers])):
        return f"no listed person other than the operator, {operator.principal}, approved the plan"
    return ""


def _is_second_person(approver: SignatureInfo, operator: SignatureInfo) -> bool:
    is_person = bool(approver.principal) and not approver.principal.startswith(CLUSTER_PRINCIPAL_PREFIX)
    return is_person and approver.key != operator.key and approver.principal != operator.principal


def audit_approvals(record: Record, operator: SignatureInfo, policy: Policy) -> tuple[str, ...]:
    """Verify the signed approvals in a run's folder, and describe each. ``operator`` is the signer of the record.

    Raises:
        AuditMismatch: An approval is invalid or not allowed, or a required one is missing.
    """
    files = sorted(record.folder.glob(f"{FILE}.approval-*"))
    plan = (record.folder / FILE).read_bytes() if files else b""
    if files and (record.plan is None or record.plan.digest != DIGEST_PREFIX + hashlib.sha256(plan).hexdigest()):
        raise AuditMismatch(f"{FILE} is not the plan that the ledger names")
    began = datetime.fromtimestamp(record.began, timezone.utc)
    lines = []
    independent = False
    for path in files:
        try:
            verdict = verify(plan, path, policy.signers, began, namespace=APPROVAL_NAMESPACE)
        except BadSignature as error:
            raise AuditMismatch(f"{path.name} is not a signature of the run's plan ({error})") from None
        if policy.signers_given and not verdict.principal:
            raise AuditMismatch(
                f"the plan was approved by {verdict.key}, which is not an allowed signer in {policy.signers[0]}",
                code=Code.RECORD_FOREIGN_KEY,
                next=f"if you trust the key, list it there, without a namespace or with {APPROVAL_NAMESPACE}",
            )
        lines.append(
            f"by {verdict.principal}, {verdict.key}" if verdict.principal else f"by {verdict.key}, not checked"
        )
        independent |= _is_second_person(verdict, operator)
    if policy.second_approver and (record.unknown_effects or not record.checks_only):
        anonymous = not operator.principal or operator.principal.startswith(CLUSTER_PRINCIPAL_PREFIX)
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
