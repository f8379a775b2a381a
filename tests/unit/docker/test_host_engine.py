"""Installing packages on this computer, and stopping its Docker Engine."""

import shutil
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from swarmbook.base.codes import Code
from swarmbook.base.errors import WaitTimeout
from swarmbook.docker import host_engine
from swarmbook.docker.api import Engine

# Import the real function here, because conftest.py replaces it so that no test installs anything.
from swarmbook.docker.host_engine import install_packages
from swarmbook.testing.errors import raises

_LOCKED = "E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 7 (unattended-upgr)"


@pytest.fixture
def apt(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A fake apt-get. It fails once with the text in the file ``says``, and logs its arguments to ``asked``."""
    program = tmp_path / "apt-get"
    program.write_text(
        f'#!/bin/sh\necho "$*" >> {tmp_path}/asked\n'
        f"[ -e {tmp_path}/says ] || exit 0\ncat {tmp_path}/says >&2\n[ -e {tmp_path}/stays ] || rm {tmp_path}/says\nexit 100\n"
    )
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    return tmp_path


def test_installation_waits_for_the_apt_lock(apt: Path) -> None:
    (apt / "says").write_text(_LOCKED)
    install_packages(["docker.io"])
    assert (apt / "asked").read_text().splitlines() == [
        "update",
        "update",
        "install -y --no-install-recommends docker.io",
    ]


def test_an_apt_lock_timeout_names_the_process_that_holds_the_lock(apt: Path) -> None:
    (apt / "says").write_text(_LOCKED)
    (apt / "stays").touch()
    with pytest.raises(WaitTimeout) as caught:
        install_packages(["docker.io"], timeout_s=0.2)
    assert caught.value.code is Code.PACKAGES_LOCKED and "process 7 (unattended-upgr)" in str(caught.value.seen)


def test_apt_failures_other_than_a_held_lock_are_not_retried(apt: Path) -> None:
    (apt / "says").write_text("E: Unable to locate package docker.io")
    with raises(Code.ENGINE_UNAVAILABLE, "docker.io", "apt-get update") as caught:
        install_packages(["docker.io"])
    assert "Unable to locate" in str(caught.value.seen)


@pytest.mark.linux
@pytest.mark.parametrize(
    ("docker_host", "url", "stopped"),
    [
        ("", "http+docker://localhost", True),
        ("unix:///another.sock", "http+docker://localhost", False),
        ("", "https://context.example:2376", False),
    ],
)
def test_the_started_engine_is_not_stopped_because_another_one_is_idle(
    tmp_path, monkeypatch, docker_host, url, stopped
):
    idle = Mock()
    idle.api.base_url = url
    idle.containers.list.return_value = idle.api.containers.return_value = []
    monkeypatch.setattr(host_engine, "local_engine", lambda: Engine(idle, "here"))
    monkeypatch.setattr(host_engine, "_PID_FILE", tmp_path / "pid")
    monkeypatch.setattr(host_engine, "local_engine_environment", lambda: {"DOCKER_HOST": docker_host})
    with subprocess.Popen([shutil.copy("/bin/cat", tmp_path / "dockerd")], stdin=subprocess.PIPE) as process:
        (tmp_path / "pid").write_text(str(process.pid))
        assert host_engine.stop_own_engine() is stopped
        assert (process.poll() is not None) is stopped
