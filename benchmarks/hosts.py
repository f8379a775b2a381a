"""Measure how run time and memory use on the control host scale with the number of simulated hosts.

Usage: python -m benchmarks.hosts [COMMIT] [--hosts 10 50 100] [--repeat 3] [--delay 0.2] [--out bench-results/]

One real lab machine serves as the model for the simulated hosts (:mod:`benchmarks.simulated_hosts`). The real command
line plans the whole book for them, and runs it twice up to notebook 02. Then the library alone runs the probes of
notebooks 02 to 06 against answers recorded on real nodes (``tests/unit/answers``). Writes OUT/many.json.

With COMMIT, it instead compares the command line with that commit's, for the largest number of hosts.
"""

import argparse
import functools
import json
import resource
import signal
import socket
import statistics
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import paramiko
import yaml

from benchmarks.paired import in_order, ratio_of
from benchmarks.simulated_hosts import MirroringResponder, ReplayResponder, simulate_hosts
from swarmbook.base.calls import CallKind, read_calls
from swarmbook.base.files import write_atomic
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Transcript
from swarmbook.ssh.fleet import Fleet
from swarmbook.ssh.hosts import Host, transport
from swarmbook.ssh.keys import generate_key
from swarmbook.ssh.probe import Probe
from swarmbook.state.cluster import Cluster
from tests.unit.ssh.test_probe_answers import ANSWERS, probe_of
from tools.lab import Lab, checkout, columns, describe_machine, interrupt, new_lab

#: The folders in tests/unit/answers that hold the recorded probe answers. Phases 02, 03, 04 and 06 run these probes on
#: every node of an unchanged cluster.
PROBE_FOLDERS = ("disk", "engine", "swarm", "consul", "overlay")


# -- the command line --------------------------------------------------------------------------------------------------


def _simulated_lab(like: Lab, endpoints: Sequence[tuple[int, str]]) -> Lab:
    """Return a lab with the generic provider whose hosts simulate the machine of the lab ``like``."""
    lab = Lab(len(endpoints), like.source)
    params = yaml.safe_load(lab.params.read_text("utf-8"))
    names = [f"h{at}" for at in range(1, len(endpoints) + 1)]
    params = {key: value for key, value in params.items() if not key.startswith("lab_")} | {
        "provider": "generic",
        "nodes": names,
        "hosts": [f"{name}=root@127.0.0.1:{port}" for name, (port, _) in zip(names, endpoints)],
        "ssh_key_file": str(like.home / "clusters" / like.name / "id_ed25519"),
        "overlay_subnet": "10.200.0.0/22",
        "docker_disk": "/dev/disk/by-id/lab-second-disk",
        "firewall": "never",
    }
    lab.params.write_text(yaml.safe_dump(params, sort_keys=False), "utf-8")
    return lab


def time_notebooks(like: Lab, hosts: int, delay_s: float) -> dict[str, float]:
    """Plan the book for simulated hosts, and run its first notebooks twice.

    Args:
        like: A lab with one machine, which the hosts imitate.
        hosts: The number of hosts.
        delay_s: The delay of each response.
    """
    with simulate_hosts(
        hosts, functools.partial(MirroringResponder, f"swarmbook-{like.name}-sw1", "sw1"), delay_s
    ) as endpoints:
        lab = _simulated_lab(like, endpoints)
        try:
            plan = lab.command("plan")
            first, again = (lab.command("run", "--to", "02") for _ in range(2))
            calls = Counter(call.kind for call in read_calls(lab.calls.read_text("utf-8")))
            report = (lab.newest / "report.html").stat().st_size / 1e6
        finally:
            lab.end()
    logins, commands = calls[CallKind.LOGIN] // hosts, calls[CallKind.SSH] // hosts
    return {
        "plan_s": plan,
        "first_s": first,
        "again_s": again,
        "logins": logins,
        "commands": commands,
        "bare_s": paramiko_baseline(hosts, logins, commands, delay_s),
        "report_mb": report,
    }


def paramiko_baseline(hosts: int, logins: int, commands: int, delay_s: float) -> float:
    """Time the SSH logins and round trips of a run with paramiko alone, without payloads or records.

    ``logins`` and ``commands`` are per host. As in a run, all hosts finish one command before the next is sent.
    """
    key = paramiko.ECDSAKey.generate()

    def log_in(port: int) -> Any:
        connection = transport(socket.create_connection(("127.0.0.1", port)))
        connection.connect(username="root", pkey=key)
        return connection

    def ask(connection: Any) -> None:
        with connection.open_session() as channel:
            channel.exec_command("sh")
            channel.shutdown_write()
            channel.recv_exit_status()

    with (
        simulate_hosts(hosts, functools.partial(ReplayResponder, {"": ""}), delay_s) as endpoints,
        ThreadPoolExecutor(hosts) as pool,
    ):
        began = time.monotonic()
        for turn in range(logins):
            connections = list(pool.map(log_in, (port for port, _ in endpoints)))
            for _ in range(turn, commands, logins):
                list(pool.map(ask, connections))
            for connection in connections:
                connection.close()
        return time.monotonic() - began


# -- the runner alone --------------------------------------------------------------------------------------------------


def recorded_answers() -> dict[str, tuple[Probe[Any], str]]:
    """Return each probe and the recorded answer of a healthy node, keyed by the probe's script."""
    probes: dict[str, tuple[Probe[Any], str]] = {}
    for folder in PROBE_FOLDERS:
        for file in sorted((ANSWERS / folder).glob("*.yaml")):
            case = yaml.safe_load(file.read_text("utf-8"))
            if not case.get("refused"):
                probe = probe_of(case)
                probes.setdefault(probe.command, (probe, case["answer"]))
    return probes


def time_probes(hosts: int, delay_s: float) -> dict[str, float]:
    """Log in to simulated hosts, and run every probe on them.

    In the result, ``work_s`` is the runner's own CPU time. The remaining time is spent in the simulated hosts.
    """
    probes = recorded_answers()
    answers = {script: answer for script, (_, answer) in probes.items()}
    with (
        tempfile.TemporaryDirectory() as folder,
        simulate_hosts(hosts, functools.partial(ReplayResponder, answers), delay_s) as endpoints,
    ):
        cluster = Cluster("many", Path(folder))
        cluster.folder.mkdir(parents=True)
        generate_key(cluster.key_file, "operator")
        nodes = [
            Node(f"h{at}", "", "", "127.0.0.1", Endpoint("127.0.0.1", port), key)
            for at, (port, key) in enumerate(endpoints, 1)
        ]
        cluster.save_nodes(nodes, "generic")
        fleet = Fleet(cluster, nodes, Transcript())
        began, worked = time.monotonic(), time.process_time()
        fleet.each(lambda host: host.connection())
        logged_in = time.monotonic()
        for probe, _ in probes.values():
            fleet.each(functools.partial(Host.ask, probe=probe, quiet=True))
        ended, worked = time.monotonic(), time.process_time() - worked
        fleet.close()
    memory = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    return {"login_s": logged_in - began, "ask_s": ended - logged_in, "work_s": worked, "memory_mb": memory}


def measure(like: Lab, hosts: int, repeat: int, delay_s: float) -> dict[str, float]:
    """Return the median of each figure of :func:`time_notebooks` and :func:`time_probes`."""
    rounds = [{**time_notebooks(like, hosts, delay_s), **time_probes(hosts, delay_s)} for _ in range(repeat)]
    return {name: round(statistics.median(each[name] for each in rounds), 2) for name in rounds[0]}


#: The target ratio between the times for the largest and the smallest number of hosts.
_TARGET_RATIO = 1.3
#: The table's columns and their headings.
_COLUMNS = {
    "plan_s": "plan",
    "first_s": "first run",
    "again_s": "second run",
    "bare_s": "paramiko alone",
    "login_s": "login",
    "ask_s": "probes",
    "work_s": "CPU time",
    "memory_mb": "memory",
    "report_mb": "report",
}


def describe_growth(few: Mapping[str, float], many: Mapping[str, float]) -> list[str]:
    """Compare the figures for the smallest and the largest number of hosts, and name the bottleneck."""
    hosts = f"{many['hosts']} hosts"
    lines = [
        f"{_COLUMNS[name]}: {hosts} take {many[name] / few[name]:.1f} times as long as {few['hosts']}; target: at most {_TARGET_RATIO:g}"
        for name in ("plan_s", "first_s", "again_s")
    ]
    both = many["login_s"] + many["ask_s"]
    return [
        *lines,
        f"Bottleneck: logging in to {hosts} and probing them takes {both:.1f} s. The runner's CPU time on one core "
        f"is {many['work_s']:.1f} s, and another core simulates the hosts",
        f"The target allows a second run to take {(_TARGET_RATIO - 1) * few['again_s']:.1f} s longer for {hosts}; paramiko alone takes "
        f"{many['bare_s'] - few['bare_s']:.1f} s longer for its {many['logins']:g} logins and {many['commands']:g} commands per host",
    ]


def compare(commit: str, hosts: int, repeat: int, delay_s: float) -> None:
    """Print the ratios of this checkout's times to those of a commit."""
    with checkout(commit) as source, new_lab(1) as current, new_lab(1, source) as earlier:
        rounds: dict[Lab, list[dict[str, float]]] = {current: [], earlier: []}
        for like in rounds:
            like.command("run", "--to", "02")
        for number in range(repeat):
            for like in in_order(list(rounds), number):
                rounds[like].append(time_notebooks(like, hosts, delay_s))
    rows = [["", "this checkout", commit, "ratio (95% interval)"]]
    for name in ("plan_s", "first_s", "again_s", "commands"):
        series = [[figures[name] for figures in own] for own in rounds.values()]
        rows.append([name, *(f"{statistics.median(values):.1f}" for values in series), str(ratio_of(*series))])
    print(columns(rows))


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark, and print how the times grow."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.hosts", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit", nargs="?", help="compare with this commit")
    parser.add_argument("--hosts", type=int, nargs="+", default=[10, 50, 100], metavar="N")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds per host count (default: 3)")
    parser.add_argument(
        "--delay", type=float, default=0.2, metavar="S", help="response delay in seconds (default: 0.2)"
    )
    parser.add_argument(
        "--out", type=Path, default=Path("bench-results"), metavar="FOLDER", help="output folder for many.json"
    )
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    if options.commit:
        compare(options.commit, max(options.hosts), options.repeat, options.delay)
        return 0
    rows, results = [["hosts", *_COLUMNS.values()]], []
    about = {"date": f"{datetime.now(UTC):%Y-%m-%d}", "delay_s": options.delay, "repeat": options.repeat}
    with new_lab(1) as like:
        like.command("run", "--to", "02")
        about["machine"] = describe_machine()
        for hosts in options.hosts:
            results.append({"hosts": hosts, **measure(like, hosts, options.repeat, options.delay)})
            units = {name: "MB" if name.endswith("_mb") else "s" for name in _COLUMNS}
            rows.append([str(hosts), *(f"{results[-1][name]:.1f} {unit}" for name, unit in units.items())])
            write_atomic(options.out / "many.json", json.dumps({**about, "hosts": results}, indent=1) + "\n")
    print(f"{columns(rows)}\n")
    print("\n".join(describe_growth(results[0], results[-1])))
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
