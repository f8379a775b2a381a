"""Where a member keeps its files, as seen from inside its container."""

from __future__ import annotations

from pathlib import Path

#: The member's data folder. It belongs to root; ``docs/startup.md`` lists its files.
ROOT = Path("/var/lib/galera")
DATA = ROOT / "data"
#: Galera rewrites this file whenever it installs a primary view.
SAVED_VIEW = DATA / "gvwstate.dat"
#: Only root may write here, because root would follow a link that the server placed in it.
RUN = Path("/run/galera")
CONFIG = RUN / "my.cnf"
#: The supervisor's report, which the agent passes on.
REPORT = RUN / "startup.json"
#: Exists until the member may serve, and holds the reason.
STARTING = RUN / "starting"
#: Makes the health check pass before the member is Synced, because the members' name resolves only to healthy tasks.
VISIBLE = RUN / "recovering"
#: Created by the health check when it first finds the member Synced.
READY = RUN / "ready"
#: The reader's process ID, the size and the name of the init script that is running.
SCRIPT = RUN / "script"
SOCKET = Path("/run/mysqld/mysqld.sock")
#: The operator's server settings.
SETTINGS = Path("/etc/swarmbook/galera.cnf")
