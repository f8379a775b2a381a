"""The parameters of the user's own notebooks.

A notebook receives only the values that the user gave, never a built-in default. Plans and records store a notebook's
parameters in the same mapping as the built-in parameters. A notebook's parameter gets the key ``notebook.NAME`` if its
name or value could be mistaken for a built-in parameter or default.
"""

import contextlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

import yaml
from pydantic import ConfigDict, TypeAdapter, ValidationError

from swarmbook.base.errors import UsageError
from swarmbook.base.inputs import BadInput, compose_yaml
from swarmbook.model.notebooks import DeclaredParameter, UserNotebook, numbered_notebooks
from swarmbook.model.registry import PHASES
from swarmbook.params.flat import RETIRED_PARAMETERS, Mistake, yaml_value
from swarmbook.params.kinds import SecretReference
from swarmbook.params.launch import OPTION_KEY_PREFIX
from swarmbook.params.schema import Params

NOTEBOOK_KEY_PREFIX = "notebook."
#: The built-in parameters that apply to a run of plain notebooks.
RUN_SETTINGS = ("cluster", "wait_timeout", "on_finish", "on_failure", "runs_store")
#: A runbook always gets these parameters from the run, whatever defaults its parameters cell declares.
_SET_BY_THE_RUN = ("cluster", "confirm")


class ExtendedParams(Params):
    """The built-in parameters, plus the values of the parameters that the user's notebooks declare."""

    # Most commands never use this model, and building it would slow their start.
    model_config = ConfigDict(frozen=True, strict=True, extra="allow", defer_build=True)


def read_user_notebook(reference: str) -> UserNotebook:
    """Read a user's notebook, and check its parameters cell.

    Raises:
        UsageError: The notebook is missing or contains a mistake.
    """
    notebook = UserNotebook(reference)
    for name, declared in () if notebook.is_plain else notebook.parameters.items():
        field = Params.model_fields.get(name)
        if field is not None and not isinstance(declared.default, type(field.default)):
            raise notebook.usage_error(
                f"{name} is a built-in parameter of a different type", next="rename the parameter"
            )
        if field is None and storage_key(name) != name:
            raise notebook.usage_error(f"{name} is reserved, and cannot name a parameter", next="rename the parameter")
        if field is None and (problem := _validation_error(declared, declared.default)):
            raise notebook.usage_error(
                f"the default of {name} is invalid: {problem}", next="correct the parameters cell"
            )
    return notebook


def storage_key(name: str) -> str:
    """Return the storage key for a notebook's parameter. The key never collides with a built-in name."""
    is_taken = name in Params.model_fields or name.startswith(("_", "model_")) or hasattr(Params, name)
    return NOTEBOOK_KEY_PREFIX + name if is_taken or name in RETIRED_PARAMETERS else name


def is_default(name: str, value: object) -> bool:
    """Tell whether a value is the default of a built-in parameter."""
    return name in Params.model_fields and value == Params.model_fields[name].default


def derived_defaults(values: Mapping[str, Any]) -> set[str]:
    """Return the parameters among ``values`` that have the default which follows from the other parameters."""
    derived = Params(**{key: values[key] for key in ("provider", "certificate_days") if key in values})
    return {key for key in ("with_watch", "certificate_renew_days") if values.get(key) == getattr(derived, key)}


def is_valid_built_in(name: str, value: object) -> bool:
    """Tell whether a built-in parameter of this name accepts a value."""
    try:
        Params.model_validate({name: value})
    except ValidationError:
        return False
    return True


def stored_values(params: Params, notebooks: Sequence[UserNotebook], *, defaults: bool = True) -> dict[str, Any]:
    """Return the parameters as a plan or a record stores them, with or without the built-in defaults."""
    values = params.model_dump(exclude={"confirm"})
    given = values.keys() & params.model_fields_set
    for notebook in notebooks:
        for name in sorted(given & notebook.parameters.keys()):
            if is_default(name, values[name]) and (notebook.is_plain or name not in _SET_BY_THE_RUN):
                values.setdefault(NOTEBOOK_KEY_PREFIX + name, values[name])
    if defaults:
        return values
    implied = derived_defaults(values)
    return {
        key: value
        for key, value in values.items()
        if (key in given if key == "cluster" else not (key in implied or is_default(key, value)))
    }


def notebook_values(notebook: UserNotebook, stored: Mapping[str, Any], cluster: str) -> dict[str, Any]:
    """Return the values to inject into a notebook. ``stored`` is the result of :func:`stored_values`."""
    values = {key: value for key, value in stored.items() if key in notebook.parameters and not is_default(key, value)}
    values |= {
        key.removeprefix(NOTEBOOK_KEY_PREFIX): value
        for key, value in stored.items()
        if key not in Params.model_fields and not key.startswith(OPTION_KEY_PREFIX)
    }
    # A plain notebook also gets values that it does not declare, as it would under papermill.
    if notebook.is_plain:
        return values
    return {
        key: value
        for key, value in (values | {"cluster": cluster, "confirm": stored.get("confirm", "")}).items()
        if key in notebook.parameters
    }


def uses_parameter(notebook: UserNotebook, name: str) -> bool:
    """Tell whether a plain notebook declares a parameter or mentions it in its code."""
    return name in notebook.parameters or (name not in RUN_SETTINGS and notebook.mentions(rf"\b{re.escape(name)}\b"))


def parse_papermill_value(text: str, default: object) -> Any:
    """Convert the text of an override as ``papermill -p`` does.

    There are two exceptions. If the default is a string, the text is kept as it is (like ``-r``). If the default is a
    boolean or a collection, the text is parsed as YAML (like ``-y``).

    Example:
        >>> parse_papermill_value("007", None), parse_papermill_value("007", "1"), parse_papermill_value("[a, b]", [])
        (7, '007', ['a', 'b'])
    """
    if text == "None":
        return None
    if isinstance(default, str):
        return text
    if isinstance(default, (bool, list, tuple, dict)):
        with contextlib.suppress(ValueError, yaml.YAMLError):
            return yaml_value(compose_yaml(text))
    for number in (int, float):
        with contextlib.suppress(ValueError):
            return number(text)
    return {"True": True, "False": False}.get(text, text)


def declared_parameters(references: Iterable[str], needed: Collection[str]) -> dict[str, DeclaredParameter]:
    """Return the parameters of these notebooks and of all notebooks numbered 40 to 89, by name.

    Args:
        references: Notebooks that are about to run. Their declarations take precedence.
        needed: The names that are being looked up.

    Raises:
        UsageError: A name in ``needed`` was not found, and one of the notebooks could not be parsed.
    """
    parameters: dict[str, DeclaredParameter] = {}
    broken = None
    for reference in (
        *(str(path) for path in numbered_notebooks()),
        *(name for name in references if name not in PHASES),
    ):
        try:
            parameters |= read_user_notebook(reference).parameters
        except UsageError as error:
            broken = error
    if broken is not None and not parameters.keys() >= set(needed):
        raise broken
    return parameters


def declared_parameter_errors(
    values: dict[str, Any], declared: Mapping[str, DeclaredParameter], texts: Collection[str]
) -> Iterator[Mistake]:
    """Check values against their declarations.

    ``texts`` lists the parameters that were given as text on the command line. Their entries in ``values`` are
    converted to the declared types.
    """
    for name in values:
        declaration = declared[name]
        if name in texts and declaration.type is Any:
            yield from _ambiguity(name, values[name], declaration.default)
            values[name] = parse_papermill_value(values[name], declaration.default)
        elif name in texts and not isinstance(declaration.default, str):
            try:
                values[name] = _parse_typed_text(values[name])
            except BadInput as error:
                yield Mistake(0, name, error.problem.what, error.problem.fix)
                continue
        if problem := _validation_error(declaration, values[name]):
            yield Mistake(0, name, problem, f"the notebook declares {name}: {declaration.type_name}")


def ambiguous_overrides(notebooks: Sequence[UserNotebook], texts: Mapping[str, Any]) -> Iterator[Mistake]:
    """Find the overrides for plain notebooks that YAML would misread, such as ``[010, 011]``."""
    declared = {name: parameter for notebook in notebooks for name, parameter in notebook.parameters.items()}
    for name in texts.keys() & declared.keys():
        yield from _ambiguity(name, texts[name], declared[name].default)


def _ambiguity(name: str, text: str, default: object) -> Iterator[Mistake]:
    if isinstance(default, (list, tuple, dict)):
        try:
            _parse_typed_text(text)
        except BadInput as error:
            yield Mistake(0, name, error.problem.what, error.problem.fix)


def _parse_typed_text(text: str) -> Any:
    """Parse an override as YAML, but read an integer as decimal. Text that is not YAML is returned unchanged."""
    with contextlib.suppress(ValueError):
        return int(text)
    try:
        return yaml_value(compose_yaml(text))
    except yaml.YAMLError:
        return text


def _validation_error(declared: DeclaredParameter, value: object) -> str:
    try:
        TypeAdapter(SecretReference if declared.secret else declared.type).validate_python(value, strict=True)
    except ValidationError as error:
        # The value may be the secret itself, so the message does not quote it.
        if declared.secret:
            return "a secret must be given as generate, env:NAME or file:PATH"
        return f"{error.errors()[0]['msg'].lower()} (actual: {value!r:.100})"
    return ""
