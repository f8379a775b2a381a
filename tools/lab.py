"""Temporary labs for benchmarks and drills, driven through the command line and always removed afterwards."""

import contextlib
import importlib.metadata
import os
import platform
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import nbformat
import yaml

from swarmbook.base import calls
from swarmbook.record.notebooks import step_titles

ROOT = Path(__file__).resolve().parents[1]
_PACKAGES = ("swarmbook", "papermill", "nbclient", "ipykernel", "docker", "fabric")
_OUTPUT_TAIL_LINES = 25
#: Seconds that a run gets to clean up after Ctrl-C before it is killed.
_CLEANUP_TIMEOUT_S = 60


def managers_for(nodes: int) -> int:
    """Return the number of swarm managers for a cluster of this size."""
    return 5 if nodes >= 15 else 3 if nodes >= 3 else 1


@contextlib.contextmanager
def fresh_clone(commit: str) -> Iterator[Path]:
    """Clone a commit into a temporary directory."""
    with tempfile.TemporaryDirectory() as folder:
        commit_id = _git("rev-parse", "--verify", commit)
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, folder], check=True)
        subprocess.run(["git", "checkout", "--quiet", "--detach", commit_id], cwd=folder, check=True)
        yield Path(folder)


def make(clone: Path, *arguments: str) -> float:
    """Run ``make`` in a clone with the Python version of its commit, and return the elapsed seconds."""
    # Releases without that file ran on Python 3.14 at most.
    python = [] if (clone / ".python-version").exists() else ["PYTHON=python3.14"]
    environment = {key: value for key, value in os.environ.items() if not key.startswith(("MAKE", "SWARMBOOK_"))}
    began = time.monotonic()
    done = subprocess.run(
        ["make", *python, *arguments], cwd=clone, env=environment, input="", capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise Failed(f"make {' '.join(arguments)}", done.returncode, done.stdout + done.stderr)
    return time.monotonic() - began


@contextlib.contextmanager
def checkout(commit: str) -> Iterator[Path]:
    """Clone a commit, with its own environment and its bytecode cache."""
    with fresh_clone(commit) as clone:
        make(clone, ".venv/.ready")
        subprocess.run([clone / ".venv/bin/python", "-m", "compileall", "-qq", "swarmbook"], cwd=clone, check=True)
        yield clone


def columns(rows: Sequence[Sequence[str]], left: Sequence[int] = (0,)) -> str:
    """Align rows of text in columns, numbers to the right."""
    wide = [max(len(row[i]) for row in rows) for i in range(len(rows[0]))]
    return "\n".join(
        "  ".join(cell.ljust(w) if i in left else cell.rjust(w) for i, (cell, w) in enumerate(zip(row, wide))).rstrip()
        for row in rows
    )


class Failed(Exception):
    """A command failed. The message has its exit code, its error and the last lines of its output."""

    def __init__(self, command: str, code: int, output: str) -> None:
        lines = output.rstrip().splitlines()
        tail = lines[-_OUTPUT_TAIL_LINES:]
        # Look for the error separately, because the node logs printed after it can fill the whole tail.
        first = next((number for number, line in enumerate(lines) if line.lstrip().startswith("where: ")), 0)
        error = lines[max(first - 1, 0) : first + 4] if 0 < first < len(lines) - len(tail) else []
        said = "\n".join(f"  {line}" for line in [*error, *(["..."] if error else []), *tail])
        super().__init__(f"{command}: exit {code}; last lines of output:\n{said}")
        self.code = code


@contextlib.contextmanager
def _ignore_interrupts(doing: str) -> Iterator[None]:
    """Ignore SIGINT and SIGTERM within the context.

    Handlers are used instead of SIG_IGN, which child processes would inherit.
    """
    wait = f"{doing}; please wait"
    before = {
        sign: signal.signal(sign, lambda *_: print(wait, file=sys.stderr)) for sign in (signal.SIGINT, signal.SIGTERM)
    }
    try:
        yield
    finally:
        for sign, handler in before.items():
            signal.signal(sign, handler)


class Lab:
    """A lab with a unique name and project directory, which runs swarmbook from the checkout ``source``."""

    def __init__(self, nodes: int, source: Path = ROOT) -> None:
        self.nodes, self.managers, self.source = nodes, managers_for(nodes), source
        self.programs = Path(sys.executable).parent if source == ROOT else source / ".venv" / "bin"
        self.name = f"bench-{secrets.token_hex(3)}"
        self.home = Path(tempfile.mkdtemp(prefix="swarmbook-bench-"))
        (self.home / "notebooks").symlink_to(source / "notebooks")
        (self.home / "params").mkdir()
        self.params = self.home / "params" / "bench.yaml"
        #: The calls of the last command: see :mod:`swarmbook.base.calls`.
        self.calls = self.home / "calls.jsonl"
        base = yaml.safe_load((source / "params" / "lab.yaml").read_text("utf-8"))
        names = [f"sw{i}" for i in range(1, nodes + 1)]
        # Use Debian's Consul, so that every computer runs the same version. A swarm with workers accepts Debian's
        # Consul only if it is selected explicitly.
        own = {"cluster": self.name, "nodes": names, "swarm_managers": self.managers, "consul_source": "debian"}
        self.params.write_text(yaml.safe_dump({**base, **own}, sort_keys=False), "utf-8")

    def update_params(self, **changes: object) -> None:
        """Change some values in the parameter file."""
        self.params.write_text(yaml.safe_dump(yaml.safe_load(self.params.read_text("utf-8")) | changes), "utf-8")

    def command(self, verb: str, *options: str) -> float:
        """Run ``swarmbook VERB``; return the wall time.

        Raises:
            Failed: The exit code was not 0.
        """
        return self.execute(f"swarmbook {verb}", [str(self.programs / "swarmbook"), verb, str(self.params), *options])

    def python(self, code: str) -> float:
        """Like :meth:`command`, for a Python program."""
        return self.execute("python", [str(self.programs / "python"), "-c", code])

    @property
    def output(self) -> str:
        """The output of the last command."""
        return (self.home / "output.txt").read_text("utf-8", "replace")

    def execute(self, title: str, command: Sequence[str]) -> float:
        """Like :meth:`command`, for any program."""
        environment = {key: value for key, value in os.environ.items() if not key.startswith("SWARMBOOK_")}
        log = self.home / "output.txt"
        self.calls.write_text("")
        began = time.monotonic()
        with log.open("wb") as stream:
            # Start the child in a new session, so that it receives only the forwarded signal and not the terminal's
            # Ctrl-C.
            child = subprocess.Popen(
                command,
                cwd=self.home,
                env={**environment, "SWARMBOOK_HOME": str(self.home), calls.CALL_LOG_VARIABLE: str(self.calls)},
                stdin=subprocess.DEVNULL,
                stdout=stream,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
            try:
                code = child.wait()
            except KeyboardInterrupt:
                with _ignore_interrupts("finishing up"):
                    child.send_signal(signal.SIGINT)
                    try:
                        child.wait(_CLEANUP_TIMEOUT_S)
                    except subprocess.TimeoutExpired:
                        child.kill()
                        child.wait()
                raise
        if code:
            raise Failed(f"{title} ({self.nodes} nodes)", code, self.output)
        return time.monotonic() - began

    def run(self) -> float:
        """Build the cluster, and return the wall time."""
        return self.command("run")

    def run_without_steps(self) -> float:
        """Run the notebooks without their steps, and return the wall time, which is the runner's overhead."""
        shown = self.home / "notebooks"
        source = shown.resolve()
        shown.unlink()
        shown.mkdir()
        for file in source.glob("*.ipynb"):
            nb = nbformat.reads(file.read_text("utf-8"), as_version=4)
            nb.cells = [cell for cell, step in zip(nb.cells, step_titles(nb)) if not step]
            (shown / file.name).write_text(nbformat.writes(nb), "utf-8")
        try:
            return self.run()
        finally:
            shutil.rmtree(shown)
            shown.symlink_to(source)

    @property
    def newest(self) -> Path:
        """The folder of the last run."""
        return max((self.home / "runs" / self.name).glob("*/summary.json")).parent

    def end(self) -> None:
        """Remove the lab. If that fails, keep its directory and print the command to retry."""
        try:
            self.command("cancel", "--yes")
        except Failed as error:
            print(
                f"{error}\nThe lab was not removed. To remove it: SWARMBOOK_HOME={self.home} swarmbook cancel {self.params} --yes",
                file=sys.stderr,
            )
            return
        shutil.rmtree(self.home, ignore_errors=True)


@contextlib.contextmanager
def new_lab(nodes: int, source: Path = ROOT) -> Iterator[Lab]:
    """Yield a new lab, and remove it afterwards. A second Ctrl-C does not interrupt the removal."""
    lab = Lab(nodes, source)
    try:
        yield lab
    finally:
        with _ignore_interrupts("removing the lab"):
            lab.end()


# -- the computer -----------------------------------------------------------------------------------------------------


def _git(*arguments: str) -> str:
    try:
        return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=True).stdout.strip()
    except OSError, subprocess.CalledProcessError:
        return ""


def _versions() -> dict[str, str]:
    found = {}
    for name in _PACKAGES:
        with contextlib.suppress(importlib.metadata.PackageNotFoundError):
            found[name] = importlib.metadata.version(name)
    return found


def _engine_version() -> str:
    from swarmbook.docker.api import local_engine

    engine = local_engine()
    return engine.info().version if engine is not None else ""


def warm_images() -> float:
    """Build the images and cache them for preloading, which takes two temporary labs. Return the seconds taken."""
    seconds = 0.0
    for _ in range(2):
        with new_lab(1) as lab:
            seconds += lab.command("run", "--to", "01")
    return seconds


def describe_machine() -> dict[str, Any]:
    """Describe this computer's hardware and software versions."""
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    cores = os.process_cpu_count()
    return {
        "cores": cores,
        "memory_gib": round(memory, 1),
        "kernel": platform.release().partition("-")[0],
        "architecture": platform.machine(),
        "python": platform.python_version(),
        "docker_engine": _engine_version(),
        "versions": _versions(),
        "commit": _git("rev-parse", "HEAD"),
        "uncommitted_changes": bool(_git("status", "--porcelain", "--untracked-files=no")),
    }


def interrupt(*_: object) -> None:
    raise KeyboardInterrupt
