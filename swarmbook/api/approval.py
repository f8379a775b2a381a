"""Prompt for the approval of changes that cost money or destroy data."""

import socket
import sys

import click

from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, UsageError
from swarmbook.base.terminal import say
from swarmbook.base.text import format_count
from swarmbook.model.change import Action, Word, typed
from swarmbook.model.plan import Approval, Plan
from swarmbook.record.environment import user
from swarmbook.render.changes import sentence

_HEADINGS_BY_WORD = {
    Word.ORDER: "The following will be ordered and charged to your account:",
    Word.LOSE: "The following will be permanently lost:",
    Word.PROMOTE: "This cluster will accept writes instead of its source cluster:",
    Word.REPLACE: "Every other copy of the cluster's directory will stop working:",
    Word.RESTORE: "The following will be replaced with the contents of the snapshot:",
}
_DEFAULT_HEADING = "The following will be permanently removed:"


def approve(plan: Plan, *, yes: bool, digest: str | None, err: bool = False) -> list[Approval]:
    """List the changes in a plan that need approval, and ask for it.

    Args:
        yes: Approve without a prompt.
        digest: The plan's digest, if the plan was approved beforehand.
        err: Print the list on standard error.

    Raises:
        UsageError: The digest belongs to a different plan.
        ConfirmationMissing: The confirmation was not typed, or there is no terminal.
    """
    if digest is not None and not plan.approved_by(digest):
        short = " (at least 16 characters are required)" if len(digest.removeprefix("sha256:")) < 16 else ""
        raise UsageError(
            "the approval is for a different plan; nothing was changed",
            where=f"cluster {plan.cluster}",
            wanted=plan.digest,
            seen=digest + short,
            next="run swarmbook plan PARAMS, review the new plan, and approve its digest",
            code=Code.APPROVED_ANOTHER_PLAN,
        )
    approvals = []
    for word, changes in plan.changes_by_word().items():
        items = [f"{change.host}: {sentence(change)}" for change in changes]
        custom = any(change.action is Action.CUSTOM for change in changes)
        say(
            "The following changes are destructive:" if custom else _HEADINGS_BY_WORD.get(word, _DEFAULT_HEADING),
            err=err,
        )
        for item in items:
            say(f"  {item}", err=err)
        if word is Word.ORDER:
            new = [cost for cost in plan.costs if cost.new]
            monthly = sum(cost.monthly for cost in new)
            price = f"{monthly:.2f} a month" if monthly else f"{sum(cost.hourly for cost in new):.3f} an hour"
            known = all(cost.priced for cost in new)
            say(f"  {format_count(len(new), 'machine')}, {price if known else 'price not known'}", err=err)
        approvals.append(
            Approval(
                word,
                f"{user()}@{socket.gethostname()}",
                _obtain_approval(plan, word=word, confirmation=typed(word, changes), yes=yes, digest=digest),
                tuple(items),
            )
        )
    return approvals


def _obtain_approval(plan: Plan, word: Word, confirmation: str, yes: bool, digest: str | None) -> str:
    if digest is not None:
        return f"--approve {digest}"
    needs_amount = word is Word.LOSE  # the user must type how many transactions are lost; --yes is not enough
    if yes and not needs_amount:
        return "--yes"
    if not sys.stdin.isatty():
        raise ConfirmationMissing(
            "not confirmed; nothing was changed",
            where=f"cluster {plan.cluster}",
            wanted=f"{confirmation} typed at the prompt, or {'' if needs_amount else '--yes, or '}--approve with the plan's digest",
            next=f"repeat the command in a terminal, or add --approve {plan.digest}"
            if needs_amount
            else "repeat the command with --yes, or run swarmbook plan PARAMS and pass its digest to --approve",
        )
    if click.prompt(f"Type {confirmation} to continue", default="", show_default=False).strip() != confirmation:
        raise ConfirmationMissing(
            "not confirmed; nothing was changed",
            where=f"cluster {plan.cluster}",
            wanted=confirmation,
            next="repeat the command and type the confirmation exactly as shown",
        )
    return "typed"
