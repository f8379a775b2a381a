"""Time `rotate all` against a released commit, and measure the write pauses of maintenance.

Usage: python -m benchmarks.maintenance COMMIT [--repeat 3]

Each side builds a lab of three nodes. A client inserts rows through the endpoint, and reconnects after an error.
Every second `rotate all` revokes the old password and database CA. Every second `scale` removes the added node.
For the pause after a killed writer, see :mod:`benchmarks.failover`.
"""

import argparse
import signal
import statistics
from collections.abc import Callable

from benchmarks.outage import open_lab
from benchmarks.paired import alternate, ratio_of
from benchmarks.write_pause import NODES, build, writing
from tools.lab import Lab, checkout, columns, interrupt, new_lab

_ADDED_NODE = "sw4"


def _scale(lab: Lab) -> None:
    with open_lab(lab) as (book, _):
        is_large = _ADDED_NODE in book.params.nodes
    lab.update_params(nodes=NODES if is_large else [*NODES, _ADDED_NODE])
    lab.command("scale", "--yes")


def _report(title: str, values: list[float]) -> list[str]:
    row = [title, f"{statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})"]
    print("; ".join(row), flush=True)
    return row


def main() -> None:
    """Print the medians and their ranges."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.maintenance", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("commit", help="the released commit")
    parser.add_argument("--repeat", type=int, default=3, metavar="N", help="rounds (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, interrupt)
    rows = [["", "seconds"]]
    with checkout(options.commit) as source, new_lab(len(NODES)) as current:
        build(current)
        with new_lab(len(NODES), source) as released:
            build(released)
            rotation_pauses: dict[Lab, list[float]] = {current: [], released: []}

            def rotate(lab: Lab) -> float:
                with writing(lab, rotation_pauses[lab]):
                    return lab.command("rotate", "all")

            ours, theirs = alternate([current, released], options.repeat, rotate)
        rows += [
            _report("rotate all", ours),
            _report(f"rotate all at {options.commit}", theirs),
            ["ratio (95% interval)", str(ratio_of(ours, theirs))],
            _report("longest pause in rotate all", rotation_pauses[current]),
            _report(f"longest pause in rotate all at {options.commit}", rotation_pauses[released]),
        ]
        actions: dict[str, Callable[[Lab], object]] = {
            "in roll members": lambda lab: lab.command("roll", "members"),
            "in scale": _scale,
        }
        for title, action in actions.items():
            pauses: list[float] = []
            for _ in range(options.repeat):
                with writing(current, pauses):
                    action(current)
            rows.append(_report(f"longest pause {title}", pauses))
    print(columns(rows))


if __name__ == "__main__":
    main()
