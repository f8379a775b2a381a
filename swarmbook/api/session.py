"""Obtain the approval for a run, and then execute its notebooks."""

from __future__ import annotations

import io
import json
import os
import re
import sys
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from swarmbook.api.approval import approve
from swarmbook.api.results import Run
from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.hints import current_file
from swarmbook.base.process import raise_open_file_limit
from swarmbook.base.secrets import register_references
from swarmbook.base.terminal import say
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.model.change import typed
from swarmbook.model.checks import CheckTable
from swarmbook.model.notebooks import UserNotebook, notebook_path
from swarmbook.model.phases import PHASES, PhaseId
from swarmbook.model.plan import Approval, Plan
from swarmbook.model.registry import Kind, phase_of
from swarmbook.model.rundir import RunFolder, approvers_file, home
from swarmbook.params import Params
from swarmbook.params.accounts import parse_user, password_name
from swarmbook.params.standalone import host_names, is_standalone
from swarmbook.params.user_notebooks import notebook_values, read_user_notebook, stored_values, uses_parameter
from swarmbook.render.changes import summary
from swarmbook.state.billing import billing_notice, forget_orders
from swarmbook.state.cluster import Cluster

if TYPE_CHECKING:
    from swarmbook.model.results import NotebookJob, NotebookRecord, RunResult
    from swarmbook.record.resume import ResumableRun
    from swarmbook.record.signing import SignatureInfo
    from swarmbook.runner.console import Console
    from swarmbook.runner.failure import LogCollector


_PROGRESS_INTERVAL_S = 15.0

_REHEARSAL_NOTE = "REHEARSAL: cloud machines are simulated on this computer; nothing is ordered or charged"
#: These secrets are checked before the run, because the only notebook that reads them runs last.
_SECRETS_CHECKED_EARLY = {
    PhaseId.SCHEDULED_BACKUPS: ("backup_node_login",),
    PhaseId.MONITORING: ("alert_smtp_password", "alert_webhook", "alert_heartbeat"),
}
#: After these errors the nodes' logs are not collected, because the logs would add no information.
_SELF_EXPLANATORY_CODES = (Code.LOCK_HELD, Code.PLAN_MISMATCH)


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

    def obtain_approval(self, cluster: Cluster) -> tuple[Plan | None, list[Approval]]:
        """Return the plan that limits the run, and its approvals.

        Raises:
            UsageError: The approval is for a different plan.
            ConfirmationMissing: The plan was not confirmed.
        """
        plan = self.plan
        if plan is None and not self.checks_only and (needs_approval(self.params, self.numbers) or self.approve):
            plan = plan_with_progress(self.params, self.numbers, cluster)
            approvals = approve(plan, yes=self.yes, digest=self.approve, err=self.as_json)
            return (plan if self.approve else plan.approved_part()), approvals
        return plan, approve(plan, yes=self.yes, digest=self.approve, err=self.as_json) if plan is not None else []

    def run(self) -> Run:
        """Execute the notebooks, and show the result."""
        from swarmbook.runner.hooks import call_hooks, resolve_hooks

        cluster = Cluster(self.params.cluster, home())
        chapters = {number: self._build_notebook_job(number, cluster) for number in self.numbers}
        if self._standalone:
            # Called only for validation: it raises ParameterError if the list of hosts is ambiguous.
            host_names(self.params)
        _preflight(self.params, cluster, list(self.numbers))
        self._require_second_approver(cluster)
        hooks = resolve_hooks(self.params, cluster.root)
        signatures = self._plan_signatures(cluster)
        plan, approvals = self.obtain_approval(cluster)
        changes = plan.changes if plan is not None else []
        if plan is not None and not changes and all(phase_of(number).kind is Kind.TEARDOWN for number in self.numbers):
            say(f"Nothing to {'cancel' if '91' in self.numbers else 'destroy'}.")
            return Run(None)
        for step, change in changes:
            if change.word:
                # A user's notebook can pass a built-in phase's number to open_book. Its steps are then planned under
                # that number, which is not among this run's notebooks. In that case, pass the confirmation to the last
                # notebook.
                number = step.phase if step.phase in chapters else self.numbers[-1]
                parameters = {**chapters[number].parameters, "confirm": typed(change.word, [change])}
                chapters[number] = replace(chapters[number], parameters=parameters)
        result = self._execute(cluster, list(chapters.values()), plan, approvals, signatures)
        if not self.on_change or _differs_from_last_run(result):
            self._show_result(cluster, result)
            if result.exit_code and not self._only_verifies and (cost := billing_notice(cluster)):
                say(cost, err=True)
            for line in call_hooks(hooks, result, self.params.cluster, self.command, self.params.wait_timeout):
                say(line, err=True)
        return Run(result.folder, result.exit_code)

    @cached_property
    def _user_notebooks(self) -> dict[str, UserNotebook]:
        return {number: read_user_notebook(number) for number in self.numbers if number not in PHASES}

    @cached_property
    def _standalone(self) -> bool:
        return is_standalone(self.params, self.numbers)

    def _require_second_approver(self, cluster: Cluster) -> None:
        from swarmbook.record.approvals import missing_approval_reason
        from swarmbook.record.signing import SigningKey

        approvers = approvers_file(cluster.root)
        if approvers is None or (
            self.checks_only and not any(each.unknown_cells for each in self._user_notebooks.values())
        ):
            return
        reason = missing_approval_reason(self.plan_file, self.plan, SigningKey(cluster, self.signing_key), approvers)
        if not reason:
            return
        file, first, digest = self.plan_file, "", ""
        # Planning here would execute the cells of the user's notebook, so tell the user how to make the plan.
        if file is None and self._user_notebooks:
            file, first = Path("plan.json"), "repeat the command as swarmbook plan, with --out plan.json; "
        elif file is None:
            # Save the plan here, because most commands have no option that saves their plan.
            plan = plan_with_progress(self.params, self.numbers, cluster)
            file, digest = Path(f"plan-{plan.digest[-8:]}.json"), f" --approve {plan.digest}"
            plan.save(file)
        raise UsageError(
            "this project requires a second approver; nothing was run",
            where=str(approvers),
            seen=reason,
            next=f"{first}have another person run: swarmbook approve {shell_quoted(file)}; "
            f"then: swarmbook run --plan {shell_quoted(file)} --signing-key KEY{digest}",
            code=Code.APPROVAL_MISSING,
        )

    def _describe_target(self) -> str:
        if not self._standalone:
            return f"cluster {self.params.cluster}, {format_count(len(self.params.nodes), 'node')}"
        hosts = [] if all(each.is_plain for each in self._user_notebooks.values()) else host_names(self.params)
        return self.params.cluster + (f", {format_count(len(hosts), 'host')}" if hosts else "")

    @property
    def _only_verifies(self) -> bool:
        return self.checks_only or all(phase_of(number).only_verifies for number in self.numbers)

    def _build_notebook_job(self, number: str, cluster: Cluster) -> NotebookJob:
        from swarmbook.model.results import NotebookJob

        own = list(self._user_notebooks.values())
        values = stored_values(self.params, own, defaults=not self._standalone) | {"confirm": ""}
        if number in PHASES:
            chapter = NotebookJob(notebook_path(number, cluster.root), values, number, PHASES[number].name)
        else:
            notebook = self._user_notebooks[number]
            chapter = NotebookJob.of(notebook, values)
            if not chapter.name and [each.path.stem for each in own].count(notebook.path.stem) > 1:
                chapter = replace(chapter, number=f"{chapter.number}-{own.index(notebook) + 1}")
            given = notebook_values(notebook, values, cluster.name)
            register_references([each.default for each in notebook.parameters.values()], cluster.root)
            for name in (name for name in given if not any(uses_parameter(each, name) for each in own)):
                say(f"warning: {notebook.path.name} does not use the parameter {name}", err=True)
            for name, declared in notebook.parameters.items():
                if declared.secret and (reference := given.get(name, declared.default)) != "generate":
                    # Resolve the secret now, so that a missing secret fails early and the value is masked in all later
                    # output.
                    cluster.secret(name, reference)
        before = self.parent is not None and number in self.parent.completed
        return replace(chapter, already_completed=before, file=current_file(), checks_only=self.checks_only)

    def _plan_signatures(self, cluster: Cluster) -> list[tuple[Path, SignatureInfo]]:
        from swarmbook.record.approvals import signatures_of
        from swarmbook.record.policy import signers_from_environment
        from swarmbook.record.signing import allowed_signers

        if self.plan is None or self.plan_file is None:
            return []
        return signatures_of(
            self.plan_file, self.plan, allowed_signers(cluster.root, cluster.name, signers_from_environment())
        )

    def _show_result(self, cluster: Cluster, result: RunResult) -> None:
        if self.as_json:
            say(json.dumps(result.to_json(), indent=2))
        elif self.quiet:
            say(result.line(self.params.cluster))
        elif phase_of(self.numbers[-1]).prints_results or self.numbers[0] not in PHASES:
            from swarmbook.record.reader import read_record

            if checks := [check for _, check in read_record(result.folder).checks]:
                say(f"\n{CheckTable(checks)}")
        elif result.exit_code == 0 and phase_of(self.numbers[-1]).database_available and cluster.exists():
            from swarmbook.book.book import Book
            from swarmbook.diagnosis.status import connection_instructions

            with Book("", self.params) as book:
                say("\nHow to connect:\n" + connection_instructions(book))

    def _execute(
        self,
        cluster: Cluster,
        chapters: list[NotebookJob],
        plan: Plan | None,
        approvals: list[Approval],
        signatures: list[tuple[Path, SignatureInfo]],
    ) -> RunResult:
        from swarmbook.record.evidence import RunRecorder
        from swarmbook.record.runs import create_run_folder
        from swarmbook.record.signing import SigningKey
        from swarmbook.runner.console import Console
        from swarmbook.runner.run import run_notebooks

        signing = SigningKey(cluster, self.signing_key)
        console = Console(io.StringIO() if self.quiet else sys.stderr if self.as_json else sys.stdout, quiet=self.quiet)
        like_papermill = (
            self._standalone
            and "cluster" not in self.params.model_fields_set
            and all(n.is_plain for n in self._user_notebooks.values())
        )
        with cluster.lock(self.command):
            folder = create_run_folder(cluster.root / "runs" / self.params.cluster)
            env = {
                **RunFolder(folder).environment(),
                "SWARMBOOK_HOME": str(cluster.root),
                **cluster.child_environment(),
            }
            resumes = f", resuming {self.parent.run} ({self.parent.status})" if self.parent else ""
            note = "" if self._standalone else _cluster_note(self.params)
            if note:
                console.line(note)
            console.line(f"{self.command}: {self._describe_target()}, run {os.path.relpath(folder)}{resumes}")
            if plan is not None and not plan.partial:
                console.line(f"applying the plan {plan.digest}: {summary(plan)}")
            result = run_notebooks(
                chapters,
                folder,
                env=env,
                console=console,
                cell_timeout_s=self.cell_timeout,
                cwd=Path.cwd() if like_papermill else cluster.root,
                cluster=cluster.folder,
                evidence=RunRecorder(folder, cluster, signing, self.parent, note, self.reason or "", signatures),
                plan=plan,
                approvals=approvals,
                on_failure=None if self._standalone else _log_collector(self.params, folder, console),
                continue_on_failure=self._only_verifies,
            )
            if result.exit_code == 0:
                cluster.record_irreplaceable_files()
                if any(phase_of(number).database_available for number in self.numbers):
                    forget_orders(cluster)
            if address := self.params.runs_store:
                from swarmbook.record.store import copy_runs

                console.line(f"copying the record to {address} (at most {self.params.wait_timeout} s)")
                complete, message = copy_runs(folder.parent, address, self.params.wait_timeout)
                if complete:
                    console.line(message)
                else:  # report a failure even in quiet mode
                    say(message, err=True)
            return result


def needs_approval(params: Params, numbers: Sequence[str]) -> bool:
    """Tell whether these notebooks may order paid resources or destroy data, and so need an approval."""
    phases = [phase_of(number) for number in numbers]
    if any(phase.orders_machines for phase in phases):
        from swarmbook.providers import costs_money

        if costs_money(params):
            return True
    # Planning a user's notebook executes its cells, so plan it only if a text search suggests that it is destructive. A
    # destructive step that the search misses still requires confirmation when it runs.
    own = any(
        read_user_notebook(number).mentions(r"destructive|\bWord\b|swarmbook\.phases")
        for number in numbers
        if number not in PHASES
    )
    return own or any(phase.is_destructive or (phase.wipes_disks and params.wipe_disks) for phase in phases)


def _differs_from_last_run(result: RunResult) -> bool:
    from swarmbook.record.outcome import outcome_changed

    return outcome_changed(result.folder)


def _cluster_note(params: Params) -> str:
    from swarmbook.providers import uses_simulator

    notes = [_REHEARSAL_NOTE] if uses_simulator(params) else []
    if excluded := ", ".join(params.without):
        notes.append(f"WITHOUT {excluded}: services, data and swarm membership there are left unchanged")
    return " ".join(notes)


def _log_collector(params: Params, folder: Path, console: Console) -> LogCollector:
    """Build the function that collects the nodes' logs into the run's folder after a notebook fails."""
    began = datetime.now(timezone.utc)

    def collect_logs(record: NotebookRecord, stopped: Callable[[], bool]) -> list[str]:
        from swarmbook.book.book import Book
        from swarmbook.diagnosis.logs import collect

        book, code = Book("", params), (record.error or {}).get("code")
        if not book.cluster.exists() or code in _SELF_EXPLANATORY_CODES or not phase_of(record.number).log_sources:
            return []
        console.note(f"collecting logs from {', '.join(book.params.nodes)} (at most 45 s)")
        found = collect(book, folder / "logs", phase=record.number, fresh=began, stopped=stopped)
        where = f"logs of {', '.join(node.node for node in found.nodes)}, {found.seconds:.1f} s: {os.path.relpath(found.folder)}/"
        lines = [f"  {line}" for line in found.lines]
        return (["relevant log lines:", *lines] if lines else ["no relevant log lines were found"]) + [where]

    return collect_logs


def _files_using_secrets_of(cluster: Cluster) -> list[str]:
    """List the parameter files that read a secret from this cluster's directory, such as the file of a standby."""
    reference = re.compile(rf"^[^#\n]*file:\S*clusters/{re.escape(cluster.name)}/", re.MULTILINE)
    files = sorted(file for file in (cluster.root / "params").glob("*.y*ml") if file.is_file())
    return [f"params/{file.name}" for file in files if reference.search(file.read_text("utf-8", "replace"))]


def _preflight(params: Params, cluster: Cluster, numbers: list[str]) -> None:
    """Run the checks that need no notebook and that parameter validation does not cover."""
    raise_open_file_limit()
    register_secrets(params)
    if {PhaseId.GALERA, PhaseId.VERIFY_GALERA} & set(numbers):
        for user, reference in map(parse_user, params.mariadb_users):
            # Resolve the secret now, so that a missing secret fails early and the value is masked in all later output.
            if reference != "generate":
                cluster.secret(password_name(params, user), reference)
    for number, names in _SECRETS_CHECKED_EARLY.items():
        for name in names if number in numbers else ():
            if getattr(params, name).startswith(("env:", "file:")):
                cluster.secret(name, getattr(params, name))
    if {PhaseId.PROVISION, PhaseId.SWARM, PhaseId.CONSUL} & set(numbers):
        from swarmbook.images.pins import download_notice

        if notice := download_notice(cluster.folder, params):
            say(notice, err=True)
    if PhaseId.GALERA in numbers and params.mariadb_init_scripts:
        from swarmbook.components.galera.scripts import initial_scripts

        # The init scripts are read only at bootstrap, so they need not exist once the cluster has been built.
        initial_scripts(params.mariadb_init_scripts, look=not cluster.exists())
    if phase_of(numbers[-1]).kind is not Kind.TEARDOWN:
        cluster.refuse_missing_secrets()
    if PhaseId.CANCEL in numbers and (files := _files_using_secrets_of(cluster)):
        say(
            f"warning: files in {cluster.folder} will be deleted, but are used by {', '.join(files)}. "
            "Copy them elsewhere and update those parameters first.",
            err=True,
        )
    shrinks = any(phase_of(number).removes_nodes for number in numbers)
    if cluster.exists() and phase_of(numbers[-1]).kind is not Kind.TEARDOWN and not shrinks:
        cluster.refuse_removal([*params.nodes, *params.without])


def plan_with_progress(params: Params, numbers: Sequence[str], cluster: Cluster) -> Plan:
    """Make a plan, and report the progress periodically on standard error.

    Raises:
        SwarmbookError: An error that would also stop the run.
    """
    from swarmbook.phases.planner import make_plan
    from swarmbook.render.progress import progress_line

    finished = threading.Event()
    began = time.monotonic()

    def report_progress() -> None:
        while not finished.wait(_PROGRESS_INTERVAL_S):
            say(f"still planning: {progress_line(time.monotonic() - began)}", err=True)

    threading.Thread(target=report_progress, daemon=True).start()
    try:
        return make_plan(params, numbers, cluster)
    finally:
        finished.set()


def register_secrets(params: Params) -> None:
    """Register the secrets that the parameters refer to, so that they are masked.

    Raises:
        UsageError: A reference cannot be resolved, or its value is not acceptable as a secret.
    """
    from swarmbook.base import secrets
    from swarmbook.model.names import exempt_names_from_masking

    generators = {
        "consul_gossip_key": secrets.gossip_key,
        "consul_management_token": secrets.token,
        "mariadb_password": secrets.password,
        "backup_password": secrets.password,
    }
    exempt_names_from_masking(params.names())
    for name, make in generators.items():
        reference = getattr(params, name)
        if reference != "generate":
            secrets.resolve(name, reference, Cluster(params.cluster).folder / "secrets", make)
