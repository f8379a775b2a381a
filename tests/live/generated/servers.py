"""Root sessions on the reference server and on a lab's members."""

import contextlib
import json
import socket
import subprocess
from dataclasses import dataclass

import pymysql


def quote(name):
    return "`" + name.replace("`", "``") + "`"


def literal(text):
    return "'" + pymysql.converters.escape_string(text) + "'"


def script_of(statements):
    return "".join(f"{statement};\n" for statement in statements).encode()


@dataclass
class Server:
    """A server in a container. ``prefix`` is the command that runs a program in that container."""

    name: str
    prefix: list
    socket: str
    connection: pymysql.Connection

    def rows(self, statement, *arguments):
        with self.connection.cursor() as cursor:
            cursor.execute(statement, arguments or None)
            return list(cursor.fetchall())

    def raw_rows(self, statement, *arguments):
        """Like :meth:`rows`, but return text as bytes."""
        self.connection.use_unicode = False
        try:
            return self.rows(statement, *arguments)
        finally:
            self.connection.use_unicode = True

    def error_of(self, statement):
        """Run a statement. Return the number of the error with which the server rejects it, or 0."""
        try:
            self.rows(statement)
        except pymysql.MySQLError as error:
            assert self.connection.open, f"{self.name} closed the connection at: {statement}"
            return error.args[0]
        return 0

    def run_client(self, database, script):
        """Run a script with the stock client, and return its error messages."""
        options = ["--user=root", f"--socket={self.socket}", "--default-character-set=utf8mb4", "--force"]
        command = [*self.prefix, "mariadb", "--no-defaults", "--skip-ssl", *options, database]
        return subprocess.run(command, input=script, capture_output=True, check=False).stderr.decode(errors="replace")

    def take_files(self, pattern):
        """Remove the files in the container that match a shell pattern, and return their text."""
        command = [*self.prefix, "sh", "-c", f"cat {pattern}; rm -f {pattern}"]
        return subprocess.run(command, input="", capture_output=True, text=True, check=False).stdout

    def agent_schema(self):
        """Return what a member's agent knows about its definitions."""
        command = [*self.prefix, "curl", "-s", "-m", "30", "http://127.0.0.1:9200/"]
        return json.loads(subprocess.check_output(command, input=b""))["schema"]

    def load(self, database, script):
        errors = self.run_client(database, script)
        assert not errors, f"the stock client failed on {self.name}: {errors[:5000]}"


def _session(timeout_s=900, **options):
    return pymysql.connect(user="root", autocommit=True, ssl_disabled=True, read_timeout=timeout_s, **options)


@contextlib.contextmanager
def open_reference(source):
    with _session(unix_socket=str(source.socket)) as connection:
        yield Server("the reference", ["docker", "exec", "-i", source.container], "/source/socket", connection)


@contextlib.contextmanager
def open_member(params, node, timeout_s=900):
    machine = ["docker", "exec", "-i", f"swarmbook-{params.cluster}-{node}"]
    label = f"label=com.docker.swarm.service.name={params.mariadb_cluster_name}_{node}"
    container = subprocess.check_output([*machine, "docker", "ps", "-qf", label], input="", text=True).strip()
    prefix = [*machine, "docker", "exec", "-i", container]
    path = "/run/mysqld/mysqld.sock"
    near, far = socket.socketpair()
    relay = [*prefix, "socat", "-", f"UNIX-CONNECT:{path}"]
    # In its own session, the relay survives Ctrl-C, so that the temporary databases can still be removed.
    with subprocess.Popen(relay, stdin=far, stdout=far, stderr=subprocess.DEVNULL, start_new_session=True), near:
        far.close()
        with _session(timeout_s, defer_connect=True, init_command="SET time_zone = '+00:00'") as connection:
            connection.connect(near)
            yield Server(node, prefix, path, connection)
