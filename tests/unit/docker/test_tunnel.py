"""The path and the privacy of a forwarded engine's socket."""

import os
import socket
from pathlib import Path
from typing import Any

import pytest

from swarmbook.base.codes import Code
from swarmbook.docker import tunnel
from swarmbook.docker.tunnel import socket_path
from swarmbook.testing.errors import raises


def test_the_socket_path_fits_the_length_limit_for_any_names(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", "/run/user/1000")
    assert socket_path("lab", "sw1") == Path("/run/user/1000/swarmbook-lab-sw1.sock")
    one, other = (socket_path("c" * 63, f"{'n' * 62}{n}") for n in (1, 2))
    assert one != other and len(os.fsencode(one)) <= 104


@pytest.fixture
def path(monkeypatch: pytest.MonkeyPatch) -> Any:
    import tempfile

    with tempfile.TemporaryDirectory(prefix="sb-") as folder:  # pytest's own folders are too long for a socket
        monkeypatch.setenv("XDG_RUNTIME_DIR", folder)
        yield socket_path("lab", "sw1")


def test_a_stale_socket_is_removed_and_a_socket_in_use_causes_an_error(path: Path) -> None:
    with socket.socket(socket.AF_UNIX) as left:
        left.bind(str(path))
    tunnel._prepare_socket_path(path)
    assert not path.exists()
    with socket.socket(socket.AF_UNIX) as served:
        served.bind(str(path))
        served.listen()
        with raises(Code.UNEXPECTED, "export DOCKER_HOST=unix://"):
            tunnel._prepare_socket_path(path)
    assert path.exists()


def test_a_socket_folder_that_other_users_may_write_to_is_refused(path: Path) -> None:
    path.parent.chmod(0o777)
    with raises(Code.UNEXPECTED, "0777", "XDG_RUNTIME_DIR"):
        tunnel._prepare_socket_path(path)
    path.parent.chmod(0o700)
