"""A session on a MariaDB or MySQL server."""

import contextlib
import re
from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import pymysql

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import mask
from swarmbook.net.sql import Content, Recording, connect_through_stream
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line

RawRow = tuple[bytes | None, ...]


class SqlFailed(WorldError):
    """A server rejected a statement or a login, or the connection was lost."""

    #: The server's error number.
    number = 0
    #: The server's message, which may contain row values and must not be shown.
    server_message = ""
    #: The warnings that :meth:`Server.warnings_of` had received before the error. They must not be shown either.
    warnings: Sequence[tuple[int, str]] = ()


_ROW_VALUE = re.compile(
    r"(entry|value:?|string:|record|out of range in|partition for value(?= -?\d)) (?:'.*?'|-?\d+)"
    r"(?= for (?:key|column|function) | would lead to |$)",
    re.S,
)


def redact_row_values(message: str) -> str:
    """Remove row values from a server's error message, because errors are stored in run records.

    Example:
        >>> redact_row_values("Duplicate entry 'ann@example.com' for key 'email'")
        "Duplicate entry '...' for key 'email'"
    """
    return line(mask(_ROW_VALUE.sub(r"\1 '...'", message)))


def _as_text(value: str | bytes) -> str:
    """Decode a value that was read as latin1, or as bytes after SET NAMES binary."""
    data = value if isinstance(value, bytes) else value.encode("latin1")
    return data.decode(errors="replace")


@dataclass(frozen=True)
class Server:
    """A session on a server.

    ``name`` identifies the server in errors, and ``next`` is the command that errors suggest.
    """

    connection: Any
    name: str
    next: str = "fix the cause, and repeat the command, which continues where it stopped"

    @contextlib.contextmanager
    def errors(self) -> Iterator[None]:
        """Convert the driver's errors to :class:`SqlFailed`."""
        try:
            yield
        except (pymysql.Error, OSError, EOFError) as error:
            seen = redact_row_values(" ".join(map(str, error.args)))
            failure = SqlFailed(
                f"SQL failed on {self.name}", where=self.name, seen=seen, next=self.next, code=Code.SQL_FAILED
            )
            failure.number = next((each for each in error.args[:1] if isinstance(each, int)), 0)
            failure.server_message = str(error.args[-1]) if error.args else ""
            raise failure from None

    def rows(self, sql: str, *arguments: object) -> list[Any]:
        """Run a statement, and return its rows as tuples."""
        with self.errors(), self.connection.cursor() as cursor:
            cursor.execute(sql, arguments or None)
            return list(cursor.fetchall())

    def raw_rows(self, sql: str) -> Generator[RawRow]:
        """Yield a query's rows as they arrive, with the bytes that the server sends for each value."""
        connection = self.connection
        decoders = connection.decoders
        with self.errors(), connection.cursor(pymysql.cursors.SSCursor) as cursor:
            # The driver chooses the conversions when the result begins.
            connection.decoders = {}
            connection.use_unicode = False
            try:
                cursor.execute(sql)
            finally:
                connection.decoders = decoders
                connection.use_unicode = True
            yield from cursor.fetchall_unbuffered()

    def run(self, sql: bytes) -> int:
        """Run a statement in the session's character set, discard its rows, and return the number of warnings."""
        with self._undecoded(), self.errors(), self.connection.cursor() as cursor:
            cursor.execute(sql)
            return int(cursor.warning_count)

    def warnings_of(self, sql: bytes) -> list[tuple[int, str]]:
        """Like :meth:`run`, but return the codes and messages of the warnings, which may contain row values.

        The warnings that a compound statement prints with SHOW WARNINGS are included.
        """
        warnings = []
        try:
            for level, code, message in self._warning_rows(sql):
                if _as_text(level) != "Note":
                    warnings.append((code, _as_text(message)))
        except SqlFailed as error:
            error.warnings = warnings
            raise
        return warnings

    def _warning_rows(self, sql: bytes) -> Iterator[Any]:
        with self._undecoded(), self.errors(), self.connection.cursor() as cursor:
            cursor.execute(sql)
            while True:
                if [column[0] for column in cursor.description or ()] == ["Level", "Code", "Message"]:
                    yield from cursor.fetchall()
                has_warnings = cursor.warning_count
                if not cursor.nextset():
                    break
            if has_warnings:
                yield from self.rows("SHOW WARNINGS")

    def exact_row(self, sql: str) -> dict[str, str]:
        """Like :meth:`first_row`, for text that may not be valid UTF-8."""
        with self._undecoded():
            row = self.first_row(sql.encode().decode("latin1"))
        texts = {name: str(value or "") for name, value in row.items()}
        return {name: text.encode("latin1").decode(errors="surrogateescape") for name, text in texts.items()}

    @contextlib.contextmanager
    def _undecoded(self) -> Iterator[None]:
        self.connection.encoding = "latin1"
        try:
            yield
        finally:
            self.connection.encoding = "utf8"

    def reset_session(self) -> None:
        """Use the settings in which definitions are read, so that their texts can be compared."""
        self.rows("SET NAMES utf8mb4, sql_mode = '', time_zone = '+00:00', sql_quote_show_create = 1")
        self.rows("SET foreign_key_checks = 1")
        # A view's definition omits the name of the default database.
        self.rows("USE information_schema")

    def value(self, sql: str, *arguments: object) -> Any:
        """Return the first value of a query, or None if it has no rows."""
        return next((row[0] for row in self.rows(sql, *arguments)), None)

    def first_row(self, sql: str) -> dict[str, Any]:
        """Return the first row of a query by column name, or an empty dictionary."""
        with self.errors(), self.connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute(sql)
            return dict(cursor.fetchone() or {})


@contextlib.contextmanager
def connect_through_pipe(
    host: Host, command: Sequence[str], name: str, timeout_s: float, user: str = "root", *, is_member: bool = False
) -> Iterator[Server]:
    """Log in to a server through ``command``, which runs on the node and relays stdin and stdout to the Unix socket."""
    recording = Recording(
        host.transcript, host.name, Content.USER_DATA, "" if is_member else name, is_temporary=not is_member
    )
    with host.stream(*command, is_relay=is_member) as stream:
        with Server(None, name).errors():
            connection = connect_through_stream(stream, recording, timeout_s, user=user)
        with contextlib.closing(connection):
            server = Server(connection, name)
            # Disable the time limit, which could abort a schema change on one member while it succeeds on the others.
            server.rows("SET SESSION max_statement_time = 0, wait_timeout = 31536000")
            yield server
