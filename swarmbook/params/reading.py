"""Load parameters from a file, a notebook cell or a record, and report all mistakes at once."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from swarmbook.base.codes import Code
from swarmbook.base.errors import ParameterError
from swarmbook.base.inputs import BadInput, listed, read_input
from swarmbook.base.secrets import REFERENCE
from swarmbook.base.text import many, truncate
from swarmbook.model.notebooks import reference
from swarmbook.model.phases import PHASES
from swarmbook.params.checks import Mistake, cross_checks
from swarmbook.params.flat import RETIRED, read_flat
from swarmbook.params.kinds import (
    DESCRIPTIONS,
    suggest_node_name,
)  # fmt: skip
from swarmbook.params.overrides import OPTION, parse_overrides
from swarmbook.params.own import ExtendedParams, declarations, own_mistakes
from swarmbook.params.schema import Params, phase_params
from swarmbook.params.server_settings import as_entries

_PER_RUN = {"confirm", "recover_member", "rotate", "rotate_users", "without"}


def load_params(
    path: str | Path,
    *,
    names_cluster: bool = False,
    given: Iterable[str] = (),
    notebook: str | int | Path | None = None,
) -> Params:
    """Read a parameter file.

    Example:
        >>> load_params("params/lab.yaml").nodes
        ['sw1', 'sw2', 'sw3']

    Args:
        path: A flat YAML file.
        names_cluster: Require the file to name its cluster, as destructive commands do.
        given: Overrides for the file's values, each as ``NAME=VALUE``.
        notebook: A notebook without a number whose parameters are accepted too.

    Returns:
        The parameters, with defaults filled in.

    Raises:
        ParameterError: The file or the overrides are invalid. One message lists all mistakes.
    """
    path = Path(path)
    try:
        text = read_input(path, errors="strict")
    except OSError as error:
        raise ParameterError(
            f"the parameter file cannot be read: {error.strerror}",
            where=str(path),
            next="specify an existing file, such as params/lab.yaml",
            code=Code.PARAMETERS_NOT_READ,
        ) from None
    except BadInput as error:
        raise ParameterError(
            f"the parameter file cannot be read: {error.problem.what}",
            where=f"{path}, line {error.problem.line}" if error.problem.line else str(path),
            next=error.problem.fix,
            code=Code.PARAMETERS_NOT_READ,
        ) from None
    values, lines, mistakes = read_flat(text)
    overrides, override_mistakes = parse_overrides(given)
    values |= overrides
    mistakes += override_mistakes
    if "mariadb_settings" in values:
        values["mariadb_settings"] = as_entries(values["mariadb_settings"])
    if not values and not mistakes:
        mistakes.append(
            Mistake(
                1, "cluster", "the file contains no parameters", "set at least the cluster name, such as cluster: lab"
            )
        )
    elif names_cluster and "cluster" not in values:
        mistakes.append(
            Mistake(
                1,
                "cluster",
                "a destructive command requires an explicit cluster name",
                "set the cluster name, such as cluster: lab",
            )
        )
    params, more = _validate_all(values, [reference(notebook)] if notebook else [], overrides)
    mistakes += [
        replace(m, key=f"{OPTION} {m.key}") if m.key in overrides else replace(m, line=lines.get(m.key, 1))
        for m in more
    ]
    _raise(mistakes, str(path))
    assert params is not None
    return params


def changed_in(phase: str, namespace: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters that a notebook's cell sets to values other than their defaults.

    Args:
        phase: Number of the notebook, such as ``"04"``.
        namespace: The notebook's variables (``globals()``).
    """
    fields = Params.model_fields
    return {
        name: namespace[name]
        for name in phase_params(phase)
        if name in namespace and namespace[name] != fields[name].get_default(call_default_factory=True)
    }


def params_from_namespace(phase: str, namespace: Mapping[str, Any], file: Params | None = None) -> Params:
    """Read parameters from the variables of a notebook's parameters cell.

    Args:
        phase: Number of the notebook, such as ``"04"``.
        namespace: The notebook's variables (``globals()``).
        file: The parameters to use wherever the cell has the default value.

    Raises:
        ParameterError: The values are invalid. One message lists all mistakes.
    """
    names = phase_params(phase)
    values = {name: namespace[name] for name in names if name in namespace}
    if file is not None:
        values = {name: getattr(file, name) for name in names} | changed_in(phase, namespace)
    params, mistakes = _validate(values, values)
    _raise(mistakes, f"the parameters cell of {PHASES[phase].file}")
    assert params is not None
    return params


def mistakes_in(values: Mapping[str, Any]) -> list[Mistake]:
    """List all mistakes in parameter values, given by name. Omitted parameters have their defaults."""
    return _validate_all(values, ())[1]


def params_from_record(values: Mapping[str, Any], source: str, notebooks: Iterable[str] = ()) -> Params:
    """Read the parameters that a run record or a plan has stored.

    Args:
        values: The stored values, by name.
        source: Where they were stored, for the error message.
        notebooks: The notebooks that they are for.

    Raises:
        ParameterError: This version of swarmbook does not accept the values.
    """
    params, mistakes = _validate_all({name: value for name, value in values.items() if name not in RETIRED}, notebooks)
    _raise(mistakes, source)
    assert params is not None
    return params


def differing(kept: Params, given: Params, named: Iterable[str] = ()) -> str:
    """Describe the differences between two sets of parameters, one per line.

    Parameters that apply to a single run, such as ``confirm``, are compared only if they are in ``named``.
    """
    ignored = _PER_RUN - set(named)
    old, new = kept.model_dump(exclude=ignored), given.model_dump(exclude=ignored)
    return "\n".join(
        f"{name}: was {old.get(name, 'the default')!r}, now {new.get(name, 'the default')!r}"
        for name in old | new
        if old.get(name) != new.get(name)
    )


def with_own_values(params: Params, values: Mapping[str, Any]) -> Params:
    """Return the parameters with those of ``values`` that are not built in. The values must be valid already."""
    own = {name: value for name, value in values.items() if name not in Params.model_fields}
    return ExtendedParams.model_construct(**(dict(params) | own)) if own else params


def _validate_all(
    values: Mapping[str, Any], notebooks: Iterable[str], texts: Collection[str] = ()
) -> tuple[Params | None, list[Mistake]]:
    """Validate built-in parameters and those of the user's notebooks, which are read only if a name is unknown."""
    unknown = values.keys() - Params.model_fields.keys() - RETIRED.keys()
    declared = declarations(notebooks, unknown) if unknown else {}
    own = {name: value for name, value in values.items() if name in unknown and name in declared}
    params, mistakes = _validate({name: value for name, value in values.items() if name not in own})
    mistakes += own_mistakes(own, declared, texts)
    return (with_own_values(params, own) if params is not None and not mistakes else None), mistakes


def _raise(mistakes: list[Mistake], source: str) -> None:
    if not mistakes:
        return
    listing = listed([f"{_location(m)}: {m.what}\n    fix: {m.fix}" for m in sorted(mistakes)])
    raise ParameterError(
        f"{many(len(mistakes), 'mistake')} in the parameters; nothing was changed",
        where=source,
        seen=listing,
        next="correct the errors listed above and run again",
    )


def _location(mistake: Mistake) -> str:
    return f"line {mistake.line}: {mistake.key}" if mistake.line else mistake.key


def _validate(
    values: Mapping[str, Any], names: Iterable[str] = Params.model_fields
) -> tuple[Params | None, list[Mistake]]:
    """Validate the parameters in ``names``. The others are at their defaults, as in a notebook's cell."""
    mistakes: list[Mistake] = []
    valid = dict(values)
    try:
        params = Params.model_validate(valid)
    except ValidationError as error:
        for item in error.errors():
            key = str(item["loc"][0])
            valid.pop(key, None)
            mistakes.append(_mistake(key, item))
        try:  # cross-check the remaining values, so that all mistakes are reported at once
            params = Params.model_validate(valid)
        except ValidationError:
            return None, mistakes
    reported = {m.key for m in mistakes}
    mistakes += [
        m
        for m in cross_checks(params, reported | (Params.model_fields.keys() - set(names)))
        if m.key not in reported and m.key in names
    ]
    return (None if mistakes else params), mistakes


def _name_suggestion(key: str, given: str) -> str:
    """Suggest a valid node name in place of a host name; empty if the name is not the problem."""
    name, equals, rest = given.partition("=") if key in ("hosts", "private_addresses") else (given, "", "")
    if key not in ("nodes", "galera_nodes", "wipe_disks", "without", "hosts", "private_addresses") or not name:
        return ""
    if (suggestion := suggest_node_name(name)) == name or (key in ("hosts", "private_addresses") and not rest):
        return ""
    return f"{suggestion}{equals}{rest}; this name is used only by swarmbook, so the host can keep its hostname"


def _mistake(key: str, item: Any) -> Mistake:
    if item["type"] == "extra_forbidden":
        if key in RETIRED:
            return Mistake(0, key, "this parameter is no longer supported", RETIRED[key])
        close = difflib.get_close_matches(key, Params.model_fields, n=1)
        return Mistake(
            0, key, "no such parameter", f"did you mean {close[0]}?" if close else "`swarmbook params` lists them all"
        )
    field = Params.model_fields[key]
    at = "".join(f"[{part}]" for part in item["loc"][1:])
    secret = key == "mariadb_users" or any(getattr(limit, "pattern", "") == REFERENCE for limit in field.metadata)
    # An invalid reference may be the secret itself, so it is not shown.
    actual = "" if secret else f" (seen: {truncate(repr(item['input']), 200)})"
    fix = f"{field.description}; default {field.default!r}"
    if isinstance(item["input"], str) and "pattern" in item.get("ctx", {}):
        fix = _name_suggestion(key, item["input"]) or fix
    expected = DESCRIPTIONS.get(item.get("ctx", {}).get("pattern", ""))
    what = f"not {expected}" if expected else item["msg"].lower()
    return Mistake(0, key, f"{at}{' ' if at else ''}{what}{actual}", fix)
