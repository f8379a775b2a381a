"""The error for a point in time that cannot be restored."""

from __future__ import annotations

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import typed
from swarmbook.model.pitr import Moment, Refusal, Why

__all__ = ["out_of_reach"]

_NEAREST = {
    Why.NO_BACKUP: "the earliest point",
    Why.NO_GTID: "the earliest point",
    Why.AMBIGUOUS: "that earlier history",
}


def out_of_reach(refusal: Refusal, moment: Moment, owner: str, repository: str) -> UsageError:
    """Build the error for a target that cannot be restored.

    Args:
        refusal: The reason.
        moment: The target.
        owner: The cluster and database.
        repository: Where the archive is.
    """
    gap = refusal.why is Why.GAP
    then = "swarmbook archive PARAMS" if refusal.why is Why.UNRECORDED else "swarmbook backup PARAMS"
    if refusal.nearest:
        which = _NEAREST.get(refusal.why, "the latest point before it")
        then = f"to restore {which}: swarmbook restore PARAMS --to {typed(refusal.nearest)}"
    if refusal.why in (Why.AFTER_THE_END, Why.AMBIGUOUS):
        then = f"if the cluster is running, run swarmbook archive PARAMS and try again; {then}"
    return UsageError(
        f"{moment} is {'after a gap in' if gap else 'outside'} the archive; nothing was changed",
        where=repository,
        wanted=f"a backup of {owner}, and every transaction from that backup to the target",
        seen=f"missing: GTID {refusal.gap}" if gap else refusal.why.value,
        next=then,
        code=Code.MOMENT_BEHIND_GAP if gap else Code.MOMENT_OUTSIDE,
    )
