"""What the notebooks' bootstrap cell calls.

A run imports this module in a kernel before its notebook's turn has come, so nothing here may read parameters or hold
a lock at import.
"""

from __future__ import annotations

import importlib
import json
import os
import re
from collections.abc import Mapping, MutableMapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from swarmbook.base.errors import UsageError
from swarmbook.base.files import read_settled
from swarmbook.base.hints import use_file
from swarmbook.base.markup import tag
from swarmbook.base.translate import border
from swarmbook.book.book import Book
from swarmbook.book.display import display
from swarmbook.model.phases import PHASES
from swarmbook.model.rundir import RunFolder
from swarmbook.params import Params, changed_in, load_params, params_from_namespace
from swarmbook.params.names import for_cluster
from swarmbook.render.widgets import somebody_watches
from swarmbook.state.active_params import followed
from swarmbook.state.cluster import home

if TYPE_CHECKING:
    from swarmbook.runner.interactive import InteractiveRecord

__all__ = ["open_book", "warm"]

#: What a notebook gives to type.
_BOX = re.compile(r"^```sh\n(.*?)^```", re.DOTALL | re.MULTILINE)
#: The record of this notebook, where a person runs it: one at most.
_records: list[InteractiveRecord] = []


def open_book(phase: str, namespace: MutableMapping[str, Any]) -> Book:
    """Open one phase of the book on the parameters of its notebook.

    Where a person runs the notebook, what its cell leaves at the default comes from the parameter file that all notebooks
    follow; a line says which one that is, and what the cell has changed.

    Example:
        >>> book = open_book("05", globals())  # doctest: +SKIP
        >>> swarm.nodes_table(book)  # doctest: +SKIP

    Args:
        phase: Number of the notebook, such as ``"04"``.
        namespace: The notebook's variables: ``globals()``.

    Returns:
        The book, whose steps the phase's functions take.

    Raises:
        ParameterError: Everything that is wrong with the parameters, in one message.
    """
    earlier = namespace.get("book")
    with border():
        if isinstance(earlier, Book):  # the cell was run again, with other parameters perhaps
            earlier.close()
        by_hand = _by_hand(namespace)
        file = _file_of(namespace) if by_hand else None
        saved = load_params(file) if file else None
        params = params_from_namespace(phase, namespace, saved)
        use_file(os.path.relpath(file, home()) if file and saved and saved.cluster == params.cluster else "")
        if file:
            changed = changed_in(phase, namespace)
            _require_named(file, params, changed, namespace)
            _say(phase, file, params, changed)
        book = Book(phase, params, file=file)
        if somebody_watches():  # a run does without what it takes to draw a board
            from swarmbook.diagnosis import board

            board.watch(params, book.cluster)
        if by_hand:
            _record(phase, book, params)
    return book


def _by_hand(namespace: Mapping[str, Any]) -> bool:
    """Tell whether a notebook server or an editor has started this kernel: a run and papermill give all parameters themselves."""
    named = "JPY_SESSION_NAME" in os.environ or "__vsc_ipynb_file__" in namespace
    return named and RunFolder.of_this_process() is None


def _file_of(namespace: Mapping[str, Any]) -> Path | None:
    default = str(Params.model_fields["cluster"].default)
    return followed(home(), str(namespace.get("cluster", default)), default)


def _require_named(file: Path, params: Params, changed: Mapping[str, Any], namespace: Mapping[str, Any]) -> None:
    """Refuse a word that stands in a cell of another cluster: what destroys or costs is meant for one by name.

    Raises:
        UsageError: The cell confirms, and names another cluster than the file.
    """
    if "confirm" in changed and namespace.get("cluster") != params.cluster:
        raise UsageError(
            f"the parameters cell confirms {changed['confirm']} for cluster {namespace.get('cluster')}, but the parameter file is for cluster {params.cluster}; nothing was changed",
            where=os.path.relpath(file, home()),
            wanted=f'cluster = "{params.cluster}" in the parameters cell',
            next="set cluster in the parameters cell, or leave confirm empty so that the step lists its changes and prompts you",
        )


def _say(phase: str, file: Path, params: Params, changed: Mapping[str, Any]) -> None:
    """Name the file and what the notebook's own cell has in its place; give the page's commands as they are for this cluster."""
    shown = os.path.relpath(file, home())
    line = f"Parameters: {shown} (cluster {params.cluster})"
    if changed:
        line += f"; changed in this notebook: {', '.join(f'{name} = {value!r}' for name, value in changed.items())}"
    parts, plain = [tag("div", line)], [line]
    if boxes := _commands(home() / "notebooks" / PHASES[phase].file, params, shown):
        title = f"The commands on this page, for the cluster {params.cluster}"
        parts.append(tag("details", tag("summary", title), *(tag("pre", box) for box in boxes)))
        plain += [f"{title}:", *boxes]
    display({"text/html": tag("div", *parts, style="opacity: 0.75"), "text/plain": "\n".join(plain)}, raw=True)


def _commands(notebook: Path, params: Params, file: str) -> list[str]:
    """Return what a notebook gives to type, where that is written for another cluster; nothing where it holds as it stands."""
    if not notebook.is_file():
        return []
    try:
        cells = json.loads(read_settled(notebook))["cells"]
    except (OSError, ValueError, LookupError):  # a notebook does not stop for want of these
        return []
    text = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    written, ours = (_BOX.findall(each) for each in (text, for_cluster(text, params.model_dump(), file)))
    return [here.rstrip() for there, here in zip(written, ours) if here != there]


def _record(phase: str, book: Book, params: Params) -> None:
    """Record what is run from now on as a run of this notebook; the one before is sealed."""
    from IPython import get_ipython

    from swarmbook.runner.interactive import InteractiveRecord

    if _records:
        _records.pop().close()
    path = home() / "notebooks" / PHASES[phase].file
    if path.is_file() and (shell := get_ipython()) is not None:
        _records.append(InteractiveRecord(path, (phase, PHASES[phase].name), params, book.cluster, book.transcript))
        _records[-1].listen(shell)


def warm(*numbers: str) -> None:
    """Import what notebooks need: a kernel that is forked from this process has it then.

    Args:
        numbers: Of the notebooks; all by default.
    """
    import docker  # noqa: F401
    import fabric  # noqa: F401
    import pymysql  # noqa: F401

    for module in {step.partition(":")[0] for number in numbers or PHASES for step in PHASES[number].steps}:
        importlib.import_module(f"swarmbook.phases.{module}")
