"""Compare the production profile with the same cluster tuned by hand, using sysbench oltp_read_write.

Usage: python -m benchmarks.sizing [--nodes 1] [--repeat 2] [--gb 1] [--seconds 30] [--out bench-results/]

Builds a temporary lab with the production profile of params/generic.yaml, and measures both configurations on the same
data through the endpoint. The order alternates (A B, B A), which cancels a steady drift in the computer's speed and
saves restarts. Writes OUT/sizing.json. A missed target is reported, but is not a failure.
"""

import argparse
import json
import math
import os
import signal
import statistics
import subprocess
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import yaml

from benchmarks.operate import parse_transaction_rate
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic, write_private
from swarmbook.book.book import Book
from swarmbook.components.workload.connections import login_of
from swarmbook.params import load_params
from swarmbook.state.pki import Purpose, issue_operator_certificate
from tools.lab import Failed, Lab, columns, describe_machine, interrupt, new_lab

PROFILE, TUNED = "production profile", "tuned by hand"
_TARGET_RATIO = 0.95
_PORT, _THREADS, _TABLES, _WARM_UP_S = 3307, 8, 4, 10
#: The size of a sysbench row in InnoDB, with its secondary index.
_ROW_BYTES = 240
_VARIABLES = "@@innodb_buffer_pool_size >> 20 buffer_pool_mb, @@innodb_log_file_size >> 20 redo_log_mb"


def tuned_settings(gb: float) -> dict[str, Any]:
    """Return the settings that an administrator would choose for this amount of data. Durability stays the same."""
    size = math.ceil(gb)
    settings = [f"innodb_log_file_size={size}G", "innodb_io_capacity=2000", "wsrep_slave_threads=4"]
    return {
        "mariadb_sizing": "manual",
        "mariadb_buffer_pool": f"{2 * size}G",
        "galera_gcache_mb": 1024,
        "mariadb_settings": settings,
    }


def measurement_order(repeat: int) -> list[str]:
    """List the configurations in the order in which they are measured.

    Example:
        >>> measurement_order(2)
        ['production profile', 'tuned by hand', 'tuned by hand', 'production profile']
    """
    return [name for turn in range(repeat) for name in (PROFILE, TUNED)[:: -1 if turn % 2 else 1]]


def write_client_files(lab: Lab) -> None:
    """Write sysbench's options and TLS files. sysbench requires a client certificate, under these file names."""
    with Book("", load_params(lab.params)) as book:
        login, authority = login_of(book), book.authority(Purpose.DATABASE)
        client = issue_operator_certificate(authority)
        options = {
            "mysql-host": book.nodes[0].private_address, "mysql-port": _PORT, "mysql-ssl": "on",
            "mysql-user": login.user, "mysql-password": login.password.reveal(), "mysql-db": login.database,
        }  # fmt: skip
        write_private(lab.home / "cacert.pem", authority.bundle)
    write_private(lab.home / "client-cert.pem", client.certificate)
    write_private(lab.home / "client-key.pem", client.key)
    write_private(lab.home / "sysbench.cnf", "".join(f"{key}={value}\n" for key, value in options.items()))


def sysbench(folder: Path, rows: int, verb: str, *options: str, workload: str = "oltp_read_write") -> str:
    """Run a command of a workload with the options in ``folder``, and return its output."""
    # Uniform access reads all of the data. With the default distribution, the hot rows would fit a small buffer pool.
    command = [
        "sysbench", "--config-file=sysbench.cnf", f"--tables={_TABLES}", f"--table-size={rows}", "--rand-type=uniform",
        *options, workload, verb,
    ]  # fmt: skip
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=3600, check=False)
    if result.returncode:
        raise Failed(f"sysbench {workload} {verb}", result.returncode, result.stdout + result.stderr)
    return result.stdout


def _configure(lab: Lab, params: Mapping[str, Any], *options: str) -> None:
    lab.params.write_text(yaml.safe_dump(dict(params), sort_keys=False), "utf-8")
    lab.command("run", *options)


def _warm_up(lab: Lab, rows: int) -> dict[str, int]:
    """Load the tables into the buffer pool, run the workload briefly, and return the writer's size settings."""
    with Book("", load_params(lab.params)) as book:
        for table in range(1, _TABLES + 1):
            name = f"{book.params.mariadb_database}.sbtest{table}"
            book.sql(f"SELECT SUM(LENGTH(pad)), (SELECT SUM(k) FROM {name}) FROM {name}")  # noqa: S608 - our own names
        sizes = {str(name): int(value) for name, value in book.sql(f"SELECT {_VARIABLES}").iloc[0].items()}
    sysbench(lab.home, rows, "run", f"--threads={_THREADS}", f"--time={_WARM_UP_S}")
    return sizes


def measure(lab: Lab, gb: float, repeat: int, seconds: int) -> dict[str, dict[str, Any]]:
    """Build the cluster, load the data, and return each configuration's sizes and transactions per second."""
    profile = yaml.safe_load(lab.params.read_text("utf-8")) | {"with_watch": True}
    # Use mysql_native_password, because sysbench's threads fail when they load the ed25519 plugin at the same time.
    profile |= {"endpoint_writer_port": _PORT, "mariadb_password_plugin": "mysql_native_password"}
    profile["lab_disk_gb"] = 20 + math.ceil(5 * gb)
    configurations = {PROFILE: profile, TUNED: profile | tuned_settings(gb)}
    _configure(lab, profile)
    write_client_files(lab)
    rows = round(gb * 1e9 / _ROW_BYTES / _TABLES)
    sysbench(lab.home, rows, "prepare", f"--threads={_TABLES}")
    results: dict[str, dict[str, Any]] = {name: {"transactions": []} for name in configurations}
    current = None
    for name in measurement_order(repeat):
        if name != current:
            if current is not None:
                _configure(lab, configurations[name], "--only", "07")
                lab.command("run", "--only", "20")  # this run waits until the endpoint reaches the writer again
            results[name] |= _warm_up(lab, rows)
        current = name
        rate = parse_transaction_rate(sysbench(lab.home, rows, "run", f"--threads={_THREADS}", f"--time={seconds}"))
        results[name]["transactions"].append(rate)
        print(f"{name}: {rate:.1f} transactions per second", flush=True)
    return results


def main(arguments: Sequence[str]) -> int:
    """Measure, and print the result.

    Returns:
        0, or the exit code of a command that failed.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.sizing", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--nodes", type=int, default=1, metavar="N", help="size of the lab (default: 1)")
    parser.add_argument("--repeat", type=int, default=2, metavar="N", help="runs per configuration (default: 2)")
    parser.add_argument("--gb", type=float, default=1.0, metavar="GB", help="size of the data (default: 1)")
    parser.add_argument("--seconds", type=int, default=30, metavar="N", help="length of a measurement (default: 30)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    if min(options.nodes, options.repeat, options.gb, options.seconds) <= 0:
        parser.error("--nodes, --repeat, --gb and --seconds must be positive")
    signal.signal(signal.SIGTERM, interrupt)
    try:
        with new_lab(options.nodes) as lab:
            os.environ["SWARMBOOK_HOME"] = str(lab.home)
            results = measure(lab, options.gb, options.repeat, options.seconds)
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    median = {name: statistics.median(each["transactions"]) for name, each in results.items()}
    ratio = median[PROFILE] / median[TUNED]
    about = {"date": f"{datetime.now(UTC):%Y-%m-%d}", "machine": describe_machine(), "nodes": options.nodes}
    result = about | {"gb": options.gb, "configurations": results, "ratio": ratio}
    write_atomic(options.out / "sizing.json", json.dumps(result, indent=1) + "\n")
    rows = [
        [name, str(each["buffer_pool_mb"]), str(each["redo_log_mb"]), f"{median[name]:.1f}"]
        for name, each in results.items()
    ]
    print(columns([["", "buffer pool (MiB)", "redo log (MiB)", "transactions per second"], *rows]))
    print(f"ratio: {ratio:.2f} (target: at least {_TARGET_RATIO}; {'met' if ratio >= _TARGET_RATIO else 'missed'})")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
