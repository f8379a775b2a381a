"""Select the notebooks and parameters of a run: by number, from a plan, or from an earlier run."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from swarmbook import __version__
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.text import join_with_verb, shell_quoted
from swarmbook.model.notebooks import NotebookSelection, reference, references
from swarmbook.model.phases import PHASES, ROTATIONS, PhaseId, rotation_phases
from swarmbook.model.plan import Plan, read_plan
from swarmbook.model.registry import Kind, phase_numbers
from swarmbook.model.rundir import home
from swarmbook.params import Params, differing, load_params, params_from_record
from swarmbook.params.overrides import OVERRIDE_OPTION
from swarmbook.params.standalone import describes_cluster
from swarmbook.params.user_notebooks import read_user_notebook
from swarmbook.record.resume import ResumableRun, read_run_to_resume
from swarmbook.state.cluster import Cluster
lazy from swarmbook.book.notebook_plan import build_review, shows_same_run
lazy from swarmbook.book.pinned_files import require_pinned_files
lazy from swarmbook.components.backup.services import backup_stack
lazy from swarmbook.components.galera.deployed_choices import with_deployed_choices
lazy from swarmbook.components.galera.members import monitoring_stack
lazy from swarmbook.components.swarm.stack import saved_file
lazy from swarmbook.params.notebook_secrets import refuse_masked_values
lazy from swarmbook.phases.planner import notebook_hash
lazy from swarmbook.record.trust import require_trusted_plan, require_trusted_run

# Notebook 00 is in this list, but runs only when it is selected by number.
BUILD_NOTEBOOKS = phase_numbers(Kind.START, Kind.BUILD)
#: The built-in notebooks that `run --only` accepts. Every other built-in notebook has its own command.
_RUNNABLE_ALONE = [
    *BUILD_NOTEBOOKS,
    PhaseId.WORKLOAD,
    PhaseId.SCHEDULED_BACKUPS,
    PhaseId.ENDPOINT,
    PhaseId.MONITORING,
    PhaseId.DRILL,
]
#: The notebooks that each command runs. The list for `run` is empty, because its notebooks depend on its options.
COMMAND_NOTEBOOKS = {
    "run": [],
    "migrate": [PhaseId.MIGRATE],
    "alter": [PhaseId.ALTER],
    "destroy": [PhaseId.DESTROY],
    "cancel": [PhaseId.CANCEL],
    "rebuild": [
        PhaseId.DESTROY,
        *(number for number in PHASES[PhaseId.DESTROY].undoes if PHASES[number].kind is Kind.BUILD),
    ],
    "rotate": rotation_phases(ROTATIONS),
    "replace": [PhaseId.REPLACE_NODE, *phase_numbers(Kind.BUILD)],
    "restore": [PhaseId.RESTORE, PhaseId.GALERA, PhaseId.VERIFY_GALERA],
    "scale": [PhaseId.SCALE, *phase_numbers(Kind.BUILD)],
}


def for_command(command: str, params: Params) -> tuple[Params, list[str]]:
    """Return the parameters and notebooks of one of :data:`COMMAND_NOTEBOOKS`.

    A command and its plan must both use this function. Otherwise their digests differ, and ``--approve`` fails.
    """
    if command == "run":
        return params, default_notebooks(params)
    if command in ("destroy", "cancel", "migrate", "alter"):
        return params, COMMAND_NOTEBOOKS[command]
    if command == "restore" and params.restore_only:
        return params, [PhaseId.RESTORE_COPY]
    if command == "rotate":
        return _for_rotation(params)
    # `rebuild` skips notebook 02 when it builds the cluster again, so the teardown must keep that notebook's packages.
    if command == "rebuild":
        params = params.model_copy(update={"undo_packages": "never"})
    # A restore must succeed even if the repository is full or read-only.
    if command == "restore" and params.schedules_backups():
        params = params.model_copy(update={"backup_required": False})
    numbers = with_services(COMMAND_NOTEBOOKS[command], params)
    return params, adapt_to_skipped_nodes(numbers, params) if command == "restore" else numbers


def _for_rotation(params: Params) -> tuple[Params, list[str]]:
    everything = not params.rotate or "all" in params.rotate
    names = [name for name in ROTATIONS if everything or name in params.rotate]
    numbers = dict.fromkeys(with_services(adapt_to_skipped_nodes(rotation_phases(names), params), params))
    # Monitoring may be deployed even if with_watch is false, because `run --only 24` also deploys it.
    if not params.with_watch and not saved_file(Cluster(params.cluster), monitoring_stack(params)).exists():
        numbers.pop(PhaseId.MONITORING, None)
    return params.model_copy(update={"rotate": ["all"] if everything else names}), list(numbers)


def adapt_to_skipped_nodes(numbers: list[str], params: Params) -> list[str]:
    """Return the notebook numbers for a run that leaves out nodes.

    Notebook 03 is included so that the swarm stops relying on those nodes before anything is replaced. Notebook 01 is
    omitted, because the machines are left unchanged.
    """
    if not params.without:
        return numbers
    rest = [number for number in numbers if number not in (PhaseId.PROVISION, PhaseId.SWARM)]
    if all(number not in PHASES or PHASES[number].only_verifies for number in rest) and PhaseId.SWARM not in numbers:
        return rest
    first = [number for number in rest if number in (PhaseId.POST_PROVISION, PhaseId.ROTATE, PhaseId.RESTORE)]
    return [*first, PhaseId.SWARM, *(number for number in rest if number not in first)]


def with_services(numbers: Iterable[str], params: Params) -> list[str]:
    """Append the notebooks of monitoring and scheduled backups, if the parameters enable them."""
    enabled = {
        PhaseId.MONITORING: params.with_watch,
        # With `with_backups: false`, the notebook removes the schedulers.
        PhaseId.SCHEDULED_BACKUPS: params.schedules_backups()
        or saved_file(Cluster(params.cluster), backup_stack(params)).exists(),
    }
    return [*numbers, *(number for number, on in enabled.items() if on)]


def default_notebooks(params: Params) -> list[str]:
    """List the notebooks of a run without ``--from``, ``--to`` or ``--only``."""
    if not describes_cluster(params) and not (home() / "notebooks" / PHASES[PhaseId.PROVISION].file).exists():
        if params.with_notebooks:  # a project that has only runbooks
            return _user_notebooks(params)
        if paths := sorted((home() / "notebooks").glob("[!0-39]*.ipynb")):
            raise UsageError(
                "no notebook was selected", next=f"swarmbook run PARAMS --only {shell_quoted(reference(paths[0]))}"
            )
    leaving = Cluster(params.cluster).leaving(params.nodes)
    return [*([PhaseId.SCALE] if leaving else []), *selected_notebooks(params, None, None, None)]


def selected_notebooks(
    params: Params, first: str | int | Path | None, last: str | int | Path | None, only: NotebookSelection
) -> list[str]:
    """List the notebooks that ``--from``, ``--to`` and ``--only`` select.

    Raises:
        UsageError: The options select no notebook, or select a notebook that has its own command.
    """
    if only is not None:
        return _named_notebooks(only, _RUNNABLE_ALONE)
    start = reference(PhaseId.PROVISION if first is None else first)
    end = reference(PhaseId.VERIFY_GALERA if last is None else last)
    numbers = [number for number in BUILD_NOTEBOOKS if start <= number <= end]
    if not numbers or not {start, end} <= set(BUILD_NOTEBOOKS):
        raise UsageError(
            "these options select no notebooks",
            wanted=f"numbers among {' '.join(BUILD_NOTEBOOKS)}",
            next="swarmbook run --help",
        )
    return numbers if last is not None else [*with_services(numbers, params), *_user_notebooks(params)]


def verification_notebooks(params: Params, only: NotebookSelection) -> list[str]:
    """List the notebooks that ``swarmbook verify`` runs."""
    numbers = [phase.number for phase in PHASES.values() if phase.only_verifies]
    if only is not None:
        return _named_notebooks(only, numbers)
    own = _user_notebooks(params)
    return own if own and not describes_cluster(params) else [*numbers, *own]


def _user_notebooks(params: Params) -> list[str]:
    return [str(number) for number in sorted(set(params.with_notebooks))]


def _named_notebooks(notebooks: NotebookSelection, allowed: list[str]) -> list[str]:
    names = references(notebooks)
    if not names:
        raise UsageError("no notebook was given", next="give a notebook's number or path")
    for name in (name for name in names if name in PHASES and name not in allowed):
        raise UsageError(
            f"--only cannot run notebook {name} with this command",
            wanted=f"one of {' '.join(allowed)}, or the number or path of your own notebook",
            next="swarmbook --help lists the commands that run the other notebooks",
        )
    return names


def run_to_resume(folder: Path, params: Params | None, named: Sequence[str]) -> tuple[Params, ResumableRun]:
    """Return the run to resume, and the parameters that are stored in its record."""
    parent = read_run_to_resume(folder)
    refuse_masked_values(parent.parameters)
    stored = params_from_record(parent.parameters, f"the ledger of {folder}", parent.chapters, parent.cluster)
    _require_same_parameters(params, stored=stored, named=named, source="the run to resume", where=folder)
    trusted = require_trusted_run(folder, home(), parent.chapters, params.cluster if params else None)
    parent = read_run_to_resume(folder, trusted)
    return params_from_record(parent.parameters, f"the ledger of {folder}", parent.chapters, parent.cluster), parent


def plan_to_apply(
    plan: Plan | Path, params: Params | None, named: Sequence[str], digest: str | None
) -> tuple[Params, Plan]:
    """Return the plan to apply and its parameters. A plan that is read from a file must be trusted."""
    loaded, file = (plan, Path("the plan")) if isinstance(plan, Plan) else (read_plan(plan), plan)
    stored = params_from_record(loaded.parameters, f"the plan {file}", loaded.notebooks, loaded.cluster)
    _require_same_parameters(params, stored=stored, named=named, source="the plan", where=file)
    if not isinstance(plan, Plan):
        require_trusted_plan(file, loaded, home(), given=params is not None, digest=bool(digest))
    if loaded.swarmbook != __version__:
        raise UsageError(
            "the plan was created by a different version of swarmbook",
            where=str(file),
            wanted=__version__,
            seen=loaded.swarmbook,
            next="swarmbook plan PARAMS --out FILE",
        )
    cluster = Cluster(stored.cluster)
    own = {name: read_user_notebook(name) for name in loaded.order if name not in PHASES}
    reviews = {name: build_review(notebook, loaded.parameters, cluster) for name, notebook in own.items()}
    if loaded.files is not None:
        require_pinned_files(loaded.files, list(own.values()), loaded.parameters, home())
    elif own and not loaded.partial:
        raise UsageError(
            "the plan was created by an earlier version of swarmbook, and does not pin the project's files",
            where=str(file),
            next="swarmbook plan PARAMS --out FILE",
        )
    changed = [number for number, digest in loaded.notebooks.items() if notebook_hash(home(), number) != digest]
    if changed:
        raise UsageError(
            f"{join_with_verb(changed, 'was', 'were')} changed since the plan was made",
            where=str(file),
            wanted="the notebooks that were planned",
            next="swarmbook plan PARAMS --out FILE",
        )
    shown = loaded.reviews.items()
    if loaded.cluster != cluster.name or any(
        name not in reviews or not shows_same_run(review, reviews[name]) for name, review in shown
    ):
        raise UsageError(
            "the code or values that the plan shows differ from those that would run",
            where=str(file),
            next="swarmbook plan PARAMS --out FILE",
            code=Code.APPROVED_ANOTHER_PLAN,
        )
    return stored, loaded


def with_store(params: Params, address: str) -> Params:
    """Add a store to a plan's parameters. The plan's own store cannot be replaced, because it shows earlier uses."""
    if not address or address == params.runs_store:
        return params
    if params.runs_store:
        raise UsageError("the plan names another store", wanted=params.runs_store, next="remove the option --runs")
    validated = load_params(None, given=[f"runs_store={address}"])
    return params.model_copy(update={"runs_store": validated.runs_store})


def _require_same_parameters(
    given: Params | None, stored: Params, named: Sequence[str], source: str, where: Path
) -> None:
    """Raise UsageError if the given parameters differ from those stored in a plan or a run record.

    Per-run parameters, such as ``confirm``, are compared only if they are listed in ``named``.
    """
    if given is None:
        return
    if given.cluster != stored.cluster:
        raise UsageError(
            f"{source} belongs to a different cluster",
            where=str(where),
            wanted=given.cluster,
            seen=stored.cluster,
            next="use a plan or run of this cluster",
        )
    if differences := differing(stored, with_deployed_choices(given), named):
        raise UsageError(
            f"the parameters differ from those of {source}",
            where=str(where),
            wanted="the same parameters",
            seen=differences,
            next=f"pass the original values with {OVERRIDE_OPTION} NAME=VALUE, or start a new run: swarmbook run PARAMS",
        )
