"""Make a replica read a stored program as its author's session did. No I/O.

The server rebuilds the statement that creates a routine, a view, a trigger or an event. It logs some parts in UTF-8,
although the event declares the client's character set: a routine's return type and comment, the definer of a trigger
or an event, and every name without quotes. The replica converts those parts to the declared character set, and then
runs the result. If a character cannot be converted, the replay stops.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator

#: The status variables of a query, up to the collation of the client's character set and the server's collation.
_STATUS = re.compile(rb"(?:\x00.{4})?(?:\x01.{8})?(?:\x06\x03std)?(?:\x03.{4})?\x04(..)..(..)", re.DOTALL)
#: The IDs of common collations of utf8mb3 and utf8mb4. With any other one, the conversion changes nothing.
_UTF8_COLLATIONS = frozenset((33, 45, 46, 83, *range(192, 248), *range(2048, 2560)))
#: Status variables that set an empty SQL mode, and announce the three collations.
_EMPTY_MODE_AND_CHARSETS = b"\x01" + bytes(8) + b"\x04"

_QUOTED_NAME = rb'`(?:[^`]|``)*`|"(?:[^"]|"")*"'
_NAME = rb"(?:%s|[\w$\x80-\xff]+)" % _QUOTED_NAME
_STRING = rb"'(?:[^'\\]|\\.|'')*'"
_CREATE = rb"(?:CREATE|ALTER) (?:OR REPLACE )?"
_DEFINER = rb"DEFINER=%s(?:@%s)? " % (_NAME, _NAME)
_OBJECT = rb"(?:IF NOT EXISTS )?(?:%s\.)?%s" % (_NAME, _NAME)
_TRIGGER_HEAD = re.compile(rb"CREATE (?:OR REPLACE )?%s(?=(?i:TRIGGER|EVENT)\b)" % _DEFINER)
_VIEW_HEAD = re.compile(
    rb"%sALGORITHM=\w+ %sSQL SECURITY \w+ VIEW %s(?:\(%s(?:, %s)*\))?" % (_CREATE, _DEFINER, _OBJECT, _NAME, _NAME)
)
_ROUTINE_HEAD = re.compile(
    rb"%s%s(?:AGGREGATE )?(?:PROCEDURE|FUNCTION|PACKAGE(?: BODY)?) %s" % (_CREATE, _DEFINER, _OBJECT)
)
_NAME_TOKEN = re.compile(rb"%s|([\w$\x80-\xff]+)" % _QUOTED_NAME)
_PARAMETER_TOKEN = re.compile(rb"[()]|%s|%s|/\*.*?\*/|(?:#|--\s)[^\n]*" % (_QUOTED_NAME, _STRING), re.DOTALL)
#: The return type and the characteristics, which end with the comment.
_CHARACTERISTICS = re.compile(
    rb"(?: RETURNS? (?:%s|[^\n'])*)?\n?(?:    [A-Z ]+\n)*(?:    COMMENT %s\n)?" % (_STRING, _STRING), re.DOTALL
)
#: Replaces the event's text. It fails if the variable is NULL.
RUN_CONVERTED = b"EXECUTE IMMEDIATE @converted"


def conversion_status(status: bytes) -> bytes:
    """Return the status variables for the conversion of a query with these variables; empty if its client used UTF-8."""
    match = _STATUS.match(status)
    if not match or struct.unpack("<H", match[1])[0] in _UTF8_COLLATIONS:
        return b""
    client, server = match.groups()
    # CAST converts to the connection's character set.
    return _EMPTY_MODE_AND_CHARSETS + client + client + server


def _end_of_parameters(text: bytes, start: int) -> int | None:
    if not text.startswith(b"(", start):
        return start
    depth = 0
    for token in _PARAMETER_TOKEN.finditer(text, start):
        depth += (token[0] == b"(") - (token[0] == b")")
        if not depth:
            return token.end()
    return None


def _bare_names(head: re.Match[bytes]) -> Iterator[re.Match[bytes]]:
    return (name for name in _NAME_TOKEN.finditer(head[0]) if name[1])


def _utf8_parts(text: bytes) -> Iterator[re.Match[bytes]]:
    """Yield each part that the server writes in UTF-8, or raise ValueError."""
    if trigger := _TRIGGER_HEAD.match(text):
        yield trigger
        return
    routine = _ROUTINE_HEAD.match(text)
    head = routine or _VIEW_HEAD.match(text)
    if not head:
        return
    yield from _bare_names(head)
    if routine:
        start = _end_of_parameters(text, routine.end())
        if start is None:
            raise ValueError("the parameters have no end")
        if characteristics := _CHARACTERISTICS.match(text, start):
            yield characteristics


def _is_multibyte_utf8(part: bytes) -> bool:
    return not part.isascii() and part.decode(errors="replace").encode() == part


def _converted(part: bytes) -> Iterator[str]:
    """Yield the expressions for a part's bytes. ASCII is not converted, because a backslash would change in Shift JIS."""
    for run in re.findall(rb"[\x00-\x7f]+|[\x80-\xff]+", part):
        if run.isascii():
            yield f"X'{run.hex()}'"
            continue
        original = f"_utf8mb4 X'{run.hex()}'"
        converted = f"CAST({original} AS CHAR)"
        yield f"IF(BINARY CONVERT({converted} USING utf8mb4) = BINARY {original}, BINARY {converted}, NULL)"


def conversion_statement(text: bytes) -> bytes:
    """Return the statement that prepares :data:`RUN_CONVERTED` for a query's text; empty if the text is correct."""
    if text.isascii():
        return b""
    try:
        matches = [match for match in _utf8_parts(text) if _is_multibyte_utf8(match[0])]
    except ValueError:
        return b"SET @converted = NULL"
    if not matches:
        return b""
    parts = []
    position = 0
    for match in matches:
        # A character may require quotes in the client's character set, although it does not in UTF-8.
        part = b"`%s`" % match[0] if match.re is _NAME_TOKEN else match[0]
        parts += [f"X'{text[position : match.start()].hex()}'", *_converted(part)]
        position = match.end()
    parts.append(f"X'{text[position:].hex()}'")
    return f"SET @converted = CONCAT({', '.join(parts)})".encode()
