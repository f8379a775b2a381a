"""Measure how rolling restarts, scaling and the endpoint affect a running application.

Usage: python -m benchmarks.operate [--repeat 5] [--only roll scale proxy calm] [--seconds 3600] [--busy 28] [--out bench-results/]

Builds a temporary lab and runs the sample application of notebook 09 during each change. Every acknowledged commit is
verified afterwards. Writes OUT/operate.json after each change. Slow results are not failures. A missing commit, a
transfer that fails twice, or an unexpected membership change is a failure. `make drills` measures the effect of faults.

The `calm` scenario runs only if it is named. It changes nothing, keeps the computer at a load of about 30 for an hour,
and counts the membership changes.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import yaml

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import current_writer
from swarmbook.components.galera.members import docker_ps_command, member_name, service_name
from swarmbook.components.workload.connections import login_of
from swarmbook.components.workload.folder import workload_lock
from swarmbook.components.workload.run import drop_tables, run_workload, verify_journals
from swarmbook.model.node import Endpoint
from swarmbook.params import load_params
from swarmbook.ssh.commands import sh
from swarmbook.state.pki import Purpose, issue_operator_certificate
from swarmbook.workload.tally import Counters
from tools.lab import Failed, Lab, columns, describe_machine, interrupt, new_lab
from tools.loaded import cpu_load

SCENARIOS = ("roll", "scale", "proxy", "calm")
_NODES = [f"sw{number}" for number in range(1, 8)]
_PORTS = {"endpoint_writer_port": 3307, "endpoint_reader_port": 3308, "mariadb_port": 3306}
#: Seconds for which the application runs before a change.
_BEFORE_S = 4.0
#: Seconds for which the application runs after a change.
_AFTER_S = 4.0
#: The application's maximum run time, in seconds.
_MAX_S = 1800.0
#: The duration of each sysbench run, in seconds.
_SYSBENCH_S = 20
#: The number of sysbench connections.
_THREADS = 4
#: The number of sysbench tables.
_TABLES = 2
#: The number of rows in each sysbench table.
_ROWS = 10_000


@dataclass(frozen=True)
class ChangeResult:
    """The effect of one change under load.

    Args:
        what: A description of the change.
        seconds: The command's wall time.
        gap_s: The longest time without a commit.
        gap_at_s: When that gap began, relative to the start of the command.
        acknowledged: The number of acknowledged commits.
        again: How many of those needed a retry.
        undone: The number of transfers that failed twice.
        wrong: Descriptions of the failed checks.
        groups: The number of membership changes.
    """

    what: str
    seconds: float
    gap_s: float
    gap_at_s: float
    acknowledged: int
    again: int
    undone: int
    wrong: tuple[str, ...]
    groups: int = 0


def measure_under_load(lab: Lab, what: str, act: Callable[[], float], max_s: float = _MAX_S) -> ChangeResult:
    """Make a change while the application runs.

    Args:
        what: A description of the change.
        act: Makes the change, and returns its duration in seconds.
        max_s: The application's maximum run time.
    """
    began: list[float] = []
    took: list[float] = []
    failed: list[Exception] = []
    ended = [float("inf")]

    def change() -> None:
        try:
            took.append(act())
        except (Failed, OSError) as error:
            failed.append(error)
        ended[0] = time.monotonic()

    thread = threading.Thread(target=change)

    def on_progress(counters: Counters) -> None:
        if counters.seconds >= _BEFORE_S and thread.ident is None:
            began.append(counters.seconds)
            thread.start()
        if time.monotonic() > ended[0] + _AFTER_S:
            raise KeyboardInterrupt  # stop the workload as Ctrl-C would

    with contextlib.closing(Book("", load_params(lab.params))) as book, workload_lock(book.cluster.name):
        try:
            ran = run_workload(book, max_s, on_progress, stoppable=True)
            interrupted = ended[0] == float("inf")  # the user pressed Ctrl-C before the change finished
        finally:
            if thread.ident is not None:
                thread.join()
    if interrupted:
        raise KeyboardInterrupt
    if failed:
        raise failed[0]
    # Open the book again, because the change may have added or removed nodes.
    with contextlib.closing(Book("", load_params(lab.params))) as book:
        checks = verify_journals(book, ran.folder)
        if not checks.failed:
            drop_tables(book)
    figures = ran.figures
    wrong = tuple(f"{one.host}, {one.name}: expected {one.wanted}, actual {one.seen}" for one in checks.failed)
    if figures.undone:
        wrong += (f"{what}: {figures.undone} transfers failed after a retry",)
    return ChangeResult(
        what,
        took[0],
        figures.gap_s,
        figures.gap_at - began[0],
        figures.acknowledged,
        figures.again,
        figures.undone,
        wrong,
    )


def resize(lab: Lab, nodes: int) -> float:
    """Resize the cluster by editing its parameters, and return the run's duration in seconds."""
    data = yaml.safe_load(lab.params.read_text("utf-8"))
    lab.params.write_text(yaml.safe_dump({**data, "nodes": _NODES[:nodes]}, sort_keys=False), "utf-8")
    return lab.command("run", "--yes")


def membership_id(lab: Lab) -> int:
    """Return wsrep_cluster_conf_id, which increases with every membership change."""
    ask = "docker exec $(@!{running} -q | head -n 1) mariadb -u root -N -B -e \"SHOW GLOBAL STATUS LIKE 'wsrep_cluster_conf_id'\""
    with contextlib.closing(Book("", load_params(lab.params))) as book:
        node = book.params.members()[0]
        output = book.fleet[node].run(sh(ask, running=docker_ps_command(service_name(book.params, node))))
    return int(output.stdout.split()[-1])


def measure_cpu_stress(lab: Lab, seconds: float, cores: int) -> ChangeResult:
    """Run ``cores`` stress-ng processes for ``seconds``, change nothing, and count the membership changes."""

    def wait() -> float:
        with cpu_load(cores):
            threading.Event().wait(seconds)
        return seconds

    before = membership_id(lab)
    change = measure_under_load(lab, f"no change, {cores} stress-ng processes", wait, seconds + 300)
    groups = membership_id(lab) - before
    left = (f"cluster membership changed unexpectedly {groups} times",) if groups else ()
    return replace(change, groups=groups, wrong=change.wrong + left)


def parse_transaction_rate(output: str) -> float:
    """Parse the transactions per second from sysbench's output.

    Example:
        >>> parse_transaction_rate("    transactions:                        1234   (61.66 per sec.)")
        61.66
    """
    match = re.search(r"transactions:\s+\d+\s+\((\d+(?:\.\d+)?) per sec", output)
    if match is None:
        raise ValueError(f"no transaction rate in the sysbench output: {output[-500:]!r}")
    return float(match[1])


def measure_proxy(lab: Lab, repeat: int) -> dict[str, list[float]]:
    """Return the oltp_read_write rates through the endpoint and directly at the writer, measured alternately."""
    with contextlib.closing(Book("", load_params(lab.params))) as book:
        nodes = {member_name(book.params, node.name): node for node in book.nodes}
        writer = nodes[current_writer(book)]
        login, authority = login_of(book), book.authority(Purpose.DATABASE)
        client = issue_operator_certificate(authority)
        # Use the node's own address. A published port would add a hop through this computer's Docker engine.
        ports = {"endpoint": _PORTS["endpoint_writer_port"], "member": _PORTS["mariadb_port"]}
        routes = {route: Endpoint(writer.private_address, port) for route, port in ports.items()}
    folder = Path(tempfile.mkdtemp(prefix="swarmbook-sysbench-"))
    try:
        files = {}
        # sysbench requires a client certificate under these file names, although the server does not ask for one.
        for name, content in (("cacert.pem", authority.bundle), ("client-cert.pem", client.certificate), ("client-key.pem", client.key)):  # fmt: skip
            (folder / name).write_bytes(content)
        for route, endpoint in routes.items():
            # Use a private file, because the password would be visible on a command line.
            files[route] = folder / route
            files[route].touch(0o600)
            options = {
                "mysql-host": endpoint.host, "mysql-port": endpoint.port, "mysql-user": login.user, "mysql-password": login.password.reveal(),
                "mysql-db": login.database, "mysql-ssl": "REQUIRED", "threads": _THREADS,
                "time": _SYSBENCH_S, "mysql-ignore-errors": "1213,1205,1020",
            }  # fmt: skip
            files[route].write_text("".join(f"{key}={value}\n" for key, value in options.items()))
        _sysbench(files["member"], "prepare")
        rates: dict[str, list[float]] = {route: [] for route in routes}
        for _ in range(repeat):
            for route, file in files.items():
                rates[route].append(parse_transaction_rate(_sysbench(file, "run")))
        _sysbench(files["member"], "cleanup")
        return rates
    finally:
        shutil.rmtree(folder)


def _sysbench(file: Path, verb: str) -> str:
    # sysbench does not read the Lua script's options (--tables, --table-size) from the configuration file.
    command = ["sysbench", f"--config-file={file}", f"--tables={_TABLES}", f"--table-size={_ROWS}", "oltp_read_write", verb]  # fmt: skip
    # Retry, because sysbench's threads load a plugin concurrently, and a thread may fail with "already loaded".
    for _ in range(5):
        result = subprocess.run(command, cwd=file.parent, capture_output=True, text=True, check=False)
        if "it is already loaded" not in result.stdout + result.stderr:
            break
    if result.returncode:
        raise Failed(f"sysbench oltp_read_write {verb}", result.returncode, result.stdout + result.stderr)
    return result.stdout


def summary(changes: Sequence[ChangeResult], routes: dict[str, list[float]]) -> str:
    """Render a table of the median and the worst results."""
    rows = [
        [
            "change",
            "runs",
            "median (s)",
            "worst (s)",
            "write pause",
            "commits",
            "retried",
            "failed twice",
            "view changes",
        ]
    ]
    for what in dict.fromkeys(one.what for one in changes):
        runs = [one for one in changes if one.what == what]
        seconds = [one.seconds for one in runs]
        rows.append([
            what, str(len(runs)), f"{statistics.median(seconds):.1f}", f"{max(seconds):.1f}", f"{max(one.gap_s for one in runs):.1f} s",
            str(sum(one.acknowledged for one in runs)), str(sum(one.again for one in runs)), str(sum(one.undone for one in runs)),
            str(sum(one.groups for one in runs)),
        ])  # fmt: skip
    text = columns(rows) if len(rows) > 1 else ""
    if routes:
        medians = {route: statistics.median(values) for route, values in routes.items()}
        cost = 1 - medians["endpoint"] / medians["member"]
        text += f"\noltp_read_write, transactions per second: {medians['member']:.1f} direct, {medians['endpoint']:.1f} through the endpoint ({cost:.1%} overhead)"
    return text


def _write(out: Path, changes: Sequence[ChangeResult], routes: Mapping[str, Sequence[float]]) -> None:
    date = datetime.now(UTC).strftime("%Y-%m-%d")
    report = {
        "date": date,
        "machine": describe_machine(),
        "changes": [asdict(one) for one in changes],
        "transactions": routes,
    }
    write_atomic(out / "operate.json", json.dumps(report, indent=1) + "\n")


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark and print the results. Return a nonzero exit code if it fails or is interrupted."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.operate", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--repeat", type=int, default=5, metavar="N", help="runs per scenario (default: 5)")
    parser.add_argument(
        "--only", nargs="+", choices=SCENARIOS, default=SCENARIOS[:3], metavar="WHAT", help=", ".join(SCENARIOS)
    )
    parser.add_argument(
        "--seconds", type=float, default=3600, metavar="N", help="duration of the calm scenario (default: 3600)"
    )
    parser.add_argument(
        "--busy", type=int, default=28, metavar="N", help="stress-ng processes in the calm scenario (default: 28)"
    )
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    changes: list[ChangeResult] = []
    routes: dict[str, list[float]] = {}
    try:
        with new_lab(3) as lab:
            data = {**yaml.safe_load(lab.params.read_text("utf-8")), **_PORTS}
            lab.params.write_text(yaml.safe_dump(data, sort_keys=False), "utf-8")
            lab.command("run")
            os.environ["SWARMBOOK_HOME"] = str(lab.home)
            if "proxy" in options.only:
                routes = measure_proxy(lab, options.repeat)
                print(f"transactions per second: {routes}", flush=True)
                _write(options.out, changes, routes)
            if "calm" in options.only:
                changes.append(measure_cpu_stress(lab, options.seconds, options.busy))
                print(changes[-1], flush=True)
                _write(options.out, changes, routes)
            for turn in range(options.repeat):
                if "roll" in options.only:
                    changes.append(
                        measure_under_load(lab, "rolling restart of 3 members", lambda: lab.command("roll", "members"))
                    )
                    print(f"{turn + 1}: {changes[-1]}", flush=True)
                    _write(options.out, changes, routes)
                if "scale" in options.only:
                    for before, after in ((3, 5), (5, 7), (7, 3)):
                        changes.append(
                            measure_under_load(lab, f"{before} to {after} nodes", partial(resize, lab, after))
                        )
                        print(f"{turn + 1}: {changes[-1]}", flush=True)
                        _write(options.out, changes, routes)
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    print(summary(changes, routes))
    wrong = [each for one in changes for each in one.wrong]
    for each in wrong:
        print(each, file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
