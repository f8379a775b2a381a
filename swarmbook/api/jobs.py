"""Prepare each notebook of a run with its parameters."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from swarmbook.base.secrets import resolve_existing
from swarmbook.model.change import typed
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.notebooks import UserNotebook, notebook_path
from swarmbook.model.phases import PHASES
from swarmbook.model.plan import Plan
from swarmbook.model.results import NotebookJob
from swarmbook.params import Params
from swarmbook.params.annotations import annotation_warning
from swarmbook.params.launch import LaunchOptions
from swarmbook.params.notebook_secrets import register_notebook_secrets, secret_warnings
from swarmbook.params.overwritten import has_parameters_cell, overwritten_parameters, overwritten_warning
from swarmbook.params.user_notebooks import notebook_values, stored_values, uses_parameter
from swarmbook.state.cluster import Cluster


def build_job(
    number: str, params: Params, cluster: Cluster, user_notebooks: Mapping[str, UserNotebook], *, standalone: bool
) -> NotebookJob:
    """Build the job for one notebook, without a confirmation word.

    Args:
        user_notebooks: All of the user's notebooks in this run, by number or path.
        standalone: The run has no cluster.
    """
    notebooks = list(user_notebooks.values())
    values = stored_values(params, notebooks, defaults=not standalone) | {"confirm": ""}
    if number in PHASES:
        return NotebookJob(notebook_path(number, cluster.root), values, number, PHASES[number].name)

    notebook = user_notebooks[number]
    job = NotebookJob.of(notebook, values)
    stems = [other.path.stem for other in notebooks]
    if not job.name and stems.count(notebook.path.stem) > 1:
        job = replace(job, number=f"{job.number}-{notebooks.index(notebook) + 1}")

    given = notebook_values(notebook, values, cluster.name)
    launch = LaunchOptions.from_stored(values)
    register_notebook_secrets(notebook, values, cluster.root)
    warnings = secret_warnings(notebook, given)
    names = [*given, *launch.secrets]
    unknown = [name for name in names if not any(uses_parameter(other, name) for other in notebooks)]
    recorded = [f"warning: {notebook.path.name} does not use the parameter {name}" for name in unknown]
    if notebook.is_plain:
        from swarmbook.runner.kernel_choice import choose_kernel

        kernel = choose_kernel(notebook, launch.kernel)
        if kernel.warning:
            warnings.append(kernel.warning)
        exempt_names_from_masking([cluster.name, job.number, job.notebook])
        secrets = tuple(resolve_existing(name, reference) for name, reference in launch.secrets.items())
        overwritten = overwritten_parameters(notebook, names)
        recorded += _injection_warnings(notebook, given, overwritten)
        for name, cell in overwritten.items():
            warnings.append(f"warning: {notebook.path.name}: {overwritten_warning(name, cell)}")
        job = replace(job, kernel=kernel.name, secrets=secrets, overwritten=overwritten)
    # Resolve the secrets now, so that a missing secret fails early and the values are masked in all later output.
    for name, declared in notebook.parameters.items():
        reference = given.get(name, declared.default)
        if declared.secret and reference != "generate":
            cluster.secret(name, reference)
    return replace(
        job,
        warnings=(*recorded, *warnings),
        unknown_parameters=tuple(unknown),
        parameter_warnings=tuple(warning.removeprefix("warning: ") for warning in recorded),
    )


def _injection_warnings(notebook: UserNotebook, given: Mapping[str, Any], overwritten: Mapping[str, int]) -> list[str]:
    warnings = []
    if (given or overwritten) and not has_parameters_cell(notebook):
        warnings.append(
            f"warning: {notebook.path.name} has no cell with the tag 'parameters'; tag the cell of defaults"
        )
    for name, declared in notebook.parameters.items():
        if warning := annotation_warning(name, declared.annotation, given.get(name)):
            warnings.append(warning)
    return warnings


def add_confirmations(jobs: dict[str, NotebookJob], plan: Plan, *, last_number: str) -> None:
    """Pass each confirmation word of an approved plan to the notebook that requires it."""
    for step, change in plan.changes:
        if not change.word:
            continue
        # A user's notebook can pass a built-in phase's number to open_book. Its steps are then planned under that
        # number, which is not among this run's notebooks. In that case, pass the confirmation to the last notebook.
        number = step.phase if step.phase in jobs else last_number
        parameters = {**jobs[number].parameters, "confirm": typed(change.word, [change])}
        jobs[number] = replace(jobs[number], parameters=parameters)
