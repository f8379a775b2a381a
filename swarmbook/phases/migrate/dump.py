"""Read a dump file: check that it is complete, list what it changes, and select the statements to run."""

from __future__ import annotations

import bz2
import gzip
import hashlib
import lzma
import re
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any

import zstandard

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.statements import (
    NAME,
    SYSTEM_DATABASES,
    TABLE,
    Statement,
    UnterminatedStatement,
    database_and_table,
    names_in,
    split,
    unquoted_code,
)

_OPENERS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ": lzma.open, b"\x28\xb5\x2f\xfd": zstandard.open,
}  # fmt: skip
#: Statements in a dump that are not run. Table locks can get the writer evicted, and one transaction per table can
#: exceed Galera's limit. The other statements belong to the source's replication and accounts, or would delete tables
#: that the dump does not replace.
_SKIPPED_STATEMENTS = (
    rf"(UN)?LOCK TABLES?|ALTER TABLE {TABLE} (DIS|EN)ABLE KEYS|START |STOP |BEGIN$|COMMIT|FLUSH |CHANGE |DROP DATABASE"
    r"|SET .*\b(AUTOCOMMIT|SQL_LOG_BIN|GLOBAL|wsrep_on|PASSWORD|ROLE)\b|GRANT |(CREATE|ALTER|DROP) (USER|ROLE)"
)
_IF_EXISTS = "(?:IF (?:NOT )?EXISTS )?"
_CHANGES_TABLE = (
    rf"(?:(?P<replaces>(?:CREATE|DROP) (?:OR REPLACE )?(?:TABLE|SEQUENCE)|DROP VIEW) {_IF_EXISTS}|ALTER TABLE |TRUNCATE (?:TABLE )?"  # noqa: S608
    rf"|(?:INSERT|REPLACE) (?:IGNORE |DELAYED )*INTO |DELETE FROM )(?P<tables>{TABLE}(?:\s*,\s*{TABLE})*)"
)
_OTHER_ALLOWED_STATEMENTS = r"(SELECT|DO) SETVAL|DROP (TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE)|CREATE (\w+ )?INDEX"
#: Text that a dump has at its beginning, and the matching text at its end.
_HEADERS_AND_TRAILERS = (
    (rb"-- (MariaDB|MySQL) dump ", rb"-- Dump completed"),
    (rb"@OLD_CHARACTER_SET_CLIENT=", rb"=@OLD_CHARACTER_SET_CLIENT"),
)


@dataclass
class DumpContents:
    """A summary of a dump. Sizes are bytes after decompression, and each table is a pair of database and name."""

    digest: str = ""
    size: int = 0
    longest_statement: int = 0
    changed: set[tuple[str, str]] = field(default_factory=set)
    replaced: set[tuple[str, str]] = field(default_factory=set)
    databases_with_definers: set[str] = field(default_factory=set)
    collations: set[str] = field(default_factory=set)


def invalid_dump_error(file: Path, problem: str) -> UsageError:
    """Build the error for a dump that cannot be imported."""
    advice = "create the dump again with mariadb-dump or mysqldump; then: swarmbook migrate PARAMS --dump FILE"
    return UsageError("the dump cannot be imported", where=str(file), seen=problem, next=advice, code=Code.DUMP_INVALID)


def collations_in(sql: str) -> set[str]:
    """Return the collations that a statement names."""
    return set(re.findall(r"\b(?:COLLATE|collation_connection)[\s=]+(\w+)", unquoted_code(sql), re.I))


def _read(file: Path, contents: DumpContents) -> Iterator[bytes]:
    digest = hashlib.sha256()
    with file.open("rb") as raw:
        start = raw.read(8)
    if start.startswith((b"\xff\xfe", b"\xfe\xff", b"PK")):
        raise invalid_dump_error(file, "it is UTF-16 or a ZIP archive; in PowerShell, use --result-file instead of >")
    with next((each for magic, each in _OPENERS.items() if start.startswith(magic)), open)(file, "rb") as stream:
        while chunk := stream.read(8 << 20):
            digest.update(chunk)
            contents.size += len(chunk)
            yield chunk
    contents.digest = digest.hexdigest()


def _require_trailer(statements: Iterable[Statement]) -> Iterator[Statement]:
    """Yield the statements unchanged, and raise EOFError at the end if the dump's header has no matching trailer."""
    unclosed = dict.fromkeys(_HEADERS_AND_TRAILERS, 0)
    for statement in statements:
        if text := statement.comments.strip() + (statement.data if statement.data.startswith(b"/*!") else b""):
            for first, last in _HEADERS_AND_TRAILERS:
                unclosed[first, last] += len(re.findall(first, text)) - len(re.findall(last, text))
        if statement.code:
            yield statement
    if max(unclosed.values()) > 0:
        raise EOFError


def read_dump(file: Path, database: str, contents: DumpContents) -> Iterator[tuple[str, Statement]]:
    """Yield each statement to run with its default database, and describe the dump in ``contents``.

    Raises:
        UsageError: The dump is unreadable or truncated, or has a statement that dumps do not contain.
    """
    try:
        for number, statement in enumerate(_require_trailer(split(_read(file, contents))), 1):
            if use := statement.match(rf"USE\b\s*({NAME})$"):
                (database,) = names_in(use[1])
            elif (affected := _classify_and_record(statement, database, contents)) is None:
                raise invalid_dump_error(file, f"statement {number} begins with {statement.code.split()[0][:20]!r}")
            elif affected not in SYSTEM_DATABASES:
                contents.longest_statement = max(contents.longest_statement, len(statement.data))
                if not statement.match("INSERT|REPLACE"):
                    contents.collations |= collations_in(statement.code)
                yield affected, statement
    except (UnterminatedStatement, EOFError):
        raise invalid_dump_error(file, f"it is truncated after {contents.size:,} bytes") from None
    except (OSError, zlib.error, lzma.LZMAError, zstandard.ZstdError) as error:
        raise invalid_dump_error(file, str(error)) from None
    if not (contents.changed or contents.databases_with_definers):
        raise invalid_dump_error(file, "it contains no tables")


def _classify_and_record(statement: Statement, database: str, contents: DumpContents) -> str | None:
    """Return the database in which to run a statement.

    The result is empty if any database will do, a system database if the statement must be skipped, and None if the
    statement is not recognized.
    """
    if statement.match(_SKIPPED_STATEMENTS):
        return "mysql"
    if named := statement.match(rf"(?:CREATE|ALTER) (?:DATABASE|SCHEMA) {_IF_EXISTS}({NAME})"):
        return "mysql" if names_in(named[1])[0] in SYSTEM_DATABASES else ""
    if statement.match("SET (?!STATEMENT)"):
        return ""
    if change := statement.match(_CHANGES_TABLE):
        tables = [database_and_table(name, database) for name in re.findall(TABLE, change["tables"])]
        if any(each in SYSTEM_DATABASES for each, _ in tables):
            return "mysql"
        contents.changed.update(tables)
        contents.replaced.update(tables if change["replaces"] else ())
        return tables[0][0] if len(tables) == 1 else database
    if database not in SYSTEM_DATABASES and statement.has_definer:
        contents.databases_with_definers.add(database)
    return (
        database
        if database in SYSTEM_DATABASES or statement.has_definer or statement.match(_OTHER_ALLOWED_STATEMENTS)
        else None
    )


def scan_dump(file: Path, database: str) -> DumpContents:
    """Read a whole dump, and describe it. See :func:`read_dump`."""
    return _scan(file, database, file.stat().st_ctime_ns if file.exists() else 0)


@lru_cache(maxsize=1)
def _scan(file: Path, database: str, version: int) -> DumpContents:
    contents = DumpContents()
    for _ in read_dump(file, database, contents):
        pass
    return contents
