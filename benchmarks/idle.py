"""Compare an idle lab's CPU use, and its failover and recovery times, with those of an earlier commit.

Usage: python -m benchmarks.idle [COMMIT] [--repeat 3] [--faults FAULT...] [--alternate]

Each lab has three nodes and the endpoint. CPU use is measured in both during the same minute. The drills run with one lab
at a time, because the lab with the higher idle load would slow down the other's recovery.
"""

import argparse
import contextlib
import json
import signal
import statistics
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import yaml

from benchmarks.sampler import Sampler
from tools.lab import ROOT, Lab, checkout, columns, interrupt, new_lab

#: Earlier releases, which the benchmark compares, lack these by default.
_ENDPOINT = {"with_endpoint": True, "endpoint_writer_port": 3307, "endpoint_reader_port": 3308}
#: Seconds for the members to reach their final timeouts, and seconds of measurement.
_SETTLE_S, _MEASURE_S = 20, 60


def _idle_cores(labs: Sequence[Lab]) -> list[float]:
    """Measure the CPU that each lab's machines use during the same minute."""
    time.sleep(_SETTLE_S)
    with contextlib.ExitStack() as stack:
        samplers = [stack.enter_context(Sampler(lab.name, lab.nodes)) for lab in labs]
        time.sleep(_MEASURE_S)
    return [
        sum((each[-1].cpu_s - each[0].cpu_s) / (each[-1].at - each[0].at) for each in sampler.machines.values())
        for sampler in samplers
    ]


def _drill(lab: Lab, fault: str, seed: int) -> dict[str, float]:
    lab.command("drill", "--fault", fault, "--seed", str(seed))
    return dict(json.loads((lab.newest / "drill.json").read_text("utf-8")))


def _drills(labs: Sequence[Lab], faults: Sequence[str], repeat: int) -> list[dict[str, str]]:
    """Inject each fault into each lab, and return the write pauses and recovery times as ``MEDIAN [VALUES]``."""
    figures: list[dict[str, str]] = [{} for _ in labs]
    for fault in faults:
        rounds = [[_drill(lab, fault, seed) for lab in labs] for seed in range(1, repeat + 1)]
        for own, results in zip(figures, zip(*rounds)):
            for title, key in (("write pause", "gap_s"), ("all members serve", "whole_s")):
                each = [round(result[key], 2) for result in results]
                own[f"{fault}: {title}"] = f"{statistics.median(each):.2f} {each}"
    return figures


def _build(stack: contextlib.ExitStack, source: Path) -> Lab:
    """Build a lab and its endpoint from the checkout ``source``. Closing ``stack`` removes the lab."""
    lab = stack.enter_context(new_lab(3, source))
    lab.params.write_text(yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | _ENDPOINT), "utf-8")
    lab.run()
    return lab


def main(arguments: Sequence[str]) -> None:
    """Print the comparison."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.idle", description=(__doc__ or "").splitlines()[0])
    parser.add_argument(
        "commit", nargs="?", default="2463755", help="the commit to compare with (default: release 0.1.0)"
    )
    parser.add_argument("--repeat", type=int, default=3, help="drills per fault and lab (default: 3)")
    parser.add_argument("--faults", nargs="*", default=["kill", "pause", "switch", "power"], metavar="FAULT")
    parser.add_argument("--alternate", action="store_true", help="keep both labs running, and alternate the drills")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    with contextlib.ExitStack() as stack:
        earlier = stack.enter_context(checkout(options.commit))
        with contextlib.ExitStack() as first:
            old = _build(first, earlier)
            times = [] if options.alternate else _drills([old], options.faults, options.repeat)
            new = _build(stack, ROOT)
            before, now = _idle_cores([old, new])
            if not options.alternate:
                first.close()
            times += _drills([old, new] if options.alternate else [new], options.faults, options.repeat)
        print(f"idle CPU: {before:.3f} cores at {options.commit}, {now:.3f} now, ratio {now / before:.2f}", flush=True)
        rows = [[name, *(each[name] for each in times)] for name in times[0]]
        print(columns([["seconds: median [all]", options.commit, "now"], *rows]))


if __name__ == "__main__":
    main(sys.argv[1:])
