"""Find signs of divergence in a member's data folder: data that was moved aside, or the record of an eviction."""

from collections.abc import Mapping, Sequence

from swarmbook.agent.paths import EVICTED_MARKER
from swarmbook.base.codes import Code
from swarmbook.model.checks import Check
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, names

DATADIR_PREFIX = "forked-"


def diverged_datadirs_probe(folder: str) -> Probe[tuple[str, ...] | None]:
    """Build a probe for signs of divergence in a data folder. The probe returns None if the folder is unreadable."""
    script = sh(
        """all=$(ls -1 @{folder} 2>/dev/null) || exit 0
echo "$all" | grep -x -e 'forked-[A-Za-z0-9_.:-]*' -e @{evicted} | as forked""",
        folder=folder,
        evicted=EVICTED_MARKER.name,
    )

    def read(facts: Facts) -> tuple[str, ...] | None:
        return names(facts["forked"]) if "forked" in facts else None

    return Probe(script, read)


def diverged_datadir_checks(folder: str, by_node: Mapping[str, Sequence[str] | None]) -> list[Check]:
    """Check that no member has a diverged data directory, which may hold the only copy of acknowledged commits."""
    rows = []
    for node, traces in by_node.items():
        datadirs = traces and [each for each in traces if each != EVICTED_MARKER.name]
        if traces and EVICTED_MARKER.name in traces:
            actual = f"recorded in {folder}/{EVICTED_MARKER.name}"
            rows.append(
                Check(
                    node, "evictions by a schema change", wanted="none", seen=actual, ok=False, code=Code.MEMBER_EVICTED
                )
            )
        actual = (
            f"{folder} cannot be read"
            if datadirs is None
            else ", ".join(f"{folder}/{each}" for each in datadirs) or "none"
        )
        code = Code.DIVERGED_DATA if datadirs else Code.CHECK_FAILED
        rows.append(
            Check(node, "diverged data directories", wanted="none", seen=actual, ok=actual == "none", code=code)
        )
    return rows
