"""Verify a record before resuming it, and a plan before applying it.

An untrusted record or plan is accepted only if the operator supplies the parameters and no notebook is destructive. The
file then only selects the notebooks to run, so none of its content reaches a host.
"""

from collections.abc import Iterable
from pathlib import Path

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.files import write_atomic
from swarmbook.base.text import shell_quoted
from swarmbook.model.ledger import Chain, read_run
from swarmbook.model.plan import FILE as PLAN_FILE
from swarmbook.model.plan import Plan
from swarmbook.model.registry import PHASES
from swarmbook.model.rundir import approvers_files
from swarmbook.record import chain as links
from swarmbook.record import manifest
from swarmbook.record.approvals import is_listed_person, signatures_of
from swarmbook.record.audit import audit
from swarmbook.record.journal import Journal
from swarmbook.record.mismatch import EXIT_UNTRUSTED, AuditMismatch
from swarmbook.record.policy import policy_for, signers_from_environment
from swarmbook.record.signing import (
    CLUSTER_PRINCIPAL_PREFIX,
    BadSignature,
    SigningKey,
    add_allowed_signer,
    allowed_signers,
    verify_text,
)

#: The suffix of a plan's signature file.
SIGNATURE_SUFFIX = ".sig"
_REPLAN_COMMAND = "swarmbook plan PARAMS --out FILE"


def require_trusted_run(folder: Path, root: Path, numbers: Iterable[str], cluster: str | None = None) -> Chain:
    """Refuse to resume a run that fails verification or is not trusted.

    A killed run is trusted if this computer's journal confirms its ledger. A finished run, from any computer, is
    trusted if an audit accepts its signature.

    Args:
        numbers: The notebooks that resuming would run.
        cluster: The cluster in the operator's parameter file; None if no file was given.

    Returns:
        The trusted part of the ledger. For a killed run, that part ends at the last hash in the journal, because anyone
            could have appended the later lines.
    """
    policy = policy_for(folder, root, cluster=cluster)
    chain = read_run(folder)
    try:
        links.check_identity(chain, policy)
        if (journaled := links.ledger_up_to_journaled_head(chain, policy)) is not None:
            return journaled
    except AuditMismatch as mismatch:
        raise _not_trusted_error(
            "the run",
            where=folder,
            reason=str(mismatch),
            code=mismatch.code,
            next=f"swarmbook audit {shell_quoted(folder)}",
        ) from None
    if (folder / manifest.FILE).exists():
        report = audit(folder, root, cluster=cluster)
        if report.exit_code == 0:
            return chain
        if report.exit_code != EXIT_UNTRUSTED:
            raise _not_trusted_error(
                "the run",
                where=folder,
                reason=report.finding,
                code=Code(report.code),
                next=f"swarmbook audit {shell_quoted(folder)}",
            )
        reason = report.finding
    else:
        reason = "it was killed before it was signed, and it was not started on this computer"
    if cluster is None or _is_destructive(numbers):
        raise _not_trusted_error(
            "the run",
            where=folder,
            reason=reason,
            code=Code.RECORD_NOT_VOUCHED,
            next=_resume_advice(f"--resume {shell_quoted(folder)}", cluster),
        )
    return chain


def require_trusted_plan(file: Path, plan: Plan, root: Path, *, given: bool, digest: bool) -> None:
    """Refuse an untrusted plan, because a plan contains the parameters for the run.

    Args:
        given: Whether the operator also gave a parameter file, with the same values.
        digest: Whether the operator gave the plan's digest, which is compared before the run starts.
    """
    signature = file.with_name(file.name + SIGNATURE_SUFFIX)
    if digest and not signature.exists():
        return
    signer_files = plan_signers(root, plan.cluster)
    if file.name == PLAN_FILE and (file.parent / manifest.FILE).exists():
        report = audit(file.parent, root)
        if report.exit_code == 0:
            return
        if report.exit_code != EXIT_UNTRUSTED:
            raise _not_trusted_error(
                "the plan",
                where=file,
                reason=report.finding,
                code=Code(report.code),
                next=f"swarmbook audit {shell_quoted(file.parent)}",
            )
        reason = report.finding
    elif signature.exists():
        try:
            verdict = verify_text(plan.canonical(), signature.read_bytes(), signer_files, cluster=plan.cluster)
        except BadSignature as error:
            raise _not_trusted_error(
                "the plan",
                where=signature,
                reason=f"the signature does not match the plan ({error})",
                code=Code.RECORD_CHANGED,
                next=_REPLAN_COMMAND,
            ) from None
        if verdict.principal or digest or _has_trusted_approval(file, plan, signer_files):
            return
        known = f" in {', '.join(map(str, signer_files))}" if signer_files else ": there is no allowed signers file"
        reason = f"signed by {verdict.key}, which is not an allowed signer of cluster {plan.cluster}{known}"
        if signer_files:
            raise _not_trusted_error(
                "the plan", where=file, reason=reason, code=Code.RECORD_FOREIGN_KEY, next=_REPLAN_COMMAND
            )
    elif _has_trusted_approval(file, plan, signer_files):
        return
    else:
        reason = "unsigned, and no listed person has approved it"
    if not given or _is_destructive(plan.notebooks):
        next = f"review the plan (less {shell_quoted(file)}), then: swarmbook run --plan {shell_quoted(file)} --approve {plan.digest}"
        raise _not_trusted_error("the plan", where=file, reason=reason, code=Code.RECORD_NOT_VOUCHED, next=next)


def plan_signers(root: Path, cluster: str) -> list[Path]:
    """List the files of the keys that may sign or approve a plan. In CI, the checkout is not the project folder."""
    if named := signers_from_environment():
        return allowed_signers(root, cluster, named)
    files = [*approvers_files(root, Path.cwd()), *allowed_signers(root, cluster)]
    return list(dict.fromkeys(files))


def _has_trusted_approval(file: Path, plan: Plan, signers: list[Path]) -> bool:
    return any(is_listed_person(approval.signer) for approval in signatures_of(file, plan, signers))


def sign_plan(file: Path, signing: SigningKey) -> str:
    """Write a signature next to a plan's file, and return one line that describes it.

    Raises:
        CannotSign: The key or the agent failed to sign.
    """
    write_atomic(file.with_name(file.name + SIGNATURE_SUFFIX), signing.sign(file.read_bytes()))
    return f"signed by {signing.fingerprint()} ({signing.source})"


def remember_signer(folder: Path, root: Path, cluster: str | None = None) -> None:
    """Trust the key that signed an audited run, so that the key is accepted for all runs of that cluster.

    The operator must have confirmed the key with the signer. By default, the cluster is derived from the folder's
    location.

    Raises:
        UsageError: The run is unsigned or lacks its signer's key, or its cluster is unknown.
    """
    policy = policy_for(folder, root, cluster=cluster)
    signer = folder / manifest.SIGNER_FILE
    if not (folder / manifest.SIGNATURE).is_file() or not signer.is_file():
        raise UsageError(
            "there is no key to remember",
            where=str(folder),
            wanted=f"{manifest.SIGNATURE} and {manifest.SIGNER_FILE}",
            seen="an unsigned run",
            next=f"swarmbook audit {shell_quoted(folder)}",
        )
    try:
        signers_file = Journal(root, policy.cluster).signers
    except ValueError as error:
        raise UsageError(
            "a cluster name is required to remember the key",
            where=str(folder),
            seen=str(error),
            next="swarmbook audit RUN --cluster NAME --remember",
        ) from None
    add_allowed_signer(signers_file, f"{CLUSTER_PRINCIPAL_PREFIX}{policy.cluster}", signer.read_text("utf-8"))


def _is_destructive(numbers: Iterable[str]) -> bool:
    """Tell whether any of these notebooks may destroy something. A user's notebook always counts as destructive."""
    return any(number not in PHASES or PHASES[number].is_destructive for number in numbers)


def _resume_advice(option: str, cluster: str | None) -> str:
    if cluster is not None:
        return "a destructive run cannot be resumed from an untrusted record; start a new run: swarmbook destroy PARAMS"
    return f"pass your own parameter file as well: swarmbook run PARAMS {option}"


def _not_trusted_error(what: str, where: Path, reason: str, code: Code, next: str) -> UsageError:
    return UsageError(
        f"{what} is not trusted",
        where=str(where),
        wanted="a run or plan that was signed by an allowed signer, recorded on this computer, or approved by its digest",
        seen=reason,
        next=next,
        code=code,
    )
