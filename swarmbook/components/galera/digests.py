"""Digests of a member's schema and table contents, computed by the server.

The statements run as root over the member's local socket, so they need no account and nothing from the image but the
client. Decision 0075 explains the method.
"""

import json
import secrets
import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.agent.system_databases import VERIFY_SCHEMA, holds_data_sql
from swarmbook.base.wait import scaled
from swarmbook.book.book import Book
from swarmbook.components.galera.digest_sql import (
    DDL_COUNT,
    HASH_64,
    QUOTED_TABLE,
    ROWS_DIGEST,
    SESSION_SETTINGS,
    SYNC_WAIT,
)
from swarmbook.components.galera.members import (
    client_command,
    find_container,
    service_name,
)
from swarmbook.ssh.channel import Output
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.fleet import fan_out
from swarmbook.ssh.probe import line, number, understood, word

TIMED_OUT = "timed out"
#: Seconds in which all members have to reach the barrier.
_BARRIER_TIMEOUT_S = 60
#: The maximum number of tables that a retry selects by name. More names would not fit on a command line, so the retry
#: then reads all tables.
_MAX_SELECTED_TABLES = 200
#: With binary logs on, a transaction keeps every table's metadata lock, and each further lock is slower to take.
_TABLES_PER_SNAPSHOT = 1000

_CLIENT_OPTIONS = (
    "--batch --raw --skip-column-names --binary-mode --skip-reconnect --default-character-set=utf8mb4 --database=mysql "
    "--delimiter=//"
)
_CLIENT_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || { echo 'the member is not running' >&2; exit 1; }
sql() { @!{client} "$@"; }
@!{work}"""
_STATEMENTS_SCRIPT = "printf '%s' @{statements} | sql"

_FINAL_DDL_COUNT = f"{SYNC_WAIT}SELECT JSON_ARRAY('after', {DDL_COUNT})//\n"

#: Where object definitions are read from. Each entry has an information_schema view, the kind of object, the schema
#: column, the name column and the columns to compare. AUTO_INCREMENT, statistics, timestamps, and an event's status and
#: originator are not compared, because they differ between healthy members.
_DEFINITION_SOURCES = (
    ("SCHEMATA", "'database'", "SCHEMA_NAME", "NULL", "DEFAULT_COLLATION_NAME, SCHEMA_COMMENT"),
    (
        "TABLES", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
        "TABLE_TYPE, ENGINE, TABLE_COLLATION, CREATE_OPTIONS, TABLE_COMMENT",
    ),
    ("COLUMNS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "COLUMN_NAME, ORDINAL_POSITION, COLUMN_TYPE, IS_NULLABLE, IFNULL(COLUMN_DEFAULT, 'NULL'), COLLATION_NAME, EXTRA, "
     "GENERATION_EXPRESSION, COLUMN_COMMENT"),
    ("STATISTICS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "INDEX_NAME, NON_UNIQUE, SEQ_IN_INDEX, COLUMN_NAME, COLLATION, SUB_PART, INDEX_TYPE, IGNORED"),
    ("KEY_COLUMN_USAGE", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "CONSTRAINT_NAME, COLUMN_NAME, ORDINAL_POSITION, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, "
     "REFERENCED_COLUMN_NAME"),
    (
        "REFERENTIAL_CONSTRAINTS", "'table'", "CONSTRAINT_SCHEMA", "TABLE_NAME",
        "CONSTRAINT_NAME, UPDATE_RULE, DELETE_RULE",
    ),
    ("CHECK_CONSTRAINTS", "'table'", "CONSTRAINT_SCHEMA", "TABLE_NAME", "CONSTRAINT_NAME, CHECK_CLAUSE"),
    ("PARTITIONS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
     "PARTITION_NAME, SUBPARTITION_NAME, PARTITION_METHOD, PARTITION_EXPRESSION, SUBPARTITION_EXPRESSION, "
     "PARTITION_DESCRIPTION"),
    (
        "VIEWS", "'table'", "TABLE_SCHEMA", "TABLE_NAME",
        "VIEW_DEFINITION, CHECK_OPTION, DEFINER, SECURITY_TYPE, ALGORITHM",
    ),
    ("TRIGGERS", "'trigger'", "TRIGGER_SCHEMA", "TRIGGER_NAME",
     "EVENT_OBJECT_TABLE, EVENT_MANIPULATION, ACTION_TIMING, ACTION_ORDER, ACTION_STATEMENT, SQL_MODE, DEFINER"),
    ("ROUTINES", "LOWER(ROUTINE_TYPE)", "ROUTINE_SCHEMA", "ROUTINE_NAME",
     "ROUTINE_DEFINITION, IS_DETERMINISTIC, SQL_DATA_ACCESS, SECURITY_TYPE, SQL_MODE, DEFINER, ROUTINE_COMMENT"),
    (
        "PARAMETERS", "LOWER(ROUTINE_TYPE)", "SPECIFIC_SCHEMA", "SPECIFIC_NAME",
        "ORDINAL_POSITION, PARAMETER_MODE, PARAMETER_NAME, DTD_IDENTIFIER",
    ),
    ("EVENTS", "'event'", "EVENT_SCHEMA", "EVENT_NAME",
     "EVENT_DEFINITION, EXECUTE_AT, INTERVAL_VALUE, INTERVAL_FIELD, STARTS, ENDS, ON_COMPLETION, SQL_MODE, DEFINER"),
)  # fmt: skip


def _definition_hashes(label: str) -> str:
    return " UNION ALL ".join(
        # This SQL is safe from injection, because only constants are interpolated.
        f"SELECT {label.format(kind=kind, schema=schema, name=name)} COLLATE utf8mb3_bin AS object, "  # noqa: S608
        f"{HASH_64.format(f'JSON_ARRAY({columns})')} AS hash FROM information_schema.{view} WHERE {holds_data_sql(schema)}\n"
        for view, kind, schema, name, columns in _DEFINITION_SOURCES
    )


def definition_digests_query(label: str) -> str:
    """Build the query for each object's label and the digest of its definition.

    ``label`` is an SQL expression with the placeholders ``{kind}``, ``{schema}`` and ``{name}``.
    """
    return f"SELECT object, SUM(hash) FROM ({_definition_hashes(label)}) parts GROUP BY object"  # noqa: S608 - constants


_DEFINITIONS = _definition_hashes("CONCAT({kind}, ' ', CONCAT_WS('.', {schema}, {name}))")

# Computes a digest of each object's definition. Sequences are read as tables, because a sequence stores its options in
# its only row.
_SCHEMA_DIGESTS_SQL = f"""SELECT JSON_ARRAY('before', {DDL_COUNT})//
{SYNC_WAIT}SELECT JSON_ARRAY('digest', object, CONCAT(SUM(hash))) FROM ({_DEFINITIONS}) parts GROUP BY object//
BEGIN NOT ATOMIC
  DECLARE CONTINUE HANDLER FOR 1054, 1146 DO 0;
  FOR t IN (SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
            WHERE TABLE_TYPE = 'SEQUENCE' AND {holds_data_sql("TABLE_SCHEMA")}) DO
    SET @object = CONCAT('sequence ', t.db, '.', t.name), @query = CONCAT('SELECT JSON_ARRAY(''digest'', @object, ',
      'MD5(JSON_ARRAY(minimum_value, maximum_value, start_value, increment, cache_size, cycle_option))) FROM ', {QUOTED_TABLE});
    EXECUTE IMMEDIATE @query;
  END FOR;
END//
{_FINAL_DDL_COUNT}"""  # noqa: S608 - constants

#: The grant tables, and their compared columns. The grantor, the times and the server's version differ between healthy
#: members.
_GRANT_COLUMNS = {
    "mysql.global_priv": "JSON_NORMALIZE(JSON_REMOVE(Priv, '$.version_id', '$.password_last_changed'))",
    "mysql.tables_priv": "Db, Table_name, Table_priv",
    "mysql.columns_priv": "Db, Table_name, Column_name, Column_priv",
    "mysql.procs_priv": "Db, Routine_name, Routine_type, Proc_priv",
    "mysql.roles_mapping": "Role, Admin_option",
    "mysql.db": "Db, Select_priv, Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Grant_priv, References_priv, "
    "Index_priv, Alter_priv, Create_tmp_table_priv, Lock_tables_priv, Create_view_priv, Show_view_priv, "
    "Create_routine_priv, Alter_routine_priv, Execute_priv, Event_priv, Trigger_priv, Delete_history_priv",
}
_GRANT_HASHES = " UNION ALL ".join(
    f"SELECT User, Host, {HASH_64.format(f"CONCAT_WS(0x00, '{table}', {columns})")} AS hash FROM {table}"  # noqa: S608 - constants
    for table, columns in _GRANT_COLUMNS.items()
)
_CHANGE_COUNT = f"""{DDL_COUNT} + (SELECT CAST(SUM(VARIABLE_VALUE) AS UNSIGNED) FROM information_schema.GLOBAL_STATUS
  WHERE VARIABLE_NAME REGEXP '^COM_(GRANT|REVOKE)')"""  # noqa: S608 - constants
_ACCOUNT_DIGESTS_SQL = f"""SELECT JSON_ARRAY('before', {_CHANGE_COUNT})//
{SYNC_WAIT}SELECT JSON_ARRAY('digest', CONCAT('account ', User, '@', Host), CONCAT(SUM(hash))) FROM ({_GRANT_HASHES}) parts
  GROUP BY User, Host//
{SYNC_WAIT}SELECT JSON_ARRAY('after', {_CHANGE_COUNT})//
"""  # noqa: S608 - constants

_CHECKSUMMED_TABLES = (
    "information_schema.TABLES WHERE ENGINE = 'InnoDB' AND TABLE_TYPE <> 'SEQUENCE' AND "
    + holds_data_sql("TABLE_SCHEMA")
)

# Generates the SQL that computes each table's digest. The initial DDL count includes one extra statement, the barrier's
# DROP TABLE. For each table, the generated SQL prints an empty digest and then the real digest. If a schema change
# makes the query fail or rolls the transaction back, only the empty digest remains. Without binary logs, rolling
# back to the savepoint releases the table's metadata lock.
_GENERATE_CHECKSUMS_SQL = f"""SELECT CONCAT('SELECT JSON_ARRAY(''before'', ', {DDL_COUNT} + 1, ')//')//
{SYNC_WAIT}BEGIN NOT ATOMIC
  FOR t IN (SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, HEX(CONCAT('table ', TABLE_SCHEMA, '.', TABLE_NAME)) AS object
            FROM {_CHECKSUMMED_TABLES}
            HAVING IF(@selected = '', CRC32(object) % @batches = @batch, FIND_IN_SET(object, @selected))) DO
    SET @start = CONCAT('SELECT JSON_ARRAY(''digest'', _utf8mb4 0x', t.object, ', ');
    {ROWS_DIGEST};
    SELECT CONCAT(@start, QUOTE(''), ')// ', @start, @digest, ') FROM ', {QUOTED_TABLE},
      ' WHERE @@in_transaction HAVING @@in_transaction// ROLLBACK TO unlocked//');
  END FOR;
END//
"""  # noqa: S608 - constants

# The barrier makes all members take their snapshots at the same position. Each member locks the name of a nonexistent
# table, and one member then drops that table. Galera runs the DROP at the same position on every member, and holds back
# later commits while the DROP waits for the lock. Each member takes its snapshot during that wait, and then releases
# its lock. A standby receives the DROP from its source, so its snapshots hold the same transactions.
_BARRIER_STATEMENT = "DROP TABLE IF EXISTS {schema}.{barrier}"
_BARRIER_IS_BLOCKED = """EXISTS (SELECT 1 FROM information_schema.PROCESSLIST
  WHERE INFO LIKE '%DROP TABLE%{barrier}%' AND STATE = 'Waiting for table metadata lock')"""
_BARRIER_LOCK_IS_HELD = (
    "EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE '%{barrier}%' AND STATE = 'User lock')"
)
_WAIT_UNTIL_SQL = """BEGIN NOT ATOMIC
  DECLARE deadline DATETIME DEFAULT SYSDATE() + INTERVAL {seconds} SECOND;
  WHILE NOT {condition} AND SYSDATE() < deadline DO DO SLEEP(0.02); END WHILE;
END//
"""
# A separate session holds the barrier's table lock until the reading session releases a user lock (GET_LOCK) or ends.
# The reading session does not hold the table lock itself: Galera interrupts the holder's current statement when the
# DROP arrives, and MariaDB 11.8.9 can crash if that statement reads information_schema. The table lock survives the
# interruption. The holder then waits at most five times for one second, which limits how long commits can pause.
_HOLD_BARRIER_LOCK_SQL = f"""SET SESSION wsrep_on = OFF, wait_timeout = 5//
{{wait}}BACKUP LOCK {{schema}}.{{barrier}}//
DO GET_LOCK('{{barrier}}', {{seconds}})//
{"DO GET_LOCK('{barrier}', 1)//" * 5}
"""
# Opens the snapshot. If the client hangs while it blocks commits, the short wait_timeout closes its session.
_START_SNAPSHOT_SQL = f"""SET SESSION wait_timeout = 5//
SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ//
DO GET_LOCK('{{barrier}}', 0)//
{{wait}}START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT//
SET @position = (SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'WSREP_LAST_COMMITTED')//
IF {_BARRIER_IS_BLOCKED} THEN SELECT JSON_ARRAY('position', @position); ELSE ROLLBACK; END IF//
DO RELEASE_LOCK('{{barrier}}')//
SET SESSION wait_timeout = DEFAULT//
SAVEPOINT unlocked//
"""  # noqa: S608 - constants
_CONTENTS_SCRIPT = """checksums=$(printf '%s' @{checksums} | sql) || exit
printf '%s' @{hold} | sql --force 2>/dev/null &
printf '%s\\n' @{snapshot} "$checksums" @{end} | sql --force
code=$?
wait
exit $code"""


@dataclass(frozen=True)
class MemberDigests:
    """One member's result in one comparison attempt.

    Args:
        digests: By object, such as ``table app.orders``. The digest is empty if the object could not be read.
        ddl_count_before: The number of DDL statements that the server had started before the reading.
        ddl_count_after: The same number after the reading; None if the output is incomplete.
        position: The last commit in the snapshot; None for a reading without a snapshot.
        error: Why the reading is incomplete.
        cluster: The member's cluster. Each cluster numbers its positions itself.
    """

    digests: Mapping[str, str] = field(default_factory=dict)
    ddl_count_before: int | None = None
    ddl_count_after: int | None = None
    position: int | None = None
    error: str = ""
    cluster: str = ""

    def extended(self, later: MemberDigests) -> MemberDigests:
        """Combine this reading with that of the next batch, whose barrier adds one DDL statement."""
        before = None if self.ddl_count_before is None else self.ddl_count_before + 1
        return replace(later, digests={**self.digests, **later.digests}, ddl_count_before=before)


def parse_digests(output: Output, node: str) -> MemberDigests:
    """Parse a member's output, which has one JSON array per line. Raise Refused if it has another format."""
    digests: dict[str, str] = {}
    numbers: dict[str, int] = {}
    with understood(node):
        # Skip the text after the last newline, which is either empty or a truncated line.
        for kind, *values in map(json.loads, output.stdout.split("\n")[:-1]):
            if kind == "digest":
                name, digest = values
                digests[str(name)] = word(digest)
            else:
                numbers[kind] = number(*values)
    after = numbers.get("after")
    error = ""
    if after is None:
        # Take only the last line, because the client prints the failed statement before the error message.
        last = output.stderr.strip().rpartition("\n")[2]
        error = TIMED_OUT if output.exit == 124 else line(last) or "incomplete output"
    return MemberDigests(
        digests=digests,
        ddl_count_before=numbers.get("before"),
        ddl_count_after=after,
        position=numbers.get("position"),
        error=error,
    )


def are_comparable(readings: Collection[MemberDigests]) -> bool:
    """Tell whether all readings are complete, and those of each cluster are from one position."""
    positions = {(reading.cluster, reading.position) for reading in readings}
    clusters = {reading.cluster for reading in readings}
    return len(positions) == len(clusters) and not any(reading.error for reading in readings)


@dataclass(frozen=True)
class Server:
    """The member on a node of a book's cluster."""

    book: Book
    node: str

    def run(self, work: Script, timeout_s: float) -> Output:
        """Run a script in which the shell function ``sql`` starts the client."""
        container_lookup = find_container(service_name(self.book.params, self.node))
        options = [*_CLIENT_OPTIONS.split(), f"--init-command={SESSION_SETTINGS}"]
        client = client_command(*options, exec_options=["-i"], timeout_s=round(timeout_s))
        script = sh(_CLIENT_SCRIPT, container_lookup=container_lookup, client=client, work=work)
        return self.book.fleet[self.node].run(script, check=False, timeout_s=timeout_s)

    def query(self, statements: str) -> Output:
        """Run statements that end with ``//``."""
        return self.run(sh(_STATEMENTS_SCRIPT, statements=statements), self.book.params.wait_timeout)

    def parse(self, output: Output) -> MemberDigests:
        """Parse this member's digests."""
        return replace(parse_digests(output, self.node), cluster=self.book.cluster.name)


def members_of(book: Book) -> dict[str, Server]:
    """Return all members of a cluster, by node."""
    return {node: Server(book, node) for node in book.params.members()}


def read_schemas(servers: Mapping[str, Server]) -> dict[str, MemberDigests]:
    """Read a digest of every object's definition on every server."""
    return fan_out(lambda server: server.parse(server.query(_SCHEMA_DIGESTS_SQL)), servers, len(servers))


def read_accounts(servers: Mapping[str, Server]) -> dict[str, MemberDigests]:
    """Read a digest of every account's and role's login and grants on every server."""
    return fan_out(lambda server: server.parse(server.query(_ACCOUNT_DIGESTS_SQL)), servers, len(servers))


def read_contents(
    servers: Mapping[str, Server], objects: Collection[str], timeout_s: float, barrier_schema: str = VERIFY_SCHEMA
) -> dict[str, MemberDigests]:
    """Read a digest of the rows of every InnoDB table on every server, in batches.

    The servers read each batch from snapshots that hold the same transactions. All must replicate from the first.
    ``objects`` limits the reading to these tables, named as in a previous reading. If it is empty, all are read.
    """
    selected = ",".join(name.encode().hex().upper() for name in objects) if len(objects) <= _MAX_SELECTED_TABLES else ""
    batches = 1 if selected else _count_batches(next(iter(servers.values())))
    deadline = time.monotonic() + timeout_s
    readings: dict[str, MemberDigests] = {}
    for batch in range(batches):
        selection = f"SET @selected = '{selected}', @batches = {batches}, @batch = {batch}"
        latest = _read_snapshot(servers, selection, max(deadline - time.monotonic(), 1), barrier_schema)
        readings = {node: readings[node].extended(each) if readings else each for node, each in latest.items()}
        if not are_comparable(latest.values()):
            break
    return readings


def _count_batches(server: Server) -> int:
    output = server.query(f"SELECT CEIL(COUNT(*) / {_TABLES_PER_SNAPSHOT}) FROM {_CHECKSUMMED_TABLES}//")  # noqa: S608 - constants
    with understood(server.node):
        return max(number(output.stdout.strip()), 1) if output.ok else 1


def _read_snapshot(
    servers: Mapping[str, Server], selection: str, timeout_s: float, schema: str
) -> dict[str, MemberDigests]:
    first = next(iter(servers.values()))
    barrier = f"swarmbook_barrier_{secrets.token_hex(8)}"
    seconds = round(scaled(_BARRIER_TIMEOUT_S, first.book.params.wait_timeout))

    def wait(condition: str, limit_s: int) -> str:
        return _WAIT_UNTIL_SQL.format(condition=condition.format(barrier=barrier), seconds=limit_s)

    # The timeouts are staggered, so that each session waits longer than the session that it depends on.
    contents = sh(
        _CONTENTS_SCRIPT,
        checksums=f"{selection}//\n{_GENERATE_CHECKSUMS_SQL}",
        hold=_HOLD_BARRIER_LOCK_SQL.format(
            schema=schema,
            barrier=barrier,
            wait=wait("IS_USED_LOCK('{barrier}') IS NOT NULL", seconds),
            seconds=3 * seconds,
        ),
        snapshot=_START_SNAPSHOT_SQL.format(barrier=barrier, wait=wait(_BARRIER_IS_BLOCKED, 2 * seconds)),
        # COMMIT would write the savepoint to this member's binary log, under a GTID that no other member has.
        end=f"ROLLBACK//\n{_FINAL_DDL_COUNT}",
    )

    def run_session(server: Server | None) -> MemberDigests:
        if server is None:
            fan_out(lambda member: member.query(wait(_BARRIER_LOCK_IS_HELD, seconds)), servers, len(servers))
            first.query(_BARRIER_STATEMENT.format(schema=schema, barrier=barrier))
            return MemberDigests()
        reading = server.parse(server.run(contents, timeout_s))
        if reading.error or reading.position is not None:
            return reading
        return replace(reading, error="missed the common snapshot")

    readings = fan_out(run_session, {**servers, "the barrier": None}, len(servers) + 1)
    return {name: readings[name] for name in servers}
