"""Time a new user's path from a fresh clone to a failover, and write the timings to bench-results/first-hour.md.

Usage: python -m benchmarks.first_hour     (requires that no lab is running, and removes its own)

The commands run in a fresh clone with an empty home directory, after swarmbook's images have been removed. Command
times are measured, and reading times are estimated from word counts.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from datetime import date
from pathlib import Path

from tools.lab import describe_machine

ROOT = Path(__file__).resolve().parents[1]
RESULTS_FILE = ROOT / "bench-results" / "first-hour.md"
#: The reading speed for technical text, in words per minute, including time to look at the subject.
WORDS_PER_MINUTE = 150
PARAMS = "params/lab.yaml"
KILL_WRITER = "swarmbook ssh sw1 'docker kill $(docker ps -qf name=galera_sw1)'"
ACTIVATE_VENV = ". .venv/bin/activate"
#: Seconds for which the sample application runs.
WORKLOAD_S = 30
#: Seconds after the application's start at which the writer is killed.
KILL_AT_S = 8


def count_words(path: str) -> int:
    """Count the words of a page, or of a notebook's text, without the code."""
    text = (ROOT / path).read_text("utf-8")
    if path.endswith(".ipynb"):
        cells = json.loads(text)["cells"]
        text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    return len(re.sub(r"```.*?```|<[^>]*>|\(http[^)]*\)", "", text, flags=re.DOTALL).split())


class Newcomer:
    """A simulated new user with a fresh clone and an empty home directory."""

    def __init__(self, folder: Path) -> None:
        self.book, self.rows = folder / "swarmbook", list[tuple[str, str, float, float]]()
        #: Commands that change the shell's state, prepended to every later command.
        self.shell = ""
        self._env = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder / "home"),
            "LANG": "C.UTF-8",
        }
        (folder / "home").mkdir()

    def start(self, command: str) -> subprocess.Popen[str]:
        """Start a command without waiting for it."""
        print(f"$ {command.strip()}", flush=True)
        where = self.book if self.book.exists() else self.book.parent
        return subprocess.Popen(["sh", "-ec", self.shell + command], cwd=where, env=self._env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)  # fmt: skip

    def end(self, process: subprocess.Popen[str]) -> str:
        """Wait for a command and return its output. Exit if it fails."""
        output, _ = process.communicate()
        if process.returncode:
            raise SystemExit(f"exit {process.returncode}:\n{output[-3000:]}")
        return output

    def perform(self, what: str, command: str = "", reads: tuple[str, ...] = ()) -> None:
        """Time a command, estimate the reading time of the pages in ``reads``, and add both as a row of the results."""
        began = time.monotonic()
        if command:
            self.end(self.start(command))
        self.rows.append(
            (what, command, sum(map(count_words, reads)) / WORDS_PER_MINUTE, (time.monotonic() - began) / 60)
        )


def _format_minutes(spent: float, digits: int) -> str:
    """Format a number of minutes; empty if it rounds to zero."""
    return f"{spent:.{digits}f} min" if round(spent, digits) else ""


def render_page(rows: list[tuple[str, str, float, float]], gap: str) -> str:
    """Render the timings as a Markdown page."""
    hardware, total = describe_machine(), 0.0
    lines = [
        "<!-- Written by benchmarks/first_hour.py. Do not edit. -->",
        "# The first hour",
        "",
        "The time that a new user needs from a fresh clone to a failover.",
        f"Reading time is estimated at {WORDS_PER_MINUTE} words per minute. Commands were timed in a fresh clone with an empty home directory, on {date.today()}, with {hardware['cores']} cores and {hardware['memory_gib']:.0f} GiB.",
        "",
        "| | command | reading | waiting | elapsed |",
        "| --- | --- | ---: | ---: | ---: |",
    ]
    for what, command, reading, waiting in rows:
        total += reading + waiting
        typed = f"`{command}`" if command else ""
        lines.append(
            f"| {what} | {typed} | {_format_minutes(reading, 0)} | {_format_minutes(waiting, 1)} | {total:.0f} min |"
        )
    return "\n".join([*lines, "", f"The sample application reported: {gap}.", ""])


def main() -> int:
    """Time each stage and write the page. A failed command ends the program with its output."""
    subprocess.run([sys.executable, "-m", "swarmbook", "prune"], cwd=ROOT, check=True)
    with tempfile.TemporaryDirectory(prefix="first-hour-") as name:
        user = Newcomer(Path(name))
        user.perform("Read the README", reads=("README.md",))
        user.perform("Clone the repository", f"git clone -q {ROOT} swarmbook")
        user.rows[-1] = (user.rows[-1][0], "git clone ... swarmbook", *user.rows[-1][2:])
        try:
            user.perform("Build the lab cluster", "make run")
            user.perform("Activate the virtual environment", ACTIVATE_VENV)
            user.shell = f"{ACTIVATE_VENV}\n"
            notebooks = sorted(path.name for path in (ROOT / "notebooks").glob("0[0-8]*.ipynb"))
            user.perform("Read notebooks 00 to 08", reads=tuple(f"notebooks/{each}" for each in notebooks))
            user.perform("Make sw1 the writer", f"swarmbook switch-writer {PARAMS} sw1")
            began = time.monotonic()
            use = user.start(f"swarmbook use {PARAMS} --seconds {WORKLOAD_S}")
            time.sleep(KILL_AT_S)  # the simulated user watches the application before killing the writer
            user.end(user.start(KILL_WRITER))
            output = user.end(use)
            took = (time.monotonic() - began) / 60
            user.rows += [
                (
                    "Run the sample application",
                    f"swarmbook use {PARAMS}",
                    count_words("notebooks/09_use_it.ipynb") / WORDS_PER_MINUTE,
                    took,
                ),
                ("Kill the writer as in the tutorial", "", 0.0, 0.0),
            ]
            print(output)
        finally:
            if user.book.exists():
                user.perform("Destroy the cluster", "make destroy")
        gap = next(" ".join(line.split()) for line in output.splitlines() if "longest time without a commit" in line)
        RESULTS_FILE.parent.mkdir(exist_ok=True)
        RESULTS_FILE.write_text(render_page(user.rows, gap), "utf-8")
    print(f"written: {RESULTS_FILE.relative_to(ROOT)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
