"""Run a sample of the parameter matrix on a lab: build, run again without changes, verify, destroy and cancel.

Usage: tools/matrix.py [ROWS [SEED]]     The rows are random; by default three, seeded with today's date.
"""

import json
import os
import random
import subprocess
import sys
import tempfile
from datetime import date
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT))

from tests.matrix import LAB, rows  # noqa: E402 - found by the line above

SWARMBOOK = Path(sys.executable).parent / "swarmbook"
NODES = ["x1", "x2", "x3"]


def main() -> int:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    seed = int(sys.argv[2]) if len(sys.argv) > 2 else date.today().toordinal()
    sample = random.Random(seed).sample(list(enumerate(rows())), count)
    failed = [number for number, row in sample if not _run_row(number, row)]
    print(f"{count} rows with seed {seed}: {', '.join(map(str, failed)) + ' failed' if failed else 'all passed'}")
    return 1 if failed else 0


def _run_row(number: int, row: dict[str, object]) -> bool:
    given = {name: row[name] for name in row if name in LAB}
    chosen = row["galera_nodes"]
    assert isinstance(chosen, list)
    given["galera_nodes"] = [] if not chosen else NODES[:1] if len(chosen) == 1 else NODES[:-3:-1]
    params = {
        "cluster": f"matrix-{number}", "provider": "lab", "nodes": NODES, "swarm_managers": 3, "lab_disk_gb": 3, "consul_source": "debian", **given,
    }  # fmt: skip
    with tempfile.TemporaryDirectory(prefix="swarmbook-matrix-") as home:
        file = Path(home) / "matrix.yaml"
        file.write_text(yaml.safe_dump(params))
        environment = {**os.environ, "SWARMBOOK_HOME": home}
        (Path(home) / "notebooks").symlink_to(ROOT / "notebooks")

        def call(*words: str) -> bool:
            result = subprocess.run([SWARMBOOK, *words], env=environment, capture_output=True, text=True)
            if result.returncode:
                print(
                    f"row {number}: swarmbook {' '.join(words)}: exit {result.returncode}\n{result.stdout}{result.stderr}"
                )
            return result.returncode == 0

        try:
            passed = (
                call("run", str(file))
                and call("run", str(file))
                and _count_changes(home) == 0
                and call("verify", str(file))
            )
            passed = passed and call("destroy", str(file), "--yes")
        finally:
            call("cancel", str(file), "--yes")
    print(f"row {number}: {'passed' if passed else 'FAILED'}: {json.dumps(given)}", flush=True)
    return passed


def _count_changes(home: str) -> int:
    """Count the changes that the last run made."""
    last = sorted(Path(home, "runs").glob("*/2*/summary.json"))[-1]
    return sum(int(chapter["changes"]) for chapter in json.loads(last.read_text())["chapters"])


if __name__ == "__main__":
    sys.exit(main())
