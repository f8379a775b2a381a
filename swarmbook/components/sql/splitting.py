"""Split an SQL script into statements, as the mariadb client does. This module does no I/O."""

import re
from collections.abc import Iterable, Iterator
from functools import cache

from swarmbook.components.sql.statements import COMMENT, QUOTED, Statement, assignments, variable_name

#: At the start of a statement, the client takes two hyphens as a comment even if no space follows.
_LEADING_COMMENTS = re.compile(rf"(?:\s+|\xef\xbb\xbf|--[^\n]*\n|{COMMENT})*".encode(), re.S)
_DELIMITER = re.compile(rb"DELIMITER[ \t]+(\S+)([^\n]*)\n", re.I)
#: A comment extends to the next line feed, so it would swallow the lines of a classic Mac OS file.
_HIDDEN_LINE = re.compile(rb"(?:--|#)[^\r\n]*\r+[ \t]*\w[^\n]*;")
_INSERT_END = re.compile(rb";\r?\n")
_SHIFT_JIS = r"[\x81-\x9f\xe0-\xfc][\x40-\x7e\x80-\xfc]"
#: The two-byte characters of the character sets in which a second byte can look like a backslash or a backtick.
DOUBLE_BYTES = {
    "sjis": _SHIFT_JIS,
    "cp932": _SHIFT_JIS,
    "gbk": r"[\x81-\xfe][\x40-\x7e\x80-\xfe]",
    "big5": r"[\xa1-\xf9][\x40-\x7e\xa1-\xfe]",
}
#: The client runs USE at the end of its line, even without a delimiter.
_USE_LINE = re.compile(rb"USE[ \t]+(`[^`\n]+`|[\w-]+)(?=[ \t]*\r?\n)", re.I)
_OTHER_COMMAND_LINE = re.compile(rb"(exit|quit|status|warnings|nowarning|\\\w)(?=[ \t]*\r?\n)", re.I)
_SHELL_COMMAND = re.compile(rb"\\!|system[ \t]", re.I)
_REMOVE_SHELL_COMMANDS = r"remove each such line, for example with: sed -E '/^ *(\\!|system )/d' FILE > NEW_FILE"


class UnclearScript(ValueError):
    """It is not clear which statements a script is meant to run.

    Args:
        problem: Completes a sentence about the line.
    """

    def __init__(self, line: int, problem: str, remedy: str) -> None:
        super().__init__(f"line {line} {problem}")
        self.line = line
        self.remedy = remedy


class UnterminatedStatement(ValueError):
    """The script ends in the middle of a statement."""


class _Session:
    """The variables of a script that decide where its strings end."""

    def __init__(self) -> None:
        self._values: dict[str, str] = {}

    def follow(self, statement: Statement) -> None:
        if not statement.match(r"SET\b(?! STATEMENT)"):
            return
        for variable, text in assignments(statement):
            value = text.partition("=")[2].strip().lower()
            if charset := re.match(r"(?:names|charset|character\s+set)\W+(\w+)", text.lower()):
                self._values["character_set_client"] = charset[1]
            elif value.startswith("@"):
                self._values[variable] = self._values.get(variable_name(value), "")
            else:
                self._values[variable] = value.strip("'\"")

    @property
    def charset(self) -> str:
        return self._values.get("character_set_client", "")

    def quoted(self, charset: str = "") -> str:
        escapes = "no_backslash_escapes" not in self._values.get("sql_mode", "")
        return _quoted_pattern(DOUBLE_BYTES.get(charset, ""), escapes)


@cache
def _quoted_pattern(double_byte: str, escapes: bool) -> str:
    if escapes and not double_byte:
        return QUOTED
    patterns = []
    for mark in "'\"`":
        character = rf"\\.|[^{mark}\\]" if escapes and mark != "`" else f"[^{mark}]"
        if double_byte:
            character = f"{double_byte}|(?!{double_byte})(?:{character})"
        patterns.append(f"{mark}(?:{character})*{mark}")
    return "|".join(patterns)


def split(chunks: Iterable[bytes], *, needs_last_delimiter: bool = True) -> Iterator[Statement]:
    """Split a script. The last item is an empty statement with any trailing comments.

    Example:
        >>> script = b"DO ';'; -- one\\nDELIMITER //\\nDO 1; CREATE PROCEDURE p() BEGIN DO 2; END//"
        >>> [statement.data for statement in split([script])]
        [b"DO ';'", b'DO 1', b'CREATE PROCEDURE p() BEGIN DO 2; END', b'']

    Raises:
        UnterminatedStatement: The script ends in a string or a comment, or lacks a delimiter that it needs.
        UnclearScript: A statement follows DELIMITER on the same line, where the client ignores it.
            Also raised if a comment's line ends with a carriage return only, which would hide the next statement,
            and for a shell command.
    """
    buffer = comments = b""
    position = 0
    delimiter = b";"
    session = _Session()
    line = 1
    counted = 0

    def parts() -> Iterator[bytes]:
        yield from _whole_lines(chunks)
        if not needs_last_delimiter:
            yield delimiter + b"\n"

    for lines in parts():
        line += buffer.count(b"\n", counted, position)
        buffer = buffer[position:] + lines
        position = counted = 0
        while leading := _LEADING_COMMENTS.match(buffer, position):
            if hidden := _HIDDEN_LINE.search(leading[0]):
                line += buffer.count(b"\n", counted, position + hidden.start())
                raise UnclearScript(line, "ends with a carriage return only", "convert the line ends to LF")
            comments += leading[0]
            position = leading.end()
            if command := _DELIMITER.match(buffer, position):
                if Statement(command[2]).code[:1].isalpha():
                    line += buffer.count(b"\n", counted, position)
                    raise UnclearScript(line, "has text after DELIMITER", "move that text to a line of its own")
                # The line break keeps the distance between the comments and the statement.
                comments += b"\n"
                delimiter = command[1]
                position = command.end()
                continue
            if _SHELL_COMMAND.match(buffer, position):
                line += buffer.count(b"\n", counted, position)
                raise UnclearScript(line, "runs a shell command", _REMOVE_SHELL_COMMANDS)
            span = _find_terminator(buffer, position, delimiter, session.quoted(session.charset))
            if span is None:
                break
            if span[0] > position:
                line += buffer.count(b"\n", counted, position)
                counted = position
                statement = Statement(buffer[position : span[0]], comments, session.quoted(), line)
                session.follow(statement)
                yield statement
                comments = b""
            position = span[1]
    if position < len(buffer):
        raise UnterminatedStatement
    yield Statement(b"", comments, line=line + buffer.count(b"\n", counted))


def is_saved_with_crlf(script: bytes) -> bool:
    r"""Tell whether all line ends are CRLF, so that those in strings stand for LF too.

    Example:
        >>> is_saved_with_crlf(b"DO 'a\r\nb';\r\n"), is_saved_with_crlf(b"DO 'a\r\nb';\n"), is_saved_with_crlf(b"DO 'a\r\nb'")
        (True, False, False)
    """
    if script.count(b"\n") != script.count(b"\r\n"):
        return False
    tokens = re.finditer(f"({QUOTED})|{COMMENT}|\n".encode(), script, re.S)
    return any(b"\n" in token[0] and not token[1] for token in tokens)


def with_original_line_ends(script: bytes) -> bytes:
    """Convert a script that was saved with CRLF to LF. In any other script, CRLF is data."""
    return script.replace(b"\r\n", b"\n") if is_saved_with_crlf(script) else script


def protect_crlf(sql: bytes) -> bytes:
    """Make the client pass CRLF on. Without --binary-mode, it removes one carriage return from each line end."""
    return sql.replace(b"\r\n", b"\r\r\n")


def for_client(script: bytes) -> bytes:
    r"""Prepare a script for ``mariadb --comments``, so that the server receives each statement as it is written.

    The comments between the statements are removed. With that option, the client would send a line of hyphens to the
    server, and would not recognize DELIMITER or USE after a block comment.

    Example:
        >>> for_client(b"/* a */\nDELIMITER //\nDO /* b */ 1// ----\n")
        b'\nDELIMITER //\nDO /* b */ 1//\n\n'
    """
    script = with_original_line_ends(script) + b"\n"
    parts = []
    position = 0
    delimiter = b";"
    session = _Session()
    while position < len(script) and (leading := _LEADING_COMMENTS.match(script, position)):
        parts.append(b"\n" * leading[0].count(b"\n"))
        start = leading.end()
        if command := _DELIMITER.match(script, start):
            delimiter = command[1]
        if command := command or _USE_LINE.match(script, start) or _OTHER_COMMAND_LINE.match(script, start):
            parts.append(command[0])
            position = command.end()
            continue
        terminators = re.escape(delimiter) + rb"|\\[gG]"
        terminator = _search(script, start, terminators, session.quoted(session.charset))
        end, position = terminator.span() if terminator else (len(script), len(script))
        session.follow(Statement(script[start:end], quoted=session.quoted()))
        parts.append(protect_crlf(script[start:position]))
    return b"".join(parts)


def _whole_lines(chunks: Iterable[bytes]) -> Iterator[bytes]:
    rest = b""
    for chunk in chunks:
        end = chunk.rfind(b"\n") + 1
        if end:
            yield rest + chunk[:end]
        rest = chunk[end:] if end else rest + chunk
    yield rest + b"\n"


def _find_terminator(buffer: bytes, start: int, delimiter: bytes, quoted: str) -> tuple[int, int] | None:
    """Return the start and end of the next statement's terminator, or None if the statement is incomplete."""
    if use := _USE_LINE.match(buffer, start):
        return use.end(), use.end()
    end = _find(buffer, start, delimiter, quoted)
    if end < 0:
        return None
    # Whatever the delimiter is, the server also ends a statement at a semicolon, except in a program.
    if delimiter != b";" and not _is_program(Statement(buffer[start:end])):
        semicolon = _find(buffer[start:end], 0, b";", quoted)
        if semicolon >= 0:
            return start + semicolon, start + semicolon + 1
    return end, end + len(delimiter)


def _is_program(statement: Statement) -> bool:
    if stored := statement.stored_object:
        return stored["kind"].upper() != "VIEW"
    return bool(statement.match(r"(BEGIN NOT ATOMIC|IF|CASE|LOOP|WHILE|REPEAT|FOR|DECLARE)\b"))


def _find(buffer: bytes, start: int, delimiter: bytes, quoted: str) -> int:
    """Return the position of the next delimiter outside quotes and comments, or -1."""
    # Nearly all of a dump is INSERT statements. Counting their quotes is much faster than tokenizing them.
    if delimiter == b";" and quoted == QUOTED and buffer.startswith(b"INSERT INTO `", start):
        if (semicolon := buffer.find(b";", start)) < 0:
            return -1
        end = _INSERT_END.search(buffer, semicolon)
        if end and _is_one_insert(buffer[start : end.start()]):
            return end.start()
    token = _search(buffer, start, re.escape(delimiter), quoted)
    return token.start() if token else -1


def _search(buffer: bytes, start: int, pattern: bytes, quoted: str) -> re.Match[bytes] | None:
    """Find a pattern outside quotes and comments, up to a quote or a comment that is not closed."""
    skipped = f"{quoted}|{COMMENT}".encode()
    tokens = re.compile(rb"(%s)|%s|(['\"`]|/\*(?!M?!))" % (pattern, skipped), re.S)
    for token in tokens.finditer(buffer, start):
        if token.lastindex:
            return token if token[1] else None
    return None


def _is_one_insert(text: bytes) -> bool:
    if b"\\" in text:
        text = re.sub(rb"\\.", b"", text)
    if text.count(b"'") % 2 or b'"' in text or not text.endswith(b")"):
        return False
    if b";" not in text:
        return True
    outside_strings = b"".join(text.split(b"'")[::2])
    return not re.search(rb";|--|\#|/\*", outside_strings)
