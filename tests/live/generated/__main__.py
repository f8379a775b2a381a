"""Compare swarmbook with the stock programs on a running lab that has the endpoint.

The project directory is SWARMBOOK_HOME, or the current directory. `restore` leaves a backup in the lab's repository.
With --statements, an application's sessions run instead of swarmbook's commands. They need endpoint_writer_port.
"""

import argparse
import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

from swarmbook.params import load_params

from ..conftest import program
from .comparison import COMMANDS, compare_with_stock
from .sessions import KINDS, login_of, run_sessions
from .statements import WEIGHTS

parser = argparse.ArgumentParser(prog="python -m tests.live.generated", description=__doc__)
parser.add_argument("params", type=Path, help="the lab's parameter file")
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--swarmbook", type=shlex.split, metavar="PROGRAM", help="the command line of the program to test")
commands = parser.add_argument_group("swarmbook's commands")
commands.add_argument("--tables", type=int, default=20)
commands.add_argument("--only", nargs="+", choices=COMMANDS, default=COMMANDS)
commands.add_argument("--prefix", default="gen_", help="the start of the names of the temporary databases")
sessions = parser.add_argument_group("an application's sessions")
sessions.add_argument("--statements", type=int, default=0)
sessions.add_argument("--kinds", nargs="+", choices=WEIGHTS, default=KINDS, help="the batches take these kinds in turn")
sessions.add_argument("--first-batch", type=int, default=0)
sessions.add_argument("--keep-going", action="store_true", help="continue after a failure")
options = parser.parse_args()
home = Path(os.environ.get("SWARMBOOK_HOME", ".")).resolve()
params_file = options.params.resolve()

if options.statements:
    command = [*(options.swarmbook or program("swarmbook")), "endpoint", str(params_file), "--json"]
    report = run_sessions(
        load_params(params_file),
        login_of(json.loads(subprocess.check_output(command, cwd=home))),
        statements=options.statements,
        seed=options.seed,
        kinds=options.kinds,
        first_batch=options.first_batch,
        keep_going=options.keep_going,
    )
else:
    report = compare_with_stock(
        params_file,
        home,
        tables=options.tables,
        seed=options.seed,
        only=options.only,
        swarmbook=options.swarmbook,
        prefix=options.prefix,
    )
print(report)
sys.exit(1 if report.failures else 0)
