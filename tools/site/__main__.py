"""Build the documentation site in site/.

Usage: python -m tools.site [--run RUN ...] [--out FOLDER]
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.model.rundir import home
from tools.site import player
from tools.site.executed import held, newest
from tools.site.links import faults
from tools.site.pages import ROOT, stage
from tools.site.run_page import copy

THEME = Path(__file__).parent / "theme"


def build(runs: Sequence[Path], out: Path) -> list[str]:
    """Build the site aside, and put it in its place if nothing is wrong with it.

    Args:
        runs: Folders of runs, whose notebooks and reports are shown; what none of them ran is shown as it is.
        out: The folder of the site. One that is there is replaced.

    Returns:
        What is wrong: the warnings, and the links that lead nowhere.
    """
    work = ROOT / "build" / "site"
    pages, fresh = work / "pages", work / "html"
    shutil.rmtree(fresh, ignore_errors=True)
    try:
        player.install(work / "npm", fresh / "_static")
    except player.PlayerError as error:
        return str(error).splitlines()
    stage(pages, runs)
    options = ["-W", "--keep-going", "-q", "-j", "auto", "-d", str(work / "doctrees"), "-c", str(THEME)]
    command = [sys.executable, "-m", "sphinx", "-b", "html", *options, str(pages), str(fresh)]
    done = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        return done.stderr.replace(f"{pages}/", "").splitlines()
    copy(runs, fresh)
    if wrong := faults(fresh):
        return wrong
    shutil.rmtree(out, ignore_errors=True)
    fresh.rename(out)
    return []


def main(arguments: list[str]) -> int:
    """Build the site; returns the exit code."""
    parser = argparse.ArgumentParser(prog="make docs", description=__doc__)
    parser.add_argument(
        "--run", type=Path, nargs="+", help="run directories to show (default: the newest complete run and later runs)"
    )
    parser.add_argument("--out", type=Path, default=ROOT / "site")
    options = parser.parse_args(arguments)
    try:
        runs = held(options.run) if options.run else newest(home() / "runs")
    except SwarmbookError as error:
        print(error, file=sys.stderr)
        return error.exit_code
    if not runs:
        print(
            "no complete run was found, so the site shows the notebooks without results. To include results: `make run`, then `make docs`."
        )
    if wrong := build(runs, options.out):
        print(*wrong, "the site was not built: see the errors above", sep="\n", file=sys.stderr)
        return 1
    print(f"{options.out}/index.html", *(f"  shows {run}" for run in runs), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
