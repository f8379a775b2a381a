"""Compare this checkout with a released commit.

Usage: python -m benchmarks.release COMMIT [--nodes 3] [--repeat 3] [--transactions 100000] [--only PART...]

Each side builds its own lab. Both labs keep running, and the measurements alternate between them.
The replay time is the time of `restore --only` to the last commit, minus that of the same restore without a target.

The parts `build`, `test` and `fresh` run one side at a time, with that side's defaults. `test` and `fresh` use the last
commit instead of the working tree, and run only if they are named. `fresh` removes all of swarmbook's images.
"""

import argparse
import functools
import json
import secrets
import signal
import statistics
from collections.abc import Callable, Sequence
from pathlib import Path

from benchmarks.backup import insert_rows
from benchmarks.operate import parse_transaction_rate
from benchmarks.outage import open_lab
from benchmarks.paired import alternate, ratio_of
from benchmarks.sizing import sysbench, write_client_files
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import remove_images
from tools.lab import ROOT, Lab, checkout, columns, fresh_clone, interrupt, make, new_lab

_ROWS = 10_000
_DROPPED_ROWS = 20_000
_BACKUP_GB = 0.3
#: The defaults are stated, because earlier releases had others.
_PARAMS = {
    "with_endpoint": True,
    "endpoint_writer_port": 3307,
    "mariadb_binlog_days": 7,
    "mariadb_sizing": "auto",
    "mariadb_password_plugin": "mysql_native_password",
}
_LAB_PARTS = ("commands", "run", "dropped", "writes", "replay", "backup")
_DEFAULT_PARTS = (*_LAB_PARTS, "build")


def _prepare_sysbench(lab: Lab) -> None:
    with open_lab(lab):
        write_client_files(lab)
    sysbench(lab.home, _ROWS, "prepare")


def _measure_fresh_run(commit: str) -> float:
    remove_images(ensure_engine())
    with fresh_clone(commit) as clone:
        try:
            return make(clone, "run")
        finally:
            make(clone, "destroy")


def _measure_dropped_table(lab: Lab) -> float:
    """Return the time until a dropped table is back. Before 0.7.0, that took three commands."""
    rows = f"SELECT seq AS id, MD5(seq) AS text FROM seq_1_to_{_DROPPED_ROWS}"  # noqa: S608 - a constant
    table = f"orders_{secrets.token_hex(4)}"
    lab.command("sql", f"CREATE TABLE {table} (id INT PRIMARY KEY, text CHAR(32)); INSERT INTO {table} {rows}")
    lab.command("sql", f"DROP TABLE {table}")
    if lab.source == ROOT:
        database = "app"
        seconds = lab.command("restore", "--only", f"app.{table}", "--into", database)
    else:
        database = f"rescue_{table}"
        seconds = lab.command("archive") + lab.command("find-statement", f"DROP TABLE {table}", "--json")
        (statement,) = json.loads(lab.output)
        seconds += lab.command("restore", "--only", f"app.{table}", "--into", database, "--to", statement["before"])
    lab.command("sql", "--root", "--json", f"SELECT COUNT(*) AS n FROM {database}.{table}")  # noqa: S608 - own names
    assert json.loads(lab.output) == [{"n": _DROPPED_ROWS}]
    return seconds


def _measure_build(nodes: int, source: Path) -> float:
    with new_lab(nodes, source) as lab:
        return lab.run()


def _measure_writes(lab: Lab) -> float:
    output = sysbench(lab.home, _ROWS, "run", "--threads=8", "--time=10", workload="oltp_write_only")
    return parse_transaction_rate(output)


def _measure_readme_example(lab: Lab) -> float:
    example = (ROOT / "README.md").read_text("utf-8").partition("```python\n")[2].partition("```")[0]
    return lab.python(example.replace("params/lab.yaml", str(lab.params)))


def _measure_backup(lab: Lab) -> float:
    # Use a new repository, so that restic cannot skip the data of an earlier round.
    lab.update_params(backup_repository=str(lab.home / secrets.token_hex(4)))
    return lab.command("backup")


def _archive_transactions(lab: Lab, count: int) -> str:
    """Take a backup, commit and archive the transactions, and return the GTID of the last one."""
    lab.command("sql", "CREATE TABLE small (id INT PRIMARY KEY)")
    lab.command("backup")
    # These commits are not timed.
    lab.command("sql", "--root", "SET GLOBAL sync_binlog = 0")
    sysbench(lab.home, _ROWS, "run", "--threads=16", "--time=0", f"--events={count}", workload="oltp_insert")
    lab.command("sql", "--root", "SET GLOBAL sync_binlog = 1")
    with open_lab(lab) as (book, _):
        gtid = str(book.sql("SELECT CAST(WSREP_LAST_SEEN_GTID() AS CHAR)").iloc[0, 0])
    lab.command("archive")
    return gtid


def _measure_replay(lab: Lab, gtid: str) -> float:
    def restore(*options: str) -> float:
        return lab.command("restore", "--only", "app.small", "--into", f"copy_{secrets.token_hex(4)}", *options)

    return restore("--to", gtid) - restore("--snapshot", "latest")


def _compare[Side](title: str, sides: Sequence[Side], repeat: int, measure: Callable[[Side], float]) -> list[str]:
    """Measure both sides in alternating order, and return a row with their medians, ranges and ratio."""
    values = alternate(sides, repeat, measure)
    cells = [f"{statistics.median(series):.2f} ({min(series):.2f} to {max(series):.2f})" for series in values]
    row = [title, *cells, str(ratio_of(*values))]
    print("; ".join(row), flush=True)
    return row


def _compare_labs(labs: Sequence[Lab], parts: Sequence[str], repeat: int, transactions: int) -> list[list[str]]:
    """Build both labs, and return the rows of the parts that need a running cluster."""
    for lab in labs:
        lab.update_params(**_PARAMS)
        lab.run()
    rows = []
    if "commands" in parts:
        commands: dict[str, Callable[[Lab], float]] = {
            "sql": lambda lab: lab.command("sql", "SELECT 1"),
            "status": lambda lab: lab.command("status"),
            "the README's Python": _measure_readme_example,
        }
        rows += [_compare(f"{name}, seconds", labs, 3 * repeat, run) for name, run in commands.items()]
    if "run" in parts:
        rows.append(_compare("repeat run, seconds", labs, 2 * repeat, Lab.run))
    if "dropped" in parts:
        labs[1].command("backup")
        rows.append(_compare("dropped table, seconds", labs, repeat, _measure_dropped_table))
    if {"writes", "replay"} & set(parts):
        for lab in labs:
            _prepare_sysbench(lab)
    if "writes" in parts:
        # These rounds are short and vary most.
        rows.append(_compare("write-only transactions per second", labs, 3 * repeat, _measure_writes))
    if "replay" in parts:
        gtids = {lab: _archive_transactions(lab, transactions) for lab in labs}
        rows.append(_compare("replay, seconds", labs, repeat, lambda lab: _measure_replay(lab, gtids[lab])))
    if "backup" in parts:
        for lab in labs:
            with open_lab(lab) as (book, machines):
                insert_rows(book, machines, _BACKUP_GB)
        rows.append(_compare("backup, seconds", labs, repeat, _measure_backup))
    return rows


def main() -> None:
    """Print the medians, their ranges and their ratios."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.release", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit", help="the released commit")
    parser.add_argument("--nodes", type=int, default=3, metavar="N", help="nodes per lab (default: 3)")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    parser.add_argument("--transactions", type=int, default=100_000, metavar="N", help="to replay (default: 100000)")
    parser.add_argument("--only", nargs="+", choices=(*_DEFAULT_PARTS, "test", "fresh"), default=_DEFAULT_PARTS)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    rows = [["", "this checkout", options.commit, "ratio (95% interval)"]]
    with checkout(options.commit) as source:
        if set(options.only) & set(_LAB_PARTS):
            with new_lab(options.nodes) as current, new_lab(options.nodes, source) as released:
                rows += _compare_labs((current, released), options.only, options.repeat, options.transactions)
        if "build" in options.only:
            build = functools.partial(_measure_build, options.nodes)
            alternate((ROOT, source), 1, build)  # builds the images
            rows.append(_compare("build with images, seconds", (ROOT, source), options.repeat, build))
        if "test" in options.only:
            with checkout("HEAD") as clone:
                for side in (clone, source):
                    make(side, ".venv/.ready-dev")
                rows.append(
                    _compare("make test, seconds", (clone, source), options.repeat, lambda side: make(side, "test"))
                )
    if "fresh" in options.only:
        rows.append(_compare("fresh make run, seconds", ("HEAD", options.commit), options.repeat, _measure_fresh_run))
    print(columns(rows))


if __name__ == "__main__":
    main()
