"""Real MariaDB and MySQL servers to migrate from. They listen only on an address of a test's own network."""

import contextlib
import secrets
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pymysql
from pymysql.constants import CLIENT

from .conftest import ROOT, free_ports, until
from .receivers import server

PASSWORD = secrets.token_hex(8) + "'\\ é"
ENVIRONMENT = {"SOURCE_PASSWORD": PASSWORD}
LOGGING = ("--log-bin=binlog", "--binlog-format=ROW", "--log-slave-updates")


@dataclass
class Source:
    host: str
    port: int
    socket: Path
    #: The command that runs the dump program, either directly or through `docker exec`.
    dumper: list
    container: str = ""
    #: The parameters that let swarmbook connect, with or without verification.
    tls: dict = field(default_factory=lambda: {"migrate_tls": "optional"})

    @property
    def options(self):
        tls = [word for name, value in self.tls.items() for word in ("-p", f"{name}={value}")]
        return ["--from", f"migrator@{self.host}:{self.port}", "--password", "env:SOURCE_PASSWORD", *tls]

    def root(self, statements):
        """Run statements as root, and return the rows of the last statement."""
        login = {"user": "root", "autocommit": True, "client_flag": CLIENT.MULTI_STATEMENTS, "ssl_disabled": True}
        with pymysql.connect(unix_socket=str(self.socket), **login) as connection, connection.cursor() as cursor:
            cursor.execute(statements)
            while cursor.nextset():
                pass
            return list(cursor.fetchall())

    def connect(self, user, database):
        login = {"user": user, "password": PASSWORD.encode(), "autocommit": True, "ssl_disabled": True}
        return pymysql.connect(host=self.host, port=self.port, database=database, **login)

    def restart(self):
        subprocess.run(["docker", "restart", "--time=60", self.container], check=True, capture_output=True)
        self.wait()

    def wait(self):
        def answers():
            with contextlib.suppress(pymysql.OperationalError):
                return self.root("SELECT 1 FROM mysql.user")

        until(answers, pause=0.5)
        return self

    def grant(self, user, privileges):
        password = pymysql.converters.escape_string(PASSWORD)
        self.root(f"CREATE USER IF NOT EXISTS {user} IDENTIFIED BY '{password}'; GRANT {privileges} TO {user}")

    def dump(self, *options):
        return subprocess.check_output(
            [*self.dumper, "--user=root", "--routines", "--events", "--default-character-set=utf8mb4", *options]
        )


def galera_image(series):
    code = (
        "from swarmbook.docker.host_engine import ensure_engine; from swarmbook.images import ensure_image, pins; "
        "from swarmbook.params import Params; "
        f"print(ensure_image(ensure_engine(), pins.recipe_of(Params(mariadb_version='{series}'), 'galera'))[0])"
    )
    return subprocess.check_output([sys.executable, "-c", code], text=True).split()[-1]


def self_signed(file, address):
    """Write a certificate for an address, and its key beside it."""
    options = f"req -x509 -newkey rsa:2048 -nodes -subj /CN={address} -addext subjectAltName=IP:{address}".split()
    files = ["-out", file, "-keyout", file.with_suffix(".key")]
    subprocess.run(["openssl", *options, *files], check=True, capture_output=True)
    return file


@contextlib.contextmanager
def mariadb(series, address, folder, *options, verified=False):
    """Run Debian's MariaDB server, without swarmbook's settings and plugins. ``verified`` gives it a certificate."""
    folder.mkdir(exist_ok=True)
    if verified:
        options += ("--ssl-cert=/source/source.pem", "--ssl-key=/source/source.key")
        certificate = self_signed(folder / "source.pem", address)
    (port,) = free_ports(1)
    script = """common='--no-defaults --user=root --datadir=/source/data --innodb-log-file-size=32M --debug-no-sync'
        [ -d /source/data ] || mariadb-install-db $common --skip-test-db --auth-root-authentication-method=normal --skip-name-resolve --force
        exec mariadbd $common --socket=/source/socket --pid-file=/tmp/pid --log-error=/source/log --skip-name-resolve "$@" """
    run = [
        "docker",
        "run",
        "-d",
        "--rm",
        "--no-healthcheck",
        "--network=host",
        f"--volume={folder}:/source",
        "--entrypoint=sh",
    ]
    arguments = [galera_image(series), "-c", script, "-", f"--bind-address={address}", f"--port={port}", *options]
    container = subprocess.check_output([*run, *arguments], text=True).strip()
    try:
        dumper = ["docker", "exec", container, "mariadb-dump", "--socket=/source/socket"]
        source = Source(address, port, folder / "socket", dumper, container)
        if verified:
            source.tls = {"migrate_ca": str(certificate)}
        yield source.wait()
    finally:
        subprocess.run(["docker", "rm", "-fv", container], capture_output=True, check=False)


@contextlib.contextmanager
def mysql(series, folder, *options):
    """Run conda-forge's MySQL server on the loopback interface."""
    programs, (port,) = ROOT / ".venv-mysql" / series, free_ports(1)
    if not programs.exists():
        packages = ["mysql=5.7"] if series == "5.7" else [f"mysql-server={series}", f"mysql-client={series}"]
        subprocess.run(["micromamba", "create", "-qy", "-p", programs, "-c", "conda-forge", *packages], check=True)
    command = [programs / "bin/mysqld", "--no-defaults", "--user=root", f"--datadir={folder}/data"]
    command += [f"--tmpdir={folder}"]
    subprocess.run([*command, "--initialize-insecure"], check=True, capture_output=True)
    command += [
        f"--socket={folder}/socket",
        "--bind-address=127.0.0.1",
        f"--port={port}",
        "--loose-mysqlx=OFF",
        *options,
    ]
    command += ["--log-bin=binlog", "--server-id=1", "--gtid-mode=ON", "--enforce-gtid-consistency"]
    with server(command, "127.0.0.1", port, folder / "log"):
        dumper = [programs / "bin/mysqldump", "--no-defaults", f"--socket={folder}/socket"]
        yield Source("127.0.0.1", port, folder / "socket", dumper).wait()
