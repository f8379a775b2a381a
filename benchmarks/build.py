"""Time lab builds of several sizes with cached images: each phase, a second run, and the notebook overhead.

Usage: python -m benchmarks.build [--nodes 3 5 7] [--repeat N] [--profile] [--floor] [--out bench-results/]

Runs the real command line on temporary clusters, and cancels each one afterwards, even after a failure or Ctrl-C.
Writes OUT/bench.json and OUT/bench.svg. For each size, OUT/profile-N.svg (first run) and OUT/profile-N-again.svg
(second run) plot this computer's CPU use, the steps and the calls to each host over time. A JSON file next to each
plot has the figures per host and step.

After `make prune`, the benchmark also measures a run that builds the images. A missed target is not a failure.
"""

import argparse
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from benchmarks.build_picture import svg
from benchmarks.build_results import RunTimings, SizeResult
from benchmarks.costs import Measurements, Profile, profile, render_text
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
from tools.lab import ROOT, Failed, Lab, columns, describe_machine, interrupt, managers_for, new_lab, warm_images

FORMAT = 1


# -- results (pure) ----------------------------------------------------------------------------------------------------


def measure(summary: Mapping[str, Any], wall_seconds: float, bound_seconds: float = 0.0) -> RunTimings:
    """Combine one run's summary.json with its externally measured wall time and CPU lower bound."""
    chapters = {f"{c['number']} {c['name']}": c for c in summary["chapters"] if c["status"] != "not-run"}
    steps = {name: sum(step["seconds"] for step in c["steps"]) for name, c in chapters.items()}
    return RunTimings(
        wall_seconds=round(wall_seconds, 3),
        changes=summary["changes"],
        kernel_seconds=round(sum(c["kernel_seconds"] for c in chapters.values()), 3),
        import_seconds=round(sum(c["import_seconds"] for c in chapters.values()), 3),
        step_seconds=round(sum(steps.values()), 3),
        bound_seconds=round(bound_seconds, 3),
        phases={name: c["seconds"] for name, c in chapters.items()},
        costs={name: round(max(c["seconds"] - steps[name], 0.0), 3) for name, c in chapters.items()},
    )


def median(runs: Sequence[RunTimings]) -> RunTimings:
    """Return the median of each figure. For changes, return the maximum, because even one unexpected change matters."""

    def median_of(values: Iterator[float]) -> float:
        return round(statistics.median(values), 3)

    names = list(runs[0].phases)
    return RunTimings(
        wall_seconds=median_of(r.wall_seconds for r in runs),
        changes=max(r.changes for r in runs),
        kernel_seconds=median_of(r.kernel_seconds for r in runs),
        import_seconds=median_of(r.import_seconds for r in runs),
        step_seconds=median_of(r.step_seconds for r in runs),
        bound_seconds=median_of(r.bound_seconds for r in runs),
        memory_gib=median_of(r.memory_gib for r in runs),
        late_seconds=median_of(r.late_seconds for r in runs),
        phases={name: median_of(r.phases.get(name, 0.0) for r in runs) for name in names},
        costs={name: median_of(r.costs.get(name, 0.0) for r in runs) for name in names},
    )


def table(sizes: Sequence[SizeResult]) -> str:
    """Render the results as a table: seconds per phase, the notebook overhead, and the CPU lower bound."""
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


# -- running the benchmark ---------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Run:
    measured: RunTimings
    profile: Profile
    picture: str


def run(lab: Lab, what: str, which: str = "") -> _Run:
    """Run all notebooks once and profile the run. ``what`` and ``which`` are labels for the printed output."""
    with Sampler(lab.name, lab.nodes) as sampler:
        wall = lab.run()
    record = read_record(lab.newest)
    counted = Measurements(sampler.samples, sampler.machines, read_calls(lab.calls.read_text("utf-8")))
    run_profile = profile(record, counted, len(os.sched_getaffinity(0)))
    measured = replace(
        measure(json.loads((lab.newest / "summary.json").read_text("utf-8")), wall, run_profile.bound_s),
        memory_gib=round(sampler.memory / 2**30, 2),
        late_seconds=round(max(run_profile.late_s, default=0.0), 3),
    )
    description = f"{wall:.1f} s, {run_profile.bound_s:.1f} s of CPU time per core, {measured.changes} changes"
    print(f"{what}{which}: {description}", flush=True)
    return _Run(measured, run_profile, svg_of_costs(record, counted, run_profile, f"Time profile: {what}"))


def _save_median_profile(runs: Sequence[_Run], file: Path, *, verbose: bool) -> None:
    middle = sorted(runs, key=lambda each: each.measured.wall_seconds)[len(runs) // 2]
    write_atomic(file.with_suffix(".svg"), middle.picture)
    write_atomic(file.with_suffix(".json"), json.dumps(middle.profile.to_json(), indent=1) + "\n")
    if verbose:
        print(f"\n{file.name}\n{render_text(middle.profile)}\n", flush=True)


def warm_up(out: Path, *, verbose: bool) -> RunTimings | None:
    """Prepare the images. If none existed yet, return the figures of the cold first run."""
    engine, fresh = local_engine(), None
    if engine is None or not labelled_images(engine, LABEL):
        began = time.time()
        with new_lab(3) as lab:
            cold = run(lab, "3 nodes, cold start")
        # The run was a cold start only if it built every image. If the Docker engine was stopped before the run, it may
        # have held images that the check above could not see.
        if all(image.created >= int(began) for image in labelled_images(ensure_engine(), LABEL)):
            _save_median_profile([cold], out / "profile-cold", verbose=verbose)
            fresh = cold.measured
    print(f"prepared the images in {warm_images():.1f} s (not included in the results)", flush=True)
    return fresh


def measure_size(nodes: int, repeat: int, out: Path, *, verbose: bool, floor: bool) -> SizeResult:
    """Measure one lab size ``repeat`` times: build it, run it again, and remove it."""
    fresh, again, floors, empties = [], [], [], []
    for turn in range(repeat):
        which = f" ({turn + 1} of {repeat})" if repeat > 1 else ""
        # Only the three-node build has a target relative to the baseline. For other sizes, measure the baseline once,
        # because it takes three times as long as the book.
        with_baseline = nodes == 3 or turn == repeat // 2
        with new_lab(nodes) as lab:
            fresh.append(run(lab, f"{nodes} nodes", which))
            again.append(run(lab, f"{nodes} nodes, second run", which))
            if verbose and with_baseline:
                empties.append(lab.run_without_steps())
                print(f"{nodes} nodes, the notebooks without their steps{which}: {empties[-1]:.1f} s", flush=True)
        if floor and with_baseline:
            try:
                floors.append(sum(raw_commands(nodes).values()))
                print(f"{nodes} nodes with raw docker commands{which}: {floors[-1]:.1f} s", flush=True)
            except Failed as error:  # a failed baseline must not discard swarmbook's own results
                print(f"{nodes} nodes with raw docker commands{which}: {error}", flush=True)
    _save_median_profile(fresh, out / f"profile-{nodes}", verbose=verbose)
    _save_median_profile(again, out / f"profile-{nodes}-again", verbose=verbose)
    first, second = ([each.measured for each in runs] for runs in (fresh, again))
    walls = tuple(r.wall_seconds for r in first), tuple(r.wall_seconds for r in second), tuple(floors), tuple(empties)
    return SizeResult(nodes, managers_for(nodes), median(first), median(second), *walls)


def write_results(
    out: Path, sizes: Sequence[SizeResult], cold: RunTimings | None, about: Mapping[str, Any], repeat: int, date: str
) -> None:
    """Write bench.json and bench.svg."""
    results = [{**asdict(target), "verdict": target.verdict} for target in targets(sizes, cold)]
    data = {
        "format": FORMAT,
        "date": date,
        "machine": dict(about),
        "repeat": repeat,
        "sizes": [s.to_json() for s in sizes],
        "cold": cold.to_json() if cold else None,
        "targets": results,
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
    """Run the benchmark, write the result files, and print the results."""
    options = _arguments(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    date = datetime.now(UTC).strftime("%Y-%m-%d %H:%M UTC")
    sizes: list[SizeResult] = []
    try:
        cold = warm_up(options.out, verbose=options.profile)
        for nodes in dict.fromkeys(options.nodes):
            sizes.append(measure_size(nodes, options.repeat, options.out, verbose=options.profile, floor=options.floor))
            # Write after each size, to keep the results if a later size fails.
            write_results(options.out, sizes, cold, describe_machine(), options.repeat, date)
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
