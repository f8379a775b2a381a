"""A database session over TLS that can be lost at any time."""

import contextlib
import ssl
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import pymysql

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.secrets import Secret
from swarmbook.base.wait import wait_for
from swarmbook.net.sql import Connection, Recording

#: Timeout for the server's greeting, a statement or a COMMIT. The endpoint holds a new client for up to 10 s.
TIMEOUT_S = 15.0
#: The TCP connect timeout. It is short so that the next address is tried soon; a running node accepts at once. It still
#: allows for one lost packet, which is resent after 1 s.
_CONNECT_TIMEOUT_S = 3


class DatabaseError(WorldError):
    """A statement failed, or the connection was lost.

    ``number`` is the server's error number, or 0 if the connection was lost.
    """

    code = Code.DATABASE_FAILED

    def __init__(self, what: str, *, number: int = 0, **fields: Any) -> None:
        super().__init__(what, **fields)
        self.number = number


@dataclass(frozen=True)
class Login:
    """The workload's credentials and default database."""

    user: str
    password: Secret
    database: str


class Connector(Protocol):
    """One route to the database, such as one address of the endpoint."""

    @property
    def name(self) -> str:
        """The route's name, for messages."""

    def open(self) -> Session:
        """Open a session, or raise SwarmbookError if this route is currently unavailable."""


class Session:
    """An open PyMySQL connection, whose errors are raised as :class:`DatabaseError`. ``where`` names it in messages."""

    def __init__(self, connection: Any, where: str) -> None:
        self._connection = connection
        self._where = where

    def query(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        """Execute a statement and return its rows."""
        try:
            with self._connection.cursor() as cursor:
                cursor.execute(sql, values or None)
                return list(cursor.fetchall())
        except Exception as error:
            raise _translate_error(
                error, "the database refused a statement, or the connection was lost", self._where
            ) from None

    def write(self, sql: str, rows: Sequence[Sequence[object]]) -> None:
        """Execute a statement for each of several rows."""
        try:
            with self._connection.cursor() as cursor:
                cursor.executemany(sql, rows)
        except Exception as error:
            raise _translate_error(
                error, "the database refused a statement, or the connection was lost", self._where
            ) from None

    def commit(self) -> None:
        """Commit the transaction. If this fails with a lost connection, the transaction may still have committed."""
        try:
            self._connection.commit()
        except Exception as error:
            raise _translate_error(error, "no COMMIT", self._where) from None

    def close(self) -> None:
        """Close the connection. The server rolls back any open transaction."""
        with contextlib.suppress(Exception):  # the connection may already be lost
            self._connection.close()


def _translate_error(error: Exception, what: str, where: str) -> Exception:
    if not is_external(error):
        return error
    number = error.args[0] if isinstance(error, pymysql.MySQLError) and error.args else 0
    # Error numbers 2000 to 2999 come from the client library, and reveal nothing about what the server did.
    server = number if isinstance(number, int) and not 2000 <= number < 3000 else 0
    return DatabaseError(what, number=server, where=where, seen=describe_error(error), next="swarmbook status PARAMS")


def log_in(
    where: str,
    host: str,
    port: int,
    login: Login,
    context: ssl.SSLContext,
    recording: Recording | None = None,
    timeout_s: float = TIMEOUT_S,
) -> Session:
    """Log in over TLS, or raise :class:`DatabaseError`. ``context`` verifies the server's certificate and name."""
    try:
        connection = Connection(
            recording,
            host=host,
            port=port,
            user=login.user,
            # PyMySQL would encode a str as Latin-1.
            password=login.password.reveal().encode(),
            database=login.database,
            ssl=context,
            connect_timeout=_CONNECT_TIMEOUT_S,
            read_timeout=timeout_s,
            write_timeout=timeout_s,
        )
    except Exception as error:
        raise _translate_error(error, f"the application cannot log in to {where}", where) from None
    return Session(connection, where)


class Client:
    """Keeps a session open, and reconnects through the next connector when it is lost.

    Args:
        connectors: The routes to the database. The client uses one until it fails.
        first: The index of the connector to start with.
        stop_event: Set when the workload stops.
        on_connect: Called with the member's name for each new session.

    Attributes:
        member: The member of the current or most recent session.
    """

    def __init__(
        self,
        connectors: Sequence[Connector],
        first: int,
        stop_event: threading.Event,
        on_connect: Callable[[str], None],
    ) -> None:
        self._connectors = connectors
        self._index = first
        self._stop_event = stop_event
        self._on_connect = on_connect
        self._session: Session | None = None
        self.member = ""

    @property
    def stopping(self) -> bool:
        """Whether the workload is stopping."""
        return self._stop_event.is_set()

    def sleep(self, seconds: float) -> None:
        """Sleep for this long, or until the workload stops."""
        self._stop_event.wait(max(0.0, seconds))

    def session(self) -> Session:
        """Return the current session, opening one if needed.

        Raises:
            SwarmbookError: No connector works, or the workload is stopping.
        """
        if self._session is None:
            self._session = self._open()
        return self._session

    def fail_over(self) -> None:
        """Close the session, and switch to the next connector."""
        self.close()
        self._index += 1

    def close(self) -> None:
        """Close the session."""
        if self._session is not None:
            self._session.close()
            self._session = None

    def _open(self) -> Session:
        def attempt() -> tuple[bool, Session | str]:
            if self.stopping:
                raise DatabaseError(
                    "the application is shutting down", where="the application", seen="it was stopped", next="none"
                )
            connector = self._connectors[self._index % len(self._connectors)]
            try:
                session = connector.open()
                try:
                    member = str(session.query("SELECT @@wsrep_node_name")[0][0])
                    session.commit()
                except SwarmbookError:
                    session.close()
                    raise
            except SwarmbookError as error:
                self._index += 1
                return False, f"{connector.name}: {error.seen or error.what}"
            self.member = member
            self._on_connect(member)
            return True, session

        result = wait_for(
            "the database accepts a connection",
            attempt,
            timeout_s=2 * TIMEOUT_S,
            where=", ".join(connector.name for connector in self._connectors),
            next="swarmbook status PARAMS",
            first_s=0.05,
            slowest_s=0.5,
            sleep=self.sleep,
        )
        assert isinstance(result, Session)
        return result
