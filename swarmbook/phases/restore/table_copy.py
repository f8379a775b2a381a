"""Copy tables exactly from a temporary server into a member, and compare their contents."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from swarmbook.base.secrets import mask
from swarmbook.components.galera.digest_sql import QUOTED_IDENTIFIER, ROWS_DIGEST, SESSION_SETTINGS
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.hosts import Host

#: The largest max_allowed_packet that MariaDB allows, in bytes.
_MAX_PACKET = 1 << 30
#: The dump uses no table locks and no large transactions, because Galera cannot replicate table locks and limits the
#: size of a transaction. It has no needless DROP or ALTER statements, because each of them pauses all commits.
_DUMP_OPTIONS = (
    "--single-transaction", "--skip-add-locks", "--skip-no-autocommit", "--skip-triggers", "--hex-blob",
    "--dump-history", f"--max-allowed-packet={_MAX_PACKET}", "--default-character-set=utf8mb4",
    "--skip-add-drop-table", "--skip-disable-keys",
)  # fmt: skip
_END_MARKER = "end of the dump"
_QUOTED_TABLE_NAME = QUOTED_IDENTIFIER.format("t.name")
#: An SQL condition that selects the tables that @tables lists in hexadecimal, or all tables if that variable is empty.
_TABLE_FILTER = "TABLE_SCHEMA = DATABASE() AND (@tables = '' OR FIND_IN_SET(HEX(TABLE_NAME), @tables))"

# Drops the selected views, and the foreign keys to tables that are not being copied. Such a key would make a copied
# table a child of a live table.
_DROP_EXTERNAL_KEYS = f"""FOR t IN (SELECT DISTINCT BINARY TABLE_NAME, TABLE_NAME AS name, CONSTRAINT_NAME AS id
  FROM information_schema.KEY_COLUMN_USAGE WHERE {_TABLE_FILTER} AND REFERENCED_TABLE_NAME IS NOT NULL
    AND NOT (BINARY REFERENCED_TABLE_SCHEMA = DATABASE() AND (@tables = '' OR FIND_IN_SET(HEX(REFERENCED_TABLE_NAME), @tables)))) DO
  EXECUTE IMMEDIATE CONCAT('ALTER TABLE ', {_QUOTED_TABLE_NAME}, ' DROP FOREIGN KEY ', {QUOTED_IDENTIFIER.format("t.id")});
END FOR//
FOR t IN (SELECT TABLE_NAME AS name FROM information_schema.TABLES WHERE {_TABLE_FILTER} AND TABLE_TYPE = 'VIEW') DO
  EXECUTE IMMEDIATE CONCAT('DROP VIEW ', {_QUOTED_TABLE_NAME});
END FOR//"""  # noqa: S608 - constants

# Widens FLOAT columns to DOUBLE, because mariadb-dump prints only six digits of a FLOAT but all digits of a DOUBLE. The
# target rounds each value back to the original FLOAT.
_FLOATS_TO_DOUBLES = f"""FOR t IN (SELECT TABLE_NAME AS name, GROUP_CONCAT(' MODIFY ', {QUOTED_IDENTIFIER.format("COLUMN_NAME")}, ' DOUBLE') AS changes
  FROM information_schema.COLUMNS WHERE {_TABLE_FILTER} AND DATA_TYPE = 'float' AND IS_GENERATED = 'NEVER'
  GROUP BY BINARY TABLE_NAME) DO
  EXECUTE IMMEDIATE CONCAT('ALTER TABLE ', {_QUOTED_TABLE_NAME}, t.changes);
END FOR//"""  # noqa: S608 - constants

_TABLE_DIGESTS_SQL = f"""FOR t IN (SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, TABLE_TYPE AS kind FROM information_schema.TABLES
  WHERE {_TABLE_FILTER} AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')) DO
  {ROWS_DIGEST};
  SET @name = t.name;
  EXECUTE IMMEDIATE CONCAT('SELECT @name, ', @digest, ' FROM ', {_QUOTED_TABLE_NAME}, IF(t.kind = 'BASE TABLE', '', ' FOR SYSTEM_TIME ALL'));
END FOR//"""  # noqa: S608 - constants

# Lists each default that may use a sequence, with the start of a statement that changes the default.
_SEQUENCE_DEFAULTS = f"""SELECT HEX(CONCAT('ALTER TABLE ', {QUOTED_IDENTIFIER.format("TABLE_NAME")},
    ' ALTER COLUMN ', {QUOTED_IDENTIFIER.format("COLUMN_NAME")})), HEX(COLUMN_DEFAULT),
    HEX(CONCAT(TABLE_NAME, '.', COLUMN_NAME)), IS_NULLABLE
  FROM information_schema.COLUMNS WHERE {_TABLE_FILTER} AND COLUMN_DEFAULT LIKE '%val(%'//"""  # noqa: S608 - constants
_QUOTED_NAME = "`(?:[^`]|``)+`"
#: Matches a sequence function as the server prints it. Strings and names match too, so that their contents are skipped.
_SEQUENCE_CALL = re.compile(
    rf"(?P<function>nextval|lastval|setval)\((?P<database>{_QUOTED_NAME})\.|{_QUOTED_NAME}|'(?:[^'\\]|\\.)*'"
)


@dataclass(frozen=True)
class Database:
    """A database on a server that runs in a container. Database and table names must not contain quotes."""

    host: Host
    container: str
    login: Sequence[str]
    name: str
    timeout_s: int

    def command(self, program: str, *options: str) -> Script:
        """Build the command that runs a client program in the container."""
        return sh(
            "docker exec -i @{container} @{words}", container=self.container, words=[program, *self.login, *options]
        )

    def query(self, sql: str, tables: Sequence[str] = ()) -> list[str]:
        """Run statements that end in ``//``, and return their rows."""
        session = f"{SESSION_SETTINGS}, sql_quote_show_create = 1, system_versioning_alter_history = KEEP, foreign_key_checks = 0, check_constraint_checks = 0"
        selected = ",".join(name.encode().hex().upper() for name in tables)
        options = ["--batch", "--skip-column-names", "--default-character-set=utf8mb4", "--delimiter=//"]
        script = sh(
            "printf '%s' @{sql} | @!{client}",
            sql=f"{session}, @tables = '{selected}'//\n{sql}",
            client=self.command("mariadb", *options),
        )
        return self.host.run(script, timeout_s=self.timeout_s).stdout.split("\n")[:-1]

    def query_in_database(self, sql: str, tables: Sequence[str] = ()) -> list[str]:
        """Run statements in this database."""
        return self.query(f"USE `{self.name}`//\n{sql}", tables)

    def collation(self) -> str:
        """Return the database's default collation."""
        (name,) = self.query_in_database("SELECT @@collation_database//")
        return name

    def digests(self, tables: Sequence[str]) -> dict[str, str]:
        """Return the digests of the rows of tables, or of all tables if none is given, by name."""
        rows = (row.rpartition("\t") for row in self.query_in_database(_TABLE_DIGESTS_SQL, tables))
        return {name: digest for name, _, digest in rows}

    def tables(self) -> list[str]:
        """List the tables and sequences; empty if the database does not exist."""
        return self.query(
            "SELECT TABLE_NAME FROM information_schema.TABLES "  # noqa: S608
            f"WHERE TABLE_SCHEMA = '{self.name}' AND TABLE_TYPE <> 'VIEW'//"
        )


def copy_tables(source: Database, target: Database, tables: Sequence[str], *, keeps_sequences: bool = False) -> str:
    """Copy tables, or all tables if none is given. Return why the copy is incomplete; empty if it is exact.

    The source's tables are altered, so the source must be disposable. With ``keeps_sequences``, the columns' defaults
    keep using the sequences of the original database.
    """
    source.query_in_database(_DROP_EXTERNAL_KEYS, tables)
    set_defaults = "" if keeps_sequences else _detach_sequences(source, target, tables)
    expected = source.digests(tables)
    if problem := transfer(source, target, tables, ["--no-data"]):
        return problem
    source.query_in_database(_FLOATS_TO_DOUBLES, tables)
    if problem := transfer(source, target, tables, ["--no-create-info", "--complete-insert"]):
        return problem
    if set_defaults:
        target.query_in_database(set_defaults)
    different = sorted({name for name, _ in expected.items() ^ target.digests(tables).items()})
    return f"these tables differ from the backup: {', '.join(different[:20])}" if different else ""


@dataclass(frozen=True)
class _SequenceDefault:
    """A column's default that uses sequences. ``alter`` is the start of a statement that changes the default."""

    column: str
    alter: str
    expression: str
    substitute: str
    is_copied: bool


def _sequence_defaults(source: Database, tables: Sequence[str]) -> Iterator[_SequenceDefault]:
    for row in source.query_in_database(_SEQUENCE_DEFAULTS, tables):
        *encoded, nullable = row.split("\t")
        alter, expression, column = (bytes.fromhex(text).decode(errors="replace") for text in encoded)
        databases = {call["database"] for call in _SEQUENCE_CALL.finditer(expression) if call["function"]}
        if not databases:
            continue
        # DROP DEFAULT would fail for an invisible column.
        substitute = "NULL" if nullable == "YES" else "0"
        is_copied = not tables and databases == {f"`{source.name}`"}
        yield _SequenceDefault(column, alter, expression, substitute, is_copied)


def lost_defaults(source: Database, tables: Sequence[str]) -> dict[str, str]:
    """Return the new default of each column whose sequence is outside the copy. Call this before :func:`copy_tables`."""
    defaults = _sequence_defaults(source, tables)
    return {default.column: default.substitute for default in defaults if not default.is_copied}


def _detach_sequences(source: Database, target: Database, tables: Sequence[str]) -> str:
    """Remove the source's defaults that use sequences. Return the statements that set them on the target.

    Such a default names the sequence's database, so a copied table would use the live sequence. A default is not set
    again if its sequence is not being copied.
    """
    detach = ""
    attach = ""
    for default in _sequence_defaults(source, tables):
        detach += f"{default.alter} SET DEFAULT {default.substitute}//\n"
        if default.is_copied:
            attach += f"{default.alter} SET DEFAULT ({_with_sequences_in(target.name, default.expression)})//\n"
    if detach:
        source.query_in_database(detach, tables)
    return attach


def _with_sequences_in(database: str, expression: str) -> str:
    def redirect(call: re.Match[str]) -> str:
        return f"{call['function']}(`{database}`." if call["function"] else call[0]

    return _SEQUENCE_CALL.sub(redirect, expression)


def transfer(
    source: Database, target: Database, tables: Sequence[str], options: Sequence[str], *, force: bool = False
) -> str:
    """Pipe a dump into the target. Return why that failed, or an empty string. ``force`` continues after an error."""
    # A session copies the global max_allowed_packet when it connects. So raise the global value, reconnect, and then
    # set the global value back.
    (limit,) = target.query("SELECT @@GLOBAL.max_allowed_packet//")
    reconnect = (
        f"SET GLOBAL max_allowed_packet = {_MAX_PACKET};\nconnect;\nSET GLOBAL max_allowed_packet = {int(limit)};"
    )
    # Docker forgets an exit code after five minutes, and the load may finish much later than the dump. A successful
    # dump therefore ends with a statement that prints a marker.
    forced = ["--force"] if force else []
    words = ["mariadb-dump", *source.login, *_DUMP_OPTIONS, *options, *forced, "--", source.name, *tables]
    dump = sh("@{words} && echo @{statement}", words=words, statement=f"SELECT '{_END_MARKER}';")
    pipeline = sh(
        "{ echo @{reconnect}; docker exec @{container} sh -c @{dump}; } | @!{load}",
        reconnect=reconnect,
        container=source.container,
        dump=dump,
        load=target.command(
            "mariadb",
            f"--max-allowed-packet={_MAX_PACKET}",
            "--default-character-set=utf8mb4",
            "--comments",
            *forced,
            target.name,
        ),
    )
    result = source.host.run(pipeline, check=False, timeout_s=source.timeout_s)
    complete = result.ok and _END_MARKER in result.stdout and not (force and "ERROR" in result.stderr)
    return "" if complete else mask(result.stderr[-2000:]) or f"the dump is incomplete; exit code {result.exit}"
