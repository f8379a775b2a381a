"""Run a schema change on empty tables in a temporary server, to learn what each statement does."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.components.backup.fetch import SMALL_ADDRESS_SPACE
from swarmbook.components.galera.option_files import temporary_server_script
from swarmbook.components.images.delivery import deployed_image
from swarmbook.components.sql.schema import Definition, SchemaObject, columns_of, in_creation_order, user_databases
from swarmbook.components.sql.server import Server, SqlFailed, connect_through_pipe
from swarmbook.components.sql.statements import TABLE, database_and_table, quote, unquoted_code
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.safety import TableLayout, losses, obstacle_to_copy
from swarmbook.phases.alter.script import (
    ScriptStatement,
    child_tables_by_parent,
    fingerprint,
    named_definitions,
    refusal_error,
    triggers_of,
)
from swarmbook.ssh.commands import sh

#: Starts a temporary server in a container without a network or a disk. The container exits when the session closes, so
#: nothing has to be cleaned up.
_START_SCRATCH_SERVER = """mariadb-install-db --no-defaults --datadir=/tmp/data --skip-test-db --force --auth-root-socket-user=mysql @{options} >&2 < /dev/null
rm -f /tmp/data/ib* /tmp/data/undo*
(@!{server}) > /dev/null 2>&1 &
exec socat - UNIX-CONNECT:/tmp/socket,retry=@{tries},interval=0.1"""
_SMALL_SERVER_OPTIONS = (
    "--innodb-log-file-size=8M",
    "--innodb-buffer-pool-size=32M",
    SMALL_ADDRESS_SPACE,
    "--innodb-use-native-aio=0",
)
_UNIQUE_KEYS_QUERY = """SELECT INDEX_NAME, LOWER(COLUMN_NAME), SUB_PART FROM information_schema.STATISTICS
WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s AND NOT NON_UNIQUE ORDER BY SEQ_IN_INDEX"""
#: Returns a table's size: the larger of the size in the statistics and the size of its file. The statistics can be far
#: too low after a bulk load.
_SIZE_QUERY = """SELECT GREATEST(DATA_LENGTH + INDEX_LENGTH, IFNULL((SELECT SUM(FILE_SIZE) FROM information_schema.INNODB_SYS_TABLESPACES
  WHERE BINARY SUBSTRING_INDEX(NAME, '#', 1) = BINARY CONCAT(TABLE_SCHEMA, '/', TABLE_NAME)), 0))
FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s AND TABLE_NAME = %s"""
_DELETES_DATA_PATTERN = (
    r"^(DROP\s+(TABLE|SEQUENCE)|TRUNCATE|DELETE|ALTER\s+(\w+\s+)?IGNORE|ALTER\s+TABLE\s+IF|CREATE\s+OR\s+REPLACE\s+TABLE)"
    r"|^ALTER\b.*\b((DROP|TRUNCATE)\s+(PARTITION|SYSTEM)|DISCARD\s+TABLESPACE|BLACKHOLE)\b"
)
_READS_ROWS_PATTERN = r"^(UPDATE|DELETE|OPTIMIZE|ALTER\s+(\w+\s+)*TABLE)\b|^(INSERT|REPLACE|CREATE\s+(OR\s+REPLACE\s+)?TABLE)\b.*\bSELECT\b|^CREATE\b[^(]*\bINDEX\b"


@dataclass(frozen=True)
class Analysis:
    """The effects of one statement, as measured in the temporary server.

    Args:
        algorithm: The algorithm with which it changes only metadata; empty if there is none.
        size: The size in bytes of the tables that it involves.
        reads_rows: Whether its duration depends on that size.
        losses: The data that it deletes, in words.
        obstacle: Why the table cannot be changed through a copy; empty if it can.
        before: The fingerprint of the objects that it names.
        after: Their fingerprint after the statement.
    """

    item: ScriptStatement
    algorithm: str
    size: int
    reads_rows: bool
    losses: tuple[str, ...]
    obstacle: str
    before: str
    after: str


@contextlib.contextmanager
def _scratch_server(target: Target, definitions: Mapping[SchemaObject, Definition]) -> Iterator[Server]:
    book = target.book
    options = [
        "--datadir=/tmp/data", "--socket=/tmp/socket", "--pid-file=/tmp/pid", "--skip-networking", "--event-scheduler=OFF",
        "--default-time-zone=SYSTEM", "--innodb-stats-persistent=OFF", *_SMALL_SERVER_OPTIONS,
    ]  # fmt: skip
    script = sh(
        _START_SCRATCH_SERVER,
        options=_SMALL_SERVER_OPTIONS,
        server=temporary_server_script(book.params, options),
        tries=10 * book.params.wait_timeout,
    )
    run = "docker run --rm -i --no-healthcheck --log-driver=none --network=none --user=mysql --cap-drop=ALL --read-only --tmpfs=/tmp --entrypoint=sh"
    command = [*run.split(), deployed_image(book, "galera"), "-c", script]
    with connect_through_pipe(
        book.fleet[target.node], command, "a temporary server", book.params.wait_timeout, "mysql"
    ) as server:
        for database in user_databases(target.server):
            server.rows(target.server.rows(f"SHOW CREATE DATABASE {quote(database)}")[0][1])
        for item in in_creation_order(definitions):
            server.rows(f"USE {quote(item.database)}")
            server.rows("SET foreign_key_checks = 0, sql_mode = %s", definitions[item].sql_mode)
            try:
                server.rows(definitions[item].sql)
            except SqlFailed:
                if item.kind != "VIEW":
                    raise
                # Create a placeholder for an invalid view, because the schema change may repair or drop that view.
                server.rows(f"CREATE VIEW {item.quoted} AS SELECT 1")
        server.rows("SET foreign_key_checks = DEFAULT, sql_mode = DEFAULT")
        yield server


def _table_layout(server: Server, table: SchemaObject) -> TableLayout:
    keys: dict[str, tuple[tuple[str, int | None], ...]] = {}
    for key, column, length in server.rows(_UNIQUE_KEYS_QUERY, table.database, table.name):
        keys[key] = (*keys.get(key, ()), (column, length))
    return TableLayout(columns_of(server, table), keys)


def _run_with_fastest_algorithm(server: Server, item: ScriptStatement) -> str:
    """Run a table change. Return the algorithm that makes it a metadata-only change, if there is such an algorithm."""
    only_drops_indexes = re.fullmatch(r"(DROP\s+(INDEX|KEY)\b[^,]*,?\s*)+", unquoted_code(item.clauses), re.I)
    algorithm = "NOCOPY" if only_drops_indexes else "INSTANT"
    with contextlib.suppress(SqlFailed):
        item.run(server, algorithm)
        return algorithm
    item.run(server)
    return ""


def _analyze(server: Server, item: ScriptStatement, sizes: dict[SchemaObject, int]) -> Analysis:
    before, code = (
        named_definitions(server, [item]),
        unquoted_code(item.statement.text if item.changes_rows else item.statement.code),
    )
    size = sizes.get(item.table, 0) if item.table else sum(sizes.get(each, 0) for each in before)
    lost = ["deletes a table or its rows"] if before and re.search(_DELETES_DATA_PATTERN, code, re.I | re.S) else []
    algorithm, obstacle = "", "only ALTER TABLE can run on a copy"
    if table := item.table:
        old, triggers, referenced = (
            _table_layout(server, table),
            triggers_of(server, table),
            table in child_tables_by_parent(server),
        )
        algorithm = _run_with_fastest_algorithm(server, item)
        renamed = re.search(rf"\bRENAME\s+(?:TO\s+|AS\s+)?(?!(?:COLUMN|INDEX|KEY)\b)({TABLE})", item.clauses, re.I)
        new = _table_layout(
            server,
            SchemaObject(*database_and_table(renamed[1], server.value("SELECT DATABASE()"))) if renamed else table,
        )
        lost += losses(old, new, item.clauses)
        obstacles = {
            "the table has triggers": bool(triggers),
            "a foreign key refers to the table": referenced,
            "the table has system versioning": "SYSTEM VERSIONING" in before.get(table, Definition("")).sql,
        }
        obstacle = next((each for each in obstacles if obstacles[each]), obstacle_to_copy(old, new, item.clauses))
    elif item.changes_rows:
        for setting in item.session:
            server.rows(setting)
        server.rows("PREPARE checked FROM %s", item.statement.text)
    else:
        item.run(server)
    after = named_definitions(server, [item])
    reads_rows = not algorithm and bool(re.search(_READS_ROWS_PATTERN, code, re.I | re.S))
    # The statement may move rows between tables, so give each resulting table the size of the largest original table.
    if re.search(r"\b(RENAME|SELECT)\b", code, re.I):
        sizes.update(dict.fromkeys(after, max((sizes.get(each, 0) for each in before), default=0)))
    return Analysis(item, algorithm, size, reads_rows, tuple(lost), obstacle, fingerprint(before), fingerprint(after))


def analyze(
    target: Target, items: Sequence[ScriptStatement], definitions: Mapping[SchemaObject, Definition]
) -> list[Analysis]:
    """Analyze statements in order, or raise UsageError for the first invalid one. The cluster is only read."""
    sizes = {each: int(target.server.value(_SIZE_QUERY, each.database, each.name) or 0) for each in definitions}
    found = []
    with _scratch_server(target, definitions) as server:
        for item in items:
            try:
                found.append(_analyze(server, item, sizes))
            except SqlFailed as error:
                raise refusal_error(f"statement {item.number}", error.seen or "") from None
    return found
