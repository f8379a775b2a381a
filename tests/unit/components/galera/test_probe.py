"""A member goes on while it is asked; the real script, in a real shell."""

from __future__ import annotations

import subprocess
from pathlib import Path

from swarmbook.components.galera.probe import found_on
from swarmbook.params import Params

#: An engine whose member becomes Synced just as its state is read.
DOCKER = """echo '2026-12-25T10:00:00.000000000Z galera: got the data' > log
docker() { case $1 in
  ps) echo '0123456789ab running Up 2 seconds (healthy)' ;;
  logs) cat log ;;
  exec) echo '2026-12-25T10:00:02.000000000Z WSREP: Synchronized with group' >> log ;;
esac; }
"""


def test_a_member_that_has_only_just_synced_says_how_it_got_its_data(tmp_path: Path) -> None:
    probe = found_on(Params(), "sw2", port=False)
    done = subprocess.run(
        ["sh", "-c", DOCKER + probe.command], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert probe.answer(done.stdout, "sw2").transfer == "a copy of the founder's, 2.0 s"
