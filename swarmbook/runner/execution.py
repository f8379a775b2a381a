"""Execute one notebook's cells, and record each cell's status and output."""

import asyncio
import contextlib
import json
import logging
import re
import time
from collections.abc import Callable, Collection
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Protocol

import nbformat
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

from swarmbook.base.codes import Code
from swarmbook.base.errors import ERROR_MIME, Interrupted, UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.hints import insert_params_file
from swarmbook.base.json_numbers import replace_non_finite
from swarmbook.base.secrets import StreamMask, mask, mask_data, may_contain_secret
from swarmbook.base.text import shell_quoted
from swarmbook.model.notebooks import code_excerpt
from swarmbook.model.source_passwords import register_passwords
from swarmbook.model.states import COMPLETED, FAILED, INTERRUPTED, KERNEL_DIED, NOT_RUN, PENDING, RUNNING, TIMEOUT
from swarmbook.record.notebooks import cell_number, mark_left_out, mark_widget_error, with_masked_source
from swarmbook.runner.kernels import Kernel, KernelPool, log
from swarmbook.runner.stop import StopSignals
from swarmbook.runner.watchdog import Watchdog, poll_periodically

AUTOSAVE_S = 2.0
_TICK_S = 1.0
_SECRET_TIMEOUT_S = 60.0
#: IPython's ways to run a shell command, such as ``!ssh sw1 reboot`` and ``%%bash``.
_SHELL_ESCAPE = re.compile(r"^[ \t]*([\w, ]+=[ \t]*)?(!(?!=)|%%!|%%?(bash|sh|script|system|sx|sc)\b)", re.MULTILINE)


class Listener(Protocol):
    """Receives events while code cells run. All methods are optional, and their errors are only logged."""

    def notebook_started(self, nb: Any) -> None:
        """Receive the notebook as it will be executed, including the injected parameters."""

    def kernel_started(self, kernel: Kernel) -> None:
        """Receive the kernel before its first cell."""

    def cell_started(self, cell: Any, index: int, total: int) -> None: ...

    def cell_output(self, cell: Any, index: int, output: Any) -> None: ...

    def cell_waiting(self, cell: Any, index: int, seconds: float) -> None:
        """Receive a notification, about once a second, that a cell is still running."""

    def cell_finished(self, cell: Any, index: int, total: int, status: str, seconds: float) -> None: ...


def save_notebook(nb: Any, path: Path, *, compact: bool = False) -> None:
    """Mask a notebook, and save it atomically.

    Args:
        compact: Write the JSON on one line, which is several times faster than Jupyter's layout.

    Raises:
        WorldError: The notebook could not be written. The previous version is intact.
    """
    # Mask the whole notebook again, to cover sources, parameters and outputs that bypassed the message filter. Keys are
    # not masked, because they define the notebook's structure. nbformat.write is not used, because it would
    # validate the schema on every save.
    nb = {**nb, "cells": [with_masked_source(cell) for cell in nb["cells"]]}
    masked = mask_data(nb, keys=False) if may_contain_secret(nb, keys=False) else nb
    masked = {**masked, "metadata": replace_non_finite(masked["metadata"])}
    text = (json.dumps(masked) if compact else str(nbformat.v4.writes_json(nbformat.from_dict(masked)))) + "\n"
    try:
        # Never replace a special file, such as /dev/null or a pipe.
        if path.exists() and not path.is_file():
            path.write_text(text, "utf-8")
        else:
            write_atomic(path.resolve(), text)
    except OSError as error:
        raise WorldError(
            "the executed notebook could not be saved",
            where=str(path),
            seen=f"{type(error).__name__}: {error.strerror or error}; the last version that could be saved is kept",
            next=f"df -h {shell_quoted(path.parent)}",
        ) from error


def _now() -> str:
    return datetime.now(UTC).isoformat()


def _error(ename: str, evalue: str, trace: str = "") -> Any:
    evalue = mask(evalue)
    lines = [f"{ename}: {evalue}", *mask(trace).splitlines()]
    return nbformat.v4.new_output("error", ename=ename, evalue=evalue, traceback=lines)


def _is_failure(output: Any) -> bool:
    return output.output_type == "error" and not (output.ename == "SystemExit" and output.evalue in ("", "0"))


class _MaskingClient(NotebookClient):
    """An nbclient client that masks and reports every kernel message."""

    execution: "Execution"  # noqa: UP037 - traitlets evaluates annotations when the class is created

    def process_message(self, msg: Any, cell: Any, cell_index: int) -> Any:
        kind = msg["msg_type"]
        content = msg.get("content", {})
        if kind == "execute_input":
            self.execution.cell_begun.set()
        elif kind == "stream":
            # Mask the text before it reaches a listener, an output file or the notebook. The mask buffers text, because
            # a secret may span several messages.
            content["text"] = self.execution.stream_mask(content["name"]).feed(content["text"])
            if not content["text"]:
                return None
        elif kind != "status":
            for key in ("data", "metadata", "ename", "evalue", "traceback"):
                if key in content:
                    content[key] = _masked_lines(content[key]) if key == "traceback" else mask_data(content[key])
        output = super().process_message(msg, cell, cell_index)
        if kind == "error" and output is None:  # nbclient has passed the error to an Output widget
            mark_widget_error(cell, content["ename"], " ".join(content["evalue"].split()))
        if msg["msg_type"] not in ("status", "execute_input"):
            self.execution.unsaved = True
        if output is not None:
            if self.execution.log_output and output.output_type == "stream":
                logging.getLogger("papermill").info(output.text.rstrip("\n"))
            if output.output_type == "stream":
                self.execution.report_text(output.text)
            elif text := output.get("data", {}).get("text/plain"):
                self.execution.report_text(f"{text}\n")
            copy = self.execution.output_files.get(output.get("name", ""))
            if copy is not None:
                copy.write(output.text)
                copy.flush()
            self.execution.notify("cell_output", cell, cell_index, output)
        return output


def _masked_lines(lines: Any) -> Any:
    """Mask a traceback as one text, because a secret may span several of IPython's lines."""
    whole = insert_params_file("\n".join(map(str, lines)))
    return mask(whole).split("\n") if "\n" in whole else mask_data(lines)


class Execution:
    """One notebook's execution."""

    def __init__(
        self,
        nb: Any,
        path: Path | None,
        pool: KernelPool,
        stop: StopSignals,
        listener: Listener | None,
        cell_timeout: float | None,
        grace: float,
    ) -> None:
        register_passwords(cell.source for cell in nb.cells if cell.cell_type == "code")
        self.nb = nb
        self.path = path
        self.pool = pool
        self.stop = stop
        self.listener = listener
        self.cell_timeout = cell_timeout
        self.grace = grace
        self.output_files: dict[str, Any] = {}
        self.log_output = False
        self.allow_exit = self.exited = False
        self.allow_tagged_errors = False
        self.leave_out_changes = False
        self.required_sources: Collection[str] = ()
        self.has_left_out = False
        self.secret_code = ""
        self.on_text: Callable[[str], None] | None = None
        self.partial_line = ""
        self.unsaved = False
        self.kernel_stuck = False
        self.cell_begun = asyncio.Event()
        self.stopping = asyncio.Event()
        self.last_saved = 0.0
        self.current_index: int | None = None
        self.kernel: Kernel | None = None
        self.stream_masks: dict[str, StreamMask] = {}

    # -- recording ---

    def notify(self, what: str, *args: Any) -> None:
        try:
            if self.listener is not None:
                getattr(self.listener, what, lambda *_: None)(*args)
        except Exception:
            log.exception("a listener failed in %s", what)

    def save(self) -> None:
        self.last_saved = time.monotonic()
        self.unsaved = False
        if self.path is not None:
            save_notebook(self.nb, self.path, compact=self.nb.metadata.papermill["status"] == RUNNING)

    def report_text(self, text: str) -> None:
        """Pass the complete lines of the output to ``on_text``. A progress bar ends its lines with a carriage return."""
        if self.on_text is None:
            return
        *lines, self.partial_line = re.split(r"\r\n|[\r\n]", self.partial_line + text)
        with contextlib.suppress(OSError):  # a closed pipe must not fail the cell
            for line in lines:
                self.on_text(line)

    def stream_mask(self, name: str) -> StreamMask:
        """Return the filter that masks secrets in the current cell's standard output or error."""
        return self.stream_masks.setdefault(name, StreamMask())

    def end_streams(self, cell: Any) -> None:
        """Output the text that the stream masks still buffer at the end of a cell."""
        for name, stream_mask in sorted(self.stream_masks.items()):
            if text := stream_mask.flush():
                self.report_text(text)
                if (copy := self.output_files.get(name)) is not None:
                    copy.write(text)
                    copy.flush()
                last = next(
                    (
                        output
                        for output in reversed(cell.outputs)
                        if output.output_type == "stream" and output.name == name
                    ),
                    None,
                )
                if last is not None:
                    last.text = mask(last.text + text)
                else:
                    cell.outputs.insert(0, nbformat.v4.new_output("stream", name=name, text=text))
        self.stream_masks.clear()
        if self.partial_line:
            self.report_text("\n")

    def prepare(self) -> None:
        blank: dict[str, Any] = dict.fromkeys(("start_time", "end_time", "duration", "exception"))
        self.nb.metadata.papermill.update({**blank, "start_time": _now(), "status": RUNNING, "kernel_seconds": None})
        for cell in self.nb.cells:
            cell.metadata.papermill = nbformat.from_dict({**blank, "status": PENDING})
            if cell.cell_type == "code":
                cell.outputs = []
                cell.execution_count = None

    def set_status(self, node: Any, status: str, since: float) -> None:
        node.metadata.papermill.update(
            status=status,
            end_time=_now(),
            duration=round(time.monotonic() - since, 6),
            exception=status != COMPLETED,
        )

    # -- the run --------------------------------------------------------------------------------

    async def execute(self, kernel_name: str, start_timeout: float) -> Any:
        since = time.monotonic()
        loop = asyncio.get_running_loop()
        self.prepare()
        self.notify("notebook_started", self.nb)
        try:
            with self.stop.on_stop(lambda: loop.call_soon_threadsafe(self.stopping.set)):
                self.save()
                if self.stop.requested or not await self.start_kernel(kernel_name, start_timeout):
                    status = INTERRUPTED
                else:
                    status = await self.run_cells()
        except BaseException:
            # Ignore a failed save, so that it does not hide the original error.
            with contextlib.suppress(WorldError):
                await self.finish(FAILED, since)
            raise
        await self.finish(status, since)
        if status == INTERRUPTED:
            raise Interrupted(
                f"interrupted by {self.stop.name or 'the caller'}",
                where=str(self.path) if self.path else None,
                next=self.repeat_advice(),
            )
        return self.nb

    def repeat_advice(self) -> str:
        if any(cell.metadata.get("swarmbook", {}).get("unknown_effects") for cell in self.nb.cells):
            return "check what the completed cells have done; if you repeat the command, all cells will run again"
        return "repeat the command; completed steps make no further changes"

    async def start_kernel(self, kernel_name: str, start_timeout: float) -> bool:
        since = time.monotonic()
        task = asyncio.ensure_future(self.pool.take(kernel_name, start_timeout))
        if not await self.wait_unless_stopped(task, None):
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
            return False
        self.kernel = task.result()
        self.pool.warm(kernel_name)
        self.nb.metadata.papermill["kernel_seconds"] = round(time.monotonic() - since, 6)
        self.nb.metadata["language_info"] = nbformat.from_dict(self.kernel.language_info)
        # Record the actual interpreter, because a kernelspec of the same name may point elsewhere.
        version = str(self.kernel.language_info.get("version", ""))
        self.nb.metadata.papermill["kernel"] = {"interpreter": self.kernel.interpreter, "version": version}
        # Treat missing iopub output as an error instead of a warning, because the missing output could contain the
        # cell's error.
        self.client = _MaskingClient(
            self.nb,
            km=self.kernel.km,
            log=log,
            force_raise_errors=not self.allow_tagged_errors,
            raise_on_iopub_timeout=True,
            iopub_timeout=30,
        )
        poll_periodically(self.kernel.kc.shell_channel)
        self.client.kc = self.kernel.kc
        self.client.execution = self
        self.notify("kernel_started", self.kernel)
        return True

    async def wait_unless_stopped(self, task: asyncio.Future[Any], timeout: float | None) -> bool:
        """Wait for a task. Return True if it is done, or False after the timeout or a stop request."""
        stopping = asyncio.ensure_future(self.stopping.wait())
        try:
            await asyncio.wait({task, stopping}, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
        finally:
            stopping.cancel()
        return task.done()

    async def run_cells(self) -> str:
        total = len(self.nb.cells)
        result = COMPLETED
        for index, cell in enumerate(self.nb.cells):
            if self.stop.requested:
                return INTERRUPTED
            since = time.monotonic()
            if "skip-execution" in cell.metadata.get("tags", []):
                continue  # finish() marks the skipped cell as not run
            cell.metadata.papermill["start_time"] = _now()
            if cell.cell_type != "code" or not cell.source.strip():
                self.set_status(cell, COMPLETED, since)
                continue
            self.current_index = index
            cell.metadata.papermill.update(status=RUNNING, exception=False)
            self.save()
            self.notify("cell_started", cell, index, total)
            status = await self.run_code_cell(index, cell, since)
            proceed = status == COMPLETED and not self.exited
            tags = cell.metadata.get("tags", [])
            if proceed and "injected-parameters" in tags and self.secret_code:
                await self.inject_secrets()
            # The kernel reports success for a failed %run. papermill continues, and fails the notebook at its end.
            if proceed and any(map(_is_failure, cell.outputs)):
                status = FAILED
                proceed = self.allow_tagged_errors
            if status != COMPLETED:
                result = status
            self.set_status(cell, status, since)
            self.current_index = None
            try:
                self.save()
            finally:
                self.notify("cell_finished", cell, index, total, status, cell.metadata.papermill["duration"])
            if not proceed:
                break
        return result

    async def inject_secrets(self) -> None:
        """Assign the secrets outside any cell, so that they appear neither in the notebook nor in the history."""
        assert self.kernel is not None
        reply = await self.kernel.kc.execute(
            self.secret_code, silent=True, store_history=False, reply=True, timeout=_SECRET_TIMEOUT_S
        )
        if reply["content"]["status"] != "ok":
            raise WorldError("the kernel did not accept the secrets", next="check the names given with --secret")

    async def run_code_cell(self, index: int, cell: Any, since: float) -> str:
        assert self.kernel is not None
        if self.leave_out_changes and _SHELL_ESCAPE.search(cell.source):
            return self.leave_out(index, cell)
        with contextlib.closing(Watchdog(self.kernel)) as watchdog:
            try:
                status = await self._watch_cell(index, cell, since, watchdog)
            finally:
                self.end_streams(cell)
        if status == FAILED and self.leave_out_changes and self.was_refused(cell):
            return self.leave_out(index, cell)
        return status

    def was_refused(self, cell: Any) -> bool:
        """Tell whether a cell failed at a change, or at a variable that a cell that was left out may define."""
        errors = {output.ename for output in cell.outputs if output.output_type == "error"}
        return errors in ({"CellLeftOut"}, {"ChangeRefused"}) or (self.has_left_out and errors == {"NameError"})

    def leave_out(self, index: int, cell: Any) -> str:
        cell.outputs = [output for output in cell.outputs if output.output_type != "error"]
        if cell.source in self.required_sources:
            return self.fail_required_cell(index, cell)
        self.has_left_out = True
        warning = mark_left_out(self.nb.cells, index)
        cell.outputs.append(nbformat.v4.new_output("stream", name="stderr", text=f"warning: {warning}\n"))
        return COMPLETED

    def fail_required_cell(self, index: int, cell: Any) -> str:
        """Fail at a cell that cannot be left out, because the verification would pass without its checks."""
        number = cell_number(self.nb.cells, index)
        error = UsageError(
            f"the verification is incomplete: cell {number} opens the book or calls one of the notebook's steps, "
            "but it also may change the cluster, or needs a name from a cell that was left out",
            seen=code_excerpt(cell.source),
            next="move the lines that you added to the notebook's cells into new cells, and repeat the command",
            code=Code.NOTEBOOK_INVALID,
        )
        code = nbformat.v4.new_output("display_data", data={ERROR_MIME: {"code": error.code.value}})
        cell.outputs += [code, _error(type(error).__name__, str(error))]
        self.notify("cell_output", cell, index, code)
        return FAILED

    async def _watch_cell(self, index: int, cell: Any, since: float, watchdog: Watchdog) -> str:
        self.cell_begun.clear()
        task = asyncio.ensure_future(self.client.async_execute_cell(cell, index))
        verdict = ""
        while not task.done():
            left = since + self.cell_timeout - time.monotonic() if self.cell_timeout else _TICK_S
            if left <= 0:
                verdict = TIMEOUT
                break
            if not await self.wait_unless_stopped(task, min(_TICK_S, left)) and self.stop.requested:
                verdict = INTERRUPTED
                break
            if await watchdog.cell_lost() and not task.done():
                verdict = FAILED
                break
            if self.unsaved and time.monotonic() - self.last_saved >= AUTOSAVE_S:
                # A failed autosave does not stop the step. If saving still fails when the step ends, the error is
                # raised then.
                with contextlib.suppress(WorldError):
                    self.save()
            self.notify("cell_waiting", cell, index, time.monotonic() - since)
        if verdict:
            at = len(cell.outputs)
            await self.interrupt_cell(task)
            # Put this error before the interrupt's traceback, because papermill reports a cell's first error.
            ename, evalue = self.describe_failure(verdict)
            cell.outputs.insert(min(at, len(cell.outputs)), _error(ename, evalue))
            return verdict
        return await self.cell_outcome(task, cell)

    def describe_failure(self, verdict: str) -> tuple[str, str]:
        if verdict == FAILED:
            return (
                "LostCell",
                "the kernel was interrupted and did not report a result for this cell; the cell may have run fully, partly or not at all",
            )
        if verdict == TIMEOUT:
            return "CellTimeout", f"the cell was interrupted at its time limit of {self.cell_timeout:g} s"
        return "Interrupted", f"the cell was interrupted by {self.stop.name}"

    async def interrupt_cell(self, task: asyncio.Future[Any]) -> None:
        """Interrupt the cell so that its ``finally`` runs, and wait a bounded time for it."""
        assert self.kernel is not None
        # Wait for the cell to start first, because ipykernel drops an interrupt that arrives earlier.
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(self.cell_begun.wait(), 1.0)
        await self.kernel.interrupt()
        await asyncio.wait({task}, timeout=self.grace)
        if not task.done():
            self.kernel_stuck = True  # the cell ignored the interrupt, so the kernel must be killed
            task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    async def cell_outcome(self, task: asyncio.Future[Any], cell: Any) -> str:
        assert self.kernel is not None
        try:
            task.result()
            return COMPLETED
        except CellExecutionError as error:
            first = next((output for output in cell.outputs if output.output_type == "error"), None)
            self.exited = first is not None and not _is_failure(first)
            if self.exited and self.allow_exit:
                return COMPLETED
            if first is None:  # IPython reports an unknown magic only in its reply
                cell.outputs.insert(0, _error(error.ename, error.evalue))
            elif self.exited:
                # Report exit(0) as an error. papermill would treat it as success, although the later cells did not run.
                cell.outputs.insert(0, _error(error.ename, f"the cell exited the notebook: {error.evalue}"))
            return FAILED
        except DeadKernelError:
            # A stop signal that is sent to a whole process group or systemd unit also kills the kernel.
            if self.stop.requested:
                cell.outputs.append(_error(*self.describe_failure(INTERRUPTED)))
                return INTERRUPTED
            log_tail = self.kernel.log_tail()
            text = f"the kernel died in this cell: {await self.kernel.describe_exit()}"
            cell.outputs.append(_error("DeadKernel", text, log_tail))
            return KERNEL_DIED
        except CellTimeoutError as error:
            cell.outputs.append(_error("CellTimeout", str(error).splitlines()[1]))
            return TIMEOUT
        except Exception as error:
            cell.outputs.append(_error(type(error).__name__, str(error)))
            return FAILED

    async def finish(self, status: str, since: float) -> None:
        """Record the final statuses, save the notebook, and release the kernel, whatever the outcome."""
        for index, cell in enumerate(self.nb.cells):
            if index == self.current_index:
                # A failed save or an internal error has left the current cell without a final status, so set it.
                self.set_status(cell, status, since)
            elif cell.metadata.papermill["status"] == PENDING:
                cell.metadata.papermill["status"] = NOT_RUN
        self.set_status(self.nb, status, since)
        if self.kernel is not None and self.client.widget_state:
            with contextlib.suppress(Exception):  # the notebook is still valid without its widget state
                self.client.set_widgets_metadata()
                self.nb.metadata.widgets = nbformat.from_dict(mask_data(self.nb.metadata.widgets))
        if status == COMPLETED:
            self.nb.metadata.papermill["exception"] = None  # papermill also stores None here after a success
        try:
            self.save()  # save before the kernel's shutdown, during which this process may be killed
        finally:
            if self.kernel is not None:
                clean = status in (COMPLETED, FAILED) and self.current_index is None
                await self.pool.release(self.kernel, now=self.kernel_stuck, group=not clean)
