"""Configuration for all tests."""

from __future__ import annotations

import gc
import os
import signal
from collections.abc import Generator

import pytest
from hypothesis import HealthCheck, settings

# A shell makes background jobs ignore SIGINT. The tests' subprocesses would inherit that, and could not be interrupted.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# Limit the number of examples instead of their time, so that a busy machine causes no failures.
settings.register_profile(
    "swarmbook",
    deadline=None,
    derandomize=True,
    max_examples=60,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
settings.load_profile("swarmbook")


#: Turns skips into failures. make and CI set this, because they install all prerequisites first.
NO_SKIPS = os.environ.get("SWARMBOOK_NO_SKIPS") == "1"


@pytest.fixture(autouse=True)
def _same_process_state(monkeypatch: pytest.MonkeyPatch) -> None:
    """Restore the process-wide state after each test, so that no result depends on the order of the tests."""
    monkeypatch.chdir(os.getcwd())
    monkeypatch.setattr("swarmbook.base.hints._sudo", False)


def pytest_collection_finish() -> None:
    # The collected tests and their modules live until the end, so the garbage collector need not scan them again and again.
    gc.freeze()


def _fail_if_skipped(report: pytest.TestReport | pytest.CollectReport) -> None:
    if NO_SKIPS and report.skipped and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        report.outcome = "failed"
        report.longrepr = f"{reason}\nSWARMBOOK_NO_SKIPS=1 makes this a failure"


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
