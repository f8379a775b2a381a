"""Third-party clients at both endpoints: mariadb, sysbench, mydumper, pt-table-checksum and connection pools.

The tools are Debian's packages. The tests install the latest SQLAlchemy from PyPI and mysql2 from npm.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from .conftest import ADMIN, Lab, until

pytestmark = pytest.mark.long
NODES = ["c1", "c2", "c3"]
WRITER, READER = 3307, 3308
ROWS = 20_000


@pytest.fixture(scope="module")
def lab(make_lab: Callable[..., Lab]) -> Lab:
    return make_lab(NODES, lab_disk_gb=8, endpoint_writer_port=WRITER, endpoint_reader_port=READER, with_endpoint=True)


def endpoint_details(lab: Lab, which: str) -> dict[str, Any]:
    """Return an endpoint's details from ``swarmbook endpoint --json``, with the password."""
    lab.ensure_built()
    found: dict[str, Any] = lab.book("endpoint", "--json").expect(0).json[which]
    return {**found, "password": Path(found["password_file"]).read_text("utf-8").strip()}


def tcp_host(endpoint: dict[str, Any]) -> str:
    """Return the endpoint's host, with 127.0.0.1 for localhost, which some programs treat as a Unix socket.

    These programs do not verify the host name.
    """
    return "127.0.0.1" if endpoint["host"] == "localhost" else str(endpoint["host"])


def settings(lab: Lab, which: str, folder: Path, *, name: bool = True) -> Path:
    """Write a private option file for MariaDB clients. ``name`` turns on host name verification."""
    endpoint = endpoint_details(lab, which)
    file = folder / f"{which}{'' if name else '-plain'}.cnf"
    file.touch(0o600)
    file.write_text(
        f"[client]\nprotocol=tcp\nhost={endpoint['host'] if name else tcp_host(endpoint)}\nport={endpoint['port']}\nuser={endpoint['user']}\npassword={endpoint['password']}\n"
        f"ssl-ca={endpoint['ca']}\n{'ssl-verify-server-cert' if name else ''}\n",
        "utf-8",
    )
    return file


def run(*words: str, seconds: float = 300, env: dict[str, str] | None = None, cwd: Path | None = None) -> str:
    """Run a program that must succeed, and return its output."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=seconds, env={**os.environ, **(env or {})}, cwd=cwd)  # fmt: skip
    assert done.returncode == 0, f"{words[0]} ended with {done.returncode}:\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout + done.stderr


def sql(file: Path, query: str) -> str:
    """Run a query with the mariadb client."""
    return run("mariadb", f"--defaults-file={file}", "--batch", "--skip-column-names", "-e", query, "app").strip()


def writer(lab: Lab) -> str:
    rows = lab.book("status", "--json").json
    return next((row["node"] for row in rows if row["galera"].endswith("writer")), "")


@contextmanager
def sysbench(lab: Lab, folder: Path) -> Iterator[Callable[..., str]]:
    """Create sysbench's tables for the duration of a test. The password is in a file, to keep it out of ``ps``."""
    endpoint, file = endpoint_details(lab, "writer"), folder / "sysbench"
    file.touch(0o600)
    # sysbench requires a client certificate under these file names, although the server does not ask for one.
    pki = lab.folder / "pki" / "database"
    for source, target in (("ca.pem", "cacert.pem"), (f"galera.{ADMIN}.pem", "client-cert.pem"), (f"galera.{ADMIN}.key", "client-key.pem")):  # fmt: skip
        shutil.copy(pki / source, folder / target)
    options = {
        "mysql-host": tcp_host(endpoint), "mysql-port": endpoint["port"], "mysql-user": endpoint["user"], "mysql-password": endpoint["password"],
        "mysql-db": endpoint["database"], "mysql-ssl": "REQUIRED", "threads": 4, "time": 5,
    }  # fmt: skip
    file.write_text("".join(f"{key}={value}\n" for key, value in options.items()), "utf-8")

    def run_sysbench(script: str, verb: str) -> str:
        # sysbench does not read a script's own options from the configuration file.
        arguments = [f"--config-file={file}", "--tables=2", f"--table-size={ROWS // 2}", script, verb]
        output = run("sysbench", *arguments, cwd=folder, env={"LIBMYSQL_PLUGINS": "client_ed25519"})
        assert "FATAL" not in output  # `prepare` exits with 0 after a thread has failed
        return output

    run_sysbench("oltp_read_write", "prepare")
    try:
        yield run_sysbench
    finally:
        run_sysbench("oltp_read_write", "cleanup")


def test_the_mariadb_client_writes_and_reads(lab: Lab, tmp_path: Path) -> None:
    at_writer, at_reader = settings(lab, "writer", tmp_path), settings(lab, "reader", tmp_path)
    assert sql(at_writer, "SELECT @@wsrep_node_name, @@global.read_only").split() == [f"galera-{writer(lab)}", "0"]
    sql(at_writer, "CREATE OR REPLACE TABLE app.seen (id INT PRIMARY KEY); INSERT INTO app.seen VALUES (1), (2)")
    assert sql(at_reader, "SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM app.seen") == "2"
    sql(at_writer, "DROP TABLE app.seen")


def test_sysbench_runs_without_reconnecting(lab: Lab, tmp_path: Path) -> None:
    with sysbench(lab, tmp_path) as bench:
        for script in ("oltp_read_write", "oltp_read_only", "oltp_insert"):
            output = bench(script, "run")
            done = re.search(r"transactions: +(\d+)", output)
            assert done and int(done[1]) > 10, output
            assert re.search(r"reconnects: +0 ", output), output


def test_mydumper_and_myloader_preserve_every_row(lab: Lab, tmp_path: Path) -> None:
    """Dump from a reader, and load through the writer."""
    at_writer, at_reader = settings(lab, "writer", tmp_path), settings(lab, "reader", tmp_path)
    to_writer, to_reader = settings(lab, "writer", tmp_path, name=False), settings(lab, "reader", tmp_path, name=False)
    with sysbench(lab, tmp_path):
        before = sql(at_writer, "CHECKSUM TABLE app.sbtest1, app.sbtest2")
        # Replication to the readers is slightly delayed.
        until(lambda: sql(at_reader, "CHECKSUM TABLE app.sbtest1, app.sbtest2") == before, why="a reader lacks rows")
        # The application's user may not lock all tables. No lock is needed here, because nothing writes meanwhile.
        ca = endpoint_details(lab, "reader")["ca"]
        tls = ["--ssl", f"--ca={ca}"]
        run(
            "mydumper",
            f"--defaults-file={to_reader}",
            *tls,
            "--no-locks",
            "--database=app",
            f"--outputdir={tmp_path / 'dump'}",
        )
        assert len(list((tmp_path / "dump").glob("app.sbtest?.sql"))) == 2
        sql(at_writer, "DROP TABLE app.sbtest1, app.sbtest2")
        run(
            "myloader",
            f"--defaults-file={to_writer}",
            *tls,
            "--database=app",
            "--overwrite-tables",
            "--enable-binlog",
            f"--directory={tmp_path / 'dump'}",
        )
        assert sql(at_writer, "CHECKSUM TABLE app.sbtest1, app.sbtest2") == before
        until(
            lambda: sql(at_reader, "CHECKSUM TABLE app.sbtest1, app.sbtest2") == before, why="a reader has other rows"
        )


def test_a_sqlalchemy_pool_survives_a_switchover(lab: Lab, tmp_path: Path) -> None:
    """With only ``pool_pre_ping`` added to the defaults, every transaction succeeds after at most one retry."""
    endpoint = endpoint_details(lab, "writer")
    python = tmp_path / "venv" / "bin" / "python"
    run(sys.executable, "-m", "venv", str(tmp_path / "venv"))
    run(str(python), "-m", "pip", "install", "-q", "sqlalchemy", "pymysql[ed25519]")
    script = tmp_path / "pool.py"
    script.write_text(POOL, "utf-8")
    with subprocess.Popen(
        [str(python), str(script)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin and process.stdout
        print(json.dumps(endpoint), file=process.stdin, flush=True)
        assert process.stdout.readline().strip() == "works"
        first = writer(lab)
        lab.book("switch-writer", next(node for node in NODES if node != first)).expect(0)
        process.stdin.close()
        output = json.loads(process.stdout.read())
        assert process.wait(60) == 0
    assert output["done"] > 50 and output["twice"] == 0 and output["there"] == output["done"], json.dumps(
        output, indent=1
    )
    assert len(output["members"]) == 2, output


POOL = """
import json, ssl, sys, threading
from sqlalchemy import create_engine, exc, text
from sqlalchemy.engine import URL

to = json.loads(sys.stdin.readline())
url = URL.create("mysql+pymysql", to["user"], to["password"], to["host"], to["port"], to["database"])
tls = ssl.create_default_context(cafile=to["ca"])
engine = create_engine(url, pool_size=4, pool_pre_ping=True, connect_args={"ssl": tls, "connect_timeout": 15})
with engine.begin() as base:
    base.execute(text("CREATE OR REPLACE TABLE pooled (id INT PRIMARY KEY)"))
over, lock, done, twice, members, number = threading.Event(), threading.Lock(), set(), [], set(), iter(range(10**9))

def once(mine):
    with engine.begin() as base:
        base.execute(text("INSERT IGNORE INTO pooled VALUES (:id)"), {"id": mine})
        members.add(base.execute(text("SELECT @@wsrep_node_name")).scalar())

def work():
    while not over.is_set():
        with lock:
            mine = next(number)
        for last in (False, True):
            try:
                once(mine)
                done.add(mine)
                break
            except exc.DBAPIError as error:
                if last:
                    twice.append(str(error))

threads = [threading.Thread(target=work) for _ in range(4)]
for each in threads:
    each.start()
while len(done) < 50:
    over.wait(0.1)
print("works", flush=True)
sys.stdin.read()
before = len(done)
while len(done) < before + 50:
    over.wait(0.1)
over.set()
for each in threads:
    each.join()
with engine.begin() as base:
    there = {row[0] for row in base.execute(text("SELECT id FROM pooled"))}
    base.execute(text("DROP TABLE pooled"))
print(json.dumps({"done": len(done), "twice": len(twice), "there": len(there & done), "members": sorted(members), "errors": twice[:3]}))
"""


def test_pt_table_checksum_finds_a_member_that_differs(lab: Lab, tmp_path: Path) -> None:
    """The tool logs in with an administrator's certificate. Replication runs its checksum statements on each member."""
    lab.ensure_built()
    lab.book("run", "--only", "07", mariadb_admin="checker").expect(0)
    endpoint, pki = endpoint_details(lab, "writer"), lab.folder / "pki" / "database"
    file = tmp_path / "admin.cnf"
    file.touch(0o600)
    file.write_text(
        f"[client]\nprotocol=tcp\nhost={tcp_host(endpoint)}\nport={endpoint['port']}\nuser=checker\nssl-ca={endpoint['ca']}\n"
        f"ssl-cert={pki / 'galera.checker.pem'}\nssl-key={pki / 'galera.checker.key'}\n",
        "utf-8",
    )

    def member(node: str, statements: str) -> str:
        """Run SQL as root on one member."""
        container = f"$(docker ps -q --filter label=com.docker.swarm.service.name=galera_{node})"
        return lab.machine(node).sh(f'docker exec {container} mariadb -N app -e "{statements}"').strip()

    def differing_nodes() -> set[str]:
        """Compare the members, and return the nodes whose rows differ from the writer's."""
        # Without an explicit host, the tool uses a Unix socket and ignores the option file.
        words = [
            "pt-table-checksum",
            f"F={file},h={tcp_host(endpoint)},P={endpoint['port']}",
            "--databases=app",
            "--replicate=app.checksums",
        ]
        output = run(*words, "--recursion-method=none", "--no-check-binlog-format", "--no-version-check")
        rows = [line.split() for line in output.splitlines() if "app.sbtest" in line]
        assert len(rows) == 2 and all(row[1] == "0" and row[3] == str(ROWS // 2) for row in rows), output
        wrong = "SELECT COUNT(*) FROM checksums WHERE tbl LIKE 'sbtest%' AND (this_cnt <> master_cnt OR this_crc <> master_crc)"
        return {node for node in NODES if member(node, wrong) != "0"}

    with sysbench(lab, tmp_path):
        assert differing_nodes() == set()
        other = next(node for node in NODES if member(node, "SELECT @@read_only") == "1")
        change = "SET SESSION wsrep_on = 0; UPDATE sbtest1 SET k = k {} 1 ORDER BY id LIMIT 1"
        member(other, change.format("+"))
        assert differing_nodes() == {other}, "the difference was not found"
        member(other, change.format("-"))
        assert differing_nodes() == set()
        sql(settings(lab, "writer", tmp_path), "DROP TABLE app.checksums")


MYSQL2 = """
const fs = require('fs'), mysql = require('mysql2/promise');
(async () => {
  const to = JSON.parse(fs.readFileSync(0, 'utf8'));
  const pool = mysql.createPool({host: to.host, port: to.port, user: to.user, password: to.password, database: to.database,
                                 ssl: {ca: fs.readFileSync(to.ca)}, connectionLimit: 4});
  await pool.query('CREATE OR REPLACE TABLE noded (id INT PRIMARY KEY)');
  await Promise.all([...Array(100).keys()].map(id => pool.execute('INSERT INTO noded VALUES (?)', [id])));
  const [rows] = await pool.query('SELECT COUNT(*) AS n, @@wsrep_node_name AS member FROM noded');
  await pool.query('DROP TABLE noded');
  await pool.end();
  console.log(JSON.stringify(rows[0]));
})().catch(error => { console.error(error); process.exit(1); });
"""


def test_the_mysql2_client_for_node_connects_with_native_passwords(lab: Lab, tmp_path: Path) -> None:
    """mysql2 does not support ed25519, so the password plugin is changed on the running cluster."""
    lab.ensure_built()
    lab.book("run", "--only", "07", mariadb_password_plugin="mysql_native_password").expect(0)
    endpoint = endpoint_details(lab, "writer")
    run("npm", "install", "--silent", "--no-audit", "--no-fund", "mysql2", cwd=tmp_path)
    (tmp_path / "client.js").write_text(MYSQL2, "utf-8")
    done = subprocess.run(["node", "client.js"], input=json.dumps(endpoint), capture_output=True, text=True, cwd=tmp_path, timeout=120)  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout) == {"n": 100, "member": f"galera-{writer(lab)}"}
    lab.book("run", "--only", "07").expect(0)
