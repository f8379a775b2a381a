"""The commands `challenge` and `grades`."""

import contextlib
import json
import sys
from pathlib import Path

import click

from swarmbook.base.errors import UsageError
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    open_book,
    require_machines,
    say,
    terminal_width,
    with_parameters,
)
from swarmbook.cli.run import signing_key_option
from swarmbook.exercises.incidents import Attempt, incidents
from swarmbook.model.rundir import home
from swarmbook.params import Params
lazy from swarmbook.api.functions import run
lazy from swarmbook.api.preflight import register_secrets
lazy from swarmbook.exercises import challenge as current
lazy from swarmbook.exercises.challenge_lab import require_lab
lazy from swarmbook.exercises.grades import grades as summarize

_RESULT_NOTEBOOK = "notebooks/exercises/challenge_result.ipynb"
_NEXT_STEPS = """
Diagnose and repair the lab in notebooks/exercises/challenge.ipynb, or in a terminal.
  swarmbook challenge PARAMS --hint
  swarmbook challenge PARAMS --check"""


@click.command(epilog=example("swarmbook challenge params/lab.yaml --seed 1"))
@with_parameters
@click.option(
    "--name", type=click.Choice(list(incidents())), metavar="NAME", help=f"Start one of: {', '.join(incidents())}."
)
@click.option(
    "--seed",
    type=click.IntRange(0),
    metavar="N",
    help="Select a challenge by number, so that you do not see its name. The same number always gives the same challenge.",
)
@click.option("--hint", is_flag=True, help="Show the next hint.")
@click.option("--check", is_flag=True, help="Check your repair, and write the result to a signed run record.")
@click.option(
    "--wait",
    is_flag=True,
    help="With --check: wait up to wait_timeout seconds for the database to recover, and then check the repair.",
)
@click.option(
    "--debrief",
    is_flag=True,
    help="Show the cause and the best fix. If you use this option before solving the challenge, that is recorded with your result.",
)
@click.option("--reset", is_flag=True, help="End the challenge and repair the lab, by rebuilding it if necessary.")
@click.option("--yes", is_flag=True, help="With --reset: do not ask before the lab's data is discarded.")
@signing_key_option
@json_option
def challenge(
    params: Params,
    name: str | None,
    seed: int | None,
    wait: bool,
    yes: bool,
    signing_key: str | None,
    as_json: bool,
    **actions: bool,
) -> None:
    """Break a lab cluster so that you can practise repairing it.

    Injects a fault that does not heal by itself, and shows only the symptom. Without options, the command starts a
    random challenge, or shows the symptom again if a challenge is in progress. It requires a lab with three members.

    A challenge is solved when all members serve the application again, and no acknowledged commit is lost.
    """
    chosen = sum(actions.values()) + (name is not None) + (seed is not None)
    if chosen > 1 or (wait and not actions["check"]) or (yes and not actions["reset"]):
        raise UsageError(
            "these options cannot be combined",
            wanted="one of --name, --seed, --hint, --check [--wait], --debrief or --reset [--yes]",
            next="swarmbook challenge --help",
        )
    require_lab(params)
    require_machines(params, "challenge")
    register_secrets(params)
    with open_book(params) as book:
        if actions["check"]:
            say(current.symptom(book) + "\n", err=as_json)
            if wait:
                current.wait_for_service(book)
            exit_with(run(params, only=home() / _RESULT_NOTEBOOK, signing_key=signing_key, as_json=as_json))
        elif actions["reset"]:
            with contextlib.redirect_stdout(sys.stderr if as_json else sys.stdout):
                if code := current.reset(params, say, yes=yes):
                    sys.exit(code)
            text = "The lab is healthy. To start a challenge: swarmbook challenge PARAMS"
        elif actions["hint"]:
            text = current.hint(book)
        elif actions["debrief"]:
            text = current.debrief(book)
        elif not chosen and (attempt := Attempt.load(book.cluster.folder)) and not attempt.solved:
            text = f"{current.symptom(book)}\n{_NEXT_STEPS}"
        else:
            say("Preparing the challenge. This can take a minute or two.", err=True)
            text = f"{current.start(book, name, seed)}\n{_NEXT_STEPS}"
        attempt = Attempt.load(book.cluster.folder)
    say(json.dumps({"challenge": attempt and attempt.label, "text": text}, indent=2) if as_json else text)


@click.command(epilog=example("swarmbook grades submissions"))
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False))
@click.option(
    "--allowed-signers",
    metavar="FILE",
    help="File that lists the learners' keys. Records signed with other keys are rejected.",
)
@json_option
def grades(folder: Path, allowed_signers: str | None, as_json: bool) -> None:
    """Show which learner solved which exercise.

    FOLDER has one subdirectory per learner, with a copy of that learner's runs directory. Each row shows a learner's
    first successful attempt at an exercise, or the latest attempt if none succeeded.

    The command checks the signature and contents of every run record. A record that fails this audit is not counted,
    and the command then exits with code 1.
    """
    table, rejected = summarize(folder, allowed_signers)
    say(json.dumps(table.to_json(), indent=2) if as_json else table.to_text(terminal_width()))
    for line in rejected:
        say(line, err=True)
    sys.exit(1 if rejected else 0)
