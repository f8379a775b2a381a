"""Open a dump file, and recognize the program that wrote it."""

import bz2
import contextlib
import gzip
import lzma
import re
import shlex
import zipfile
import zlib
from collections.abc import Callable, Iterator
from compression import zstd
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.components.sql.sections import END_OF_FILE
from swarmbook.components.sql.splitting import is_saved_with_crlf

_OPENERS: dict[bytes, Callable[..., Any]] = {
    rb"\x1f\x8b": gzip.open,
    rb"BZh": bz2.open,
    rb"\xfd7zXZ": lzma.open,
    # pzstd starts its files with a skippable frame.
    rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18": zstd.open,
}
_DUMP_AGAIN = "create the dump again with mariadb-dump or mysqldump; then: swarmbook migrate PARAMS --dump FILE"
#: The files of a dump folder that are loaded before and after the rows, as mydumper and Workbench name them.
_FIRST_FILES = ("*schema-create.sql*", "*schema-sequence.sql*", "*schema.sql*")
_LAST_FILES = ("*schema-post.sql*", "*schema-view.sql*", "*schema-triggers.sql*", "*_routines.sql*")
_SQL_SUFFIXES = (".sql", ".sql.gz", ".sql.zst")
#: The files that undo a migration, as golang-migrate, Diesel, Flyway, Postgrator and Sqitch name them.
_DOWN_FILE = re.compile(r"(?i:(^|[/._-])(down|undo|rollback|revert)\.)|(^|/)(U\d[\d._]*__|(down|rollback|revert)/)")
_MAX_NAMED_FILES = 8
#: MySQL's mysqldump writes nothing but such lines with --compact --no-create-info.
_DUMPED_ROWS = rb"INSERT INTO `[^`]+` (\(.*?\) )?VALUES \("
_DUMP_PROGRAM = rb"^-- (MariaDB|MySQL) dump |999999\\- enable the sandbox mode|SET @saved_cs_client"
#: The header of an export names the server. mydumper's files have no header, and start with SET NAMES binary.
_OTHER_EXPORT = (
    rb"^\W*(phpMyAdmin SQL Dump|Adminer \d|Sequel \w+ SQL dump|HeidiSQL|Navicat|SQLyog|TablePlus|Server version)"
    rb"|^/\*!40101 SET NAMES binary\*/"
)


@dataclass(frozen=True)
class Origin:
    """What the beginning of a file tells about it.

    Args:
        exported: A program wrote it from a database. Otherwise, it is a script.
        compact: It was dumped with --compact, which omits the session settings.
        database: The dumped database, if the header names it.
        has_converted_line_ends: It is a script that was saved with CRLF, so CRLF in its strings stands for LF.
    """

    exported: bool = False
    compact: bool = False
    database: str = ""
    has_converted_line_ends: bool = False


def origin_of(file: Path) -> Origin:
    """Recognize a file by its first bytes. See :func:`read_chunks` for the errors."""
    start = next(read_chunks(file, size=1 << 16), b"")
    dumped = bool(re.search(_DUMP_PROGRAM, start, re.M))
    only_rows = all(re.match(_DUMPED_ROWS, line) for line in start.split(b"\n")[:-1] or [start])
    exported = dumped or only_rows or bool(re.search(_OTHER_EXPORT, start, re.M))
    return Origin(
        exported=exported,
        has_converted_line_ends=not exported and is_saved_with_crlf(start.replace(f"\n{END_OF_FILE}\n".encode(), b"")),
        compact=dumped and not re.search(rb"@OLD_SQL_MODE|^-- \w+ dump ", start, re.M),
        database=header_database(start),
    )


def header_database(comments: bytes) -> str:
    """Return the database that the header of a dump names, or an empty string."""
    header = re.search(rb"^-- Host: .* Database: ([^\r\n]*)", comments, re.M)
    return header[1].decode(errors="replace") if header else ""


def invalid_dump_error(file: Path, problem: str, next: str = _DUMP_AGAIN) -> UsageError:
    """Build the error for a dump that cannot be imported."""
    return UsageError("the dump cannot be imported", where=str(file), seen=problem, next=next, code=Code.DUMP_INVALID)


def _require_rows_in_sql(dump: Path, names: list[str]) -> None:
    """Refuse a dump that keeps its rows in separate files, as with --tab. Its SQL files would give empty tables."""
    for name in names:
        is_table_text = name.endswith(".txt") and f"{name.removesuffix('.txt')}.sql" in names
        if is_table_text or re.search(r"\.(tsv|csv|dat)\b|\.dump\Z", name, re.I):
            raise invalid_dump_error(dump, f"it has rows that are not SQL, in {name}")


def _names_of(files: list[Path]) -> str:
    names = ", ".join(file.name for file in files[:_MAX_NAMED_FILES])
    more = len(files) - _MAX_NAMED_FILES
    return f"{names} and {more} more" if more > 0 else names


def _folder_error(folder: Path) -> UsageError:
    """Give the command that joins the files of a folder, with the definitions before the rows."""
    _require_rows_in_sql(folder, [file.name for file in folder.rglob("*")])
    files = sorted(file for file in folder.rglob("*") if file.name.endswith(_SQL_SUFFIXES))
    if not files:
        return invalid_dump_error(folder, "it is a folder without SQL files")
    if down_files := [file for file in files if _DOWN_FILE.search(file.relative_to(folder).as_posix())]:
        problem = f"it is a folder with files that seem to undo migrations: {_names_of(down_files)}"
        advice = "copy the folder without these files, or rename them; then: swarmbook migrate PARAMS --dump FOLDER"
        return invalid_dump_error(folder, problem, advice)
    problem = "it is a folder, whose files must be joined"
    database = option = ""
    # mydumper's files have no USE statement, so only the files of one database can be joined.
    if databases := [file.name.partition("-schema-create.")[0] for file in files if file.match(_FIRST_FILES[0])]:
        database = databases[0]
        option = f" --database {shlex.quote(database)}"
        problem += f" for each of its databases: {', '.join(databases)}"
    if others := sorted({file for file in folder.rglob("[!.]*") if file.is_file()} - set(files)):
        problem += f"; the command leaves out {_names_of(others)}"
    suffixes = [suffix for suffix in _SQL_SUFFIXES if any(file.name.endswith(suffix) for file in files)]
    is_sql = " -o ".join(f"-name '*{suffix}'" for suffix in suffixes)
    find_command = f"find {shlex.quote(str(folder))} \\( {is_sql} \\)"
    if len(databases) > 1:
        find_command += f" \\( -name {shlex.quote(f'{database}.*')} -o -name {shlex.quote(f'{database}-schema*')} \\)"
    first = [f"-name '{pattern}'" for pattern in _FIRST_FILES if any(folder.rglob(pattern))]
    last = [f"-name '{pattern}'" for pattern in _LAST_FILES if any(folder.rglob(pattern))]
    rows = " ! ".join(["! -name '.*'", *first, *last])
    lists = "; ".join(f"{find_command} {test} -print0 | sort -zV" for test in (*first, rows, *last))
    reader = "zstd" if files[0].suffix == ".zst" else "gzip"
    joined = shlex.quote(f"{folder}.joined.sql")
    print_file = f'{reader} -cdf "$1" && echo && echo "{END_OF_FILE}"'
    command = f"({lists}) | xargs -0 -n 1 sh -c '{print_file}' - > {joined}"
    return invalid_dump_error(folder, problem, f"{command}; then: swarmbook migrate PARAMS --dump {joined}{option}")


def _open_zip(file: Path) -> IO[bytes]:
    with zipfile.ZipFile(file) as archive:
        _require_rows_in_sql(file, archive.namelist())
        names = [name for name in archive.namelist() if ".sql" in name.lower() and not name.startswith("__MACOSX/")]
        if len(names) == 1 and names[0].lower().endswith(".sql"):
            return archive.open(names[0])
    folder = shlex.quote(f"{file}.d")
    advice = f"unzip {shlex.quote(str(file))} -d {folder}; then: swarmbook migrate PARAMS --dump {folder}"
    raise invalid_dump_error(file, "the ZIP archive does not hold exactly one plain SQL file", advice)


def _open(file: Path) -> IO[bytes]:
    with file.open("rb") as raw:
        start = raw.read(8)
    if start.startswith((b"\xff\xfe", b"\xfe\xff")):
        raise invalid_dump_error(file, "it is UTF-16; in PowerShell, use --result-file instead of >")
    if start.startswith(b"PK"):
        return _open_zip(file)
    opener = next((opener for magic, opener in _OPENERS.items() if re.match(magic, start)), open)
    stream: IO[bytes] = opener(file, "rb")
    return stream


def read_chunks(file: Path, size: int = 8 << 20) -> Iterator[bytes]:
    """Yield a file's contents, decompressed.

    Raises:
        EOFError: The compressed data is truncated.
        UsageError: The file cannot be read.
    """
    if file.is_dir():
        raise _folder_error(file)
    try:
        with contextlib.closing(_open(file)) as stream:
            while chunk := stream.read(size):
                yield chunk
    # zipfile raises RuntimeError for an encrypted file or an unknown compression method.
    except (OSError, zlib.error, lzma.LZMAError, zstd.ZstdError, zipfile.BadZipFile, RuntimeError) as error:
        raise invalid_dump_error(file, str(error)) from None
