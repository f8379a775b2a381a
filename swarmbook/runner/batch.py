"""Run several commands in parallel, each in its own process."""

from __future__ import annotations

import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from swarmbook.base.errors import Interrupted
from swarmbook.model import states
from swarmbook.runner.stop import StopSignals


@dataclass(frozen=True)
class Job:
    """A command of swarmbook's for one cluster.

    Args:
        cluster: Its name.
        words: The command, from its first word after ``swarmbook``.
    """

    cluster: str
    words: tuple[str, ...]


@dataclass(frozen=True)
class Outcome:
    """What became of a job.

    Args:
        cluster: Whose it was.
        exit_code: Of the command; 130 also for one that had not begun when all were interrupted.
        seconds: How long it took; 0 if it never began.
        out: What it said on standard output.
        err: What it said on standard error.
    """

    cluster: str
    exit_code: int
    seconds: float = 0.0
    out: str = ""
    err: str = ""

    @property
    def status(self) -> str:
        """How it ended, in the words of a run."""
        if self.exit_code == Interrupted.exit_code:
            return states.INTERRUPTED if self.seconds else states.NOT_RUN
        return states.FAILED if self.exit_code else states.COMPLETED


def _program() -> list[str]:
    """Return how swarmbook is called: by its script, since ``-m`` would import what lies in the current folder."""
    script = Path(sys.executable).with_name("swarmbook")
    return [str(script)] if script.exists() else [sys.executable, "-m", "swarmbook"]


def run_jobs(jobs: Sequence[Job], at_once: int, tell: Callable[[str], None]) -> list[Outcome]:
    """Run commands, some at a time, and wait for all.

    SIGINT, SIGTERM and SIGHUP end them all as Ctrl-C ends one: each puts right what it was at, and closes its record.

    Args:
        jobs: The commands, in the order in which they begin.
        at_once: How many run side by side.
        tell: Gets a line when one begins, and when it ends.

    Returns:
        What became of each, in the same order.
    """
    live: set[subprocess.Popen[str]] = set()
    guard = threading.Lock()

    def interrupt() -> None:
        for process in list(live):
            process.send_signal(signal.SIGINT)

    def run(job: Job) -> Outcome:
        with guard:  # either it is among those that are interrupted, or it does not begin
            if stop.requested:
                return Outcome(job.cluster, Interrupted.exit_code)
            tell(f"{job.cluster}: started")
            began = time.monotonic()
            process = subprocess.Popen(
                [*_program(), *job.words],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                encoding="utf-8",
                errors="replace",
                start_new_session=True,  # Ctrl-C reaches us alone, and we pass it on once
            )
            live.add(process)
        if stop.requested:  # asked while it was started
            process.send_signal(signal.SIGINT)
        out, err = process.communicate()
        live.discard(process)
        code = Interrupted.exit_code if process.returncode == -signal.SIGINT else abs(process.returncode)
        outcome = Outcome(job.cluster, code, round(time.monotonic() - began, 1), out, err)
        tell(f"{job.cluster}: {outcome.status}, {outcome.seconds:.1f} s")
        return outcome

    with StopSignals() as stop, stop.subscribed(interrupt), ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(run, jobs))
