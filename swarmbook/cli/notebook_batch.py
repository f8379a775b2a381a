"""The form ``batch NOTEBOOK INPUT...``."""

import json
import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

from swarmbook.api.batch import InputResult, can_run_in_parallel, run_batch
from swarmbook.api.session import Session
from swarmbook.base.errors import ParameterError, SwarmbookError, UsageError
from swarmbook.base.secrets import mask, mask_data
from swarmbook.base.text import format_count, shell_quoted, truncate
from swarmbook.cli.common import say, terminal_width
from swarmbook.cli.notebook_options import NotebookOptions
from swarmbook.cli.start_failure import notify_job_failure
from swarmbook.model import states
from swarmbook.model.checks import Table
from swarmbook.model.notebooks import UserNotebook, reference
from swarmbook.params.csv_inputs import TABLE_SUFFIXES, read_input_table
from swarmbook.params.papermill_values import read_value_file
from swarmbook.params.user_notebooks import read_user_notebook

DEFAULT_JOBS = 2
_VALUES_WIDTH = 50

#: The values of each input, by its file, or its file and line.
Inputs = Mapping[str, Mapping[str, Any]]


def run_notebook_batch(
    path: str,
    files: Sequence[str],
    values: NotebookOptions,
    *,
    jobs: int | None,
    log_output: bool,
    as_json: bool,
    **options: Any,
) -> None:
    """Run a notebook for every input, print the summary, and exit. ``options`` are those of :class:`Session`."""
    notebook = read_user_notebook(reference(path))
    inputs = _read_inputs(files, notebook, [*values.names(), *(secret.partition("=")[0] for secret in values.secrets)])
    sessions = {}
    for name, row in inputs.items():
        try:
            params, _ = values.load(path, row=row)
        except ParameterError as error:
            raise ParameterError(error.what, where=name, seen=error.seen or error.where, next=error.next) from None
        print_line = partial(_print_output, name) if log_output else None
        sessions[name] = Session(params, [notebook.reference], log_output=print_line, as_json=as_json, **options)

    # Runs of a runbook may change the same hosts, so they overlap only on request.
    jobs = jobs or (DEFAULT_JOBS if notebook.is_plain else 1)
    if not notebook.is_plain and not all(map(can_run_in_parallel, sessions.values())):
        jobs = 1
    say(f"batch: {path}, {format_count(len(inputs), 'input')}, {jobs} at a time", err=as_json)

    def report(result: InputResult) -> None:
        say(f"{result.input}: {result.status}, {result.seconds:.1f} s", err=as_json)

    results = run_batch(sessions, jobs, report)
    if unstarted := [result for result in results if result.folder is None and result.status == states.FAILED]:
        failure = SwarmbookError(
            f"{format_count(len(unstarted), 'input')} of {len(results)}: {unstarted[0].error.splitlines()[0]}"
        )
        failure.exit_code = max(result.exit_code for result in unstarted)
        notify_job_failure(failure, path)
    if as_json:
        entries = [asdict(result) | {"values": mask_data(inputs[result.input])} for result in results]
        say(json.dumps(entries, indent=2, default=str))
    else:
        _print_summary(results, inputs)
    sys.exit(max(result.exit_code for result in results))


def _read_inputs(files: Sequence[str], notebook: UserNotebook, given: Sequence[str]) -> Inputs:
    if not files or any(file.lower().endswith((".ipynb", ".xlsx", ".xls", ".ods")) for file in files):
        raise UsageError(
            "a batch takes one notebook, followed by CSV, YAML or JSON files",
            next=f"swarmbook batch {shell_quoted(os.path.relpath(notebook.path))} inputs.csv",
        )
    inputs: dict[str, dict[str, Any]] = {}
    for file in files:
        if file.lower().endswith(TABLE_SUFFIXES):
            table = read_input_table(Path(file), notebook, given)
            inputs |= {f"{file}:{line}": row for line, row in table.rows.items()}
            for warning in table.warnings:
                say(warning, err=True)
        else:
            inputs[file] = read_value_file(Path(file))
            _warn_about_values(file, inputs[file], notebook)
    return inputs


def _warn_about_values(file: str, values: Mapping[str, Any], notebook: UserNotebook) -> None:
    """Warn about an empty file, and about quotes that change a value's type. The values stay as papermill reads them."""
    if not values:
        say(f"warning: {file} has no values, so its run uses the defaults", err=True)
    for name in sorted(values.keys() & notebook.parameters.keys()):
        actual = type(values[name])
        expected = type(notebook.parameters[name].default)
        if {actual, expected} in ({str, int}, {str, float}, {str, bool}):
            say(
                f"warning: {file}: {name} is {actual.__name__}, but its default is {expected.__name__}; check the quotes",
                err=True,
            )


def _print_output(name: str, line: str) -> None:
    say(f"[{name}] {line}", err=True)


def _print_summary(results: Sequence[InputResult], inputs: Inputs) -> None:
    rows = []
    for result in results:
        used = [f"{name}={value!r}" for name, value in inputs[result.input].items() if name not in result.unused]
        values = mask(", ".join([*(f"{name} NOT USED" for name in result.unused), *used]))
        status = result.status.upper() if result.exit_code else result.status
        if result.warnings:
            status += f", {format_count(len(result.warnings), 'warning')}"
        report = os.path.relpath(result.folder / "report.html") if result.folder else ""
        rows.append([result.input, truncate(values, _VALUES_WIDTH), status, f"{result.seconds:.1f}", report])
    say("\n" + Table(["input", "values", "result", "seconds", "report"], rows).to_text(terminal_width()))
    for result in results:
        if result.error:
            say(f"\n{result.input}: {result.error}")
    for warning in dict.fromkeys(chain.from_iterable(result.warnings for result in results)):
        say(f"\nwarning: {warning}")
    completed = sum(not result.exit_code for result in results)
    say(f"\n{completed} of {format_count(len(results), 'input')} completed")
