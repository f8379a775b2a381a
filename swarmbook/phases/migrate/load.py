"""Send statements to the mariadb client in the writer's container."""

from __future__ import annotations

import contextlib
import re
import time
from collections.abc import Collection, Iterable, Iterator
from functools import cache, partial

from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.text import describe_progress
from swarmbook.components.sql.schema import SchemaObject
from swarmbook.components.sql.server import SqlFailed, redact_row_values
from swarmbook.components.sql.statements import Statement, quote, rewrite_for_galera
from swarmbook.components.sql.target import Target

#: In binary mode, the client runs none of its own commands, such as `system`. A failed statement is not printed.
_CLIENT_COMMAND = (
    "set -o pipefail; mariadb --binary-mode --comments --skip-reconnect --default-character-set=utf8mb4 --max-allowed-packet=1G "
    "--init-command='SET max_statement_time = 0' 2>&1 > /dev/null | sed -n '/^ERROR/p' | tail -n 1 | cut -c -1000"
)
_DELIMITER = b"$swarmbook$"


def _script_chunks(target: Target, statements: Iterable[tuple[str, Statement]]) -> Iterator[bytes]:
    current, definer = "", cache(target.definer)
    buffer = bytearray(b"DELIMITER %s\n" % _DELIMITER)
    for database, statement in statements:
        parts = [rewrite_for_galera(statement, partial(definer, database)).data]
        if database not in ("", current):
            current, name = database, quote(database).encode()
            parts[:0] = [b"CREATE DATABASE IF NOT EXISTS " + name, b"USE " + name]
        for part in parts:
            buffer += b"%s\n%s\n" % (part, _DELIMITER)
        if len(buffer) > 1 << 16:
            yield bytes(buffer)
            buffer.clear()
    yield bytes(buffer)


def load(target: Target, statements: Iterable[tuple[str, Statement]], size: int) -> None:
    """Run statements, each in its database, and show the progress towards about ``size`` bytes.

    Raises:
        WorldError: A statement failed, or the member accepted nothing for ``wait_timeout`` seconds.
    """
    command = ("docker", "exec", "-i", target.agent.container, "bash", "-c", _CLIENT_COMMAND)
    started, sent, complete, error = time.monotonic(), 0, False, "no progress within wait_timeout"
    with (
        target.book.fleet[target.node].stream(*command) as channel,
        doing(target.node, "loading") as show,
        contextlib.suppress(TimeoutError),
    ):
        # The client has exited. Its output, which is read below, gives the reason.
        with contextlib.suppress(OSError, EOFError):
            for chunk in _script_chunks(target, statements):
                channel.sendall(memoryview(chunk))
                sent += len(chunk)
                show(f"loaded {describe_progress(sent, size, sent / (time.monotonic() - started))}")
            complete = True
            channel.shutdown_write()
        error = channel.makefile("rb").read(2000).decode(errors="replace") or "the connection to the member was lost"
        if complete and channel.recv_exit_status() == 0:
            record = f"mariadb --binary-mode < SQL   # {sent:,} bytes, in the member's container"
            target.book.transcript.record(target.node, record, 0, time.monotonic() - started)
            return
    raise WorldError(
        f"the load stopped after about {sent / 1e6:,.0f} MB, and its tables are incomplete",
        where=target.node,
        seen=redact_row_values(re.sub(r" at line \d+| near '.*", "", error.strip())),
        next="fix the cause, and repeat the command, which replaces the incomplete tables",
        code=Code.SQL_FAILED,
    )


def drop_statements(objects: Iterable[SchemaObject]) -> Iterator[tuple[str, Statement]]:
    """Yield the statements that drop objects, in any order."""
    yield "", Statement(b"SET foreign_key_checks = 0")
    for item in objects:
        yield "", Statement(f"DROP {item.kind} IF EXISTS {item.quoted}".encode())


def require_collations(target: Target, collations: Collection[str]) -> None:
    """Refuse collations that the cluster does not have."""
    for name in sorted(collations):
        try:
            target.server.rows("DO '' COLLATE " + quote(name))
        except SqlFailed as error:
            # Error 1273 means an unknown collation. A known collation of another character set gives a different error.
            if error.number == 1273:
                raise UsageError(
                    f"this version of MariaDB has no collation {name}; nothing was changed",
                    where=target.node,
                    next="convert the source's tables to a collation such as utf8mb4_unicode_520_ci, and repeat the command",
                    code=Code.MIGRATION_REFUSED,
                ) from None
