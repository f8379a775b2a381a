"""Skip the tests that this computer cannot run, and summarize what would enable them."""

import os
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Generator
from pathlib import Path

import pytest

#: The programs that `make test` can do without. `make test-programs` installs them.
OPTIONAL_PROGRAMS = (Path(__file__).parent / "programs.txt").read_text().split()
#: Turns skips into failures. CI sets this, because it installs all prerequisites first.
_NO_SKIPS = os.environ.get("SWARMBOOK_NO_SKIPS") == "1"
#: Read at import, because tests change PATH.
_PATH = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/usr/local/sbin"
#: The folders and files whose subject runs only on Linux: in a container, or as a shell script on a node.
LINUX_ONLY = tuple(
    Path(__file__).parent / "unit" / name
    for name in (
        "agent",
        "components/backup/test_local_restore.py",
        "components/backup/test_pipes.py",
        "components/engine/test_unit.py",
        "components/firewall/test_ports.py",
        "components/galera/test_comparison.py",
        "components/galera/test_exit_log.py",
        "components/galera/test_probe.py",
        "components/host/test_packages.py",
        "components/host/test_readiness.py",
        "diagnosis/test_logs.py",
        "images/test_rewrite.py",
        "images/test_safe_tls_shutdown.py",
        "phases/provision/test_links.py",
        "phases/test_destroy.py",
        "phases/test_renewal.py",
        "providers/lab/test_machine_init.py",
        "ssh/test_upload.py",
    )
)


def require_linux() -> None:
    """Skip the current test on any other operating system."""
    # `make test-macos` leaves sys.platform unchanged, so it still runs these tests.
    if sys.platform != "linux":
        pytest.skip("the test requires Linux; run it in a Linux virtual machine")


def require_programs(*programs: str) -> None:
    """Skip the current test unless all the programs are installed."""
    for program in programs:
        if shutil.which(program, path=_PATH) is None:
            pytest.skip(f"{program} is not installed; run: tools/needs.sh {program}")


def require_python(name: str) -> str:
    """Return the first interpreter with this name that starts, or skip the current test."""
    # Whether pyenv's shim starts depends on the working directory, so ask for the path of the interpreter itself.
    for folder in _PATH.split(os.pathsep):
        if program := shutil.which(name, path=folder):
            command = [program, "-ISc", "import sys; print(sys.executable)"]
            result = subprocess.run(command, capture_output=True, text=True, check=False)
            if result.returncode == 0:
                return result.stdout.strip()
    pytest.skip(f"{name} is not installed; run: uv python install {name.removeprefix('python')}")


def _skip_if_a_program_cannot_start() -> Generator[None]:
    try:
        return (yield)
    except FileNotFoundError as error:
        if error.filename in OPTIONAL_PROGRAMS:
            require_programs(error.filename)
        raise


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "needs(*programs): skipped unless these programs are installed")
    config.addinivalue_line("markers", "linux: skipped on any other operating system")


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    if item.get_closest_marker("linux") or any(item.path.is_relative_to(path) for path in LINUX_ONLY):
        require_linux()
    for marker in item.iter_markers("needs"):
        require_programs(*marker.args)
    yield from _skip_if_a_program_cannot_start()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    yield from _skip_if_a_program_cannot_start()


def _reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
    return reason.removeprefix("Skipped: ")


def _fail_if_skipped(report: pytest.TestReport | pytest.CollectReport) -> None:
    if _NO_SKIPS and report.skipped and not hasattr(report, "wasxfail"):
        report.outcome = "failed"
        report.longrepr = f"{_reason(report)}\nSWARMBOOK_NO_SKIPS=1 makes this a failure"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    _fail_if_skipped(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    report = yield
    _fail_if_skipped(report)
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    reasons = Counter(_reason(report) for report in terminalreporter.stats.get("skipped", []))
    if not reasons:
        return
    terminalreporter.section("skipped tests, and how to enable them")
    for reason, count in reasons.most_common():
        terminalreporter.line(f"{count:5}  {reason}")
    if any("tools/needs.sh" in reason for reason in reasons):
        terminalreporter.line("To install all of these programs: make test-programs")
