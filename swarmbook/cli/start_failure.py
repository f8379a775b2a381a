"""Call ``on_failure`` for a job that fails before its run starts."""

import contextlib
from collections.abc import Callable, Mapping
from functools import wraps
from pathlib import Path
from typing import Any

import click

from swarmbook.base.errors import ConfirmationMissing, Interrupted, SwarmbookError
from swarmbook.base.external_errors import to_swarmbook_error
from swarmbook.base.files import write_private
from swarmbook.base.hints import current_file
from swarmbook.base.inputs import BadInput, read_input
from swarmbook.base.terminal import say
from swarmbook.model.rundir import home
from swarmbook.params import Params
from swarmbook.params.flat import read_flat_yaml
from swarmbook.params.overrides import parse_overrides
from swarmbook.params.user_notebooks import is_valid_built_in
lazy from swarmbook.model.plan import read_plan
lazy from swarmbook.record.resume import read_run_to_resume
lazy from swarmbook.record.trust import require_trusted_plan, require_trusted_run
lazy from swarmbook.runner.hooks import resolve_hooks, send_to_hooks, summary_without_run

#: The key in click's context that shows that the command has dealt with its failure.
_HANDLED = "swarmbook.failure_handled"


def notifies_start_failure(command: Callable[..., Any]) -> Callable[..., Any]:
    """Call ``on_failure`` if a command raises an error. Place this above the decorators that load the parameters."""

    @wraps(command)
    def wrapped(**options: Any) -> Any:
        context = click.get_current_context()
        try:
            return command(**options)
        except Exception as error:
            notify_start_failure(to_swarmbook_error(error))
            raise
        finally:
            if _reports_only_changes(context) and not context.meta.get(_HANDLED):
                with contextlib.suppress(OSError):
                    _state_file(_readable_settings(context.params), context).unlink(missing_ok=True)

    return wrapped


def mark_failure_handled() -> None:
    """Prevent a second notification for a failure that the command has reported itself."""
    click.get_current_context().meta[_HANDLED] = True


def notify_start_failure(error: SwarmbookError) -> None:
    """Send an error to the current command's ``on_failure`` hook, if that setting can be read."""
    context = click.get_current_context()
    if context.meta.get(_HANDLED) or isinstance(error, (ConfirmationMissing, Interrupted)):
        return
    mark_failure_handled()
    for options in _jobs(context.params):
        _notify(options, error)


def notify_job_failure(error: SwarmbookError, file: str) -> None:
    """Call ``on_failure`` for one parameter file or notebook of a batch, whose job did not start."""
    if not isinstance(error, (ConfirmationMissing, Interrupted)):
        _notify({**click.get_current_context().params, "path": file}, error)


def _jobs(options: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return a command's options for each of its jobs. Only a batch of parameter files has several."""
    if "files" not in options:
        return [options]
    if options["what"] == "plan":
        return []
    files = options["files"]
    return [{**options, "path": file} for file in (files[:1] if files[0].endswith(".ipynb") else dict.fromkeys(files))]


def _notify(options: Mapping[str, Any], error: SwarmbookError) -> None:
    context = click.get_current_context()
    params = _readable_settings(options)
    if not params.on_failure:
        return
    try:
        hooks = resolve_hooks(params, home())
    except SwarmbookError as problem:
        if (problem.code, problem.where) != (error.code, error.where):
            say(problem.what, err=True)
        return
    if _reports_only_changes(context):
        file = _state_file(params, context)
        with contextlib.suppress(OSError):  # a full disk must not prevent the notification
            if file.is_file() and file.read_text("utf-8") == error.code.value:
                return
            write_private(file, error.code.value)
    name = str(context.command.name)
    cluster = params.cluster if "cluster" in params.model_fields_set else ""
    text = f"{name}: {cluster or _target(options)} did not start: {error.what}"
    for line in send_to_hooks(
        hooks, summary_without_run(text, cluster, name, error.exit_code), "", params.wait_timeout
    ):
        say(line, err=True)


def _readable_settings(options: Mapping[str, Any]) -> Params:
    """Return the settings of a notification, whatever mistakes the other parameters have."""
    values = {} if _target(options) else _stored_parameters(options)
    # A notebook may have selected its cluster's parameter file.
    files = [current_file()] if _target(options).endswith(".ipynb") else [_target(options)]
    for file in filter(None, files):
        if not file.endswith(".ipynb"):
            with contextlib.suppress(OSError, BadInput):
                values = read_flat_yaml(read_input(Path(file), errors="replace"))[0]
    values |= parse_overrides(options.get("given", ()))[0]
    names = values.keys() & {"cluster", "on_failure", "wait_timeout"}
    return Params(**{name: values[name] for name in names if is_valid_built_in(name, values[name])})


def _stored_parameters(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters of the plan or the run to resume. An untrusted file must not choose a program to start."""
    with contextlib.suppress(SwarmbookError, OSError):
        if file := options.get("plan_file"):
            plan = read_plan(file)
            is_approved = bool(options["approve"]) and plan.approved_by(options["approve"])
            require_trusted_plan(file, plan, home(), given=False, digest=is_approved)
            return {**plan.parameters, "cluster": plan.cluster}
        if folder := options.get("resume"):
            run = read_run_to_resume(folder, require_trusted_run(folder, home(), ()))
            return {**run.parameters, "cluster": run.cluster}
    return {}


def _target(options: Mapping[str, Any]) -> str:
    return str(options.get("params") or options.get("path") or "")


def _reports_only_changes(context: click.Context) -> bool:
    return context.command.name == "archive" or bool(context.params.get("on_change"))


def _state_file(params: Params, context: click.Context) -> Path:
    return (
        home()
        / "clusters"
        / ".start-failures"
        / f"{params.cluster}-{Path(_target(context.params)).stem}-{context.command.name}"
    )
