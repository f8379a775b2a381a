"""Crash testing: kill a process at a chosen point of a run, and check that the run recorded what really happened."""

import contextlib
import errno
import json
import os
import resource
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import filelock
import nbformat

from swarmbook.model.ledger import FILE, read_chain
from swarmbook.record.audit import audit

from .conftest import BOUND_S, SOON_S, Done, Lab, Running, until
from .identity import Identity
from .kills import DISK, HELPER, KERNEL, LIMIT, RUNNER, Kill, traced_cells
from .processes import helpers_of
from .truth import Line, Trace, false_claims, leftovers, steps_of

_POLL_S = 0.002
_BETWEEN_S = 0.03
#: Seconds that each cell takes on two nodes when it has work to do. If a cell finishes before its kill is due, the
#: tracer pauses the cell at its end, and the kill hits there.
_WORK_S = {
    "01:8": 2.0, "02:6": 0.3, "03:4": 2.0, "03:10": 1.0, "03:12": 6.0, "04:4": 5.0, "05:9": 1.0, "06:4": 0.4, "06:7": 1.0, "07:4": 8.0, "90:6": 3.0, "91:8": 2.0,
}  # fmt: skip
#: Cells faster than this many seconds are too brief to hit, so the tracer pauses them at their first line.
_SHORT_S = 0.1
#: The acceptable exit codes. Killing a helper process may have no effect, or may fail a check or a step.
_EXITS = {
    (RUNNER, "SIGKILL"): {-9}, (RUNNER, "SIGTERM"): {130}, (RUNNER, "SIGINT"): {130}, (RUNNER, DISK): {3},
    (KERNEL, "SIGKILL"): {3}, (KERNEL, "SIGTERM"): {3}, (KERNEL, "SIGINT"): {0, 3}, (KERNEL, LIMIT): {3},
    **{(HELPER, way): {0, 1, 3} for way in ("SIGKILL", "SIGTERM", "SIGINT")},
}  # fmt: skip


@dataclass
class Outcome:
    """The result of one kill, and one line of the report."""

    kill: Kill
    journey: str
    hit: str = ""
    exit_code: int | None = None
    audit: int | None = None
    untruths: tuple[str, ...] = ()
    leftovers: tuple[str, ...] = ()
    resumed: str = ""
    seconds: float = 0.0

    def __str__(self) -> str:
        what = "; ".join(text.strip().partition("\n")[0] for text in self.untruths) or "true"
        left = f"  (left: {', '.join(self.leftovers)})" if self.leftovers else ""
        return f"{self.kill!s:<56}  exit {self.exit_code!s:>4}  audit {self.audit}  {self.resumed or 'NOT RESUMED':<11}  {self.seconds:5.1f} s  {self.hit}: {what}{left}"

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


class Fire:
    """A lab with traced notebooks.

    ``lab`` has two nodes; the first is a manager. A run whose record contradicts its trace is copied to ``keep``.
    """

    def __init__(self, lab: Lab, keep: Path) -> None:
        self.lab, self.keep = lab, keep
        self.outcomes: list[Outcome] = []
        self.durations: dict[str, float] = {}
        self.identity = Identity(lab)
        self._count = 0
        self.sources = {path.name[:2]: path for path in sorted((lab.home / "notebooks").glob("*.ipynb"))}
        shutil.copy(Path(__file__).with_name("tracer.py"), lab.home / "fire_tracer.py")
        for number, path in self.sources.items():
            nb = nbformat.read(path, as_version=4)
            for index in traced_cells(nb):
                nb.cells[
                    index
                ].source = f'__import__("fire_tracer").begin("{number}:{index}")\n{nb.cells[index].source}'
            nbformat.write(nb, path)
        self.runs = lab.home / "runs"
        self.runs.mkdir()
        # Use a separate file system, so that filling it affects nothing else.
        self.mounted = (
            subprocess.run(
                ["mount", "-t", "tmpfs", "-o", "size=48m,mode=755", "fire", str(self.runs)],
                capture_output=True,
                check=False,
            ).returncode
            == 0
        )

    def close(self) -> None:
        if self.mounted:
            subprocess.run(["umount", "-l", str(self.runs)], check=True)

    # -- one command ---------------------------------------------------------------------------------------------------

    def start(self, gate: str, verb: str, *arguments: str, log: Path | None = None) -> tuple[Running, Trace, Path]:
        self._count += 1
        trace, fifo = self.lab.home / f"trace-{self._count}", self.lab.home / f"gate-{self._count}"
        os.mkfifo(fifo)
        env = {"FIRE_TRACE": str(trace), "FIRE_FIFO": str(fifo), "FIRE_GATE": gate, "PYTHONPATH": str(self.lab.home)}
        return self.lab.start(verb, *arguments, env=env, log=log), Trace(trace), fifo

    def run(self, verb: str, *arguments: str) -> Done:
        """Run a command that must succeed, and check its record against its trace."""
        running, trace, _ = self.start("", verb, *arguments)
        done = running.wait().expect(0)
        folder = self.lab.runs[-1]
        found = self.claims(folder, trace, done)
        assert not found, f"{found}{done}"
        report = audit(folder, self.lab.home)
        assert (report.exit_code, report.status) == (0, "completed"), report
        self._record_durations(trace)
        return done

    def claims(self, folder: Path, trace: Trace, done: Done) -> list[str]:
        ran = {
            number: path for number, path in self.sources.items() if set(steps_of(path)) & trace.places("begin")
        } or self.sources
        return false_claims(folder, trace, {**self.sources, **ran}, done.code, done.output)

    def _record_durations(self, trace: Trace) -> None:
        """Record the shortest duration of each cell, which is its duration when it has nothing to do."""
        begun = {line.place: line.time for line in trace.lines() if line.word == "begin"}
        for line in trace.lines():
            if line.word == "end" and line.place in begun:
                self.durations[line.place] = min(self.durations.get(line.place, 60.0), line.time - begun[line.place])

    def _duration(self, kill: Kill, works: bool) -> float:
        observed = self.durations.get(kill.place, 0.0)
        return max(_WORK_S.get(kill.place, observed), observed) if works else observed

    def _gate(self, kill: Kill, works: bool) -> str:
        """Return the point at which the tracer pauses the cell."""
        if kill.moment == "before":
            return f"begin {kill.place}"
        short = kill.moment == "inside" and kill.victim != HELPER and self._duration(kill, works) < _SHORT_S
        return f"{'inside' if short else 'end'} {kill.place}"

    # -- one kill ------------------------------------------------------------------------------------------------------

    def shoot(self, kill: Kill, journey: str, works: bool, verb: str, *arguments: str) -> Outcome:
        """Run a command, carry out a kill, and check the record.

        ``journey`` labels the kill in the report. ``works`` is True if the cell has work to do, and so takes longer.
        """
        outcome = Outcome(kill, journey)
        self.outcomes.append(outcome)
        began = time.monotonic()
        try:
            self._shoot(outcome, works, verb, *arguments)
        except Exception as error:  # one failed kill must not hide the others
            outcome.untruths += (f"{type(error).__name__}: {error}",)
        outcome.seconds = round(time.monotonic() - began, 1)
        self.write_outcomes()
        return outcome

    def write_outcomes(self) -> None:
        """Write the outcomes so far to ``fire.json``, so that they can be read during the test."""
        (self.keep / "fire.json").write_text(
            json.dumps([outcome.to_json() for outcome in self.outcomes], indent=1) + "\n"
        )

    def _shoot(self, outcome: Outcome, works: bool, verb: str, *arguments: str) -> None:
        kill = outcome.kill
        gate = self._gate(kill, works)
        before = len(self.lab.runs)
        if kill.way == LIMIT:
            # Use the shortest cell timeout that the earlier cells can still meet.
            arguments = (*arguments, "--cell-timeout", "4" if works else "2")
        # Put the output on the same file system as the record, like `swarmbook run ... > runs/log`.
        running, trace, fifo = self.start(gate, verb, *arguments, log=self.runs / "log" if kill.way == DISK else None)
        # Some kills leave the cell paused in the tracer, so the test must release the cell.
        must_release = kill.victim == HELPER or kill.way == DISK or (kill.victim == KERNEL and kill.way != LIMIT)
        ballast = None
        try:
            if kill.way == LIMIT:
                outcome.hit = "cell at its time limit"
            else:
                line = self._wait_until_due(kill, running, trace, fifo, works, gate)
                if kill.way == DISK:
                    ballast = self._fill(running.process.pid, line.pid)
                    outcome.hit = "no space left under runs/" if self.mounted else "no process may write files"
                else:
                    pid, outcome.hit = self._victim(kill, running, trace, line, works)
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.Signals[kill.way])
                outcome.hit += f", {trace.lines()[-1].word} {trace.lines()[-1].place}"
            done = self._wait_for_exit(running, fifo if must_release else None)
        finally:
            if ballast is not None:
                ballast.unlink()
            if running.process.poll() is None:
                running.process.kill()
                running.process.wait()
        outcome.exit_code = done.code
        self._record_durations(trace)
        assert len(self.lab.runs) == before + 1, f"{len(self.lab.runs) - before} run folders were made:{done}"
        found = tuple(self._find_problems(kill, trace, done, outcome))
        outcome.untruths = found
        if found:
            self._keep(kill, trace, done)

    def _wait_until_due(self, kill: Kill, running: Running, trace: Trace, fifo: Path, works: bool, gate: str) -> Line:
        """Wait until the kill is due, and return the trace line that has the kernel's PID."""
        if kill.moment == "before":
            found: Line = running.until(lambda: trace.find("at-begin", kill.place), pause=_POLL_S)
        elif kill.moment == "inside":
            found = running.until(lambda: trace.find("begin", kill.place), pause=_POLL_S)
            if gate.startswith("inside"):
                running.until(lambda: trace.find("at-inside", kill.place), pause=_POLL_S)
            elif kill.victim != HELPER:
                at = found.time + kill.share * self._duration(kill, works)
                running.until(lambda: time.time() >= at or trace.find("at-end", kill.place), pause=_POLL_S)
        else:
            found = running.until(lambda: trace.find("at-end", kill.place), pause=_POLL_S)
            if kill.moment == "between":
                until(lambda: _release(fifo), pause=_POLL_S)
                at = time.time() + kill.share * _BETWEEN_S
                until(lambda: time.time() >= at, pause=0.0005)
        return found

    def _victim(self, kill: Kill, running: Running, trace: Trace, line: Line, works: bool) -> tuple[int, str]:
        if kill.victim == RUNNER:
            return running.process.pid, "the runner"
        if kill.victim == KERNEL:
            return line.pid, "the kernel"
        machines = self._machines()
        # Wait for the first or the second helper process, depending on the seed. A cell with nothing to do may start
        # only one.
        expected = 1 + int(kill.share * 2) if works else 1
        observed: dict[int, str] = {}

        def poll() -> bool:
            observed.update(helpers_of(line.pid, machines))
            return len(observed) >= expected or trace.find("at-end", kill.place) is not None

        running.until(poll, pause=0)
        for pid in reversed(observed):
            if Path(f"/proc/{pid}").exists():
                return pid, f"helper: {observed[pid]}"
        return line.pid, f"{'no longer a' if observed else 'no'} helper in this cell, so the kernel"

    def _machines(self) -> set[int]:
        """Return the PIDs of the machines' init processes."""
        found = set()
        for node in self.lab.params["nodes"]:
            with contextlib.suppress(Exception):  # the machine does not exist
                found.add(int(self.lab.machine(node).inspect()["State"]["Pid"]))
        return found - {0}

    def _fill(self, *pids: int) -> Path | None:
        """Make all further writes to the run's folder fail."""
        if not self.mounted:
            for pid in pids:
                resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, 0))
            return None
        ballast = self.runs / "ballast"
        with ballast.open("wb", buffering=0) as sink:
            for size in (1 << 20, 1 << 12):
                try:
                    while sink.write(bytes(size)) == size:
                        pass
                except OSError as error:
                    assert error.errno == errno.ENOSPC, error
        return ballast

    def _wait_for_exit(self, running: Running, fifo: Path | None) -> Done:
        limit = time.monotonic() + BOUND_S
        while running.process.poll() is None and time.monotonic() < limit:
            if fifo is not None:
                _release(fifo)
            time.sleep(0.005)
        return running.wait(1)

    def _find_problems(self, kill: Kill, trace: Trace, done: Done, outcome: Outcome) -> Iterator[str]:
        folder = self.lab.runs[-1]
        yield from self.claims(folder, trace, done)
        expected = _EXITS[kill.victim, kill.way]
        if kill.moment == "between" and expected != {-9}:  # after the last cell, there may be nothing left to interrupt
            expected = {0, *expected}
        if done.code not in expected:
            yield f"exit {done.code}, expected one of {sorted(expected)}"
        if "Traceback" in done.output:
            yield "a traceback on the terminal"
        report = audit(folder, self.lab.home)
        outcome.audit = report.exit_code
        status = {
            0: ("completed",),
            130: ("interrupted",),
            3: ("failed", "kernel-died", "timeout"),
            1: ("failed",),
        }.get(done.code, ())
        if done.code == -9 or kill.way == DISK:
            if report.exit_code != 1 or not report.finding:
                yield f"audit of a run that was cut short: {report.exit_code} {report.finding}"
        elif (report.exit_code, report.status in status) != (0, True):
            yield f"audit of a run that ended cleanly: {report.exit_code} {report.status} {report.finding}"
        try:
            until(lambda: not self.lab.kernels(), timeout=SOON_S, pause=0.02)
        except AssertionError:
            yield f"kernels left behind: {self.lab.kernels()}"
        lock = self.lab.folder / "lock"
        if lock.exists():
            try:
                filelock.FileLock(lock).acquire(timeout=0).lock.release()
            except filelock.Timeout:
                yield "the cluster's lock is held"
        outcome.leftovers = tuple(leftovers(folder))

    def _keep(self, kill: Kill, trace: Trace, done: Done) -> None:
        target = self.keep / f"kill-{kill.number:03}"
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(self.lab.runs[-1], target / "run")
        shutil.copy(trace.path, target / "trace")
        (target / "said.txt").write_text(str(done))

    # -- after a kill --------------------------------------------------------------------------------------------------

    def resume_arguments(self, verb: str, *arguments: str) -> tuple[str, ...]:
        """Return the arguments that continue the run that was just killed.

        If the run recorded nothing or completed its teardown, it cannot be resumed, so return the original command.
        """
        folder = self.lab.runs[-1]
        path = folder / FILE
        chain = read_chain(path.read_bytes()) if path.exists() else None
        if chain is None or not chain.run:
            return (verb, *arguments)
        reported = {event["number"]: event["status"] for event in chain.events if event["event"] == "chapter"}
        if all(
            chapter["number"] >= "90" and reported.get(chapter["number"]) == "completed"
            for chapter in chain.run["chapters"]
        ):
            return (verb, *arguments)
        return ("run", "--resume", str(folder.relative_to(self.lab.home)), "--yes")

    def after(self, outcome: Outcome, what: Callable[[], object]) -> None:
        """Run the checks that follow a kill. Record a failure in the outcome, so that the next kill still runs."""
        try:
            what()
            outcome.resumed = "resumed"
        except Exception as error:
            outcome.untruths += (f"afterwards: {type(error).__name__}: {error}",)
        self.write_outcomes()

    def same_cluster(self) -> None:
        """Assert that the cluster passes ``verify`` and is the same cluster as before."""
        self.run("verify")
        self.identity.same()

    def nothing_to_change(self) -> None:
        self.run("run")
        assert self.lab.summary()["changes"] == 0, self.lab.summary()

    def sweep(self) -> None:
        """Delete the old runs, because their file system is small."""
        for folder in self.lab.runs[:-1]:
            shutil.rmtree(folder)


def _release(fifo: Path) -> bool:
    """Release the paused cell. Return False if no cell is paused."""
    try:
        os.close(os.open(fifo, os.O_WRONLY | os.O_NONBLOCK))
    except OSError as error:
        assert error.errno == errno.ENXIO, error
        return False
    return True
