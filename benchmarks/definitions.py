"""Measure what the members' comparison of their definitions costs, and how soon it reports a difference.

Usage: python -m benchmarks.definitions [--tables 10000] [--repeat 3]

Builds a temporary lab, and measures it first without tables and then with the given number:

- the CPU time of one member's agent and server while no definition changes;
- the same with one schema change every two seconds;
- the time from a change on one member alone until its agent names the table.

On a second lab, with the stock server, it then deadlocks the appliers of both readers, and measures the time until
the writer commits again.
"""

import argparse
import json
import os
import shlex
import signal
import statistics
import time

from benchmarks.outage import member_script, open_lab, wait_for_output, wait_until_serving
from swarmbook.book.book import Book
from swarmbook.providers.lab.machines import Machines
from tools.lab import Failed, columns, interrupt, new_lab

_WINDOW_S = 20
_TABLES_PER_BATCH = 500
_AGENT_STATUS = "curl -s 127.0.0.1:9200/"
#: Prints the CPU ticks of the container's long-lived processes, which are the agent and the server.
_TICKS = "cat /proc/[0-9]*/stat 2> /dev/null | awk '{ ticks += $14 + $15 } END { print ticks }'"
_DEADLOCK = """
CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, parent INT REFERENCES parent (id) ON UPDATE CASCADE);
INSERT INTO child SELECT seq, NULL FROM seq_1_to_50000;
CREATE TRIGGER stamp BEFORE INSERT ON child FOR EACH ROW DO 1;
INSERT INTO parent VALUES (1);
"""


class Members:
    """Runs commands in the members of a lab. The last member is the one that is measured."""

    def __init__(self, book: Book, machines: Machines) -> None:
        self.book = book
        self.machines = machines
        self.nodes = book.params.members()

    def shell(self, node: str, command: str) -> str:
        """Run a command in a member's container, and return its output."""
        result = self.machines.run(node, ["sh", "-c", member_script(self.book, node, command)])
        if not result.ok:
            raise Failed(f"{node}: {command[:80]}", 1, result.output)
        return result.output

    def sql(self, node: str, statements: str) -> str:
        """Run statements as root in the application's database, and return their rows."""
        return self.shell(node, f"mariadb -u root -N app -e {shlex.quote(statements)}")

    def wait_for_findings(self, expected: list[str]) -> float:
        """Wait until the last member names exactly these objects, and return the time when it did."""
        script = member_script(self.book, self.nodes[-1], _AGENT_STATUS)

        def accept(output: str) -> bool:
            return bool(json.loads(output)["schema"]["differing"] == expected)

        return wait_for_output(self.machines, self.nodes[-1], script, accept, f"the agent reports {expected}")


def create_tables(members: Members, count: int) -> None:
    """Create the tables in batches, because the Docker client times out if a command prints nothing for minutes."""
    for first in range(0, count, _TABLES_PER_BATCH):
        numbers = range(first, min(count, first + _TABLES_PER_BATCH))
        statements = (f"CREATE TABLE t{number} (id INT PRIMARY KEY, v VARCHAR(20));" for number in numbers)
        members.sql(members.nodes[0], "".join(statements))


def cpu_percent(members: Members, with_changes: bool) -> float:
    """Return the last member's use of one core."""
    node = members.nodes[-1]
    began = time.monotonic()
    before = int(members.shell(node, _TICKS))
    for number in range(_WINDOW_S // 2):
        if with_changes:
            members.sql(members.nodes[0], f"ALTER TABLE probe COMMENT '{number}'")
        time.sleep(2)
    seconds = (int(members.shell(node, _TICKS)) - before) / os.sysconf("SC_CLK_TCK")
    return 100 * seconds / (time.monotonic() - began)


def seconds_until_reported(members: Members) -> float:
    """Change a table on the last member alone, wait for the report, and undo the change."""
    began = time.monotonic()
    members.sql(members.nodes[-1], "SET wsrep_on = OFF; ALTER TABLE probe ADD extra INT")
    reported = members.wait_for_findings(["table app.probe"])
    members.sql(members.nodes[-1], "SET wsrep_on = OFF; ALTER TABLE probe DROP extra")
    members.wait_for_findings([])
    return reported - began


def measure(members: Members, repeat: int) -> list[str]:
    """Return one column of the results."""
    # The first report shows that the agents have read all the definitions.
    seconds_until_reported(members)
    delays = [seconds_until_reported(members) for _ in range(repeat)]
    busy = cpu_percent(members, with_changes=True)
    idle = cpu_percent(members, with_changes=False)
    return [f"{idle:.1f}", f"{busy:.1f}", f"{statistics.median(delays):.1f} (at most {max(delays):.1f})"]


def seconds_of_deadlock(members: Members) -> float:
    """Deadlock both readers, and return the time until the writer has made commits that flow control would stop."""
    writer, *readers = members.nodes
    for node in members.nodes:
        members.sql(node, "SET GLOBAL wsrep_slave_threads = 2")
    members.sql(writer, _DEADLOCK)
    began = time.monotonic()
    members.sql(writer, "INSERT INTO probe SELECT COUNT(*) FROM probe;" * 300)
    seconds = time.monotonic() - began
    wait_until_serving(members.book, members.machines)
    for node in readers:
        uptime = members.sql(node, "SHOW STATUS LIKE 'Uptime'")
        if int(uptime.split()[-1]) > time.monotonic() - began:
            raise Failed(f"expected a deadlock and a restart on {node}", 1, uptime)
    return seconds


def main() -> None:
    """Print the results."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.definitions")
    parser.add_argument("--tables", type=int, default=10_000)
    parser.add_argument("--repeat", type=int, default=3)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    with new_lab(3) as lab:
        lab.command("run")
        with open_lab(lab) as (book, machines):
            members = Members(book, machines)
            members.sql(members.nodes[0], "CREATE TABLE probe (id INT PRIMARY KEY)")
            few = measure(members, options.repeat)
            create_tables(members, options.tables)
            many = measure(members, options.repeat)
    with new_lab(3) as lab:
        lab.command("run", "-p", "mariadb_corrections=false")
        with open_lab(lab) as (book, machines):
            members = Members(book, machines)
            members.sql(members.nodes[0], "CREATE TABLE probe (id INT PRIMARY KEY)")
            print(f"Both readers deadlocked: commits stopped for {seconds_of_deadlock(members):.0f} s", flush=True)
    titles = [
        "CPU without schema changes (% of a core)",
        "CPU with schema changes (%)",
        "Difference reported after (s)",
    ]
    print(columns([["", "1 table", f"{options.tables:,} tables"], *map(list, zip(titles, few, many))]))


if __name__ == "__main__":
    main()
