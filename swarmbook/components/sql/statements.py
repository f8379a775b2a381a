"""Split an SQL script into statements, and adapt them to Galera. This module does no I/O.

Statements are bytes, because a dump may hold binary strings in any character set.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

SYSTEM_DATABASES = ("information_schema", "mysql", "performance_schema", "swarmbook", "swarmbook_verify", "sys")
NAME = r"(?:`(?:[^`]|``)+`|\"[^\"]+\"|[\w$]+)"
TABLE = rf"{NAME}(?:\s*\.\s*{NAME})?"
_STRING = r"'[^'\\]*(?:\\.[^'\\]*)*'"
_QUOTED = rf"""{_STRING}|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`"""
#: Matches a comment to ignore. This includes versioned comments that only MySQL 8 executes, and the comment with which
#: mariadb-dump enables the client's sandbox mode.
_COMMENT = r"(?:--(?=\s)|\#)[^\n]*\n|/\*(?:(?!M?!)|M?!999999|![89]\d{4}\b).*?\*/"
_LEADING_COMMENTS = re.compile(rf"(?:\s+|\xef\xbb\xbf|{_COMMENT})*".encode(), re.S)
_DELIMITER = re.compile(rb"DELIMITER[ \t]+(\S+)[^\n]*\n", re.I)
_INSERT_END = re.compile(rb";\r?\n")
_ACCOUNT = rf"(?:{_QUOTED}|[\w$.]+)"
_DEFINER = rf"DEFINER\s*=\s*(?P<user>{_ACCOUNT})(?:\s*@\s*{_ACCOUNT}|\(\))?"
_STORED_OBJECT = r"(?:SQL\s+SECURITY\s+\w+\s+|AGGREGATE\s+)?(?:VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE)\b"


class UnterminatedStatement(ValueError):
    """The script ends in the middle of a statement."""


@dataclass(frozen=True)
class Statement:
    """A statement and the comments that precede it. The delimiter is not included."""

    data: bytes
    comments: bytes = b""

    @property
    def text(self) -> str:
        return self.data.decode(errors="surrogateescape")

    @cached_property
    def code(self) -> str:
        """The text without comments, for classification. Only the beginning of an INSERT is included."""
        text = self.data[:500].decode(errors="replace") if self.data.startswith(b"INSERT") else self.text
        return substitute(rf"{_COMMENT}|/\*M?!\d*|\*/", " ", f"{text}\n").strip()

    def match(self, pattern: str) -> re.Match[str] | None:
        """Match the beginning of the statement. A space in the pattern stands for any white space."""
        return re.match(pattern.replace(" ", r"\s+"), self.code, re.I | re.S)

    @property
    def has_definer(self) -> bool:
        return bool(
            self.match(rf"(CREATE|ALTER) (OR REPLACE )?(ALGORITHM\s*=\s*\w+ )?({_DEFINER}\s*)?{_STORED_OBJECT}")
        )


def split(chunks: Iterable[bytes]) -> Iterator[Statement]:
    """Split a script as the mariadb client does. The last item is an empty statement with any trailing comments.

    Example:
        >>> [each.data for each in split([b"DO ';'; -- one\\nDELIMITER //\\nDO 1; DO 2//"])]
        [b"DO ';'", b'DO 1; DO 2', b'']

    Raises:
        UnterminatedStatement: The last statement has no delimiter. The exception's argument is that statement.
    """
    buffer, position, delimiter, comments = b"", 0, b";", b""
    for lines in _whole_lines(chunks):
        buffer, position = buffer[position:] + lines, 0
        while leading := _LEADING_COMMENTS.match(buffer, position):
            comments, position = comments + leading[0], leading.end()
            if command := _DELIMITER.match(buffer, position):
                delimiter, position = command[1], command.end()
                continue
            if (end := _find_end(buffer, position, delimiter)) < 0:
                break
            if end > position:
                yield Statement(buffer[position:end], comments)
                comments = b""
            position = end + len(delimiter)
    if position < len(buffer):
        raise UnterminatedStatement(Statement(buffer[position:].rstrip()))
    yield Statement(b"", comments)


def _whole_lines(chunks: Iterable[bytes]) -> Iterator[bytes]:
    rest = b""
    for chunk in chunks:
        end = chunk.rfind(b"\n") + 1
        if end:
            yield rest + chunk[:end]
        rest = chunk[end:] if end else rest + chunk
    yield rest + b"\n"


def _find_end(buffer: bytes, start: int, delimiter: bytes) -> int:
    """Return the position of the next delimiter outside quotes and comments, or -1."""
    # Nearly all of a dump is INSERT statements. Counting their quotes is much faster than tokenizing them.
    if delimiter == b";" and buffer.startswith(b"INSERT INTO `", start):
        if (semicolon := buffer.find(b";", start)) < 0:
            return -1
        if end := _INSERT_END.search(buffer, semicolon):
            text = buffer[start : end.start()]
            if b"\\" in text:
                text = re.sub(rb"\\.", b"", text)
            outside = b"".join(text.split(b"'")[::2]) if b";" in text else b""
            if text.count(b"'") % 2 == 0 and b'"' not in text and b";" not in outside and text.endswith(b")"):
                return end.start()
    tokens = re.compile(
        rb"(%s)|%s|(['\"`]|/\*(?!M?!))" % (re.escape(delimiter), f"{_QUOTED}|{_COMMENT}".encode()), re.S
    )
    token = next((each for each in tokens.finditer(buffer, start) if each.lastindex), None)
    return token.start() if token and token[1] else -1


def substitute(pattern: str, replacement: str, text: str) -> str:
    """Replace a pattern outside strings, quoted names and comments."""
    tokens = re.compile(f"(?P<found>{pattern})|{_QUOTED}|{_COMMENT}", re.I | re.S)
    return tokens.sub(lambda token: token[0] if token["found"] is None else replacement, text)


def unquoted_code(text: str) -> str:
    """Return SQL without the contents of its strings and quoted names, so that keywords can be searched for."""
    return substitute(_QUOTED, "``", text)


def quote(*names: str) -> str:
    """Quote a name, or a database and a table."""
    return ".".join("`" + name.replace("`", "``") + "`" for name in names)


def names_in(text: str) -> list[str]:
    """Return the words and quoted names in SQL, without the quotes. Strings are skipped."""
    found = filter(None, re.findall(f"{_STRING}|({NAME})", text, re.S))
    return [name[1:-1].replace("``", "`") if name[0] in '`"' else name for name in found]


def database_and_table(name: str, database: str) -> tuple[str, str]:
    """Return the database and the table for a match of ``TABLE``."""
    *_, database, table = database, *names_in(name)
    return database, table


def rewrite_for_galera(statement: Statement, definer_for: Callable[[str], str]) -> Statement:
    """Make tables InnoDB and sequences uncached, and set the definer. ``definer_for`` maps the old user to a new user."""
    if statement.match(r"(CREATE|ALTER) (OR REPLACE )?TABLE"):
        text = substitute(r"\bENGINE\s*=\s*(MyISAM|Aria|MEMORY|CSV|ARCHIVE)\b", "ENGINE=InnoDB", statement.text)
        text = substitute(r"\b(ROW_FORMAT=(FIXED|PAGE)|(PAGE_CHECKSUM|TRANSACTIONAL)=[01])\b", "MIN_ROWS=0", text)
    elif statement.match(r"CREATE (OR REPLACE )?SEQUENCE"):
        text = substitute(r"\bCACHE\s+\d+", "NOCACHE", statement.text)
    elif statement.has_definer and (old := re.search(rf"{_DEFINER}|\b(?={_STORED_OBJECT})", statement.text, re.I)):
        user = definer_for((old["user"] or "").strip("'\"`"))
        text = f"{statement.text[: old.start()]}DEFINER={quote(user)}@`%` {statement.text[old.end() :].lstrip()}"
    else:
        return statement
    return Statement(text.encode(errors="surrogateescape"))
