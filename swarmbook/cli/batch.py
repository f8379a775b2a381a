"""The command `batch`."""

from __future__ import annotations

import hashlib
import json
import os
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from swarmbook.api.approval import approve
from swarmbook.api.selection import selected, whole_run
from swarmbook.api.session import known_secrets, planned, wants_approval
from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, Interrupted, ParameterError, SwarmbookError, UsageError
from swarmbook.base.hints import with_file
from swarmbook.base.text import cut, many
from swarmbook.cli.common import example, given_option, say, screen, with_json
from swarmbook.cli.run import only_option, reason_option
from swarmbook.model import states
from swarmbook.model.plan import DIGEST, Plan
from swarmbook.params import Params, load_params
from swarmbook.params.overrides import OPTION
from swarmbook.state.cluster import Cluster

if TYPE_CHECKING:
    from swarmbook.runner.batch import Outcome


#: Lines of a command's last words that are shown, where it left no run that says more.
_LAST_WORDS = 12


@click.command(epilog=example("swarmbook batch params/*.yaml --jobs 3"))
@click.argument("files", type=click.Path(dir_okay=False), metavar="PARAMS...", nargs=-1, required=True)
@given_option
@click.option(
    "--what",
    type=click.Choice(["run", "plan", "verify"]),
    default="run",
    show_default=True,
    help="Command to run for each cluster.",
)
@click.option(
    "--jobs", type=click.IntRange(1, 64), default=2, show_default=True, help="Number of clusters to process at once."
)
@only_option
@reason_option
@click.option("--each", is_flag=True, help="Ask for confirmation separately for each cluster.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option(
    "--approve",
    "digests",
    multiple=True,
    metavar="DIGEST",
    help="Approve the plan with this checksum (digest) without prompting. Repeat the option for each cluster, or pass "
    "the single checksum for all clusters that this command prints before it asks for confirmation.",
)
@with_json
def batch(
    files: tuple[str, ...],
    given: tuple[str, ...],
    what: str,
    jobs: int,
    only: str | None,
    reason: str | None,
    each: bool,
    yes: bool,
    digests: tuple[str, ...],
    as_json: bool,
) -> None:
    """Run, plan or verify several clusters in parallel.

    A failure in one cluster does not stop the others. The exit code is the highest exit code of any cluster.
    """
    from swarmbook.runner.batch import Job, Outcome, run_jobs

    wanted = _read(files, given, only)
    refused: dict[str, Outcome] = {}
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as aside:
        held: dict[str, tuple[str, ...]] = {}
        if what == "run":
            plans = {}
            for name, (_, params) in wanted.items():
                try:
                    plans.update(_to_approve(params, only))
                except (
                    SwarmbookError
                ) as error:  # a cluster that cannot be looked at is no reason to leave out the others
                    refused[name] = Outcome(name, error.exit_code, 0.1, err=f"{type(error).__name__}: {error}")
            for name, why in _refused(plans, each=each, yes=yes, digests=digests, err=as_json).items():
                refused[name] = Outcome(name, why.exit_code, 0.1, err=f"{type(why).__name__}: {why}")
            held = {name: _apply(plan, Path(aside)) for name, plan in plans.items()}
        options = [word for one in given for word in (OPTION, one)]
        options += ["--reason", reason] if reason and what != "plan" else []
        started = [
            Job(name, (what, path, *options, "--json", *held.get(name, () if only is None else ("--only", only))))
            for name, (path, _) in wanted.items()
            if name not in refused
        ]
        done = {outcome.cluster: outcome for outcome in run_jobs(started, jobs, lambda line: say(line, err=as_json))}
    _show([{**done, **refused}[name] for name in wanted], {name: path for name, (path, _) in wanted.items()}, as_json)


def _read(files: Sequence[str], given: Sequence[str], only: str | None) -> dict[str, tuple[str, Params]]:
    """Read all files before anything runs: by the cluster's name, its file and its parameters."""
    found: dict[str, tuple[str, Params]] = {}
    wrong = []
    for path in files:
        try:
            params = load_params(path, given=given, notebook=only)
        except ParameterError as error:
            wrong.append(str(error))
            continue
        if params.cluster in found:
            raise UsageError(
                f"two files name the cluster {params.cluster}; nothing was changed",
                where=f"{found[params.cluster][0]}, {path}",
                wanted="one file for each cluster",
                next="omit one of the files, or change its cluster name",
            )
        found[params.cluster] = (path, params)
    if wrong:
        raise ParameterError(
            f"{many(len(wrong), 'parameter file')} cannot be used; nothing was changed",
            wanted=f"{many(len(files), 'file')} without errors",
            seen="\n".join(wrong),
            next="correct the errors above and run again",
        )
    return found


def _to_approve(params: Params, only: str | None) -> dict[str, Plan]:
    """Plan what has to be approved of a cluster, if anything has to."""
    numbers = selected(params, None, None, only) if only is not None else whole_run(params)
    if not wants_approval(params, numbers):
        return {}
    known_secrets(params)
    plan = planned(params, numbers, Cluster(params.cluster))
    return {params.cluster: plan} if plan.words() else {}


def _refused(
    plans: Mapping[str, Plan], *, each: bool, yes: bool, digests: Sequence[str], err: bool
) -> dict[str, SwarmbookError]:
    """Ask for approval of the plans; return why, for those that were not approved.

    Raises:
        UsageError: A digest is that of none.
        ConfirmationMissing: All were asked for together, and not approved.
    """
    if not plans:
        return {}
    together = _together(plans)
    if digests:
        if strangers := [d for d in digests if not any(p.approved_by(d) for p in (together, *plans.values()))]:
            raise UsageError(
                "an approval is for a different plan; nothing was changed",
                wanted="\n".join([f"{together.digest} for all", *(f"{p.digest} for {n}" for n, p in plans.items())]),
                seen=", ".join(strangers),
                next="review the new plans (swarmbook batch PARAMS... --what plan), and approve their digests",
                code=Code.APPROVED_ANOTHER_PLAN,
            )
        if any(together.approved_by(digest) for digest in digests):
            return {}
        plans = {name: plan for name, plan in plans.items() if not any(plan.approved_by(d) for d in digests)}
        return {name: _missing(name, plan) for name, plan in plans.items()}
    if not each:
        say(f"digest {together.digest}", err=err)
        approve(together, yes=yes, digest=None, err=err)
        return {}
    refused: dict[str, SwarmbookError] = {}
    for name, plan in plans.items():
        try:
            say(f"\n{name}", err=err)
            approve(plan, yes=yes, digest=None, err=err)
        except ConfirmationMissing as error:
            refused[name] = error
    return refused


def _missing(name: str, plan: Plan) -> ConfirmationMissing:
    return ConfirmationMissing(
        "not confirmed; nothing was changed",
        where=f"cluster {name}",
        wanted="an approval of this cluster's plan",
        next=f"repeat the command and add --approve {plan.digest}",
    )


def _together(plans: Mapping[str, Plan]) -> Plan:
    """Return one plan that stands for all: its digest holds theirs."""
    steps = [
        replace(step, changes=tuple(replace(change, host=f"{name} {change.host}") for change in step.changes))
        for name, plan in plans.items()
        for step in plan.steps
    ]
    costs = [replace(cost, name=f"{name} {cost.name}") for name, plan in plans.items() for cost in plan.costs]
    digests = {name: plan.digest for name, plan in plans.items()}
    return Plan(", ".join(plans), digests, {}, tuple(steps), tuple(costs))


def _apply(plan: Plan, folder: Path) -> tuple[str, ...]:
    """Write the approved part of a plan, and return the options that hold a run to it."""
    part = plan.approved_part()
    file = folder / f"{plan.cluster}.json"
    part.save(file)
    return "--plan", str(file), "--approve", part.digest


def _show(outcomes: Sequence[Outcome], files: Mapping[str, str], as_json: bool) -> None:
    """Print what became of all, and end the program with the exit code."""
    from swarmbook.model.checks import Table

    results = {outcome.cluster: _result(outcome) for outcome in outcomes}
    if as_json:
        said = [
            {
                "cluster": o.cluster,
                "status": o.status,
                "exit_code": o.exit_code,
                "seconds": o.seconds,
                "result": results[o.cluster],
                "error": "" if results[o.cluster] else _last_words(o),
            }
            for o in outcomes
        ]
        say(json.dumps(said, indent=2))
    else:
        rows = [
            [
                o.cluster,
                o.status if o.exit_code == 0 else o.status.upper(),
                _changes(results[o.cluster]),
                f"{o.seconds:.0f}",
                _where(o, results[o.cluster]),
            ]
            for o in outcomes
        ]
        say("\n" + Table(["cluster", "result", "changes", "seconds", "record or plan"], rows).to_text(screen()))
        for outcome in outcomes:
            if outcome.status not in (states.COMPLETED, states.NOT_RUN):
                why = with_file(_why(outcome, results[outcome.cluster]), files[outcome.cluster])
                say(f"\n{outcome.cluster}:\n{why}")
    codes = [outcome.exit_code for outcome in outcomes]
    sys.exit(Interrupted.exit_code if Interrupted.exit_code in codes else max(codes))


def _result(outcome: Outcome) -> dict[str, Any]:
    """Read what a command printed: a run's result, a plan, or nothing."""
    try:
        found = json.loads(outcome.out)
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}


def _changes(result: Mapping[str, Any]) -> str:
    if "steps" in result:  # a plan
        return str(sum(len(step["changes"]) for step in result["steps"]))
    return str(result.get("changes", ""))


def _where(outcome: Outcome, result: Mapping[str, Any]) -> str:
    if "folder" in result:
        return os.path.relpath(str(result["folder"]))
    return f"{DIGEST}{hashlib.sha256(outcome.out.encode()).hexdigest()}" if "steps" in result else ""


def _why(outcome: Outcome, result: Mapping[str, Any]) -> str:
    """Say why a command failed: what ended its notebooks, or its last words."""
    errors = [
        f"  {chapter['number']} {chapter['name']}: {chapter['error']['ename']}: {cut(chapter['error']['evalue'], 600)}"
        for chapter in result.get("chapters", ())
        if chapter.get("error")
    ]
    return "\n".join(errors) or "\n".join(f"  {line}" for line in _last_words(outcome).splitlines())


def _last_words(outcome: Outcome) -> str:
    return "\n".join(outcome.err.strip().splitlines()[-_LAST_WORDS:])
