"""Collect the nodes' logs after a failure."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import nbformat

from swarmbook.base.errors import UsageError
from swarmbook.base.secrets import mask
from swarmbook.model import states
from swarmbook.model.results import NotebookRecord
from swarmbook.runner.console import Console
from swarmbook.runner.execution import save_notebook
from swarmbook.runner.kernels import log

#: Takes the failed notebook's record and a function that reports a stop request. Returns the relevant log lines.
LogCollector = Callable[[NotebookRecord, Callable[[], bool]], Sequence[str]]


def collect_failure_logs(
    record: NotebookRecord,
    exit_code: int,
    folder: Path,
    on_failure: LogCollector,
    stopped: Callable[[], bool],
    console: Console,
) -> NotebookRecord:
    """Collect the logs for a failed notebook, and return its record with the relevant lines.

    A failure to collect them is reported in one line, and does not change the run's result.

    Args:
        record: The notebook's result. Nothing is collected after a success, an interruption or a usage error.
        on_failure: The function that collects the logs.
        stopped: Reports whether a stop signal has arrived.
    """
    if record.status in (states.COMPLETED, states.INTERRUPTED) or exit_code == UsageError.exit_code:
        return record
    try:
        lines = tuple(mask(line) for line in on_failure(record, stopped))
        if lines:
            console.note("\n".join(lines))
        if lines and record.notebook:
            _append_to_failed_cell(folder / record.notebook, lines)
        return replace(record, lines=lines)
    except Exception as error:
        # An error in collecting the logs must not hide the run's original failure.
        log.debug("after the failure of %s", record.notebook, exc_info=True)
        console.note(f"the nodes' logs could not be collected: {(str(error) or type(error).__name__).splitlines()[0]}")
        return record


def _append_to_failed_cell(path: Path, lines: Sequence[str]) -> None:
    """Append the lines to the failed cell's output, leaving statuses and times unchanged."""
    nb = nbformat.reads(path.read_text("utf-8"), as_version=4)
    ended = (states.COMPLETED, states.NOT_RUN, states.PENDING)
    cell = next(
        (
            cell
            for cell in nb.cells
            if cell.cell_type == "code" and cell.metadata.get("papermill", {}).get("status") not in ended
        ),
        None,
    )
    if cell is None:  # the notebook failed before its first cell
        return
    cell.outputs.append(nbformat.v4.new_output("stream", name="stderr", text="\n".join(lines) + "\n"))
    save_notebook(nb, path)
