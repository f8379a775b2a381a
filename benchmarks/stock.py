"""Compare swarmbook's cluster with three stock Galera servers behind a plain HAProxy, on the same lab nodes.

Usage: python -m benchmarks.stock [--repeat 4] [--seconds 20] [--kills 3] [--out bench-results/]

Measures sysbench oltp_read_write, each program's CPU time, and the write pause after the writer is killed. Clients use
the proxy on a node that is not the writer. Docker is stopped while the stock cluster is measured, so that it does not
pay for swarmbook's services. Writes OUT/stock.json. A missed target is reported, but is not a failure.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import signal
import statistics
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

import pymysql
import yaml

from benchmarks.operate import parse_transaction_rate
from benchmarks.sizing import sysbench, write_client_files
from benchmarks.stock_cluster import PROXY_PORT, install_stock_cluster
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.workload.connections import login_of
from swarmbook.params import load_params
from swarmbook.ssh.commands import Script, sh
from swarmbook.state.pki import Purpose
from tools.lab import columns, describe_machine, interrupt, new_lab

_WRITER_PORT = 3307
_PARAMS = {
    "with_endpoint": True,
    "endpoint_writer_port": _WRITER_PORT,
    "mariadb_binlog_days": 1,
    "mariadb_buffer_pool": "256M",
    # sysbench's threads fail when they load the ed25519 plugin at the same time.
    "mariadb_password_plugin": "mysql_native_password",
    # The firewall would block the stock servers' ports.
    "firewall": "never",
}
_TARGET_RATIO = 0.9
_ROWS_PER_TABLE = 25_000
_THREADS = 8
_WARM_UP_S = 5
#: Seconds for the members to reach their final timeouts after a membership change.
_SETTLE_S = 20
_TIMEOUT_S = 300
#: The number of commits after a kill that show that the pause is over.
_COMMITS_AFTER_KILL = 100
_WRITER_OF_THREE = """SELECT SUBSTRING_INDEX(@@wsrep_node_name, '-', -1) FROM information_schema.GLOBAL_STATUS
WHERE VARIABLE_NAME = 'wsrep_cluster_size' AND VARIABLE_VALUE = 3"""


@dataclass
class Side:
    """One of the two clusters, and its measurements."""

    name: str
    port: int
    #: Runs on every node before this cluster is measured.
    select: Script
    kill: Script
    rates: list[float] = field(default_factory=list)
    pauses_s: list[float] = field(default_factory=list)
    #: For each sysbench run, the milliseconds of CPU time per transaction, by program.
    cpu_ms: list[dict[str, float]] = field(default_factory=list)


def _connect(book: Book, side: Side, address: str) -> Any:
    login = login_of(book)
    return pymysql.connect(
        host=address,
        port=side.port,
        user=login.user,
        password=login.password.reveal(),
        database=login.database,
        ssl_ca=str(book.authority(Purpose.DATABASE).file),
        autocommit=True,
        read_timeout=30,
    )


def _wait_for_writer(book: Book, side: Side) -> str:
    """Wait until the cluster has three members and every proxy reaches the same one. Return that member's node."""
    deadline = time.monotonic() + _TIMEOUT_S
    while time.monotonic() < deadline:
        answers = set()
        with contextlib.suppress(pymysql.MySQLError):
            for node in book.nodes:
                with _connect(book, side, node.private_address) as connection, connection.cursor() as cursor:
                    cursor.execute(_WRITER_OF_THREE)
                    answers.add(cursor.fetchone())
            if len(answers) == 1 and None not in answers:
                return str(answers.pop()[0])
        time.sleep(1)
    raise TimeoutError(f"the {side.name} cluster has no writer with three members")


def _proxy_address(book: Book, writer: str) -> str:
    return next(node.private_address for node in book.nodes if node.name != writer)


def _settle(book: Book, side: Side) -> None:
    _wait_for_writer(book, side)
    time.sleep(_SETTLE_S)


def _cpu_ticks(book: Book) -> Counter[str]:
    """Return the CPU time of the processes on all nodes, by program."""
    ticks: Counter[str] = Counter()
    for node in book.nodes:
        output = book.fleet[node.name].run(sh("cat /proc/[0-9]*/stat"), check=False)
        for line in output.stdout.splitlines():
            program, _, fields = line.partition("(")[2].rpartition(")")
            user, system = fields.split()[11:13]
            ticks[program] += int(user) + int(system)
    return ticks


def measure_throughput(book: Book, side: Side, folder: Path, seconds: int) -> None:
    """Run sysbench once, and add its rate and CPU times to ``side``. The first call also loads the data."""
    address = _proxy_address(book, _wait_for_writer(book, side))
    options = [f"--mysql-host={address}", f"--mysql-port={side.port}", f"--threads={_THREADS}"]
    if not side.rates:
        sysbench(folder, _ROWS_PER_TABLE, "prepare", *options)
    sysbench(folder, _ROWS_PER_TABLE, "run", *options, f"--time={_WARM_UP_S}")
    before = _cpu_ticks(book)
    rate = parse_transaction_rate(sysbench(folder, _ROWS_PER_TABLE, "run", *options, f"--time={seconds}"))
    used = _cpu_ticks(book) - before
    ms_per_tick = 1000 / os.sysconf("SC_CLK_TCK")
    cpu_ms = {program: round(ticks * ms_per_tick / (rate * seconds), 2) for program, ticks in used.most_common(6)}
    side.rates.append(rate)
    side.cpu_ms.append(cpu_ms)
    print(f"{side.name}: {rate:.1f} transactions per second; CPU ms per transaction: {cpu_ms}", flush=True)


def measure_pause(book: Book, side: Side) -> None:
    """Kill the writer while a client commits, and add the longest time between two commits to ``side``."""
    writer = _wait_for_writer(book, side)
    address = _proxy_address(book, writer)
    commits: list[float] = []
    after_kill = 0
    deadline = time.monotonic() + _TIMEOUT_S
    with ThreadPoolExecutor() as pool:
        kill = pool.submit(book.fleet[writer].run, sh("sleep 2; @!{kill}", kill=side.kill))
        while after_kill < _COMMITS_AFTER_KILL:
            if time.monotonic() > deadline:
                raise TimeoutError(f"the {side.name} cluster did not resume commits")
            with contextlib.suppress(pymysql.MySQLError), _connect(book, side, address) as connection:
                while after_kill < _COMMITS_AFTER_KILL:
                    connection.query("INSERT INTO sbtest1 (k) VALUES (0)")
                    commits.append(time.monotonic())
                    after_kill += kill.done()
                    time.sleep(0.01)
            time.sleep(0.05)
        kill.result()
    side.pauses_s.append(max(later - earlier for earlier, later in pairwise(commits)))
    print(f"{side.name}: writes paused for {side.pauses_s[-1]:.1f} s", flush=True)
    _settle(book, side)


def compare(book: Book, folder: Path, *, repeat: int, seconds: int, kills: int) -> tuple[Side, Side]:
    """Measure both clusters in the order A B B A, which cancels a steady drift in the computer's speed."""
    ours = Side(
        name="swarmbook",
        port=_WRITER_PORT,
        select=sh("systemctl start docker"),
        kill=sh("docker kill $(docker ps -q --filter name=galera_sw)"),
    )
    stock = Side(
        name="stock",
        port=PROXY_PORT,
        select=sh("systemctl stop docker.socket docker containerd"),
        kill=sh("systemctl kill --signal=KILL mariadb"),
    )
    order = [ours, stock, stock, ours] * repeat
    previous = ours
    for side in order[: 2 * repeat]:
        if side is not previous:
            _select(book, side)
        previous = side
        measure_throughput(book, side, folder, seconds)
        if len(side.rates) == repeat:
            for _ in range(kills):
                measure_pause(book, side)
    return ours, stock


def _select(book: Book, side: Side) -> None:
    book.fleet.each(lambda host: host.run(side.select))
    _settle(book, side)


def main() -> None:
    """Build both clusters on a temporary lab, and print the comparison."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.stock", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--repeat", type=int, default=4, metavar="N", help="sysbench runs per cluster (default: 4)")
    parser.add_argument("--seconds", type=int, default=20, metavar="N", help="length of a run (default: 20)")
    parser.add_argument("--kills", type=int, default=3, metavar="N", help="failovers per cluster (default: 3)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args()
    if min(options.repeat, options.seconds, options.kills) <= 0:
        parser.error("--repeat, --seconds and --kills must be positive")
    signal.signal(signal.SIGTERM, interrupt)
    with new_lab(3) as lab:
        os.environ["SWARMBOOK_HOME"] = str(lab.home)
        params = yaml.safe_load(lab.params.read_text("utf-8")) | _PARAMS
        lab.params.write_text(yaml.safe_dump(params), "utf-8")
        lab.run()
        write_client_files(lab)
        with Book("", load_params(lab.params)) as book:
            install_stock_cluster(book)
            ours, stock = compare(book, lab.home, repeat=options.repeat, seconds=options.seconds, kills=options.kills)
    ratio = statistics.median(ours.rates) / statistics.median(stock.rates)
    result = {"machine": describe_machine(), "clusters": [asdict(ours), asdict(stock)], "ratio": ratio}
    write_atomic(options.out / "stock.json", json.dumps(result, indent=1) + "\n")
    rows = [
        [side.name, f"{statistics.median(side.rates):.1f}", f"{statistics.median(side.pauses_s):.1f}"]
        for side in (ours, stock)
    ]
    print(columns([["median", "transactions per second", "write pause (s)"], *rows]))
    print(f"ratio: {ratio:.2f} (target: at least {_TARGET_RATIO})")


if __name__ == "__main__":
    main()
