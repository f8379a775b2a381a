"""Uploading several files with one command, run by a real shell."""

import subprocess
from pathlib import Path
from typing import Any

import pytest

from swarmbook.ssh.hosts import Host


class Shell:
    """Runs a node's script locally, and can cut off the script's input to simulate a lost connection."""

    def __init__(self, most: int = 1 << 20) -> None:
        self._most = most

    def run(self, script: str, *, flow: Any) -> None:
        subprocess.run(["sh", "-c", script], input=b"".join(flow.sent)[: self._most], check=True, capture_output=True)


def test_files_arrive_with_their_contents_and_modes(tmp_path: Path) -> None:
    files = {
        f"{tmp_path}/a folder/key.pem": (b"no newline at its end", 0o600),
        f"{tmp_path}/a folder/empty": (b"", 0o644),
        f"{tmp_path}/binary": (bytes(range(256)) * 300, 0o644),
    }
    Host.put_all(Shell(), files)  # type: ignore[arg-type]
    for path, (content, mode) in files.items():
        assert Path(path).read_bytes() == content
        assert Path(path).stat().st_mode & 0o777 == mode


def test_no_file_is_replaced_if_one_is_truncated(tmp_path: Path) -> None:
    (tmp_path / "first").write_text("as it was")
    files = {f"{tmp_path}/first": (b"new", 0o644), f"{tmp_path}/second": (b"longer than what arrives", 0o644)}
    with pytest.raises(subprocess.CalledProcessError) as failure:
        Host.put_all(Shell(most=10), files)  # type: ignore[arg-type]
    assert failure.value.returncode == 1 and failure.value.stderr
    assert (tmp_path / "first.new").read_text() == "new", "the first file must have arrived before the failure"
    assert not (tmp_path / "second.new").exists(), "the truncated file must be removed"
    assert (tmp_path / "first").read_text() == "as it was"
    assert not (tmp_path / "second").exists()
