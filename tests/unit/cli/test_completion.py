"""Tab in the three shells, typed into each; what is offered comes from files of this computer."""

from __future__ import annotations

import os
import pty
import select
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.model.node import Node
from swarmbook.state.cluster import Cluster

BIN = Path(sys.executable).parent
#: How each is started without anyone's settings, and what makes it complete at all.
SHELLS = {
    "bash": (["bash", "--norc", "-i"], ""),
    "zsh": (["zsh", "-f", "-i"], "autoload -U compinit; compinit -D -u; "),
}


@pytest.fixture
def environment(home: Path, node: Callable[..., Node]) -> dict[str, str]:
    Cluster("lab", home).save_nodes([node("sw7")], "lab")
    paths = f"{BIN}{os.pathsep}{os.environ['PATH']}"
    return {**os.environ, "PATH": paths, "SWARMBOOK_HOME": str(home), "TERM": "dumb", "PS1": "$ "}


@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize(
    ("begun", "whole"),
    [("swarmbook switch-w", "switch-writer"), ("swarmbook ssh s", "sw7"), ("swarmbook explain disk-not-e", "disk-not-empty")],
)  # fmt: skip
def test_tab_completes(shell: str, begun: str, whole: str, environment: dict[str, str]) -> None:
    if not shutil.which(shell):
        pytest.skip(f"no {shell} on this computer")
    command, first = SHELLS[shell]
    process, terminal = pty.fork()
    if not process:
        os.execvpe(command[0], command, environment)
    said = b""
    try:
        os.write(terminal, f'{first}eval "$(swarmbook completion {shell})"; echo rea""dy\n'.encode())
        limit = time.monotonic() + 60
        typed = False
        while whole.encode() not in said and time.monotonic() < limit:
            if select.select([terminal], [], [], 0.5)[0]:
                said += os.read(terminal, 4096)
            if not typed and b"ready" in said:
                typed = True
                os.write(terminal, f"{begun}\t".encode())
        assert whole.encode() in said, said.decode(errors="replace")
    finally:
        os.close(terminal)
        os.waitpid(process, 0)


def test_tab_completes_in_fish(environment: dict[str, str]) -> None:
    if not shutil.which("fish"):
        pytest.skip("no fish on this computer")
    script = "swarmbook completion fish | source; complete -C 'swarmbook ssh s'"
    done = subprocess.run(["fish", "--no-config", "-c", script], env=environment, capture_output=True, text=True)
    assert done.stdout.split() == ["sw7"], done
