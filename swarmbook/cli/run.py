"""The commands `run`, `plan`, `verify`, `rebuild`, `destroy` and `cancel`."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from swarmbook import __version__
from swarmbook.base.errors import SwarmbookError, UsageError
from swarmbook.base.text import subject
from swarmbook.cli.common import (
    can_leave_out,
    example,
    given_option,
    read_params,
    require_machines,
    say,
    screen,
    with_03,
    with_json,
    with_named_cluster,
    with_parameters,
    without_option,
)
from swarmbook.cli.session import Session, planned
from swarmbook.model.phases import PHASES, ROTATIONS, Kind, numbers_of, rotation_chapters
from swarmbook.model.plan import Plan, read_plan
from swarmbook.params import Params, differing, params_from_record
from swarmbook.params.overrides import OPTION
from swarmbook.params.without import left_out
from swarmbook.render.changes import plan_text
from swarmbook.state.cluster import Cluster, home

if TYPE_CHECKING:
    from swarmbook.record.resume import Parent

__all__ = ["cancel", "destroy", "plan", "rebuild", "run", "verify"]

BUILD = numbers_of(Kind.START, Kind.BUILD)  # 00 only when asked for by number
#: Those that only check.
_VERIFY = [phase.number for phase in PHASES.values() if phase.verifies]
#: Which notebooks a command runs; `run` by its options.
COMMANDS = {
    "run": [],
    "destroy": ["90"],
    "cancel": ["91"],
    "rebuild": ["90", *(number for number in PHASES["90"].takes_away if PHASES[number].kind is Kind.BUILD)],
    "rotate": rotation_chapters(ROTATIONS),
    "replace": ["23", *numbers_of(Kind.BUILD)],
    "restore": ["27", "07", "08"],
    "scale": ["21", *numbers_of(Kind.BUILD)],
}
#: It goes on from 03, with the packages that 02 has installed.
_REBUILT = {"undo_packages": "never"}

_phase = click.Choice(BUILD)
#: Which a run ends with where the parameters say so, and which may be run alone: the endpoint's, and what watches.
_ENDPOINT, _WATCH = "20", "24"
_first = click.option("--from", "first", type=_phase, help="First notebook to run.  [default: 01]")
_last = click.option(
    "--to",
    "last",
    type=_phase,
    help="Last notebook to run.  [default: 08, followed by 20 if with_endpoint is set and 24 if with_watch is set]",
)
#: Its application's, which runs when it is asked for by number.
_USE = "09"
#: And the drill's.
_DRILL = "30"
_only = click.option(
    "--only", type=click.Choice([*BUILD, _USE, _ENDPOINT, _WATCH, _DRILL]), help="Run only this notebook."
)
signing_key_option = click.option(
    "--signing-key",
    metavar="KEY",
    help="SSH key for signing the run record or plan. Pass a .pub file to sign with the SSH agent.  [default: Git's signing key if set, otherwise the cluster's key]",
)


def approvals(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that replace a typed word."""
    approve = click.option(
        "--approve",
        metavar="DIGEST",
        help="Proceed without prompting, but only if the plan matches this digest from `swarmbook plan`.",
    )
    return click.option("--yes", is_flag=True, help="Do not ask for confirmation.")(approve(command))


def with_services(numbers: Iterable[str], params: Params) -> list[str]:
    """Add the notebooks of the endpoint and of what watches to those of a run that goes to the end, where they are wanted."""
    return [*numbers, *([_ENDPOINT] if params.with_endpoint else []), *([_WATCH] if params.with_watch else [])]


def whole_run(params: Params) -> list[str]:
    """List the notebooks of a run of which no part was asked for."""
    leaving = Cluster(params.cluster).leaving(params.nodes)
    return [*(["21"] if leaving else []), *_numbers(params, None, None, None)]


def _numbers(params: Params, first: str | None, last: str | None, only: str | None) -> list[str]:
    if not last and not only:
        return with_services((n for n in BUILD if (first or "01") <= n), params)
    numbers = [only] if only else [n for n in BUILD if (first or "01") <= n <= (last or "08")]
    if not numbers:
        raise UsageError(
            "these options select no notebooks", wanted=f"numbers among {' '.join(BUILD)}", next="swarmbook run --help"
        )
    return numbers


@click.command(epilog=example("swarmbook run params/lab.yaml --from 07"))
@click.argument("path", type=click.Path(dir_okay=False), metavar="[PARAMS]", required=False)
@given_option
@_first
@_last
@_only
@without_option
@click.option(
    "--plan",
    "plan_file",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Apply only the changes in this plan file.",
)
@click.option(
    "--resume",
    type=click.Path(path_type=Path),
    metavar="RUN",
    help="Resume the run in this directory. Completed steps are verified, and repaired if necessary.",
)
@approvals
@click.option("--cell-timeout", type=click.IntRange(1), metavar="SECONDS", help="Time limit for each notebook cell.")
@click.option(
    "--runs",
    metavar="ADDRESS",
    help="Also copy the run record to a directory or to an s3:// or sftp:// URL. Same as -p runs_store=ADDRESS.",
)
@signing_key_option
@with_json
def run(
    path: str | None,
    given: tuple[str, ...],
    first: str | None,
    last: str | None,
    only: str | None,
    without: tuple[str, ...],
    plan_file: Path | None,
    resume: Path | None,
    runs: str | None,
    **options: Any,
) -> None:
    """Build the cluster, or update it to match PARAMS.

    Runs the notebooks in order and verifies the result. Steps that are already complete make no changes.
    You can omit PARAMS with --resume or --plan if the run or plan is trusted, because both contain the parameters.
    """
    if runs:
        given = (*given, f"runs_store={runs}")
    if given and not path:
        raise UsageError(
            f"{OPTION} overrides a value in a parameter file, but no file was given",
            where=f"{OPTION} {given[0].partition('=')[0]}",
            wanted="a parameter file",
            next="swarmbook run params/lab.yaml -p NAME=VALUE",
        )
    params = read_params(path, given=given) if path else None
    named = [one.partition("=")[0] for one in given]
    if (plan_file or resume) and (first or last or only or without or (plan_file and resume)):
        raise UsageError(
            "--plan and --resume cannot be combined with other options that select what runs",
            wanted="one of --plan, --resume, or --from, --to, --only, --without",
            next="remove the conflicting options",
        )
    parent, held = None, None
    if resume is not None:
        params, parent = _parent(resume, params, named)
        numbers = parent.left()
    elif plan_file is not None:
        params, held = _held(plan_file, params, named, bool(options["approve"]))
        numbers = list(held.notebooks)
    else:
        if params is None:
            raise UsageError(
                "no parameters were given",
                wanted="a parameter file, --plan FILE or --resume RUN",
                next="swarmbook run params/lab.yaml",
            )
        if without:  # machines are taken as they are
            params = left_out(params, without)
            numbers = with_03(_numbers(params, first, last, only), params)
        else:
            numbers = _numbers(params, first, last, only) if first or last or only else whole_run(params)
    Session(params, numbers, "run", parent=parent, plan=held, **options).run()


def _parent(folder: Path, params: Params | None, named: list[str]) -> tuple[Params, Parent]:
    """Read the run that is resumed, and its parameters."""
    from swarmbook.record.resume import read_parent
    from swarmbook.record.trust import require_believed_run

    parent = read_parent(folder)
    kept = params_from_record(parent.parameters, f"the ledger of {folder}")
    _same(params, kept, named, "the run to resume", folder)
    believed = require_believed_run(folder, home(), parent.chapters, params.cluster if params else None)
    parent = read_parent(folder, believed)
    return params_from_record(parent.parameters, f"the ledger of {folder}"), parent


def _held(file: Path, params: Params | None, named: list[str], digest: bool) -> tuple[Params, Plan]:
    """Read the plan that is applied, and its parameters."""
    from swarmbook.phases.planner import notebook_hash
    from swarmbook.record.trust import require_believed_plan

    held = read_plan(file)
    kept = params_from_record(held.parameters, f"the plan {file}")
    _same(params, kept, named, "the plan", file)
    require_believed_plan(file, held, home(), given=params is not None, digest=digest)
    if held.swarmbook != __version__:
        raise UsageError(
            "the plan was created by a different version of swarmbook",
            where=str(file),
            wanted=__version__,
            seen=held.swarmbook,
            next="swarmbook plan PARAMS --out FILE",
        )
    changed = [number for number, digest in held.notebooks.items() if notebook_hash(home(), number) != digest]
    if changed:
        raise UsageError(
            f"{subject(changed, 'was', 'were')} changed since the plan was made",
            where=str(file),
            wanted="the notebooks that were planned",
            next="swarmbook plan PARAMS --out FILE",
        )
    return kept, held


def _same(given: Params | None, kept: Params, named: list[str], whose: str, where: Path) -> None:
    """Refuse parameters that are given as well, and are not the same; ``named`` are those given by an option."""
    if given is None:
        return
    if given.cluster != kept.cluster:
        raise UsageError(
            f"{whose} belongs to a different cluster",
            where=str(where),
            wanted=given.cluster,
            seen=kept.cluster,
            next="use a plan or run of this cluster",
        )
    if seen := differing(kept, given, named):
        raise UsageError(
            f"the parameters differ from those of {whose}",
            where=str(where),
            wanted="the same parameters",
            seen=seen,
            next=f"pass the original values with {OPTION} NAME=VALUE, or start a new run: swarmbook run PARAMS",
        )


@click.command(
    epilog=example("swarmbook plan params/lab.yaml --out plan.json && swarmbook run params/lab.yaml --plan plan.json")
)
@given_option
@with_parameters
@can_leave_out
@_first
@_last
@_only
@click.option(
    "--for",
    "command",
    type=click.Choice(list(COMMANDS)),
    default="run",
    show_default=True,
    metavar="COMMAND",
    help=f"The command to plan: {', '.join(COMMANDS)}.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Save the plan to this file for use with `swarmbook run --plan FILE`.",
)
@click.option("--check", is_flag=True, help="Exit with code 1 if any changes are needed.")
@signing_key_option
@with_json
def plan(
    params: Params,
    first: str | None,
    last: str | None,
    only: str | None,
    command: str,
    out: Path | None,
    check: bool,
    signing_key: str | None,
    as_json: bool,
) -> None:
    """Show what a run would change, without changing anything.

    Lists the changes by notebook and host, and prints a digest that you can pass to --approve. The digest is the
    SHA-256 checksum of the plan file.
    """
    if command == "rotate" and not params.rotate:
        params = params.model_copy(update={"rotate": ["all"]})
    if command == "rebuild":
        params = params.model_copy(update=_REBUILT)
    numbers = COMMANDS[command] or _numbers(params, first, last, only)
    if command in ("rebuild", "replace", "scale"):
        numbers = with_services(numbers, params)
    made = planned(params, numbers, Cluster(params.cluster))
    if out is not None:
        made.save(out)
        _sign(out, Cluster(params.cluster), signing_key)
    say(made.canonical().decode() if as_json else plan_text(made, screen()), nl=not as_json)
    sys.exit(1 if check and (made.changes or any(step.unknown for step in made.steps)) else 0)


def _sign(file: Path, cluster: Cluster, key: str | None) -> None:
    """Sign the plan's file, where a key is there that can."""
    from swarmbook.record.signing import Signing, Unsigned
    from swarmbook.record.trust import SIGNATURE, sign_plan

    file.with_name(file.name + SIGNATURE).unlink(missing_ok=True)  # of the plan that was there
    signing = Signing(cluster, key)
    try:
        said = sign_plan(file, signing) if signing.at_hand() else "unsigned: there is no signing key yet"
    except Unsigned as reason:
        said = f"unsigned: {reason}"
    say(f"{file}: {said}", err=True)


@click.command(epilog=example("swarmbook verify params/lab.yaml --quiet"))
@given_option
@with_parameters
@can_leave_out
@click.option("--deep", is_flag=True, help="Also compare the contents of all tables between the members.")
@click.option("-q", "--quiet", is_flag=True, help="Print only a one-line summary.")
@click.option(
    "--on-change",
    is_flag=True,
    help="Print the summary and call the hooks only if the result differs from the previous verification.",
)
@signing_key_option
@with_json
def verify(params: Params, deep: bool, quiet: bool, on_change: bool, signing_key: str | None, as_json: bool) -> None:
    """Check the swarm and the database (notebooks 05 and 08).

    Compares the schemas of all members. With --deep, every member also reads all of its InnoDB tables, while the
    cluster continues to accept writes.
    """
    params = params.model_copy(update={"verify_deep": deep or params.verify_deep})
    quiet = quiet or (on_change and not as_json)
    try:
        Session(
            params, _VERIFY, "verify", as_json=as_json, quiet=quiet, signing_key=signing_key, on_change=on_change
        ).run()
    except SwarmbookError as error:
        if not quiet:
            raise
        say(f"{params.cluster}: not verified: {error.what}" + (f" ({error.where})" if error.where else ""))
        sys.exit(error.exit_code)


def _takes_away(command: Callable[..., Any]) -> Callable[..., Any]:
    return with_named_cluster(approvals(signing_key_option(with_json(command))))


@click.command(epilog=example("swarmbook destroy params/lab.yaml"))
@with_named_cluster
@can_leave_out
@approvals
@signing_key_option
@with_json
def destroy(params: Params, **options: Any) -> None:
    """Delete the cluster and its data, but keep the machines."""
    if not Cluster(params.cluster).exists():
        say("Nothing to destroy.")
        return
    Session(params, COMMANDS["destroy"], "destroy", **options).run()


@click.command(epilog=example("swarmbook cancel params/lab.yaml"))
@_takes_away
def cancel(params: Params, **options: Any) -> None:
    """Delete the cluster, its data and its machines.

    Also deletes the cluster's disks, network, keys and secrets. Runs notebook 91 after you confirm by typing CANCEL.
    """
    Session(params, COMMANDS["cancel"], "cancel", **options).run()


@click.command(epilog=example("swarmbook rebuild params/lab.yaml --yes"))
@_takes_away
def rebuild(params: Params, **options: Any) -> None:
    """Delete the cluster and its data, then build it again.

    Reuses the same machines. Runs notebook 90, then 03 to 08, after you confirm by typing DESTROY.
    """
    require_machines(params, "rebuild")
    Session(params.model_copy(update=_REBUILT), with_services(COMMANDS["rebuild"], params), "rebuild", **options).run()
