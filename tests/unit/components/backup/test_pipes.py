"""Data through a named pipe beside a container: what comes out, and that one that does not start holds nothing up."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.components.backup import pipes
from swarmbook.ssh.commands import Script, sh


@pytest.fixture
def pipe(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(pipes, "MYSQL", str(os.getuid()))
    return str(tmp_path / "one")


def run(command: Script, sent: bytes = b"") -> tuple[int, bytes]:
    done = subprocess.run(["sh", "-c", command], input=sent, stdout=subprocess.PIPE, timeout=20, check=False)
    return done.returncode, done.stdout


MANY = bytes(range(256)) * 8000


def test_what_a_program_writes_comes_out(pipe: str, tmp_path: Path) -> None:
    (tmp_path / "data").write_bytes(MANY)
    writes = sh("cat @{data} > @{pipe}", data=str(tmp_path / "data"), pipe=pipe)
    assert run(pipes.stream_from_pipe(writes, pipe)) == (0, MANY)
    assert not Path(pipe).exists()


@pytest.mark.parametrize("pour", [pipes.stream_from_pipe, pipes.stream_into_pipe])
def test_a_container_that_does_not_start_holds_nothing_up(pour: Callable[[Script, str], Script], pipe: str) -> None:
    assert run(pour(sh("(exit 125)"), pipe), MANY) == (125, b"")
    assert not Path(pipe).exists()


def test_a_program_that_fails_half_way_says_so(pipe: str) -> None:
    assert run(pipes.stream_from_pipe(sh("{ echo half; exit 3; } > @{pipe}", pipe=pipe), pipe))[0] == 3
    assert run(pipes.stream_into_pipe(sh("{ head -c 9 >/dev/null; exit 4; } < @{pipe}", pipe=pipe), pipe), MANY)[0] == 4


def test_what_is_sent_comes_in(pipe: str, tmp_path: Path) -> None:
    reads = sh("cat @{pipe} > @{kept}", pipe=pipe, kept=str(tmp_path / "kept"))
    assert run(pipes.stream_into_pipe(reads, pipe), MANY) == (0, b"")
    assert (tmp_path / "kept").read_bytes() == MANY
