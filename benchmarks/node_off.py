"""Measure how much longer each recovery command takes while one of three nodes is off.

Usage: python -m benchmarks.node_off

Builds a temporary lab, and runs each command once with all nodes and once after the first node has lost power.
"""

import signal
import time

import yaml

from benchmarks.outage import open_lab
from tools.lab import Lab, columns, interrupt, new_lab

#: Long enough for Galera, Consul and the swarm to notice the missing node and to elect new leaders.
_SETTLE_S = 30


def _time_commands(lab: Lab, name: str, writer: str, *without: str) -> dict[str, float]:
    dump = lab.home / "dump.sql"
    dump.write_text(f"CREATE TABLE {name} (id INT PRIMARY KEY);", "utf-8")
    return {
        "switch-writer": lab.command("switch-writer", writer),
        "migrate": lab.command("migrate", "--dump", str(dump), "--database", "app", "--yes"),
        "alter": lab.command("alter", f"ALTER TABLE {name} ADD note TEXT", "--yes"),
        "backup": lab.command("backup"),
        "restore --only": lab.command("restore", "--only", f"app.{name}", "--into", name),
        "restore": lab.command("restore", "--yes", "--snapshot", "latest", *without),
    }


def main() -> None:
    """Print the seconds of each command."""
    signal.signal(signal.SIGTERM, interrupt)
    with new_lab(3) as lab:
        params = yaml.safe_load(lab.params.read_text("utf-8"))
        first, second, third = params["nodes"]
        lab.run()
        # The first backup also creates the repository.
        lab.command("backup")
        complete = _time_commands(lab, "complete", second)
        lab.command("switch-writer", second)
        with open_lab(lab) as (_, machines):
            machines.power_off(first)
        time.sleep(_SETTLE_S)
        reduced = _time_commands(lab, "reduced", third, "--without", first)
    rows = [
        [command, f"{seconds:.1f}", f"{reduced[command]:.1f}", f"{reduced[command] - seconds:+.1f}"]
        for command, seconds in complete.items()
    ]
    print(columns([["seconds", "all nodes", "one node off", "difference"], *rows]))


if __name__ == "__main__":
    main()
