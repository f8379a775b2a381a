"""Read the YAML of the options ``-f`` and ``-y``, with the same results as papermill."""

import ast
import re
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.codes import Code
from swarmbook.base.errors import ParameterError
from swarmbook.base.inputs import BadInput, Problem, compose_yaml, read_input
from swarmbook.params.flat import syntax_mistakes

#: The limits for the values of plain notebooks, which may be long lists of IDs.
MAX_BYTES = 4 << 20
MAX_VALUES = 250_000
#: Dots are allowed, because they are common in the names of R's variables.
PARAMETER_NAME = re.compile(r"[^\W\d][\w.]*")


class _Loader(yaml.SafeLoader):
    """Reads a date as text."""


_Loader.add_constructor("tag:yaml.org,2002:timestamp", _Loader.yaml_constructors["tag:yaml.org,2002:str"])


def unreadable_values(source: object, problem: Problem) -> ParameterError:
    """Build the error for a file or an option whose values cannot be read."""
    return ParameterError(
        f"the values cannot be read: {problem.what}; nothing was run",
        where=f"{source}, line {problem.line}" if problem.line else str(source),
        next=problem.fix,
        code=Code.PARAMETERS_NOT_READ,
    )


def read_value_file(path: Path) -> dict[str, Any]:
    """Read a YAML or JSON file of values.

    Raises:
        ParameterError: The file cannot be read, or is not a mapping from names to values.
    """
    try:
        text = read_input(path, MAX_BYTES)
    except OSError as error:
        raise unreadable_values(path, Problem(0, str(error.strerror), "check the path")) from None
    except BadInput as error:
        raise unreadable_values(path, error.problem) from None
    return parse_values(text, str(path))


def parse_values(text: str, source: str) -> dict[str, Any]:
    """Parse a YAML mapping from names to values.

    Raises:
        ParameterError: The text is invalid. The message omits the text, which may contain a secret.
    """
    try:
        root = compose_yaml(text, MAX_VALUES, max_entries=MAX_VALUES)
        values = None if root is None else _as_injected(_Loader("").construct_document(root))
    except BadInput as error:
        raise unreadable_values(source, error.problem) from None
    except Exception as error:  # PyYAML also raises ValueError, KeyError and others
        mistake = syntax_mistakes(text, error)[0]
        raise unreadable_values(source, Problem(mistake.line, mistake.what, mistake.fix)) from None
    if not values:
        return {}
    if not isinstance(values, dict) or not all(map(PARAMETER_NAME.fullmatch, values)):
        fix = "write one 'name: value' per line, with ordinary spaces"
        raise unreadable_values(source, Problem(0, "not a mapping from parameter names to values", fix))
    return values


def _as_injected(value: Any) -> Any:
    """Return the value that a notebook receives: papermill turns keys, and the types that JSON lacks, into text."""
    if isinstance(value, dict):
        return {_as_text(key): _as_injected(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_as_injected(item) for item in value]
    if value is None or isinstance(value, (bool, int, float)):
        return value
    return _as_text(value)


def _as_text(value: object) -> str:
    # papermill escapes only strings, and puts other values between quotes as they are.
    return value if isinstance(value, str) else str(ast.literal_eval(f'"{value}"'))
