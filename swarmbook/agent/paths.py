"""File paths inside a member's container."""

from __future__ import annotations

from pathlib import Path

#: The member's data folder. It belongs to root; ``docs/startup.md`` lists its files.
ROOT = Path("/var/lib/galera")
DATA = ROOT / "data"
#: Galera rewrites this file whenever it installs a primary view.
SAVED_VIEW = DATA / "gvwstate.dat"
#: The server's last errors, which show why it left the cluster. The next server start replaces the file.
SERVER_STATUS = DATA / "wsrep_status.json"
#: Holds the time of the member's last eviction over a schema change, until an operator deletes the file.
EVICTED = ROOT / "evicted"
#: Only root may write here, because root would follow a link that the server placed in it.
RUN = Path("/run/galera")
CONFIG = RUN / "my.cnf"
#: The supervisor's report, which the agent passes on.
REPORT = RUN / "startup.json"
#: Exists until the member may serve, and holds the reason.
STARTING = RUN / "starting"
#: Makes the health check pass before the member is Synced, because Docker's DNS returns only healthy tasks.
VISIBLE_IN_DNS = RUN / "recovering"
#: Created by the health check when it first finds the member Synced.
READY = RUN / "ready"
#: Describes the running init script: the PID of the process that reads it, its size and its name.
SCRIPT = RUN / "script"
SOCKET = Path("/run/mysqld/mysqld.sock")
#: The operator's server settings.
SETTINGS = Path("/etc/swarmbook/galera.cnf")
