"""Choose the nodes of a run if a minority of them does not respond."""

from collections.abc import Sequence

from swarmbook.base.errors import HostUnreachable
from swarmbook.base.terminal import say
from swarmbook.base.text import join_with_verb
from swarmbook.book.book import Book
from swarmbook.book.missing_nodes import announce_skipped, missing_minority
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.params import Params
from swarmbook.params.without import without_nodes

#: The phases that need every node, each with the reason.
_REFUSALS = {
    PhaseId.ROLLING: "restarting another node could cost the quorum",
    PhaseId.DRILL: "another fault could cost the quorum",
    PhaseId.SCALE: "changing the membership could cost the quorum",
}
_NEED_NO_MANAGER = {PhaseId.BACKUP, PhaseId.RESTORE_COPY, PhaseId.ALTER, PhaseId.MIGRATE, PhaseId.SET_ASIDE}


def select_nodes(params: Params, numbers: Sequence[str]) -> Params:
    """Return the parameters without a missing minority of the nodes, if the notebooks need only a serving database.

    Raises:
        HostUnreachable: A node is missing, and it is not safe to run the notebooks without it.
    """
    if len(params.without) >= len(set(params.nodes) - set(params.without)):
        say("warning: half of the nodes or more are skipped, so the lock cannot exclude a second operator", err=True)
    refusal = _refusal(numbers)
    consequence = _consequence(params, numbers)
    skips = all(number in PHASES and PHASES[number].skips_missing_nodes for number in numbers)
    if not (skips or consequence or refusal):
        return params
    # A parameter file or a notebook can also set `without`.
    if listed := [name for name in params.without if name in params.nodes]:
        params = without_nodes(params, listed)
    with Book("", params) as book:
        missing = missing_minority(book)
    if not missing:
        return params
    if not (refusal or consequence):
        announce_skipped(missing)
        return without_nodes(params, missing, needs_manager=not set(numbers) <= _NEED_NO_MANAGER)
    repair = f"start the machine, or replace it: swarmbook replace PARAMS {' '.join(missing)}"
    options = " ".join(f"--without {name}" for name in [*params.without, *missing])
    raise HostUnreachable(
        f"{join_with_verb(missing, 'does', 'do')} not respond, and {refusal or consequence}; nothing was changed",
        where=", ".join(missing),
        next=repair if refusal else f"repeat the command with {options}; or {repair}",
    )


def _refusal(numbers: Sequence[str]) -> str:
    """Return the reason why these notebooks need every node, or an empty string."""
    if PhaseId.DESTROY in numbers and PhaseId.GALERA in numbers:
        return "would return to the new cluster with the old data and secrets"
    return next((_REFUSALS[number] for number in numbers if number in _REFUSALS), "")


def _consequence(params: Params, numbers: Sequence[str]) -> str:
    """Return the reason why these notebooks need ``--without`` to skip a node, or an empty string."""
    if PhaseId.RESTORE in numbers:
        return "would keep the old data"
    if PhaseId.ROTATE in numbers:
        return "would keep the old secrets"
    if PhaseId.DESTROY in numbers:
        return "would keep the cluster's data and secrets"
    # These stages install or remove the source's login on every member.
    if PhaseId.MIGRATE in numbers and params.migrate_stage not in ("assess", "copy"):
        return "would not get or remove the source's login"
    if PhaseId.STANDBY in numbers and PhaseId.GALERA in numbers:
        return "would not get the source's certificates"
    return ""
