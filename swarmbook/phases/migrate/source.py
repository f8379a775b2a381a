"""Connect to the server that is being migrated, and read it at one point in time."""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

from swarmbook.agent.replica import highest_gtids
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.sql.schema import SchemaObject, user_databases
from swarmbook.components.sql.server import Server, SqlFailed
from swarmbook.net.sql import Connection, Content, Recording
from swarmbook.phases.migrate.source_tls import is_verified, tls_context, tls_error

#: Rows are copied and compared as text, which must not depend on the server's settings.
SESSION = "SET SESSION sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+00:00'"
_CONNECT_TIMEOUT_S = 10


@dataclass(frozen=True)
class Address:
    """An entry of ``migrate_from``."""

    user: str
    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


def addresses_of(book: Book) -> list[Address]:
    """Parse ``migrate_from``."""
    parts = (re.split("[@:]", f"{entry}:3306") for entry in book.params.migrate_from)
    return [Address(user, host, int(port)) for user, host, port, *_ in parts]


def password_of(book: Book) -> str:
    """Return the source's password, which is masked in all output from now on."""
    reference = book.params.migrate_password
    return book.cluster.secret("migrate_password", reference).reveal() if reference else ""


@dataclass(frozen=True)
class Source:
    """A session on the source, its global variables, and the databases to migrate."""

    book: Book
    address: Address
    server: Server
    variables: dict[str, str]
    databases: list[str]

    @property
    def is_mariadb(self) -> bool:
        return "MariaDB" in self.variables["version"]

    @property
    def is_galera(self) -> bool:
        return self.variables.get("wsrep_on") == "ON"

    @property
    def series(self) -> tuple[int, ...]:
        return tuple(map(int, self.variables["version"].split(".")[:2]))

    @property
    def encrypted(self) -> bool:
        return bool(self.server.rows("SHOW SESSION STATUS LIKE 'Ssl_cipher'")[0][1])

    @property
    def security(self) -> str:
        """How the connection is protected."""
        if is_verified(self.book):
            return "verified TLS"
        return "unverified TLS" if self.encrypted else "unencrypted"

    def tables(self, condition: str) -> list[SchemaObject]:
        """List the tables that meet a condition on information_schema.TABLES."""
        query = "SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLES WHERE TABLE_SCHEMA IN %s AND "
        return sorted(SchemaObject(*row) for row in self.server.rows(query + condition, self.databases))

    @property
    def size(self) -> int:
        """The size of the tables and their indexes in bytes, according to the server's statistics."""
        query = "SELECT SUM(DATA_LENGTH + INDEX_LENGTH) FROM information_schema.TABLES WHERE TABLE_SCHEMA IN %s"
        return int(self.server.value(query, self.databases) or 0)


@contextlib.contextmanager
def connect(book: Book, address: Address) -> Iterator[Source]:
    """Log in to one server."""
    timeout_s = book.params.backup_timeout
    connection = Connection(
        Recording(book.transcript, "here", Content.USER_DATA, f"the source {address}"),
        host=address.host,
        port=address.port,
        user=address.user,
        password=password_of(book).encode(),
        autocommit=True,
        ssl=tls_context(book),
        defer_connect=True,
        connect_timeout=_CONNECT_TIMEOUT_S,
        read_timeout=book.params.wait_timeout,
        write_timeout=timeout_s,
    )
    server = Server(connection, f"the source {address}")
    try:
        with server.errors():
            connection.connect()
    except SqlFailed as error:
        raise tls_error(error, str(address)) or WorldError(
            f"cannot log in to the source as {address.user}",
            where=str(address),
            seen=error.seen,
            next="check migrate_from and migrate_password, and repeat the command",
            code=Code.SOURCE_UNAVAILABLE,
        ) from None
    connection._read_timeout = timeout_s  # type: ignore[attr-defined]  # a checksum sends nothing until it has finished
    with contextlib.closing(connection):
        server.rows(
            f"{SESSION}, wait_timeout = %s, net_write_timeout = %s, lock_wait_timeout = 5", timeout_s, timeout_s
        )
        visible = user_databases(server)
        source = Source(book, address, server, dict(server.rows("SHOW GLOBAL VARIABLES")), visible)
        server.rows(f"SET SESSION {'max_statement_time' if source.is_mariadb else 'max_execution_time'} = 0")
        if not visible or not set(book.params.migrate_databases) <= set(visible):
            raise UsageError(
                "a database does not exist on the source, or the login cannot read it",
                where=str(address),
                seen=f"readable databases: {', '.join(visible) or 'none'}",
                next="correct migrate_databases, or grant SELECT",
                code=Code.MIGRATION_REFUSED,
            )
        yield replace(source, databases=sorted(book.params.migrate_databases or visible))


@contextlib.contextmanager
def open_source(book: Book) -> Iterator[Source]:
    """Log in to the first server in ``migrate_from`` that responds."""
    *others, last = addresses_of(book)
    with contextlib.ExitStack() as stack:
        for address in others:
            with contextlib.suppress(WorldError):
                source = stack.enter_context(connect(book, address))
                break
        else:
            source = stack.enter_context(connect(book, last))
        yield source


@contextlib.contextmanager
def snapshot(source: Source, *, live: bool) -> Iterator[tuple[str, Iterator[tuple[Server, SchemaObject]]]]:
    """Open a consistent snapshot. Yield its GTID position if ``live``, and each table with the session that reads it.

    Only InnoDB has snapshots. On a live source, the other tables come first, and are locked until they have been read.
    """
    locked = source.tables("TABLE_TYPE = 'BASE TABLE' AND ENGINE <> 'InnoDB'")
    others = source.tables("TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND ENGINE = 'InnoDB'")
    server = locker = source.server
    position = ""
    with contextlib.ExitStack() as locks:
        if live and locked:
            locker = locks.enter_context(connect(source.book, source.address)).server
            locker.rows("LOCK TABLES " + ", ".join(f"{table.quoted} READ" for table in locked))
        server.rows("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        server.rows("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY")
        if live:
            status = dict(server.rows("SHOW STATUS LIKE 'Binlog_snapshot%'"))
            at = status["Binlog_snapshot_file"], int(status["Binlog_snapshot_position"])
            position = highest_gtids(server.value("SELECT BINLOG_GTID_POS(%s, %s)", *at))

        def tables() -> Iterator[tuple[Server, SchemaObject]]:
            yield from ((locker, table) for table in locked)
            locks.close()
            yield from ((server, table) for table in others)

        yield position, tables()
        server.rows("COMMIT")
