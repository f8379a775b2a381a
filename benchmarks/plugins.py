"""Measure the server's CPU time per query with and without swarmbook's two MariaDB plugins and its provider.

Usage: python -m benchmarks.plugins [--repeat 5]

Uses the newest Galera image on this computer, which `make run` builds. The two configurations alternate.
"""

from __future__ import annotations

import argparse
import statistics
import subprocess

from tools.lab import columns

#: Each query, and how many times it is sent. A query with a semicolon near its end is the worst case, because the
#: whole query must be tokenized.
_QUERIES = {
    "SELECT by primary key": ("SELECT v FROM t WHERE id = 1", 50_000),
    "transaction with one UPDATE": ("BEGIN; UPDATE t SET v = v + 1 WHERE id = 1; COMMIT", 10_000),
    "INSERT of 1 MB with a semicolon at its end": ("INSERT INTO sink VALUES " + "('abcdefg')," * 87_000 + "(';')", 20),
}
_PROVIDER = "--wsrep-provider=/usr/lib/galera/safe_ddl.so"
#: Prints the server's CPU time for the queries on standard input, in seconds.
_SCRIPT = """mkdir -p /tmp/data/mysql; cd /tmp
mariadbd --no-defaults --user=root --datadir=/tmp/data --socket=/tmp/socket --skip-networking --skip-grant-tables \
  --innodb-flush-log-at-trx-commit=0 --binlog-format=ROW --wsrep-on=ON --wsrep-provider=/usr/lib/galera/libgalera_smm.so \
  --wsrep-cluster-address=gcomm:// --wsrep-node-address=127.0.0.1 --plugin-load-add=ha_blackhole "$@" > log 2>&1 &
until mariadb -S socket -e 'CREATE DATABASE d' 2> /dev/null; do kill -0 $!; sleep 0.2; done
mariadb -S socket d -e 'CREATE TABLE t (id INT PRIMARY KEY) SELECT 1 id, 2 v; CREATE TABLE sink (v TEXT) ENGINE=BLACKHOLE'
ticks() { awk '{ print $14 + $15 }' /proc/$!/stat; }
before=$(ticks); mariadb -S socket d > /dev/null
awk "BEGIN { print ($(ticks) - $before) / $(getconf CLK_TCK) }"
"""


def _microseconds(image: str, query: str, count: int, *options: str) -> float:
    run = ["docker", "run", "--rm", "-i", "--network=none", "--no-healthcheck", "--entrypoint=sh", image]
    seconds = subprocess.check_output([*run, "-ec", _SCRIPT, "-", *options], input=f"{query};\n" * count, text=True)
    return float(seconds) / count * 1e6


def main() -> None:
    """Print the medians and ranges."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.plugins")
    parser.add_argument("--repeat", type=int, default=5)
    repeat = parser.parse_args().repeat
    images = subprocess.check_output(["docker", "images", "-q", "*/swarmbook/galera"], text=True).split()
    if not images:
        parser.error("there is no Galera image; build it with: make run")
    rows = [["CPU microseconds per query", "without plugins", "with plugins"]]
    for title, query in _QUERIES.items():
        configurations = [(), ("--plugin-load-add=prefer_innodb;force_binlog", _PROVIDER)]
        runs = [[_microseconds(images[0], *query, *options) for options in configurations] for _ in range(repeat)]
        rows.append([title, *(f"{statistics.median(us):.1f} ({min(us):.1f} to {max(us):.1f})" for us in zip(*runs))])
    print(columns(rows))


if __name__ == "__main__":
    main()
