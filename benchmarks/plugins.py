"""Compare a server that has swarmbook's corrections with the stock server, in paired rounds.

Usage: python -m benchmarks.plugins [--repeat 20] [--only TEXT]

Each side is a Galera group of two servers from the members' image, in a container without a network. Both sides have
the same settings, and their data is in memory, so no disk hides the difference.
"""

import argparse
import contextlib
import statistics
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass

from benchmarks.paired import alternate, ratio_of
from swarmbook.docker.host_engine import ensure_engine
from swarmbook.images import ensure_image
from swarmbook.images.pins import recipe_of
from swarmbook.params import Params
from tools.lab import columns

_STOCK = ("--wsrep-provider=/usr/lib/galera/libgalera_smm.so",)
_CORRECTED = ("--wsrep-provider=/usr/lib/galera/safe_ddl.so", "--plugin-load-add=prefer_innodb;force_binlog")
_FOREIGN_KEYS = 1000
_SCHEMA = "CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id, 2 v; CREATE TABLE parent (id INT PRIMARY KEY);"
_CHILDREN = "".join(
    f"CREATE TABLE IF NOT EXISTS child{n} (id INT PRIMARY KEY, p INT REFERENCES parent (id));"
    for n in range(_FOREIGN_KEYS)
)
_SMALL_DDL = "CREATE TABLE s (id INT PRIMARY KEY); ALTER TABLE s ADD a INT; CREATE INDEX a ON s (a); DROP TABLE s;"
#: The second server begins with a copy of the first, so its state transfer passes on only the position.
_START_SCRIPT = r"""cd /data
common="--no-defaults --user=root --binlog-format=ROW --skip-networking --innodb-log-file-size=16M --innodb-use-native-aio=0"
mariadb-install-db $common --datadir=/data/1 --auth-root-authentication-method=normal --skip-test-db --force > log 2>&1
mkfifo position
cat > /usr/bin/wsrep_sst_position << 'END'
#!/bin/bash
[[ $* =~ --gtid\ ([^ ]+) ]] || { echo 'ready nowhere'; exec cat /data/position; }
cat > /dev/null; echo "${BASH_REMATCH[1]} 0" > /data/position; echo "done ${BASH_REMATCH[1]}"
END
chmod +x /usr/bin/wsrep_sst_position
start() {
    mariadbd $common "${options[@]}" --datadir=/data/$1 --socket=/data/$1.socket --pid-file=/data/$1.pid --wsrep-on=ON \
        --wsrep-sst-method=position --wsrep-cluster-address=gcomm://$2 --wsrep-node-address=127.0.0.1:45${1}0 \
        --wsrep-provider-options="gmcast.listen_addr=tcp://127.0.0.1:45${1}0" >> log 2>&1 &
    until mariadb -S $1.socket -e 'SELECT 1 FROM mysql.db' > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done
}
options=("$@")
start 1
mariadb -S 1.socket -e 'CREATE DATABASE d; CREATE USER app@localhost; GRANT ALL ON d.* TO app@localhost; SHUTDOWN'
wait
cp -a 1 2
start 1
start 2 127.0.0.1:4510"""
#: Prints the first server's CPU time and the elapsed time for the statements on standard input, in nanoseconds.
_MEASURE_SCRIPT = """cat > /data/input
cpu() { awk '{ print ($14 + $15) * 1e9 / '"$(getconf CLK_TCK)"' }' OFMT=%.0f "/proc/$(cat /data/1.pid)/stat"; }
cpu_before=$(cpu); before=$(date +%s%N)
mariadb -S /data/1.socket --user=app d < /data/input > /dev/null
after=$(date +%s%N); cpu_after=$(cpu)
mariadb -S /data/2.socket -e 'SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db' > /dev/null
echo $((cpu_after - cpu_before)) $((after - before))"""


@dataclass(frozen=True)
class _Work:
    """Statements that one round repeats. The figure is for one repetition, in CPU time or elapsed time."""

    title: str
    sql: str
    count: int
    is_elapsed: bool = False
    setup: str = ""


_WORK = (
    _Work("lookup by primary key, CPU", "SELECT v FROM t WHERE id = 1;", 30_000),
    _Work("one-row UPDATE, CPU", "UPDATE t SET v = v + 1 WHERE id = 1;", 8_000),
    _Work("BEGIN, one-row UPDATE and COMMIT, CPU", "BEGIN; UPDATE t SET v = v + 1 WHERE id = 1; COMMIT;", 6_000),
    _Work("CREATE, ALTER, CREATE INDEX and DROP of a small table, elapsed", _SMALL_DDL, 100, is_elapsed=True),
    _Work(
        f"the same beside {_FOREIGN_KEYS:,} foreign keys, elapsed",
        _SMALL_DDL,
        100,
        is_elapsed=True,
        setup=_CHILDREN,
    ),
    _Work(
        f"ALTER of the parent of {_FOREIGN_KEYS:,} foreign keys, elapsed",
        "ALTER TABLE parent COMMENT 'a';",
        30,
        is_elapsed=True,
        setup=_CHILDREN,
    ),
)


def _run(container: str, script: str, *arguments: str, sql: str = "") -> str:
    command = ["docker", "exec", "-i", container, "bash", "-ec", script, "-", *arguments]
    return subprocess.check_output(command, input=sql, text=True)


@contextlib.contextmanager
def _start_group(image: str, options: tuple[str, ...]) -> Iterator[str]:
    run = ["docker", "run", "-d", "--init", "--network=none", "--no-healthcheck", "--tmpfs=/data", "--entrypoint=sleep"]
    container = subprocess.check_output([*run, image, "infinity"], text=True).strip()
    try:
        _run(container, _START_SCRIPT, *options)
        yield container
    finally:
        subprocess.run(["docker", "rm", "-fv", container], stdout=subprocess.DEVNULL, check=False)


def _compare(work: _Work, containers: list[str], rounds: int) -> list[str]:
    def measure_microseconds(container: str) -> float:
        cpu, elapsed = _run(container, _MEASURE_SCRIPT, sql=f"{work.sql}\n" * work.count).split()
        return int(elapsed if work.is_elapsed else cpu) / work.count / 1000

    for container in containers:
        _run(container, _MEASURE_SCRIPT, sql=work.setup)
    stock, corrected = alternate(containers, rounds, measure_microseconds)
    medians = [f"{statistics.median(values):,.1f}" for values in (stock, corrected)]
    return [work.title, *medians, str(ratio_of(corrected, stock))]


def main() -> None:
    """Print each side's median, and the ratio with its 95% interval."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.plugins")
    parser.add_argument("--repeat", type=int, default=20, help="the number of rounds")
    parser.add_argument("--only", default="", help="a part of the titles of the rows to measure")
    options = parser.parse_args()
    selected = [work for work in _WORK if options.only in work.title]
    if not selected:
        parser.error(f"no title contains {options.only!r}; the titles are: {'; '.join(work.title for work in _WORK)}")
    image, _ = ensure_image(ensure_engine(), recipe_of(Params(), "galera"))
    with _start_group(image, _STOCK) as stock, _start_group(image, _CORRECTED) as corrected:
        for container in (stock, corrected):
            _run(container, _MEASURE_SCRIPT, sql=_SCHEMA)
        rows = [_compare(work, [stock, corrected], options.repeat) for work in selected]
    print(columns([["microseconds", "stock", "with corrections", "ratio"], *rows]))


if __name__ == "__main__":
    main()
