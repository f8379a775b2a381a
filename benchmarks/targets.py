"""What the book's speed is held against, and what stands in the way where it misses; pure."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from benchmarks.build import Measured, Size


#: What is aimed at: seconds for three nodes; that, over the floor's; how many times three nodes' a larger lab may take; seconds of a second run.
THREE_NODES_S, TO_FLOOR = 30.0, 0.5
TO_THREE: Mapping[int, float] = {7: 1.4, 15: 3.0}
SECOND_RUN_S: Mapping[int, float] = {3: 5.0, 7: 8.0}
#: Seconds of a notebook beyond its steps.
NOTEBOOK_S = 0.5
#: Seconds for three nodes where no image is built yet; seconds by which a wait may end late.
COLD_S, LATE_S = 90.0, 0.2


@dataclass(frozen=True)
class Target:
    """One target.

    Args:
        what: What was measured.
        wanted: What is aimed at, in words.
        seen: What it came to, in words.
        met: None when it was not measured.
        why: What stands in the way, where it was missed.
    """

    what: str
    wanted: str
    seen: str
    met: bool | None
    why: str = ""

    @property
    def verdict(self) -> str:
        """In a word."""
        return "not measured" if self.met is None else "met" if self.met else "missed"


def obstacle(wall_s: float, least_s: float, most_s: float) -> str:
    """Say what keeps a run from being as fast as it should be, and by how much.

    Args:
        wall_s: Seconds that it took.
        least_s: ... and would take if no core ever waited.
        most_s: ... and may take.
    """
    if wall_s <= most_s:
        return ""
    if least_s > most_s:
        return f"CPU: {least_s:.1f} s per core; the target is {most_s:.1f} s"
    return f"waiting: {wall_s - least_s:.1f} s; CPU: {least_s:.1f} s per core; the target is {most_s:.1f} s"


def targets(sizes: Sequence[Size], cold: Measured | None = None) -> list[Target]:
    """Compare what was measured with what is aimed at.

    Args:
        sizes: With warm images.
        cold: A run that had to build them, if there was one.
    """
    by = {size.nodes: size for size in sizes}
    found = [*_three(by.get(3)), *(_larger(nodes, times, by) for nodes, times in TO_THREE.items())]
    return [*found, *map(_again, sizes), *map(_notebook, sizes), *map(_late, sizes), _cold(cold)]


def _notebook(size: Size) -> Target:
    costs = ((cost, name, run) for run in (size.fresh, size.again) for name, cost in run.costs.items())
    cost, name, run = max(costs, key=lambda each: each[0])
    others = max((each for other, each in run.costs.items() if other != name), default=0.0)
    why = f"kernels and imports: {run.kernel_seconds + run.import_seconds:.1f} s in total; next highest overhead: {others:.2f} s"
    what, met = f"notebook overhead, {size.nodes} nodes", cost <= NOTEBOOK_S
    return Target(what, f"at most {NOTEBOOK_S} s", f"{cost:.2f} s ({name[:2]})", met, "" if met else why)


def _late(size: Size) -> Target:
    late = max(size.fresh.late_seconds, size.again.late_seconds)
    why = "" if late <= LATE_S else "the polling interval grows after a slow poll, and after 20 s of waiting"
    return Target(f"final polling interval, {size.nodes} nodes", f"at most {LATE_S} s", f"{late:.2f} s", not why, why)


def _cold(run: Measured | None) -> Target:
    what, wanted = "3 nodes without images (make prune bench)", f"at most {COLD_S:.0f} s"
    if run is None:
        return Target(what, wanted, "", None)
    why = obstacle(run.wall_seconds, run.bound_seconds, COLD_S)
    if why:
        why += f"; notebook 01, which builds the images, takes {next(iter(run.phases.values())):.1f} s"
    return Target(what, wanted, f"{run.wall_seconds:.1f} s", not why, why)


def _three(size: Size | None) -> list[Target]:
    first = ("build and verify, 3 nodes", f"at most {THREE_NODES_S:.0f} s")
    floor = ("... relative to raw docker commands", f"at most {TO_FLOOR} times")
    if size is None:
        return [Target(*first, "", None), Target(*floor, "", None)]
    wall, least = size.fresh.wall_seconds, size.fresh.bound_seconds
    found = [Target(*first, f"{wall:.1f} s", wall <= THREE_NODES_S, obstacle(wall, least, THREE_NODES_S))]
    if not size.floor_walls:
        return [*found, Target(*floor, "", None)]
    raw = statistics.median(size.floor_walls)
    most = TO_FLOOR * raw
    return [*found, Target(*floor, f"{wall / raw:.2f} ({raw:.1f} s)", wall <= most, obstacle(wall, least, most))]


def _larger(nodes: int, times: float, by: Mapping[int, Size]) -> Target:
    what, wanted = f"build and verify, {nodes} nodes", f"at most {times:g} times the 3-node build"
    if 3 not in by or nodes not in by:
        return Target(what, wanted, "", None)
    three, run = by[3].fresh.wall_seconds, by[nodes].fresh
    wall, most = run.wall_seconds, times * three
    seen = f"{wall / three:.2f} times ({wall:.1f} s)"
    return Target(what, wanted, seen, wall <= most, obstacle(wall, run.bound_seconds, most))


def _again(size: Size) -> Target:
    run, most = size.again, SECOND_RUN_S.get(size.nodes, float("inf"))
    wanted = "0 changes" if most == float("inf") else f"at most {most:g} s, 0 changes"
    why = obstacle(run.wall_seconds, run.bound_seconds, most)
    if why and size.empty_walls:
        why += f"; the notebooks without any step take {statistics.median(size.empty_walls):.1f} s"
    return Target(
        f"second run, {size.nodes} nodes",
        wanted,
        f"{run.wall_seconds:.1f} s, {run.changes} changes",
        run.wall_seconds <= most and run.changes == 0,
        why,
    )
