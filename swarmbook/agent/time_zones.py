"""Keeps a member's time zone tables at the version of its image. Galera does not replicate these tables."""

from __future__ import annotations

import subprocess
from pathlib import Path

from swarmbook.agent.client import NO_SYNC_WAIT_OPTION
from swarmbook.agent.paths import RUN
from swarmbook.agent.processes import AS_MYSQL, Processes, log, show_errors

#: A script that replaces the time zone tables without replication or binary logging. The script's last line stores the
#: version in the table comment of mysql.time_zone.
SCRIPT = Path("/usr/share/swarmbook/time_zones.sql")
_CLIENT = [*AS_MYSQL, "mariadb", "--user=mysql", "--batch", "--skip-column-names", NO_SYNC_WAIT_OPTION]
_LOADED_VERSION_QUERY = "SELECT QUOTE(TABLE_COMMENT) FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'time_zone'"


def update(processes: Processes, timeout_s: int) -> bool:
    """Load the image's time zones unless the server has them. Return False if the server did not answer."""
    client = ["timeout", str(timeout_s), *_CLIENT]
    loaded = subprocess.run([*client, "-e", _LOADED_VERSION_QUERY], capture_output=True, text=True, check=False)
    if loaded.returncode:
        return False
    if not SCRIPT.read_text("utf-8").endswith(f" {loaded.stdout.strip()};\n"):
        log("loading the time zone tables")
        with SCRIPT.open("rb") as script:
            if processes.run(client, RUN / "time_zones.log", stdin=script):
                show_errors(RUN / "time_zones.log")
    return True
