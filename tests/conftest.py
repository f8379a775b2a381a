"""Configuration for all tests."""

import gc
import os
import signal

import pytest
from hypothesis import HealthCheck, settings

from swarmbook.docker.local import VARIABLES, local_engine_environment

# Undo `eval "$(swarmbook env NODE)"`, so that the tests use this computer's engine.
_local = local_engine_environment()
for _name in VARIABLES:
    os.environ.pop(_name, None)
os.environ.update(_local)

# The tests' servers listen on the loopback, which a proxy cannot reach.
for _name in ("no_proxy", "NO_PROXY"):
    _hosts = os.environ.get(_name) or os.environ.get(_name.swapcase(), "")
    # The wildcard works only as the whole value.
    os.environ[_name] = _hosts if _hosts == "*" else f"{_hosts},127.0.0.1,localhost,::1".lstrip(",")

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

# Imports and cached syntax trees create millions of objects, which the default threshold would scan many times.
gc.set_threshold(20_000)

pytest_plugins = ["tests.skips"]


@pytest.fixture(autouse=True)
def _same_process_state(monkeypatch: pytest.MonkeyPatch) -> None:
    """Restore the process-wide state after each test, so that no result depends on the order of the tests."""
    monkeypatch.chdir(os.getcwd())
    monkeypatch.setattr("swarmbook.base.hints._sudo", False)


def pytest_collection_finish() -> None:
    # The collected tests and their modules live until the end, so the garbage collector need not scan them again and again.
    gc.freeze()
