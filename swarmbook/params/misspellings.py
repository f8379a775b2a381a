"""Find the given names that would leave a notebook's parameter at its default."""

import ast
import difflib
import re
from collections.abc import Collection, Iterable, Sequence

from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.python_source import parse_python
from swarmbook.params.flat import Mistake
from swarmbook.params.schema import Params
from swarmbook.params.user_notebooks import RUN_SETTINGS, declared_parameters

_MIN_SIMILARITY = 0.8
#: The first line of the cell that papermill injects.
_INJECTED_HEADER = "# Parameters\n"


def normalized_name(name: str) -> str:
    """Return a name without separators and letter case."""
    return re.sub(r"[\s_-]", "", name).casefold()


def near_miss(name: str, candidates: Iterable[str]) -> str:
    """Return the candidate of which a name is probably a misspelling; empty if there is none.

    Example:
        >>> [near_miss(name, ["dry_run", "year"]) for name in ("dryrun", "yaer", "notes")]
        ['dry_run', 'year', '']
    """
    written = normalized_name(name)
    names = {normalized_name(candidate): candidate for candidate in candidates}
    close = difflib.get_close_matches(written, names, n=1, cutoff=_MIN_SIMILARITY)
    # In a short name, two swapped letters already fall below the cutoff.
    close += [other for other in names if sorted(other) == sorted(written)]
    return names[close[0]] if close else ""


def unknown_names(names: Iterable[str], notebooks: Sequence[UserNotebook]) -> list[Mistake]:
    """Return a mistake for each name that no notebook declares or mentions."""
    only_plain = all(notebook.is_plain for notebook in notebooks)
    candidates = [*_declared_names(notebooks), *(RUN_SETTINGS if only_plain else Params.model_fields)]
    files = ", ".join(notebook.path.name for notebook in notebooks)
    mistakes = []
    for name in names:
        if _is_mentioned(name, notebooks):
            continue
        close = near_miss(name, candidates) or next(iter(difflib.get_close_matches(name, candidates, n=1)), "")
        fix = f"did you mean {close}?" if close else "remove it, or declare it in the notebook's parameters cell"
        if name in Params.model_fields:
            fix = f"to set swarmbook's own parameter, write -p {name}=VALUE"
        mistakes.append(Mistake(0, name, f"no such parameter in {files}", fix))
    return mistakes


def misspelt_names(names: Iterable[str], notebooks: Sequence[UserNotebook], given: Collection[str]) -> list[Mistake]:
    """Return a mistake for each unused name that resembles a parameter which is not in ``given``.

    Other unused names are accepted, because a file often holds the values of several notebooks.
    """
    missing = [name for name in _declared_names(notebooks) if name not in given]
    mistakes = []
    for name in names:
        if name in Params.model_fields:
            continue
        if (intended := near_miss(name, missing)) and not _is_mentioned(name, notebooks):
            mistakes.append(_misspelling(name, intended))
    return mistakes


def injected_names(sources: Sequence[str]) -> list[str]:
    """List the names that papermill has injected. ``sources`` holds the code of the cells executed so far."""
    nodes = ast.walk(parse_python(_injected_cell(sources)))
    return [node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)]


def misspelt_injections(sources: Sequence[str], notebook: UserNotebook | None) -> list[Mistake]:
    """Find the misspelt names among the :func:`injected_names`."""
    given = injected_names(sources)
    injected = _injected_cell(sources)
    other_code = "\n".join(source for source in sources if source != injected)
    known = {*Params.model_fields, *declared_parameters((), ()), *re.findall(r"\w+", other_code)}
    missing = [name for name in (*(notebook.parameters if notebook else ()), *Params.model_fields) if name not in given]
    return [
        _misspelling(name, intended) for name in given if name not in known and (intended := near_miss(name, missing))
    ]


def _injected_cell(sources: Sequence[str]) -> str:
    return next((source for source in reversed(sources) if source.startswith(_INJECTED_HEADER)), "")


def _misspelling(name: str, intended: str) -> Mistake:
    fix = f"did you mean {intended}? If not, set {intended} too"
    return Mistake(0, name, f"no such parameter, and {intended} would keep its default", fix)


def _declared_names(notebooks: Sequence[UserNotebook]) -> list[str]:
    return [name for notebook in notebooks for name in notebook.parameters]


def _is_mentioned(name: str, notebooks: Sequence[UserNotebook]) -> bool:
    return any(name in notebook.parameters or notebook.mentions(rf"\b{re.escape(name)}\b") for notebook in notebooks)
