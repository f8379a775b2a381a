"""Prompt for the approval of changes that cost money or destroy data."""

from __future__ import annotations

import socket
import sys

import click

from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, UsageError
from swarmbook.base.terminal import say
from swarmbook.base.text import many
from swarmbook.model.change import Action, Word, typed
from swarmbook.model.plan import Approval, Plan
from swarmbook.record.evidence import user
from swarmbook.render.changes import sentence

_HEADS = {
    Word.ORDER: "The following will be ordered and charged to your account:",
    Word.LOSE: "The following will be permanently lost:",
    Word.PROMOTE: "This cluster will accept writes instead of its source cluster:",
    Word.RESTORE: "The following will be replaced with the contents of the snapshot:",
}
_HEAD = "The following will be permanently removed:"


def approve(plan: Plan, *, yes: bool, digest: str | None, err: bool = False) -> list[Approval]:
    """Ask for approval of everything in a plan that needs it; list it first.

    Args:
        plan: What would be done.
        yes: Do not ask.
        digest: The digest of the plan, if it was approved elsewhere.
        err: Name it on standard error.

    Raises:
        UsageError: The digest is another plan's.
        ConfirmationMissing: The word was not typed, or there is no terminal to type it on.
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
    for word, changes in plan.words().items():
        things = [f"{change.host}: {sentence(change)}" for change in changes]
        custom = any(change.action is Action.CUSTOM for change in changes)
        say("The following changes are destructive:" if custom else _HEADS.get(word, _HEAD), err=err)
        for thing in things:
            say(f"  {thing}", err=err)
        if word is Word.ORDER:
            new = [cost for cost in plan.costs if cost.new]
            monthly = sum(cost.monthly for cost in new)
            price = f"{monthly:.2f} a month" if monthly else f"{sum(cost.hourly for cost in new):.3f} an hour"
            known = all(cost.priced for cost in new)
            say(f"  {many(len(new), 'machine')}, {price if known else 'price not known'}", err=err)
        approvals.append(
            Approval(
                word,
                f"{user()}@{socket.gethostname()}",
                _how(plan, word, typed(word, changes), yes, digest),
                tuple(things),
            )
        )
    return approvals


def _how(plan: Plan, word: Word, wanted: str, yes: bool, digest: str | None) -> str:
    if digest is not None:
        return f"--approve {digest}"
    counts = word is Word.LOSE  # what is lost is said yes to by its number, or not at all
    if yes and not counts:
        return "--yes"
    if not sys.stdin.isatty():
        raise ConfirmationMissing(
            "not confirmed; nothing was changed",
            where=f"cluster {plan.cluster}",
            wanted=f"{wanted} typed at the prompt, or {'' if counts else '--yes, or '}--approve with the plan's digest",
            next=f"repeat the command in a terminal, or add --approve {plan.digest}"
            if counts
            else "repeat the command with --yes, or run swarmbook plan PARAMS and pass its digest to --approve",
        )
    if click.prompt(f"Type {wanted} to continue", default="", show_default=False).strip() != wanted:
        raise ConfirmationMissing(
            "not confirmed; nothing was changed",
            where=f"cluster {plan.cluster}",
            wanted=wanted,
            next="repeat the command and type the confirmation exactly as shown",
        )
    return "typed"
