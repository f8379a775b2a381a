"""Validate the parameters that the user's own notebooks declare."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

import yaml
from pydantic import ConfigDict, TypeAdapter, ValidationError

from swarmbook.base.errors import UsageError
from swarmbook.model.notebooks import Declared, OwnNotebook, numbered
from swarmbook.model.phases import PHASES
from swarmbook.params.checks import Mistake
from swarmbook.params.kinds import SecretReference
from swarmbook.params.schema import Params


class ExtendedParams(Params):
    """The built-in parameters, and values for those of the user's notebooks."""

    model_config = ConfigDict(frozen=True, strict=True, extra="allow")


def own_notebook(reference: str) -> OwnNotebook:
    """Read a user's notebook, and check its parameters cell.

    Raises:
        UsageError: The notebook is missing or contains a mistake.
    """
    notebook = OwnNotebook(reference)
    for name, declared in notebook.parameters.items():
        field = Params.model_fields.get(name)
        if field is not None and not isinstance(declared.default, type(field.default)):
            raise notebook.mistake(f"{name} is a built-in parameter of a different type", next="rename the parameter")
        if field is None and (name.startswith(("_", "model_")) or hasattr(Params, name)):
            raise notebook.mistake(f"{name} is reserved, and cannot name a parameter", next="rename the parameter")
        if field is None and (problem := _problem(declared, declared.default)):
            raise notebook.mistake(f"the default of {name} is invalid: {problem}", next="correct the parameters cell")
    return notebook


def declarations(references: Iterable[str], needed: Collection[str]) -> dict[str, Declared]:
    """Return the parameters of these notebooks and of all notebooks numbered 40 to 89, by name.

    Args:
        references: Notebooks that are about to run. Their declarations take precedence.
        needed: The names that are being looked up.

    Raises:
        UsageError: A name was not found, and a notebook that may declare it contains a mistake.
    """
    found: dict[str, Declared] = {}
    broken = None
    for reference in (*(str(path) for path in numbered()), *(each for each in references if each not in PHASES)):
        try:
            found |= own_notebook(reference).parameters
        except UsageError as error:
            broken = error
    if broken is not None and not found.keys() >= set(needed):
        raise broken
    return found


def own_mistakes(values: dict[str, Any], declared: Mapping[str, Declared], texts: Collection[str]) -> Iterator[Mistake]:
    """Check values against their declarations.

    Args:
        values: By name. Those named in ``texts`` are converted in place.
        declared: The declarations.
        texts: Names of the values that were given on the command line.
    """
    for name in values:
        declaration = declared[name]
        if name in texts and not isinstance(declaration.default, str):
            with contextlib.suppress(Exception):  # a text that cannot be parsed is reported below
                values[name] = yaml.safe_load(values[name])
        if problem := _problem(declaration, values[name]):
            yield Mistake(0, name, problem, f"the notebook declares {name}: {declaration.type_name}")


def _problem(declared: Declared, value: object) -> str:
    try:
        TypeAdapter(SecretReference if declared.secret else declared.type).validate_python(value, strict=True)
    except ValidationError as error:
        if declared.secret:  # the value may be the secret itself, so it is not repeated
            return "a secret must be given as generate, env:NAME or file:PATH"
        return f"{error.errors()[0]['msg'].lower()} (actual: {value!r:.100})"
    return ""
