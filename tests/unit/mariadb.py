"""A temporary standalone MariaDB server on a Unix socket."""

import contextlib
import getpass
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from swarmbook.components.sql.server import Server
from swarmbook.net.sql import Connection, Recording
from tests.live.conftest import until


@dataclass(frozen=True)
class Standalone:
    socket: str

    def client(self, script: str) -> str:
        """Give a script to the stock client, and return its output."""
        command = ["mariadb", "--no-defaults", f"--socket={self.socket}", "-uroot", "--default-character-set=utf8mb4"]
        return subprocess.check_output([*command, "-N"], input=script, text=True).strip()

    @contextlib.contextmanager
    def session(self, user: str = "root", recording: Recording | None = None) -> Iterator[Server]:
        with Connection(recording, unix_socket=self.socket, user=user, autocommit=True, ssl_disabled=True) as link:
            yield Server(link, "a test server")


@contextlib.contextmanager
def standalone_server(*server_options: str) -> Iterator[Standalone]:
    with tempfile.TemporaryDirectory() as folder:
        options = ["--no-defaults", f"--user={getpass.getuser()}", f"--datadir={folder}/data"]
        # A server that starts deletes the temporary tables of all servers that share its tmpdir.
        options += [f"--tmpdir={folder}"]
        options += ["--innodb-log-file-size=8M", "--loose-innodb-buffer-pool-size-max=128M"]
        install = ["mariadb-install-db", *options, "--force", "--skip-test-db"]
        subprocess.run([*install, "--auth-root-authentication-method=normal"], check=True, stdout=subprocess.DEVNULL)
        socket = Path(folder, "socket")
        start = ["mariadbd", *options, f"--socket={socket}", "--skip-networking", "--character-set-server=utf8mb4"]
        start += ["--innodb-flush-log-at-trx-commit=0", *server_options]
        with subprocess.Popen(start, stderr=subprocess.DEVNULL) as process:
            try:
                until(socket.exists)
                yield Standalone(str(socket))
            finally:
                process.kill()
