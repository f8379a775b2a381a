"""Run plain MariaDB servers in one container without a network, and connect to them through Unix sockets."""

import contextlib
import re
import shlex
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pymysql

from swarmbook.docker.containers import exec_in_container

from .conftest import until

#: The number of the server without Galera. The nodes are numbered from 1.
STANDALONE = 0
#: Seconds after which a statement counts as hung.
STATEMENT_S = 300
_DATA = "/var/lib/galera"
#: Holds the sockets, logs and exit statuses. It is shared with the test's process.
_SHARED = "/run/shared"
#: These options only make a start quicker.
_OPTIONS = [
    "--no-defaults",
    "--user=root",
    "--debug-no-sync",
    "--innodb-log-file-size=8M",
    "--innodb-use-native-aio=0",
    "--skip-name-resolve",
    "--skip-ssl",
    "--skip-stack-trace",
]
_GALERA_OPTIONS = [
    "--wsrep-on=ON",
    "--binlog-format=ROW",
    "--innodb-autoinc-lock-mode=2",
    "--wsrep-sst-method=position",
]
#: Every node begins with a copy of the same data, so a state transfer passes on only the position.
_SST_SCRIPT = f"""#!/bin/bash
if [[ $* =~ --gtid\\ ([^ ]+) ]]; then
    # The donor sends credentials. The transfer fails if the script exits before they are written.
    cat > /dev/null
    position=${{BASH_REMATCH[1]}}
    [[ $* =~ --gtid-domain-id\\ ([0-9]+) ]]
    echo "$position ${{BASH_REMATCH[1]}}" > {_DATA}/position
    echo "done $position"
else
    echo 'ready nowhere'
    cat {_DATA}/position
fi
"""
_STOCK_OPTIONS = ["--wsrep-provider=/usr/lib/galera/libgalera_smm.so"]
_CORRECTED_OPTIONS = [
    "--wsrep-provider=/usr/lib/galera/safe_ddl.so",
    "--plugin-load-add=prefer_innodb",
    "--plugin-load-add=force_binlog",
]
#: A busy computer must not make a node leave.
_PROVIDER_OPTIONS = "gcache.size=4M;evs.suspect_timeout=PT60S;evs.inactive_timeout=PT90S;gmcast.peer_timeout=PT60S"
#: Galera keeps an event's status and a table's next AUTO_INCREMENT value different on purpose.
_LOCAL_CLAUSES = re.compile(r" (ENABLE|DISABLE ON SLAVE|DISABLE)(?= DO )| AUTO_INCREMENT=\d+")
#: The column Grantor is left out, because it names the account only on the node that received the grant.
_OBJECT_GRANTS = (
    "SELECT Host, Db, User, Table_name, Table_priv, Column_priv FROM tables_priv ORDER BY 1, 2, 3, 4; "
    "SELECT Host, Db, User, Routine_name, Routine_type, Proc_priv FROM procs_priv ORDER BY 1, 2, 3, 4, 5"
)


def port_of(number: int) -> int:
    """Return a server's port inside the container."""
    return 3300 + number


class Servers:
    """The servers of one container. :meth:`running` starts a new group of them."""

    def __init__(self, container: Any, shared: Path, *, corrections: bool) -> None:
        self._container = container
        self._shared = shared
        self._galera_options = _GALERA_OPTIONS + (_CORRECTED_OPTIONS if corrections else _STOCK_OPTIONS)
        #: Each server's options, and the first node of its cluster.
        self._servers: dict[int, tuple[Sequence[str], int | None]] = {}

    def prepare(self) -> None:
        """Create the data folder that every server copies. It has the empty database ``test``."""
        install = ["mariadb-install-db", *_OPTIONS, "--auth-root-authentication-method=normal", "--skip-test-db"]
        self._sh(f"{shlex.join(install)} --force --datadir={_DATA}/empty; mkdir {_DATA}/empty/test")
        script = "/usr/bin/wsrep_sst_position"
        self._sh(f"printf %s {shlex.quote(_SST_SCRIPT)} > {script}; chmod +x {script}; mkfifo {_DATA}/position")
        # A node's first start creates Galera's tables.
        with self.running(nodes=1):
            self._stop(1)
            self._sh(f"cd {_DATA}; rm -r empty; mv servers/1 empty")

    @contextlib.contextmanager
    def running(self, nodes: int, options: Sequence[str] = (), *, standalone: bool = False) -> Iterator[None]:
        """Run a new cluster, and optionally a standalone server. All of them get the same options."""
        numbers = range(STANDALONE if standalone else 1, nodes + 1)
        self._sh(f"rm -rf {_SHARED}/*; cd {_DATA}; rm -rf servers uncompared; mkdir servers uncompared")
        try:
            for number in numbers:
                self.add(number, options, first_node=None if number == STANDALONE else 1)
            yield
        finally:
            self._kill_all()

    def add(self, number: int, options: Sequence[str], *, first_node: int | None = None) -> None:
        """Start one more server, with empty data, while a group is :meth:`running`.

        Args:
            first_node: The node that bootstraps the server's cluster, or None for a server without Galera.
        """
        self._servers[number] = options, first_node
        self._sh(f"cp -a {_DATA}/empty {_DATA}/servers/{number}")
        self._start(number)

    def add_pair(self, first: int, first_options: Sequence[str], second_options: Sequence[str]) -> None:
        """Start a cluster of two more nodes. The second gets the first's data, which holds the server ID for its GTIDs."""
        self.add(first, first_options, first_node=first)
        self._stop(first)
        self._sh(f"cp -a {_DATA}/servers/{first} {_DATA}/servers/{first + 1}")
        self._servers[first + 1] = second_options, first
        self._start(first)
        self._start(first + 1)

    def shared_folder(self, name: str) -> tuple[Path, str]:
        """Create a folder, and return its path here and in the container."""
        (self._shared / name).mkdir()
        return self._shared / name, f"{_SHARED}/{name}"

    def socket(self, number: int) -> str:
        """Return the path of a server's socket in the container."""
        return f"{_SHARED}/{number}.socket"

    def local_socket(self, number: int) -> str:
        """Return the path of a server's socket on this computer."""
        return str(self._shared / f"{number}.socket")

    @property
    def exec_prefix(self) -> list[str]:
        """The command that runs a program in the container."""
        return ["docker", "exec", "-i", self._container.id]

    def restart(self, number: int) -> None:
        """Restart a node other than the first."""
        self._stop(number)
        self._start(number)

    def connect(self, number: int, user: str = "root", **options: Any) -> pymysql.Connection:
        """Open a connection that returns every value as bytes. ``options`` are further arguments for PyMySQL."""
        defaults = {
            "database": "test",
            "autocommit": None,
            "conv": {},
            "use_unicode": False,
            "read_timeout": STATEMENT_S,
        }
        return pymysql.connect(unix_socket=self.local_socket(number), user=user, **defaults | options)

    def accepts_connections(self, number: int) -> bool:
        try:
            self.connect(number).close()
        except pymysql.OperationalError:
            return False
        return True

    def status(self, number: int, name: str) -> str:
        with self.connect(number) as connection, connection.cursor() as cursor:
            cursor.execute(f"SHOW STATUS LIKE '{name}'")
            return cursor.fetchone()[1].decode()

    def last_gtid_number(self, number: int) -> int:
        """Return the sequence number of the node's last GTID, once it has applied all changes."""
        with self.connect(number) as connection, connection.cursor() as cursor:
            cursor.execute("SET wsrep_sync_wait = 15")
            cursor.execute("SELECT CAST(WSREP_LAST_SEEN_GTID() AS CHAR) FROM mysql.global_priv LIMIT 1")
            return int(cursor.fetchone()[0].split(b"-")[-1])

    def exit_status(self, number: int) -> int | None:
        """Return the server's exit status, or None while it runs."""
        path = self._shared / f"{number}.status"
        text = path.read_text() if path.exists() else ""
        return int(text) if text else None

    def dump(self, number: int) -> list[str]:
        """Return the node's accounts, definitions and rows, once it has applied all changes."""
        client = f"--no-defaults --socket={_SHARED}/{number}.socket --skip-ssl"
        dump = f"mariadb-dump {client} --skip-comments --skip-lock-tables --skip-extended-insert --hex-blob"
        output = self._sh(
            f"mariadb {client} -e 'SET GLOBAL wsrep_sync_wait = 15'; "
            f"{dump} --routines --events test; "
            f"{dump} --no-create-info mysql global_priv db roles_mapping; "
            f"mariadb {client} mysql -e '{_OBJECT_GRANTS}'"
        )
        # The rows of a table without a primary key have no defined order.
        lines = _LOCAL_CLAUSES.sub("", output).splitlines()
        return sorted(lines, key=lambda line: line if line.startswith("INSERT") else "")

    def export(self, number: int, target: Path) -> None:
        """Copy an idle server's datadir, as a crash would leave it, for the user mysql."""
        self._sh(f"cp -a {_DATA}/servers/{number} {_SHARED}/export; chown -R mysql: {_SHARED}/export")
        subprocess.run(["mv", "-T", self._shared / "export", target], check=True)

    def crash_copy(self, number: int) -> tuple[Path, str]:
        """Copy an idle node's datadir as a crash would leave it. Return the copy, and InnoDB's position in it."""
        options = [*_OPTIONS, *self._node_options(number, number), *(f"--{name}" for name in self._servers[number][0])]
        copy = f"{_SHARED}/crashed"
        output = self._sh(
            f"rm -rf {copy}; cp -a {_DATA}/servers/{number} {copy}; "
            f"mariadbd {shlex.join(options)} --datadir={copy} --socket={copy}/socket --skip-networking --wsrep-recover 2>&1"
        )
        return self._shared / "crashed", re.findall(r"Recovered position: (\S+)", output)[-1]

    def logs(self) -> str:
        """Return the end of each server's log."""
        return self._sh(f"tail -v -n 40 {_SHARED}/*.log")

    def errors(self) -> str:
        """Return the last errors in each server's log."""
        return self._sh(f"cd {_SHARED}; for log in *.log; do grep -aH ERROR $log | tail -n 3 | cut -c -400; done")

    def _start(self, number: int) -> None:
        files = f"{_SHARED}/{number}"
        options, first_node = self._servers[number]
        command = [
            "mariadbd",
            *_OPTIONS,
            f"--datadir={_DATA}/servers/{number}",
            f"--socket={files}.socket",
            "--bind-address=127.0.0.1",
            f"--port={port_of(number)}",
            *(["--server-id=2"] if first_node is None else self._node_options(number, first_node)),
            *(f"--{option}" for option in options),
        ]
        server = f"{shlex.join(command)} & echo $! > {files}.pid; wait $!; echo $? > {files}.status"
        self._sh(f"rm -f {files}.status; (set +e; {server}) >> {files}.log 2>&1 &")
        until(lambda: self._is_ready(number), why=self.logs)

    def _node_options(self, number: int, first_node: int) -> list[str]:
        address = f"127.0.0.1:45{number}0"
        peers = "" if number == first_node else f"127.0.0.1:45{first_node}0"
        return [
            *self._galera_options,
            f"--wsrep-cluster-address=gcomm://{peers}",
            f"--wsrep-node-address={address}",
            f"--wsrep-provider-options={_PROVIDER_OPTIONS};gmcast.listen_addr=tcp://{address}",
        ]

    def _is_ready(self, number: int) -> bool:
        assert self.exit_status(number) is None, self.logs()
        try:
            wsrep_ready = self.status(number, "wsrep_ready")
        except pymysql.OperationalError:
            # A starting node refuses connections at first, and can also close them.
            return False
        _, first_node = self._servers[number]
        return first_node is None or wsrep_ready == "ON"

    def _stop(self, number: int) -> None:
        self._sh(f"kill $(cat {_SHARED}/{number}.pid)")
        until(lambda: self.exit_status(number) is not None, why=self.logs)

    def _kill_all(self) -> None:
        started = [int(path.stem) for path in self._shared.glob("*.pid")]
        files = " ".join(f"{number}.pid" for number in started if self.exit_status(number) is None)
        self._sh(f"cd {_SHARED}; for file in {files}; do kill -9 $(cat $file) || true; done")
        until(lambda: all(self.exit_status(number) is not None for number in started))

    def _sh(self, script: str) -> str:
        code, output = exec_in_container(self._container.client.api, self._container.id, ["sh", "-ec", script])
        text = output.decode(errors="backslashreplace")
        assert code == 0, f"{script}\n{text}"
        return text


@contextlib.contextmanager
def servers_of(docker: Any, image: str, *, corrections: bool) -> Iterator[Servers]:
    """Run a container of a member's image. The servers load the corrections only if ``corrections`` is true."""
    # The path of a Unix socket must be short, which pytest's temporary folders are not.
    with tempfile.TemporaryDirectory() as shared:
        container = docker.containers.run(
            image,
            entrypoint=["sleep", "infinity"],
            detach=True,
            init=True,
            network_mode="none",
            healthcheck={"test": ["NONE"]},
            tmpfs={_DATA: ""},
            volumes={shared: {"bind": _SHARED}},
        )
        try:
            servers = Servers(container, Path(shared), corrections=corrections)
            servers.prepare()
            yield servers
        finally:
            container.remove(force=True, v=True)
