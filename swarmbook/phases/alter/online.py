"""Change a table through a copy, with pt-online-schema-change."""

from __future__ import annotations

import collections
import re
import time

from swarmbook.agent.paths import SOCKET
from swarmbook.base.activity import doing
from swarmbook.base.codes import Code
from swarmbook.base.errors import WorldError
from swarmbook.base.secrets import Secret, password
from swarmbook.components.galera.users import NATIVE, password_hash
from swarmbook.components.images.delivery import ensure_images, image_of
from swarmbook.components.sql.schema import SchemaObject, columns_of
from swarmbook.components.sql.server import Server, redact_row_values
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.script import triggers_of
from swarmbook.ssh.commands import sh

#: The account that the copy runs as. Unlike root, it obeys read_only, so the copy stops if the writer changes.
#: Otherwise the copy could insert rows that the new writer has deleted.
_USER = "swarmbook_alter"
#: The lines that every SSH command prints on standard error before it starts: see :mod:`swarmbook.ssh.framing`.
_LOGIN_MARKER = re.compile(r"swarmbook-[0-9a-f]+-(in|root)\n")
_OPTIONS = (
    "--execute", "--no-version-check", "--recursion-method=none", "--charset=utf8mb4", "--progress=time,5",
    # Other commits wait behind each chunk. Chunks of 0.03 s copy as fast as chunks of 0.1 s, with shorter pauses.
    "--chunk-time=0.03", "--max-flow-ctl=10", "--no-check-alter", "--no-check-unique-key-change",
    # Keep the new table after a failure. remove_leftovers drops it later, after the triggers that write to it.
    "--no-drop-new-table",
)  # fmt: skip


def leftovers_of(server: Server, table: SchemaObject) -> list[SchemaObject]:
    """List the triggers and tables that an unfinished copy of a table has left, in the order in which to drop them."""
    tables = [SchemaObject(table.database, f"_{table.name}_{suffix}") for suffix in ("new", "old")]
    triggers = [
        each for owner in (table, *tables) for each in triggers_of(server, owner) if each.name.startswith("pt_osc_")
    ]
    return [*triggers, *(each for each in tables if columns_of(server, each))]


def remove_leftovers(server: Server, table: SchemaObject) -> None:
    """Stop an unfinished copy, and drop its triggers and tables."""
    server.rows(f"ALTER USER IF EXISTS {_USER}@localhost ACCOUNT LOCK")
    server.rows(f"KILL USER {_USER}")
    for each in leftovers_of(server, table):
        server.rows(f"DROP {each.kind} IF EXISTS {each.quoted}")
    server.rows(f"DROP USER IF EXISTS {_USER}@localhost")


def change_through_copy(target: Target, table: SchemaObject, clauses: str) -> None:
    """Copy the table with the change, and swap the two tables. The caller removes the leftovers."""
    book, secret = target.book, Secret("copy", password())
    ensure_images(book, {target.node: ["toolkit"]})
    account = f"{_USER}@localhost"
    target.server.rows(f"CREATE OR REPLACE USER {account} IDENTIFIED BY PASSWORD '{password_hash(NATIVE, secret)}'")
    target.server.rows(f"GRANT ALL ON {quote(table.database)}.* TO {account}")
    target.server.rows(f"GRANT PROCESS, REPLICATION SLAVE, SLAVE MONITOR ON *.* TO {account}")
    # In the member's process namespace, the tool reaches the server's socket through /proc, and exits with the member.
    command = [
        "docker", "run", "--rm", "-i", "--network=none", "--read-only", "--log-driver=none", "--cap-drop=ALL",
        "--cap-add=SYS_PTRACE", f"--pid=container:{target.agent.container}", image_of(book, "toolkit"), *_OPTIONS,
        f"--alter={clauses}", f"S=/proc/1/root{SOCKET},u={_USER},D={table.database},t={table.name}",
    ]  # fmt: skip
    started, code, lines = time.monotonic(), -1, collections.deque[str](maxlen=6)
    with book.fleet[target.node].stream(*command) as channel, doing(target.node, f"copying {table}") as show:
        try:
            channel.set_combine_stderr(True)
            channel.sendall(f"{secret.reveal()}\n".encode())
            output, progressed = channel.makefile("rb"), started
            while text := output.readline(2000).decode(errors="replace"):
                if _LOGIN_MARKER.fullmatch(text):
                    continue
                lines.append(redact_row_values(text.partition(" [for Statement")[0].strip()))
                show(lines[-1])
                if not text.startswith("Pausing"):
                    progressed = time.monotonic()
                elif time.monotonic() - progressed > book.params.wait_timeout:
                    raise TimeoutError
            code = channel.recv_exit_status()
        except (OSError, EOFError):
            lines.append("no progress within wait_timeout, or the connection was lost")
    book.transcript.record(target.node, sh("@{command}", command=command), code, time.monotonic() - started)
    if code:
        raise WorldError(
            "pt-online-schema-change failed", seen="\n".join(lines), next="repeat the command", code=Code.SQL_FAILED
        )
