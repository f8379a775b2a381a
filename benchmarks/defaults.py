"""Measure what the safe defaults cost, against a cluster with several writers, no binary logs and no backups.

Usage: python -m benchmarks.defaults [--repeat 3]

Builds both clusters in alternating order, with the images present. Then measures sysbench through the default
cluster's writer and reader ports, with and without ``wsrep_sync_wait``, in short alternating rounds.
"""

import argparse
import os
import signal

from benchmarks.operate import parse_transaction_rate
from benchmarks.paired import alternate, ratio_of
from benchmarks.sizing import sysbench, write_client_files
from swarmbook import open_book
from tools.lab import Lab, columns, describe_machine, interrupt, new_lab

_UNSAFE = {"with_endpoint": False, "mariadb_binlog_days": 0, "mariadb_sizing": "manual", "with_backups": False}
_ROWS = 10_000
_ROUNDS = 12
#: The port and the sysbench workload of each measurement.
_WORKLOADS = {
    "point reads, writer": (3307, "oltp_point_select"),
    "point reads, readers": (3308, "oltp_point_select"),
    "read-only transactions, readers": (3308, "oltp_read_only"),
    "read-write transactions, writer": (3307, "oltp_read_write"),
}


def _build_seconds(params: dict[str, object]) -> float:
    with new_lab(3) as lab:
        lab.update_params(**params)
        return lab.command("run")


def _throughput_rows(lab: Lab) -> list[list[str]]:
    # sysbench's threads fail when they load the ed25519 plugin at the same time.
    lab.update_params(mariadb_password_plugin="mysql_native_password")  # noqa: S106 - a plugin
    lab.command("run")
    os.environ["SWARMBOOK_HOME"] = str(lab.home)
    write_client_files(lab)
    sysbench(lab.home, _ROWS, "prepare")
    rows = []
    with open_book(lab.params) as book:
        containers = {node: f"$(docker ps -qf name=galera_{node})" for node in book.params.members()}
        for title, (port, workload) in _WORKLOADS.items():

            def rate(sync_wait: int, port: int = port, workload: str = workload) -> float:
                for node, container in containers.items():
                    book.run(f"docker exec {container} mariadb -e 'SET GLOBAL wsrep_sync_wait = {sync_wait}'", node)
                options = ("--threads=4", "--time=2", f"--mysql-port={port}")
                return parse_transaction_rate(sysbench(lab.home, _ROWS, "run", *options, workload=workload))

            current, stale = alternate([1, 0], _ROUNDS, rate)
            rows.append([f"{title}: current against stale reads", str(ratio_of(current, stale))])
    return rows


def main() -> None:
    """Print the ratios with their 95% intervals."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeat", type=int, default=3)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    print(describe_machine(), flush=True)
    with new_lab(3) as lab:
        print(columns(_throughput_rows(lab)), flush=True)
    default, unsafe = alternate([{}, _UNSAFE], options.repeat, _build_seconds)
    seconds = " against ".join(", ".join(f"{value:.0f}" for value in values) + " s" for values in (default, unsafe))
    print(f"build time: {ratio_of(default, unsafe)}; {seconds}")


if __name__ == "__main__":
    main()
