"""Compare a backup and a full restore with mariadb-backup and restic run by hand.

Usage: python -m benchmarks.backup [--gb 1] [--repeat 3]

Builds a temporary lab with the given amount of data. By hand, mariadb-backup is piped through ssh into restic, and
restic is piped through ssh into mbstream, followed by `mariadb-backup --prepare`. These are compared with the steps that
do the same work. The commands take longer: `swarmbook restore` also restarts and verifies the cluster.
"""

import argparse
import json
import os
import secrets
import signal
import statistics
import subprocess
import time

import yaml

from benchmarks.outage import member_script, open_lab
from swarmbook.book.book import Book
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.docker.containers import ExecResult
from swarmbook.phases.backup.step import BACKUP
from swarmbook.providers.lab.machines import Machines
from swarmbook.ssh.commands import Script, sh
from tools.lab import Failed, Lab, columns, interrupt, new_lab

#: Rows per INSERT.
_ROWS_PER_INSERT = 100_000
#: Bytes per row. The values are hashes, so they compress poorly.
_ROW_BYTES = 1024
_FOLDER = "/var/lib/galera/tmp/by-hand"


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


def time_by_hand(lab: Lab) -> tuple[float, float]:
    """Return the seconds for a backup and a restore by hand, on the last node."""
    environment = os.environ | {
        "RESTIC_REPOSITORY": str(lab.home / secrets.token_hex(4)),
        "RESTIC_PASSWORD": secrets.token_hex(8),
        "RESTIC_CACHE_DIR": str(lab.home / "cache"),
    }
    with open_lab(lab) as (book, _):
        node, config = book.params.members()[-1], str(book.cluster.ssh_config)
        running = docker_ps_command(service_name(book.params, node))

    def in_member(script: Script) -> Script:
        remote = sh("docker exec -i --user mysql $(@!{running} -q) sh -c @{script}", running=running, script=script)
        return sh("ssh -F @{config} @{node} @{remote}", config=config, node=node, remote=remote)

    def seconds(script: Script) -> float:
        started = time.monotonic()
        result = subprocess.run(
            ["bash", "-o", "pipefail", "-c", script],
            env=environment,
            input="",
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode:
            raise Failed(script, result.returncode, result.stderr)
        return time.monotonic() - started

    unpack = sh("mkdir @{to} && mbstream -x -C @{to} && mariadb-backup --prepare --target-dir=@{to}", to=_FOLDER)
    backup_s = seconds(sh("restic init && @!{backup} | restic backup --stdin", backup=in_member(BACKUP)))
    restore_s = seconds(sh("restic dump latest stdin | @!{unpack}", unpack=in_member(unpack)))
    seconds(sh('rm -r "$RESTIC_REPOSITORY" && @!{remove}', remove=in_member(sh("rm -r @{folder}", folder=_FOLDER))))
    return backup_s, restore_s


def _step_seconds(lab: Lab, title: str) -> float:
    summary = json.loads((lab.newest / "summary.json").read_text("utf-8"))
    steps = (step for chapter in summary["chapters"] for step in chapter["steps"])
    return next(float(step["seconds"]) for step in steps if step["title"] == title)


def measure_round(lab: Lab) -> dict[str, tuple[float, float, float]]:
    """Return the seconds by hand, of swarmbook's step and of its command, for a backup and a restore."""
    backup_s, restore_s = time_by_hand(lab)
    # Use a new repository, as by hand, so that restic cannot skip the data of an earlier round.
    repository = {"backup_repository": str(lab.home / secrets.token_hex(4))}
    lab.params.write_text(yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | repository), "utf-8")
    command_s = lab.command("backup")
    backup = backup_s, _step_seconds(lab, "Take a backup"), command_s
    command_s = lab.command("restore", "--yes", "--snapshot", "latest")
    return {"backup": backup, "restore": (restore_s, _step_seconds(lab, "Restore the backup"), command_s)}


def main() -> None:
    """Print the median times, and the ratio of each step to the same work by hand."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.backup", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--gb", type=float, default=1.0, metavar="GB", help="size of the data (default: 1)")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    with new_lab(3) as lab:
        lab.run()
        with open_lab(lab) as (book, machines):
            insert_rows(book, machines, options.gb)
        rounds = [measure_round(lab) for _ in range(options.repeat)]
    rows = [["seconds", "by hand", "step", "command", "ratio"]]
    for name in rounds[0]:
        medians = [statistics.median(column) for column in zip(*(each[name] for each in rounds))]
        rows.append([name, *(f"{value:.1f}" for value in medians), f"{medians[1] / medians[0]:.2f}"])
    print(columns(rows))


if __name__ == "__main__":
    main()
