"""Measure line coverage of the tests, including subprocesses, notebook kernels and the code in containers.

Usage: python -m tools.cover [PYTEST_ARGUMENT ...]

The tests run in a temporary clone of the last commit. In that clone, the members and the backup schedulers report each
line that they reach over UDP, because tests kill containers and delete machines. Only images with Python 3.12 or newer
report. Runs of the same package version add up in coverage-results/, which also gets the report.
"""

import contextlib
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections import defaultdict
from collections.abc import Iterator, Sequence
from importlib import import_module
from pathlib import Path

import coverage

from swarmbook.docker.host_engine import ensure_engine
from tools.lab import ROOT

_SETTINGS = """[run]
source_dirs = {clone}/swarmbook
data_file = {data}
patch = subprocess, fork, execv, _exit
disable_warnings = no-data-collected, module-not-measured, no-sysmon
"""
#: Appended to a module that both images import. It does nothing on the control host.
_TRACER = """
def _trace(root="/usr/local/lib/swarmbook/"):
    import _socket, sys
    if __file__.startswith(root) and hasattr(sys, "monitoring"):
        sender, monitoring = _socket.socket(_socket.AF_INET, _socket.SOCK_DGRAM | _socket.SOCK_NONBLOCK), sys.monitoring
        def report(code, line):
            if code.co_filename.startswith(root):
                try:
                    sender.sendto(f"{code.co_filename[len(root):]}:{line}".encode(), ADDRESS)
                except OSError:
                    return None
            return monitoring.DISABLE
        monitoring.use_tool_id(monitoring.COVERAGE_ID, "coverage")
        monitoring.register_callback(monitoring.COVERAGE_ID, monitoring.events.LINE, report)
        monitoring.set_events(monitoring.COVERAGE_ID, monitoring.events.LINE)
_trace()
"""
_REPORTED_LINE = re.compile(rb"(swarmbook/[\w/]+\.py):(\d+)")


@contextlib.contextmanager
def _receive_container_lines(clone: Path, data: coverage.CoverageData) -> Iterator[None]:
    """Add the tracer to the clone, and save the lines that it reports until the context ends."""
    ensure_engine()
    lines, docker = defaultdict(set), import_module("docker").from_env()
    with (
        import_module("tests.live.receivers").outside_address(docker) as address,
        socket.socket(type=socket.SOCK_DGRAM) as receiver,
    ):
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
        receiver.bind((address, 0))
        with (clone / "swarmbook/agent/paths.py").open("a") as module:
            module.write(_TRACER.replace("ADDRESS", repr(receiver.getsockname())))

        def receive() -> None:
            while message := receiver.recv(512):
                if found := _REPORTED_LINE.fullmatch(message):
                    lines[str(clone / found[1].decode())].add(int(found[2]))

        thread = threading.Thread(target=receive, daemon=True)
        thread.start()
        yield
        receiver.sendto(b"", receiver.getsockname())
        thread.join()
    data.add_lines(lines)
    data.write()
    print(f"containers reported {sum(map(len, lines.values()))} lines in {len(lines)} modules")


def main(arguments: Sequence[str]) -> int:
    """Run pytest, write the report, and return pytest's exit code."""
    tree = subprocess.check_output(["git", "rev-parse", "--short", "HEAD:swarmbook"], cwd=ROOT, text=True).strip()
    results = ROOT / "coverage-results"
    results.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="swarmbook-coverage-") as folder:
        clone, data, settings = Path(folder, "main"), Path(folder, "data"), Path(folder, "settings")
        subprocess.run(["git", "clone", "-q", ROOT, clone], check=True)
        for environment in ROOT.glob(".venv*"):
            (clone / environment.name).symlink_to(environment)
        # Keep the modification times, or else make would reinstall the shared environments.
        for name in subprocess.check_output(["git", "ls-files", "*.toml", "*.txt"], cwd=clone, text=True).splitlines():
            shutil.copystat(ROOT / name, clone / name)
        settings.write_text(_SETTINGS.format(clone=clone, data=data))
        with _receive_container_lines(clone, coverage.CoverageData(data, suffix="containers")):
            command = [sys.executable, "-m", "coverage", "run", f"--rcfile={settings}", "-m", "pytest", *arguments]
            code = subprocess.run(command, cwd=clone, env=os.environ | {"PYTHONPATH": str(clone)}).returncode
        total = coverage.Coverage(results / f"data-{tree}", config_file=False)
        total.set_option("paths", {"source": [str(ROOT / "swarmbook"), str(clone / "swarmbook")]})
        total.load()
        total.combine([str(each) for each in Path(folder).glob("data.*")])
    total.save()
    with (results / "report.txt").open("w") as report:
        print(f"{total.report(file=report, show_missing=True, skip_covered=True):.1f}% of lines: see {report.name}")
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
