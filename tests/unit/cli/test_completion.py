"""Tab completion in real bash, zsh and fish shells. The suggestions come from local files."""

import os
import pty
import select
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from swarmbook.model.node import Node
from swarmbook.state.cluster import Cluster
from tests.skips import require_programs

BIN = Path(sys.executable).parent
#: For each shell: the command that starts it without user settings, and the line that enables completion.
SHELLS = {
    "bash": (["bash", "--norc", "-i"], ""),
    "zsh": (["zsh", "-f", "-i"], "autoload -U compinit; compinit -D -u; "),
}


@pytest.fixture
def environment(home: Path, node: Callable[..., Node]) -> dict[str, str]:
    Cluster("lab", home).save_nodes([node("sw7")], "lab")
    paths = f"{BIN}{os.pathsep}{os.environ['PATH']}"
    return {**os.environ, "PATH": paths, "SWARMBOOK_HOME": str(home), "TERM": "dumb", "PS1": "$ "}


@pytest.mark.slow
@pytest.mark.parametrize("shell", SHELLS)
@pytest.mark.parametrize(
    ("prefix", "completed"),
    [("swarmbook switch-w", "switch-writer"), ("swarmbook ssh s", "sw7"), ("swarmbook explain disk-not-e", "disk-not-empty")],
)  # fmt: skip
def test_tab_completes_commands_and_names(shell: str, prefix: str, completed: str, environment: dict[str, str]) -> None:
    require_programs(shell)
    command, setup = SHELLS[shell]
    terminal, device = pty.openpty()
    process = subprocess.Popen(
        command, env=environment, stdin=device, stdout=device, stderr=device, start_new_session=True
    )
    os.close(device)
    output = b""
    try:
        os.write(terminal, f'{setup}eval "$(swarmbook completion {shell})"; echo rea""dy\n'.encode())
        deadline = time.monotonic() + 60
        typed = False
        while completed.encode() not in output and time.monotonic() < deadline:
            if select.select([terminal], [], [], 0.5)[0]:
                output += os.read(terminal, 4096)
            if not typed and b"ready" in output:
                typed = True
                os.write(terminal, f"{prefix}\t".encode())
        assert completed.encode() in output, output.decode(errors="replace")
    finally:
        os.close(terminal)
        process.kill()
        process.wait()


@pytest.mark.slow
def test_tab_completes_in_fish(environment: dict[str, str]) -> None:
    require_programs("fish")
    script = "swarmbook completion fish | source; complete -C 'swarmbook ssh s'"
    done = subprocess.run(["fish", "--no-config", "-c", script], env=environment, capture_output=True, text=True)
    assert done.stdout.split() == ["sw7"], done
