"""The profiling log records the target and duration of each call to a host."""

from pathlib import Path

import pytest

from swarmbook.base.calls import CALL_LOG_VARIABLE, CallKind, log_call, read_calls, timed_call
from swarmbook.base.wait import wait_for
from swarmbook.ssh.fleet import fan_out


@pytest.fixture
def log_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv(CALL_LOG_VARIABLE, str(tmp_path / "calls"))
    return tmp_path / "calls"


def test_concurrent_calls_are_all_logged(log_file: Path) -> None:
    hosts = {f"h{at}": f"h{at}" for at in range(200)}
    fan_out(lambda host: log_call(CallKind.SSH, host, 0.1), hosts)
    assert sorted(call.host for call in read_calls(log_file.read_text())) == sorted(hosts)


def test_a_failed_call_is_logged_without_its_error_message(log_file: Path) -> None:
    with pytest.raises(EOFError), timed_call(CallKind.LOGIN, "sw1"):
        raise EOFError("hunter2")
    assert [call.kind for call in read_calls(log_file.read_text())] == [CallKind.LOGIN]
    assert "hunter2" not in log_file.read_text()


def test_an_unwritable_call_log_causes_no_error(log_file: Path) -> None:
    log_file.mkdir()
    log_call(CallKind.SSH, "sw1", 0.1)


def test_a_wait_logs_the_pause_before_its_final_poll(log_file: Path) -> None:
    answers = iter([True, False, False, True])
    for _ in range(2):
        wait_for("x", lambda: (next(answers), ""), timeout_s=9, clock=lambda: 0.0, sleep=lambda _: None)
    (call,) = read_calls(log_file.read_text())
    assert (call.kind, call.seconds) == (CallKind.LAST_PAUSE, pytest.approx(0.075))
