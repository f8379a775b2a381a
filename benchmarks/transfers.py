"""Compare the duration of state transfers (SST and IST) with a manual copy using mariadb-backup.

Usage: python -m benchmarks.transfers [COMMIT] [--gb 2] [--transactions 720000] [--repeat 3] [--out bench-results/]

Builds a temporary lab with the given amount of data, and times three methods:

- `by hand` streams a backup from one member to another over TLS, as Galera does, and prepares it there.
- `SST` restores a member that has lost its data.
- `IST` updates a member whose machine was off while the transactions were committed. The default of 720,000
  transactions equals one hour of the sample application.

SST and IST are timed from the member's own log, from its start until it is Synced. With COMMIT, a second lab runs that
commit, and the rounds alternate between the labs.

Writes OUT/transfers.json after each round. Slow results are not failures.
"""

import argparse
import contextlib
import json
import signal
import statistics
import sys
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import yaml

from benchmarks.backup import insert_rows
from benchmarks.outage import member_script, on_each_node, open_lab, wait_for_output, wait_until_serving
from benchmarks.paired import in_order, ratio_of
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, member_name, service_name
from swarmbook.components.galera.probe import member_probe
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import ROOT, Failed, Lab, checkout, columns, describe_machine, interrupt, new_lab

#: The number of connections that write while a member is down.
_WRITERS = 16
#: Transactions are committed in batches, because the Docker client times out if a command prints nothing for minutes.
_TRANSACTIONS_PER_BATCH = 48_000
_PORT = 4555
_SOCAT_TLS_OPTIONS = "cert=$t/cert.pem,key=$t/key.pem,cafile=$t/ca.pem,verify=1"


def _run(machines: Machines, node: str, script: Script) -> str:
    result = machines.run(node, ["sh", "-c", script])
    if not result.ok:
        raise Failed(f"{node}: {script[:80]}", 1, result.output)
    return result.output


def time_manual_copy(book: Book, machines: Machines) -> float:
    """Copy the second member's data to a spare directory on the third, prepare it, and return the seconds."""
    _, donor, joiner = book.params.members()[:3]
    folder = "t=$(galera-certificates); cd /var/lib/galera"
    receive = (
        f"set -e; {folder}; rm -rf copy; mkdir copy; socat -u OPENSSL-LISTEN:{_PORT},reuseaddr,{_SOCAT_TLS_OPTIONS} - | mbstream -x -C copy; "
        "mariadb-backup --prepare --target-dir=copy; rm -rf copy"
    )
    send = (
        f"set -e; {folder}; mariadb-backup --defaults-file=/run/galera/my.cnf --backup --stream=mbstream --user=root --target-dir=/tmp/copy "
        f"| socat -u - OPENSSL:{member_name(book.params, joiner)}:{_PORT},retry=100,interval=0.1,{_SOCAT_TLS_OPTIONS}"
    )
    began = time.monotonic()
    ended = on_each_node(
        [donor, joiner],
        lambda node: _finish_time(machines, node, member_script(book, node, receive if node == joiner else send)),
    )
    return ended[joiner] - began


def _finish_time(machines: Machines, node: str, script: Script) -> float:
    _run(machines, node, script)
    return time.monotonic()


def transfer_seconds(lab: Lab, method: str) -> float:
    """Return the last member's time from its start until it was Synced.

    Raises:
        Failed: The member used another transfer method.
    """
    # Open the lab again, because the member's machine may have been powered off.
    with open_lab(lab) as (book, _):
        node = book.params.members()[-1]
        transfer = book.fleet[node].ask(member_probe(book.params, node)).transfer
    if not transfer.startswith(method):
        raise Failed(f"expected {node} to receive its data by {method}", 1, transfer)
    return float(transfer.rsplit(", ", 1)[-1].removesuffix(" s"))


def force_sst(book: Book, machines: Machines) -> None:
    """Delete the last member's data, and wait until it serves again."""
    node = book.params.members()[-1]
    running = docker_ps_command(service_name(book.params, node))
    script = sh(
        "docker kill $(@!{running} -q) && rm -rf @{data}", running=running, data=f"{data_folder(book.params)}/data"
    )
    _run(machines, node, script)
    wait_until_serving(book, machines)


def force_ist(book: Book, machines: Machines, transactions: int) -> None:
    """Commit transactions while the last member's machine is off, and then wait until it serves again."""
    writer, node = book.params.members()[0], book.params.members()[-1]
    machines.power_off(node)
    loop = "FOR i IN 1..{share} DO INSERT INTO app.missed (v) VALUES (REPEAT(MD5(i), 4)); END FOR"
    turns = max(1, transactions // _TRANSACTIONS_PER_BATCH)
    block = f"BEGIN NOT ATOMIC {loop.format(share=transactions // turns // _WRITERS)}; END"
    _run(machines, writer, member_script(book, writer, "mariadb -u root -e 'CREATE TABLE IF NOT EXISTS app.missed (id SERIAL, v TEXT)'"))  # fmt: skip
    for _ in range(turns):
        on_each_node([str(one) for one in range(_WRITERS)], lambda _: _finish_time(machines, writer, member_script(book, writer, f'mariadb -u root --delimiter=// -e "{block}"')))  # fmt: skip
    machines.power_on(node)
    wait_for_output(machines, node, sh("docker version"), lambda _: True, f"{node}'s engine responds")
    wait_until_serving(book, machines)


def measure_round(lab: Lab, transactions: int) -> dict[str, float]:
    """Time a manual copy, an SST and an IST, and return the seconds of each."""
    with open_lab(lab) as (book, machines):
        timings = {"by hand": time_manual_copy(book, machines)}
        force_sst(book, machines)
        timings["SST"] = transfer_seconds(lab, "SST")
        force_ist(book, machines, transactions)
        timings["IST"] = transfer_seconds(lab, "IST")
    return timings


def _build(stack: contextlib.ExitStack, source: Path, gb: float) -> Lab:
    """Build a lab with data from the checkout ``source``. Closing ``stack`` removes the lab."""
    lab = stack.enter_context(new_lab(3, source))
    # Provide disk space for two copies of the data, and a gcache that holds the missed transactions.
    overrides = {"lab_disk_gb": round(10 + 4 * gb), "galera_gcache_mb": 1024}
    lab.params.write_text(yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | overrides), "utf-8")
    lab.run()
    with open_lab(lab) as (book, machines):
        insert_rows(book, machines, gb)
    return lab


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark and print the results. Return 0, or the exit code of a command that failed."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.transfers", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit", nargs="?", help="also measure this commit")
    parser.add_argument("--gb", type=float, default=2.0, metavar="GB", help="size of the data (default: 2)")
    parser.add_argument("--transactions", type=int, default=720_000, metavar="N", help="transactions to commit while the member is down (default: 720000)")  # fmt: skip
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    timings: list[dict[str, float]] = []
    earlier: list[dict[str, float]] = []
    try:
        with contextlib.ExitStack() as stack:
            sides = [("now", _build(stack, ROOT, options.gb), timings)]
            if options.commit:
                source = stack.enter_context(checkout(options.commit))
                sides.append((options.commit, _build(stack, source, options.gb), earlier))
            for turn in range(options.repeat):
                for name, lab, rounds in in_order(sides, turn):
                    rounds.append(measure_round(lab, options.transactions))
                    rounded = {what: round(value, 1) for what, value in rounds[-1].items()}
                    print(f"{turn + 1}. {name}: {json.dumps(rounded)}", flush=True)
                report = {"date": datetime.now(UTC).strftime("%Y-%m-%d"), "machine": describe_machine(), "gb": options.gb, "transactions": options.transactions, "rounds": timings, "against": options.commit, "its_rounds": earlier}  # fmt: skip
                write_atomic(options.out / "transfers.json", json.dumps(report, indent=1) + "\n")
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    medians = {what: statistics.median(each[what] for each in timings) for what in timings[0]}
    print(columns([["", "median (s)", "ratio to manual copy"], *([what, f"{value:.1f}", f"{value / medians['by hand']:.2f}"] for what, value in medians.items())]))  # fmt: skip
    for what in medians if earlier else ():
        ratio = ratio_of([seconds[what] for seconds in timings], [seconds[what] for seconds in earlier])
        print(f"{what}, against {options.commit}: {ratio}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
