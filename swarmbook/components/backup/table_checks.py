"""Check and read every table of a server. Manual and scheduled test restores both use this module."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.system_databases import REPORTING_DATABASES, sql_list
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, line, number

_MAX_TABLES = 100_000
_FAILURE_MARKER = "failed"

#: Generates a ``CHECK TABLE`` or ``CHECKSUM TABLE`` statement for each table.
_PER_TABLE_SQL = (
    "SELECT CONCAT('{verb} TABLE `', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`;') FROM information_schema.tables "
    "WHERE table_type NOT IN ({skipped}) AND table_schema NOT IN {reporting} ORDER BY table_schema, table_name"
)
#: Views hold no rows. Each member caches its own values of a sequence, so sequences are checked but have no checksum.
_SKIPPED_TABLE_TYPES = {"CHECK": "'VIEW'", "CHECKSUM": "'VIEW', 'SEQUENCE'"}


@dataclass(frozen=True)
class TableReport:
    """The ``CHECK TABLE`` results (``OK`` for a healthy table) and the checksums, by table name."""

    tables: Mapping[str, str]
    checksums: Mapping[str, str]

    @property
    def problems(self) -> dict[str, str]:
        """The damaged or unreadable tables, each with the reason."""
        unread = {name: "it could not be read" for name, value in self.checksums.items() if value == "NULL"}
        return unread | {name: message for name, message in self.tables.items() if message != "OK"}


def _per_table_command(name: str, login: Sequence[str], verb: str) -> Script:
    """Build the command that runs ``CHECK`` or ``CHECKSUM`` on every table."""
    client = ["mariadb", *login, "--batch", "--skip-column-names", "--default-character-set=utf8mb4"]
    sql = _PER_TABLE_SQL.format(verb=verb, skipped=_SKIPPED_TABLE_TYPES[verb], reporting=sql_list(REPORTING_DATABASES))
    # Report a failed statement explicitly. It prints no row, so its table would otherwise be missing from the report.
    each = sh(
        "set -o pipefail; @{client} --raw -e @{sql} | @{client} || echo @{failed}",
        client=client,
        sql=sql,
        failed=_FAILURE_MARKER,
    )
    return sh("@{inside} bash -c @{each}", inside=["docker", "exec", name] if name else [], each=each)


def table_report_probe(name: str, login: Sequence[str], *, check: bool = True) -> Probe[TableReport]:
    """Build a probe that checks and checksums all tables in the container ``name``, or locally if that is empty.

    With ``check=False``, it only checksums.
    """
    checked = _per_table_command(name, login, "CHECK") if check else sh(":")
    return Probe(
        sh(
            "@!{check} | as checked\n@!{sums} | as sums",
            check=checked,
            sums=_per_table_command(name, login, "CHECKSUM"),
        ),
        parse_table_report,
    )


def parse_table_report(facts: Facts) -> TableReport:
    """Parse the output of :func:`table_report_probe`, or raise ValueError if it is malformed."""
    if max(len(facts["checked"]), len(facts["sums"])) > _MAX_TABLES:
        raise ValueError("too many tables")
    failed = _FAILURE_MARKER in (*facts["checked"], *facts["sums"])
    tables = {"the remaining tables": "a statement failed before they were read"} if failed else {}
    checked, summed = (
        [each for each in facts[key] if each not in ("", _FAILURE_MARKER)] for key in ("checked", "sums")
    )
    for each in checked:
        name, _, kind, message = (line(part) for part in each.split("\t", 3))
        # A note that the engine does not support checks counts as OK. Any other message marks the table as damaged,
        # even if an OK follows.
        good = kind in ("status", "note") and (message == "OK" or "doesn't support check" in message)
        if tables.get(name, "OK") == "OK":
            tables[name] = "OK" if good else f"{kind}: {message}"
    sums = {}
    for each in summed:
        name, value = (line(part) for part in each.split("\t", 1))
        sums[name] = value if value == "NULL" else str(number(value, 1 << 64))
    return TableReport(tables, sums)
