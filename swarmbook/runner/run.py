"""Run notebooks in order, each in a fresh kernel, until the first failure."""

import contextlib
import io
import json
import logging
import os
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Protocol

import nbformat
lazy from papermill import execute_notebook
lazy from papermill.exceptions import PapermillExecutionError
lazy from papermill.translators import translate_parameters

from swarmbook.base.codes import NON_BLOCKING_CODES, Code
from swarmbook.base.errors import ERROR_MIME, Interrupted, SwarmbookError, UsageError, exit_code_for
from swarmbook.base.extensions import Extension
from swarmbook.base.external_errors import to_swarmbook_error
from swarmbook.base.files import write_atomic
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.secrets import MASK, mask, mask_data, watch_cluster_folder
from swarmbook.base.shadows import shadowing_files
from swarmbook.base.terminal import say
from swarmbook.model import states
from swarmbook.model.names import exempt_names_from_masking
from swarmbook.model.notebooks import RUN_VARIABLE, required_cells
from swarmbook.model.plan import Approval, Plan
from swarmbook.model.results import NotebookJob, NotebookRecord, RunResult, unknown_effects_flag
from swarmbook.model.rundir import OUTPUT_DIR_VARIABLE, RunFolder
from swarmbook.params.notebook_secrets import register_notebook_secrets
from swarmbook.params.schema import phase_params
from swarmbook.params.user_notebooks import is_default, notebook_values, storage_key, uses_parameter
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.journal import Journal
from swarmbook.record.manifest import SIGNATURE
from swarmbook.record.notebooks import (
    PARAMETER_TAGS,
    count_steps,
    fold_parameters,
    has_caveats,
    mark_added_cells,
    mark_caveats,
    mark_first_step,
    mark_overwritten,
    mark_positions,
    mark_requests,
    parameter_names,
    read_notebook,
    recorded_step,
    recorded_steps,
    step_titles,
    to_injectable,
)
from swarmbook.record.outputs import withhold_unfit_outputs
from swarmbook.runner.console import Console
from swarmbook.runner.failure import LogCollector, collect_failure_logs
from swarmbook.runner.kernels import DEFAULT_KERNEL, WARM_UP_SCRIPT, Kernel, KernelPool, log
from swarmbook.runner.papermill_engine import register
from swarmbook.runner.shared import SharedRunner
from swarmbook.runner.stop import StopSignals
lazy from swarmbook.record.index import update_indexes
lazy from swarmbook.record.notebook_page import write_notebooks
lazy from swarmbook.record.report import write_report
lazy from swarmbook.record.runs import RUN_FOLDER_NAME
lazy from swarmbook.record.sections import SIGNATURE_PENDING


class ExampleAdapter(Protocol):
    """Adapts the examples in a Markdown cell to the parameters and their file."""

    def __call__(self, text: str, parameters: Mapping[str, Any], file: str) -> str: ...


#: Makes the commands in a recorded notebook fit the cluster of the run.
ADAPT_EXAMPLES: Extension[ExampleAdapter] = Extension("swarmbook.params.names:adapt_examples")

#: Login errors stop a run even with ``continue_on_failure``. Later notebooks could not log in either, and sshd
#: penalizes repeated attempts (PerSourcePenalties).
_LOGIN_ERRORS = frozenset(code.value for code in (Code.LOGIN_REFUSED, Code.HOST_KEY_CHANGED, Code.KEY_GONE))


class _StepListener:
    """Listens to one notebook's execution, and reports its steps to the ledger and the console."""

    def __init__(self, chapter: NotebookJob, console: Console, evidence: RunRecorder, folder: RunFolder) -> None:
        self.chapter = chapter
        self.console = console
        self.evidence = evidence
        self.folder = folder
        self.nb: Any = None
        self.title = ""
        self.heading = ""
        self.failed_heading = ""
        self.titles: list[str | None] = []
        self.code: dict[str, str] = {}

    # The following methods implement the engine's Listener interface.

    def notebook_started(self, nb: Any) -> None:
        self.nb = nb
        if self.chapter.own is not None:
            mark_caveats(nb.cells, self.chapter.own)
            mark_positions(nb.cells, self.chapter.own)
            mark_overwritten(nb.cells, self.chapter.overwritten)
            mark_first_step(nb, self.chapter.parameter_warnings)
        else:
            fold_parameters(nb.cells)
            mark_added_cells(nb.cells, self.chapter.path, checks_only=self.chapter.checks_only)
        self.titles = step_titles(nb)

    def kernel_started(self, kernel: Kernel) -> None:
        report = self.evidence.kernel_report
        if report is not None and kernel.language_info.get("name") == "python":
            kernel.kc.execute(report.probe_script(), silent=True, store_history=False, stop_on_error=False)

    def cell_started(self, cell: Any, index: int, total: int) -> None:
        self.title = self.titles[index] or ""
        self.heading = ""
        # Record the step's start before the cell runs, so that the kernel's events are attributed to this step.
        if self.title:
            step = recorded_step(cell, self.chapter.number, self.chapter.name, self.title)
            self.evidence.step_began(self.chapter, self.title, **step.caveats)
            self.heading = step.heading
        self.console.step_started(self.chapter.number, self.chapter.name, self.heading)

    def cell_output(self, cell: Any, index: int, output: Any) -> None:
        """Save the error code if a swarmbook error ends the cell. All other output is stored only in the notebook."""
        if isinstance(error := output.get("data", {}).get(ERROR_MIME), Mapping):
            self.code = {"code": str(error.get("code"))}

    def cell_waiting(self, cell: Any, index: int, seconds: float) -> None:
        self.console.step_waiting(
            self.heading or f"{self.chapter.number} {self.chapter.name}", seconds, self._current_activity
        )

    def _current_activity(self) -> str:
        with contextlib.suppress(OSError):
            return self.folder.activity_file.read_text(encoding="utf-8", errors="replace")
        return ""

    def cell_finished(self, cell: Any, index: int, total: int, status: str, seconds: float) -> None:
        self.folder.activity_file.unlink(missing_ok=True)  # a killed kernel leaves this file behind
        if status != states.COMPLETED:
            self.failed_heading = self.failed_heading or self.heading
        mark_requests(cell, self.evidence.new_requests())
        # A cell that sent requests or was left out is a step, whatever its tags.
        if not self.title and has_caveats(cell):
            self.titles = step_titles(self.nb)
            self.title = self.titles[index] or ""
        if self.title:
            step = recorded_step(cell, self.chapter.number, self.chapter.name, self.title)
            self.evidence.step_ended(step)
            self.console.step_finished(step)


def run_notebooks(
    chapters: Sequence[NotebookJob],
    folder: Path,
    *,
    env: Mapping[str, str] | None = None,
    console: Console | None = None,
    cell_timeout_s: float | None = None,
    cwd: str | os.PathLike[str] | None = None,
    cluster: Path | None = None,
    evidence: RunRecorder | None = None,
    plan: Plan | None = None,
    approvals: Sequence[Approval] = (),
    on_failure: LogCollector | None = None,
    continue_on_failure: bool = False,
    on_start: Callable[[], None] = lambda: None,
    on_completed: Callable[[str], None] = lambda number: None,
    before_seal: Callable[[RunResult], None] = lambda result: None,
    log_output: Callable[[str], None] | None = None,
    batch: SharedRunner | None = None,
) -> RunResult:
    """Execute the notebooks in order, and stop at the first failure, unless it only reports set-aside data.

    A failed step is a result, not an exception. ``folder/summary.json`` is updated after every notebook, and still says
    ``running`` if the run is killed. The ledger is written continuously. The manifest is written at the end, even if
    the run failed or was interrupted.

    Args:
        folder: Receives the executed notebooks and the summary. It is created if it is missing.
        env: Additional environment variables for every kernel.
        console: The terminal output; None for no output.
        cluster: The cluster's folder. Its secrets and keys, including new ones, are masked in all stored output.
        evidence: Writes the ledger and the manifest. The default has no cluster and does not sign.
        plan: The plan that limits the steps' changes; None for no limit.
        continue_on_failure: Continue after a failed notebook, unless a login failed. Use this only for read-only
            notebooks. The first failure determines the run's result.
        on_failure: Collects logs before the folder is sealed; see
            :func:`swarmbook.runner.failure.collect_failure_logs`.
        on_start: Called once the ledger has its first line.
        on_completed: Called with the number of each completed notebook, before the next one starts.
        before_seal: Called after the last notebook, unless the run was interrupted. It may add files to the record.
        log_output: Receives the text that the cells print, line by line.
        batch: The resources of the batch to which this run belongs. The batch updates the indexes.

    Returns:
        The exit code and the records of all notebooks, including those that did not run.
    """
    folder = folder.absolute()
    folder.mkdir(parents=True, exist_ok=True)
    console = console if console is not None else Console(io.StringIO())
    exempt_names_from_masking()
    register_proxy_passwords()
    for chapter in chapters:
        register_notebook_secrets(chapter.own, chapter.parameters, Path(cwd or ""))
    if any(chapter.own for chapter in chapters):
        outputs = RunFolder(folder).outputs
        outputs.mkdir(exist_ok=True)
        env = {**(env or {}), OUTPUT_DIR_VARIABLE: str(outputs)}
    if cluster is not None:
        watch_cluster_folder(cluster)
    evidence = evidence if evidence is not None else RunRecorder(folder)
    began = time.monotonic()
    records = [
        NotebookRecord(chapter.number, chapter.name, states.PENDING, notebook=chapter.notebook) for chapter in chapters
    ]
    status = states.COMPLETED
    exit_code = 0
    register()

    def result(current_status: str) -> RunResult:
        return RunResult(
            folder=folder,
            status=current_status,
            exit_code=exit_code,
            seconds=round(time.monotonic() - began, 3),
            chapters=tuple(records),
            attribution=evidence.attribution,
        )

    warm_up = None if all(chapter.own and chapter.own.is_plain for chapter in chapters) else WARM_UP_SCRIPT
    forks = batch.forks if batch else None
    phases = [chapter.number for chapter in chapters if chapter.own is None]
    with contextlib.nullcontext(batch.stop) if batch else StopSignals() as stop:
        with KernelPool(env=env, cwd=cwd, notebooks=len(chapters), warm_up=warm_up, forks=forks, phases=phases) as pool:
            if chapters:
                pool.warm(chapters[0].kernel or DEFAULT_KERNEL)  # the first kernel boots while the notebooks are read
            evidence.run_began(chapters, _recorded_parameters(chapters), _unused_keys(chapters))
            evidence.record_plan(plan, approvals)
            on_start()
            console.run_started(
                [(chapter.number, chapter.name) for chapter in chapters],
                sum(count_steps(chapter.path, chapter.own) for chapter in chapters),
            )
            for index, chapter in enumerate(chapters):
                if stop.requested:
                    status = states.INTERRUPTED
                    exit_code = Interrupted.exit_code
                    evidence.run_interrupted(stop.name)
                    break
                records[index] = replace(records[index], status=states.RUNNING)
                write_summary(result(states.RUNNING), evidence, console)
                evidence.notebook_began(chapter)
                records[index], code = _execute(
                    chapter,
                    folder=folder,
                    console=console,
                    pool=pool,
                    stop=stop,
                    cell_timeout_s=cell_timeout_s,
                    evidence=evidence,
                    log_output=log_output,
                )
                if status == states.COMPLETED or records[index].status == states.INTERRUPTED:
                    status = records[index].status
                    exit_code = code
                if on_failure is not None and not stop.requested:
                    records[index] = collect_failure_logs(
                        records[index],
                        exit_code=code,
                        folder=folder,
                        on_failure=on_failure,
                        stopped=lambda: stop.requested,
                        console=console,
                    )
                if status == states.INTERRUPTED:
                    evidence.run_interrupted(stop.name)
                evidence.notebook_ended(records[index])
                if records[index].status == states.COMPLETED:
                    on_completed(chapter.number)
                if _stops_run(records[index], continue_on_failure=continue_on_failure):
                    break
        records = [
            replace(record, status=states.NOT_RUN) if record.status == states.PENDING else record for record in records
        ]
        if status != states.INTERRUPTED and not stop.requested:
            before_seal(result(status))
        ended = result(status)
        seal_run(ended, evidence, console, in_batch=batch is not None)
    return ended


def _stops_run(record: NotebookRecord, *, continue_on_failure: bool) -> bool:
    if record.status == states.COMPLETED:
        return False
    code = (record.error or {}).get("code")
    if record.status == states.INTERRUPTED or code in _LOGIN_ERRORS:
        return True
    return not continue_on_failure and code not in NON_BLOCKING_CODES


def _recorded_parameters(jobs: Sequence[NotebookJob]) -> dict[str, Any]:
    parameters: dict[str, Any] = {}
    for job in jobs:
        parameters |= {name: to_injectable(value) for name, value in job.parameters.items() if name != "confirm"}
    return parameters


def _unused_keys(jobs: Sequence[NotebookJob]) -> set[str]:
    """Return the storage keys of the parameters that no notebook uses, because they are unknown or overwritten."""
    keys = {storage_key(name) for job in jobs for name in job.unknown_parameters}
    for name in set().union(*(job.overwritten for job in jobs)):
        others = [job.own for job in jobs if job.own is not None and name not in job.overwritten]
        if not any(uses_parameter(notebook, name) for notebook in others):
            keys.add(storage_key(name))
    return keys


def seal_run(result: RunResult, evidence: RunRecorder, console: Console, *, in_batch: bool = False) -> None:
    """Write the run's summary and report, and seal its folder."""
    if evidence.cluster is not None:
        private = Journal(evidence.cluster.root, evidence.cluster.name).folder
        for warning in withhold_unfit_outputs(result.folder, private / "withheld" / result.folder.name):
            say(mask(warning), err=True)
    write_summary(result, evidence, console)
    _write_reports(evidence, console)  # before sealing, so that they are signed
    console.run_finished(result)
    outcome = evidence.run_ended(result)
    if not in_batch:
        _update_indexes(result.folder, console)
    console.line(f"record: {outcome}", even_if_quiet=evidence.trouble is not None)
    if in_batch and not (result.folder / SIGNATURE).exists():  # a batch discards the console's output
        say(f"warning: {os.path.relpath(result.folder)}: {outcome}", err=True)
    report = result.folder / "report.html"
    if report.exists():
        console.line(f"report: {os.path.relpath(report)}")


def _write_reports(evidence: RunRecorder, console: Console) -> None:
    """Write the notebook pages and the report. The run's result does not depend on these files."""
    folder = evidence.folder
    try:
        write_notebooks(folder)
    except Exception as error:
        log.debug("pages of %s", folder, exc_info=True)
        console.note(f"the notebooks' pages could not be written: {error}")
    try:
        # The report cannot show the signature, because the folder is signed later, with the report in it.
        write_report(folder, signature=SIGNATURE_PENDING, destination=evidence.destination)
    except Exception as error:
        log.debug("report of %s", folder, exc_info=True)
        console.note(f"the report could not be written: {error}")


def _update_indexes(folder: Path, console: Console) -> None:
    try:
        if RUN_FOLDER_NAME.fullmatch(folder.name):
            update_indexes(folder.parent)
    except Exception as error:
        log.debug("index of %s", folder, exc_info=True)
        console.note(f"the index of runs could not be written: {error}")


def write_summary(result: RunResult, evidence: RunRecorder, console: Console) -> None:
    """Write the run's progress to ``summary.json``."""
    text = json.dumps(mask_data(result.to_json(), keys=False), indent=1) + "\n"
    try:
        write_atomic(evidence.folder / "summary.json", text)
    except OSError as error:  # for example a full disk; the result is still returned and shown
        console.note(f"summary.json could not be written: {error}")


def _injected_parameters(chapter: NotebookJob, cluster: str) -> dict[str, Any]:
    """Return the variables that papermill sets after the notebook's parameters cell."""
    stored = chapter.parameters
    own = chapter.own
    if own is None:
        # Inject the parameters that the notebook declares, plus those of its phase. An edited copy of the notebook
        # may not declare them all, and would otherwise run with their defaults.
        known = {*parameter_names(read_notebook(chapter.path), chapter.path), *phase_params(chapter.number)}
        context = {RUN_VARIABLE: {"checks_only": True}} if chapter.checks_only else {}
        return {key: to_injectable(value) for key, value in stored.items() if key in known} | context
    values = notebook_values(own, stored, cluster)
    values |= {secret.name: MASK for secret in chapter.secrets}
    if not own.is_plain:
        given = {key: value for key, value in stored.items() if not is_default(key, value)} | {"cluster": cluster}
        values[RUN_VARIABLE] = {"notebook": own.reference, "checks_only": chapter.checks_only, "parameters": given}
    return dict(to_injectable(values))


def _secret_code(job: NotebookJob) -> str:
    """Return the code that assigns a plain notebook's secrets, in the notebook's language."""
    if job.own is None or not job.secrets:
        return ""
    values = {secret.name: secret.reveal() for secret in job.secrets}
    code = str(translate_parameters(job.kernel, job.own.language, values))
    # bash_kernel runs an interactive shell, which would save the assignments in its history file.
    return f"set +o history\n{code}" if job.own.language == "bash" else code


def _execute(
    chapter: NotebookJob,
    folder: Path,
    console: Console,
    pool: KernelPool,
    stop: StopSignals,
    cell_timeout_s: float | None,
    evidence: RunRecorder,
    log_output: Callable[[str], None] | None,
) -> tuple[NotebookRecord, int]:
    logging.getLogger("papermill").addHandler(logging.NullHandler())
    steps = _StepListener(chapter, console, evidence, RunFolder(folder))
    target = folder / chapter.notebook
    began = time.monotonic()
    error: dict[str, str] | None = None
    status = states.COMPLETED
    exit_code = 0
    since = time.time()
    try:
        parameters = _injected_parameters(chapter, evidence.cluster.name if evidence.cluster else "")
        has_cluster = chapter.own is None or (evidence.cluster is not None and evidence.cluster.exists())
        reword = (
            partial(ADAPT_EXAMPLES.load(), parameters=chapter.parameters, file=chapter.file) if has_cluster else None
        )
        plain_notebook = chapter.own if chapter.own and chapter.own.is_plain else None
        leave_out_changes = chapter.checks_only and chapter.own is None
        required = required_cells(chapter.path) if leave_out_changes else []
        execute_notebook(
            # Escape braces, because papermill treats the path as a format string.
            str(chapter.path).replace("{", "{{").replace("}", "}}"),
            None,
            parameters=parameters,
            engine_name="swarmbook",
            kernel_name=chapter.kernel or DEFAULT_KERNEL,
            language=plain_notebook.language if plain_notebook else "python",
            allow_exit=plain_notebook is not None,
            allow_tagged_errors=plain_notebook is not None,
            leave_out_changes=leave_out_changes,
            required_sources=[cell.source for cell in required],
            secret_code=_secret_code(chapter),
            on_text=log_output,
            progress_bar=False,
            save_path=target,
            pool=pool,
            stop=stop,
            listener=steps,
            timeout=cell_timeout_s,
            reword=reword,
        )
    except PapermillExecutionError as failure:
        error = {"ename": str(failure.ename), "evalue": str(failure.evalue), **steps.code}
        if chapter.own is not None and not steps.code:
            error["evalue"] += (
                f"\n  where:    {os.path.relpath(chapter.path)}, {steps.failed_heading or 'before the first step'}"
            )
        # An error without a code may be caused by a local file that shadows a standard library module.
        if not steps.code and (shadowing := shadowing_files()):
            error["evalue"] += f"; these files shadow standard library modules: {', '.join(shadowing)}"
        status = states.FAILED
        exit_code = exit_code_for(error["ename"])
        # IPython has a UsageError too, which it raises for an unknown magic.
        if chapter.own is not None and not steps.code and error["ename"] == UsageError.__name__:
            exit_code = SwarmbookError.exit_code
    except Interrupted as failure:
        error = {"ename": "Interrupted", "evalue": mask(str(failure)), "code": failure.code.value}
        status = states.INTERRUPTED
        exit_code = failure.exit_code
    except Exception as failure:
        log.debug("chapter %s", chapter.notebook, exc_info=True)
        translated = to_swarmbook_error(failure)
        error = {"ename": type(translated).__name__, "evalue": mask(str(translated)), "code": translated.code.value}
        status = states.FAILED
        exit_code = translated.exit_code
    record = NotebookRecord(chapter.number, chapter.name, status, notebook=chapter.notebook, error=error)
    record = _complete_from_notebook(record, target, since)
    record = replace(record, seconds=round(time.monotonic() - began, 3))
    if chapter.already_completed and record.status == states.COMPLETED and not unknown_effects_flag(record.steps):
        record = replace(record, proof="drifted" if record.changes else "verified")
    if error is not None:
        console.notebook_failed(record, target)
    return record, exit_code


def _complete_from_notebook(record: NotebookRecord, path: Path, since: float) -> NotebookRecord:
    """Complete a record from the saved notebook, so that the two cannot disagree."""
    try:
        # The file is left over from an earlier run, because this run never saved the notebook.
        if path.stat().st_mtime < since - 2:
            return record
        nb = nbformat.reads(path.read_text("utf-8"), as_version=4)
    except OSError, ValueError:  # the notebook was not saved, or is unreadable
        return replace(record, notebook="")
    done = nb.metadata.get("papermill", {})
    spans = [(cell, float(cell.metadata.papermill.get("duration") or 0.0)) for cell in nb.cells]
    titles = step_titles(nb)
    before = next((i for i, title in enumerate(titles) if title), len(titles))
    start_up = [
        seconds
        for index, (cell, seconds) in enumerate(spans)
        if cell.cell_type == "code"
        and (index < before or "bootstrap" in cell.metadata.get("tags", []))
        and not set(cell.metadata.get("tags", [])) & set(PARAMETER_TAGS)
    ]
    status = str(done.get("status", record.status))
    return replace(
        record,
        # A notebook that raised an error never counts as completed, whatever its metadata says.
        status=record.status if record.error and status in (states.COMPLETED, states.RUNNING) else status,
        kernel_seconds=round(float(done.get("kernel_seconds") or 0.0), 3),
        cell_seconds=round(sum(seconds for cell, seconds in spans if cell.cell_type == "code"), 3),
        import_seconds=round(sum(start_up), 3),
        steps=recorded_steps(nb, record.number, record.name),
    )
