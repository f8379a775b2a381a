"""Compare backup and restore times with mariadb-backup alone and with a plain file copy.

Usage: python -m benchmarks.backup [--gb 1] [--repeat 3] [--out bench-results/]

Builds a temporary lab with the given amount of data. The baselines are mariadb-backup on the member with its output
discarded, and `cp` of the data folder followed by a sync. Writes OUT/copies.json after each round. Slow results are not
failures.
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

from benchmarks.outage import member_script, open_lab
from swarmbook.base.errors import SwarmbookError
from swarmbook.base.files import write_atomic
from swarmbook.book.book import Book
from swarmbook.components.galera.data import data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.docker.containers import ExecResult
from swarmbook.phases.backup.step import BACKUP
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import Failed, Lab, columns, interrupt, machine, new_lab

#: Rows per INSERT.
_ROWS_PER_INSERT = 100_000
#: Bytes per row. The values are hashes, so they compress poorly.
_ROW_BYTES = 1024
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
    result = machines.run(node, ["sh", "-c", script])
    if not result.ok:
        raise Failed(f"{node}: {script[:80]}", 1, result.output)
    return result


def insert_rows(book: Book, machines: Machines, gb: float) -> None:
    """Insert about ``gb`` gigabytes of rows."""
    node = book.params.members()[0]
    value = ", ".join(f"SHA2(CONCAT(RAND(), seq, {part}), 512)" for part in range(_ROW_BYTES // 128))
    table = "CREATE TABLE IF NOT EXISTS app.filled (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000))"
    insert = f"INSERT INTO app.filled (v) SELECT CONCAT({value}) FROM seq_1_to_{_ROWS_PER_INSERT}"  # noqa: S608 - constants only
    for sql in [table, *[insert] * round(gb * 1e9 / _ROWS_PER_INSERT / _ROW_BYTES)]:
        _run(machines, node, member_script(book, node, f'mariadb -u root app -e "{sql}"'))


def time_baselines(book: Book, machines: Machines) -> tuple[float, float]:
    """Time mariadb-backup alone and a plain file copy on the last node, and return both durations in seconds."""
    node = book.params.members()[-1]
    container = _run(
        machines, node, sh("@!{running} -q", running=docker_ps_command(service_name(book.params, node)))
    ).output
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


def step_seconds(lab: Lab) -> Mapping[str, float]:
    """Return the duration in seconds of each step of the last run, by step title."""
    summary = json.loads((lab.newest / "summary.json").read_text("utf-8"))
    return {step["title"]: step["seconds"] for chapter in summary["chapters"] for step in chapter["steps"]}


def measure_round(lab: Lab) -> dict[str, float]:
    """Run a backup, a test restore and a restore, and return all timings in seconds."""
    with open_lab(lab) as (book, machines):
        alone, copied = time_baselines(book, machines)
    backup_s = lab.command("backup", "--verify")
    backup_steps = step_seconds(lab)
    restored = lab.command("restore", "--yes")
    restore_steps = step_seconds(lab)
    return {
        "mariadb-backup alone": alone,
        "backup: the step": backup_steps["Take one"],
        "copy of the files": copied,
        "trial: restored, every table read": backup_steps["Restore it for a trial"],
        "backup --verify: the command": backup_s,
        "restore: fetched, prepared, in place": restore_steps["Fetch, prepare, put in place"],
        "restore: the command, until verified": restored,
    }


def main(arguments: Sequence[str]) -> int:
    """Run the benchmark and print the results. Return 0, or the exit code of a command that failed."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.backup", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--gb", type=float, default=1.0, metavar="GB", help="size of the data (default: 1)")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    parser.add_argument("--out", type=Path, default=Path("bench-results"), metavar="FOLDER")
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, interrupt)
    rounds: list[dict[str, float]] = []
    try:
        with new_lab(3) as lab:
            lab.command("run")
            with open_lab(lab) as (book, machines):
                insert_rows(book, machines, options.gb)
            for turn in range(options.repeat):
                rounds.append(measure_round(lab))
                print(f"{turn + 1}: {json.dumps({what: round(value, 1) for what, value in rounds[-1].items()})}", flush=True)  # fmt: skip
                report = {"date": datetime.now(timezone.utc).strftime("%Y-%m-%d"), "machine": machine(), "gb": options.gb, "rounds": rounds}  # fmt: skip
                write_atomic(options.out / "copies.json", json.dumps(report, indent=1) + "\n")
    except (SwarmbookError, Failed) as error:
        print(error, file=sys.stderr)
        return getattr(error, "exit_code", 1)
    except KeyboardInterrupt:
        return 130
    medians = {what: statistics.median(each[what] for each in rounds) for what in rounds[0]}
    worst = {what: max(each[what] for each in rounds) for what in rounds[0]}
    print(columns([["", "median (s)", "worst (s)"], *([_LABELS.get(what, what), f"{medians[what]:.1f}", f"{worst[what]:.1f}"] for what in medians)]))  # fmt: skip
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
