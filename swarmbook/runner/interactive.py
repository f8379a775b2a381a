"""Record a notebook that is run interactively or by plain papermill, and sign the record."""

import ast
import atexit
import contextlib
import io
import re
import sys
import time
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from nbformat import v4

from swarmbook.base.errors import SwarmbookError
from swarmbook.base.external_errors import translate_errors
from swarmbook.model import states
from swarmbook.model.registry import CUSTOM_CELL_TITLE
from swarmbook.model.results import NotebookJob, NotebookRecord, RunResult, StepRecord
from swarmbook.model.transcript import Transcript
from swarmbook.record.draft import DraftRecorder
from swarmbook.record.evidence import RunRecorder
from swarmbook.record.kernel_probe import KernelProbe
from swarmbook.record.notebooks import (
    mark_added_cells,
    mark_caveats,
    mark_requests,
    mark_unknown_effects,
    read_notebook,
    recorded_step,
    step_titles,
)
from swarmbook.record.sharing import create_record_folder
from swarmbook.record.signing import SigningKey
from swarmbook.runner.console import Console
from swarmbook.runner.execution import save_notebook
from swarmbook.runner.run import seal_run, write_summary
from swarmbook.state.cluster import Cluster

_INTERACTIVE_NOTE = (
    "BY HAND: these cells were run interactively in a notebook, in the order shown; "
    "the record ends with the last cell that finished"
)
_PAPERMILL_NOTE = "PAPERMILL: this notebook was executed by papermill or a similar tool, not by swarmbook run"


#: The MIME type of a widget. Widgets are not recorded, because they need a running kernel.
_WIDGET_MIME = "application/vnd.jupyter.widget-view+json"


class _RecordingStream:
    """Wraps an output stream, and copies everything that is written into a cell's outputs."""

    def __init__(self, stream: Any, cell: Any) -> None:
        self.stream = stream
        self._cell = cell
        self._name = str(getattr(stream, "name", "stdout"))

    def write(self, text: str) -> Any:
        last = self._cell.outputs[-1] if self._cell.outputs else None
        if last is None or last.output_type != "stream" or last.name != self._name:
            last = v4.new_output("stream", name=self._name, text="")
            self._cell.outputs.append(last)
        last.text += text
        return self.stream.write(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.stream, name)


class InteractiveRecord:
    """Records one notebook. Nothing is written until its first step runs.

    Args:
        chapter: The notebook and its parameters. Its headings name the steps.
        interactive: Whether a person runs the cells. The record is then signed after each cell, because Jupyter kills a
            kernel that exits slowly. Otherwise the record is signed at the first error or after the last cell.
    """

    def __init__(self, chapter: NotebookJob, cluster: Cluster, transcript: Transcript, *, interactive: bool) -> None:
        self.cluster = cluster
        self._transcripts = [transcript]
        self._chapter = chapter
        self._interactive = interactive
        nb = read_notebook(chapter.path)
        if chapter.own is None:
            mark_added_cells(nb.cells, chapter.path, checks_only=False)
        #: The title and code of each step that has not run yet.
        self._remaining_steps = [
            (title, cell.source.strip()) for cell, title in zip(nb.cells, step_titles(nb)) if title
        ]
        self._titles = {source: title for title, source in self._remaining_steps}
        self._sources = {cell.source.strip() for cell in nb.cells}
        #: The code of the inspection cells, which run only in an interactive notebook.
        self._ignored = {cell.source.strip() for cell in nb.cells if not interactive and _is_inspection(cell)}
        values = chapter.parameters
        code = "\n".join(f"{name} = {value!r}" for name, value in values.items())
        self._nb = v4.new_notebook(metadata={"language_info": {"name": "python"}})
        self._nb.cells = [v4.new_code_cell(code, metadata={"tags": ["parameters"], "jupyter": {"source_hidden": True}})]
        self._record = NotebookRecord(chapter.number, chapter.name, states.RUNNING, notebook=self._chapter.notebook)
        #: The status and error of each cell whose last run did not complete, by its title and code.
        self._failures: dict[tuple[str, str], tuple[str, dict[str, str]]] = {}
        self._evidence: RunRecorder | None = None
        self._began = time.monotonic()
        self._cell: Any = None
        self._title = ""
        self._shell: Any = None

    def include(self, transcript: Transcript) -> None:
        """Also record the requests of another book that the cells use."""
        self._transcripts.append(transcript)
        if self._evidence is not None:
            transcript.set_ledger(self._evidence.ledger)

    # -- IPython events ---

    def listen(self, shell: Any) -> None:
        """Register with an IPython shell, to record the following cells."""
        self._shell = shell
        shell.events.register("pre_run_cell", self._before_cell)
        shell.events.register("post_run_cell", self._after_cell)
        shell.display_pub.register_hook(self._on_display)
        atexit.register(self.close)
        running = _running_source(shell)
        is_added_work = running not in self._sources and re.search(r"\bbook\b", running.partition("open_book(")[2])
        # The current cell calls open_book. Record it too if it then uses the book.
        if running in self._titles or is_added_work:
            self._start_cell(running)

    def _before_cell(self, info: Any) -> None:
        source = str(info.raw_cell).strip()
        if source in self._ignored:
            return
        if source and not self._starts_new_record(source):
            self._start_cell(source)

    def _starts_new_record(self, source: str) -> bool:
        """Tell whether a cell passes a namespace to ``open_book``. With only a parameter file, this record continues."""
        if "open_book(" not in source:
            return False
        try:
            tree = ast.parse(self._shell.transform_cell(source))
        except SyntaxError:
            return False
        calls = [node for node in ast.walk(tree) if isinstance(node, ast.Call)]
        return any(
            ast.unparse(call.func).endswith("open_book") and len([*call.args, *call.keywords]) > 1 for call in calls
        )

    def _start_cell(self, source: str) -> None:
        step = next((step for step in self._remaining_steps if step[1] == source), None)
        self._title = step[0] if step else self._titles.get(source, CUSTOM_CELL_TITLE)
        if step:
            self._remaining_steps.remove(step)
        with contextlib.suppress(SwarmbookError), translate_errors():
            if self._evidence is None:
                self._create_run_folder()
            assert self._evidence is not None
            self._evidence.step_began(self._chapter, self._title)
        self._cell = v4.new_code_cell(source, metadata={"papermill": {"start_time": _now(), "status": states.RUNNING}})
        heading = v4.new_markdown_cell(f"## {self._title}")
        if self._chapter.own is not None:
            mark_caveats([self._cell], self._chapter.own)
        elif source not in self._sources:
            mark_unknown_effects(self._cell)
        self._nb.cells += [heading, self._cell]
        sys.stdout = _RecordingStream(sys.stdout, self._cell)
        sys.stderr = _RecordingStream(sys.stderr, self._cell)

    def _on_display(self, message: Any) -> Any:
        """Record a cell's display output, and pass it on unchanged."""
        content = message.get("content", {})
        shown = message.get("header", {}).get("msg_type") == "display_data"
        if self._cell is not None and shown and _WIDGET_MIME not in content["data"] and any(content["data"].values()):
            self._cell.outputs.append(v4.new_output("display_data", content["data"], metadata=content["metadata"]))
        return message

    def _after_cell(self, result: Any) -> None:
        cell = self._cell
        self._cell = None
        _restore_streams()
        if cell is None or self._evidence is None:
            return
        if result.result is not None:
            data, metadata = self._shell.display_formatter.format(result.result)
            if data:
                cell.outputs.append(v4.new_output("execute_result", data, metadata=metadata, execution_count=None))
        error = result.error_before_exec or result.error_in_exec
        details: dict[str, str] = {}
        if error is not None:
            details = {"ename": type(error).__name__, "evalue": str(error)}
            cell.outputs.append(
                v4.new_output("error", **details, traceback=[f"{details['ename']}: {details['evalue']}"])
            )
            self._record = replace(self._record, error=details)
        timing = cell.metadata.papermill
        stopped = isinstance(error, KeyboardInterrupt)
        if stopped:
            timing.status = states.INTERRUPTED
        elif error is not None:
            timing.status = states.FAILED
        else:
            timing.status = states.COMPLETED
        # Several cells can share a title, so only the same code counts as a retry.
        cell_key = (self._title, cell.source)
        self._failures.pop(cell_key, None)
        if error is not None:
            self._failures[cell_key] = (timing.status, details)
        timing.duration = (datetime.now(UTC) - datetime.fromisoformat(timing.start_time)).total_seconds()
        mark_requests(cell, self._evidence.new_requests())
        step = recorded_step(cell, self._record.number, self._record.name, self._title)
        self._record = replace(self._record, steps=(*self._record.steps, step))
        with contextlib.suppress(SwarmbookError), translate_errors():
            self._evidence.step_ended(step)
            if not self._interactive:
                self._save(self._record)
        if self._interactive:
            self._seal()
        elif error is not None or not self._remaining_steps:
            # Seal the record now instead of at exit, because papermill gives the kernel only a few seconds to exit.
            self.close()

    # -- the folder --------------------------------------------------------------------------------

    def _create_run_folder(self) -> None:
        folder = create_record_folder(self.cluster.root, self.cluster.name)
        signing = SigningKey(self.cluster, None)
        if self._interactive:
            self._evidence = DraftRecorder(folder, self.cluster, signing, note=_INTERACTIVE_NOTE)
        else:
            self._evidence = RunRecorder(folder, self.cluster, signing, note=_PAPERMILL_NOTE)
        self._evidence.run_began([self._chapter], self._chapter.parameters)
        self._evidence.notebook_began(self._chapter)
        if self._evidence.kernel_report is not None:
            KernelProbe(self._evidence.kernel_report.file).start()
        for transcript in self._transcripts:
            transcript.set_ledger(self._evidence.ledger)
        if isinstance(self._evidence, DraftRecorder):
            self._evidence.publish()

    def _result(self, record: NotebookRecord) -> RunResult:
        assert self._evidence is not None
        failed = record.status not in (states.RUNNING, states.COMPLETED)
        return RunResult(
            folder=self._evidence.destination,
            status=record.status,
            exit_code=int(failed),
            seconds=round(time.monotonic() - self._began, 3),
            chapters=(record,),
            attribution=self._evidence.attribution,
        )

    def _save(self, record: NotebookRecord) -> None:
        assert self._evidence is not None
        self._nb.metadata["papermill"] = {"status": record.status}
        save_notebook(self._nb, self._evidence.folder / record.notebook)
        write_summary(self._result(record), self._evidence, Console(io.StringIO()))

    def _seal(self) -> None:
        """Conclude and sign the record, as if no further cell will run.

        The last run of each cell determines the notebook's outcome. A skipped step makes the outcome partial.
        """
        assert self._evidence is not None
        status, error = next(reversed(self._failures.values()), (states.COMPLETED, None))
        number = self._record.number
        name = self._record.name
        skipped = [StepRecord(number, name, title, states.NOT_RUN) for title, _ in self._remaining_steps]
        record = replace(
            self._record,
            status=states.PARTIAL if skipped and status == states.COMPLETED else status,
            steps=(*self._record.steps, *skipped),
            seconds=round(time.monotonic() - self._began, 3),
            error=error,
        )
        with contextlib.suppress(SwarmbookError), translate_errors(), self._evidence.ledger.exclusive():
            if isinstance(self._evidence, DraftRecorder):
                self._evidence.unseal()
            self._save(record)
            for step in skipped:
                self._evidence.step_ended(step)
            self._evidence.notebook_ended(record)
            seal_run(self._result(record), self._evidence, Console(io.StringIO()))

    def close(self) -> None:
        """Stop recording, and sign any events that are not signed yet."""
        atexit.unregister(self.close)
        _restore_streams()
        if self._shell is not None:
            for event, callback in (("pre_run_cell", self._before_cell), ("post_run_cell", self._after_cell)):
                with contextlib.suppress(ValueError):
                    self._shell.events.unregister(event, callback)
            self._shell.display_pub.unregister_hook(self._on_display)
            self._shell = None
        if self._evidence is None:
            return
        for transcript in self._transcripts:
            transcript.set_ledger(None)  # a sealed ledger must not be extended
        if not isinstance(self._evidence, DraftRecorder):
            self._seal()
        else:
            # If a cell is still running, keep the last signed version, which does not claim an outcome for that cell.
            if not self._evidence.is_published and self._cell is None:
                self._seal()
            self._evidence.close()
        self._evidence = None


def _running_source(shell: Any) -> str:
    """Return the code of the kernel's current execute request."""
    request = getattr(shell, "parent_header", {})
    return str(request.get("content", {}).get("code", "")).strip()


def _is_inspection(cell: Any) -> bool:
    return {"bootstrap", "inspect"} <= set(cell.metadata.get("tags", ()))


def _restore_streams() -> None:
    for name in ("stdout", "stderr"):
        if isinstance(stream := getattr(sys, name), _RecordingStream):
            setattr(sys, name, stream.stream)


def _now() -> str:
    return datetime.now(UTC).isoformat()
