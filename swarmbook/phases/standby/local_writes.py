"""Find the writes that a new standby has accepted since its restore.

A restore starts a new binary log, so the restored member's logs list every later write, even after a restart.
"""

from __future__ import annotations

import re

from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.components.galera.sql import VERIFY_SCHEMA
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line

#: Reduces SHOW BINLOG EVENTS to the first GTID list, and the distinct tables and statements. Each statement is cut at
#: its first string, which may be a password.
_SUMMARY = r"""
function report(text) { if (!seen[text]++) { print text; if (++count == 1000) exit } }
$0 == "complete" { print }
$3 == "Gtid_list" && !lists++ { print "after " $6 }
$3 == "Table_map" { sub(/^[^(]*[(]/, "", $6); sub(/[)]$/, "", $6); report("table " $6) }
$3 ~ /^(Query|Execute_load_query)/ {
    sub(/^use `[^`]*`; /, "", $6)
    sub(/['"].*/, "", $6)
    report("statement " substr($6, 1, 120))
}"""
_SCRIPT = """c=$(@!{running} -q | head -n 1)
sql() { docker exec "$c" mariadb --batch --quick --skip-column-names -e "SET max_statement_time = 0; $1" 2>/dev/null; }
events() {
    logs=$(sql 'SHOW BINARY LOGS') || return
    for log in $(echo "$logs" | cut -f 1); do sql "SHOW BINLOG EVENTS IN '$log'" || return; done
    echo complete
}
events | LC_ALL=C awk -F '\\t' @{summary} | as log"""

_OWN_OBJECT = rf"`?((swarmbook|{VERIFY_SCHEMA})`?(\.|$)|mysql\.swarmbook_events\b)"
#: The kinds of write that swarmbook makes on a restored cluster. Every other write is reported.
_EXPECTED_WRITES = (
    rf"table {_OWN_OBJECT}",
    rf"statement (CREATE|ALTER|DROP) (TABLE|DATABASE) (IF (NOT )?EXISTS )?{_OWN_OBJECT}",
    r"statement CREATE DATABASE IF NOT EXISTS ",
    r"statement (CREATE|CREATE OR REPLACE|ALTER|DROP) USER\b",
    r"statement (GRANT|REVOKE|FLUSH|COMMIT)\b",
)


def local_writes_probe(params: Params, node: str) -> Probe[tuple[str, ...] | None]:
    """Build a probe for the writes since the restore on a node."""
    running = docker_ps_command(service_name(params, node))
    return Probe(sh(_SCRIPT, running=running, summary=_SUMMARY), read_local_writes)


def read_local_writes(facts: Facts) -> tuple[str, ...] | None:
    """Return the changed tables and the statements, or None if the logs cannot be read back to the restore."""
    entries = [line(entry) for entry in facts["log"]]
    if "after []" not in entries:
        return None
    writes = tuple(entry for entry in entries if _is_unexpected_write(entry))
    if not writes and "complete" not in entries:
        return None
    return writes


def _is_unexpected_write(entry: str) -> bool:
    if not entry.startswith(("table", "statement")):
        return False
    return not any(re.match(pattern, entry) for pattern in _EXPECTED_WRITES)
