"""A client that writes continuously and records which commits were acknowledged."""

import contextlib
import ssl
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

import pymysql
from pymysql.constants import ER

from .conftest import Lab, until

SQL = 3306
#: The longest that a handover may take, in seconds.
_HANDOVER_S = 10


def connect(lab: Lab, node: str, at: int = SQL) -> pymysql.Connection[Any]:
    host, _, port = lab.address_of(node, at).partition(":")
    assert host == "127.0.0.1"
    return pymysql.connect(
        host="localhost", port=int(port), user="app", password=lab.secret("galera-password"), database="app",
        ssl=ssl.create_default_context(cafile=str(lab.ca("database"))), autocommit=True, connect_timeout=10, read_timeout=60,
    )  # fmt: skip


def ask(lab: Lab, node: str, query: str, *values: Any, at: int = SQL) -> list[tuple[Any, ...]]:
    with contextlib.closing(connect(lab, node, at)) as connection, connection.cursor() as cursor:
        cursor.execute(query, values or None)
        return list(cursor.fetchall())


def create_unreplicated(lab: Lab, name: str, definition: str) -> None:
    """Create a table with another engine, as an earlier release allowed. Only the schema mysql still allows that."""
    lab.book(
        "sql", "--root", f"CREATE TABLE mysql.legacy {definition}; RENAME TABLE mysql.legacy TO app.{name}"
    ).expect(0)


class Writer:
    """Inserts numbered rows and records the acknowledged ones. A failed commit is retried once, on the next node.

    The client uses one of ``nodes`` until that node fails. ``at`` is the member's port or the endpoint's port.
    ``pause`` is the time between rows, in seconds. Without it, the client uses a whole core.
    """

    def __init__(self, lab: Lab, nodes: Sequence[str], at: int = SQL, pause: float = 0) -> None:
        self.lab, self.nodes, self.at, self.pause = lab, list(nodes), at, pause
        self.acknowledged: list[int] = []
        self.lost_twice: list[str] = []
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        for each in (
            "CREATE TABLE IF NOT EXISTS rows_written (number BIGINT PRIMARY KEY)",
            "TRUNCATE TABLE rows_written",
        ):
            self._run_on_writer(each)

    def _run_on_writer(self, query: str) -> None:
        deadline = time.monotonic() + _HANDOVER_S
        while True:
            try:
                ask(self.lab, self.nodes[0], query, at=self.at)
                return
            except pymysql.OperationalError as error:
                if error.args[0] != ER.OPTION_PREVENTS_STATEMENT or time.monotonic() > deadline:
                    raise
                self.nodes = [*self.nodes[1:], self.nodes[0]]

    def _write(self) -> None:
        number = 0
        while not self._done.wait(self.pause):
            number += 1
            failed, deadline = list[str](), time.monotonic() + _HANDOVER_S
            while len(failed) < 2:
                try:
                    ask(self.lab, self.nodes[0], "INSERT IGNORE INTO rows_written VALUES (%s)", number, at=self.at)
                    self.acknowledged.append(number)
                    break
                except (pymysql.MySQLError, OSError) as error:
                    node, self.nodes = self.nodes[0], [*self.nodes[1:], self.nodes[0]]
                    # During a handover, all members are read-only, so the client may reconnect to the member that is
                    # stopping.
                    returned = len(self.nodes) > 1 and any(each.startswith(f"{node}:") for each in failed)
                    if (error.args[0] == ER.OPTION_PREVENTS_STATEMENT or returned) and time.monotonic() < deadline:
                        continue
                    failed.append(f"{node}: {error}")
            else:
                self.lost_twice.append(f"{time.strftime('%T', time.gmtime())}Z {'; '.join(failed)}")

    def __enter__(self) -> Writer:
        self._thread.start()
        return self

    def __exit__(self, *exc: object) -> None:
        self._done.set()
        self._thread.join()

    def kept(self, node: str) -> set[int]:
        return {row[0] for row in ask(self.lab, node, "SELECT number FROM rows_written")}


@contextlib.contextmanager
def written(lab: Lab, nodes: list[str], clients: Sequence[str], at: int = SQL, pause: float = 0) -> Iterator[None]:
    """Keep inserting rows within the context.

    Assert that no insert failed twice, and that all ``nodes`` get every commit.
    """
    with Writer(lab, clients, at, pause) as writer:
        yield
    assert writer.acknowledged and not writer.lost_twice, writer.lost_twice[:5]
    for node in nodes:
        until(lambda node=node: set(writer.acknowledged) <= writer.kept(node), why=f"rows are missing on {node}")
