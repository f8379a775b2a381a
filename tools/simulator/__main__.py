"""Run seeded fault schedules against the startup, recovery, election and restore rules.

Usage: python -m tools.simulator [--schedules 100000] [--members 3 5] [--first 0]

Prints the steps of the first schedule that fails. To repeat it, pass its seed as --first.
"""

import argparse
import sys
import time

from tools.simulator.clocks import restore_with_a_wrong_clock
from tools.simulator.galera import Violation
from tools.simulator.lag import LagSchedule
from tools.simulator.schedule import Schedule


def main() -> int:
    """Return 1 if a schedule fails."""
    parser = argparse.ArgumentParser(prog="python -m tools.simulator", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--schedules", type=int, default=100_000, help="schedules per cluster size (default: 100000)")
    parser.add_argument("--members", type=int, nargs="+", choices=range(2, 8), default=[3, 5])
    parser.add_argument("--first", type=int, default=0, metavar="SEED")
    options = parser.parse_args()
    for size in options.members:
        began, resumed, overruled = time.process_time(), 0, 0
        for seed in range(options.first, options.first + options.schedules):
            schedule = Schedule(seed, size)
            try:
                schedule.run()
                LagSchedule(seed, size).run()
                restore_with_a_wrong_clock(seed, size)
            except Violation as violation:
                print(*schedule.trace, f"{size} members, seed {seed}: {violation}", sep="\n")
                return 1
            resumed, overruled = resumed + bool(schedule.unattended_resumes), overruled + bool(schedule.overruled)
        print(
            f"{size} members: no violation in {options.schedules} schedules; the members resumed in {resumed}, and an operator "
            f"overruled in {overruled} ({time.process_time() - began:.0f} s of CPU)",
            flush=True,
        )
    return 0


if __name__ == "__main__":
    sys.exit(main())
