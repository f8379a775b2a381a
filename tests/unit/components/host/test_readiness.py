"""Waiting for cloud-init and package manager locks on a new host, with a timeout that names the cause."""

import subprocess
import sys
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from swarmbook.base import activity
from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed
from swarmbook.components.host import readiness
from swarmbook.components.host.readiness import (
    FIRST_BOOT_PROGRESS,
    LOCK_HOLDERS_SCRIPT,
    PACKAGE_LOCK_HOLDERS,
    run_package_command,
    wait_for_first_boot,
)
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Refused
from swarmbook.testing.errors import raises

INSTALL = sh("apt-get install -y jq")
LOCKED = "exit 100\nE: Could not get lock /var/lib/apt/lists/lock. It is held by process 431 (apt-get)"


class Host:
    """Fake host that returns scripted answers in order, and repeats the last answer."""

    name = "sw1"

    def __init__(self, answers: list[str], results: list[str] | None = None) -> None:
        self.answers, self.results, self.ran = answers, results or [""], list[str]()

    def ask(self, probe: Any, **_: Any) -> str:
        return self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]

    def run(self, command: str, **_: Any) -> Any:
        self.ran.append(command)
        error = self.results.pop(0) if len(self.results) > 1 else self.results[0]
        if error:
            raise CommandFailed("a command failed on sw1", seen=error)
        return SimpleNamespace(ok=True)


@pytest.fixture(autouse=True)
def _short_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    real = readiness.wait_for
    monkeypatch.setattr(readiness, "wait_for", lambda *a, **k: real(*a, **k, first_s=0.001, slowest_s=0.001))


def test_the_command_runs_at_once_if_the_package_manager_is_idle() -> None:
    host: Any = Host([""])
    run_package_command(host, INSTALL, 60)
    assert host.ran == [INSTALL]


def test_a_busy_package_manager_is_awaited() -> None:
    host: Any = Host(["unattended-upgr (process 431)", "dpkg (process 500)", ""])
    run_package_command(host, INSTALL, 60)
    assert host.ran == [INSTALL]


def test_the_command_is_retried_if_the_lock_is_taken_after_the_check() -> None:
    host: Any = Host([""], [LOCKED, LOCKED, ""])
    run_package_command(host, INSTALL, 60)
    assert host.ran == [INSTALL] * 3


@pytest.mark.parametrize("make", [lambda: Host(["dpkg (process 500)"]), lambda: Host([""], [LOCKED])])
def test_a_package_lock_timeout_names_the_process_that_holds_the_lock(make: Callable[[], Any]) -> None:
    with raises(Code.PACKAGES_LOCKED, "sw1", "process", "wait_timeout"):
        run_package_command(make(), INSTALL, 0.01)


def test_no_waiting_message_is_shown_while_the_package_command_itself_runs():
    host, shown = Host(["dpkg (process 500)", ""]), []
    host.run = lambda *_, **__: shown.append(activity.now())
    run_package_command(host, INSTALL, 60)
    assert shown == [[]]


def test_a_package_command_is_not_retried_if_its_failure_is_unrelated_to_the_lock() -> None:
    host: Any = Host([""], ["exit 100\nE: Unable to locate package jq"])
    with raises(Code.COMMAND_FAILED, "Unable to locate package"):
        run_package_command(host, INSTALL, 60)
    assert host.ran == [INSTALL]


def test_cloud_init_is_awaited_and_named_in_the_timeout_error() -> None:
    wait_for_first_boot(Host(["cloud-init is running: a", "cloud-init is running: b", ""]), 60)  # type: ignore[arg-type]
    with raises(Code.STARTS_YET, "sw1", "cloud-init", "Unpacking", "wait_timeout"):
        wait_for_first_boot(Host(["cloud-init is running: Unpacking"]), 0.01)  # type: ignore[arg-type]


def test_probe_output_is_parsed_and_validated() -> None:
    assert PACKAGE_LOCK_HOLDERS.answer("users\n 431 unattended-upgr\n 500 my dpkg\n", "sw1") == (
        "unattended-upgr (process 431), my dpkg (process 500)"
    )
    assert PACKAGE_LOCK_HOLDERS.answer("users\n", "sw1") == FIRST_BOOT_PROGRESS.answer("starting\n", "sw1") == ""
    assert (
        FIRST_BOOT_PROGRESS.answer("starting\n cloud-init is running:   50 %\n", "sw1") == "cloud-init is running: 50 %"
    )
    with pytest.raises(Refused):
        PACKAGE_LOCK_HOLDERS.answer("users\n $(reboot) dpkg\n", "sw1")


def test_the_script_finds_the_process_that_holds_a_lock(tmp_path: Any) -> None:
    lock = tmp_path / "lock"
    script = LOCK_HOLDERS_SCRIPT.replace("/var/lib/dpkg/lock ", f"{lock} ")
    assert str(lock) in script

    def users() -> set[str]:  # Other processes may hold package locks on this computer while the test runs.
        result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True)
        return {line.split()[0] for line in result.stdout.splitlines()}

    holder = subprocess.Popen(
        [sys.executable, "-c", "import sys; f = open(sys.argv[1], 'w'); print('open', flush=True); input()", str(lock)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    try:
        assert holder.stdout is not None and holder.stdout.readline() == b"open\n"
        assert str(holder.pid) in users()
    finally:
        holder.communicate(b"\n")
    assert str(holder.pid) not in users()
