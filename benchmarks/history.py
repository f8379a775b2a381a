"""Measure how `swarmbook history` scales from 200 to 2,000 runs, or compare it with a released commit.

Usage: python -m benchmarks.history [COMMIT] [--runs 200] [--repeat 3]

One notebook is really run. The other records repeat its files and events, each with its own links and signature.
"""

import argparse
import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import nbformat

from swarmbook.model.ledger import FILE, Ledger, read_run
from swarmbook.record.journal import Journal
from swarmbook.record.manifest import seal
from swarmbook.record.runs import list_run_folders
from swarmbook.record.signing import SigningKey
from swarmbook.state.cluster import Cluster
from tools.lab import ROOT, checkout

_TARGET = 12


def _swarmbook(project: Path, *arguments: str, source: Path = ROOT) -> bytes:
    environment = {**os.environ, "SWARMBOOK_HOME": str(project), "PYTHONPATH": str(source)}
    return subprocess.check_output([sys.executable, "-m", "swarmbook", *arguments], cwd=project, env=environment)


def _create_project(project: Path, runs: int) -> None:
    project.mkdir()
    cells = [nbformat.v4.new_code_cell(f"print({number})") for number in range(10)]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    nbformat.write(nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), project / "job.ipynb")
    _swarmbook(project, "run", "job.ipynb")
    (first,) = list_run_folders(project / "runs" / "job")
    chain = read_run(first)
    signing = SigningKey(Cluster("job", project))
    before = {"run": first.name, "head": chain.head}
    for number in range(2, runs + 1):
        folder = first.with_name(f"{first.name[:20]}-{number}")
        shutil.copytree(first, folder, ignore=shutil.ignore_patterns(FILE, "manifest.*"))
        header = {**chain.run, "run": folder.name, "before": before}
        ledger = Ledger(folder)
        ledger.extend((event["event"], event) for event in (header, *chain.events[1:]))
        Journal(project, "job").append_head(folder.name, ledger.head)
        seal(folder, "job", signing)
        before = {"run": folder.name, "head": ledger.head}


def _cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _measure(project: Path, runs: int, source: Path = ROOT) -> dict[str, float]:
    started = time.monotonic()
    cpu_before = _cpu_seconds()
    listing = _swarmbook(project, "history", "--json", source=source)  # fails unless every run is verified
    times = {"elapsed": time.monotonic() - started, "CPU": _cpu_seconds() - cpu_before}
    if len(json.loads(listing)) != runs:
        raise SystemExit(f"the history does not list {runs} runs")
    return times


def _compare(commit: str, runs: int, repeat: int) -> None:
    with tempfile.TemporaryDirectory() as folder, checkout(commit) as released:
        project = Path(folder, "project")
        _create_project(project, runs)
        rounds = [[_measure(project, runs, source)["elapsed"] for source in (ROOT, released)] for _ in range(repeat)]
    now, before = map(statistics.median, zip(*rounds))
    print(f"{runs} runs: {now:.1f} s, and {before:.1f} s at {commit}; ratio {now / before:.2f}")


def main() -> None:
    """Print the median times for both sizes, and their ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?", help="compare the larger size with this commit")
    parser.add_argument("--runs", type=int, default=200, help="the smaller size; the larger is ten times as much")
    parser.add_argument("--repeat", type=int, default=3)
    options = parser.parse_args()
    if options.commit:
        _compare(options.commit, options.runs * 10, max(1, options.repeat))
        return
    sizes = (options.runs, options.runs * 10)
    samples: dict[int, list[dict[str, float]]] = {size: [] for size in sizes}
    with tempfile.TemporaryDirectory() as folder:
        for size in sizes:
            _create_project(Path(folder, str(size)), size)
        for size in sizes * max(1, options.repeat):
            samples[size].append(_measure(Path(folder, str(size)), size))
    for clock in ("elapsed", "CPU"):
        small = statistics.median(times[clock] for times in samples[sizes[0]])
        large = statistics.median(times[clock] for times in samples[sizes[1]])
        print(f"{clock}: {small:.1f} s for {sizes[0]} runs, {large:.1f} s for {sizes[1]}; ratio {large / small:.1f}")
    print(f"target: at most {_TARGET}; load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
