"""Obtain the approval for a run, and then execute its notebooks."""

import contextlib
import io
import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any, TextIO

from swarmbook.api.approval import approve
from swarmbook.api.operation_tracker import OperationTracker
from swarmbook.api.planning import needs_approval, plan_with_progress
from swarmbook.api.preflight import preflight, require_endpoint_steps
from swarmbook.api.reporting import cluster_note, copy_to_store, log_collector, show_findings
from swarmbook.api.results import Run
from swarmbook.api.signed_approvals import claim_approvals, usable_approvals, use_up_approvals
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.hints import current_file, file_environment
from swarmbook.base.secrets import mask, resolve_existing
from swarmbook.base.terminal import say
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.model import states
from swarmbook.model.change import typed
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.notebooks import UserNotebook, notebook_path
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.model.plan import Approval, Plan
from swarmbook.model.registry import Kind, phase_of
from swarmbook.model.results import NotebookJob, RunResult
from swarmbook.model.rundir import RunFolder, approvers_files, home
from swarmbook.params import Params
from swarmbook.params.annotations import annotation_warning
from swarmbook.params.lab_machines import uses_lab_machines
from swarmbook.params.launch import LaunchOptions
from swarmbook.params.notebook_secrets import (
    refuse_literal_secrets,
    register_notebook_secrets,
    require_maskable_secrets,
    secret_warnings,
)
from swarmbook.params.overwritten import has_parameters_cell, overwritten_parameters, overwritten_warning
from swarmbook.params.standalone import claim_default_name, host_names, is_standalone
from swarmbook.params.user_notebooks import notebook_values, read_user_notebook, stored_values, uses_parameter
from swarmbook.record.approval_file import SignedApproval
from swarmbook.record.approvals import missing_approval_reason, signatures_of
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.outcome import outcome_changed
from swarmbook.record.resume import ResumableRun
from swarmbook.record.sharing import create_record_folder, starting_run
from swarmbook.record.signing import SigningKey
from swarmbook.record.store import latest_stored_runs
from swarmbook.record.trust import plan_signers
from swarmbook.render.changes import summary
from swarmbook.runner.console import Console
from swarmbook.runner.shared import SharedRunner
from swarmbook.state.billing import billing_notice, forget_orders
from swarmbook.state.cluster import Cluster
lazy from swarmbook.api.checklist import read_checklist, record_checklist
lazy from swarmbook.diagnosis.production import summarize_gaps
lazy from swarmbook.runner.hooks import call_hooks, resolve_hooks
lazy from swarmbook.runner.kernel_choice import choose_kernel
lazy from swarmbook.runner.run import run_notebooks

#: Seconds that the checklist at the end of a run waits for one answer. `verify --production` uses ``wait_timeout``.
_CHECKLIST_TIMEOUT_S = 15


def _build_job(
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


def _add_confirmations(jobs: dict[str, NotebookJob], plan: Plan, *, last_number: str) -> None:
    """Pass each confirmation word of an approved plan to the notebook that requires it."""
    for step, change in plan.changes:
        if not change.word:
            continue
        # A user's notebook can pass a built-in phase's number to open_book. Its steps are then planned under that
        # number, which is not among this run's notebooks. In that case, pass the confirmation to the last notebook.
        number = step.phase if step.phase in jobs else last_number
        parameters = {**jobs[number].parameters, "confirm": typed(change.word, [change])}
        jobs[number] = replace(jobs[number], parameters=parameters)


@dataclass(frozen=True)
class Session:
    """The notebooks and options of one run.

    Args:
        numbers: The notebook numbers, in order.
        command: The run's name, shown on the terminal and to anyone who finds the cluster locked.
        as_json: Print the result as JSON, and all other output on standard error.
        quiet: Print only one line, at the end.
        cell_timeout: The time limit for each cell, in seconds.
        signing_key: The key that signs the record.
        parent: The run to resume.
        plan: The run may make only the changes in this plan. Without a plan, only the steps that need approval are
            restricted.
        yes: Approve without a prompt.
        approve: The digest of a plan that was approved beforehand.
        on_change: Print nothing and call no hook if the result equals that of the previous run of the same kind.
        reason: A ticket number or comment for the record.
        plan_file: The file of ``plan``. Signed approvals in the same folder are copied into the record.
        checks_only: The steps of the user's notebooks report pending changes instead of applying them.
        production: Add the production checklist to the record, whatever the machines and the result.
        log_output: Receives the text that the cells print, line by line.
        batch: The resources of the batch to which this run belongs. The batch holds the cluster's lock, prints the
            warnings and the result, and updates the indexes and the store.
    """

    params: Params
    numbers: Sequence[str]
    command: str
    as_json: bool = False
    quiet: bool = False
    cell_timeout: int | None = None
    signing_key: str | None = None
    parent: ResumableRun | None = None
    plan: Plan | None = None
    yes: bool = False
    approve: str | None = None
    on_change: bool = False
    reason: str | None = None
    plan_file: Path | None = None
    checks_only: bool = False
    production: bool = False
    log_output: Callable[[str], None] | None = None
    batch: SharedRunner | None = None

    def run(self) -> Run:
        """Check the request, obtain its approval, execute the notebooks, and report the result."""
        tracker = OperationTracker(self.params, self.numbers)
        # A plan and a resumed run keep the nodes and notebooks that they have stored.
        if self.plan is not None or self.parent is not None:
            tracker.check_stored_run()
        else:
            tracker.settle()
        return replace(self, params=tracker.params, numbers=tracker.numbers)._run(tracker)

    def _run(self, tracker: OperationTracker) -> Run:
        cluster = Cluster(self.params.cluster, home())
        jobs = self.prepare(cluster)
        if self.batch is None:
            for job in jobs.values():
                for warning in job.warnings:
                    say(warning, err=True)
        hooks = resolve_hooks(self.params, cluster.root)

        plan, approvals = self.obtain_approval(cluster)
        if plan is not None:
            if self._only_tears_down and not plan.changes:
                say("Nothing to cancel." if PhaseId.CANCEL in self.numbers else "Nothing to destroy.")
                return Run(None)
            _add_confirmations(jobs, plan, last_number=self.numbers[-1])

        result = self._execute(cluster, jobs=list(jobs.values()), plan=plan, approvals=approvals, tracker=tracker)

        if not self.on_change or outcome_changed(result.folder):
            if self.batch is None:
                self._show_result(cluster, result)
            messages = call_hooks(
                hooks, result, cluster=self.params.cluster, command=self.command, timeout_s=self.params.wait_timeout
            )
            for line in messages:
                say(line, err=True)
        run = Run(result.folder, result.exit_code)
        completed = [chapter.number for chapter in result.chapters if chapter.status == states.COMPLETED]
        tracker.end(completed, lambda: any(step.planned for step in run.record.steps))
        return run

    def prepare(self, cluster: Cluster) -> dict[str, NotebookJob]:
        """Check the request, and return the job for each notebook. Nothing is recorded."""
        jobs = {number: self._build_job(number, cluster) for number in self.numbers}
        for number, job in jobs.items():
            require_endpoint_steps(self.params, number, job.path)
        exempt_names_from_masking([cluster.name])
        require_maskable_secrets(dict(self.params))
        if self.plan is not None:
            refuse_literal_secrets(self.plan.parameters, "the plan")
        if self._standalone:
            host_names(self.params)  # raises ParameterError if the list of hosts is ambiguous
        preflight(self.params, cluster, self.numbers)
        signatures = self._signatures
        for approvers in self._approvers_files(cluster):
            self._require_second_approver(cluster, approvers, signatures)
        return jobs

    @property
    def needs_lock(self) -> bool:
        """Whether the run excludes others of the same name. Plain notebooks without a cluster or a plan do not."""
        return not self._runs_like_papermill or self.plan is not None

    def _build_job(self, number: str, cluster: Cluster) -> NotebookJob:
        job = _build_job(number, self.params, cluster, self._user_notebooks, standalone=self._standalone)
        if self.parent is not None and job.own is not None and job.own.unknown_cells:
            cells = "all cells" if job.own.is_plain else "the cells outside the steps"
            warning = f"warning: {cells} of {job.path.name} will run again, and repeat their effects"
            job = replace(job, warnings=(*job.warnings, warning))
        completed = self.parent is not None and number in self.parent.completed
        return replace(job, already_completed=completed, file=current_file(), checks_only=self.checks_only)

    def _approvers_files(self, cluster: Cluster) -> list[Path]:
        folders = [notebook.path.parent for notebook in self._user_notebooks.values()]
        return approvers_files(cluster.root, Path.cwd(), Path(current_file()).parent, *folders)

    def _require_second_approver(self, cluster: Cluster, approvers: Path, signatures: list[SignedApproval]) -> None:
        if self.checks_only and not any(notebook.unknown_cells for notebook in self._user_notebooks.values()):
            return
        reason = missing_approval_reason(signatures, self.plan, SigningKey(cluster, self.signing_key), approvers)
        if not reason:
            return
        file = self.plan_file
        first = ""
        digest = ""
        # Planning here would execute the cells of the user's notebook, so tell the user how to make the plan.
        if file is None and self._user_notebooks:
            file = Path("plan.json")
            first = "repeat the command as swarmbook plan, with --out plan.json; "
        elif file is None:
            # Save the plan here, because most commands have no option that saves their plan.
            plan = plan_with_progress(self.params, self.numbers, cluster)
            file = Path(f"plan-{plan.digest[-8:]}.json")
            digest = f" --approve {plan.digest}"
            plan.save(file)
        raise UsageError(
            "this project requires a second approver; nothing was run",
            where=str(approvers),
            seen=reason,
            next=f"{first}have another person run: swarmbook approve {shell_quoted(file)}; "
            f"then: swarmbook run --plan {shell_quoted(file)} --signing-key KEY{digest}",
            code=Code.APPROVAL_MISSING,
        )

    @cached_property
    def _signatures(self) -> list[SignedApproval]:
        if self.plan is None or self.plan_file is None:
            return []
        cluster = Cluster(self.params.cluster, home())
        signatures = signatures_of(self.plan_file, self.plan, plan_signers(cluster.root, cluster.name))
        return usable_approvals(signatures, self.params, cluster)

    def obtain_approval(self, cluster: Cluster) -> tuple[Plan | None, list[Approval]]:
        """Return the plan that limits the run, and its approvals.

        Raises:
            UsageError: The approval is for a different plan.
            ConfirmationMissing: The plan was not confirmed.
        """
        if self.plan is not None:
            return self.plan, approve(self.plan, yes=self.yes, digest=self.approve, err=self.as_json)
        if self.checks_only:
            return None, []
        if not needs_approval(self.params, self.numbers) and not self.approve:
            return None, []
        plan = plan_with_progress(self.params, self.numbers, cluster)
        approvals = approve(plan, yes=self.yes, digest=self.approve, err=self.as_json)
        if self.approve:
            return plan, approvals
        return plan.approved_part(), approvals

    def _execute(
        self,
        cluster: Cluster,
        jobs: list[NotebookJob],
        plan: Plan | None,
        approvals: list[Approval],
        tracker: OperationTracker,
    ) -> RunResult:
        signing = SigningKey(cluster, self.signing_key)
        console = Console(self._progress_stream(), quiet=self.quiet)
        store = self.params.runs_store
        stored_runs = latest_stored_runs(cluster.root / "runs" / cluster.name, store) if store else []
        lock = cluster.lock(self.command) if self.needs_lock and self.batch is None else contextlib.nullcontext()
        with lock, starting_run(cluster.root / "runs" / cluster.name) as admit_next_run:
            claim_approvals(self._signatures, cluster)
            if self._standalone and self._user_notebooks and "cluster" not in self.params.model_fields_set:
                claim_default_name(cluster.name, self._user_notebooks[self.numbers[0]])
            tracker.begin()
            folder = create_record_folder(cluster.root, cluster.name, has_store=bool(store))
            env = {
                **RunFolder(folder).environment(),
                "SWARMBOOK_HOME": str(cluster.root),
                **cluster.child_environment(),
                **({} if self._standalone else file_environment()),
            }
            note = "" if self._standalone else cluster_note(self.params)
            self._announce(console, folder, note, plan)
            recorder = RunRecorder(
                folder=folder,
                cluster=cluster,
                signing=signing,
                parent=self.parent,
                note=note,
                reason=self.reason or "",
                signatures=self._signatures,
                stored_runs=stored_runs,
            )
            result = run_notebooks(
                jobs,
                folder,
                env=env,
                console=console,
                cell_timeout_s=self.cell_timeout,
                cwd=self._working_directory(cluster),
                cluster=cluster.folder,
                evidence=recorder,
                plan=plan,
                approvals=approvals,
                on_failure=None if self._standalone else log_collector(self.params, folder, console),
                continue_on_failure=self._only_verifies,
                on_start=admit_next_run,
                on_completed=tracker.notebook_completed,
                before_seal=self._record_checklist,
                log_output=self.log_output,
                batch=self.batch,
            )
            if result.exit_code == 0:
                use_up_approvals(self._signatures, cluster)
                cluster.record_irreplaceable_files()
                if any(phase_of(number).database_available for number in self.numbers):
                    forget_orders(cluster)
        if self.params.runs_store and self.batch is None:
            copy_to_store(self.params, folder, console)
        return result

    def _record_checklist(self, result: RunResult) -> None:
        if self.production:
            timeout_s = self.params.wait_timeout
        elif result.exit_code == 0 and self._builds_real_cluster:
            timeout_s = min(self.params.wait_timeout, _CHECKLIST_TIMEOUT_S)
        else:
            return
        verifies = {PhaseId.VERIFY_SWARM, PhaseId.VERIFY_GALERA} <= set(self.numbers)
        verified = result.exit_code == 0 if verifies else None
        try:
            record_checklist(self.params, result.folder, verified=verified, timeout_s=timeout_s)
        except Exception as error:  # The record must still be sealed.
            say(mask(f"warning: the production requirements could not be checked: {error}"), err=True)

    @property
    def _builds_real_cluster(self) -> bool:
        """Whether this is a `run` that ends with a database on real hosts, none of which is left out."""
        if self.command != "run" or self._standalone or self.params.without or uses_lab_machines(self.params):
            return False
        return any(phase_of(number).database_available for number in self.numbers)

    def _progress_stream(self) -> TextIO:
        if self.quiet:
            return io.StringIO()
        return sys.stderr if self.as_json else sys.stdout

    def _announce(self, console: Console, folder: Path, note: str, plan: Plan | None) -> None:
        if note:
            console.line(note)
        resumes = f", resuming {self.parent.run} ({self.parent.status})" if self.parent else ""
        console.line(f"{self.command}: {self._describe_target()}, run {os.path.relpath(folder)}{resumes}")
        if plan is not None and not plan.partial:
            console.line(f"applying the plan {plan.digest}: {summary(plan)}")

    def _describe_target(self) -> str:
        if not self._standalone:
            return f"cluster {self.params.cluster}, {format_count(len(self.params.nodes), 'node')}"
        hosts = [] if self._only_plain_notebooks else host_names(self.params)
        if not hosts:
            return self.params.cluster
        return f"{self.params.cluster}, {format_count(len(hosts), 'host')}"

    def _working_directory(self, cluster: Cluster) -> Path:
        if folder := LaunchOptions.from_stored(dict(self.params)).cwd:
            return cluster.root / folder
        return Path.cwd() if self._runs_like_papermill else cluster.root

    def _show_result(self, cluster: Cluster, result: RunResult) -> None:
        if self.as_json:
            say(json.dumps(result.to_json(), indent=2))
        elif self.quiet:
            say(result.line(self.params.cluster))
        else:
            show_findings(self.params, cluster, self.numbers, result)
            if self._builds_real_cluster and (gaps := summarize_gaps(read_checklist(result.folder))):
                say("\n" + "\n".join(gaps))
        if result.exit_code and not self._only_verifies:
            notice = billing_notice(cluster)
            if notice:
                say(notice, err=True)

    @cached_property
    def _user_notebooks(self) -> dict[str, UserNotebook]:
        return {number: read_user_notebook(number) for number in self.numbers if number not in PHASES}

    @cached_property
    def _standalone(self) -> bool:
        return is_standalone(self.params, self.numbers)

    @property
    def _runs_like_papermill(self) -> bool:
        names_cluster = "cluster" in self.params.model_fields_set
        return self._standalone and not names_cluster and self._only_plain_notebooks

    @property
    def _only_plain_notebooks(self) -> bool:
        return all(notebook.is_plain for notebook in self._user_notebooks.values())

    @property
    def _only_tears_down(self) -> bool:
        return all(phase_of(number).kind is Kind.TEARDOWN for number in self.numbers)

    @property
    def _only_verifies(self) -> bool:
        return self.checks_only or all(phase_of(number).only_verifies for number in self.numbers)
