"""Compare the write pause after a killed writer with that of a released commit.

Usage: python -m benchmarks.failover COMMIT [--repeat 30]

Each side builds a lab of three nodes, and the kills alternate between them.
"""

import argparse
import signal
import statistics
import time

from benchmarks.write_pause import NODES, build, kill_writer, writing
from swarmbook.agent.evs_timeouts import GROUP_STABLE_AFTER_S
from tools.lab import Lab, checkout, columns, interrupt, new_lab

#: The members use their longer timeouts until the group has been stable for a while.
_SETTLE_S = GROUP_STABLE_AFTER_S + 5


def _measure(labs: list[Lab], kills: int) -> list[list[float]]:
    """Return each lab's pauses."""
    pauses: dict[Lab, list[float]] = {lab: [] for lab in labs}
    rejoined = dict.fromkeys(labs, time.monotonic())
    for number in range(kills):
        for lab in labs:
            time.sleep(max(0, rejoined[lab] + _SETTLE_S - time.monotonic()))
            with writing(lab, pauses[lab]):
                kill_writer(lab)
            rejoined[lab] = time.monotonic()
        print(f"{number + 1}.", *(f"{pauses[lab][-1]:.2f} s" for lab in labs), flush=True)
    return list(pauses.values())


def _row(title: str, pauses: list[float]) -> list[str]:
    last_decile = statistics.quantiles(pauses, n=10, method="inclusive")[-1]
    return [title, *(f"{value:.2f}" for value in (statistics.median(pauses), last_decile, max(pauses)))]


def main() -> None:
    """Print the median and the tail of each side's pauses."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.failover", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("commit", help="the released commit")
    parser.add_argument("--repeat", type=int, default=30, metavar="N", help="kills on each side (default: 30)")
    options = parser.parse_args()
    if options.repeat <= 1:
        parser.error("--repeat must be at least 2")
    signal.signal(signal.SIGTERM, interrupt)
    with checkout(options.commit) as source, new_lab(len(NODES)) as current, new_lab(len(NODES), source) as released:
        build(current)
        build(released)
        ours, theirs = _measure([current, released], options.repeat)
    heading = ["write pause (s)", "median", "90th percentile", "longest"]
    print(columns([heading, _row("this checkout", ours), _row(options.commit, theirs)]))


if __name__ == "__main__":
    main()
