"""Time the routine operations on many tables, on much data and with many connections.

Usage: python -m benchmarks.size [--only tables data connections transfer] [--scale 1]

Each case has its own lab, whose containers may open only 1,024 files by default. `tables` compares 10,000 with 1,000
tables, `data` 5 with 0.5 GB, and `connections` 2,000 clients with none. `transfer` throttles a state transfer to last 15
minutes, three times as long as wait_timeout. --scale multiplies all of these. An operation that fails ends the benchmark.
"""

import argparse
import contextlib
import json
import random
import resource
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import yaml

from benchmarks.outage import open_lab
from swarmbook.components.galera.data import data_folder
from swarmbook.components.health_gate import wait_until_healthy
from swarmbook.components.workload.connections import role_connectors
from swarmbook.phases.drill.lab import DrillLab, require
from swarmbook.ssh.commands import Script, sh
from tools.lab import Lab, columns, interrupt, new_lab

_SETTINGS = {
    "endpoint_writer_port": 3307,
    "mariadb_settings": {"max_connections": 2100},
    "backup_keep": "1 last",
    # Keep Docker's data in the machine's volume. The lab's second disk is a loop device, which slows every write.
    "storage_layout": "existing",
}
#: Rows of 1 kB per INSERT. The values are random, so that they are not compressed.
_ROWS = 25_000
_FILL = f"SELECT RANDOM_BYTES(1000) FROM seq_1_to_{_ROWS}"  # noqa: S608 - a constant
#: Few enough tables to be created within the timeout of a Docker API call.
_TABLES_PER_CALL = 500
_THROTTLE = """set -e; member=$(docker ps -qf @{name}); network="nsenter -n -t $(docker inspect -f '{{.State.Pid}}' $member)"
bytes=$(docker exec $member du -sb --exclude='binlog.*' --exclude=galera.cache --exclude='ib[_t]*' /var/lib/galera/data | cut -f 1)
for device in $(docker exec $member ls /sys/class/net | grep eth); do
  $network tc qdisc del dev $device root 2> /dev/null || :
  $network tc qdisc add dev $device root handle 1: htb
  $network tc class add dev $device parent 1: classid 1:1 htb rate $((bytes / @{seconds}))bps
  $network tc filter add dev $device parent 1: protocol ip u32 match ip dport @{port} 0xffff flowid 1:1
done"""
#: Seconds and peak memory on the control host in MiB, by operation.
Figures = dict[str, tuple[float, float]]


@contextlib.contextmanager
def _limited_lab(**settings: object) -> Iterator[Lab]:
    with new_lab(3) as lab:
        lab.params.write_text(
            yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | _SETTINGS | settings), "utf-8"
        )
        lab.command("run", "--to", "01")
        limit = {"Name": "nofile", "Soft": 1024, "Hard": resource.getrlimit(resource.RLIMIT_NOFILE)[1]}
        configure = sh(
            "mkdir -p /etc/docker /lab/docker /var/lib/docker; mount --bind /lab/docker /var/lib/docker; "
            "echo @{settings} > /etc/docker/daemon.json; systemctl try-restart docker",
            settings=json.dumps({"default-ulimits": {"nofile": limit}}),
        )
        with open_lab(lab) as (book, machines):
            for node in book.params.nodes:
                machines.run(node, ["sh", "-c", configure])
        lab.run()
        with _control(lab) as control:
            soft_limit = control.run(control.writer, control.in_member(control.writer, "sh", "-c", "ulimit -Sn"))
            require("containers have a soft limit of 1,024 files", int(soft_limit) == 1024)
        yield lab


@contextlib.contextmanager
def _control(lab: Lab) -> Iterator[DrillLab]:
    with open_lab(lab) as (book, _):
        yield DrillLab(book, random.Random(1))


def _memory_mib(lab: Lab) -> float:
    """Return the resident memory of the lab's commands, with their kernels and restic."""
    pages = 0
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"SWARMBOOK_HOME={lab.home}\0".encode() in (process / "environ").read_bytes():
                pages += int((process / "statm").read_text().split()[1])
    return pages * resource.getpagesize() / 2**20


def _measure(lab: Lab, verb: str, *options: str) -> tuple[float, float]:
    samples, done = [0.0], threading.Event()

    def sample() -> None:
        while not done.wait(0.5):
            samples.append(_memory_mib(lab))

    threading.Thread(target=sample, daemon=True).start()
    try:
        seconds = lab.command(verb, *options)
        print(f"{' '.join((verb, *options))}: {seconds:.1f} s", file=sys.stderr)
        return seconds, max(samples)
    finally:
        done.set()


def _free_space(control: DrillLab) -> None:
    """Purge the binary logs, and delete the data that a restore or a state transfer has replaced."""
    for node in control.nodes:
        control.retry_sql(node, "SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.wsrep_cluster")
        control.sql(node, "FLUSH LOCAL BINARY LOGS; PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")
        control.run(node, sh("rm -rf @{folder}/replaced-*", folder=data_folder(control.book.params)))
    control.remove_moved_data()


def _state_transfer(control: DrillLab) -> float:
    started = time.monotonic()
    control.force_full_transfer(control.other)
    control.wait_for_transfer(control.other)
    wait_until_healthy(control.book, control.other)
    return time.monotonic() - started


def _operations(lab: Lab, only: str, *, disruptive: bool = True) -> Figures:
    commands = [
        ("status",),
        ("verify",),
        ("verify", "--deep"),
        ("backup",),
        ("restore", "--only", only, "--into", "copy"),
    ]
    figures = {" ".join(command[:2]): _measure(lab, *command) for command in commands}
    with _control(lab) as control:
        tables = control.sql(control.writer, "SHOW TABLES FROM copy").split()
        for first in range(0, len(tables), _TABLES_PER_CALL):
            control.sql(control.writer, f"USE copy; DROP TABLE {', '.join(tables[first : first + _TABLES_PER_CALL])}")
        control.sql(control.writer, "DROP DATABASE copy")
        _free_space(control)
        figures["state transfer"] = _state_transfer(control), 0
        _free_space(control)
        figures["switch-writer"] = _measure(lab, "switch-writer", control.other)
    if disruptive:
        figures["restore"] = _measure(lab, "restore", "--yes", "--snapshot", "latest")
        with _control(lab) as control:
            _free_space(control)
    return figures


def _tables(lab: Lab, scale: float) -> Iterator[Figures]:
    create = "EXECUTE IMMEDIATE CONCAT('CREATE TABLE IF NOT EXISTS t', n, ' (id INT PRIMARY KEY) SELECT 1 AS id')"
    created = 0
    for count in (round(1000 * scale), round(10_000 * scale)):
        with _control(lab) as control:
            for done in range(created, count, _TABLES_PER_CALL):
                numbers = f"{done + 1} .. {min(done + _TABLES_PER_CALL, count)}"
                control.sql(control.writer, f"DELIMITER //\nFOR n IN {numbers} DO {create}; END FOR//")
            _free_space(control)
        created = count
        yield _operations(lab, "app")


def _fill(lab: Lab, gb: float) -> None:
    """Add data, in equal parts to five tables."""
    with _control(lab) as control:
        for batch in range(max(round(gb * 1e6 / _ROWS), 5)):
            table = f"data{batch % 5}"
            definition = f"{table} (id INT AUTO_INCREMENT PRIMARY KEY, v VARBINARY(1000))"
            control.sql(control.writer, f"CREATE TABLE IF NOT EXISTS {definition}; INSERT INTO {table} (v) {_FILL}")
            if batch % 20 == 19:
                _free_space(control)
        _free_space(control)


def _data(lab: Lab, scale: float) -> Iterator[Figures]:
    for added_gb in (0.5, 4.5):
        _fill(lab, added_gb * scale)
        yield _operations(lab, "app.data0")


def _connections(lab: Lab, scale: float) -> Iterator[Figures]:
    _fill(lab, 0)
    yield _operations(lab, "app.data0", disruptive=False)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with _control(lab) as control, contextlib.ExitStack() as stack:
        connectors, count = role_connectors(control.book, "writer"), round(2000 * scale)
        for number in range(count):
            stack.enter_context(contextlib.closing(connectors[number % len(connectors)].open())).query("SELECT 1")
        connected = control.sql(control.writer, "SHOW STATUS LIKE 'Threads_connected'").split()[-1]
        require("all clients are connected", int(connected) >= count)
        yield _operations(lab, "app.data0")


def throttle_command(node: str, duration_s: float, port: int = 4444) -> Script:
    """Build the command that limits a member's traffic to a port, so that sending its data takes about this long.

    The default port is that of an SST. The limit lasts until the member restarts.
    """
    return sh(_THROTTLE, name=f"name=galera_{node}", seconds=round(duration_s), port=port)


def _throttled_transfer(scale: float) -> None:
    timeout_s, duration_s = round(300 * scale), 900 * scale
    with _limited_lab() as lab:
        _fill(lab, 0)
        with _control(lab) as control:
            node = control.other
            for donor in set(control.nodes) - {node}:
                control.run(donor, throttle_command(donor, duration_s))
            control.force_full_transfer(node)
            control.wait_for_transfer(node)
        seconds = lab.command("run", "--from", "07", "-p", f"wait_timeout={timeout_s}")
        require("the transfer outlasted wait_timeout", seconds > 2 * timeout_s)
        print(f"transfer: swarmbook run waited for {seconds:.0f} s, with wait_timeout {timeout_s}")


def main() -> None:
    """Print the time and the control host's memory for each operation, at the smaller and the larger size."""
    cases: dict[str, Callable[[Lab, float], Iterator[Figures]]] = {
        "tables": _tables,
        "data": _data,
        "connections": _connections,
    }
    parser = argparse.ArgumentParser(prog="python -m benchmarks.size", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--only", nargs="+", choices=[*cases, "transfer"], default=[*cases, "transfer"])
    parser.add_argument("--scale", type=float, default=1.0)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    for name in options.only:
        if name == "transfer":
            _throttled_transfer(options.scale)
            continue
        with _limited_lab() as lab:
            small, large = cases[name](lab, options.scale)
        rows = [
            [operation, *(f"{a:.1f}, {b:.1f} ({b / a:.1f})" if a else "" for a, b in zip(figures, large[operation]))]
            for operation, figures in small.items()
        ]
        print(columns([[name, "seconds: small, large (ratio)", "MiB: small, large (ratio)"], *rows]), flush=True)


if __name__ == "__main__":
    main()
