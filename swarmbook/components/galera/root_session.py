"""Connect to a member as root, through the server's Unix socket."""

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from swarmbook.agent.paths import SOCKET
from swarmbook.base.external_errors import translate_errors
from swarmbook.net.sql import Content, Recording, connect_through_stream
from swarmbook.ssh.hosts import Host


def socket_command(container: str, socket: object = SOCKET) -> list[str]:
    """Build the command that relays its standard input and output to a server's socket in a container."""
    return ["docker", "exec", "-i", container, "socat", "-", f"UNIX-CONNECT:{socket}"]


@contextlib.contextmanager
def root_cursor(host: Host, container: str, timeout_s: float, content: Content = Content.OWN) -> Iterator[Any]:
    """Yield a cursor in autocommit mode. The caller must translate the driver's exceptions."""
    recording = Recording(host.transcript, host.name, content)
    with (
        host.stream(*socket_command(container), is_relay=True) as stream,
        contextlib.closing(connect_through_stream(stream, recording, timeout_s)) as connection,
        connection.cursor() as cursor,
    ):
        yield cursor


def select_as_root(host: Host, container: str, query: str, args: Sequence[object]) -> list[tuple[Any, ...]]:
    """Return the rows of one of swarmbook's own queries, including the effects of all earlier commits."""
    with (
        translate_errors(f"a query failed on {host.name}", where=host.name, next="swarmbook status PARAMS"),
        root_cursor(host, container, host.timeout_s) as cursor,
    ):
        cursor.execute("SET SESSION wsrep_sync_wait = 1")
        cursor.execute(query, args)
        return list(cursor.fetchall())


def run_as_root(
    host: Host,
    container: str,
    statements: str,
    style: Callable[[str], contextlib.AbstractContextManager[object]] = contextlib.nullcontext,
) -> None:
    """Run swarmbook's own statements, each of which ends with a semicolon and a newline. Stop at the first error.

    ``style`` chooses how the transcript shows a statement, by returning ``folded()`` or ``emphasized()``.
    """
    host.refuse_changes()
    with (
        translate_errors(f"a statement failed on {host.name}", where=host.name, next="swarmbook status PARAMS"),
        root_cursor(host, container, host.timeout_s) as cursor,
    ):
        for statement in filter(None, statements.split(";\n")):
            with style(statement):
                cursor.execute(statement)
