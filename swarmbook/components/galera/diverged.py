"""Data directories that a member has set aside because they hold transactions that the cluster lacks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from swarmbook.base.codes import Code
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, names


def forked_in(folder: str) -> Probe[tuple[str, ...] | None]:
    """List the diverged data directories on a node; None if the folder cannot be read.

    Args:
        folder: A member's data folder on its node.
    """
    script = sh(
        """all=$(ls -1 @{folder} 2>/dev/null) || exit 0
echo "$all" | grep '^forked-[A-Za-z0-9_.:-]*$' | as forked""",
        folder=folder,
    )

    def read(facts: Facts) -> tuple[str, ...] | None:
        return names(facts["forked"]) if "forked" in facts else None

    return Probe(script, read)


def forked_rows(folder: str, found: Mapping[str, Sequence[str] | None]) -> list[Check]:
    """Check that no member has a diverged data directory, which may hold the only copy of acknowledged commits.

    Args:
        folder: The members' data folder.
        found: The result of :func:`forked_in`, by node.
    """
    rows = []
    for node, kept in found.items():
        seen = f"{folder} cannot be read" if kept is None else ", ".join(f"{folder}/{each}" for each in kept) or "none"
        code = Code.DIVERGED_DATA if kept else Code.CHECK_FAILED
        rows.append(Check(node, "diverged data directories", "none", seen, seen == "none", code))
    return rows
