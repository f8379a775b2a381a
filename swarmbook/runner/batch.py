"""Run several commands in parallel, each in its own process."""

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
    """A swarmbook command for one cluster. ``arguments`` are the arguments after ``swarmbook``."""

    cluster: str
    arguments: tuple[str, ...]


@dataclass(frozen=True)
class Outcome:
    """The result of a job.

    Args:
        exit_code: The command's exit code; 130 if the batch was interrupted before the job started.
        seconds: Its duration; 0 if it never started.
    """

    cluster: str
    exit_code: int
    seconds: float = 0.0
    stdout: str = ""
    stderr: str = ""

    @property
    def status(self) -> str:
        """The run status that corresponds to the exit code."""
        if self.exit_code == Interrupted.exit_code:
            return states.INTERRUPTED if self.seconds else states.NOT_RUN
        return states.FAILED if self.exit_code else states.COMPLETED


def _swarmbook_command() -> list[str]:
    """Return the command that starts swarmbook.

    The installed script is preferred, because ``python -m`` would import modules from the current folder.
    """
    script = Path(sys.executable).with_name("swarmbook")
    return [str(script)] if script.exists() else [sys.executable, "-m", "swarmbook"]


def run_jobs(jobs: Sequence[Job], at_once: int, report: Callable[[str], None]) -> list[Outcome]:
    """Run the jobs in order, ``at_once`` at a time, and return their results in the same order.

    ``report`` receives a line when a job starts and when it ends. SIGINT, SIGTERM and SIGHUP interrupt all jobs as
    Ctrl-C would, so that each cleans up and closes its record.
    """
    running: set[subprocess.Popen[str]] = set()
    lock = threading.Lock()

    def interrupt() -> None:
        for process in list(running):
            process.send_signal(signal.SIGINT)

    def run(job: Job) -> Outcome:
        # The lock ensures that an interrupt either finds this job's process or prevents the job from starting.
        with lock:
            if stop.requested:
                return Outcome(job.cluster, Interrupted.exit_code)
            report(f"{job.cluster}: started")
            began = time.monotonic()
            process = subprocess.Popen(
                [*_swarmbook_command(), *job.arguments],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                encoding="utf-8",
                errors="replace",
                # Keep Ctrl-C from reaching the job directly. This process forwards it, so the job would get it twice.
                start_new_session=True,
            )
            running.add(process)
        if stop.requested:  # the signal arrived while the job was starting
            process.send_signal(signal.SIGINT)
        out, err = process.communicate()
        running.discard(process)
        code = Interrupted.exit_code if process.returncode == -signal.SIGINT else abs(process.returncode)
        outcome = Outcome(
            cluster=job.cluster, exit_code=code, seconds=round(time.monotonic() - began, 1), stdout=out, stderr=err
        )
        report(f"{job.cluster}: {outcome.status}, {outcome.seconds:.1f} s")
        return outcome

    with StopSignals() as stop, stop.on_stop(interrupt), ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(run, jobs))
