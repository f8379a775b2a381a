"""A session on a MariaDB or MySQL server."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import pymysql

from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import mask
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import line


class SqlFailed(WorldError):
    """A server rejected a statement or a login, or the connection was lost. ``number`` is the error's number."""

    number = 0


def redact_row_values(message: str) -> str:
    """Remove row values from a server's error message, because errors are stored in run records.

    Example:
        >>> redact_row_values("Duplicate entry 'ann@example.com' for key 'email'")
        "Duplicate entry '...' for key 'email'"
    """
    return line(mask(re.sub(r"(entry|value:?) '.*?'(?= for (key|column) |$)", r"\1 '...'", message, flags=re.S)))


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
            raise failure from None

    def rows(self, sql: str, *arguments: object) -> list[Any]:
        """Run a statement, and return its rows as tuples."""
        with self.errors(), self.connection.cursor() as cursor:
            cursor.execute(sql, arguments or None)
            return list(cursor.fetchall())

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
    host: Host, command: Sequence[str], name: str, timeout_s: float, user: str = "root"
) -> Iterator[Server]:
    """Log in to a server through ``command``, which runs on the node and relays stdin and stdout to the Unix socket."""
    connection = pymysql.connect(
        user=user,
        autocommit=True,
        ssl_disabled=True,
        defer_connect=True,
        read_timeout=timeout_s,
        write_timeout=timeout_s,
    )
    server = Server(connection, name)
    with host.stream(*command) as stream:
        with server.errors():
            connection.connect(stream)
        with contextlib.closing(connection):
            # Disable the time limit, which could abort a schema change on one member while it succeeds on the others.
            server.rows("SET SESSION max_statement_time = 0")
            yield server
