"""Apply a relay log with a temporary server's replication thread.

That thread runs each statement as a replica does: with its author's identity, without privilege checks, and with the
error that it had originally. Restores and scheduled test restores both use this module.
"""

from __future__ import annotations

from collections.abc import Sequence

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.sql_text import without_literals
from swarmbook.ssh.commands import Script, sh

RELAY_LOG = "relay.000001"
#: This file must hold the path of the relay log before the server starts.
RELAY_INDEX = "relay.index"
_MAX_ERROR_CHARS = 1000
_FILTERS = ("do_db", "ignore_db", "rewrite_db", "do_table", "ignore_table", "wild_do_table", "wild_ignore_table")
_IS_APPLYING = """EXISTS (SELECT 1 FROM information_schema.PROCESSLIST
  WHERE USER = 'system user' AND IFNULL(STATE, '') NOT LIKE '%has read all relay log%')"""
# The data keeps the replication position that the backup had, which a standby needs.
_APPLY_SQL = f"""SET SESSION sql_mode = 0//
SET @position = @@gtid_slave_pos//
SET GLOBAL gtid_slave_pos = ''//
SET GLOBAL {", ".join(f"replicate_{name} = ''" for name in _FILTERS)}//
CHANGE MASTER TO MASTER_HOST = 'none', MASTER_USE_GTID = no, RELAY_LOG_FILE = '{RELAY_LOG}', RELAY_LOG_POS = 4//
START SLAVE SQL_THREAD//
WHILE MASTER_GTID_WAIT('{{gtid}}', 0.2) AND {_IS_APPLYING} DO DO 0; END WHILE//
STOP SLAVE//
SELECT @@gtid_slave_pos AS Reached//
SHOW SLAVE STATUS//
RESET SLAVE ALL//
SET GLOBAL gtid_slave_pos = @position//
"""


def applier_options(folder: str) -> list[str]:
    """Return the options of a server that applies the relay log in ``folder``. They override the operator's settings."""
    return [
        f"--relay-log={folder}/relay",
        f"--relay-log-index={folder}/{RELAY_INDEX}",
        f"--relay-log-info-file={folder}/relay.info",
        f"--master-info-file={folder}/master.info",
        # A replica skips events with its own ID. A cluster's ID is 1 or has five digits.
        "--server-id=2",
        "--skip-log-bin",
        "--skip-slave-start",
        "--slave-parallel-threads=0",
        "--slave-skip-errors=OFF",
        "--slave-exec-mode=STRICT",
        "--slave-run-triggers-for-rbr=NO",
        "--slave-max-statement-time=0",
        "--max-allowed-packet=1G",
        "--log-bin-trust-function-creators=ON",
        # A restore starts over after a crash.
        "--innodb-flush-log-at-trx-commit=0",
    ]


def apply_command(client: Sequence[str], gtid: str) -> Script:
    """Build the command that applies the relay log up to its last transaction. ``client`` starts the server's client."""
    sql = _APPLY_SQL.format(gtid=gtid)
    return sh("@{client} --vertical --database=mysql --delimiter=// -e @{sql}", client=client, sql=sql)


def require_applied(output: str, gtid: str, where: str) -> None:
    """Raise WorldError unless the output of :func:`apply_command` shows that the server has applied ``gtid``."""
    fields: dict[str, str] = {}
    for text in output.splitlines():
        name, _, value = text.strip().partition(":")
        fields.setdefault(name, value.strip())
    reached = fields.get("Reached", "")
    if reached == gtid:
        return
    number = fields.get("Last_SQL_Errno", "0")
    # The message can quote rows and the statement.
    cause = without_literals(fields.get("Last_SQL_Error", ""))[:_MAX_ERROR_CHARS]
    position = f"GTID {reached}" if reached else "the backup"
    option = f"with --to {reached}" if reached else "without --to"
    raise WorldError(
        "the binary logs could not be replayed; the database was not changed",
        where=where,
        wanted=f"every transaction up to GTID {gtid} is applied",
        seen=f"stopped after {position} with error {number}: {cause}",
        next=f"to restore the last point before that transaction, repeat the restore {option}",
        code=Code.REPLAY_FAILED,
    )
