"""Give a file's statements to the stock client, on a temporary standalone server."""

import contextlib
import re
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.time_zones import SCRIPT as TIME_ZONE_SCRIPT
from swarmbook.base.activity import doing
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.text import describe_progress
from swarmbook.components.sql.schema import Definition, SchemaObject, user_databases
from swarmbook.components.sql.server import Server, redact_row_values
from swarmbook.components.sql.splitting import protect_crlf
from swarmbook.components.sql.standalone import (
    SOCKET,
    Standalone,
    accounts_of,
    copy_settings,
    create_objects,
    start_standalone,
)
from swarmbook.components.sql.statements import names_in, quote, use_statements
from swarmbook.components.sql.target import Target
from swarmbook.phases.migrate.data_warnings import CODES
from swarmbook.phases.migrate.load import LoadStatement, prepare_databases, without_excerpt
from swarmbook.ssh.commands import sh

_USER = "swarmbook_import"
_DELIMITER = b"$swarmbook$"
_SERVER_OPTIONS = (
    "--innodb-buffer-pool-size=128M",
    "--innodb-log-file-size=96M",
    "--innodb-flush-log-at-trx-commit=0",
    "--skip-innodb-doublewrite",
    "--max-allowed-packet=1G",
    "--net-write-timeout=86400",
    "--max-statement-time=0",
    # Unlike the client, this log also shows the warnings within stored programs.
    "--plugin-load-add=sql_errlog",
    "--sql-error-log-filename=/tmp/log",
    "--sql-error-log-rate=1",
    # This log shows every table that a statement locks, also through views, triggers and routines.
    "--plugin-load-add=server_audit",
    "--server-audit-events=TABLE",
    "--server-audit-file-path=/tmp/audit",
    "--server-audit-file-rotations=0",
)
#: Keeps one example of each warning and table, because a dump can cause an entry for each row. The server cuts a long
#: warning, including its line end.
_FILTER_LOGS = r"""mkfifo /tmp/log /tmp/warnings /tmp/audit /tmp/tables
export LC_ALL=C
awk -v wanted=@{wanted} 'BEGIN { RS = "[]] @ [^ ]* [[][^ ]*[]] " }
$0 ~ wanted { gsub(/\n/, " "); sub(/ (at row [0-9]+ )?: .*/, ""); key = $0; sub(/: \047[^\047\\].*\047/, "", key); if (!seen[key]++) kept[n++] = $0 }
END { for (i = 0; i < n; i++) print "logged", kept[i] }' /tmp/log 2> /dev/null | cat > /tmp/warnings &
cut -d , -f 8- /tmp/audit | awk '{ seen[$0] } END { for (name in seen) print "table", name }' | cat > /tmp/tables &"""
#: Rotating or stopping a log closes its pipe.
_RUN_CLIENT = """client() { mariadb --no-defaults --socket=@{socket} "$@"; }
[ ! -e @{zones} ] || client mysql < @{zones} > /dev/null 2>&1
client -e 'SET GLOBAL sql_error_log_warnings = ON, GLOBAL server_audit_logging = ON' || exit
client @{options} 2> /tmp/errors | tail -n 1 | cut -c -100
echo
grep -a -m 1 ^ERROR /tmp/errors | cut -c -1000
client -e 'SET GLOBAL sql_error_log_rotate = ON, GLOBAL server_audit_logging = OFF' || exit
cat /tmp/warnings /tmp/tables
echo end"""
#: The server rejects a row whose parent is missing.
MISSING_PARENT = 1452
UNCOMMITTED_END = "it ends in a transaction, whose changes would be lost; add COMMIT"
_CLIENT_OPTIONS = (
    f"--user={_USER}",
    "--sandbox",
    "--local-infile=0",
    "--skip-reconnect",
    "--skip-column-names",
    "--quick",
    "--comments",
    "--default-character-set=utf8mb4",
    "--max-allowed-packet=1G",
    f"--delimiter={_DELIMITER.decode()}",
)
#: An export can hold binary strings. A script can hold client commands, which this option would turn off.
_EXPORT_OPTIONS = ("--binary-mode",)
#: The answer proves that the client has reached the end, and gives the number of uncommitted row changes.
_LAST_STATEMENTS = (
    b"SET NAMES utf8mb4, sql_select_limit = 1",
    b"SELECT CONCAT('uncommitted ', IFNULL(SUM(trx_rows_modified), 0)) FROM information_schema.INNODB_TRX "
    b"WHERE trx_mysql_thread_id = CONNECTION_ID()",
)
_CHUNK_BYTES = 1 << 18


@dataclass(frozen=True)
class ClientResult:
    """The outcome of a file.

    Args:
        failure: Why the client did not finish the file; empty if it did.
        warnings: The code and message of each kind of warning that can mean changed data. They may contain row values.
        locked: The tables that the file has read or changed, as the audit log names them.
    """

    failure: str
    warnings: Sequence[tuple[int, str]]
    locked: Collection[str]

    def has_used(self, table: SchemaObject) -> bool:
        """Tell whether the file has read or changed a table or a sequence."""
        return f"{table.database},{table.name}," in self.locked


@contextlib.contextmanager
def client_server(
    target: Target,
    definitions: Mapping[SchemaObject, Definition],
    databases: Collection[str],
    dropped: Iterable[SchemaObject],
) -> Iterator[Standalone]:
    """Start a server with the cluster's databases and some of its objects, and then prepare it as for a load."""
    timeout_s = target.book.params.backup_timeout
    wanted = f"^(WARNING ({'|'.join(map(str, CODES))})|(WARNING|ERROR) {MISSING_PARENT}): "
    prelude = sh(_FILTER_LOGS, wanted=wanted)
    with start_standalone(
        target, in_memory=False, timeout_s=timeout_s, options=_SERVER_OPTIONS, prelude=prelude
    ) as standalone:
        admin = standalone.admin
        with admin.connection.in_bulk("copy the settings, accounts and definitions to a temporary server"):
            copy_settings(target.server, admin)
            for user, host in accounts_of(target.server):
                admin.rows("CREATE USER IF NOT EXISTS %s@%s IDENTIFIED VIA unix_socket", user, host)
            create_objects(target.server, admin, definitions)
            prepare_databases(admin, databases, dropped)
            _grant_user_databases(admin)
        yield standalone


def _grant_user_databases(admin: Server) -> None:
    """Let the client and all definers change only what an import can copy. Any other change then fails the import."""
    admin.rows(f"CREATE USER {_USER}@localhost")
    admin.rows("GRANT SELECT, PROCESS, SET USER ON *.* TO PUBLIC")
    for database in user_databases(admin):
        admin.rows(f"GRANT ALL ON {quote(database)}.* TO PUBLIC")


def _client_input(
    statements: Iterable[LoadStatement], is_selectable: Collection[str], *, is_export: bool
) -> Iterator[bytes]:
    """Join statements. Each keeps its line number, so that the client's errors refer to the file."""
    chunk = bytearray()
    line = 1
    database = ""
    for entry in statements:
        statement = entry.statement
        chunk += b"\n" * (statement.line - line)
        line = max(line, statement.line) + statement.data.count(b"\n")
        if entry.database != database and entry.database in is_selectable:
            database = entry.database
            chunk += _DELIMITER.join([*use_statements(database), b""])
        chunk += statement.data if is_export else protect_crlf(statement.data)
        chunk += _DELIMITER
        # Dropping a database also deselects it.
        if statement.match(r"CREATE (OR REPLACE )?(DATABASE|SCHEMA)\b") and database in names_in(statement.code):
            database = ""
        if len(chunk) >= _CHUNK_BYTES:
            yield bytes(chunk)
            chunk.clear()
    yield bytes(chunk) + _DELIMITER.join([b"\n", *_LAST_STATEMENTS, b"\n"])


def _failure(lines: Sequence[str]) -> str:
    if error := next((text for text in lines[1:] if text.startswith("ERROR")), ""):
        return without_excerpt(redact_row_values(error))
    if lines[-1] != "end" or not re.fullmatch(r"uncommitted \d+", lines[0]):
        return "the client stopped before the end of the file"
    if lines[0] != "uncommitted 0":
        return UNCOMMITTED_END
    return ""


def _parse_result(output: str) -> ClientResult:
    lines = output.removesuffix("\n").split("\n")
    warnings = [(int(code), message) for code, message in re.findall(r"^logged \w+ (\d+): (.*)", output, re.M)]
    return ClientResult(_failure(lines), warnings, locked=set(re.findall(r"^table (.*)", output, re.M)))


def run_client(
    target: Target,
    standalone: Standalone,
    statements: Iterable[LoadStatement],
    *,
    databases: Collection[str],
    size: int,
    is_export: bool,
) -> ClientResult:
    """Run about ``size`` bytes of statements. Only one of ``databases`` can become their default database."""
    params = target.book.params
    options = [*_CLIENT_OPTIONS, *(_EXPORT_OPTIONS if is_export else ())]
    script = sh(_RUN_CLIENT, zones=str(TIME_ZONE_SCRIPT), socket=SOCKET, options=options)
    host = target.book.fleet[target.node]
    started = time.monotonic()
    sent = 0
    with (
        translate_errors(
            "the client on a temporary server did not finish; nothing was changed",
            where=target.node,
            next="if a statement needs more time, raise backup_timeout; then repeat the command",
        ),
        host.stream("docker", "exec", "-i", standalone.container, "sh", "-c", script) as channel,
        doing(target.node, "running the file on a temporary server") as show,
    ):
        channel.settimeout(params.backup_timeout)
        for chunk in _client_input(statements, databases, is_export=is_export):
            try:
                channel.sendall(chunk)
            except OSError:
                # The client stops at its first error.
                if channel.closed:
                    break
                raise
            sent += len(chunk)
            show(f"ran {describe_progress(sent, size, sent / (time.monotonic() - started))} on a temporary server")
        channel.shutdown_write()
        return _parse_result(channel.makefile("rb").read().decode(errors="replace"))
