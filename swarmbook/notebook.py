"""The functions that a notebook's bootstrap cell calls.

A run imports this module into a kernel before the notebook starts, so importing it must not read parameters or take a
lock.
"""

import contextlib
import importlib
import json
import os
import re
import sys
from collections.abc import Mapping, MutableMapping
from pathlib import Path
from typing import Any
from weakref import WeakSet

lazy import psutil
lazy from IPython import get_ipython

from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import translate_errors
from swarmbook.base.files import read_when_saved
from swarmbook.base.hints import use_file, use_provider
from swarmbook.base.markup import tag
from swarmbook.base.secrets import register_references
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.diagnosis.settling import settle_choices, settle_params
from swarmbook.model.notebooks import RUN_VARIABLE, UserNotebook, reference
from swarmbook.model.phases import PHASES
from swarmbook.model.registry import phase_of
from swarmbook.model.rundir import RunFolder, approvers_files, home
from swarmbook.model.source_passwords import register_passwords
from swarmbook.model.transcript import Transcript
from swarmbook.params import Params, changed_in, load_params, params_from_namespace, phase_params
from swarmbook.params.misspellings import injected_names, misspelt_injections
from swarmbook.params.names import LAB_FILE, adapt_examples
from swarmbook.params.notebook_secrets import register_literal_secrets, require_maskable_secrets
from swarmbook.params.reading import raise_for_mistakes, runbook_params
from swarmbook.params.standalone import (
    claim_default_name,
    is_standalone,
    other_runbook_of,
    runs_folder_name,
    shared_name_mistake,
)
from swarmbook.params.user_notebooks import notebook_values, read_user_notebook, stored_values
from swarmbook.render.widgets import is_interactive_kernel
from swarmbook.state.active_params import active_params
lazy from swarmbook.components.galera.deployed_choices import with_deployed_choices
lazy from swarmbook.diagnosis import board
lazy from swarmbook.model.results import NotebookJob
lazy from swarmbook.runner.interactive import InteractiveRecord

__all__ = ["open_book", "warm"]

#: A block of shell commands in a Markdown cell.
_SHELL_BLOCK = re.compile(r"^```sh\n(.*?)^```", re.DOTALL | re.MULTILINE)
#: The record of the running interactive notebook, if any. The list has at most one entry.
_active_records: list[InteractiveRecord] = []
#: The transcripts of the books that were opened with a parameter file. A notebook's record includes them.
_other_transcripts: WeakSet[Transcript] = WeakSet()
#: The book of the built-in notebook that ``swarmbook verify`` is running, if any. Its limits apply to other books too.
_verified_books: list[Book] = []


def open_book(phase: str | os.PathLike[str] | Params, namespace: MutableMapping[str, Any] | None = None) -> Book:
    """Open the book in a notebook or a script.

    In an interactive notebook and under nbval, any parameter that the parameters cell leaves at its default comes from
    the active parameter file.

    Example:
        >>> book = open_book("05", globals())  # doctest: +SKIP
        >>> with open_book("params/lab.yaml") as book:  # doctest: +SKIP
        ...     book.sql("SELECT VERSION()")

    Args:
        phase: In a notebook, its number, or its path if it has no number. In a script, the parameters or their file.
        namespace: In a notebook, ``globals()``.

    Raises:
        ParameterError: The parameters are invalid. One message lists all mistakes.
        UsageError: The notebook was not found, or contains a mistake.
    """
    if namespace is None or isinstance(phase, Params):
        if str(phase).isdigit():
            raise UsageError("open_book needs the notebook's variables", next=f'open_book("{phase}", globals())')
        params = phase if isinstance(phase, Params) else load_params(os.fspath(phase))
        register_references(params.model_dump())
        book = Book("", with_deployed_choices(params))
        book.checks_only = book.leaves_out_changes = bool(_verified_books)
        _other_transcripts.add(book.transcript)
        for record in _active_records:
            record.include(book.transcript)
        if params.hosts and is_standalone(params, ()):
            book.use_listed_hosts()
        return book
    phase = str(phase)
    injected = namespace.get(RUN_VARIABLE)
    if isinstance(injected, Book):  # the notebook is being planned
        _add_import_path(injected.notebook)
        injected.turn_to(phase if phase in PHASES else injected.phase)
        return injected
    with translate_errors():
        # The cell is being run again, possibly with other parameters, so close the previous book.
        if isinstance(earlier := namespace.get("book"), Book):
            earlier.close()
        interactive = _is_interactive(namespace)
        headless = RunFolder.of_this_process() is not None
        path = None if headless else _running_notebook_path(namespace)
        own = _user_notebook(phase, path, injected if headless else None)
        file = _parameter_file(namespace) if interactive or (_is_nbval() and not headless) else None
        cells = namespace.get("In", ())
        register_passwords([*cells, *(own.sources() if own else ())])
        if "get_ipython" in namespace:
            namespace["get_ipython"]().events.register("pre_run_cell", _register_cell_passwords)
        if not interactive and not headless:
            raise_for_mistakes(misspelt_injections(cells, own), "the parameters given to papermill")
        saved = None
        if file:
            saved = load_params(file, notebook=own.path if own else None)
        if saved is not None and own is None:
            saved = settle_choices(saved, [phase])
        if own is None:
            params = params_from_namespace(phase, namespace, saved)
            changed = changed_in(phase, namespace)
            if saved is None and not headless:
                params.model_fields_set.intersection_update({"cluster", *changed, *injected_names(cells)})
                params = settle_choices(params, [phase])
        else:
            params, changed = _user_notebook_params(
                own, namespace=namespace, saved=saved, injected=injected if headless else None, interactive=interactive
            )
        use_file(os.path.relpath(file, home()) if file and saved and saved.cluster == params.cluster else "")
        use_provider((saved or params).provider)
        path = own.path if own else path or home() / "notebooks" / PHASES[phase].file
        if file:
            _require_matching_cluster(file, params, changed, namespace)
            _show_parameters(path, file, params, changed)
        if not headless and own is None:
            params = settle_params(params, [phase])
        book = Book(phase if own is None or phase in PHASES else own.reference, params, file=file)
        book.notebook = own
        book.checks_only = bool(headless and injected and injected["checks_only"])
        if book.checks_only and own is None:
            book.leaves_out_changes = True
            _verified_books[:] = [book]
        book.interactive = interactive
        # If the project requires a second approver, only `swarmbook run` may apply changes, using an approved plan.
        if not headless and approvers_files(home(), Path.cwd(), path.parent):
            book.checks_only = True
            display({"text/plain": "This project requires a second approver, so steps only check here."}, raw=True)
        if own is not None and is_standalone(params, [book.phase]):
            book.use_listed_hosts()
        _add_import_path(own)
        # Only interactive notebooks show the status board, so headless runs skip its imports.
        if is_interactive_kernel() and not book.standalone:
            board.show_board(params, book.cluster)
        if not headless:
            _start_record(path, book, params, interactive)
    return book


def _running_notebook_path(namespace: Mapping[str, Any]) -> Path | None:
    """Find this kernel's notebook file, using the path that Jupyter, an editor or papermill provides."""
    named = namespace.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME")
    names = [named, Path(named).name] if named else [namespace.get("PAPERMILL_INPUT_PATH")]
    if not any(names):
        with contextlib.suppress(OSError, psutil.Error):
            words = psutil.Process(os.getppid()).cmdline()
            if any(Path(word).name == "papermill" for word in words[:3]):
                names = [word for word in words if word.endswith(".ipynb")][:1]
    return next((Path(name).absolute() for name in names if name and Path(name).is_file()), None)


def _register_cell_passwords(info: Any) -> None:
    register_passwords([info.raw_cell])


def _user_notebook(phase: str, path: Path | None, injected: Mapping[str, Any] | None) -> UserNotebook | None:
    """Return the user's notebook that is running; None for a built-in notebook."""
    if injected is not None:
        return read_user_notebook(injected["notebook"]) if "notebook" in injected else None
    if phase in PHASES and (path is None or path.name == PHASES[phase].file):
        return None
    return read_user_notebook(reference(path) if path else phase)


def _user_notebook_params(
    own: UserNotebook,
    namespace: MutableMapping[str, Any],
    saved: Params | None,
    injected: Mapping[str, Any] | None,
    interactive: bool,
) -> tuple[Params, dict[str, Any]]:
    """Return the parameters of a user's notebook, and the subset that overrides its parameter file.

    Also sets the notebook's variables to these parameters.
    """
    values = {name: namespace.get(name, declared.default) for name, declared in own.parameters.items()}
    changed = {name: value for name, value in values.items() if value != own.parameters[name].default}
    stored: dict[str, Any] = {}
    if injected is not None:
        stored = injected["parameters"]
    elif saved is not None:
        stored = stored_values(saved, [own])
        values |= notebook_values(own, stored, saved.cluster) | changed
    elif not interactive:
        # Under `papermill -f`, every value of the parameter file is a variable in the namespace.
        stored = {name: namespace[name] for name in Params.model_fields if name in namespace and name not in values}
    # A notebook that lists its own hosts must not use the default cluster's name and nodes.
    if (stored | values).get("hosts") and "cluster" not in stored | values:
        name = stored["cluster"] = runs_folder_name(own)
        if other := other_runbook_of(name, own):
            raise_for_mistakes([shared_name_mistake(name, other)], f"the parameters of {own.path.name}")
        claim_default_name(name, own)
    params = runbook_params(own, stored, values)
    namespace.update(values)
    register_references(stored | values, home())
    register_literal_secrets(stored | values)
    if injected is None:
        require_maskable_secrets(
            {name: value for name, value in values.items() if value != own.parameters[name].default}
        )
    return params, changed


def _add_import_path(own: UserNotebook | None) -> None:
    if own is not None and str(own.path.parent) not in sys.path:
        sys.path.append(str(own.path.parent))


def _is_interactive(namespace: Mapping[str, Any]) -> bool:
    """Tell whether a notebook server or an editor started this kernel.

    Such a kernel reads the active parameter file. ``swarmbook run`` and papermill inject all parameters.
    """
    named = "JPY_SESSION_NAME" in os.environ or "__vsc_ipynb_file__" in namespace
    return named and RunFolder.of_this_process() is None


def _is_nbval() -> bool:
    """Tell whether nbval started this kernel. nbval injects no parameters, so the active parameter file applies."""
    # pytest exports the ID of the current test, and nbval names its tests "Cell 0", "Cell 1" and so on.
    return re.search(r"::Cell \d+ ", os.environ.get("PYTEST_CURRENT_TEST", "")) is not None


def _parameter_file(namespace: Mapping[str, Any]) -> Path | None:
    default = str(Params.model_fields["cluster"].default)
    return active_params(home(), str(namespace.get("cluster", default)), default)


def _require_matching_cluster(
    file: Path, params: Params, changed: Mapping[str, Any], namespace: Mapping[str, Any]
) -> None:
    """Refuse a confirmation if the notebook's cell and the parameter file name different clusters."""
    if "confirm" in changed and namespace.get("cluster") != params.cluster:
        raise UsageError(
            f"the parameters cell confirms {changed['confirm']} for cluster {namespace.get('cluster')}, "
            f"but the parameter file is for cluster {params.cluster}; nothing was changed",
            where=os.path.relpath(file, home()),
            wanted=f'cluster = "{params.cluster}" in the parameters cell',
            next="set cluster in the parameters cell, or leave confirm empty so that the step lists its changes and prompts you",
        )


def _show_parameters(notebook: Path, file: Path, params: Params, changed: Mapping[str, Any]) -> None:
    """Display the name of the parameter file and the values that the notebook overrides.

    Also display the notebook's commands, adapted to this cluster.
    """
    shown = os.path.relpath(file, home())
    line = f"Parameters: {shown} (cluster {params.cluster})"
    if changed:
        line += f"; changed in this notebook: {', '.join(f'{name} = {value!r}' for name, value in changed.items())}"
    placeholder = f"In the commands on this page, PARAMS stands for {shown}."
    parts = [tag("div", line), tag("div", placeholder)]
    plain = [line, placeholder]
    if blocks := _adapted_commands(notebook, params, shown):
        title = f"The commands on this page, for the cluster {params.cluster}"
        # The commands of an exercise include its solutions.
        unfolded = notebook.parent.name != "exercises"
        parts.append(tag("details", tag("summary", title), *(tag("pre", block) for block in blocks), open=unfolded))
        plain += [f"{title}:", *blocks]
    display({"text/html": tag("div", *parts, style="opacity: 0.75"), "text/plain": "\n".join(plain)}, raw=True)


def _adapted_commands(notebook: Path, params: Params, file: str) -> list[str]:
    """Return the notebook's example commands, adapted to this cluster.

    Commands that are the same for the default lab are omitted.
    """
    if not notebook.is_file():
        return []
    try:
        cells = json.loads(read_when_saved(notebook))["cells"]
    except OSError, ValueError, LookupError:
        # The example commands are optional, so an unreadable notebook is not an error.
        return []
    text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    originals = _SHELL_BLOCK.findall(adapt_examples(text, Params().model_dump(), LAB_FILE))
    adapted = _SHELL_BLOCK.findall(adapt_examples(text, params.model_dump(), file))
    return [new.rstrip() for old, new in zip(originals, adapted) if new != old]


def _start_record(path: Path, book: Book, params: Params, interactive: bool) -> None:
    """Start recording the following cells as a run of this notebook. Any previous record is sealed first."""
    if _active_records:
        _active_records.pop().close()
    if not path.is_file() or (shell := get_ipython()) is None:
        return
    if book.notebook:
        chapter = NotebookJob.of(book.notebook, stored_values(params, (), defaults=not book.standalone))
    else:
        values = params.model_dump(exclude={"confirm"}, include=set(phase_params(book.phase)))
        chapter = NotebookJob(path, values, book.phase, PHASES[book.phase].name)
    _active_records.append(InteractiveRecord(chapter, book.cluster, book.transcript, interactive=interactive))
    for transcript in _other_transcripts:
        _active_records[-1].include(transcript)
    _active_records[-1].listen(shell)


def warm(*numbers: str) -> None:
    """Import the modules that notebooks need, so that kernels forked from this process start faster.

    Args:
        numbers: The built-in notebooks whose steps are imported too.
    """
    import fabric  # noqa: F401

    if not numbers:
        return
    import docker  # noqa: F401
    import pymysql  # noqa: F401

    for number in numbers:
        for step in phase_of(number).steps:
            importlib.import_module(f"swarmbook.phases.{step.module}")
    for module in ("provision", "swarm", "consul", "galera") if numbers[1:] else ("provision",):
        importlib.import_module(f"swarmbook.{module}")
    importlib.import_module("swarmbook.phases.explore")
