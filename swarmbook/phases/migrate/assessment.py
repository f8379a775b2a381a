"""Find what would break on Galera. Nothing is changed, and no cluster is needed."""

import contextlib
import re
from collections.abc import Iterator

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.book.step import look
from swarmbook.components.sql.rewrite import CONVERTED_ENGINES
from swarmbook.components.sql.schema import definition_of, objects_of
from swarmbook.components.sql.server import SqlFailed
from swarmbook.components.sql.target import required_space
from swarmbook.model.checks import Check, CheckTable
from swarmbook.phases.migrate.behaviour import behaviour_changes
from swarmbook.phases.migrate.findings import BlockedMigration, Finding
from swarmbook.phases.migrate.source import Source, addresses_of, connect, open_source

#: A cautious rate for loading tables into three members, in bytes per second.
_COPY_BYTES_PER_S = 4e6
_FROM_COLUMNS_SQL = "FROM information_schema.COLUMNS WHERE TABLE_SCHEMA IN %s"
_DEFINER_VIEW_PREFIXES = {"VIEWS": "TABLE", "TRIGGERS": "TRIGGER", "ROUTINES": "ROUTINE", "EVENTS": "EVENT"}
#: The MySQL collations that each MariaDB series lacks. Before a copy, the collations are also checked against the
#: cluster itself.
_MISSING_COLLATIONS = {"10.11": "_0900_|^gb18030", "11.8": "_(bg|bs|gl|ja|mn_cyrl|nb|nn|ru|sr_latn|zh)_0900_|^gb18030"}
#: Without these privileges, information_schema hides objects.
_READ_PRIVILEGES = ("SELECT", "SHOW VIEW", "TRIGGER", "EVENT")
_LATE_AUTO_INCREMENT = """AND EXTRA LIKE '%%auto_increment%%' AND (TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME) NOT IN
(SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM information_schema.STATISTICS WHERE SEQ_IN_INDEX = 1 AND COLUMN_NAME IS NOT NULL)"""
_FOREIGN_KEYS_QUERY = """SELECT CONCAT_WS('.', CONSTRAINT_SCHEMA, TABLE_NAME, CONSTRAINT_NAME),
CONCAT_WS('.', UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME) FROM information_schema.REFERENTIAL_CONSTRAINTS
WHERE CONSTRAINT_SCHEMA IN %s"""


def _schema_findings(source: Source) -> Iterator[Finding]:
    def names(query: str) -> list[str]:
        return sorted(".".join(row) for row in source.server.rows(query, source.databases))

    def tables(condition: str) -> list[str]:
        return list(map(str, source.tables(condition)))

    converted = tables(f"ENGINE IN {CONVERTED_ENGINES}")
    yield Finding(
        "tables that are not InnoDB", converted, "converted to InnoDB; a live migration locks them while it reads them"
    )
    keys = source.server.rows(_FOREIGN_KEYS_QUERY, source.databases)
    yield Finding(
        "foreign keys to tables that are not InnoDB",
        sorted(key for key, parent in keys if parent in converted),
        "the conversion would activate them; drop the keys, or give their parents ENGINE=InnoDB",
        BlockedMigration.COPY,
    )
    unsupported = tables(
        f"(ENGINE NOT IN {CONVERTED_ENGINES} AND ENGINE <> 'InnoDB' OR TABLE_TYPE = 'SYSTEM VERSIONED')"
    )
    yield Finding(
        "other engines and system versioning",
        unsupported,
        "convert the tables, or import a dump from mariadb-dump --dump-history",
        BlockedMigration.COPY,
    )
    indexes = (
        "SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME FROM information_schema.STATISTICS WHERE TABLE_SCHEMA IN %s AND "
    )
    keyless = sorted({*tables("TABLE_TYPE = 'BASE TABLE'")} - {*names(indexes + "INDEX_NAME = 'PRIMARY'")})
    yield Finding("tables without a primary key", keyless, "add a primary key, or deploy the endpoint")
    yield Finding(
        "functional indexes",
        names(indexes + "COLUMN_NAME IS NULL"),
        "index a generated column instead",
        BlockedMigration.COPY,
    )
    columns = f"SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME {_FROM_COLUMNS_SQL}"
    yield Finding(
        "AUTO_INCREMENT columns that start no index",
        names(f"{columns} {_LATE_AUTO_INCREMENT}"),
        "InnoDB cannot number rows within a group; add an index that starts with the column",
        BlockedMigration.COPY,
    )
    yield Finding(
        "ENUM and SET values with a question mark",
        names(f"{columns} AND LOCATE('?', COLUMN_TYPE)"),
        "the server prints an emoji in such a value as ?; if it is one, convert the column to VARCHAR",
    )
    if not source.is_mariadb and source.series >= (8, 0):
        constraints = "SELECT TABLE_SCHEMA, TABLE_NAME, CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS"
        yield Finding(
            "CHECK constraints that are not enforced",
            names(
                f"{constraints} WHERE TABLE_SCHEMA IN %s AND CONSTRAINT_TYPE = 'CHECK' /*!80016 AND ENFORCED = 'NO' */"
            ),
            "MariaDB would enforce them; drop or enforce them",
            BlockedMigration.COPY,
        )
    definers = set()
    for view, prefix in _DEFINER_VIEW_PREFIXES.items():
        definers.update(names(f"SELECT DEFINER FROM information_schema.{view} WHERE {prefix}_SCHEMA IN %s"))  # noqa: S608
    yield Finding("definers", sorted(definers), "replaced with a declared account that has ALL on the database")
    used = names(f"SELECT DISTINCT COLLATION_NAME {_FROM_COLUMNS_SQL} AND COLLATION_NAME IS NOT NULL")
    missing = [each for each in used if re.search(_MISSING_COLLATIONS[source.book.params.mariadb_version], each)]
    yield Finding("unsupported collations", missing, "convert to utf8mb4_unicode_520_ci", BlockedMigration.COPY)
    json = names(f"{columns} AND DATA_TYPE = 'json'")
    yield Finding("JSON columns", json, "stored as text; use JSON_EXTRACT instead of -> and ->> in queries")
    sequences = source.tables("TABLE_TYPE = 'SEQUENCE'")
    cached = [str(each) for each in sequences if source.server.value(f"SELECT cache_size FROM {each.quoted}")]  # noqa: S608
    yield Finding("sequences with a cache", cached, "ALTER SEQUENCE ... NOCACHE", BlockedMigration.LIVE)


def _lacking_privileges(source: Source) -> list[str]:
    grants = [row[0] for row in source.server.rows("SHOW GRANTS")]
    granted = " ".join(each.partition(" ON ")[0] for each in grants if " ON *.* " in each)
    return [each for each in _READ_PRIVILEGES if each not in granted and "ALL PRIVILEGES" not in granted]


def _access_findings(source: Source) -> Iterator[Finding]:
    lacking = _lacking_privileges(source)
    yield Finding(
        "missing privileges", lacking, "GRANT them ON *.*; some objects are hidden without them", BlockedMigration.COPY
    )
    if not lacking and not source.is_mariadb:
        routines = (each for each in objects_of(source.server, source.databases) if each.kind not in ("TABLE", "VIEW"))
        arrows = [
            str(each) for each in routines if re.search(r"->>?\s*['\"][$]", definition_of(source.server, each).sql)
        ]
        yield Finding("stored programs with -> or ->>", arrows, "use JSON_EXTRACT", BlockedMigration.COPY)
    try:
        query = "SELECT CONCAT(User, '@', Host, ' (', plugin, ')') FROM mysql.user WHERE User NOT RLIKE '^(root$|mysql|mariadb[.])'"
        accounts = sorted(name for (name,) in source.server.rows(query))
    except SqlFailed:
        accounts = ["unknown, because the login cannot read mysql.user"]
    yield Finding("accounts", accounts, "not copied; declare them in mariadb_users and mariadb_grants")


def _unlogged_databases(source: Source) -> list[str]:
    """List the databases that binlog_do_db or binlog_ignore_db keeps out of the binary log of any server."""
    unlogged = set()
    for address in addresses_of(source.book):
        with contextlib.suppress(WorldError), connect(source.book, address) as member:
            try:
                status = member.server.first_row("SHOW MASTER STATUS")
            except SqlFailed:
                return ["unknown, because the login lacks BINLOG MONITOR"]
            if status.get("Binlog_Do_DB"):
                # The server takes "a,b" in one option as one name, but prints it like two. The comparison finds that.
                unlogged |= set(source.databases) - set(status["Binlog_Do_DB"].split(","))
            else:
                unlogged |= set(source.databases) & set(status.get("Binlog_Ignore_DB", "").split(","))
    return sorted(unlogged)


def _replication_findings(source: Source) -> Iterator[Finding]:
    target = source.book.params.mariadb_version
    supported = source.is_mariadb and (10, 5) <= source.series <= tuple(map(int, target.split(".")))
    version = [] if supported else [source.variables["version"]]
    yield Finding(
        "version without live migration", version, "use --stage copy; there is no way back", BlockedMigration.LIVE
    )
    required = {"log_bin": "ON", "binlog_format": "ROW", "binlog_row_image": "FULL"}
    if source.is_galera:
        required |= {"wsrep_gtid_mode": "ON", "log_slave_updates": "ON"}
    wrong = {name: value for name, value in required.items() if supported and source.variables.get(name) != value}
    advice = "for a live migration, set " + ", ".join(f"{name}={value}" for name, value in wrong.items())
    yield Finding(
        "replication settings",
        [f"{name}={source.variables.get(name)}" for name in wrong],
        advice,
        BlockedMigration.LIVE,
    )
    yield Finding(
        "databases filtered from the binary log",
        _unlogged_databases(source) if supported else [],
        "for a live migration, remove binlog_do_db and binlog_ignore_db",
        BlockedMigration.LIVE,
    )
    folded = [] if source.variables["lower_case_table_names"] == "0" else ["lower_case_table_names"]
    yield Finding("case-insensitive table names", folded, "set the same value in mariadb_settings before the first run")


def findings_of(source: Source) -> list[Finding]:
    """Assess a source."""
    return [*_schema_findings(source), *_access_findings(source), *_replication_findings(source)]


def require_migratable(source: Source, level: BlockedMigration) -> None:
    """Refuse a source that has a finding which prevents this kind of migration."""
    if blockers := [each for each in findings_of(source) if each.items and each.blocks >= level]:
        raise UsageError(
            "the source cannot be migrated in this way; nothing was changed",
            where=str(source.address),
            seen="\n".join(f"{each.topic}: {each.listed} ({each.advice})" for each in blockers),
            next="fix these findings on the source, and repeat the command",
            code=Code.MIGRATION_REFUSED,
        )


@look(hosts=0)
def assess(book: Book) -> CheckTable:
    """List what would break on Galera and how to fix it, and estimate the disk space and the time for the copy."""
    if not book.params.migrate_from or book.params.migrate_dump or book.params.migrate_stage != "assess":
        return CheckTable([])
    with open_source(book) as source:
        findings = findings_of(source)
        size = source.size
        security = source.security
        if not _lacking_privileges(source):
            findings += behaviour_changes(source)
    space = required_space(size, book.params.mariadb_binlog_days)
    facts = {
        "server": source.variables["version"],
        "connection": security,
        "databases": f"{', '.join(source.databases)}: {size / 1e6:,.0f} MB",
        "estimated disk space": f"{space / 1e6:,.0f} MB on each member",
        "estimated copy time": f"{size / _COPY_BYTES_PER_S / 60:,.1f} minutes at {_COPY_BYTES_PER_S / 1e6:g} MB/s",
    }
    rows = [Check("source", name, "-", value, ok=True) for name, value in facts.items()]
    lines = []
    for finding in findings:
        rows.append(finding.check())
        lines += [f"{finding.topic}: {item}\n" for item in finding.items]
    book.keep_files({"assessment.txt": "".join(lines)})
    return CheckTable(rows, next="fix the failed findings on the source, and repeat the command")
