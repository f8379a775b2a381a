"""Compare signed runs of a plain ten-cell notebook with papermill alone, in a clean installation of the wheel.

Usage: python -m benchmarks.notebook [--repeat 9] [--batch-repeat 3] [--jobs 2] [--venv DIRECTORY]

The cells do almost nothing, so the times are the overhead of each program. The two programs alternate, after one
unmeasured run of each. The development environment would distort the result, because some of its packages slow
papermill's start.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import nbformat

_ROOT = Path(__file__).parents[1]
_INPUTS = 24


@dataclass(frozen=True)
class Project:
    """A folder with the notebook, and the installation that runs it."""

    folder: Path
    venv: Path
    jobs: int

    def run(self, command: str) -> None:
        program, *arguments = command.split()
        environment = {"PATH": f"{self.venv}/bin:{os.environ['PATH']}", "HOME": str(self.folder), "LANG": "C.UTF-8"}
        subprocess.run(
            [self.venv / "bin" / program, *arguments],
            cwd=self.folder,
            env=environment,
            check=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
        )

    def seconds(self, commands: Sequence[str]) -> float:
        started = time.monotonic()
        with ThreadPoolExecutor(self.jobs) as pool:
            list(pool.map(self.run, commands))
        return time.monotonic() - started


def _install_wheel(folder: Path) -> Path:
    source = folder / "source"
    source.mkdir()
    # Build from a copy, so that the build leaves nothing in the checkout.
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(_ROOT / name, source)
    shutil.copytree(_ROOT / "swarmbook", source / "swarmbook")
    venv = folder / "venv"
    subprocess.run([sys.executable, "-m", "venv", venv], check=True)
    install = [str(venv / "bin" / "python"), "-I", "-m", "pip", "install", "--quiet"]
    subprocess.run([*install, "-r", _ROOT / "requirements" / "run.txt"], check=True)
    subprocess.run([*install, "--no-deps", "--no-build-isolation", source], check=True)
    return venv


def _write_inputs(folder: Path) -> None:
    cells = [nbformat.v4.new_code_cell("region = 0", metadata={"tags": ["parameters"]})]
    cells += [nbformat.v4.new_code_cell(f"print(region, {number})") for number in range(9)]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    folder.mkdir()
    nbformat.write(nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel}), folder / "report.ipynb")
    (folder / "inputs.csv").write_text("region\n" + "".join(f"{number}\n" for number in range(_INPUTS)))


def _compare(project: Project, papermill: Sequence[str], swarmbook: str, *, repeat: int, target: float) -> None:
    pairs = [(project.seconds(papermill), project.seconds([swarmbook])) for _ in range(max(1, repeat))]
    print(swarmbook)
    for name, times in zip(("papermill", "swarmbook"), zip(*pairs)):
        print(f"  {name}: median {statistics.median(times):.2f} s, from {min(times):.2f} to {max(times):.2f} s")
    ratio = statistics.median(ours / theirs for theirs, ours in pairs)
    print(f"  ratio: {ratio:.2f}, target: at most {target}; load average: {os.getloadavg()[0]:.1f}", flush=True)


def main() -> None:
    """Print the times of both programs, and the median ratio of the pairs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeat", type=int, default=9)
    parser.add_argument("--batch-repeat", type=int, default=3)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--venv", type=Path, help="use this installation instead of creating one")
    options = parser.parse_args()
    papermill = [f"papermill report.ipynb out{number}.ipynb -p region {number}" for number in range(_INPUTS)]
    single = "swarmbook run report.ipynb -p region 0"
    batch = f"swarmbook batch report.ipynb inputs.csv --jobs {options.jobs}"
    with tempfile.TemporaryDirectory() as temporary:
        venv = options.venv or _install_wheel(Path(temporary))
        project = Project(Path(temporary, "project"), venv.absolute(), options.jobs)
        _write_inputs(project.folder)
        project.seconds([papermill[0], single])
        _compare(project, papermill[:1], single, repeat=options.repeat, target=1.0)
        _compare(project, papermill, batch, repeat=options.batch_repeat, target=0.5)
        project.run("swarmbook audit runs/report")  # fails unless every run is signed


if __name__ == "__main__":
    main()
