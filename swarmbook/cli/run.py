"""The commands `run`, `plan`, `approve`, `verify`, `rebuild`, `destroy` and `cancel`."""

import contextlib
import json
import sys
import uuid
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial, wraps
from pathlib import Path
from typing import Any

import click

from swarmbook.api import functions as api
from swarmbook.api.selection import (
    BUILD_NOTEBOOKS,
    COMMAND_NOTEBOOKS,
    for_command,
)
from swarmbook.api.session import Session
from swarmbook.base.errors import ConfirmationMissing, SwarmbookError, UsageError
from swarmbook.cli.common import (
    example,
    exit_with,
    json_option,
    require_machines,
    say,
    terminal_width,
    with_named_cluster,
    with_skip_nodes_option,
    without_option,
)
from swarmbook.cli.notebook_options import (
    NotebookCommand,
    NotebookOptions,
    log_output_option,
    warn_about_secrets,
    with_notebook_options,
)
from swarmbook.cli.start_failure import notifies_start_failure, notify_start_failure
from swarmbook.model.notebooks import NotebookSelection
from swarmbook.model.plan import read_plan
from swarmbook.model.rundir import home
from swarmbook.params import Params
from swarmbook.render.changes import plan_text
from swarmbook.state.cluster import Cluster
lazy from swarmbook.api.checklist import checklist_json, read_checklist
lazy from swarmbook.cli.output_path import check_output_usage, run_with_output
lazy from swarmbook.diagnosis.production import report
lazy from swarmbook.record.approval_file import Limits, parse_expiry
lazy from swarmbook.record.approvals import sign_approval
lazy from swarmbook.record.resume import read_run_to_resume
lazy from swarmbook.record.review import describe_inputs, sources_to_review
lazy from swarmbook.record.signing import CannotSign, SigningKey
lazy from swarmbook.record.trust import SIGNATURE_SUFFIX, sign_plan

_BUILD_NOTEBOOK_CHOICE = click.Choice(BUILD_NOTEBOOKS)
_from_option = click.option(
    "--from", "first", type=_BUILD_NOTEBOOK_CHOICE, help="First notebook to run.  [default: 01]"
)
_to_option = click.option(
    "--to",
    "last",
    type=_BUILD_NOTEBOOK_CHOICE,
    help="Last notebook to run.  [default: 08, followed by any notebooks that parameters such as with_watch enable]",
)
only_option = click.option(
    "--only",
    metavar="NOTEBOOK",
    multiple=True,
    callback=lambda context, option, value: value or None,
    help="Run only this notebook. Give its number, or the path of your own notebook. Repeatable.",
)
signing_key_option = click.option(
    "--signing-key",
    metavar="KEY",
    help=(
        "SSH key for signing the run record or plan. Pass a .pub file to sign with the SSH agent. "
        " [default: Git's signing key if set, otherwise the cluster's key]"
    ),
)
cell_timeout_option = click.option(
    "--cell-timeout",
    "--execution-timeout",
    type=click.IntRange(1),
    metavar="SECONDS",
    help="Time limit for each notebook cell.",
)
reason_option = click.option("--reason", metavar="TEXT", help="Ticket number or comment to store in the run record.")


def _with_params_or_notebook(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the argument that names a parameter file or a notebook, and load the parameters."""

    @click.argument("params", type=click.Path(dir_okay=False), metavar="PARAMS|NOTEBOOK")
    @wraps(command)
    def wrapped(params: str, values: NotebookOptions, only: tuple[str, ...] | None, **options: Any) -> Any:
        loaded, notebooks = values.load(params, only)
        return command(params=loaded, only=notebooks, **options)

    return wrapped


def record_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options of a command that writes a run record."""
    return reason_option(signing_key_option(command))


def approval_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that replace the confirmation prompt."""
    approve = click.option(
        "--approve",
        metavar="DIGEST",
        help="Proceed without prompting, but only if the plan has this checksum (digest), as printed by `swarmbook plan`.",
    )
    return click.option("--yes", is_flag=True, help="Do not ask for confirmation.")(approve(command))


@click.command(cls=NotebookCommand, epilog=example("swarmbook run params/lab.yaml --from 07"))
@notifies_start_failure
@click.argument("path", type=click.Path(dir_okay=False), metavar="[PARAMS|NOTEBOOK]", required=False)
@click.argument("output", type=click.Path(dir_okay=False, allow_dash=True), required=False)
@with_notebook_options
@log_output_option
@_from_option
@_to_option
@only_option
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
    help="Resume the run in this directory. Completed steps are verified, and repaired if necessary. "
    "A plain notebook runs all its cells again.",
)
@approval_options
@cell_timeout_option
@click.option(
    "--runs",
    metavar="ADDRESS",
    help="Also copy the run record to a directory or to an s3:// or sftp:// URL. Same as -p runs_store=ADDRESS.",
)
@record_options
@json_option
def run(
    path: str | None,
    output: str | None,
    values: NotebookOptions,
    log_output: bool,
    plan_file: Path | None,
    runs: str | None,
    **options: Any,
) -> None:
    """Run a notebook, or build or update the cluster in PARAMS.

    NOTEBOOK is the path of any .ipynb file, and needs no parameter file. Every run leaves a signed record.
    OUTPUT receives a copy of the executed notebook, as with papermill.

    With PARAMS, runs the cluster's notebooks in order. Steps that are already complete make no changes. With --resume
    or --plan, you can omit PARAMS to use the parameters stored in the run record or plan file. swarmbook accepts those
    stored parameters only from a trusted file, such as a file signed with a trusted key. For the full rules, run
    `swarmbook explain record-not-believed`.
    """
    if runs:
        address = runs if ":" in runs else f"file://{Path(runs).expanduser().absolute()}"
        if plan_file and not path:
            options["plan_store"] = address
        else:
            values = replace(values, given=(*values.given, f"runs_store={address}"))
    if path and output:
        check_output_usage(path, output, as_json=options["as_json"])
    if (arguments := values.arguments()) and not path and not options["only"]:
        raise UsageError(
            f"{arguments[0]} overrides a value in a parameter file or notebook, but no file was given",
            where=" ".join([arguments[0], *values.names()[:1]]),
            wanted="a parameter file",
            next="swarmbook run params/lab.yaml -p NAME=VALUE",
        )
    params = None
    if not plan_file and not options["resume"]:
        params, options["only"] = values.load(path, options["only"])
    elif path:
        params, _ = values.load(path, _stored_notebooks(plan_file, options["resume"]))
    if log_output:
        options["log_output"] = partial(say, err=True)
    start = partial(api.run, params, plan=plan_file, overridden=values.names(), **options)
    if params and path and output:
        exit_with(run_with_output(start, params, path, output))
    exit_with(start())


def _stored_notebooks(plan_file: Path | None, resume: Path) -> list[str]:
    names = read_plan(plan_file).order if plan_file else read_run_to_resume(resume).chapters
    return [name if name.isdigit() else str(home() / name) for name in names]


@click.command(
    cls=NotebookCommand,
    epilog=example("swarmbook plan params/lab.yaml --out plan.json && swarmbook run params/lab.yaml --plan plan.json"),
)
@with_notebook_options
@_with_params_or_notebook
@with_skip_nodes_option
@_from_option
@_to_option
@only_option
@click.option(
    "--for",
    "command",
    type=click.Choice(list(COMMAND_NOTEBOOKS)),
    default="run",
    show_default=True,
    metavar="COMMAND",
    help=f"The command to plan: {', '.join(COMMAND_NOTEBOOKS)}.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Save the plan to this file for use with `swarmbook run --plan FILE`.",
)
@click.option("--check", is_flag=True, help="Exit with code 1 if any changes are needed.")
@signing_key_option
@json_option
def plan(
    params: Params,
    first: str | None,
    last: str | None,
    only: NotebookSelection,
    command: str,
    out: Path | None,
    check: bool,
    signing_key: str | None,
    as_json: bool,
) -> None:
    """Show what a run would change, without changing anything.

    Lists the changes by notebook and host, and prints the plan's SHA-256 checksum (digest). To apply exactly this plan
    without a prompt, pass the checksum to `swarmbook run PARAMS --approve DIGEST`.
    """
    warn_about_secrets(params, only)
    made = api.plan(params, only=only, first=first, last=last, command=command)
    if out is not None:
        made.save(out)
        _sign_plan_file(out, Cluster(params.cluster), signing_key)
    if made.reviews and not as_json:
        say(describe_inputs(made) + "\n")
    say(made.canonical().decode() if as_json else plan_text(made, terminal_width()), nl=not as_json)
    sys.exit(1 if check and (made.changes or any(step.unknown for step in made.steps)) else 0)


def _sign_plan_file(file: Path, cluster: Cluster, key: str | None) -> None:
    """Sign the plan file if a signing key is available."""
    # Remove the signature of any earlier plan that had this file name.
    file.with_name(file.name + SIGNATURE_SUFFIX).unlink(missing_ok=True)
    signing = SigningKey(cluster, key)
    try:
        message = sign_plan(file, signing) if signing.has_key() else "unsigned: there is no signing key yet"
    except CannotSign as reason:
        message = f"unsigned: {reason}"
    say(f"{file}: {message}", err=True)


@click.command(epilog=example("swarmbook approve plan.json --signing-key ~/.ssh/id_ed25519"))
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False), metavar="PLAN")
@click.option(
    "--signing-key",
    metavar="KEY",
    help="Your SSH key. Pass a .pub file to sign with the SSH agent.  [default: Git's signing key]",
)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@click.option("--source", is_flag=True, help="Show all code, instead of the changes since the last approved run.")
@click.option("--once", is_flag=True, help="Approve only one run, even if it fails.  [default: one successful run]")
@click.option("--repeat", is_flag=True, help="Approve any number of runs.")
@click.option(
    "--expires",
    metavar="TIME",
    help="Latest start of a run: a duration such as 8h or 2d, or a UTC time such as 2026-11-30T18:00.",
)
@json_option
def approve(
    file: Path,
    signing_key: str | None,
    yes: bool,
    source: bool,
    once: bool,
    repeat: bool,
    expires: str | None,
    as_json: bool,
) -> None:
    """Review a plan, and sign it with your own key.

    PLAN is a file that `swarmbook plan` has saved. This command writes the signature beside that file, and needs
    no access to the cluster. `swarmbook run --plan PLAN` copies the signature into the run record, where `swarmbook
    audit` checks it.
    """
    if once and repeat:
        raise UsageError("--once and --repeat contradict each other", next="remove one of the two options")
    limits = Limits(
        once="" if repeat else uuid.uuid4().hex,
        retry=not (once or repeat),
        expires=None if expires is None else parse_expiry(expires, datetime.now(UTC)),
    )
    made = read_plan(file)
    signing = SigningKey(Cluster(made.cluster), signing_key)
    key = ""
    with contextlib.suppress(CannotSign):  # sign_approval reports this error later
        key = signing.fingerprint() if signing.is_personal else ""
    code = sources_to_review(made, home(), key, whole=source)
    say("\n\n".join([*code, describe_inputs(made), plan_text(made, terminal_width())]), err=as_json)
    if not yes and not (sys.stdin.isatty() and click.confirm("Approve this plan?", err=as_json)):
        raise ConfirmationMissing("the plan was not approved", next="repeat the command in a terminal, or add --yes")
    signature = sign_approval(file, made, signing, limits)
    outcome = " ".join(["approved", *limits.describe()])
    say(json.dumps({"digest": made.digest, "signature": str(signature)}) if as_json else f"{outcome}: {signature}")


@click.command(cls=NotebookCommand, epilog=example("swarmbook verify params/lab.yaml --quiet"))
@notifies_start_failure
@with_notebook_options
@_with_params_or_notebook
@with_skip_nodes_option
@click.option("--deep", is_flag=True, help="Also compare the contents of all tables between the members.")
@click.option("--production", is_flag=True, help="Also list the unmet requirements for production, with their fixes.")
@click.option("-q", "--quiet", is_flag=True, help="Print only a one-line summary.")
@click.option(
    "--on-change",
    is_flag=True,
    help="Stay silent unless the result differs from the previous verification. If it differs, print the summary and"
    " notify the programs or webhooks in the on_finish and on_failure parameters.",
)
@only_option
@record_options
@json_option
def verify(params: Params, production: bool, quiet: bool, on_change: bool, as_json: bool, **options: Any) -> None:
    """Check the cluster, or run the checks in your own notebook.

    By default, runs notebooks 05 and 08.

    Compares the schemas of all members. With --deep, every member also reads all of its InnoDB tables, while the
    cluster continues to accept writes.

    Your own notebooks run last, if you list them in the with_notebooks parameter. Their steps may only check the
    cluster: a step that needs to make a change fails.
    """
    if production:
        if on_change or options["only"] or params.without:
            raise UsageError(
                "--production checks the whole cluster, so it cannot be combined with --on-change, --only or --without",
                next="swarmbook verify PARAMS --production",
            )
        sys.exit(_verify_production(params, quiet, as_json, options))
    quiet = quiet or (on_change and not as_json)
    try:
        exit_with(api.verify(params, as_json=as_json, quiet=quiet, on_change=on_change, **options))
    except SwarmbookError as error:
        if not quiet:
            raise
        notify_start_failure(error)
        say(f"{params.cluster}: not verified: {error.what}" + (f" ({error.where})" if error.where else ""))
        sys.exit(error.exit_code)


def _verify_production(params: Params, quiet: bool, as_json: bool, options: dict[str, Any]) -> int:
    """Verify the cluster, print the unmet requirements, and return the exit code."""
    require_machines(params, "verify")
    with contextlib.redirect_stdout(sys.stderr):
        verified = api.verify(params, quiet=quiet or as_json, production=True, **options)
    if verified.exit_code >= 128:  # the verification was interrupted by a signal
        return verified.exit_code
    findings = read_checklist(verified.folder) if verified.folder else []
    if not findings:  # the session has printed the reason
        return verified.exit_code or 1
    say(checklist_json(params.cluster, findings) if as_json else report(params.cluster, findings, brief=quiet))
    return 0 if all(finding.ok for finding in findings) else 1


def _removal_options(command: Callable[..., Any]) -> Callable[..., Any]:
    return with_named_cluster(approval_options(record_options(json_option(command))))


@click.command(epilog=example("swarmbook destroy params/lab.yaml"))
@with_named_cluster
@with_skip_nodes_option
@approval_options
@record_options
@json_option
def destroy(params: Params, **options: Any) -> None:
    """Delete the cluster and its data, but keep the machines."""
    if not Cluster(params.cluster).exists():
        say("Nothing to destroy.")
        return
    exit_with(Session(*for_command("destroy", params), "destroy", **options).run())


@click.command(epilog=example("swarmbook cancel params/lab.yaml"))
@_removal_options
def cancel(params: Params, **options: Any) -> None:
    """Delete the cluster, its data and its machines.

    Also deletes the cluster's disks, network, keys and secrets. Runs notebook 91 after you confirm by typing CANCEL.
    If backups remain outside the machines, their password is kept in clusters/.backup-passwords/.
    A secret that another cluster's parameters refer to is kept in place.

    Your own hosts are never deleted. Remove the cluster from those hosts with `swarmbook destroy` before you run this
    command.
    """
    exit_with(Session(*for_command("cancel", params), "cancel", **options).run())


@click.command(epilog=example("swarmbook rebuild params/lab.yaml --yes"))
@_removal_options
def rebuild(params: Params, **options: Any) -> None:
    """Delete the cluster and its data, then build it again.

    Reuses the same machines. Runs notebook 90, then 03 to 08, after you confirm by typing DESTROY.
    """
    require_machines(params, "rebuild")
    exit_with(Session(*for_command("rebuild", params), "rebuild", **options).run())
