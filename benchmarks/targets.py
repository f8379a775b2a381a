"""The speed targets, and the bottleneck behind each missed one (pure)."""

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from benchmarks.build_results import RunTimings, SizeResult

#: The target duration of a three-node build, in seconds.
MAX_THREE_NODE_BUILD_S = 30.0
#: The target ratio between a three-node build and the same build with raw docker commands.
MAX_RATIO_TO_BASELINE = 0.5
MAX_RATIO_TO_THREE_NODES: Mapping[int, float] = {7: 1.4, 15: 3.0}
MAX_SECOND_RUN_S: Mapping[int, float] = {3: 5.0, 7: 8.0}
#: A notebook's maximum overhead outside its steps, in seconds.
MAX_NOTEBOOK_OVERHEAD_S = 0.5
#: The target duration of a three-node build without cached images, in seconds.
MAX_COLD_BUILD_S = 90.0
#: The target for the longest time by which polling may delay the end of a wait, in seconds.
MAX_POLLING_DELAY_S = 0.2


@dataclass(frozen=True)
class Target:
    """One target and its result.

    Args:
        what: The metric.
        wanted: The target, as text.
        seen: The measured value, as text.
        met: Whether the target was met; None if it was not measured.
        why: The bottleneck, if the target was missed.
    """

    what: str
    wanted: str
    seen: str
    met: bool | None
    why: str = ""

    @property
    def verdict(self) -> str:
        """``met``, ``missed`` or ``not measured``."""
        return "not measured" if self.met is None else "met" if self.met else "missed"


def describe_bottleneck(wall_s: float, least_s: float, most_s: float) -> str:
    """Describe the bottleneck of a run that missed its target; empty if it met the target.

    Args:
        wall_s: The run's duration.
        least_s: Its duration if all cores were always busy.
        most_s: The target duration.
    """
    if wall_s <= most_s:
        return ""
    if least_s > most_s:
        return f"CPU: {least_s:.1f} s per core; the target is {most_s:.1f} s"
    return f"waiting: {wall_s - least_s:.1f} s; CPU: {least_s:.1f} s per core; the target is {most_s:.1f} s"


def targets(sizes: Sequence[SizeResult], cold: RunTimings | None = None) -> list[Target]:
    """Compare the results with the targets. ``cold`` is a run that had to build the images, if there was one."""
    by_nodes = {size.nodes: size for size in sizes}
    results = [
        *_three_node_targets(by_nodes.get(3)),
        *(_larger_lab_target(nodes, times, by_nodes) for nodes, times in MAX_RATIO_TO_THREE_NODES.items()),
    ]
    return [
        *results,
        *map(_second_run_target, sizes),
        *map(_notebook_overhead_target, sizes),
        *map(_polling_delay_target, sizes),
        _cold_start_target(cold),
    ]


def _notebook_overhead_target(size: SizeResult) -> Target:
    costs = ((cost, name, run) for run in (size.fresh, size.again) for name, cost in run.costs.items())
    cost, name, run = max(costs, key=lambda each: each[0])
    others = max((each for other, each in run.costs.items() if other != name), default=0.0)
    why = f"kernels and imports: {run.kernel_seconds + run.import_seconds:.1f} s in total; next highest overhead: {others:.2f} s"
    what, met = f"notebook overhead, {size.nodes} nodes", cost <= MAX_NOTEBOOK_OVERHEAD_S
    return Target(what, f"at most {MAX_NOTEBOOK_OVERHEAD_S} s", f"{cost:.2f} s ({name[:2]})", met, "" if met else why)


def _polling_delay_target(size: SizeResult) -> Target:
    late = max(size.fresh.late_seconds, size.again.late_seconds)
    why = (
        "" if late <= MAX_POLLING_DELAY_S else "the polling interval grows after a slow poll, and after 20 s of waiting"
    )
    return Target(
        f"final polling interval, {size.nodes} nodes", f"at most {MAX_POLLING_DELAY_S} s", f"{late:.2f} s", not why, why
    )


def _cold_start_target(run: RunTimings | None) -> Target:
    what, expected = "3 nodes without images (make prune bench)", f"at most {MAX_COLD_BUILD_S:.0f} s"
    if run is None:
        return Target(what, expected, "", None)
    why = describe_bottleneck(run.wall_seconds, run.bound_seconds, MAX_COLD_BUILD_S)
    if why:
        why += f"; notebook 01, which builds the images, takes {next(iter(run.phases.values())):.1f} s"
    return Target(what, expected, f"{run.wall_seconds:.1f} s", not why, why)


def _three_node_targets(size: SizeResult | None) -> list[Target]:
    first = ("build and verify, 3 nodes", f"at most {MAX_THREE_NODE_BUILD_S:.0f} s")
    floor = ("... relative to raw docker commands", f"at most {MAX_RATIO_TO_BASELINE} times")
    if size is None:
        return [Target(*first, "", None), Target(*floor, "", None)]
    wall, least = size.fresh.wall_seconds, size.fresh.bound_seconds
    results = [
        Target(
            *first,
            f"{wall:.1f} s",
            wall <= MAX_THREE_NODE_BUILD_S,
            describe_bottleneck(wall, least, MAX_THREE_NODE_BUILD_S),
        )
    ]
    if not size.floor_walls:
        return [*results, Target(*floor, "", None)]
    raw = statistics.median(size.floor_walls)
    limit = MAX_RATIO_TO_BASELINE * raw
    return [
        *results,
        Target(*floor, f"{wall / raw:.2f} ({raw:.1f} s)", wall <= limit, describe_bottleneck(wall, least, limit)),
    ]


def _larger_lab_target(nodes: int, times: float, by_nodes: Mapping[int, SizeResult]) -> Target:
    what, expected = f"build and verify, {nodes} nodes", f"at most {times:g} times the 3-node build"
    if 3 not in by_nodes or nodes not in by_nodes:
        return Target(what, expected, "", None)
    three, run = by_nodes[3].fresh.wall_seconds, by_nodes[nodes].fresh
    wall, limit = run.wall_seconds, times * three
    actual = f"{wall / three:.2f} times ({wall:.1f} s)"
    return Target(what, expected, actual, wall <= limit, describe_bottleneck(wall, run.bound_seconds, limit))


def _second_run_target(size: SizeResult) -> Target:
    run, limit = size.again, MAX_SECOND_RUN_S.get(size.nodes, float("inf"))
    expected = "0 changes" if limit == float("inf") else f"at most {limit:g} s, 0 changes"
    why = describe_bottleneck(run.wall_seconds, run.bound_seconds, limit)
    if why and size.empty_walls:
        why += f"; the notebooks without any step take {statistics.median(size.empty_walls):.1f} s"
    return Target(
        f"second run, {size.nodes} nodes",
        expected,
        f"{run.wall_seconds:.1f} s, {run.changes} changes",
        run.wall_seconds <= limit and run.changes == 0,
        why,
    )
