"""Open SQL connections that record their statements. No other module opens one."""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

import pymysql

from swarmbook.base.sql_text import (
    mentions_credentials,
    without_credentials,
    without_literals,
    without_names,
    without_row_values,
)
from swarmbook.base.text import align_columns
from swarmbook.model.command import UNKNOWN_EXIT, Excerpt, Via
from swarmbook.model.transcript import Request, Transcript

_SESSION_STATEMENT = re.compile(
    r"\s*(USE|BEGIN\s*$|START\s+TRANSACTION|COMMIT|ROLLBACK|SET\s+(?!\s|PASSWORD|STATEMENT|DEFAULT)(?!.*\bGLOBAL\b))",
    re.I | re.S,
)
_QUERY = re.compile(r"[\s(]*(SELECT|SHOW|DESCRIBE|EXPLAIN|CHECKSUM)\b", re.I)
_SETTINGS_PREFIX = re.compile(r"^SET STATEMENT .*? FOR ", re.S)
_USE = re.compile(r"\s*USE\s+(`(?:[^`]|``)+`|\w+)\s*;?\s*$", re.I)
#: These statements depend on a variable or a handle of the session, which a transcript does not show.
_NEEDS_SESSION = re.compile(r"\s*(EXECUTE|DEALLOCATE)\b", re.I)
#: swarmbook sends some statements in hexadecimal.
_ENCODED_STATEMENT = re.compile(r"^(?:EXECUTE IMMEDIATE|PREPARE) [^']*?\bx'((?:[0-9a-f]{2}){1,8000})")
#: A statement is recorded from its beginning, so a large one need not be decoded.
_MAX_DECODED_BYTES = 16_000
_READ_BYTES = 1 << 15
_MAX_SHOWN_ROWS = 10
_CLIENT_ERRORS = range(2000, 3000)


class Content(Enum):
    """What a connection's statements may contain, and therefore what the record keeps."""

    #: swarmbook's own statements and test data. The record keeps the statements and their results.
    OWN = auto()
    #: Statements that a user has written into a notebook. The record keeps their text, and their errors without values.
    WRITTEN = auto()
    #: Statements on a user's data. The record keeps neither their literals nor the messages of their errors.
    USER_DATA = auto()


@dataclass(frozen=True)
class Recording:
    """How a connection's statements are recorded.

    Args:
        host: The node on which the server runs, or ``here`` for a server outside the cluster.
        server: Names the server if it is not the node's member.
        is_temporary: The server only tries statements, so a step's transcript leaves them out.
        template: The statement with its placeholders, which is recorded in place of the statement with bound values.
        keeps_rows: The record keeps the first rows of a result, if the content permits it.
        unknown_effect: The run's results count and list the statement, because no change describes it.
    """

    transcript: Transcript
    host: str
    content: Content
    server: str = ""
    is_temporary: bool = False
    template: str = ""
    keeps_rows: bool = True
    unknown_effect: bool = False

    def request(self, statement: str, database: str = "") -> Request:
        """Describe a statement for the transcript. ``database`` is the session's default database, as SQL."""
        is_data = self.content is Content.USER_DATA
        if is_data:
            text = without_literals(statement)
        else:
            text = without_credentials(self.template or statement, keeps_numbers=self.content is Content.OWN)
        is_session_statement = bool(_SESSION_STATEMENT.match(text))
        read_only = is_session_statement or bool(_QUERY.match(text))
        shown = _SETTINGS_PREFIX.sub("", text)
        if is_data and (encoded := _ENCODED_STATEMENT.search(statement)):
            shown = without_literals(bytes.fromhex(encoded[1]).decode(errors="replace"))
            text += f"   -- {shown}"
        excerpts = self._excerpts(shown, database, is_equivalent=shown != text)
        if self.server:
            text += f"   -- on {self.server}"
        if self.content is Content.WRITTEN:
            # A user's SELECT can call a function that writes.
            return Request(self.host, text, Via.SQL, excerpts=excerpts, unknown_effect=self.unknown_effect)
        request = Request(self.host, text, Via.SQL, read_only=read_only, quiet=True)
        if is_data:
            request.group = without_names(text)
        is_routine = is_data and (read_only or self.is_temporary)
        if not (is_session_statement or is_routine):
            request.excerpts = excerpts
        return request

    def _excerpts(self, statement: str, database: str, *, is_equivalent: bool) -> list[Excerpt]:
        """Return the statement as it is typed at a prompt, or nothing if it cannot be typed."""
        text = statement.strip().removesuffix(";")
        is_data = self.content is Content.USER_DATA
        lacks_values = bool(self.template) or (is_data and "?" in text) or text.endswith(("...", "(...)"))
        # The client would end a compound statement at its first semicolon.
        is_compound = ";" in without_literals(text)
        if lacks_values or is_compound or _NEEDS_SESSION.match(text):
            return []
        may_end_in_comment = any(start in text.rpartition("\n")[2] for start in ("-- ", "#"))
        return [
            Excerpt(
                f"{text}\n;" if may_end_in_comment else f"{text};",
                note=f"on {self.server}" if self.server else "",
                setup=(f"USE {database};",) if database else (),
                is_equivalent=is_equivalent,
            )
        ]

    def remove_row_values(self, error: pymysql.Error, statement: str) -> None:
        """Shorten the message of a written statement's error in place, because the record also holds raised errors."""
        number = _error_number(error)
        if self.content is not Content.WRITTEN or not number or number in _CLIENT_ERRORS:
            return
        is_recorded = not self.template and not mentions_credentials(statement)
        error.args = (number, without_row_values(number, str(error.args[-1]), is_statement_recorded=is_recorded))


class Connection(pymysql.connections.Connection):
    """A PyMySQL connection that records every statement. Without ``recording``, the caller records a summary."""

    def __init__(self, recording: Recording | None, **options: Any) -> None:
        self.recording = recording
        self._bulk: Request | None = None
        self._database = f"`{options['database']}`" if options.get("database") else ""
        super().__init__(**options)

    def query(self, sql: str | bytes, unbuffered: bool = False) -> int:
        with self._recorded(sql):
            return super().query(sql, unbuffered)

    def next_result(self, unbuffered: bool = False) -> int:
        try:
            return super().next_result(unbuffered)
        except pymysql.Error as error:
            # A procedure can fail after its first result, which has already been recorded.
            if self.recording is not None:
                self.recording.remove_row_values(error, statement="")
                request = Request(self.recording.host, "-- the rest of the last statement", Via.SQL, exit=UNKNOWN_EXIT)
                _note_failure(request, error, keeps_text=False)
                self.recording.transcript.add(request, 0.0)
            raise

    def commit(self) -> None:
        with self._recorded("COMMIT"):
            super().commit()

    @contextlib.contextmanager
    def in_bulk(self, description: str) -> Iterator[None]:
        """Record the statements of the ``with`` block as one entry with their number."""
        assert self.recording is not None
        text = f"-- {description}"
        request = Request(self.recording.host, text, Via.SQL, count=0, excerpts=[Excerpt(text)])
        self._bulk = request
        try:
            with self.recording.transcript.sending(request):
                yield
        finally:
            self._bulk = None

    @contextlib.contextmanager
    def _recorded(self, sql: str | bytes) -> Iterator[None]:
        if (bulk := self._bulk) is not None:
            bulk.count += 1
            try:
                yield
            except pymysql.Error as error:
                _note_failure(bulk, error, keeps_text=False)
                raise
            # A later statement has succeeded, so the caller has handled any earlier error.
            bulk.exit = 0
            return
        if self.recording is None:
            yield
            return
        statement = sql if isinstance(sql, str) else bytes(sql[:_MAX_DECODED_BYTES]).decode(errors="replace")
        statement = statement.encode(errors="replace").decode()
        content = self.recording.content
        keeps_text = content is not Content.USER_DATA and not mentions_credentials(statement)
        with self.recording.transcript.sending(self.recording.request(statement, self._database)) as request:
            try:
                yield
            except pymysql.Error as error:
                self.recording.remove_row_values(error, statement)
                _note_failure(request, error, keeps_text=keeps_text)
                if request.text == "COMMIT":
                    request.excerpts = [Excerpt("COMMIT;")]
                raise
            if use := _USE.match(statement):
                self._database = use[1]
            if keeps_text and content is Content.OWN and self.recording.keeps_rows:
                request.excerpts = [excerpt._replace(output=self._last_rows()) for excerpt in request.excerpts]

    def buffer_reads(self, stream: Any) -> None:
        """Read in larger pieces. By default, an SSH channel moves all its pending data for each row that is read."""
        self._rfile = stream.makefile("rb", _READ_BYTES)

    def _last_rows(self) -> str:
        rows = getattr(self._result, "rows", None) or ()  # type: ignore[attr-defined]
        return align_columns(rows[:_MAX_SHOWN_ROWS]) + ("\n..." if len(rows) > _MAX_SHOWN_ROWS else "")


def _error_number(error: pymysql.Error) -> int:
    return error.args[0] if error.args and isinstance(error.args[0], int) else 0


def _note_failure(request: Request, error: pymysql.Error, *, keeps_text: bool) -> None:
    number = _error_number(error)
    # The client's own errors reveal nothing about what the server did.
    if number and number not in _CLIENT_ERRORS:
        request.exit = 1
    request.error = f"ERROR {number}: {error.args[-1]}" if keeps_text and error.args else f"ERROR {number}"


def connect_through_stream(stream: Any, recording: Recording, timeout_s: float, **options: Any) -> Connection:
    """Log in through a stream that reaches the server's Unix socket; by default as root, in autocommit mode."""
    defaults = {"user": "root", "autocommit": True, "read_timeout": timeout_s, "write_timeout": timeout_s}
    connection = Connection(recording, ssl_disabled=True, defer_connect=True, **defaults | options)
    connection.connect(stream)
    connection.buffer_reads(stream)
    return connection
