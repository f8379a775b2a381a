"""Choose the nodes of a run if a minority of them does not respond."""

from __future__ import annotations

from collections.abc import Sequence

from swarmbook.base.errors import HostUnreachable
from swarmbook.base.text import join_with_verb
from swarmbook.book.book import Book
from swarmbook.book.missing_nodes import announce_skipped, missing_minority
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.params import Params
from swarmbook.params.without import without_nodes

#: The phases that take a node out of service.
_NEEDS_EVERY_NODE = (PhaseId.ROLLING, PhaseId.DRILL)


def select_nodes(params: Params, numbers: Sequence[str]) -> Params:
    """Return the parameters without a missing minority of the nodes, if the notebooks need only a serving database.

    Raises:
        HostUnreachable: A node is missing, and it is not safe to run the notebooks without it.
    """
    consequence = _consequence(params, numbers)
    disrupts = any(number in _NEEDS_EVERY_NODE for number in numbers)
    skips = all(number in PHASES and PHASES[number].skips_missing_nodes for number in numbers)
    if not (skips or consequence or disrupts):
        return params
    # A parameter file or a notebook can also set `without`.
    if listed := [name for name in params.without if name in params.nodes]:
        params = without_nodes(params, listed)
    with Book("", params) as book:
        missing = missing_minority(book)
    if not missing:
        return params
    subject = join_with_verb(missing, "does", "do")
    start = "start it, or replace it: swarmbook replace PARAMS " + " ".join(missing)
    if disrupts:
        raise HostUnreachable(
            f"{subject} not respond, and stopping another node could cost the quorum; nothing was changed",
            where=", ".join(missing),
            next=start,
        )
    if consequence:
        options = " ".join(f"--without {name}" for name in [*params.without, *missing])
        raise HostUnreachable(
            f"{subject} not respond, and {consequence}; nothing was changed",
            where=", ".join(missing),
            next=f"repeat the command with {options}; or {start}",
        )
    announce_skipped(missing)
    return without_nodes(params, missing)


def _consequence(params: Params, numbers: Sequence[str]) -> str:
    """Return the reason why these notebooks need ``--without`` to skip a node, or an empty string."""
    if PhaseId.RESTORE in numbers:
        return "would keep the old data"
    # These stages install or remove the source's login on every member.
    if PhaseId.MIGRATE in numbers and params.migrate_stage not in ("assess", "copy"):
        return "would not get or remove the source's login"
    return ""
