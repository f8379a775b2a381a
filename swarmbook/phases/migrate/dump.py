"""Read an SQL file: check that a dump is complete, and leave out what an import never runs.

The patterns here only skip or adapt statements, and suggest what to replace. A server finds out what they change.
"""

import hashlib
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path

from swarmbook.agent.system_databases import SYSTEM_DATABASES
from swarmbook.components.sql.ignored_keys import IgnoredKeys
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.sections import up_section
from swarmbook.components.sql.skipped import AFTER_EXIT, Skipped, hides_a_statement
from swarmbook.components.sql.splitting import DOUBLE_BYTES, UnclearScript, UnterminatedStatement, split
from swarmbook.components.sql.statements import (
    COMMENT,
    DATABASE_STATEMENT,
    IF_EXISTS,
    NAME,
    TABLE,
    Statement,
    assignments,
    database_and_table,
    names_in,
    qualified_names,
    quote,
    substitute,
    top_level_matches,
)
from swarmbook.phases.migrate.direct_sql import IMPLICIT_COMMIT, Outline
from swarmbook.phases.migrate.dump_file import Origin, header_database, invalid_dump_error, origin_of, read_chunks
from swarmbook.phases.migrate.load import EXPORT_COLLATIONS, NOT_ENFORCED, SERVER_COLLATION, LoadStatement

#: Statements that are not run, but still end a transaction. Table locks can get the writer evicted. The other
#: statements belong to the source's replication and accounts.
_SKIPPED_WITH_COMMIT = (
    r"(UN)?LOCK TABLES?|(START|STOP) (?!\s*TRANSACTION)\w+|FLUSH\b|CHANGE \w+|SET (PASSWORD|(DEFAULT )?ROLE)\b"
    r"|GRANT\b|REVOKE\b|(CREATE (OR REPLACE )?|ALTER |DROP |RENAME )(USER|ROLE)"
)
#: Statements that change neither rows nor definitions, and may name something that was skipped.
_WITHOUT_EFFECT = rf"ALTER TABLE {TABLE} (DIS|EN)ABLE KEYS$|(SHOW|DESC|DESCRIBE|OPTIMIZE) [^\\]*$"
#: Variables that a file may not set, because the cluster could then not hold the result.
_SKIPPED_VARIABLES = re.compile(
    r"global|sql_log_bin|wsrep_\w+|(default_)?storage_engine|innodb_strict_mode|max_statement_time|unique_checks"
    r"|system_versioning_alter_history"
)
_CHANGES_DATA = r"(INSERT|REPLACE|UPDATE|DELETE|CREATE|ALTER|DROP|RENAME|CALL)\b"
_COMPACT_SETTINGS = "SET time_zone = '+00:00', sql_mode = 'NO_AUTO_VALUE_ON_ZERO'"
_CHANGES_TABLE = (
    rf"(?:(?P<replaces>(?:CREATE|DROP) (?:OR REPLACE )?(?:TABLE|SEQUENCE)|DROP VIEW) {IF_EXISTS}|ALTER TABLE |TRUNCATE (?:TABLE )?"  # noqa: S608
    rf"|(?:INSERT|REPLACE) (?:IGNORE |DELAYED )*INTO |DELETE FROM )(?P<tables>{TABLE}(?:\s*,\s*{TABLE})*)"
)
#: Since MariaDB 11.5, these character sets have another default collation than in MySQL 5.7.
_UTF8_WITHOUT_COLLATION = (
    r"(?<!SET\s)\b(?:CHARSET|CHARACTER\s+SET)\b[\s=]*(?P<charset>utf8(?:mb[34])?)\b(?!\s*(?:COLLATE|BINARY))"
)
_NON_TRANSACTIONAL = re.compile(r"\bENGINE\W+(MyISAM|M?Aria|MEMORY|HEAP|CSV)\b", re.I)
_EMOJI = re.compile("[\U00010000-\U0010ffff]")
#: By a dump's closing line, a pattern for the text that announces that line, and for the line itself as a group.
_HEADERS_AND_TRAILERS = {
    # mysqldump began to write this line within its version 10.10.
    "-- Dump completed": rb"-- (?:MariaDB|MySQL) dump (?!\d\.|10\.(?:\d|10)\b)|(-- Dump completed)",
    "/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;": (
        rb"@OLD_CHARACTER_SET_CLIENT=|(=@OLD_CHARACTER_SET_CLIENT)"
    ),
}
EDIT_FILE = "correct the file, and repeat the command"


@dataclass
class DumpContents:
    """A summary of a file. Sizes are bytes after decompression.

    Args:
        changed: The tables that its statements begin by naming. The journal's ID and table count depend on them.
        created: The objects that it creates or drops. Views and sequences are listed as tables.
        created_if_missing: The tables that a script creates with IF NOT EXISTS.
        emptied: The tables from which it deletes all rows.
        databases: The databases that it needs.
        created_databases: The databases for which it has a CREATE DATABASE statement.
        implicit_charsets: By database, the UTF-8 character sets for which an export's tables name no collation.
        skipped: The statements that do not run.
        double_byte_charset: A character set such as sjis, in which a part of a character can look like a quote.
        defines_emoji: The definition of a table or a view contains an emoji.
    """

    digest: str = ""
    size: int = 0
    longest_statement: int = 0
    origin: Origin = field(default_factory=Origin)
    has_use: bool = False
    changed: set[SchemaObject] = field(default_factory=set)
    created: set[SchemaObject] = field(default_factory=set)
    created_if_missing: set[SchemaObject] = field(default_factory=set)
    emptied: set[SchemaObject] = field(default_factory=set)
    databases: set[str] = field(default_factory=set)
    created_databases: set[str] = field(default_factory=set)
    implicit_charsets: dict[str, set[str]] = field(default_factory=dict)
    skipped: Skipped = field(default_factory=Skipped)
    double_byte_charset: str = ""
    defines_emoji: bool = False
    outline: Outline = field(default_factory=Outline)


def _chunks(file: Path, contents: DumpContents) -> Iterator[bytes]:
    digest = hashlib.sha256()
    for chunk in read_chunks(file):
        digest.update(chunk)
        contents.size += len(chunk)
        yield chunk
    contents.digest = digest.hexdigest()


class _MissingTrailer(ValueError):
    """A dump lacks the closing line that its header announces. The argument is that line."""


def _require_trailer(statements: Iterable[Statement]) -> Iterator[Statement]:
    """Yield the statements unchanged, and raise _MissingTrailer at the end if a header has no matching trailer."""
    unclosed = dict.fromkeys(_HEADERS_AND_TRAILERS, 0)
    for statement in statements:
        if text := statement.comments.strip() + (statement.data if statement.data.startswith(b"/*!") else b""):
            for trailer, pattern in _HEADERS_AND_TRAILERS.items():
                for is_trailer in re.findall(pattern, text):
                    unclosed[trailer] = max(unclosed[trailer] + (-1 if is_trailer else 1), 0)
        yield statement
    for trailer, count in unclosed.items():
        if count:
            raise _MissingTrailer(trailer)


class _Unsupported(ValueError):
    """A statement cannot be imported. The argument completes a sentence about it."""


@dataclass
class _Selection:
    """Follows the default database through a file, and decides which statements run."""

    contents: DumpContents
    database: str
    #: The database that the latest header names. Joined dumps have several headers.
    dumped_database: str = ""
    _temporary_tables: set[SchemaObject] = field(default_factory=set)
    #: The databases that the file has filled and then dropped.
    _dropped_databases: set[str] = field(default_factory=set)
    #: The databases whose DROP was skipped. The file expects none of its tables to exist there.
    _reset_databases: set[str] = field(default_factory=set)
    #: The file has a table whose engine keeps uncommitted rows.
    needs_no_commit: bool = False

    def select(self, statement: Statement) -> Statement | None:
        """Return the statement to run, or None to skip it."""
        self.dumped_database = header_database(statement.comments) or self.dumped_database
        if self.contents.origin.has_converted_line_ends:
            statement = statement.with_text(statement.text.replace("\r\n", "\n"))
        if keywords := statement.match(_SKIPPED_WITH_COMMIT):
            self._skip(" ".join(keywords[0].upper().split()), statement)
            return statement.with_text(IMPLICIT_COMMIT)
        if statement.match(_WITHOUT_EFFECT):
            self._skip("statements without an effect on the data", statement)
            return None
        if use := statement.match(rf"USE ({NAME})$"):
            (self.database,) = names_in(use[1])
            self.contents.has_use = True
            self._require_database(self.database)
            return None
        if statement.match(r"SET\b(?! STATEMENT)"):
            return self._settings(statement)
        if parts := statement.match(DATABASE_STATEMENT):
            return self._database_statement(statement, parts)
        if parts := statement.match(_CHANGES_TABLE):
            return self._table_statement(statement, parts)
        if parts := statement.stored_object:
            return self._stored_object(statement, parts)
        if self.database in SYSTEM_DATABASES:
            if not self.contents.origin.exported or _may_change_user_data(statement):
                raise _Unsupported(f"runs in the system database {self.database}")
            return self._skip_system_statement(self.database, statement)
        if parts := statement.match(rf"CREATE (?:OR REPLACE )?TEMPORARY TABLE {IF_EXISTS}({TABLE})"):
            self._temporary_tables.add(SchemaObject(*database_and_table(parts[1], self.database)))
        # With --compatible=ansi, mariadb-dump writes double quotes here, even if the routine's SQL mode rejects them.
        if drop := statement.match(r'(DROP (?:FUNCTION|PROCEDURE) IF EXISTS) (".*")$'):
            return statement.with_text(f"{drop[1]} {quote(*names_in(drop[2]))}")
        return statement

    def _skip(self, kind: str, statement: Statement) -> None:
        """Record a skipped statement. No server parses it, so no server would report a missing delimiter."""
        if not statement.stored_object and hides_a_statement(statement):
            raise _Unsupported("begins a skipped statement, which seems to run into the next one; add the delimiter")
        self.contents.skipped.add(kind, statement)

    def _skip_system_statement(self, database: str, statement: Statement) -> Statement | None:
        kind = f"statements on the system database {database}"
        if self.contents.origin.exported:
            # A program omits no delimiter, and its rows for the help tables are full of SQL.
            self.contents.skipped.add(kind, statement)
        else:
            self._skip(kind, statement)
        return None

    def _require_database(self, name: str) -> None:
        if name not in SYSTEM_DATABASES:
            self.contents.databases.add(name)

    def _settings(self, statement: Statement) -> Statement | None:
        settings = assignments(statement)
        kept = []
        skipped_variables = {variable for variable, _ in settings if _SKIPPED_VARIABLES.fullmatch(variable)}
        for variable in sorted(skipped_variables):
            self._skip(f"SET {variable.upper()}", statement)
        for variable, text in settings:
            if variable in skipped_variables:
                continue
            kept.append(text)
            if variable in ("names", "charset", "character", "character_set_client"):
                for charset in DOUBLE_BYTES.keys() & re.findall(r"\w+", text.lower()):
                    self.contents.double_byte_charset = charset
        if len(kept) == len(settings):
            return statement
        return statement.with_text(f"SET {', '.join(kept)}") if kept else None

    def _database_statement(self, statement: Statement, parts: re.Match[str]) -> Statement | None:
        """Keep only the options. An import creates its databases first, and drops none, as it may hold other tables."""
        verb = parts["verb"].upper()
        name = names_in(parts["name"])[0] if parts["name"] else self.database
        if verb == "ALTER" and self.contents.origin.exported and not self.contents.has_use:
            # A dump without USE still names its original database around old triggers and routines.
            name = self.database
        if name in SYSTEM_DATABASES:
            return self._skip_system_statement(name, statement)
        drops = bool(statement.match("DROP|CREATE OR REPLACE"))
        if drops and any(item.database == name for item in self.contents.created):
            self._dropped_databases.add(name)
        if name in self._dropped_databases:
            return statement
        if drops:
            self._reset_databases.add(name)
            self.contents.created_databases.discard(name)
            self._skip("DROP DATABASE", statement)
        if verb == "DROP":
            return None
        if verb == "CREATE":
            if name in self.contents.created_databases:
                self._skip("repeated CREATE DATABASE", statement)
                return None
            self.contents.created_databases.add(name)
        self._require_database(name)
        options = parts["options"].strip() or SERVER_COLLATION
        return statement.with_text(f"ALTER DATABASE {quote(name)} {options}")

    def _table_statement(self, statement: Statement, parts: re.Match[str]) -> Statement | None:
        contents = self.contents
        tables = [SchemaObject(*database_and_table(name, self.database)) for name in re.findall(TABLE, parts["tables"])]
        if system_tables := [table for table in tables if table.database in SYSTEM_DATABASES]:
            if system_tables != tables:
                raise _Unsupported(f"changes both the system table {system_tables[0]} and other tables")
            return self._skip_system_statement(tables[0].database, statement)
        if not contents.has_use and self.dumped_database != contents.origin.database:
            raise _Unsupported("is from a dump of another database, and no USE statement separates the two")
        tables = [table for table in tables if table not in self._temporary_tables]
        contents.changed.update(tables)
        contents.databases.update(table.database for table in tables)
        if statement.match(rf"TRUNCATE|DELETE FROM {TABLE}$"):  # noqa: S608 - a pattern
            contents.emptied.update(tables)
        if statement.match("CREATE|ALTER"):
            self._note_definition(statement, tables)
        if not parts["replaces"]:
            return statement
        starts_anew = contents.origin.exported or all(table.database in self._reset_databases for table in tables)
        if statement.match(r"CREATE \w+ IF\b") and not starts_anew:
            contents.created_if_missing.update(tables)
            return statement
        contents.created.update(tables)
        if drop := statement.match(r"(DROP \w+) (?!\s*IF\b)(.*)"):  # The import has already dropped these tables.
            return statement.with_text(f"{drop[1]} IF EXISTS {drop[2]}")
        if contents.origin.exported and not contents.has_use:
            return self._with_own_sequences(statement)
        return statement

    def _note_definition(self, statement: Statement, tables: Iterable[SchemaObject]) -> None:
        if substitute(NOT_ENFORCED, "", statement.text) != statement.text:
            raise _Unsupported("has a CHECK constraint that is NOT ENFORCED, which MariaDB would enforce; drop it")
        self.needs_no_commit |= bool(_NON_TRANSACTIONAL.search(statement.code))
        self.contents.defines_emoji |= bool(_EMOJI.search(statement.code))
        if self.contents.origin.exported:
            for option in top_level_matches(_UTF8_WITHOUT_COLLATION, statement.text, statement.quoted):
                for table in tables:
                    self.contents.implicit_charsets.setdefault(table.database, set()).add(_charset_of(option))

    def _with_own_sequences(self, statement: Statement) -> Statement:
        """Make defaults use the imported sequences. A default names the database from which it was dumped."""
        text = statement.text
        for qualified in re.findall(rf"val\(({NAME}\.{NAME})", text):
            database, name = names_in(qualified)
            if self.dumped_database in ("", database) and SchemaObject(self.database, name) in self.contents.created:
                text = substitute(rf"(?<=val\(){re.escape(qualified)}", quote(name), text)
        return statement.with_text(text)

    def _stored_object(self, statement: Statement, parts: re.Match[str]) -> Statement | None:
        database, name = database_and_table(parts["name"], self.database)
        if database in SYSTEM_DATABASES:
            return self._skip_system_statement(database, statement)
        self._require_database(database)
        kind = " ".join(parts["kind"].upper().split())
        if statement.match("CREATE"):
            self.contents.created.add(SchemaObject(database, name, "TABLE" if kind == "VIEW" else kind))
        if kind == "VIEW":
            self._note_definition(statement, tables=())
        elif charsets := self.contents.implicit_charsets.get(database):
            return _with_traditional_collations(statement, charsets)
        return statement


def _may_change_user_data(statement: Statement) -> bool:
    """Recognize a statement that was appended to a dump whose last database is a system database."""
    if not statement.match(_CHANGES_DATA):
        return False
    qualifiers = {name.qualifier for name in qualified_names(statement.text)}
    return any(name and not name.isdigit() and name not in SYSTEM_DATABASES for name in qualifiers)


def _charset_of(match: re.Match[str]) -> str:
    return "utf8mb4" if match["charset"].lower() == "utf8mb4" else "utf8mb3"


def _with_traditional_collations(statement: Statement, charsets: set[str]) -> Statement:
    """Give a stored program's variables the collation of the tables. The caller's session would otherwise choose it."""

    def add_collation(token: re.Match[str]) -> str:
        if token["charset"] and _charset_of(token) in charsets:
            return f"{token[0]} COLLATE {_charset_of(token)}_general_ci"
        return token[0]

    tokens = re.compile(f"{_UTF8_WITHOUT_COLLATION}|{statement.quoted}|{COMMENT}", re.I | re.S)
    return statement.with_text(tokens.sub(add_collation, statement.text))


def _session_settings(origin: Origin) -> Iterator[LoadStatement]:
    if origin.exported:
        yield LoadStatement("", Statement.of(EXPORT_COLLATIONS))
    if origin.compact:
        yield LoadStatement("", Statement.of(_COMPACT_SETTINGS))


def _statements(file: Path, contents: DumpContents) -> Iterator[Statement]:
    """Yield the statements that the file's own sections leave to run."""
    is_export = contents.origin.exported
    statements = split(_chunks(file, contents), needs_last_delimiter=is_export)
    for statement in up_section(_require_trailer(statements) if is_export else statements, contents.skipped):
        if statement.match(r"(EXIT|QUIT|\\q)$"):
            # The digest needs the rest of the file.
            for later in statements:
                if later.code:
                    contents.skipped.add(AFTER_EXIT, later, extends_range=True)
        else:
            yield statement


def read_dump(file: Path, database: str, contents: DumpContents) -> Iterator[LoadStatement]:
    """Yield each statement to run, and describe the file in ``contents``.

    Raises:
        UsageError: The file is unreadable or truncated, or has a statement that cannot be imported.
    """
    label = ""
    try:
        contents.origin = origin_of(file)
        selection = _Selection(contents, database, dumped_database=contents.origin.database)
        ignored_keys = IgnoredKeys()
        yield from _session_settings(contents.origin)
        for statement in _statements(file, contents):
            label = f"line {statement.line}"
            ignored_keys.follow(statement, selection.database)
            if selected := selection.select(statement):
                contents.longest_statement = max(contents.longest_statement, len(selected.data))
                yield LoadStatement(selection.database, selected, label)
        if selection.needs_no_commit:
            yield LoadStatement("", Statement.of(IMPLICIT_COMMIT))
    except _Unsupported as error:
        raise invalid_dump_error(file, f"{label} {error}", EDIT_FILE) from None
    except UnclearScript as error:
        raise invalid_dump_error(file, str(error), f"{error.remedy}; then repeat the command") from None
    except UnterminatedStatement:
        problem = f"it ends after {contents.size:,} bytes, in the middle of a statement"
        raise invalid_dump_error(file, problem) from None
    except _MissingTrailer as error:
        problem = f"it is truncated after {contents.size:,} bytes, or its closing line was removed"
        advice = f"create the dump again; or, if you know that the file is complete, end it with the line: {error}"
        raise invalid_dump_error(file, problem, advice) from None
    except EOFError:
        raise invalid_dump_error(file, f"it is truncated after {contents.size:,} bytes") from None
    if not contents.longest_statement:
        raise invalid_dump_error(file, "it contains no tables")


def scan_dump(file: Path, database: str) -> DumpContents:
    """Read a whole file, and describe it. See :func:`read_dump`."""
    return _scan(file, database, file.stat().st_ctime_ns if file.exists() else 0)


@lru_cache(maxsize=1)
def _scan(file: Path, database: str, version: int) -> DumpContents:
    contents = DumpContents()
    for entry in read_dump(file, database, contents):
        contents.outline.add(entry)
    return contents
