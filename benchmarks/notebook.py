"""Compare a signed run of a plain ten-cell notebook with papermill alone.

Usage: python -m benchmarks.notebook [--repeat 9]

The cells do almost nothing, which is the worst case for swarmbook. The two commands alternate, after one unmeasured run
of each.
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import nbformat

_TARGET = 1.5
_COMMANDS = {
    "papermill": "papermill report.ipynb out.ipynb -p month 2026-11",
    "swarmbook": "swarmbook run report.ipynb -p month=2026-11",
}


def _seconds(command: str, folder: str) -> float:
    started, environment = time.monotonic(), {**os.environ, "SWARMBOOK_HOME": folder}
    subprocess.run(
        [sys.executable, "-m", *command.split()], cwd=folder, env=environment, check=True, capture_output=True
    )
    return time.monotonic() - started


def main() -> None:
    """Print the times of both commands, and the median ratio of the pairs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeat", type=int, default=9)
    repeat = max(1, parser.parse_args().repeat)
    cells = [nbformat.v4.new_code_cell("month = ''", metadata={"tags": ["parameters"]})]
    cells += [nbformat.v4.new_code_cell(f"print(month, {number})") for number in range(9)]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    with tempfile.TemporaryDirectory() as folder:
        nbformat.write(
            nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), Path(folder, "report.ipynb")
        )
        pairs = [[_seconds(command, folder) for command in _COMMANDS.values()] for _ in range(repeat + 1)][1:]
        _seconds("swarmbook audit runs/report", folder)  # fails unless every run is signed
    for name, times in zip(_COMMANDS, zip(*pairs)):
        print(f"{name}: median {statistics.median(times):.2f} s, from {min(times):.2f} to {max(times):.2f} s")
    ratio = statistics.median(ours / theirs for theirs, ours in pairs)
    print(f"ratio: {ratio:.2f}, target: at most {_TARGET}; load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
