"""Compare `swarmbook alter` and `swarmbook migrate --dump` with a plain ALTER TABLE and a piped dump.

Usage: python -m benchmarks.schema [--only alter index import script cutover] [--gb 1] [--params FILE]

Without --params, it builds a temporary lab. The cutover is compared with a failover after a killed writer.
"""

import argparse
import contextlib
import itertools
import os
import random
import resource
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path

import docker
import pymysql

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.components.health_gate import wait_until_healthy
from swarmbook.components.workload.connections import role_connectors
from swarmbook.params import load_params
from swarmbook.phases.drill.lab import DrillLab
from swarmbook.ssh.commands import sh
from tools.drills.__main__ import temporary_lab

_TABLE = "(id INT PRIMARY KEY, k INT NOT NULL, word VARCHAR(1000) NOT NULL)"
_BEAT = "CREATE OR REPLACE TABLE beat (id INT AUTO_INCREMENT PRIMARY KEY)"


def _swarmbook(verb: str, params: Path, *arguments: str) -> None:
    subprocess.run(
        [sys.executable, "-m", "swarmbook", verb, params, *arguments, "--yes"], check=True, stdout=sys.stderr
    )


def _seconds(action: Callable[[], object]) -> float:
    started = time.monotonic()
    action()
    return time.monotonic() - started


def _longest_pause(
    lab: DrillLab,
    action: Callable[[], object],
    first: Callable[[str], object] | None = None,
    statement: str = "INSERT INTO beat VALUES ()",
) -> float:
    """Return the longest time between two commits during an action. They go to ``first`` until it fails."""
    commits, done, connector = [time.monotonic()], threading.Event(), role_connectors(lab.book, "writer")[0]

    def insert(query: Callable[[str], object]) -> None:
        while not done.wait(0.02):
            query(statement)
            commits.append(time.monotonic())

    def write() -> None:
        with contextlib.suppress(pymysql.Error):
            if first:
                insert(first)
        while not done.is_set():
            with contextlib.suppress(SwarmbookError), contextlib.closing(connector.open()) as session:
                session.query("SET autocommit = 1")
                insert(session.query)

    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    time.sleep(1)
    action()
    time.sleep(8)
    done.set()
    thread.join()
    return max(after - before for before, after in itertools.pairwise([*commits[1:], time.monotonic()]))


def _compare_pauses(lab: DrillLab, options: argparse.Namespace, online: str, plain: str) -> tuple[float, float]:
    """Return the longest pauses of a statement through swarmbook, and of an equivalent plain statement."""
    insert = "INSERT INTO t SELECT seq + {}, seq, CONCAT(MD5(RAND()), REPEAT('x', 148)) FROM seq_1_to_20000"
    rows = map(insert.format, range(0, 10**6, 20_000))
    lab.sql(lab.writer, ";".join([f"CREATE TABLE t {_TABLE}", *rows]))
    _wait_for_readers(lab)
    write = "UPDATE t SET k = k + 1 WHERE id = 1"

    def alter() -> None:
        seconds = _seconds(lambda: _swarmbook("alter", options.params, online))
        print(f"{online}: finished in {seconds:.1f} s", flush=True)

    pause = _longest_pause(lab, alter, statement=write)
    _wait_for_readers(lab)
    return pause, _longest_pause(lab, lambda: lab.sql(lab.writer, plain), statement=write)


def _alter(lab: DrillLab, options: argparse.Namespace) -> tuple[float, float]:
    change = "ALTER TABLE t MODIFY k {} NOT NULL"
    return _compare_pauses(lab, options, online=change.format("BIGINT"), plain=change.format("INT"))


def _index(lab: DrillLab, options: argparse.Namespace) -> tuple[float, float]:
    change = "CREATE INDEX {} ON t (word(200))"
    return _compare_pauses(lab, options, online=change.format("online"), plain=change.format("plain"))


def _dump(gb: float) -> Iterator[str]:
    yield f"CREATE TABLE `t` {_TABLE};\n"
    for start in range(0, int(gb * 1e6), 1000):
        rows = (f"({n},{n},'{random.randbytes(490).hex()}')" for n in range(start, start + 1000))
        yield "INSERT INTO `t` VALUES\n" + ",\n".join(rows) + ";\n"


def _inserts(count: int) -> Iterator[str]:
    yield f"CREATE TABLE t {_TABLE};\n"
    for number in range(count):
        yield f"INSERT INTO t VALUES ({number}, {number}, '{random.randbytes(20).hex()}');\n"  # noqa: S608


def _compare_imports(lab: DrillLab, options: argparse.Namespace, lines: Iterator[str]) -> tuple[float, float]:
    """Return the seconds of an import, and of the same file piped into the writer."""
    client = f"docker exec -i $(docker ps -qf name=galera_{lab.writer}) mariadb app"
    with tempfile.NamedTemporaryFile("w+") as file:
        file.writelines(lines)
        file.seek(0)
        ssh = ["ssh", "-F", str(lab.book.cluster.ssh_config), lab.writer, client]
        piped = _seconds(lambda: subprocess.run(ssh, stdin=file, check=True))
        _clear(lab)
        imported = _seconds(lambda: _swarmbook("migrate", options.params, "--dump", file.name))
        _clear(lab)
    peak_mb = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss / 1024
    print(f"imported in {imported:.1f} s; largest process so far: {peak_mb:.0f} MB", flush=True)
    return imported, piped


def _import(lab: DrillLab, options: argparse.Namespace) -> tuple[float, float]:
    return _compare_imports(lab, options, _dump(options.gb))


def _script(lab: DrillLab, options: argparse.Namespace) -> tuple[float, float]:
    """Measure 5,000 single-row inserts. The time of a script with one row is subtracted from the import's."""
    fixed, _ = _compare_imports(lab, options, _inserts(1))
    imported, piped = _compare_imports(lab, options, _inserts(5000))
    return imported - fixed, piped


def _cutover(lab: DrillLab, options: argparse.Namespace) -> tuple[float, float]:
    sources, receivers = (import_module(f"tests.live.{name}") for name in ("sources", "receivers"))
    os.environ.update(sources.ENVIRONMENT)
    with (
        tempfile.TemporaryDirectory() as folder,
        receivers.outside_address(docker.from_env()) as address,
        sources.mariadb("10.11", address, Path(folder, "source"), *sources.LOGGING, "--gtid-domain-id=99") as source,
    ):
        source.root(f"CREATE DATABASE app; USE app; {_BEAT}")
        source.grant("migrator", "ALL ON *.*")
        source.grant("app", "ALL ON app.*")
        _swarmbook("migrate", options.params, *source.options, "--stage=replicate")
        old = pymysql.connect(
            host=address,
            port=source.port,
            user="app",
            password=sources.PASSWORD.encode(),
            database="app",
            autocommit=True,
        )
        pause = _longest_pause(
            lab, lambda: _swarmbook("migrate", options.params, *source.options, "--stage=cutover"), old.query
        )
    return pause, _longest_pause(lab, lambda: lab.member("kill", lab.writer))


def _wait_for_readers(lab: DrillLab) -> None:
    for node in lab.nodes:
        lab.retry_sql(node, "SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.wsrep_cluster")


def _clear(lab: DrillLab) -> None:
    lab.sql(lab.writer, "DROP TABLE IF EXISTS t")
    _wait_for_readers(lab)
    for node in lab.nodes:
        lab.sql(node, "PURGE BINARY LOGS BEFORE NOW()")
        lab.run(node, sh("sync -f /var/lib/docker"))


def main() -> None:
    """Print each measurement, its baseline and their ratio."""
    measurements = {"alter": _alter, "index": _index, "import": _import, "script": _script, "cutover": _cutover}
    parser = argparse.ArgumentParser(prog="python -m benchmarks.schema")
    parser.add_argument("--only", nargs="+", choices=measurements, default=list(measurements))
    parser.add_argument("--gb", type=float, default=1.0, help="size of the dump")
    parser.add_argument(
        "--params", type=Path, help="parameter file of a disposable lab with the endpoint and binary logs"
    )
    options = parser.parse_args()
    with contextlib.nullcontext(options.params) if options.params else temporary_lab() as options.params:
        for name in options.only:
            with Book("", load_params(options.params)) as book:
                wait_until_healthy(book, "the lab")
                _clear(lab := DrillLab(book, random.Random(1)))
                ours, baseline = measurements[name](lab, options)
                print(f"{name}: {ours:.2f} s against {baseline:.2f} s, ratio {ours / baseline:.3f}", flush=True)


if __name__ == "__main__":
    main()
