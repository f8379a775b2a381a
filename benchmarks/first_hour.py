"""Time a new user's path from a fresh clone to a failover, and write the timings to bench-results/first-hour.md.

Usage: python -m benchmarks.first_hour     (with no lab on this computer; it takes its own away)

Everything is typed in a fresh clone with an empty home, and the images that swarmbook built here before are removed first. How long reading takes is counted by words, how long commands take is measured.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from datetime import date
from pathlib import Path

from tools.lab import machine

ROOT = Path(__file__).resolve().parents[1]
FILE = ROOT / "bench-results" / "first-hour.md"
#: Words of technical text that are read in a minute, with a look at what they are about.
PACE = 150
PARAMS = "params/lab.yaml"
KILLS = "kill the writer's container"
ACTIVATE = ". .venv/bin/activate"
#: Seconds for which the application works, and after which its writer is killed.
WORKS_S, KILLED_S = 30, 8


def words(path: str) -> int:
    """Count the words of a page, or of a notebook's text, without the code."""
    text = (ROOT / path).read_text("utf-8")
    if path.endswith(".ipynb"):
        cells = json.loads(text)["cells"]
        text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    return len(re.sub(r"```.*?```|<[^>]*>|\(http[^)]*\)", "", text, flags=re.DOTALL).split())


def box(notebook: str, after: str) -> str:
    """Return the commands that a notebook gives to type after these words."""
    cells = json.loads((ROOT / "notebooks" / notebook).read_text("utf-8"))["cells"]
    text = "\n".join("".join(cell["source"]) for cell in cells)
    found = re.search(re.escape(after) + r".*?```sh\n(.*?)```", text, re.DOTALL)
    assert found, f"{notebook} has no commands after {after!r}"
    return found[1]


class Newcomer:
    """Someone with a fresh clone, an empty home, and a clock."""

    def __init__(self, folder: Path) -> None:
        self.book, self.rows = folder / "swarmbook", list[tuple[str, str, float, float]]()
        #: What was typed into this shell that changes it.
        self.shell = ""
        self._env = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder / "home"),
            "LANG": "C.UTF-8",
        }
        (folder / "home").mkdir()

    def start(self, command: str) -> subprocess.Popen[str]:
        """Type a command and do not wait for it."""
        print(f"$ {command.strip()}", flush=True)
        where = self.book if self.book.exists() else self.book.parent
        return subprocess.Popen(["sh", "-ec", self.shell + command], cwd=where, env=self._env, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)  # fmt: skip

    def end(self, typed: subprocess.Popen[str]) -> str:
        """Wait for a command that has to end well, and return what it said."""
        said, _ = typed.communicate()
        if typed.returncode:
            raise SystemExit(f"exit {typed.returncode}:\n{said[-3000:]}")
        return said

    def does(self, what: str, command: str = "", reads: tuple[str, ...] = ()) -> None:
        """Add a row: reading, then typing."""
        begun = time.monotonic()
        if command:
            self.end(self.start(command))
        self.rows.append((what, command, sum(map(words, reads)) / PACE, (time.monotonic() - begun) / 60))


def _minutes(spent: float, digits: int) -> str:
    """Say how many minutes; nothing for a few seconds."""
    return f"{spent:.{digits}f} min" if round(spent, digits) else ""


def page(rows: list[tuple[str, str, float, float]], gap: str) -> str:
    """Render the page."""
    here, total = machine(), 0.0
    lines = [
        "<!-- Written by benchmarks/first_hour.py. Do not edit. -->",
        "# The first hour",
        "",
        "The time that a new user needs from a fresh clone to a failover.",
        f"Reading time is estimated at {PACE} words per minute. Commands were timed in a fresh clone with an empty home directory, on {date.today()}, with {here['cores']} cores and {here['memory_gib']:.0f} GiB.",
        "",
        "| | command | reading | waiting | elapsed |",
        "| --- | --- | ---: | ---: | ---: |",
    ]
    for what, command, reading, waiting in rows:
        total += reading + waiting
        typed = f"`{command}`" if command else ""
        lines.append(f"| {what} | {typed} | {_minutes(reading, 0)} | {_minutes(waiting, 1)} | {total:.0f} min |")
    return "\n".join([*lines, "", f"The sample application reported: {gap}.", ""])


def main() -> int:
    """Spend the hour, and write it down.

    Returns:
        0; what fails ends the program with what it said.
    """
    subprocess.run([sys.executable, "-m", "swarmbook", "prune"], cwd=ROOT, check=True)
    with tempfile.TemporaryDirectory(prefix="first-hour-") as name:
        one = Newcomer(Path(name))
        one.does("Read the README", reads=("README.md",))
        one.does("Clone the repository", f"git clone -q {ROOT} swarmbook")
        one.rows[-1] = (one.rows[-1][0], "git clone ... swarmbook", *one.rows[-1][2:])
        try:
            one.does("Build the lab cluster", "make run")
            one.does("Activate the virtual environment", ACTIVATE)
            one.shell = f"{ACTIVATE}\n"
            notebooks = sorted(path.name for path in (ROOT / "notebooks").glob("0[0-8]*.ipynb"))
            one.does("Read notebooks 00 to 08", reads=tuple(f"notebooks/{each}" for each in notebooks))
            one.does("Deploy the endpoint", f"swarmbook run {PARAMS} --only 20", ("notebooks/20_endpoint.ipynb",))
            begun = time.monotonic()
            use = one.start(f"swarmbook use {PARAMS} --seconds {WORKS_S}")
            time.sleep(KILLED_S)  # the learner watches
            one.end(one.start(box("09_use_it.ipynb", KILLS)))
            said = one.end(use)
            took = (time.monotonic() - begun) / 60
            one.rows += [
                (
                    "Run the sample application",
                    f"swarmbook use {PARAMS}",
                    words("notebooks/09_use_it.ipynb") / PACE,
                    took,
                ),
                ("Kill the writer with the commands in notebook 09", "", 0.0, 0.0),
            ]
            print(said)
        finally:
            if one.book.exists():
                one.does("Destroy the cluster", "make destroy")
        gap = next(" ".join(line.split()) for line in said.splitlines() if "longest time without a commit" in line)
        FILE.parent.mkdir(exist_ok=True)
        FILE.write_text(page(one.rows, gap), "utf-8")
    print(f"written: {FILE.relative_to(ROOT)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
