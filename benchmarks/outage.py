"""Measure a cluster's recovery time after all its machines lose power.

Usage: python -m benchmarks.outage [--nodes 3] [--repeat 5] [--out bench-results/]

Builds a temporary lab. In the `power` scenario, the machines come back in random order. Recovery is timed from
power-on, and also from the start of the last Docker engine, because boot time does not depend on swarmbook. The
`recover` scenario suspends automatic recovery, and times `swarmbook recover`.

Writes OUT/outage.json after each round. The benchmark fails if a database row is lost, but not if it is slow.
"""

import argparse
import contextlib
import json
import os
import random
import signal
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.params import load_params
from swarmbook.phases.drill.lab import machines_of
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import Failed, Lab, columns, describe_machine, interrupt, new_lab

#: Seconds to wait for the members to serve again after a power cycle.
_TIMEOUT_S = 600.0
#: Table labels for the keys of outage.json.
_LABELS = {
    "power, from the last engine": "automatic, from the last Docker start",
    "power, from the power": "automatic, from power-on",
    "recover": "swarmbook recover",
}


@contextlib.contextmanager
def open_lab(lab: Lab) -> Iterator[tuple[Book, Machines]]:
    """Open a lab's book, and yield it with the lab's machines."""
    os.environ["SWARMBOOK_HOME"] = str(lab.home)
    with contextlib.closing(Book("", load_params(lab.params))) as book:
        yield book, machines_of(book)


def member_script(book: Book, node: str, command: str) -> Script:
    """Return the script that runs a command in a node's member container."""
    return sh(
        "docker exec $(@!{running} -q | head -n 1) sh -c @{command}",
        running=docker_ps_command(service_name(book.params, node)),
        command=command,
    )


def wait_for_output(machines: Machines, node: str, script: Script, accept: Callable[[str], bool], what: str) -> float:
    """Run a script on a machine until ``accept`` returns true for its output, and return the time of that success."""

    def poll() -> tuple[bool, str]:
        result = machines.run(node, ["sh", "-c", script])
        return result.ok and accept(result.output), result.output[-300:]

    wait_for(what, poll, timeout_s=_TIMEOUT_S, where=node, slowest_s=0.2)
    return time.monotonic()


def on_each_node(names: Sequence[str], ask: Callable[[str], float]) -> dict[str, float]:
    """Call a function for all nodes concurrently, and raise the first error."""
    times: dict[str, float] = {}
    errors: list[SwarmbookError | Failed] = []

    def call(name: str) -> None:
        try:
            times[name] = ask(name)
        except (SwarmbookError, Failed) as error:
            errors.append(error)

    threads = [threading.Thread(target=call, args=(name,)) for name in names]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]
    return times


def wait_until_serving(book: Book, machines: Machines) -> float:
    """Wait until all members are Synced in one primary component, and return the time when that happened."""
    nodes = book.params.members()

    def accept(output: str) -> bool:
        try:
            status = json.loads(output)
        except ValueError:
            return False
        return bool(status.get("state_comment") == "Synced" and status.get("cluster_status") == "Primary" and status.get("cluster_size") == len(nodes))  # fmt: skip

    times = on_each_node(
        nodes,
        lambda node: wait_for_output(
            machines, node, member_script(book, node, "galera-status"), accept, f"{node} is Synced"
        ),
    )
    return max(times.values())


def power_cycle(lab: Lab, rng: random.Random) -> tuple[float, float]:
    """Power-cycle all machines, and time the recovery.

    Return the seconds until all members serve, counted both from the last engine's start and from power-on.
    """
    with open_lab(lab) as (book, machines):
        order = rng.sample(book.params.nodes, len(book.params.nodes))
        for node in order:
            machines.power_off(node)
        began = time.monotonic()
        for node in order:
            machines.power_on(node)
        engines = on_each_node(
            order,
            lambda node: wait_for_output(
                machines, node, sh("docker version"), lambda _: True, f"{node}'s engine responds"
            ),
        )
        last = wait_until_serving(book, machines)
    return last - max(engines.values()), last - began


def recover(lab: Lab) -> float:
    """Power-cycle with automatic recovery suspended, and time ``swarmbook recover`` until all members serve."""
    with open_lab(lab) as (book, machines):
        nodes = book.params.nodes
        hold = sh("echo 9999999999 > @{file}", file=f"{data_folder(book.params)}/hold")
        on_each_node(
            nodes,
            lambda node: wait_for_output(
                machines, node, hold, lambda _: True, f"automatic recovery is suspended on {node}"
            ),
        )
        for node in nodes:
            machines.power_off(node)
        for node in nodes:
            machines.power_on(node)
        on_each_node(nodes, lambda node: wait_for_output(machines, node, sh("docker version"), lambda _: True, f"{node}'s engine responds"))  # fmt: skip
    began = time.monotonic()
    lab.command("recover")
    with open_lab(lab) as (book, machines):
        return wait_until_serving(book, machines) - began


def insert_and_count(lab: Lab) -> int:
    """Insert one row on the first member, and return the row count."""
    sql = "CREATE TABLE IF NOT EXISTS test.kept (id SERIAL); INSERT INTO test.kept VALUES (); SELECT COUNT(*) FROM test.kept"
    with open_lab(lab) as (book, machines):
        node = book.params.members()[0]
        database = "CREATE DATABASE IF NOT EXISTS test;"
        result = machines.run(
            node, ["sh", "-c", member_script(book, node, f"mariadb -u root -N -e '{database} {sql}'")]
        )
    return int(result.output.split()[-1])


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark and print the results. Return 1 if a row is missing or a command failed."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.outage", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--nodes", type=int, default=3, metavar="N", help="size of the lab (default: 3)")
    parser.add_argument("--repeat", type=int, default=5, metavar="N", help="runs per scenario (default: 5)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    rng, expected, lost = random.Random(1), 0, 0
    times: dict[str, list[float]] = {"power, from the last engine": [], "power, from the power": [], "recover": []}
    try:
        with new_lab(options.nodes) as lab:
            lab.command("run")
            for turn in range(options.repeat):
                expected += 1
                lost += expected - insert_and_count(lab)
                engine_s, power_s = power_cycle(lab, rng)
                times["power, from the last engine"].append(engine_s)
                times["power, from the power"].append(power_s)
                expected += 1
                lost += expected - insert_and_count(lab)
                times["recover"].append(recover(lab))
                print(f"{turn + 1}: {engine_s:.1f} s, {power_s:.1f} s, {times['recover'][-1]:.1f} s", flush=True)
                date = datetime.now(UTC).strftime("%Y-%m-%d")
                report = {
                    "date": date,
                    "machine": describe_machine(),
                    "nodes": options.nodes,
                    "seconds": times,
                    "lost": lost,
                }
                write_atomic(options.out / "outage.json", json.dumps(report, indent=1) + "\n")
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    table = [
        [_LABELS[what], str(len(values)), f"{statistics.median(values):.1f}", f"{max(values):.1f}"]
        for what, values in times.items()
    ]
    print(columns([["recovery", "runs", "median (s)", "worst (s)"], *table]))
    if lost:
        print(f"missing rows: {lost}", file=sys.stderr)
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
