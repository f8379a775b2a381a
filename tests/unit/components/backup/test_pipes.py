"""Streaming through a named pipe, including when the container fails to start."""

import os
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.components.backup import pipes
from swarmbook.ssh.commands import Script, sh


@pytest.fixture
def pipe(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(pipes, "MYSQL_UID", str(os.getuid()))
    return str(tmp_path / "one")


def run(command: Script, sent: bytes = b"") -> tuple[int, bytes]:
    result = subprocess.run(["sh", "-c", command], input=sent, stdout=subprocess.PIPE, timeout=20, check=False)
    return result.returncode, result.stdout


PAYLOAD = bytes(range(256)) * 8000


def test_a_programs_output_is_streamed_from_the_pipe(pipe: str, tmp_path: Path) -> None:
    (tmp_path / "data").write_bytes(PAYLOAD)
    writes = sh("cat @{data} > @{pipe}", data=str(tmp_path / "data"), pipe=pipe)
    assert run(pipes.stream_from_pipe(writes, pipe)) == (0, PAYLOAD)
    assert not Path(pipe).exists()


@pytest.mark.parametrize("stream", [pipes.stream_from_pipe, pipes.stream_into_pipe])
def test_a_container_that_fails_to_start_does_not_block_the_stream(
    stream: Callable[[Script, str], Script], pipe: str
) -> None:
    assert run(stream(sh("(exit 125)"), pipe), PAYLOAD) == (125, b"")
    assert not Path(pipe).exists()


def test_the_exit_code_of_a_program_that_fails_midway_is_returned(pipe: str) -> None:
    assert run(pipes.stream_from_pipe(sh("{ echo half; exit 3; } > @{pipe}", pipe=pipe), pipe))[0] == 3
    assert (
        run(pipes.stream_into_pipe(sh("{ head -c 9 >/dev/null; exit 4; } < @{pipe}", pipe=pipe), pipe), PAYLOAD)[0] == 4
    )


def test_standard_input_is_streamed_into_the_pipe(pipe: str, tmp_path: Path) -> None:
    reads = sh("cat @{pipe} > @{kept}", pipe=pipe, kept=str(tmp_path / "kept"))
    assert run(pipes.stream_into_pipe(reads, pipe), PAYLOAD) == (0, b"")
    assert (tmp_path / "kept").read_bytes() == PAYLOAD
