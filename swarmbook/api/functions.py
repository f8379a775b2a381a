"""The functions ``plan``, ``run``, ``verify``, ``status`` and ``history``. docs/api.md has examples."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import fields
from pathlib import Path
from typing import Any

lazy import pandas

from swarmbook.api import selection
from swarmbook.api.operation_tracker import OperationTracker
from swarmbook.api.planning import plan_with_progress
from swarmbook.api.preflight import register_secrets
from swarmbook.api.results import PlanResult, Run
from swarmbook.api.session import Session
from swarmbook.base.errors import UsageError
from swarmbook.base.hints import use_file, use_provider
from swarmbook.model.notebooks import NotebookSelection, references
from swarmbook.model.phases import PHASES
from swarmbook.model.plan import Plan
from swarmbook.model.rundir import home
from swarmbook.params import Params
from swarmbook.params.launch import LaunchOptions
from swarmbook.params.reading import load_with_values, with_launch_options
from swarmbook.params.standalone import declared_cluster
from swarmbook.params.user_notebooks import read_user_notebook
from swarmbook.params.without import without_nodes
from swarmbook.state.cluster import Cluster
lazy from swarmbook.diagnosis import status as diagnosis
lazy from swarmbook.diagnosis.inventory import inventory_status, open_inventory
lazy from swarmbook.record.past_runs import Entry, read_past_runs

#: Loaded parameters, the path of a parameter file, or the path of a notebook that needs no parameter file.
Parameters = Params | str | os.PathLike[str]
#: A notebook's number or path.
Notebook = str | int | Path | None


def load_target(
    params: Parameters | None,
    only: NotebookSelection = None,
    given: Sequence[str] = (),
    *,
    values: Mapping[str, Any] | None = None,
    launch: LaunchOptions | None = None,
    single_names: Sequence[str] = (),
) -> tuple[Params, NotebookSelection]:
    """Return the parameters and the selected notebooks. ``values`` and ``given`` override the parameter file.

    Without a parameter file, a notebook that names its cluster uses ``params/CLUSTER.yaml`` if that file exists. The
    same rule applies in JupyterLab. ``single_names`` lists the parameters that were set by an option of their own.
    """
    if not isinstance(params, Params):
        file = None if params is None else os.fspath(params)
        if file and file.endswith(".ipynb") and references(file)[0] not in PHASES:
            only = [file, *([only] if isinstance(only, (str, int, Path)) else only or ())]
            file = None
        renamed = "cluster" in (values or {}) or any(override.startswith("cluster=") for override in given)
        if file is None:
            names = references(only)
            if not names or any(name in PHASES for name in names):
                raise UsageError(
                    "no parameters were given",
                    wanted="a parameter file, your own notebook, --plan FILE or --resume RUN",
                    next="swarmbook run params/lab.yaml",
                )
            usual = home() / "params" / f"{declared_cluster([read_user_notebook(name) for name in names])}.yaml"
            file = os.path.relpath(usual) if usual.is_file() and not renamed else None
        use_file("" if renamed else file or os.fspath(params or ""))
        params = load_with_values(file, given=given, notebook=only, typed=values or {}, single_names=single_names)
        params = with_launch_options(params, only, launch or LaunchOptions())
    use_provider(params.provider)
    return params, only


def plan(
    params: Parameters,
    *,
    only: NotebookSelection = None,
    first: Notebook = None,
    last: Notebook = None,
    command: str = "run",
) -> PlanResult:
    """Find out what a run would change, without changing anything.

    Args:
        params: The parameters, or their file.
        only: Plan only this notebook, or this list of notebooks.
        first: The first build notebook.
        last: The last build notebook.
        command: The command to plan, such as ``destroy``.

    Returns:
        The plan. ``frame`` lists its changes, ``digest`` identifies it, and ``save`` writes it to a file.
    """
    params, only = load_target(params, only)
    if command not in selection.COMMAND_NOTEBOOKS:
        raise UsageError(f"{command} cannot be planned", next=f"choose one of {', '.join(selection.COMMAND_NOTEBOOKS)}")
    if command == "run" and (params.without or any(option is not None for option in (first, last, only))):
        numbers = selection.adapt_to_skipped_nodes(selection.selected_notebooks(params, first, last, only), params)
    else:
        params, numbers = selection.for_command(command, params)
    tracker = OperationTracker(params, numbers)
    tracker.settle()
    return PlanResult(**vars(plan_with_progress(tracker.params, tracker.numbers, Cluster(params.cluster))))


def run(
    params: Parameters | None = None,
    *,
    only: NotebookSelection = None,
    first: Notebook = None,
    last: Notebook = None,
    without: Sequence[str] = (),
    plan: Plan | str | Path | None = None,
    resume: str | Path | None = None,
    overridden: Sequence[str] = (),
    plan_store: str = "",
    **options: Any,
) -> Run:
    """Run notebooks, and write a signed record.

    A notebook's failure is reported in the result, and raises no exception.

    Args:
        params: The parameters, or their file. Optional with a trusted ``plan`` or ``resume``, which stores its
            parameters.
        only: Run only this notebook, or this list of notebooks.
        first: The first build notebook.
        last: The last build notebook.
        without: Unavailable nodes to skip.
        plan: Apply only the changes in this plan or plan file.
        resume: The folder of a run to resume.
        overridden: Names of per-run parameters that must also match those of the plan or the resumed run.
        plan_store: The ``runs_store`` for a plan that names none.
        options: ``yes``, ``approve``, ``reason``, ``signing_key``, ``cell_timeout`` and ``quiet``; see
            :class:`Session`.

    Raises:
        SwarmbookError: The run could not start, for example because it was not approved.
    """
    given, only = (None, only) if params is None and (plan or resume) else load_target(params, only)
    has_selection = any(option is not None for option in (first, last, only))
    if (plan or resume) and (has_selection or without or (plan and resume)):
        raise UsageError(
            "--plan and --resume cannot be combined with other options that select what runs",
            wanted="one of --plan, --resume, or --from, --to, --only, --without",
            next="remove the conflicting options",
        )
    if resume is not None:
        stored, parent = selection.run_to_resume(Path(resume), given, overridden)
        return Session(
            stored, parent.notebooks_to_run(), "run", parent=parent, checks_only=parent.checks_only, **options
        ).run()
    if plan is not None:
        file = None if isinstance(plan, Plan) else Path(plan)
        stored, trusted_plan = selection.plan_to_apply(
            plan if isinstance(plan, Plan) else Path(plan), given, overridden, options.get("approve")
        )
        stored = selection.with_store(stored, plan_store)
        return Session(stored, trusted_plan.order, "run", plan=trusted_plan, plan_file=file, **options).run()
    assert given is not None
    # A run that skips nodes omits the notebook that provisions machines.
    if without:
        given = without_nodes(given, without)
        numbers = selection.adapt_to_skipped_nodes(selection.selected_notebooks(given, first, last, only), given)
    else:
        numbers = (
            selection.selected_notebooks(given, first, last, only)
            if has_selection
            else selection.default_notebooks(given)
        )
    return Session(given, numbers, "run", **options).run()


def verify(params: Parameters, *, only: NotebookSelection = None, deep: bool = False, **options: Any) -> Run:
    """Run the notebooks that check the cluster, and the notebooks in ``with_notebooks``. No step applies changes.

    Args:
        params: The parameters, or their file.
        only: Run only this notebook: 05, 08 or one of your own.
        deep: Also compare the contents of all tables between the members.
        options: As for :func:`run`.
    """
    params, only = load_target(params, only)
    params = params.model_copy(update={"verify_deep": True}) if deep else params
    return Session(params, selection.verification_notebooks(params, only), "verify", checks_only=True, **options).run()


def status(params: Parameters) -> pandas.DataFrame:
    """Return one row per node, with the columns of ``swarmbook status`` and ``ok``."""
    params, _ = load_target(params)
    register_secrets(params)
    with open_inventory(params) as book:
        rows = inventory_status(book, params)
    return diagnosis.status_table(rows).frame.assign(ok=[row.healthy for row in rows])


def history(
    params: Parameters | None = None,
    *,
    since: str = "",
    until: str = "",
    allowed_signers: str | None = None,
    runs: str = "",
) -> pandas.DataFrame:
    """Audit the recorded runs, and return one row per run, oldest first. A run whose folder is missing also has a row.

    So has each use of a command such as ``ssh``, with ``local log`` in the column ``integrity``.

    Args:
        params: List only the runs of this cluster or notebook; by default, all runs of the project.
        since: The first day or month in UTC, such as ``2026-11-15`` or ``2026-11``.
        until: The last day or month, inclusive.
        allowed_signers: The file of trusted keys, which also names the signers and approvers.
        runs: The address of a store whose runs are listed too.
    """
    entries = read_past_runs(
        home(),
        cluster=load_target(params)[0].cluster if params else "",
        since=since,
        until=until,
        signers=allowed_signers,
        store=runs,
    )
    return pandas.DataFrame(map(vars, entries), columns=[field.name for field in fields(Entry)])
