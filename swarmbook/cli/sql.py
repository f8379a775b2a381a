"""The command `sql`."""

import json
import os
import sys

import click
lazy import pymysql

from swarmbook.base.errors import UsageError, WaitTimeout
from swarmbook.base.sql_text import outline
from swarmbook.base.terminal import write_data
from swarmbook.cli.common import (
    example,
    json_option,
    open_book,
    open_book_on_responding_nodes,
    overrides_option,
    require_machines,
    say,
    with_parameters,
)
from swarmbook.cli.completion import node_names
from swarmbook.params import Params
lazy from swarmbook.cli.status import exec_openssh
lazy from swarmbook.components.galera.client import Client
lazy from swarmbook.components.sql.splitting import for_client, with_original_line_ends
lazy from swarmbook.record.access_log import record_access

#: The input is held in the member's memory while it runs.
_MAX_INPUT_BYTES = 16 << 20
_TIMED_OUT = 124


@click.command(epilog=example('swarmbook sql params/lab.yaml "SHOW TABLES"'))
@with_parameters
@click.argument("statement", required=False)
@click.option(
    "--member",
    metavar="NODE",
    shell_complete=node_names,
    help="Connect to this member instead of the writer. Works without a quorum, where the rows may be out of date.",
)
@click.option("--root", is_flag=True, help="Connect as the database's root user.")
@overrides_option
@json_option
def sql(params: Params, statement: str | None, member: str | None, root: bool, as_json: bool) -> None:
    """Open a database prompt, or run SQL statements.

    Runs STATEMENT, or the statements on standard input. On a terminal without STATEMENT, opens a prompt. Connects to the
    writer as the application's account (mariadb_user). You need no database client on this computer.

    With --json, prints one line for each result set: an array with an object for each row.

    Exits with code 1 at the first SQL error.
    """
    interactive = statement is None and sys.stdin.isatty()
    if interactive and as_json:
        raise UsageError("--json needs a statement", next='swarmbook sql PARAMS --json "SHOW TABLES"')
    require_machines(params, "sql")
    statements = b"" if interactive else _read_statements(statement)
    with open_book(params) if member else open_book_on_responding_nodes(params) as book:
        client = Client(book, member, root=root)
        if root:
            where = f"--member {member} " if member else ""
            record_access(book.cluster, "sql --root", where + ("(prompt)" if interactive else outline(statements)))
        if interactive:
            exec_openssh(client.prepare_prompt())
        elif as_json:
            _print_json(client, statements)
        else:
            _print_text(client, statements)


def _read_statements(argument: str | None) -> bytes:
    statements = sys.stdin.buffer.read(_MAX_INPUT_BYTES + 1) if argument is None else os.fsencode(argument)
    if not statements.strip():
        raise UsageError("no statement was given", next='swarmbook sql PARAMS "SHOW TABLES"')
    if len(statements) > _MAX_INPUT_BYTES:
        raise UsageError(
            f"the input is larger than {_MAX_INPUT_BYTES >> 20} MiB; nothing was run",
            next="to import a dump, see: swarmbook migrate --help",
        )
    return statements


def _print_text(client: Client, statements: bytes) -> None:
    def write(chunk: bytes) -> None:
        try:
            write_data(chunk)
        except BrokenPipeError:  # as after `| head`; the remaining statements still run
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())

    output = client.run(for_client(statements), write, table=sys.stdout.isatty())
    if output.exit == _TIMED_OUT:
        raise WaitTimeout(
            "the statements did not finish within wait_timeout; the server may still complete the current statement",
            next='swarmbook sql PARAMS --root "SHOW PROCESSLIST"; for more time, add -p wait_timeout=SECONDS',
        )
    if output.stderr.strip():
        say(output.stderr.strip(), err=True)
    sys.exit(output.exit if output.exit in (0, 1) else 3)


def _print_json(client: Client, statements: bytes) -> None:
    printed = False
    try:
        for rows in client.results(with_original_line_ends(statements)):
            say(json.dumps(rows, default=lambda binary: f"0x{binary.hex().upper()}"))
            printed = True
    except pymysql.Error as error:
        say("ERROR " + ": ".join(map(str, error.args)), err=True)
        sys.exit(1)
    if not printed:
        say("[]")
