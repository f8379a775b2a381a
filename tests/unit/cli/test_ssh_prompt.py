"""The prompt and the terminal title of ``swarmbook ssh``."""

import os
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from swarmbook.cli import status


def ssh_arguments(monkeypatch: pytest.MonkeyPatch, provider: str, command: tuple[str, ...], tty: bool) -> list[str]:
    """Return the arguments that follow ``ssh -F FILE``."""
    called: list[list[str]] = []
    cluster = SimpleNamespace(ssh_config="config", provider=provider, nodes=[SimpleNamespace(name="sw2")])
    monkeypatch.setattr(status, "select_cluster", lambda name, node: cluster)
    monkeypatch.setattr(status, "record_access", lambda *entry: None)
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: tty))
    monkeypatch.setattr(os, "execvp", lambda program, words: called.append(words))
    assert status.ssh.callback
    status.ssh.callback("sw2", command, None)
    return called[0][3:]


def test_a_login_to_a_lab_node_names_the_node_until_it_ends(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    option, node, remote = ssh_arguments(monkeypatch, "lab", (), tty=True)
    assert (option, node) == ("-t", "sw2")
    (tmp_path / "bashrc").write_text("PS1='overwritten '\n")
    shell = tmp_path / "shell"
    shell.write_text('#!/bin/sh\nexec bash --rcfile "$HOME/bashrc" -i\n')
    shell.chmod(0o755)
    done = subprocess.run(
        ["sh", "-c", remote],
        input="exit 7\n",
        env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "SHELL": str(shell), "TERM": "xterm"},
        capture_output=True,
        text=True,
        check=False,
        start_new_session=True,
    )
    during, after = re.findall("\x1b]0;(.*?)\x07", done.stdout)
    assert "sw2" in during
    assert "sw2" not in after
    assert f"[{during}]" in done.stderr
    assert done.returncode == 7


@pytest.mark.parametrize(
    ("provider", "command", "tty"), [("generic", (), True), ("lab", ("uptime",), True), ("lab", (), False)]
)
def test_other_sessions_are_plain_ssh(
    monkeypatch: pytest.MonkeyPatch, provider: str, command: tuple[str, ...], tty: bool
) -> None:
    assert ssh_arguments(monkeypatch, provider, command, tty) == ["sw2", *command]
