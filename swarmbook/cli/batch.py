"""The command `batch`."""

import hashlib
import json
import os
import sys
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from swarmbook.api.approval import approve
from swarmbook.api.planning import needs_approval, plan_with_progress
from swarmbook.api.preflight import register_secrets
from swarmbook.api.selection import default_notebooks, selected_notebooks
from swarmbook.base.codes import Code
from swarmbook.base.errors import ConfirmationMissing, Interrupted, ParameterError, SwarmbookError, UsageError
from swarmbook.base.hints import insert_params_file
from swarmbook.base.text import format_count, truncate
from swarmbook.cli.common import example, json_option, say, terminal_width
from swarmbook.cli.notebook_batch import DEFAULT_JOBS, run_notebook_batch
from swarmbook.cli.notebook_options import NotebookCommand, NotebookOptions, log_output_option, with_notebook_options
from swarmbook.cli.run import cell_timeout_option, only_option, reason_option, signing_key_option
from swarmbook.cli.start_failure import notifies_start_failure, notify_job_failure
from swarmbook.model import states
from swarmbook.model.plan import DIGEST_PREFIX, Plan
from swarmbook.params import Params, load_params
from swarmbook.params.overrides import OVERRIDE_OPTION
from swarmbook.state.cluster import Cluster
lazy from swarmbook.model.checks import Table
lazy from swarmbook.runner.batch import Job, Outcome, run_jobs

#: How many of a command's last stderr lines are shown if it produced no run result.
_STDERR_TAIL_LINES = 12


@click.command(cls=NotebookCommand, epilog=example("swarmbook batch params/*.yaml --jobs 3"))
@notifies_start_failure
@click.argument(
    "files", type=click.Path(dir_okay=False), metavar="PARAMS...|NOTEBOOK INPUT...", nargs=-1, required=True
)
@with_notebook_options
@log_output_option
@cell_timeout_option
@signing_key_option
@click.option(
    "--what",
    type=click.Choice(["run", "plan", "verify"]),
    default="run",
    show_default=True,
    help="Command to run for each cluster or input.",
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 64),
    default=DEFAULT_JOBS,
    show_default=True,
    help="Number of clusters or inputs to process at once.",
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
@json_option
def batch(
    files: tuple[str, ...],
    values: NotebookOptions,
    log_output: bool,
    cell_timeout: int | None,
    signing_key: str | None,
    what: str,
    jobs: int,
    only: tuple[str, ...] | None,
    reason: str | None,
    each: bool,
    yes: bool,
    digests: tuple[str, ...],
    as_json: bool,
) -> None:
    """Run many notebook inputs or clusters in parallel.

    Each INPUT is a YAML or JSON file with the values of one run, or a CSV file with one run in each row. Every run
    leaves its own signed record. With parameter files instead, runs, plans or verifies each file's cluster.

    A failure does not stop the other runs. The exit code is the highest exit code of any run.
    """
    if files[0].endswith(".ipynb"):
        if what == "plan" or only or each or digests:
            raise UsageError(
                "--what plan, --only, --each and --approve apply only to parameter files",
                next="to plan one input: swarmbook plan NOTEBOOK -f FILE --out plan.json",
            )
        jobs_given = click.get_current_context().get_parameter_source("jobs") is not ParameterSource.DEFAULT
        run_notebook_batch(
            files[0],
            files[1:],
            values,
            jobs=jobs if jobs_given else None,
            log_output=log_output,
            as_json=as_json,
            command=what,
            checks_only=what == "verify",
            reason=reason,
            yes=yes,
            signing_key=signing_key,
            cell_timeout=cell_timeout,
        )
    elif values != NotebookOptions(given=values.given) or log_output or cell_timeout or signing_key:
        raise UsageError(
            "papermill's options, --secret, --cell-timeout and --signing-key apply only to a notebook's batch",
            next="use -p NAME=VALUE and SWARMBOOK_SIGNING_KEY; or: swarmbook batch NOTEBOOK inputs.csv",
        )
    else:
        _run_clusters(
            files,
            values.given,
            what=what,
            jobs=jobs,
            only=only,
            reason=reason,
            each=each,
            yes=yes,
            digests=digests,
            as_json=as_json,
        )


def _run_clusters(
    files: Sequence[str],
    given: Sequence[str],
    *,
    what: str,
    jobs: int,
    only: tuple[str, ...] | None,
    reason: str | None,
    each: bool,
    yes: bool,
    digests: Sequence[str],
    as_json: bool,
) -> None:
    clusters = _load_files(files, given, only)
    refused: dict[str, Outcome] = {}
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
        plan_options: dict[str, tuple[str, ...]] = {}
        if what == "run":
            plans = {}
            for name, (path, params) in clusters.items():
                try:
                    plans.update(_plan_needing_approval(params, only))
                except SwarmbookError as error:  # one unreachable cluster must not stop the others
                    notify_job_failure(error, path)
                    refused[name] = Outcome(name, error.exit_code, 0.1, stderr=f"{type(error).__name__}: {error}")
            for name, refusal in _collect_approvals(plans, each=each, yes=yes, digests=digests, err=as_json).items():
                refused[name] = Outcome(name, refusal.exit_code, 0.1, stderr=f"{type(refusal).__name__}: {refusal}")
            plan_options = {name: _save_approved(plan, Path(folder)) for name, plan in plans.items()}
        options = [word for override in given for word in (OVERRIDE_OPTION, override)]
        options += ["--reason", reason] if reason and what != "plan" else []
        only_options = [f"--only={each}" for each in only or ()]
        started = [
            Job(name, (what, path, *options, "--json", *plan_options.get(name, only_options)))
            for name, (path, _) in clusters.items()
            if name not in refused
        ]
        finished = {
            outcome.cluster: outcome for outcome in run_jobs(started, jobs, lambda line: say(line, err=as_json))
        }
    for name, outcome in finished.items():
        for warning in (line for line in outcome.stderr.splitlines() if line.startswith("warning: ")):
            say(f"{name}: {warning}", err=True)
    _print_results_and_exit(
        [{**finished, **refused}[name] for name in clusters],
        {name: path for name, (path, _) in clusters.items()},
        as_json,
    )


def _load_files(
    files: Sequence[str], given: Sequence[str], only: tuple[str, ...] | None
) -> dict[str, tuple[str, Params]]:
    """Load all parameter files before anything runs. Return each file and its parameters, keyed by cluster name."""
    clusters: dict[str, tuple[str, Params]] = {}
    errors = []
    for path in files:
        try:
            params = load_params(path, given=given, notebook=only)
        except ParameterError as error:
            errors.append(str(error))
            continue
        if params.cluster in clusters:
            raise UsageError(
                f"two files name the cluster {params.cluster}; nothing was changed",
                where=f"{clusters[params.cluster][0]}, {path}",
                wanted="one file for each cluster",
                next="omit one of the files, or change its cluster name; "
                "to run a notebook for each file: swarmbook batch NOTEBOOK FILE...",
            )
        clusters[params.cluster] = (path, params)
    if errors:
        raise ParameterError(
            f"{format_count(len(errors), 'parameter file')} cannot be used; nothing was changed",
            wanted=f"{format_count(len(files), 'file')} without errors",
            seen="\n".join(errors),
            next="correct the errors above and run again",
        )
    return clusters


def _plan_needing_approval(params: Params, only: tuple[str, ...] | None) -> dict[str, Plan]:
    """Return ``{cluster name: plan}`` if the cluster's plan needs approval, and an empty mapping otherwise."""
    numbers = selected_notebooks(params, None, None, only) if only is not None else default_notebooks(params)
    if not needs_approval(params, numbers):
        return {}
    register_secrets(params)
    plan = plan_with_progress(params, numbers, Cluster(params.cluster))
    return {params.cluster: plan} if plan.changes_by_word() else {}


def _collect_approvals(
    plans: Mapping[str, Plan], *, each: bool, yes: bool, digests: Sequence[str], err: bool
) -> dict[str, SwarmbookError]:
    """Ask for approval of the plans, and return an error for each plan that was not approved.

    Raises:
        UsageError: A digest matches no plan.
        ConfirmationMissing: The combined plan was not approved.
    """
    if not plans:
        return {}
    combined = _combine_plans(plans)
    if digests:
        if unknown := [d for d in digests if not any(p.approved_by(d) for p in (combined, *plans.values()))]:
            raise UsageError(
                "an approval is for a different plan; nothing was changed",
                wanted="\n".join([f"{combined.digest} for all", *(f"{p.digest} for {n}" for n, p in plans.items())]),
                seen=", ".join(unknown),
                next="review the new plans (swarmbook batch PARAMS... --what plan), and approve their digests",
                code=Code.APPROVED_ANOTHER_PLAN,
            )
        if any(combined.approved_by(digest) for digest in digests):
            return {}
        plans = {name: plan for name, plan in plans.items() if not any(plan.approved_by(d) for d in digests)}
        return {name: _unconfirmed_error(name, plan) for name, plan in plans.items()}
    if not each:
        say(f"digest {combined.digest}", err=err)
        approve(combined, yes=yes, digest=None, err=err)
        return {}
    refused: dict[str, SwarmbookError] = {}
    for name, plan in plans.items():
        try:
            say(f"\n{name}", err=err)
            approve(plan, yes=yes, digest=None, err=err)
        except ConfirmationMissing as error:
            refused[name] = error
    return refused


def _unconfirmed_error(name: str, plan: Plan) -> ConfirmationMissing:
    return ConfirmationMissing(
        "not confirmed; nothing was changed",
        where=f"cluster {name}",
        wanted="an approval of this cluster's plan",
        next=f"repeat the command and add --approve {plan.digest}",
    )


def _combine_plans(plans: Mapping[str, Plan]) -> Plan:
    """Combine several plans into one plan, whose digest covers the digests of all of them."""
    steps = []
    for name, plan in plans.items():
        for step in plan.steps:
            changes = tuple(replace(change, host=f"{name} {change.host}") for change in step.changes)
            steps.append(replace(step, changes=changes))
    costs = [replace(cost, name=f"{name} {cost.name}") for name, plan in plans.items() for cost in plan.costs]
    digests = {name: plan.digest for name, plan in plans.items()}
    return Plan(cluster=", ".join(plans), parameters=digests, notebooks={}, steps=tuple(steps), costs=tuple(costs))


def _save_approved(plan: Plan, folder: Path) -> tuple[str, ...]:
    """Save the approved part of a plan, and return the options that restrict a run to it."""
    part = plan.approved_part()
    file = folder / f"{plan.cluster}.json"
    part.save(file)
    return "--plan", str(file), "--approve", part.digest


def _print_results_and_exit(outcomes: Sequence[Outcome], files: Mapping[str, str], as_json: bool) -> None:
    """Print all results, and exit with the highest exit code."""
    results = {outcome.cluster: _parse_result(outcome) for outcome in outcomes}
    if as_json:
        entries = [
            {
                "cluster": o.cluster,
                "status": o.status,
                "exit_code": o.exit_code,
                "seconds": o.seconds,
                "result": results[o.cluster],
                "error": "" if results[o.cluster] else _stderr_tail(o),
            }
            for o in outcomes
        ]
        say(json.dumps(entries, indent=2))
    else:
        rows = [
            [
                o.cluster,
                o.status if o.exit_code == 0 else o.status.upper(),
                _change_count(results[o.cluster]),
                f"{o.seconds:.0f}",
                _record_or_digest(o, results[o.cluster]),
            ]
            for o in outcomes
        ]
        say("\n" + Table(["cluster", "result", "changes", "seconds", "record or plan"], rows).to_text(terminal_width()))
        for outcome in outcomes:
            if outcome.status not in (states.COMPLETED, states.NOT_RUN):
                reason = insert_params_file(_failure_reason(outcome, results[outcome.cluster]), files[outcome.cluster])
                say(f"\n{outcome.cluster}:\n{reason}")
    codes = [outcome.exit_code for outcome in outcomes]
    sys.exit(Interrupted.exit_code if Interrupted.exit_code in codes else max(codes))


def _parse_result(outcome: Outcome) -> dict[str, Any]:
    """Parse a command's JSON output, which is a run's result or a plan; empty if there is none."""
    try:
        data = json.loads(outcome.stdout)
    except ValueError:
        return {}
    return data if isinstance(data, dict) else {}


def _change_count(result: Mapping[str, Any]) -> str:
    count = result.get("changes", "")
    unknown = result.get("unknown_effects") or result.get("unknown_requests")
    if "steps" in result:  # only a plan has the key "steps"
        count = sum(len(step["changes"]) for step in result["steps"])
        unknown = any(review["unknown_cells"] for review in result.get("reviews", {}).values())
        unknown = unknown or any(step["unknown"] and step["step"].startswith("cell ") for step in result["steps"])
    return f"{count} + unknown".removeprefix("0 + ") if unknown else str(count)


def _record_or_digest(outcome: Outcome, result: Mapping[str, Any]) -> str:
    if "folder" in result:
        return os.path.relpath(str(result["folder"]))
    return f"{DIGEST_PREFIX}{hashlib.sha256(outcome.stdout.encode()).hexdigest()}" if "steps" in result else ""


def _failure_reason(outcome: Outcome, result: Mapping[str, Any]) -> str:
    """Explain a command's failure from its notebooks' errors, or else from its last stderr lines."""
    errors = [
        f"  {chapter['number']} {chapter['name']}: {chapter['error']['ename']}: {truncate(chapter['error']['evalue'], 600)}"
        for chapter in result.get("chapters", ())
        if chapter.get("error")
    ]
    return "\n".join(errors) or "\n".join(f"  {line}" for line in _stderr_tail(outcome).splitlines())


def _stderr_tail(outcome: Outcome) -> str:
    return "\n".join(outcome.stderr.strip().splitlines()[-_STDERR_TAIL_LINES:])
