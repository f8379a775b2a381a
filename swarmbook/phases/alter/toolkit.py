"""Fill the copy of a table, and keep it current, with pt-online-schema-change."""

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
from swarmbook.components.sql.server import redact_row_values
from swarmbook.components.sql.statements import quote
from swarmbook.components.sql.target import Target
from swarmbook.phases.alter.copy import COPY_USER, TableCopy

#: The lines that every SSH command prints on standard error before it starts: see :mod:`swarmbook.ssh.framing`.
_LOGIN_MARKER = re.compile(r"swarmbook-[0-9a-f]+-(in|root)\n")
_DOCKER_RUN = "docker run --rm -i --network=none --read-only --log-driver=none --cap-drop=ALL --cap-add=SYS_PTRACE"
_OPTIONS = (
    "--execute",
    "--no-version-check",
    "--recursion-method=none",
    "--progress=time,5",
    # Other commits wait behind each chunk. Chunks of 0.03 s copy as fast as chunks of 0.1 s, with shorter pauses.
    "--chunk-time=0.03",
    "--max-flow-ctl=10",
    # The tool only copies. swarmbook compares the tables, swaps them and cleans up.
    "--no-swap-tables",
    "--no-drop-triggers",
    "--no-drop-new-table",
    "--no-drop-old-table",
    "--plugin=/usr/local/share/swarmbook/plugin.pl",
)


def _create_account(target: Target, database: str) -> Secret:
    secret = Secret("copy", password())
    account = f"{COPY_USER}@localhost"
    target.server.rows(f"CREATE OR REPLACE USER {account} IDENTIFIED BY PASSWORD '{password_hash(NATIVE, secret)}'")
    target.server.rows(f"GRANT ALL ON {quote(database)}.* TO {account}")
    target.server.rows(f"GRANT PROCESS, REPLICATION SLAVE, SLAVE MONITOR ON *.* TO {account}")
    return secret


def fill_copy(target: Target, copy: TableCopy, time_zone: str) -> None:
    """Copy all rows. The tool leaves its triggers in place, so the copy also receives later writes."""
    book = target.book
    table = copy.table
    ensure_images(book, {target.node: ["toolkit"]})
    secret = _create_account(target, table.database)
    # In the member's process namespace, the tool reaches the server's socket through /proc, and exits with the member.
    command = [
        *_DOCKER_RUN.split(),
        f"--pid=container:{target.agent.container}",
        image_of(book, "toolkit"),
        *_OPTIONS,
        f"--set-vars=time_zone='{time_zone}'",
        f"--new-table-name={copy.new.name}",
        f"S=/proc/1/root{SOCKET},u={COPY_USER},D={table.database},t={table.name}",
    ]
    started = progressed = time.monotonic()
    code = -1
    lines = collections.deque[str](maxlen=6)
    with book.fleet[target.node].stream(*command) as channel, doing(target.node, f"copying {table}") as show:
        try:
            channel.set_combine_stderr(True)
            channel.sendall(f"{secret.reveal()}\n".encode())
            output = channel.makefile("rb")
            while text := output.readline(2000).decode(errors="replace"):
                if _LOGIN_MARKER.fullmatch(text) or text.startswith(("Not dropping", "DROP ")):
                    continue
                lines.append(redact_row_values(text.partition(" [for Statement")[0].strip()))
                show(lines[-1])
                if not text.startswith("Pausing"):
                    progressed = time.monotonic()
                elif time.monotonic() - progressed > book.params.wait_timeout:
                    raise TimeoutError
            code = channel.recv_exit_status()
        except OSError, EOFError:
            lines.append("no progress within wait_timeout, or the connection was lost")
    book.transcript.record(
        target.node, f"pt-online-schema-change   # on {table}", code, time.monotonic() - started, shown=False
    )
    if code:
        raise WorldError(
            "pt-online-schema-change failed", seen="\n".join(lines), next="repeat the command", code=Code.SQL_FAILED
        )
