"""File paths inside a member's container."""

from __future__ import annotations

from pathlib import Path

#: The member's data folder, which root owns. ``docs/recovery.md#how-members-start`` lists the files in this folder.
ROOT = Path("/var/lib/galera")
DATA = ROOT / "data"
#: Galera rewrites this file whenever it installs a primary view.
SAVED_VIEW = DATA / "gvwstate.dat"
#: The server's state, and its last errors, which show why it left the cluster. The next server start replaces the file.
SERVER_STATUS = DATA / "wsrep_status.json"
#: Holds the time at which the member was last evicted because of a schema change. Only an operator deletes this file.
EVICTED_MARKER = ROOT / "evicted"
#: Its timestamp is the last time at which binary logs were purged to free the disk.
LOGS_PURGED_MARKER = DATA / "logs-purged"
#: The name of a datadir that was set aside, as a format for the time in UTC.
SET_ASIDE_NAME_FORMAT = "forked-%Y%m%dT%H%M%SZ"
#: Holds the reason why the datadir was set aside, and moves with the datadir.
SET_ASIDE_CAUSE = DATA / "set-aside-cause"
#: ``safe_ddl.so`` adds a file with the name of each table whose rows may differ between the members.
UNCOMPARED = ROOT / "uncompared"
#: The name of the folder in the data folder that holds the node's own restic repository.
BACKUPS_FOLDER = "backups"
#: The folders in ROOT in which a full restore and the restore of a table prepare their data.
RESTORE_FOLDER = "restore.new"
COPY_FOLDER = "copy"
#: The folder for runtime files. Only root may write to it, because root would follow a symlink that the server placed
#: there.
RUN = Path("/run/galera")
CONFIG = RUN / "my.cnf"
#: The supervisor's report, which the agent serves to the other members.
REPORT_FILE = RUN / "startup.json"
#: This file exists until the member may serve, and names the pending startup step.
STARTING_MARKER = RUN / "starting"
#: While this file exists, the health check passes although the member is not Synced. That makes the member visible in
#: Docker's DNS, which returns only healthy tasks.
VISIBLE_IN_DNS = RUN / "recovering"
#: Created by the health check when it first finds the member Synced.
READY_MARKER = RUN / "ready"
#: The errors of a failed init script, relative to ROOT. They can contain the scripts' secrets, which only the control
#: host can mask, so they are stored and deleted with the scripts. ``logs.sh`` reads this file.
SCRIPT_ERRORS = "init.d/.errors"
#: Describes the running init script: the PID of the process that reads it, its size and its name.
RUNNING_SCRIPT_FILE = RUN / "script"
SOCKET = Path("/run/mysqld/mysqld.sock")
#: The library that stops Galera from writing to closed file descriptors. See ``safe_tls_shutdown.c``.
SAFE_TLS_SHUTDOWN = Path("/usr/lib/galera/safe_tls_shutdown.so")
#: The operator's server settings.
SETTINGS = Path("/etc/swarmbook/galera.cnf")
#: Tests create this file to compare the remedies with doing nothing.
NO_REMEDIES_MARKER = ROOT / "test-without-remedies"


def file_version(file: Path) -> tuple[int, int] | None:
    """Return a value that changes whenever a file is written or replaced, or None if the file does not exist."""
    try:
        stat = file.stat()
    except OSError:
        return None
    return stat.st_ino, stat.st_mtime_ns


#: The CAs, certificates and keys that a member uses instead of its service's secrets during a CA rotation.
INTERIM_CERTIFICATES = ROOT / "interim-certificates.json"
