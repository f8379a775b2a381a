"""Data that a member has set aside, since the cluster went on after an outage without its last commits (decision 0066)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from swarmbook.access.commands import sh
from swarmbook.access.probe import Probe, names
from swarmbook.model.checks import Check

__all__ = ["forked_in", "forked_rows"]


def forked_in(folder: str) -> Probe[tuple[str, ...]]:
    """Ask for the names of such datadirs.

    Args:
        folder: A member's data folder on its node.
    """
    script = sh("ls -1 @{folder} 2>/dev/null | grep '^forked-[0-9TZ]*$' | as forked", folder=folder)
    return Probe(script, lambda facts: names(each for each in facts["forked"] if each))


def forked_rows(folder: str, found: Mapping[str, Sequence[str]]) -> list[Check]:
    """Give each such datadir a row. None fails: the cluster is whole, and only a person can say what those commits are worth.

    Args:
        folder: The members' data folder.
        found: What :func:`forked_in` gave, by node.
    """
    return [
        Check(node, "commits that the cluster lacks, to know", "-", f"kept in {folder}/{each}", True)
        for node, kept in found.items()
        for each in kept
    ]
