"""Find the secrets among the parameters of a user's notebook."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.secrets import register_references
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.source_passwords import contains_password, suggests_secret
from swarmbook.params.launch import OPTION_KEY_PREFIX
from swarmbook.params.schema import Params

_TABLE_SUFFIXES = (".csv", ".tsv", ".jsonl", ".ndjson")


def source_warning(source: str) -> str:
    """Return a warning if a cell's source seems to contain a password, which a record would keep."""
    if not contains_password(source):
        return ""
    return "the cell's source seems to contain a password, which the record keeps; change the password, and pass it as a secret"


def secret_warnings(notebook: UserNotebook, values: Mapping[str, Any]) -> list[str]:
    """Return a warning for each of a notebook's values that looks like a secret, and is not passed as one."""
    warnings = []
    # The other cells are steps, which report their own warnings.
    for cell in notebook.cells:
        if "parameters" in cell.tags and (warning := source_warning(cell.source)):
            warnings.append(f"warning: {notebook.path.name}, cell {cell.number}: {warning}")
    for name, value in _named_values(values):
        declared = notebook.parameters.get(name)
        if name in Params.model_fields and not notebook.is_plain:
            continue
        if not suggests_secret(name) or (declared and declared.secret) or not value or value is True:
            continue
        is_reference = str(value).startswith(("env:", "file:"))
        fix = f"use --secret {name}=env:VARIABLE" if notebook.is_plain else f"declare {name}: Secret"
        if not is_reference:
            warnings.append(
                f"warning: {name} looks like a secret, and will be recorded in plain text; to mask it, {fix}"
            )
        elif notebook.is_plain:
            warnings.append(f"warning: {name} receives the reference as text; to pass the secret, {fix}")
    return list(dict.fromkeys(warnings))


def register_notebook_secrets(notebook: UserNotebook | None, stored: Mapping[str, Any], root: Path) -> None:
    """Mask the secrets to which a run's parameters and a notebook's defaults refer.

    For a plain notebook, ``file:`` often names a table, whose first line must stay readable in the output.
    A file's mode tells nothing, because Docker and Kubernetes mount secrets readable by all users.
    """
    defaults = {name: declared.default for name, declared in notebook.parameters.items()} if notebook else {}
    if notebook is None or not notebook.is_plain:
        register_references([stored, defaults], root)
        return
    for name, value in (*_named_values(stored), *_named_values(defaults)):
        is_secret = name in Params.model_fields or name.startswith(OPTION_KEY_PREFIX) or suggests_secret(name)
        if is_secret or not _names_table(value):
            register_references(value, root)


def _names_table(value: object) -> bool:
    """Tell whether a value is a ``file:`` reference to a table whose name does not suggest a secret."""
    if not isinstance(value, str) or not value.startswith("file:"):
        return False
    path = Path(value)
    return path.suffix.lower() in _TABLE_SUFFIXES and not suggests_secret(path.stem)


def _named_values(value: object, name: str = "") -> Iterator[tuple[str, object]]:
    """Yield each scalar in nested values, with its nearest key."""
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield from _named_values(item, str(key))
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from _named_values(item, name)
    else:
        yield name, value
