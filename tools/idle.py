"""Compare an idle lab's CPU use, and its failover and recovery times, with those of an earlier commit.

Usage: python -m tools.idle COMMIT [--repeat 3] [--faults FAULT...]

Both labs run side by side, so that the machine's speed affects both alike. Each has three nodes and the endpoint.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import yaml

from tools.lab import ROOT, Lab, a_lab, columns, interrupt
from tools.sampler import Sampler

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


def _gap(lab: Lab, fault: str, seed: int) -> float:
    """Inject a fault, and return the longest time without a commit."""
    lab.command("drill", "--fault", fault, "--seed", str(seed))
    return float(json.loads((lab.newest / "drill.json").read_text("utf-8"))["gap_s"])


def main(arguments: Sequence[str]) -> None:
    """Print the comparison."""
    parser = argparse.ArgumentParser(prog="python -m tools.idle", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit", help="the commit to compare with")
    parser.add_argument("--repeat", type=int, default=3, help="drills per fault and lab (default: 3)")
    parser.add_argument("--faults", nargs="*", default=["kill", "pause", "switch", "power"], metavar="FAULT")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    with contextlib.ExitStack() as stack:
        earlier = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        archive = subprocess.run(["git", "archive", options.commit], cwd=ROOT, stdout=subprocess.PIPE, check=True)
        subprocess.run(["tar", "-x"], cwd=earlier, input=archive.stdout, check=True)
        subprocess.run([sys.executable, "-m", "compileall", "-qq", "swarmbook"], cwd=earlier, check=True)
        labs = [stack.enter_context(a_lab(3, source)) for source in (earlier, ROOT)]
        for lab in labs:
            lab.params.write_text(yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | _ENDPOINT), "utf-8")
            lab.run()
        before, now = _idle_cores(labs)
        print(f"idle CPU: {before:.3f} cores at {options.commit}, {now:.3f} now, ratio {now / before:.2f}", flush=True)
        rows = [["seconds without a commit: median (all)", options.commit, "now"]]
        for fault in options.faults:
            gaps = [[_gap(lab, fault, seed) for lab in labs] for seed in range(1, options.repeat + 1)]
            rows.append(
                [fault, *(f"{statistics.median(each):.2f} {[round(gap, 2) for gap in each]}" for each in zip(*gaps))]
            )
        print(columns(rows))


if __name__ == "__main__":
    main(sys.argv[1:])
