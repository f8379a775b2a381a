"""The database sessions of ``swarmbook sql``."""

import contextlib
import secrets
from collections.abc import Iterator
from typing import Any

lazy import pymysql
lazy from pymysql.constants import CLIENT, FIELD_TYPE

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import serving_writer_with_status
from swarmbook.components.galera.members import member_name, running_containers_probe, service_name
from swarmbook.components.galera.root_session import socket_command
from swarmbook.components.galera.sql import address_of, application_password
from swarmbook.ssh.channel import CommandStreams, Output, Sink
from swarmbook.ssh.commands import Script, sh
lazy from swarmbook.net.sql import Connection, Content, Recording, connect_through_stream
lazy from swarmbook.net.tls import FixedHostnameContext
lazy from swarmbook.state.pki import Purpose

#: Reads the password and the statements from standard input. The client starts only when the input is complete, because
#: it would execute a statement that a lost connection has truncated.
_BATCH_SCRIPT = """IFS= read -r MYSQL_PWD && export MYSQL_PWD && file=$(mktemp) || exit 3
exec 3> "$file" 4< "$file"
rm "$file"
cat >&3 && [ "$(stat -L -c %s /dev/fd/4)" = @{size} ] || { echo 'the input was truncated' >&2; exit 3; }
exec timeout @{seconds} @{client} <&4"""

_PROMPT_SCRIPT = """rm -f "$0"
export MYSQL_PWD=@{password} MYSQL_HISTFILE=/dev/null LANG=C.UTF-8
exec @{client}
"""

_NOT_READY = "(SELECT VARIABLE_VALUE = 'OFF' FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'wsrep_ready')"


def _json_types() -> dict[Any, Any]:
    """Return the converters for the types that JSON can represent. All other values keep the server's text."""
    integers = (FIELD_TYPE.TINY, FIELD_TYPE.SHORT, FIELD_TYPE.INT24, FIELD_TYPE.LONG, FIELD_TYPE.LONGLONG)
    return dict.fromkeys(integers, int) | dict.fromkeys((FIELD_TYPE.FLOAT, FIELD_TYPE.DOUBLE), float)


class Client:
    """A login to one member, by default the writer, as the application's account or as root."""

    def __init__(self, book: Book, member: str | None, *, root: bool) -> None:
        params = book.params
        if not root and not params.mariadb_user:
            raise UsageError(
                "the cluster has no application account (mariadb_user)", next="swarmbook sql PARAMS --root"
            )
        if member:
            node = _node_of(book, member)
            self._container = _running_container(book, node)
        else:
            node, agent = serving_writer_with_status(book)
            self._container = agent.container
        self._book = book
        self._root = root
        self._host = book.fleet[node]
        self._password = ""
        if not root:
            with book.cluster.read_only():
                self._password = application_password(book).reveal()
        # Without a quorum, a member answers SELECT only with dirty reads. They disable wsrep_sync_wait.
        self._setup = f"SET SESSION wsrep_dirty_reads = {_NOT_READY if member else 'OFF'}"
        if root:
            # Root ignores read_only, so make the session itself read-only on a member that must not accept writes.
            self._setup += ", tx_read_only = (@@read_only NOT IN ('0', 'OFF'))"

    def _command(self, *options: str) -> list[str]:
        params = self._book.params
        login = ["--user=root"]
        if not self._root:
            # The account requires TLS even on the container's own socket, where there is no server to verify.
            tls = ["--ssl", "--skip-ssl-verify-server-cert"]
            login = [f"--user={params.mariadb_user}", f"--database={params.mariadb_database}", *tls]
        # A script must not run programs or read files in the member's container.
        limits = ["--loose-sandbox", "--local-infile=0"]
        session = ["--default-character-set=utf8mb4", "--skip-reconnect", f"--init-command={self._setup}"]
        return ["mariadb", *login, *limits, *session, *options]

    def _in_container(self, script: Script) -> Script:
        return sh("docker exec -i @{container} sh -c @{script}", container=self._container, script=script)

    def run(self, statements: bytes, sink: Sink, *, table: bool) -> Output:
        """Run statements with the member's own ``mariadb`` client, and pass its output to ``sink``."""
        client = self._command("--table" if table else "--batch", "--comments", "--loose-skip-print-query-on-error")
        seconds = self._book.params.wait_timeout
        script = sh(_BATCH_SCRIPT, size=len(statements), seconds=seconds, client=client)
        flow = CommandStreams([f"{self._password}\n".encode(), statements], sink)
        return self._host.run(self._in_container(script), check=False, quiet=True, flow=flow)

    def prepare_prompt(self) -> list[str]:
        """Return the ``ssh`` command that opens a prompt. It can be used once.

        The terminal occupies standard input, so the password goes ahead, in a private file in the container's memory.
        """
        client = self._command(f"--prompt=\\u@{self._host.name} [\\d]> ")
        script = sh(_PROMPT_SCRIPT, password=self._password, client=client)
        file = f"/run/galera/prompt-{secrets.token_hex(8)}"
        store = sh("umask 077; cat > @{file} || exit; (sleep 60; rm -f @{file}) > /dev/null 2>&1 &", file=file)
        self._host.run(self._in_container(store), quiet=True, flow=CommandStreams([script.encode()]))
        ssh = ["ssh", "-t", "-o", "LogLevel=ERROR", "-F", str(self._book.cluster.ssh_config), self._host.name]
        sudo = [] if self._host.node.user == "root" else ["sudo", "-n"]
        return [*ssh, *sudo, "docker", "exec", "-it", self._container, "sh", file]

    def results(self, statements: bytes) -> Iterator[list[dict[str, Any]]]:
        """Run statements, and yield the rows of each statement that returns a result set."""
        with self._connect() as connection, connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute(statements)
            while True:
                if cursor.description:
                    yield list(cursor.fetchall())
                if not cursor.nextset():
                    return

    @contextlib.contextmanager
    def _connect(self) -> Iterator[Any]:
        params = self._book.params
        options: dict[str, Any] = {
            "autocommit": True,
            "init_command": self._setup,
            "client_flag": CLIENT.MULTI_STATEMENTS,
            "conv": pymysql.converters.encoders | _json_types(),
            "read_timeout": params.wait_timeout,
            "write_timeout": params.wait_timeout,
        }
        with contextlib.ExitStack() as stack:
            recording = Recording(self._book.transcript, self._host.name, Content.USER_DATA)
            if self._root:
                stream = stack.enter_context(self._host.stream(*socket_command(self._container), is_relay=True))
                connection = connect_through_stream(stream, recording, params.wait_timeout, **options)
            else:
                ca = self._book.authority(Purpose.DATABASE)
                connection = Connection(
                    recording,
                    host="127.0.0.1",
                    port=stack.enter_context(self._host.forward(address_of(self._book, self._host.name), 3306)),
                    ssl=FixedHostnameContext.of(member_name(params, self._host.name), ca.bundle),
                    user=params.mariadb_user,
                    password=self._password.encode(),
                    database=params.mariadb_database,
                    **options,
                )
            yield stack.enter_context(connection)


def _running_container(book: Book, node: str) -> str:
    containers = book.fleet[node].ask(running_containers_probe(service_name(book.params, node)), quiet=True)
    if not containers:
        raise WorldError(
            f"the member on {node} is not running", where=node, next="swarmbook status PARAMS", code=Code.MEMBER_DOWN
        )
    return containers[0]


def _node_of(book: Book, member: str) -> str:
    for node in book.params.members():
        if member in (node, member_name(book.params, node)):
            return node
    raise UsageError(
        f"there is no member {member}",
        wanted=", ".join(book.params.members()),
        next="swarmbook status PARAMS",
        code=Code.NODE_UNKNOWN,
    )
