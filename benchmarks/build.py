"""Time lab builds of several sizes with cached images: each phase, a second run, and the notebook overhead.

Usage: python -m benchmarks.build [--nodes 3 5 7] [--repeat N] [--profile] [--floor] [--out bench-results/]

Drives the real command line on clusters of its own, each in a temporary folder, and cancels each of them at the end, also after a
failure or Ctrl-C. Writes OUT/bench.json and OUT/bench.svg, and for each size OUT/profile-N.svg and OUT/profile-N-again.svg: when this
computer's cores were busy, above the steps and the hosts; a JSON file beside each has the figures of every host in every step. After
`make prune`, it measures a run that has to build the images, too. A target that is missed is reported and is no failure.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from benchmarks.build_picture import svg
from benchmarks.costs import Counted, Profile, profile, text
from benchmarks.costs import svg as svg_of_costs
from benchmarks.raw_docker import measure as raw_commands
from benchmarks.sampler import Sampler
from benchmarks.targets import targets
from swarmbook.base.calls import read_calls
from swarmbook.base.files import write_atomic
from swarmbook.docker.api import local_engine
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.docker.images import labelled_images
from swarmbook.images.labels import LABEL
from swarmbook.record.reader import read_record
from tools.lab import ROOT, Failed, Lab, a_lab, columns, interrupt, machine, managers_for, warm_images

FORMAT = 1


# -- what was measured; pure -------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Measured:
    """One run, or the median of several.

    Args:
        wall_seconds: From the command's start to its end, Python's own start included.
        changes: How many changes the run made.
        kernel_seconds: Waited for kernels to start.
        import_seconds: In the notebooks' bootstrap cells.
        step_seconds: In the notebooks' steps: what the hosts need.
        bound_seconds: What the same work takes at least: all cores busy all the time.
        phases: Seconds by notebook, in order.
        costs: Seconds by notebook that are not its steps': kernel, imports, papermill, saving.
        memory_gib: By how much the computer's available memory fell, at most.
        late_seconds: The longest pause after which a wait ended.
    """

    wall_seconds: float
    changes: int
    kernel_seconds: float
    import_seconds: float
    step_seconds: float
    bound_seconds: float = 0.0
    phases: Mapping[str, float] = field(default_factory=dict)
    costs: Mapping[str, float] = field(default_factory=dict)
    memory_gib: float = 0.0
    late_seconds: float = 0.0

    @property
    def other_seconds(self) -> float:
        """Wall time outside of any notebook: the command's own start, reading parameters."""
        return max(self.wall_seconds - sum(self.phases.values()), 0.0)

    @property
    def kernel_share(self) -> float:
        """Share of the wall time that went into kernels and imports."""
        return (self.kernel_seconds + self.import_seconds) / self.wall_seconds if self.wall_seconds else 0.0

    def to_json(self) -> dict[str, Any]:
        """Return plain data, with what is derived."""
        return {
            **asdict(self),
            "other_seconds": round(self.other_seconds, 3),
            "kernel_share": round(self.kernel_share, 4),
        }


@dataclass(frozen=True)
class Size:
    """What was measured at one size of the lab: from nothing, and again with nothing to do; the single wall times too, also of the floor.

    ``empty_walls`` are of the same notebooks without their steps.
    """

    nodes: int
    managers: int
    fresh: Measured
    again: Measured
    fresh_walls: tuple[float, ...] = ()
    again_walls: tuple[float, ...] = ()
    floor_walls: tuple[float, ...] = ()
    empty_walls: tuple[float, ...] = ()

    def to_json(self) -> dict[str, Any]:
        """Return plain data."""
        return {
            "nodes": self.nodes,
            "managers": self.managers,
            "fresh": {**self.fresh.to_json(), "each_wall_seconds": list(self.fresh_walls)},
            "again": {**self.again.to_json(), "each_wall_seconds": list(self.again_walls)},
            "floor": {"each_wall_seconds": list(self.floor_walls)},
            "without_steps": {"each_wall_seconds": list(self.empty_walls)},
        }


def measure(summary: Mapping[str, Any], wall_seconds: float, bound_seconds: float = 0.0) -> Measured:
    """Read the figures in one run's summary.json.

    Args:
        summary: Its content.
        wall_seconds: Of the whole command, measured from outside.
        bound_seconds: The least that it could have taken, as the cores say.
    """
    chapters = {f"{c['number']} {c['name']}": c for c in summary["chapters"] if c["status"] != "not-run"}
    steps = {name: sum(step["seconds"] for step in c["steps"]) for name, c in chapters.items()}
    return Measured(
        wall_seconds=round(wall_seconds, 3),
        changes=summary["changes"],
        kernel_seconds=round(sum(c["kernel_seconds"] for c in chapters.values()), 3),
        import_seconds=round(sum(c["import_seconds"] for c in chapters.values()), 3),
        step_seconds=round(sum(steps.values()), 3),
        bound_seconds=round(bound_seconds, 3),
        phases={name: c["seconds"] for name, c in chapters.items()},
        costs={name: round(max(c["seconds"] - steps[name], 0.0), 3) for name, c in chapters.items()},
    )


def median(runs: Sequence[Measured]) -> Measured:
    """Return the median of several runs, figure by figure.

    Of changes it is the most, since one that should not be is one too many.
    """

    def middle(values: Iterator[float]) -> float:
        return round(statistics.median(values), 3)

    names = list(runs[0].phases)
    return Measured(
        wall_seconds=middle(r.wall_seconds for r in runs),
        changes=max(r.changes for r in runs),
        kernel_seconds=middle(r.kernel_seconds for r in runs),
        import_seconds=middle(r.import_seconds for r in runs),
        step_seconds=middle(r.step_seconds for r in runs),
        bound_seconds=middle(r.bound_seconds for r in runs),
        memory_gib=middle(r.memory_gib for r in runs),
        late_seconds=middle(r.late_seconds for r in runs),
        phases={name: middle(r.phases.get(name, 0.0) for r in runs) for name in names},
        costs={name: middle(r.costs.get(name, 0.0) for r in runs) for name in names},
    )


def table(sizes: Sequence[Size]) -> str:
    """Render the result for a terminal: seconds per phase, what the notebooks took of it, and the least that the cores allow."""
    names = list(dict.fromkeys(name for size in sizes for name in size.fresh.phases))
    head = [
        "seconds",
        "total",
        "CPU per core",
        *(name[:2] for name in names),
        "other",
        "changes",
        "kernels+imports",
        "max overhead",
        "memory (GiB)",
    ]
    rows = [head]
    for size in sizes:
        for what, run in ((f"{size.nodes} nodes", size.fresh), (f"{size.nodes} nodes, second run", size.again)):
            rows.append(
                [
                    what,
                    f"{run.wall_seconds:.1f}",
                    f"{run.bound_seconds:.1f}",
                    *(f"{run.phases.get(name, 0.0):.1f}" for name in names),
                    f"{run.other_seconds:.1f}",
                    str(run.changes),
                    f"{run.kernel_seconds + run.import_seconds:.1f} ({run.kernel_share:.0%})",
                    f"{max(run.costs.values(), default=0.0):.2f}",
                    f"{run.memory_gib:.1f}",
                ]
            )
    return columns(rows)


# -- doing it ----------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Run:
    measured: Measured
    profile: Profile
    picture: str


def run(lab: Lab, what: str, which: str = "") -> _Run:
    """Run the whole book once, and find out where its time went.

    Args:
        lab: Where.
        what: Which kind of run, in words.
        which: Which of several.
    """
    with Sampler(lab.name, lab.nodes) as sampler:
        wall = lab.run()
    record = read_record(lab.newest)
    counted = Counted(sampler.samples, sampler.machines, read_calls(lab.calls.read_text("utf-8")))
    found = profile(record, counted, len(os.sched_getaffinity(0)))
    measured = replace(
        measure(json.loads((lab.newest / "summary.json").read_text("utf-8")), wall, found.bound_s),
        memory_gib=round(sampler.memory / 2**30, 2),
        late_seconds=round(max(found.late_s, default=0.0), 3),
    )
    words = f"{wall:.1f} s, {found.bound_s:.1f} s of CPU time per core, {measured.changes} changes"
    print(f"{what}{which}: {words}", flush=True)
    return _Run(measured, found, svg_of_costs(record, counted, found, f"Time profile: {what}"))


def _keep(runs: Sequence[_Run], file: Path, *, tell: bool) -> None:
    """Keep the profile of the run whose time is the middle one."""
    middle = sorted(runs, key=lambda each: each.measured.wall_seconds)[len(runs) // 2]
    write_atomic(file.with_suffix(".svg"), middle.picture)
    write_atomic(file.with_suffix(".json"), json.dumps(middle.profile.to_json(), indent=1) + "\n")
    if tell:
        print(f"\n{file.name}\n{text(middle.profile)}\n", flush=True)


def warm_up(out: Path, *, tell: bool) -> Measured | None:
    """Have the images built and packed. Where this computer has none of ours, that is a first run on a fresh machine: return its figures."""
    engine, fresh = local_engine(), None
    if engine is None or not labelled_images(engine, LABEL):
        began = time.time()
        with a_lab(3) as lab:
            cold = run(lab, "3 nodes, cold start")
        # An engine that was only stopped may have had them.
        if all(image.created >= int(began) for image in labelled_images(ensure_engine(), LABEL)):
            _keep([cold], out / "profile-cold", tell=tell)
            fresh = cold.measured
    print(f"prepared the images in {warm_images():.1f} s (not included in the results)", flush=True)
    return fresh


def bench(nodes: int, repeat: int, out: Path, *, tell: bool, floor: bool) -> Size:
    """Measure one size: from nothing, again, away; as often as asked."""
    fresh, again, floors, empties = [], [], [], []
    for turn in range(repeat):
        which = f" ({turn + 1} of {repeat})" if repeat > 1 else ""
        # Only three nodes are held against the floor. For the others once is enough: it takes three times as long as the book.
        beside = nodes == 3 or turn == repeat // 2
        with a_lab(nodes) as lab:
            fresh.append(run(lab, f"{nodes} nodes", which))
            again.append(run(lab, f"{nodes} nodes, second run", which))
            if tell and beside:
                empties.append(lab.run_without_steps())
                print(f"{nodes} nodes, the notebooks without their steps{which}: {empties[-1]:.1f} s", flush=True)
        if floor and beside:
            try:
                floors.append(sum(raw_commands(nodes).values()))
                print(f"{nodes} nodes with raw docker commands{which}: {floors[-1]:.1f} s", flush=True)
            except Failed as error:  # the book's own figures are worth keeping
                print(f"{nodes} nodes with raw docker commands{which}: {error}", flush=True)
    _keep(fresh, out / f"profile-{nodes}", tell=tell)
    _keep(again, out / f"profile-{nodes}-again", tell=tell)
    first, second = ([each.measured for each in runs] for runs in (fresh, again))
    walls = tuple(r.wall_seconds for r in first), tuple(r.wall_seconds for r in second), tuple(floors), tuple(empties)
    return Size(nodes, managers_for(nodes), median(first), median(second), *walls)


def write(
    out: Path, sizes: Sequence[Size], cold: Measured | None, about: Mapping[str, Any], repeat: int, date: str
) -> None:
    """Write bench.json and bench.svg."""
    found = [{**asdict(target), "verdict": target.verdict} for target in targets(sizes, cold)]
    data = {
        "format": FORMAT,
        "date": date,
        "machine": dict(about),
        "repeat": repeat,
        "sizes": [s.to_json() for s in sizes],
        "cold": cold.to_json() if cold else None,
        "targets": found,
    }
    write_atomic(out / "bench.json", json.dumps(data, indent=1) + "\n")
    caption = f"{about['cores']} cores, {about['memory_gib']:.0f} GiB, Linux {about['kernel']}, {date}" + (
        f", median of {repeat}" if repeat > 1 else ""
    )
    write_atomic(out / "bench.svg", svg(sizes, caption))


def _arguments(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=(__doc__ or "").splitlines()[0], epilog="Example: python -m benchmarks.build --nodes 3 --repeat 3"
    )
    parser.add_argument(
        "--nodes", type=int, nargs="+", default=[3, 5, 7], metavar="N", help="sizes of the lab (default: 3 5 7)"
    )
    parser.add_argument(
        "--repeat",
        type=int,
        default=1,
        metavar="N",
        help="builds per size; medians are shown (default: 1)",
    )
    parser.add_argument(
        "--out",
        type=Path,
        default=ROOT / "bench-results",
        metavar="FOLDER",
        help="output folder (default: bench-results)",
    )
    parser.add_argument(
        "--profile",
        action="store_true",
        help="print the time and resource use of each step and host, and the critical path",
    )
    parser.add_argument(
        "--floor",
        action="store_true",
        help="also measure a baseline build with raw docker commands (benchmarks/raw_docker.py)",
    )
    options = parser.parse_args(arguments)
    if not all(1 <= n <= 50 for n in options.nodes):
        parser.error("--nodes: each size must be between 1 and 50")
    if options.repeat < 1:
        parser.error("--repeat must be at least 1")
    return options


def main(arguments: Sequence[str]) -> int:
    """Measure, write, tell."""
    options = _arguments(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    date = datetime.now(timezone.utc).strftime("%Y-%m-%d %H:%M UTC")
    sizes: list[Size] = []
    try:
        cold = warm_up(options.out, tell=options.profile)
        for nodes in dict.fromkeys(options.nodes):
            sizes.append(bench(nodes, options.repeat, options.out, tell=options.profile, floor=options.floor))
            write(
                options.out, sizes, cold, machine(), options.repeat, date
            )  # what was measured so far is kept if the next size fails
    except Failed as error:
        print(error, file=sys.stderr)
        return error.code
    except KeyboardInterrupt:
        print("interrupted; the temporary lab was removed", file=sys.stderr)
        return 130
    print(f"\n{table(sizes)}\n")
    print(
        columns(
            [
                ["metric", "target", "measured", "result", "bottleneck"],
                *([t.what, t.wanted, t.seen, t.verdict, t.why] for t in targets(sizes, cold)),
            ],
            left=(0, 1, 2, 3, 4),
        )
    )
    print(f"\nwritten: {options.out / 'bench.json'}, {options.out / 'bench.svg'}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
