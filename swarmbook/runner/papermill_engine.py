"""The papermill engine, which records each cell's actual outcome.

papermill's own engine marks every cell as ``completed`` after a kernel death, a timeout or Ctrl-C, including cells that
never ran. This engine records each cell's true status, and the notebook on disk is always complete.
"""

import asyncio
import contextlib
import os
from collections.abc import Callable, Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

lazy from papermill.iorw import papermill_io
lazy from papermill.parameterize import add_builtin_parameters
lazy from papermill.utils import nb_kernel_name, nb_language
lazy from tqdm.auto import tqdm

from swarmbook.base.errors import UsageError
from swarmbook.base.process import blocked_imports
from swarmbook.model.states import COMPLETED
from swarmbook.runner.execution import Execution, Listener
from swarmbook.runner.kernels import Kernel, KernelPool
from swarmbook.runner.stop import StopSignals


def register() -> None:
    """Register ``engine_name="swarmbook"`` with papermill, even if the entry point is not installed."""
    with blocked_imports("boto3"):  # saves 0.1 s of CPU time; papermill needs boto3 only for notebooks in S3
        from papermill.engines import papermill_engines

    papermill_engines.register("swarmbook", SwarmbookEngine)


def format_path(template: str, values: Mapping[str, Any]) -> str:
    """Fill in the placeholders of an output path, such as ``{month}``, as papermill does.

    Raises:
        UsageError: A placeholder is malformed, or names no given parameter.
    """
    register()
    try:
        return template.format(**add_builtin_parameters(values))
    except (LookupError, ValueError, AttributeError, TypeError) as error:
        raise UsageError(
            "a placeholder in the output path cannot be filled in",
            where=template,
            seen=str(error),
            next="give the parameter with -p, or write a brace as {{ or }}",
        ) from None


class SwarmbookEngine:
    """The papermill engine ``swarmbook``.

    It does not subclass ``papermill.engines.Engine``. papermill loads entry points during its own import, so importing
    papermill here would be circular. papermill needs only these three class methods.
    """

    @classmethod
    def nb_kernel_name(cls, nb: Any, name: str | None = None) -> str:
        return str(nb_kernel_name(nb, name))

    @classmethod
    def nb_language(cls, nb: Any, language: str | None = None) -> str:
        return str(nb_language(nb, language))

    @classmethod
    def execute_notebook(
        cls,
        nb: Any,
        kernel_name: str,
        output_path: str | None = None,
        *,
        save_path: str | os.PathLike[str] | None = None,
        progress_bar: bool | Mapping[str, Any] = False,
        listener: Listener | None = None,
        timeout: float | None = None,
        execution_timeout: float | None = None,
        start_timeout: float = 60.0,
        grace: float = 10.0,
        env: Mapping[str, str] | None = None,
        kernel_cwd: str | os.PathLike[str] | None = None,
        pool: KernelPool | None = None,
        stop: StopSignals | None = None,
        log_output: bool = False,
        allow_exit: bool = False,
        allow_tagged_errors: bool = False,
        leave_out_changes: bool = False,
        required_sources: Collection[str] = (),
        secret_code: str = "",
        on_text: Callable[[str], None] | None = None,
        reword: Callable[[str], str] | None = None,
        stdout_file: Any = None,
        stderr_file: Any = None,
        **_: Any,
    ) -> Any:
        """Execute a notebook and return it, even if a cell failed, as papermill expects.

        Args:
            nb: The notebook, which is modified in place.
            kernel_name: The kernel to start.
            output_path: The path to which papermill itself writes at the end, not atomically.
            save_path: The path to save to instead. Pass ``output_path=None`` to papermill to make every write atomic.
            progress_bar: As in papermill. Ignored if there is a listener.
            listener: Receives the events of every cell.
            timeout: The time limit for each cell, in seconds.
            execution_timeout: papermill's name for ``timeout``.
            start_timeout: The time limit for starting a kernel, in seconds.
            grace: Seconds that an interrupted cell gets to finish.
            env: Environment variables for the kernel. Ignored if there is a pool.
            kernel_cwd: The kernel's working directory. Ignored if there is a pool.
            pool: The pool that provides the kernel.
            stop: The caller's signal handler, if it already has one.
            log_output: Also log the cells' output, as papermill does.
            allow_exit: ``sys.exit(0)`` ends the notebook successfully, as under papermill. By default it is a failure.
            allow_tagged_errors: Continue after a failed ``%run``, or an error in a cell with the tag
                ``raises-exception``. As under papermill, the notebook still fails at its end.
            leave_out_changes: Continue with a warning after a cell whose change was refused, and skip shell escapes.
            required_sources: The code of the cells that fail the notebook instead of being left out.
            secret_code: Code to execute after the injected parameters. It is not saved.
            on_text: Receives the cells' text output, line by line.
            reword: Transforms the text of each Markdown cell in the executed copy.
            stdout_file: A file that receives a copy of the cells' standard output.
            stderr_file: A file that receives a copy of the cells' standard error.

        Raises:
            Interrupted: SIGINT or SIGTERM arrived. The notebook has been saved.
            WorldError: The kernel did not start, or the notebook could not be saved.
        """
        if listener is None and progress_bar:
            options = progress_bar if isinstance(progress_bar, Mapping) else {}
            listener = _ProgressBar(len(nb.cells), options)
        if reword is not None:
            for cell in nb.cells:
                if cell.cell_type == "markdown":
                    cell.source = reword(cell.source)
        target = _local_path(save_path, output_path)
        if save_path is not None:
            nb.metadata.papermill["output_path"] = os.fspath(save_path)

        def execute() -> Any:
            with contextlib.ExitStack() as stack:
                signals = stop or stack.enter_context(StopSignals())
                kernels = pool or stack.enter_context(KernelPool(env=env, cwd=kernel_cwd))
                run = Execution(
                    nb=nb,
                    path=target,
                    pool=kernels,
                    stop=signals,
                    listener=listener,
                    cell_timeout=timeout or execution_timeout,
                    grace=grace,
                )
                run.output_files = {"stdout": stdout_file, "stderr": stderr_file}
                run.log_output = log_output
                run.allow_exit = allow_exit
                run.allow_tagged_errors = allow_tagged_errors
                run.leave_out_changes = leave_out_changes
                run.required_sources = required_sources
                run.secret_code = secret_code
                run.on_text = on_text
                return kernels.run(run.execute(kernel_name, start_timeout))

        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return execute()
        # Execute in a separate thread. This thread already runs an event loop, for example in a notebook, and cannot
        # run a second one.
        stop = stop or StopSignals()
        with ThreadPoolExecutor(1) as executor:
            future = executor.submit(execute)
            try:
                return future.result()
            except KeyboardInterrupt:
                stop.request()
                return future.result()


def _local_path(save_path: str | os.PathLike[str] | None, output_path: str | None) -> Path | None:
    if save_path is not None:
        return Path(save_path).absolute()
    if output_path is None or output_path == "-" or "://" in output_path:
        return None  # papermill itself writes to standard output or a URL, once, at the end
    # Resolve a relative path against the original working directory. papermill saves that directory before it switches
    # to the one in its ``cwd`` argument.
    return Path(getattr(papermill_io.get_handler(output_path), "_cwd", None) or os.getcwd(), output_path)


class _ProgressBar(Listener):
    """Shows papermill's own progress bar when ``papermill --engine swarmbook`` runs on a terminal."""

    def __init__(self, total: int, options: Mapping[str, Any]) -> None:
        self.bar = tqdm(**{"total": total, "unit": "cell", "desc": "Executing", **options})

    def cell_finished(self, cell: Any, index: int, total: int, status: str, seconds: float) -> None:
        self.bar.update(index + 1 - self.bar.n)
        if status != COMPLETED or index + 1 == total:
            self.bar.close()

    def notebook_started(self, nb: Any) -> None:
        self.bar.refresh()

    def kernel_started(self, kernel: Kernel) -> None:
        self.bar.refresh()

    def cell_started(self, cell: Any, index: int, total: int) -> None:
        self.bar.refresh()

    def cell_output(self, cell: Any, index: int, output: Any) -> None:
        self.bar.refresh()

    def cell_waiting(self, cell: Any, index: int, seconds: float) -> None:
        self.bar.refresh()
