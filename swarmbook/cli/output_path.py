"""papermill's output path, which receives a copy of the executed notebook."""

import contextlib
import os
import sys
from collections.abc import Callable
from pathlib import Path

from swarmbook.api.results import Run
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.base.files import write_atomic
from swarmbook.base.terminal import write_data
from swarmbook.base.text import shell_quoted
from swarmbook.model.notebooks import reference
from swarmbook.params import Params
from swarmbook.params.user_notebooks import notebook_values, read_user_notebook, stored_values
from swarmbook.record.notebooks import read_executed_notebook
from swarmbook.runner.papermill_engine import format_path

_STANDARD_OUTPUT = "-"


def check_output_usage(path: str, output: str, *, as_json: bool) -> None:
    """Refuse a second argument that cannot be an output path, and name the command that was probably meant."""
    command = f"swarmbook run {shell_quoted(path)}"
    if not path.endswith(".ipynb"):
        notebook = shell_quoted(output) if output.endswith(".ipynb") else "NOTEBOOK"
        raise UsageError("an output path can follow only a notebook", next=f"{command} --only {notebook}")
    if "://" in output:
        raise UsageError("the output path must be local", next=f"to upload the whole record: {command} --runs URL")
    if output == _STANDARD_OUTPUT and as_json:
        raise UsageError("--json and the output path - both use standard output", next=f"{command} out.ipynb --json")
    if output not in (_STANDARD_OUTPUT, os.devnull) and not output.endswith(".ipynb"):
        raise UsageError(
            "the second argument is the output path, and must end in .ipynb",
            next=f"to read values from a file: {command} -f FILE; to set one: {command} -p NAME=VALUE",
        )


def run_with_output(start: Callable[[], Run], params: Params, path: str, output: str) -> Run:
    """Start a run, and then copy its notebook to the output path, even if a cell failed."""
    if output == os.devnull:
        return start()
    target = None if output == _STANDARD_OUTPUT else _prepare_target(params, path, output)
    with contextlib.redirect_stdout(sys.stdout if target else sys.stderr):
        run = start()
    executed = run.record.folder / run.record.chapters[0].notebook
    if not executed.is_file():
        return run
    if target is None:
        write_data(executed.read_bytes())
        return run
    try:
        write_atomic(target, executed.read_bytes())
    except OSError as error:
        raise WorldError(
            "the notebook has run, but cannot be copied to the output path",
            where=str(target),
            seen=error.strerror,
            next=f"cp {shell_quoted(executed)} FILE",
        ) from None
    return run


def _prepare_target(params: Params, path: str, output: str) -> Path:
    notebook = read_user_notebook(reference(path))
    values = notebook_values(notebook, stored_values(params, [notebook]), params.cluster)
    target = Path(format_path(output, values)).resolve()
    if target.exists() and target.stat().st_size and target != notebook.path.resolve():
        existing = read_executed_notebook(target)
        if existing is None or "papermill" not in existing.get("metadata", {}):
            raise UsageError(
                "the output path exists, and is not the output of an earlier run; nothing was run",
                where=str(target),
                next=f"choose another path; or run both: swarmbook run {shell_quoted(path)} --only {shell_quoted(output)}",
            )
    target.parent.mkdir(parents=True, exist_ok=True)
    return target
