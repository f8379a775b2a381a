"""Compare backup and restore times with mariadb-backup alone and with a plain file copy.

Usage: python -m benchmarks.backup [--gb 1] [--repeat 3] [--out bench-results/]

On a lab of its own with so much data, which it takes away. `alone` is mariadb-backup on the member, its stream thrown away; `copy` is
`cp` of the data folder, with a sync. Writes OUT/copies.json after each round. How long something takes is no failure.
"""

from __future__ import annotations

import argparse
import json
import signal
import statistics
import sys
import time
from collections.abc import Mapping, Sequence
from datetime import datetime, timezone
from pathlib import Path

from benchmarks.outage import in_member, opened
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import of_service, service_name
from swarmbook.docker.containers import ExecResult
from swarmbook.phases.backup.step import BACKUP
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import Failed, Lab, a_lab, columns, interrupt, machine

#: Rows of a statement, and bytes of a row: what no compression makes smaller by much.
_ROWS, _BYTES = 100_000, 1024
#: Table labels for the keys of copies.json.
_LABELS = {
    "backup: the step": "backup step",
    "copy of the files": "file copy",
    "trial: restored, every table read": "test restore step",
    "backup --verify: the command": "swarmbook backup --verify",
    "restore: fetched, prepared, in place": "restore step",
    "restore: the command, until verified": "swarmbook restore",
}


def _run(machines: Machines, node: str, script: Script) -> ExecResult:
    done = machines.run(node, ["sh", "-c", script])
    if not done.ok:
        raise Failed(f"{node}: {script[:80]}", 1, done.output)
    return done


def fill(book: Book, machines: Machines, gb: float) -> None:
    """Write rows until there is so much data."""
    node = book.params.members()[0]
    value = ", ".join(f"SHA2(CONCAT(RAND(), seq, {part}), 512)" for part in range(_BYTES // 128))
    table = "CREATE TABLE IF NOT EXISTS app.filled (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000))"
    insert = f"INSERT INTO app.filled (v) SELECT CONCAT({value}) FROM seq_1_to_{_ROWS}"  # noqa: S608 - numbers of ours
    for sql in [table, *[insert] * round(gb * 1e9 / _ROWS / _BYTES)]:
        _run(machines, node, in_member(book, node, f'mariadb -u root app -e "{sql}"'))


def by_hand(book: Book, machines: Machines) -> tuple[float, float]:
    """Return what mariadb-backup takes alone, and what a copy of the files takes, on the last node, seconds."""
    node = book.params.members()[-1]
    container = _run(machines, node, sh("@!{running} -q", running=of_service(service_name(book.params, node)))).output
    folder = data_folder(book.params)
    began = time.monotonic()
    backup = sh("docker exec --user mysql @{container} sh -c @{backup} 2>/dev/null", container=container.strip(), backup=f"{BACKUP} >/dev/null")  # fmt: skip
    _run(machines, node, backup)
    alone = time.monotonic() - began
    began = time.monotonic()
    _run(machines, node, sh("cp -a --reflink=never @{data} @{copy} && sync -f @{copy}", data=f"{folder}/data", copy=f"{folder}.copy"))  # fmt: skip
    copied = time.monotonic() - began
    _run(machines, node, sh("rm -rf @{copy}", copy=f"{folder}.copy"))
    return alone, copied


def steps(lab: Lab) -> Mapping[str, float]:
    """Return the seconds of the last run's steps, by title."""
    summary = json.loads((lab.newest / "summary.json").read_text("utf-8"))
    return {step["title"]: step["seconds"] for chapter in summary["chapters"] for step in chapter["steps"]}


def one_round(lab: Lab) -> dict[str, float]:
    """Back up, restore for a trial, and restore; return all figures, seconds."""
    with opened(lab) as (book, machines):
        alone, copied = by_hand(book, machines)
    whole = lab.command("backup", "--verify")
    made = steps(lab)
    restored = lab.command("restore", "--yes")
    back = steps(lab)
    return {
        "mariadb-backup alone": alone,
        "backup: the step": made["Take one"],
        "copy of the files": copied,
        "trial: restored, every table read": made["Restore it for a trial"],
        "backup --verify: the command": whole,
        "restore: fetched, prepared, in place": back["Fetch, prepare, put in place"],
        "restore: the command, until verified": restored,
    }


def main(arguments: Sequence[str]) -> int:
    """Measure, and say what was found.

    Returns:
        0, or the exit code of a command that failed.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.backup", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--gb", type=float, default=1.0, metavar="GB", help="size of the data (default: 1)")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    found: list[dict[str, float]] = []
    try:
        with a_lab(3) as lab:
            lab.command("run")
            with opened(lab) as (book, machines):
                fill(book, machines, options.gb)
            for turn in range(options.repeat):
                found.append(one_round(lab))
                print(f"{turn + 1}: {json.dumps({what: round(value, 1) for what, value in found[-1].items()})}", flush=True)  # fmt: skip
                about = {"date": datetime.now(timezone.utc).strftime("%Y-%m-%d"), "machine": machine(), "gb": options.gb, "rounds": found}  # fmt: skip
                write_atomic(options.out / "copies.json", json.dumps(about, indent=1) + "\n")
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    middle = {what: statistics.median(each[what] for each in found) for what in found[0]}
    worst = {what: max(each[what] for each in found) for what in found[0]}
    print(columns([["", "median (s)", "worst (s)"], *([_LABELS.get(what, what), f"{middle[what]:.1f}", f"{worst[what]:.1f}"] for what in middle)]))  # fmt: skip
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
