"""Compare swarmbook's cluster with three stock Galera servers behind a plain HAProxy, on the same lab nodes.

Usage: python -m benchmarks.stock [--repeat 40] [--seconds 2] [--kills 3] [--out bench-results/]

Measures sysbench oltp_read_write in alternating rounds, the CPU time of each service, and the write pause after the
writer is killed. Clients use the proxy on a node that is not the writer. During the stock cluster's runs, swarmbook's
services are frozen. Writes OUT/stock.json. A missed target is reported, but is not a failure.
"""

import argparse
import contextlib
import json
import os
import signal
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

import pymysql
import yaml

from benchmarks.cpu_accounting import PARTS, counting_cpu, machine_cgroups
from benchmarks.operate import parse_transaction_rate
from benchmarks.paired import alternate, in_order, ratio_of
from benchmarks.sizing import sysbench, write_client_files
from benchmarks.stock_cluster import PROXY_PORT, SERVER_PORT, install_stock_cluster, set_appliers
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.galera.members import consul_name
from swarmbook.components.workload.connections import login_of, resolve
from swarmbook.params import load_params
from swarmbook.ssh.commands import Script, sh
from swarmbook.state.pki import Purpose
from tools.lab import columns, describe_machine, interrupt, new_lab

_WRITER_PORT = 3307
_PARAMS = {
    "endpoint_writer_port": _WRITER_PORT,
    "mariadb_buffer_pool": "256M",
    # sysbench's threads fail when they load the ed25519 plugin at the same time.
    "mariadb_password_plugin": "mysql_native_password",
    # The firewall would block the stock servers' ports.
    "firewall": "never",
}
_ROWS_PER_TABLE = 25_000
_THREADS = 8
_WARM_UP_S = 10
_STOCK_APPLIERS = (1, 4)
_APPLIER_ROUNDS = 8
#: Seconds for Consul to elect a leader, and for the agents to return to their idle interval.
_AFTER_THAW_S = 4
#: Seconds for the members to reach their final timeouts after a membership change.
_SETTLE_S = 20
_IDLE_S = 30
_TIMEOUT_S = 300
#: The number of commits after a kill that show that the pause is over.
_COMMITS_AFTER_KILL = 100
_WRITER_OF_THREE = """SELECT SUBSTRING_INDEX(@@wsrep_node_name, '-', -1) FROM information_schema.GLOBAL_STATUS
WHERE VARIABLE_NAME = 'wsrep_cluster_size' AND VARIABLE_VALUE = 3"""
# Docker and all its containers' processes, except the idle server. Frozen servers would lose their quorum.
_SIGNAL_SERVICES = """own=$(ps -o pidns= -p 1)
kill -@{signal} $(ps -e -o pid=,pidns=,comm= |
  awk -v own="$own" '$2 != own + 0 && $3 != "mariadbd" || $3 ~ /^(dockerd|containerd)/ { print $1 }')"""


@dataclass
class Side:
    """One of the two clusters, and its measurements."""

    name: str
    port: int
    server_port: int
    kill: Script
    #: Transactions per second in each round.
    proxied: list[float] = field(default_factory=list)
    direct: list[float] = field(default_factory=list)
    #: The CPU seconds of each part, in all rounds together.
    proxied_cpu_s: dict[str, float] = field(default_factory=dict)
    direct_cpu_s: dict[str, float] = field(default_factory=dict)
    pauses_s: list[float] = field(default_factory=list)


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


@contextlib.contextmanager
def frozen_services(book: Book) -> Iterator[None]:
    """Freeze swarmbook's services. After about ten seconds, the swarm would consider the nodes down."""
    try:
        # A short-lived process may exit before it is signalled.
        book.fleet.each(lambda host: host.run(sh(_SIGNAL_SERVICES, signal="STOP"), check=False))
        for node in book.nodes:
            book.fleet[node.name].run(sh("ps -o stat= -C consul | grep -q T"))
        yield
    finally:
        book.fleet.each(lambda host: host.run(sh(_SIGNAL_SERVICES, signal="CONT"), check=False))
        time.sleep(_AFTER_THAW_S)


def _consuls_writer(book: Book) -> str:
    deadline = time.monotonic() + _TIMEOUT_S
    while time.monotonic() < deadline:
        if addresses := resolve(book.fleet[book.nodes[0].name], consul_name(book.params, "writer")):
            return addresses[0]
        time.sleep(1)
    raise TimeoutError("Consul's name of the writer does not resolve")


def _sysbench(folder: Path, verb: str, address: str, port: int, seconds: int = 0) -> str:
    options = [f"--mysql-host={address}", f"--mysql-port={port}", f"--threads={_THREADS}", f"--time={seconds}"]
    return sysbench(folder, _ROWS_PER_TABLE, verb, *options)


def _load_data(book: Book, side: Side, folder: Path) -> None:
    address = _proxy_address(book, _wait_for_writer(book, side))
    _sysbench(folder, "prepare", address, side.port)
    _sysbench(folder, "run", address, side.port, _WARM_UP_S)


def choose_appliers(book: Book, stock: Side, folder: Path, seconds: int) -> None:
    """Give the stock servers the number of appliers with which they are faster."""
    address = _proxy_address(book, _wait_for_writer(book, stock))

    def measure(appliers: int) -> float:
        set_appliers(book, appliers)
        return parse_transaction_rate(_sysbench(folder, "run", address, stock.port, seconds))

    few, many = _STOCK_APPLIERS
    ratio = ratio_of(*alternate((many, few), _APPLIER_ROUNDS, measure))
    print(f"stock Galera with {many} appliers against {few}: {ratio}", flush=True)
    set_appliers(book, many if ratio.mean > 1 else few)


def measure_round(book: Book, side: Side, folder: Path, *, seconds: int, number: int) -> None:
    """Run sysbench through the proxy and directly to the writer, and add both rates to ``side``."""
    writer = _wait_for_writer(book, side)
    is_stock = side.port == PROXY_PORT
    direct = book.fleet[writer].node.private_address if is_stock else _consuls_writer(book)
    routes = [
        (side.proxied, side.proxied_cpu_s, _proxy_address(book, writer), side.port),
        (side.direct, side.direct_cpu_s, direct, side.server_port),
    ]
    machines = machine_cgroups(book)
    with frozen_services(book) if is_stock else contextlib.nullcontext():
        # The sides change their order in every round, so each route is equally often the first after a pause.
        for rates, cpu_s, address, port in in_order(routes, number // 2):
            with counting_cpu(machines, cpu_s):
                output = _sysbench(folder, "run", address, port, seconds)
            rates.append(parse_transaction_rate(output))
    print(f"{number + 1}. {side.name}: {side.proxied[-1]:.0f} proxied, {side.direct[-1]:.0f} direct", flush=True)


def measure_idle_cores(book: Book) -> dict[str, float]:
    """Return the cores that each part uses on an average node without clients."""
    time.sleep(_SETTLE_S)
    used_s: dict[str, float] = {}
    with counting_cpu(machine_cgroups(book), used_s):
        time.sleep(_IDLE_S)
    return {part: seconds / _IDLE_S / len(book.nodes) for part, seconds in used_s.items()}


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
    """Measure both clusters."""
    ours = Side(
        name="swarmbook",
        port=_WRITER_PORT,
        server_port=book.params.mariadb_port,
        kill=sh("docker kill $(docker ps -q --filter name=galera_sw)"),
    )
    stock = Side(
        name="stock", port=PROXY_PORT, server_port=SERVER_PORT, kill=sh("systemctl kill --signal=KILL mariadb")
    )
    for side in (ours, stock):
        _load_data(book, side, folder)
    choose_appliers(book, stock, folder, seconds)
    for number in range(repeat):
        for side in in_order((ours, stock), number):
            measure_round(book, side, folder, seconds=seconds, number=number)
    _settle(book, ours)
    for side in (ours, stock) * kills:
        measure_pause(book, side)
    return ours, stock


def report(ours: Side, stock: Side) -> str:
    """Return the tables of the medians and the ratios."""
    medians = [["median", "through the proxy", "directly", "write pause (s)"]]
    for side in (ours, stock):
        series = (side.proxied, side.direct, side.pauses_s)
        medians.append([side.name, *(f"{statistics.median(values):.1f}" for values in series)])
    ratios = [
        ["throughput", "ratio (95% interval)", "target"],
        ["the endpoint, against stock Galera through HAProxy", str(ratio_of(ours.proxied, stock.proxied)), "0.9"],
        ["Consul's name, against stock Galera through HAProxy", str(ratio_of(ours.direct, stock.proxied)), "1.1"],
        ["Consul's name, against stock Galera directly", str(ratio_of(ours.direct, stock.direct)), ""],
    ]
    return f"{columns(medians)}\n\n{columns(ratios)}"


def cpu_report(ours: Side, stock: Side, idle_cores: dict[str, float], seconds: int) -> str:
    """Return the table of the CPU time per transaction on each route, and of the idle CPU use."""
    routes = {
        "endpoint": (ours.proxied_cpu_s, ours.proxied),
        "stock, HAProxy": (stock.proxied_cpu_s, stock.proxied),
        "Consul's name": (ours.direct_cpu_s, ours.direct),
        "stock, directly": (stock.direct_cpu_s, stock.direct),
    }
    rows = [["ms of CPU time per transaction", *routes, "idle node (% of a core)"]]
    for part in PARTS:
        costs_ms = [1000 * cpu_s[part] / (sum(rates) * seconds) for cpu_s, rates in routes.values()]
        rows.append([part, *(f"{cost:.2f}" for cost in costs_ms), f"{100 * idle_cores[part]:.1f}"])
    return columns(rows)


def main() -> None:
    """Build both clusters on a temporary lab, and print the comparison."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.stock", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--repeat", type=int, default=40, metavar="N", help="rounds (default: 40)")
    parser.add_argument("--seconds", type=int, default=2, choices=(1, 2, 3), help="length of a run (default: 2)")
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
            idle_cores = measure_idle_cores(book)
            install_stock_cluster(book)
            ours, stock = compare(book, lab.home, repeat=options.repeat, seconds=options.seconds, kills=options.kills)
    ratio = ratio_of(ours.proxied, stock.proxied).mean
    result = {"machine": describe_machine(), "clusters": [asdict(ours), asdict(stock)], "ratio": ratio}
    result["idle_cores"] = idle_cores
    write_atomic(options.out / "stock.json", json.dumps(result, indent=1) + "\n")
    print(report(ours, stock), cpu_report(ours, stock, idle_cores, options.seconds), sep="\n\n")


if __name__ == "__main__":
    main()
