"""Measure what the state tables of notebooks 01 to 08 add to a run that changes nothing.

Usage: python -m benchmarks.tables [--repeat 9]

Runs with and without the cells that have the tag ``state`` alternate on one lab of three nodes.
"""

import argparse
import os
import signal
import statistics
from pathlib import Path

import nbformat

from tools.lab import ROOT, interrupt, new_lab

_TARGET = 1.05


def _write_notebooks(folder: Path, *, tables: bool) -> None:
    for source in (ROOT / "notebooks").glob("*.ipynb"):
        notebook = nbformat.read(source, as_version=4)
        if not tables:
            notebook.cells = [cell for cell in notebook.cells if "state" not in cell.metadata.get("tags", ())]
        nbformat.write(notebook, folder / source.name)


def main() -> None:
    """Print both times, and the median ratio of the pairs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeat", type=int, default=9)
    repeat = max(1, parser.parse_args().repeat)
    signal.signal(signal.SIGTERM, interrupt)
    seconds: dict[bool, list[float]] = {True: [], False: []}
    with new_lab(3) as lab:
        lab.run()
        folder = lab.home / "notebooks"
        folder.unlink()
        folder.mkdir()
        for pair in range(repeat):
            for tables in (True, False) if pair % 2 else (False, True):
                _write_notebooks(folder, tables=tables)
                seconds[tables].append(lab.run())
    for tables, times in seconds.items():
        name = "with tables" if tables else "without"
        print(f"{name}: median {statistics.median(times):.2f} s, from {min(times):.2f} to {max(times):.2f} s")
    ratio = statistics.median(shown / plain for shown, plain in zip(seconds[True], seconds[False]))
    print(f"ratio: {ratio:.3f}, target: at most {_TARGET}; load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
