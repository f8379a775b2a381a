"""Find the secrets among the parameters of a user's notebook."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError
from swarmbook.base.secrets import MASK, can_mask, register, register_references
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.source_passwords import contains_password, register_passwords, suggests_secret
from swarmbook.params.launch import OPTION_KEY_PREFIX
from swarmbook.params.schema import Params
from swarmbook.params.user_notebooks import NOTEBOOK_KEY_PREFIX

_TABLE_SUFFIXES = (".csv", ".tsv", ".jsonl", ".ndjson")
_REFERENCE_PREFIXES = ("env:", "file:")
_URL_PASSWORD = re.compile(
    r"://[^\s/:]*:(?!\d+[?#])(?P<login>[^\s/]+)@|[?&;](?i:password|passwd|pwd)=(?P<query>[^\s&;]+)"
)
_PLACEHOLDER = re.compile(r"\$?\{\w*\}|\$[A-Z_]+|%s|<\w+>|\*+")
#: A number is a secret only under such a name. ``token_budget=1000`` and ``pass=2`` are ordinary values.
_NUMERIC_SECRET_NAME = re.compile(r"(password|passwd|passphrase|secret|token|key|pwd?|_pass)_?\d*$", re.IGNORECASE)


def source_warning(source: str) -> str:
    """Return a warning if a cell's source seems to contain a password that is too short to be masked in outputs."""
    if not contains_password(source):
        return ""
    return "the cell's source seems to contain a password that the record may show; change the password, and pass it as a secret"


def secret_warnings(notebook: UserNotebook, values: Mapping[str, Any]) -> list[str]:
    """Warn about a password in the parameters cell, and about a reference that a plain notebook gets as text."""
    warnings = []
    # The other cells are steps, which report their own warnings.
    for cell in notebook.cells:
        if "parameters" in cell.tags and (warning := source_warning(cell.source)):
            warnings.append(f"warning: {notebook.path.name}, cell {cell.number}: {warning}")
    for name, value in _named_values(values) if notebook.is_plain else ():
        if suggests_secret(name) and str(value).startswith(_REFERENCE_PREFIXES):
            warnings.append(
                f"warning: {name} receives the reference as text; to pass the secret, use --secret {name}=env:VARIABLE"
            )
    return list(dict.fromkeys(warnings))


def literal_secrets(stored: Mapping[str, Any]) -> Iterator[tuple[str, object]]:
    """Yield each secret that a notebook's parameter holds as a value, with that parameter's name.

    A secret is recognized by its name, or as the password in a URL.

    Example:
        >>> list(literal_secrets({"db": {"password": "tulip"}, "url": "mysql://app:rose@db", "token": "env:TOKEN"}))
        [('db', 'tulip'), ('url', 'rose')]
    """
    for key, entry in stored.items():
        if key in Params.model_fields or key.startswith(OPTION_KEY_PREFIX):
            continue
        parameter = key.removeprefix(NOTEBOOK_KEY_PREFIX)
        for name, value in _named_values(entry, parameter):
            if _is_secret_value(name, value):
                yield parameter, value
            for match in _URL_PASSWORD.finditer(value) if isinstance(value, str) else ():
                password = match["login"] or match["query"]
                if not _PLACEHOLDER.fullmatch(password):
                    yield from ((parameter, form) for form in dict.fromkeys((password, unquote(password))))


def _is_secret_value(name: str, value: object) -> bool:
    if not suggests_secret(name) or not value or value is True:
        return False
    if isinstance(value, str):
        return value != "generate" and not value.startswith(_REFERENCE_PREFIXES)
    return bool(_NUMERIC_SECRET_NAME.search(name))


def register_literal_secrets(stored: Mapping[str, Any]) -> None:
    """Mask the secrets that are given as values."""
    for _, secret in literal_secrets(stored):
        register(str(secret))


def require_maskable_secrets(stored: Mapping[str, Any]) -> None:
    """Mask the secrets that are given as values, and refuse those that a record would show.

    Raises:
        UsageError: A secret is a number, is too short, or equals a name that records use.
    """
    unmaskable = [
        name for name, secret in literal_secrets(stored) if not isinstance(secret, str) or not can_mask(secret)
    ]
    if unmaskable:
        raise UsageError(
            "a value looks like a secret, and cannot be masked in the record; nothing was run",
            where=", ".join(dict.fromkeys(unmaskable)),
            wanted="text of at least 6 characters, and not a word that run records use",
            next=f"{_reference_advice(unmaskable[0])}; if the value is not a secret, rename the parameter",
            code=Code.SECRET_UNFIT,
        )
    register_literal_secrets(stored)


def refuse_literal_secrets(stored: Mapping[str, Any], place: str) -> None:
    """Refuse secrets that are given as values, because ``place`` stores its values unmasked.

    Raises:
        UsageError: There is such a secret.
    """
    if names := list(dict.fromkeys(name for name, _ in literal_secrets(stored))):
        raise UsageError(
            f"a value looks like a secret, and {place} would keep it in plain text; nothing was run",
            where=", ".join(names),
            next=_reference_advice(names[0]),
            code=Code.SECRET_UNFIT,
        )


def refuse_masked_values(stored: Mapping[str, Any]) -> None:
    """Refuse to resume a run whose record has masked the value of a notebook's parameter.

    Raises:
        UsageError: There is such a value.
    """
    own = {key: value for key, value in stored.items() if key not in Params.model_fields}
    if names := [key.removeprefix(NOTEBOOK_KEY_PREFIX) for key, value in own.items() if MASK in str(value)]:
        raise UsageError(
            "the run cannot be resumed, because its record does not keep the secrets among its values",
            where=", ".join(names),
            next=f"repeat the original command without --resume; for a run that can resume, {_reference_advice(names[0])}",
        )


def _reference_advice(name: str) -> str:
    return f"use --secret {name}=env:VARIABLE, or in a runbook, declare {name}: Secret and use -p {name}=env:VARIABLE"


def register_notebook_secrets(notebook: UserNotebook | None, stored: Mapping[str, Any], root: Path) -> None:
    """Mask the secrets in a run's parameters and a notebook's code, and those to which parameters and defaults refer.

    For a plain notebook, ``file:`` often names a table, whose first line must stay readable in the output.
    A file's mode tells nothing, because Docker and Kubernetes mount secrets readable by all users.
    """
    register_literal_secrets(stored)
    register_passwords(notebook.sources() if notebook else ())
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
