"""Compare the duration of state transfers (SST and IST) with a manual copy using mariadb-backup.

Usage: python -m benchmarks.transfers [--gb 2] [--transactions 720000] [--repeat 3] [--out bench-results/]

On a lab of its own with so much data, which it takes away. `by hand` is a backup that one member streams to another, over TLS as
Galera's own does, and that is prepared there. `SST` gives a member that has lost its data all of it. `IST` brings one up to date whose
machine was off while so many transactions were committed; 720,000 is what the application of 09 does in an hour here. For both, the
member's own log says how long it took from its start until it was Synced.
Writes OUT/transfers.json after each round. How long something takes is no failure.
"""

from __future__ import annotations

import argparse
import json
import signal
import statistics
import sys
import time
from collections.abc import Sequence
from datetime import datetime, timezone
from pathlib import Path

import yaml

from benchmarks.backup import fill
from benchmarks.outage import each, first, in_member, opened, serves
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import member_name, of_service, service_name
from swarmbook.components.galera.probe import found_on
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import Failed, Lab, a_lab, columns, interrupt, machine

#: Connections that write while a member is away.
_WRITERS = 16
#: Transactions that they commit before each is asked again: the engine's client gives up on a command that says nothing for minutes.
_AT_ONCE = 48_000
_PORT = 4555
_TLS = "cert=$t/cert.pem,key=$t/key.pem,cafile=$t/ca.pem,verify=1"


def _run(machines: Machines, node: str, script: Script) -> str:
    done = machines.run(node, ["sh", "-c", script])
    if not done.ok:
        raise Failed(f"{node}: {script[:80]}", 1, done.output)
    return done.output


def by_hand(book: Book, machines: Machines) -> float:
    """Copy the second member's data to the last one, beside its own, and prepare it; return the seconds."""
    _, donor, joiner = book.params.members()[:3]
    folder = "t=$(galera-certificates); cd /var/lib/galera"
    take = (
        f"set -e; {folder}; rm -rf copy; mkdir copy; socat -u OPENSSL-LISTEN:{_PORT},reuseaddr,{_TLS} - | mbstream -x -C copy; "
        "mariadb-backup --prepare --target-dir=copy; rm -rf copy"
    )
    give = (
        f"set -e; {folder}; mariadb-backup --defaults-file=/run/galera/my.cnf --backup --stream=mbstream --user=root --target-dir=/tmp/copy "
        f"| socat -u - OPENSSL:{member_name(book.params, joiner)}:{_PORT},retry=100,interval=0.1,{_TLS}"
    )
    began = time.monotonic()
    ended = each(
        [donor, joiner],
        lambda node: _done(machines, node, in_member(book, node, take if node == joiner else give)),
    )
    return ended[joiner] - began


def _done(machines: Machines, node: str, script: Script) -> float:
    _run(machines, node, script)
    return time.monotonic()


def transferred(lab: Lab, method: str) -> float:
    """Return how long the last member took from its start until it was Synced.

    Raises:
        Failed: It got its data in another way.
    """
    with opened(lab) as (book, _):  # again: its machine may have been off
        node = book.params.members()[-1]
        found = book.fleet[node].ask(found_on(book.params, node)).transfer
    if not found.startswith(method):
        raise Failed(f"expected {node} to receive its data by {method}", 1, found)
    return float(found.rsplit(", ", 1)[-1].removesuffix(" s"))


def emptied(book: Book, machines: Machines) -> None:
    """Take the last member's data away, and wait until it serves again."""
    node = book.params.members()[-1]
    running = of_service(service_name(book.params, node))
    script = sh(
        "docker kill $(@!{running} -q) && rm -rf @{data}", running=running, data=f"{data_folder(book.params)}/data"
    )
    _run(machines, node, script)
    serves(book, machines)


def missed(book: Book, machines: Machines, transactions: int) -> None:
    """Commit so many transactions while the last member's machine is off, then wait until it serves again."""
    writer, node = book.params.members()[0], book.params.members()[-1]
    machines.power_off(node)
    loop = "FOR i IN 1..{share} DO INSERT INTO app.missed (v) VALUES (REPEAT(MD5(i), 4)); END FOR"
    turns = max(1, transactions // _AT_ONCE)
    block = f"BEGIN NOT ATOMIC {loop.format(share=transactions // turns // _WRITERS)}; END"
    _run(machines, writer, in_member(book, writer, "mariadb -u root -e 'CREATE TABLE IF NOT EXISTS app.missed (id SERIAL, v TEXT)'"))  # fmt: skip
    for _ in range(turns):
        each([str(one) for one in range(_WRITERS)], lambda _: _done(machines, writer, in_member(book, writer, f'mariadb -u root --delimiter=// -e "{block}"')))  # fmt: skip
    machines.power_on(node)
    first(machines, node, sh("docker version"), lambda _: True, f"{node}'s engine responds")
    serves(book, machines)


def one_round(lab: Lab, transactions: int) -> dict[str, float]:
    """Measure all three; seconds."""
    with opened(lab) as (book, machines):
        found = {"by hand": by_hand(book, machines)}
        emptied(book, machines)
        found["SST"] = transferred(lab, "SST")
        missed(book, machines, transactions)
        found["IST"] = transferred(lab, "IST")
    return found


def main(arguments: Sequence[str]) -> int:
    """Measure, and say what was found.

    Returns:
        0, or the exit code of a command that failed.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.transfers", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--gb", type=float, default=2.0, metavar="GB", help="size of the data (default: 2)")
    parser.add_argument("--transactions", type=int, default=720_000, metavar="N", help="transactions to commit while the member is down (default: 720000)")  # fmt: skip
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    found: list[dict[str, float]] = []
    try:
        with a_lab(3) as lab:
            # Room for the data twice, and a cache that holds what is missed.
            own = {"lab_disk_gb": round(10 + 4 * options.gb), "galera_gcache_mb": 1024}
            lab.params.write_text(yaml.safe_dump({**yaml.safe_load(lab.params.read_text("utf-8")), **own}), "utf-8")
            lab.command("run")
            with opened(lab) as (book, machines):
                fill(book, machines, options.gb)
            for turn in range(options.repeat):
                found.append(one_round(lab, options.transactions))
                print(f"{turn + 1}: {json.dumps({what: round(value, 1) for what, value in found[-1].items()})}", flush=True)  # fmt: skip
                about = {"date": datetime.now(timezone.utc).strftime("%Y-%m-%d"), "machine": machine(), "gb": options.gb, "transactions": options.transactions, "rounds": found}  # fmt: skip
                write_atomic(options.out / "transfers.json", json.dumps(about, indent=1) + "\n")
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    middle = {what: statistics.median(each[what] for each in found) for what in found[0]}
    print(columns([["", "median (s)", "ratio to manual copy"], *([what, f"{value:.1f}", f"{value / middle['by hand']:.2f}"] for what, value in middle.items())]))  # fmt: skip
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
