"""SQL statements and their tokens. This module does no I/O.

Statements are bytes, because a dump may hold binary strings in any character set.
"""

import re
from dataclasses import dataclass, field, replace
from functools import cached_property

NAME = r"(?:`(?:[^`]|``)+`|\"(?:[^\"]|\"\")+\"|[\w$\x80-\uffff]+)"
TABLE = rf"{NAME}(?:\s*\.\s*{NAME})?"
STRING = r"'[^'\\]*(?:\\.[^'\\]*)*'"
QUOTED = rf"""{STRING}|"[^"\\]*(?:\\.[^"\\]*)*"|`[^`]*`"""
#: MariaDB skips the comments for MySQL 5.7 and later, and those for later versions of MariaDB.
_SKIPPED_VERSION = r"!(?:50[7-9]\d\d|5[1-9]\d{3}|[6-9]\d{4})(?!\d)|M?!(?:1[2-9]|[2-9]\d)\d{4}"
#: Matches a comment that the server does not execute.
COMMENT = rf"(?:--(?=\s)|\#)[^\n]*\n|/\*(?:(?!M?!)|{_SKIPPED_VERSION}).*?\*/"
_ACCOUNT = rf"(?:{QUOTED}|[\w$.]+)"
DEFINER = rf"DEFINER\s*=\s*(?P<user>{_ACCOUNT})(?:\s*@\s*{_ACCOUNT}|\(\))?"
STORED_OBJECT = (
    r"(?:SQL\s+SECURITY\s+\w+\s+|AGGREGATE\s+)?(?P<kind>VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT|PACKAGE(?:\s+BODY)?)\b"
)
IF_EXISTS = "(?:IF (?:NOT )?EXISTS )?"
DATABASE_STATEMENT = (
    rf"(?P<verb>CREATE|ALTER|DROP) (?:OR REPLACE )?(?:DATABASE|SCHEMA) {IF_EXISTS}"
    rf"(?P<name>(?!(?:DEFAULT|CHARACTER|CHARSET|COLLATE|COMMENT)\b){NAME})?(?P<options>.*)"
)


@dataclass(frozen=True)
class Statement:
    """A statement without its delimiter.

    Args:
        comments: The comments that precede it.
        quoted: The pattern of strings and quoted names in its SQL mode.
        line: The line of its script on which it begins.
    """

    data: bytes
    comments: bytes = b""
    quoted: str = QUOTED
    line: int = field(default=0, compare=False)

    @classmethod
    def of(cls, text: str) -> Statement:
        return cls(b"").with_text(text)

    def with_text(self, text: str) -> Statement:
        return replace(self, data=text.encode(errors="surrogateescape"))

    @property
    def text(self) -> str:
        return self.data.decode(errors="surrogateescape")

    @cached_property
    def code(self) -> str:
        """The text without comments, for classification. Only the beginning of an INSERT is included."""
        text = self.data[:500].decode(errors="surrogateescape") if self.data.startswith(b"INSERT") else self.text
        return substitute(rf"{COMMENT}|/\*M?!\d*|\*/", " ", f"{text}\n", self.quoted).strip()

    def match(self, pattern: str) -> re.Match[str] | None:
        """Match the beginning of the statement. A space in the pattern stands for the gap between two tokens."""
        return re.match(pattern.replace(" ", r"(?:\s+|(?=`)|(?<=`))"), self.code, re.I | re.S)

    def has_word(self, word: str) -> bool:
        """Tell whether a keyword occurs outside strings, quoted names and comments."""
        return bool(self.search(rf"\b(?:{word})\b"))

    def search(self, pattern: str) -> re.Match[str] | None:
        """Find a pattern outside strings, quoted names and comments."""
        code = substitute(f"{self.quoted}|{COMMENT}", " ", f"{self.text}\n")
        return re.search(pattern, code, re.I)

    @property
    def stored_object(self) -> re.Match[str] | None:
        """The ``kind`` and ``name`` of the view, trigger, routine or event that the statement defines."""
        options = rf"(OR REPLACE )?(ALGORITHM\s*=\s*\w+ )?({DEFINER}\s*)?"
        return self.match(rf"(CREATE|ALTER) {options}{STORED_OBJECT} {IF_EXISTS}(?P<name>{TABLE})")

    @property
    def changes_rows(self) -> bool:
        return bool(self.match(r"(INSERT|REPLACE|UPDATE|DELETE)\b"))


def substitute(pattern: str, replacement: str, text: str, quoted: str = QUOTED) -> str:
    """Replace a pattern outside strings, quoted names and comments."""
    tokens = re.compile(f"(?P<found>{pattern})|{quoted}|{COMMENT}", re.I | re.S)
    return tokens.sub(lambda token: token[0] if token["found"] is None else replacement, text)


def unquoted_code(text: str) -> str:
    """Return SQL without the contents of its strings and quoted names, so that keywords can be searched for."""
    return substitute(QUOTED, "``", text)


def top_level_matches(pattern: str, text: str, quoted: str = QUOTED) -> list[re.Match[str]]:
    """Find a pattern outside parentheses, strings, quoted names and comments."""
    matches = []
    depth = 0
    for token in re.finditer(f"(?P<found>{pattern})|{quoted}|{COMMENT}|[()]", text, re.I | re.S):
        depth += {"(": 1, ")": -1}.get(token[0], 0)
        if token["found"] and not depth:
            matches.append(token)
    return matches


def assignments(statement: Statement) -> list[tuple[str, str]]:
    """Return the variable and the text of each assignment in a SET statement.

    Example:
        >>> assignments(Statement(b"SET @@SESSION.SQL_MODE = 'a,b', @x = IF(1, 2, 3), NAMES sjis"))
        [('sql_mode', "@@SESSION.SQL_MODE = 'a,b'"), ('@x', '@x = IF(1, 2, 3)'), ('names', 'NAMES sjis')]
    """
    text = statement.code[len("SET") :] + ","
    parts = []
    start = 0
    is_global = False
    for comma in top_level_matches(",", text, statement.quoted):
        part = text[start : comma.start()].strip()
        # The keywords GLOBAL and SESSION also apply to the later assignments, except to those that begin with @.
        if scope := re.match(r"(global|session|local)\s", part, re.I):
            is_global = scope[1].lower() == "global"
        inherits_global = is_global and re.match(rf"{TABLE}\s*:?=", part)
        parts.append(("global" if inherits_global else variable_name(part), part))
        start = comma.end()
    return parts


def variable_name(text: str) -> str:
    """Return the variable at the start of a text, in lower case. A global variable gives ``global``."""
    name: str = re.findall(r"^(?:@@)?(?:(?:session|local)[\s.]+)?`?(@?[\w$]*)", text.lower())[0]
    return name


def quote(*names: str) -> str:
    """Quote a name, or a database and a table."""
    return ".".join("`" + name.replace("`", "``") + "`" for name in names)


def use_statements(database: str) -> list[bytes]:
    """Build the statements that change the default database. Its name is UTF-8, whatever the session's character set is."""
    return [
        b"SET @swarmbook_charset = @@character_set_client, character_set_client = utf8mb4",
        f"USE {quote(database)}".encode(),
        b"SET character_set_client = @swarmbook_charset",
    ]


def names_in(text: str) -> list[str]:
    """Return the words and quoted names in SQL, without the quotes. Strings and comments are skipped."""
    names = filter(None, re.findall(f"{STRING}|{COMMENT}|({NAME})", f"{text}\n", re.S))
    return [_unquoted(name) for name in names]


@dataclass(frozen=True)
class QualifiedName:
    """A word or a quoted name in SQL.

    Args:
        qualifier: The name before its dot; empty if there is none.
        is_qualifier: Whether a dot follows it.
    """

    qualifier: str
    name: str
    is_qualifier: bool


def qualified_names(text: str) -> list[QualifiedName]:
    """Return the same names as :func:`names_in`, each with its place in a dotted name."""
    parts = ["", "", *filter(None, re.findall(rf"{STRING}|{COMMENT}|({NAME}|\.)", f"{text}\n", re.S)), ""]
    names = []
    for before_previous, previous, part, following in zip(parts, parts[1:], parts[2:], parts[3:]):
        if part != ".":
            qualifier = _unquoted(before_previous) if previous == "." else ""
            names.append(QualifiedName(qualifier, _unquoted(part), is_qualifier=following == "."))
    return names


def _unquoted(name: str) -> str:
    if name.startswith(("`", '"')):
        return name[1:-1].replace(2 * name[0], name[0])
    return name


def database_and_table(name: str, database: str) -> tuple[str, str]:
    """Return the database and the table for a match of ``TABLE``."""
    parts = [database, *names_in(name)]
    return parts[-2], parts[-1]
