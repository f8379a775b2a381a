"""Build the documentation site in site/.

Usage: python -m tools.site [--run RUN ...] [--out FOLDER]
"""

import argparse
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.model.rundir import home
from tools.site import player
from tools.site.executed import newest_complete_runs, require_audited
from tools.site.links import link_errors
from tools.site.pages import ROOT, stage_pages
from tools.site.run_page import copy_runs

THEME = Path(__file__).parent / "theme"


def build(runs: Sequence[Path], out: Path) -> list[str]:
    """Build the site in a temporary folder, and replace ``out`` with it if there are no errors.

    Args:
        runs: The run folders whose notebooks and reports are shown. Other notebooks are shown without results.

    Returns:
        The errors: Sphinx's warnings and the broken links.
    """
    work = ROOT / "build" / "site"
    pages, fresh = work / "pages", work / "html"
    shutil.rmtree(fresh, ignore_errors=True)
    try:
        player.install(work / "npm", fresh / "_static")
    except player.PlayerError as error:
        return str(error).splitlines()
    stage_pages(pages, runs)
    options = ["-W", "--keep-going", "-q", "-j", "auto", "-d", str(work / "doctrees"), "-c", str(THEME)]
    command = [sys.executable, "-m", "sphinx", "-b", "html", *options, str(pages), str(fresh)]
    result = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
    if result.returncode:
        return result.stderr.replace(f"{pages}/", "").splitlines()
    copy_runs(runs, fresh)
    if errors := link_errors(fresh):
        return errors
    shutil.rmtree(out, ignore_errors=True)
    fresh.rename(out)
    return []


def main(arguments: list[str]) -> int:
    """Build the site, and return the exit code."""
    parser = argparse.ArgumentParser(prog="make docs", description=__doc__)
    parser.add_argument(
        "--run", type=Path, nargs="+", help="run directories to show (default: the newest complete run and later runs)"
    )
    parser.add_argument("--out", type=Path, default=ROOT / "site")
    options = parser.parse_args(arguments)
    try:
        runs = require_audited(options.run) if options.run else newest_complete_runs(home() / "runs")
    except SwarmbookError as error:
        print(error, file=sys.stderr)
        return error.exit_code
    if not runs:
        print(
            "no complete run was found, so the site shows the notebooks without results. To include results: `make run`, then `make docs`."
        )
    if errors := build(runs, options.out):
        print(*errors, "the site was not built: see the errors above", sep="\n", file=sys.stderr)
        return 1
    print(f"{options.out}/index.html", *(f"  shows {run}" for run in runs), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
