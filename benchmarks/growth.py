"""Measure how the control host's work in a run without changes grows with the number of nodes.

Usage: python -m benchmarks.growth [--nodes 3 7] [--repeat 3]

Builds one lab after another, with a member on every node. The ratios compare each lab with the first.
"""

import argparse
import resource
import signal
import statistics
from collections import Counter

from swarmbook.base.calls import CallKind, read_calls
from tools.lab import Lab, columns, describe_machine, interrupt, new_lab


def _cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _measure_run(lab: Lab) -> dict[str, float]:
    cpu_before = _cpu_seconds()
    seconds = lab.run()
    calls = Counter(call.kind for call in read_calls(lab.calls.read_text("utf-8")))
    return {
        "nodes": lab.nodes,
        "logins": calls[CallKind.LOGIN],
        "SSH commands": calls[CallKind.SSH],
        "Docker requests": calls[CallKind.DOCKER],
        "CPU seconds": _cpu_seconds() - cpu_before,
        "seconds": seconds,
    }


def _measure_lab(nodes: int, repeat: int) -> dict[str, float]:
    with new_lab(nodes) as lab:
        lab.run()
        runs = [_measure_run(lab) for _ in range(repeat)]
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]}


def main() -> None:
    """Print the medians and their ratios."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.growth", description=__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 7], metavar="N", help="lab sizes (default: 3 7)")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="runs per lab (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    print(describe_machine(), flush=True)
    labs = [_measure_lab(nodes, options.repeat) for nodes in options.nodes]
    rows = [[name, *(f"{lab[name]:.1f} ({lab[name] / first:.2f})" for lab in labs)] for name, first in labs[0].items()]
    print(columns(rows))


if __name__ == "__main__":
    main()
