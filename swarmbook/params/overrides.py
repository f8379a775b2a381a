"""Parse ``NAME=VALUE`` overrides."""

from collections.abc import Callable, Iterable
from typing import Any, get_origin

import yaml

from swarmbook.base.inputs import BadInput, compose_yaml
from swarmbook.params.flat import Mistake, yaml_value
from swarmbook.params.schema import Params

#: The command-line option for an override.
OVERRIDE_OPTION = "-p"


def parse_overrides(
    given: Iterable[str], literal: Callable[[str], bool] = lambda _: False
) -> tuple[dict[str, Any], list[Mistake]]:
    """Parse ``NAME=VALUE`` overrides.

    A string parameter takes the value literally, so ``mariadb_version=10.11`` needs no quotes. Other values are parsed
    as YAML, except for the names that ``literal`` selects.

    Returns:
        The values by name, and the mistakes. A mistake never includes the value, which may be a secret.
    """
    values: dict[str, Any] = {}
    mistakes: list[Mistake] = []
    for override in given:
        name, equals, text = override.partition("=")
        if not equals:
            # Do not print an unknown name, because the text may be a secret.
            shown = name if name in Params.model_fields else "NAME=VALUE"
            mistakes.append(
                _mistake(shown, "no value was given", f"use NAME=VALUE, such as {OVERRIDE_OPTION} wait_timeout=600")
            )
        elif name in values:
            mistakes.append(_mistake(name, "given twice", "keep one of the two"))
        else:
            values[name] = text
            if _is_string_parameter(name) or literal(name):
                continue
            try:
                values[name] = yaml_value(compose_yaml(text))
            except BadInput as error:
                del values[name]
                mistakes.append(_mistake(name, error.problem.what, error.problem.fix))
            except yaml.YAMLError:
                del values[name]
                mistakes.append(
                    _mistake(
                        name, "the value cannot be parsed", f"a list is written as {OVERRIDE_OPTION} '{name}=[a, b]'"
                    )
                )
    return values, mistakes


def _mistake(name: str, what: str, fix: str) -> Mistake:
    return Mistake(0, f"{OVERRIDE_OPTION} {name}", what, fix)


def _is_string_parameter(name: str) -> bool:
    field = Params.model_fields.get(name)
    return field is None or not (
        get_origin(field.annotation) is list or field.annotation in (bool, bool | None, int, float)
    )
