"""The calls of a run, as a profile gets them."""

from __future__ import annotations

from pathlib import Path

import pytest

from swarmbook.base.calls import FILE, Kind, calling, note, read_calls
from swarmbook.base.wait import wait_for
from swarmbook.ssh.fleet import fan_out


@pytest.fixture
def noted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv(FILE, str(tmp_path / "calls"))
    return tmp_path / "calls"


def test_none_is_lost_where_many_end_at_once(noted: Path) -> None:
    hosts = {f"h{at}": f"h{at}" for at in range(200)}
    fan_out(lambda host: note(Kind.SSH, host, 0.1), hosts)
    assert sorted(call.host for call in read_calls(noted.read_text())) == sorted(hosts)


def test_one_that_fails_counts_and_its_words_stay_out(noted: Path) -> None:
    with pytest.raises(EOFError), calling(Kind.LOGIN, "sw1"):
        raise EOFError("hunter2")
    assert [call.kind for call in read_calls(noted.read_text())] == [Kind.LOGIN]
    assert "hunter2" not in noted.read_text()


def test_a_file_that_cannot_be_written_stops_nothing(noted: Path) -> None:
    noted.mkdir()
    note(Kind.SSH, "sw1", 0.1)


def test_a_wait_says_how_late_it_may_have_ended(noted: Path) -> None:
    answers = iter([True, False, False, True])
    for _ in range(2):
        wait_for("x", lambda: (next(answers), ""), timeout_s=9, clock=lambda: 0.0, sleep=lambda _: None)
    (call,) = read_calls(noted.read_text())
    assert (call.kind, call.seconds) == (Kind.LAST_PAUSE, pytest.approx(0.075))
