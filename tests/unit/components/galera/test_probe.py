"""Run the real probe script in a shell while the member's state changes."""

import subprocess
from pathlib import Path

from swarmbook.components.galera.probe import member_probe
from swarmbook.params import Params

#: A fake docker command. Its member becomes Synced at the moment when the probe reads the status.
DOCKER = """echo '2026-12-25T10:00:00.000000000Z galera: got the data' > log
docker() { case $1 in
  ps) echo '0123456789ab running Up 2 seconds (healthy)' ;;
  logs) cat log ;;
  exec) echo '2026-12-25T10:00:02.000000000Z WSREP: Synchronized with group' >> log ;;
esac; }
"""


def test_the_probe_reports_the_state_transfer_of_a_member_that_becomes_synced_meanwhile(tmp_path: Path) -> None:
    probe = member_probe(Params(), "sw2", port=False)
    result = subprocess.run(
        ["sh", "-c", DOCKER + probe.command], cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert probe.answer(result.stdout, "sw2").transfer == "copy of the bootstrap node's data, 2.0 s"
