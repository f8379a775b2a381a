"""Compare swarmbook with the stock programs on a running lab that has the endpoint.

The project directory is SWARMBOOK_HOME, or the current directory. `restore` leaves a backup in the lab's repository.
"""

import argparse
import os
import shlex
import sys
from pathlib import Path

from .comparison import COMMANDS, compare_with_stock

parser = argparse.ArgumentParser(prog="python -m tests.live.generated", description=__doc__)
parser.add_argument("params", type=Path, help="the lab's parameter file")
parser.add_argument("--tables", type=int, default=20)
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--only", nargs="+", choices=COMMANDS, default=COMMANDS)
parser.add_argument("--swarmbook", type=shlex.split, metavar="PROGRAM", help="the command line of the program to test")
parser.add_argument("--prefix", default="gen_", help="the start of the names of the temporary databases")
options = vars(parser.parse_args())
home = Path(os.environ.get("SWARMBOOK_HOME", ".")).resolve()
report = compare_with_stock(options.pop("params").resolve(), home, **options)
print(report)
sys.exit(1 if report.failures else 0)
