"""Time the everyday jobs through each interface, beside the same work done by hand.

Usage: python -m benchmarks.interfaces [--repeat 1] [--only JOB...]

Every job runs on a lab with a small table, and on another with ten times the rows. A measurement is a whole process.
The column JupyterLab runs all cells in a kernel with JupyterLab's environment, without a browser.
"""

import argparse
import secrets
import signal
import statistics
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

import yaml

from benchmarks.backup import time_by_hand
from swarmbook.ssh.commands import Script, sh
from tools.lab import Lab, columns, describe_machine, interrupt, new_lab

_SIZES = (20_000, 200_000)
_NODES = ("sw1", "sw2", "sw3")
_INTERFACES = ("command", "Python", "papermill", "JupyterLab")
#: Notebook 08 ends with an exercise that stops a node, which is not part of the job.
_RUN_CELLS = """import sys, nbclient, nbformat
notebook = nbformat.read(sys.argv[1], 4)
notebook.cells = [cell for cell in notebook.cells if not cell.source.startswith("outage.")]
nbclient.execute(notebook)"""
_ALL_ROWS = "SELECT * FROM app.orders"


@dataclass(frozen=True)
class _Job:
    """One execution of a job.

    Args:
        command: The verb and the options on the command line.
        by_hand: Returns the time of the same work without swarmbook.
        notebook: The number of the job's notebook, if it has one.
        values: The parameters that give the notebook the same job.
        python: The job in the Python API, if it has one. ``params`` is the parameter file.
    """

    command: Sequence[str]
    by_hand: Callable[[], float]
    notebook: str = ""
    values: Mapping[str, object] = field(default_factory=dict)
    python: str = ""


def _in_member(lab: Lab, node: str, *words: str) -> Script:
    remote = sh("docker exec -i $(docker ps -qf name=galera_@{node}) @{words}", node=node, words=words)
    config = lab.home / "clusters" / lab.name / "ssh_config"
    return sh("ssh -F @{config} @{node} @{remote}", config=config, node=node, remote=remote)


def _shell(lab: Lab, script: str) -> float:
    return lab.execute("by hand", ["bash", "-e", "-o", "pipefail", "-c", script])


def _query(lab: Lab, sql: str, nodes: Sequence[str] = _NODES[:1]) -> float:
    """Send a statement to the members in parallel. The first is the writer."""
    started = " ".join(f"{_in_member(lab, node, 'mariadb', 'app', '-e', sql)} & pids+=($!);" for node in nodes)
    return _shell(lab, f'{started} for pid in "${{pids[@]}}"; do wait "$pid"; done')


def _load_dump(lab: Lab, database: str) -> float:
    _query(lab, f"CREATE DATABASE IF NOT EXISTS {database}")
    return _shell(lab, f"{_in_member(lab, _NODES[0], 'mariadb', database)} < orders.sql")


def _status(lab: Lab) -> _Job:
    python = "print(swarmbook.status(params))"
    return _Job(["status"], lambda: _query(lab, "SHOW STATUS LIKE 'wsrep%'", _NODES), python=python)


def _select(lab: Lab) -> _Job:
    python = f"print(swarmbook.open_book(params).sql({_ALL_ROWS!r}))"
    return _Job(["sql", _ALL_ROWS], lambda: _query(lab, _ALL_ROWS), python=python)


def _compare(lab: Lab) -> _Job:
    return _Job(
        ["verify", "--only", "08", "--deep"],
        lambda: _query(lab, "CHECKSUM TABLE orders", _NODES),
        "08",
        {"verify_deep": True},
        python="raise SystemExit(swarmbook.run(params, only='08').exit_code)",
    )


def _backup(lab: Lab) -> _Job:
    # A new repository, so that restic cannot skip the data of an earlier backup.
    values = {"backup_repository": str(lab.home / secrets.token_hex(4))}
    return _Job(["backup"], lambda: time_by_hand(lab)[0], "26", values)


def _dropped_table(lab: Lab) -> _Job:
    # The table is still missing if the last interface does not have this job.
    _load_dump(lab, "app")
    # Without a new backup, each restore would also replay the earlier ones.
    lab.command("backup")
    _query(lab, "DROP TABLE orders")
    return _Job(
        ["restore", "--only", "app.orders", "--into", "app"],
        lambda: _load_dump(lab, "app") + time_by_hand(lab)[1],
        "12",
        {"restore_only": "app.orders", "restore_into": "app"},
    )


def _index(lab: Lab) -> _Job:
    _query(lab, "DROP INDEX IF EXISTS by_text ON orders")
    sql = f"CREATE INDEX by_text ON orders (text) COMMENT '{secrets.token_hex(4)}'"
    return _Job(["alter", sql, "--yes"], lambda: _query(lab, sql), "15", {"alter_sql": sql})


def _import(lab: Lab) -> _Job:
    database = f"imported_{secrets.token_hex(4)}"
    _query(lab, f"CREATE DATABASE {database}; GRANT ALL ON {database}.* TO app")
    dump = str(lab.home / "orders.sql")
    return _Job(
        ["migrate", "--dump", dump, "--database", database, "--yes"],
        lambda: _load_dump(lab, database),
        "14",
        {"migrate_dump": dump, "migrate_databases": [database]},
    )


#: The import comes last, because it adds data.
_JOBS = {
    "status": _status,
    "select": _select,
    "compare": _compare,
    "backup": _backup,
    "index": _index,
    "dropped-table": _dropped_table,
    "import": _import,
}


def _measure(lab: Lab, job: _Job, interface: str) -> float | None:
    """Return the job's time through an interface, or None if the job does not have that interface."""
    if interface == "by hand":
        return job.by_hand()
    file = lab.home / "params" / "job.yaml"
    file.write_text(yaml.safe_dump(yaml.safe_load(lab.params.read_text("utf-8")) | dict(job.values)), "utf-8")
    if interface == "command":
        verb, *options = job.command
        return lab.execute(verb, [str(lab.programs / "swarmbook"), verb, str(file), *options])
    if interface == "Python":
        return lab.python(f"import swarmbook; params = {str(file)!r}; {job.python}") if job.python else None
    if not job.notebook:
        return None
    (notebook,) = map(str, (lab.home / "notebooks").glob(f"{job.notebook}_*.ipynb"))
    if interface == "papermill":
        return lab.execute(interface, [str(lab.programs / "papermill"), notebook, "out.ipynb", "-f", str(file)])
    environment = ["env", f"JPY_SESSION_NAME={notebook}", f"SWARMBOOK_PARAMS={file}"]
    return lab.execute(interface, [*environment, str(lab.programs / "python"), "-c", _RUN_CELLS, notebook])


def _measure_size(size: int, names: Sequence[str], repeat: int) -> list[list[str]]:
    rows = []
    with new_lab(len(_NODES)) as lab:
        lab.run()
        values = f"SELECT seq, SHA2(seq, 256) FROM seq_1_to_{size}"  # noqa: S608 - a number
        _query(lab, f"CREATE TABLE orders (id INT PRIMARY KEY, text CHAR(64)); INSERT INTO orders {values}")
        _shell(lab, f"{_in_member(lab, _NODES[0], 'mariadb-dump', 'app', 'orders')} > orders.sql")
        for name in names:
            row = [name, f"{size:,}"]
            for interface in (*_INTERFACES, "by hand"):
                times = [time for _ in range(repeat) if (time := _measure(lab, _JOBS[name](lab), interface))]
                row.append(f"{statistics.median(times):.1f}" if times else "")
            print("; ".join(row), flush=True)
            rows.append(row)
    return rows


def main() -> None:
    """Print the median times in seconds."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.interfaces", description=__doc__)
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="rounds (default: 1)")
    parser.add_argument("--only", nargs="+", choices=_JOBS, default=list(_JOBS))
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    print(describe_machine(), flush=True)
    rows = [row for size in _SIZES for row in _measure_size(size, options.only, options.repeat)]
    rows.sort(key=lambda row: options.only.index(row[0]))
    print(columns([["job", "rows", *_INTERFACES, "by hand"], *rows]))


if __name__ == "__main__":
    main()
