"""Refuse the signed approvals that have expired or were already used."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.params import Params
from swarmbook.record.approval_file import Limits, SignedApproval
from swarmbook.record.approvals import first_uses
from swarmbook.record.journal import Journal
from swarmbook.record.store import StoreUnavailable, stored_approvals
from swarmbook.state.cluster import Cluster


def usable_approvals(approvals: Sequence[SignedApproval], params: Params, cluster: Cluster) -> list[SignedApproval]:
    """Return the approvals that are within their limits.

    Raises:
        UsageError: There are approvals, but none is usable.
        WorldError: An approval is for one run, and the store cannot be checked.
    """
    uses = _known_uses(params, cluster) if any(approval.limits.once for approval in approvals) else {}
    usable = [approval for approval in approvals if not _problem(approval.limits, uses)]
    if approvals and not usable:
        raise _refusal(approvals[0], _problem(approvals[0].limits, uses))
    return usable


def claim_approvals(approvals: Sequence[SignedApproval], cluster: Cluster) -> None:
    """Check the approvals again, and mark those that any run uses up.

    Call this under the cluster's lock and just before the run, because a prompt can take any time.

    Raises:
        UsageError: An approval has expired, or another process has used it meanwhile.
    """
    for approval in approvals:
        if problem := _problem(approval.limits, uses={}):
            raise _refusal(approval, problem)
    journal = Journal(cluster.root, cluster.name)
    for approval in approvals:
        limits = approval.limits
        if limits.retry:
            is_used = limits.once in journal.claimed_approvals()
        else:
            is_used = bool(limits.once) and not journal.claim_approval(limits.once)
        if is_used:
            raise _refusal(approval, "another run on this computer has just used it")


def use_up_approvals(approvals: Sequence[SignedApproval], cluster: Cluster) -> None:
    """Mark the approvals for one successful run as used. Call this before the cluster's lock is released."""
    for approval in approvals:
        if approval.limits.retry:
            Journal(cluster.root, cluster.name).claim_approval(approval.limits.once)


def _known_uses(params: Params, cluster: Cluster) -> dict[str, str]:
    uses = dict.fromkeys(Journal(cluster.root, cluster.name).claimed_approvals(), "a run on this computer")
    if params.runs_store:
        try:
            stored = stored_approvals(params.runs_store, cluster.name, params.wait_timeout)
        except StoreUnavailable as reason:
            raise WorldError(
                "the approval is for one run, and the store could not be checked for an earlier use; nothing was run",
                where=params.runs_store,
                seen=str(reason),
                next="repeat the command when the store is reachable, or have the plan approved with --repeat",
            ) from None
        for run, content, summary in stored:
            if (limits := Limits.of(content)).is_used_by(summary):
                uses[limits.once] = f"{run} in the store"
    return uses | first_uses(cluster.root / "runs" / cluster.name)


def _problem(limits: Limits, uses: Mapping[str, str]) -> str:
    if limits.expires and datetime.now(UTC) > limits.expires:
        return "it has expired"
    if limits.once and limits.once in uses:
        return f"it was used by {uses[limits.once]}"
    return ""


def _refusal(approval: SignedApproval, problem: str) -> UsageError:
    plan_file = str(approval.path).rpartition(".approval-")[0]
    return UsageError(
        "the approval is no longer valid; nothing was run",
        where=str(approval.path),
        seen=f"approved {', '.join(approval.limits.describe())}; {problem}",
        next=f"have the plan approved again: swarmbook approve {shell_quoted(plan_file)}",
        code=Code.APPROVAL_SPENT,
    )
