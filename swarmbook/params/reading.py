"""Load parameters from a file, a notebook cell or a record, and report all mistakes at once."""

import difflib
import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, get_args

from pydantic import ValidationError

from swarmbook.base.codes import Code
from swarmbook.base.errors import ParameterError
from swarmbook.base.extensions import Extension
from swarmbook.base.inputs import MAX_BYTES, BadInput, join_truncated, read_input
from swarmbook.base.secrets import REFERENCE_PATTERN
from swarmbook.base.text import format_count, shell_quoted, truncate
from swarmbook.model.notebooks import NotebookSelection, UserNotebook, reference, references
from swarmbook.model.registry import PHASES
from swarmbook.params import papermill_values
from swarmbook.params.flat import RETIRED_PARAMETERS, Mistake, read_flat_yaml
from swarmbook.params.former_defaults import former_default_mistakes
from swarmbook.params.kinds import (
    DESCRIPTIONS,
    suggest_node_name,
)
from swarmbook.params.launch import OPTION_KEY_PREFIX, LaunchOptions
from swarmbook.params.misspellings import misspelt_names, unknown_names
from swarmbook.params.overrides import OVERRIDE_OPTION, parse_overrides
from swarmbook.params.schema import Params, phase_params
from swarmbook.params.standalone import (
    declared_cluster,
    is_provisioned,
    other_runbook_of,
    runs_folder_name,
    shared_name_mistake,
    with_host_names,
)
from swarmbook.params.user_notebooks import (
    NOTEBOOK_KEY_PREFIX,
    ExtendedParams,
    ambiguous_overrides,
    declared_parameter_errors,
    declared_parameters,
    is_default,
    is_valid_built_in,
    parse_papermill_value,
    read_user_notebook,
    storage_key,
    uses_parameter,
)

#: Finds contradictions between the parameters, skipping the named ones.
CROSS_CHECKS: Extension[Callable[[Params, set[str]], Iterable[Mistake]]] = Extension(
    "swarmbook.params.checks:cross_checks"
)

#: Converts each accepted form of `mariadb_settings` to a list.
SETTING_ENTRIES: Extension[Callable[[object], object]] = Extension(
    "swarmbook.params.server_settings:to_setting_entries"
)

_PER_RUN_PARAMETERS = {
    "confirm",
    "recover_member",
    "rotate",
    "rotate_lost_directory",
    "rotate_users",
    "set_aside_compare",
    "set_aside_delete",
    "without",
}


def load_params(
    path: str | Path | None,
    *,
    names_cluster: bool = False,
    given: Iterable[str] = (),
    notebook: NotebookSelection = None,
) -> Params:
    """Read a parameter file.

    Example:
        >>> load_params("params/lab.yaml").nodes
        ['sw1', 'sw2', 'sw3']

    Args:
        path: A flat YAML file; None to run your own notebooks without a file.
        names_cluster: Require the file to name its cluster, as destructive commands do.
        given: Overrides for the file's values, each as ``NAME=VALUE``.
        notebook: The notebooks that will run. Their parameters are accepted too.

    Returns:
        The parameters, with defaults filled in.

    Raises:
        ParameterError: The file or the overrides are invalid. One message lists all mistakes.
    """
    return load_with_values(path, names_cluster=names_cluster, given=given, notebook=notebook, typed={})


def load_with_values(
    path: str | Path | None,
    *,
    given: Iterable[str],
    notebook: NotebookSelection,
    typed: Mapping[str, Any],
    names_cluster: bool = False,
    single_names: Collection[str] = (),
) -> Params:
    """Load parameters like :func:`load_params`, with the ``typed`` values of papermill's options.

    These values override the file, and ``given`` overrides them. For plain notebooks, they set no built-in parameter.
    ``single_names`` lists the parameters that were set by an option of their own, and not by a file.
    """
    names = references(notebook)
    own = [read_user_notebook(name) for name in names if name not in PHASES]
    only_own = bool(own) and len(own) == len(names)
    only_plain = only_own and all(notebook.is_plain for notebook in own)
    max_bytes = papermill_values.MAX_BYTES if only_plain else MAX_BYTES
    text = "" if path is None else _read_file(Path(path), max_bytes)
    values, lines, mistakes = read_flat_yaml(text, papermill_values.MAX_VALUES if only_plain else 0)
    overrides, override_mistakes = parse_overrides(
        given, lambda name: only_plain and any(uses_parameter(notebook, name) for notebook in own)
    )
    mistakes += override_mistakes
    # Refuse an empty file, because it may have been truncated by accident.
    if not (values or overrides or mistakes or path is None or only_plain):
        fix = "set at least the cluster name, such as cluster: lab"
        mistakes.append(Mistake(1, "cluster", "the file contains no parameters", fix))
    elif names_cluster and "cluster" not in values | overrides:
        what = "a destructive command requires an explicit cluster name"
        mistakes.append(Mistake(1, "cluster", what, "set the cluster name, such as cluster: lab"))
    name_mistakes = _name_mistakes(own, values | dict(typed), overrides, single_names) if only_own else []
    if only_plain:
        mistakes += [
            replace(mistake, key=f"{OVERRIDE_OPTION} {mistake.key}") for mistake in ambiguous_overrides(own, overrides)
        ]
        values = _split_plain_notebook_values(own, values, {})
        values |= {storage_key(name): value for name, value in typed.items()}
        values |= _split_plain_notebook_values(own, {}, overrides)
    else:
        values = {**values, **typed, **overrides}
    lines |= dict.fromkeys([*typed, *single_names], 0)
    values = {name: _undo_yaml_coercion(name, value) for name, value in values.items()}
    if only_own:
        params, more = _validate_user_notebook_run(
            values, own, () if only_plain else overrides, has_file=path is not None
        )
    else:
        params, more = _validate_all(values, names, overrides)
    refused = {mistake.key for mistake in name_mistakes}
    more = name_mistakes + [mistake for mistake in more if mistake.key not in refused]
    mistakes += [
        replace(mistake, key=f"{OVERRIDE_OPTION} {mistake.key}")
        if mistake.key in overrides
        else replace(mistake, line=lines.get(mistake.key, 0 if path is None else 1))
        for mistake in more
    ]
    raise_for_mistakes(mistakes, str(path or "the command line"))
    assert params is not None
    return params


def _name_mistakes(
    notebooks: Sequence[UserNotebook],
    values: Collection[str],
    overrides: Collection[str],
    single_names: Collection[str],
) -> list[Mistake]:
    """Find the given names that would have no effect on the user's notebooks."""
    built_in = Params.model_fields.keys() | RETIRED_PARAMETERS.keys()
    single = {name for name in overrides if name not in built_in}
    # For a plain notebook, papermill's options set no built-in parameter.
    only_plain = all(notebook.is_plain for notebook in notebooks)
    single |= {name for name in single_names if only_plain or name not in built_in}
    from_files = [name for name in values if name not in single]
    given = {*values, *overrides, *single_names}
    return unknown_names(single, notebooks) + misspelt_names(from_files, notebooks, given)


def with_launch_options(params: Params, notebooks: NotebookSelection, launch: LaunchOptions) -> Params:
    """Return the parameters, extended with the options that only plain notebooks accept.

    Raises:
        ParameterError: Another kind of notebook is selected, or a secret also has a plain value.
    """
    stored = launch.to_stored()
    if not stored:
        return params
    names = references(notebooks)
    if not names or any(name in PHASES or not read_user_notebook(name).is_plain for name in names):
        raise ParameterError(
            "this option applies only to plain notebooks, which do not call open_book",
            where=", ".join(stored),
            seen="a runbook, which runs in swarmbook's interpreter and in the project directory",
            next=f"remove the option; to pass a secret, declare NAME: Secret and use {OVERRIDE_OPTION} NAME=env:VARIABLE",
        )
    if twice := [name for name in launch.secrets if storage_key(name) in dict(params)]:
        raise ParameterError("a secret also has a plain value", where=", ".join(twice), next="remove the plain value")
    return with_own_values(params, stored)


def _read_file(path: Path, max_bytes: int) -> str:
    if path.suffix == ".ipynb":
        raise ParameterError(
            "a notebook was given in place of the parameter file",
            where=str(path),
            next=f"swarmbook run params/lab.yaml --only {shell_quoted(reference(path))}",
            code=Code.PARAMETERS_NOT_READ,
        )
    try:
        return read_input(path, max_bytes)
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


def _undo_yaml_coercion(name: str, value: Any) -> Any:
    """Undo YAML's reading of an empty value as null, and of the word ``no`` as false."""
    if (field := Params.model_fields.get(name)) is None:
        return value
    if value is None and isinstance(field.default, (str, list)):
        return type(field.default)()
    if value is False and "no" in get_args(field.annotation):
        return "no"
    return SETTING_ENTRIES.load()(value) if name == "mariadb_settings" else value


def _split_plain_notebook_values(
    notebooks: Sequence[UserNotebook], file: Mapping[str, Any], overrides: Mapping[str, Any]
) -> dict[str, Any]:
    """Separate the values for plain notebooks from the built-in parameters.

    A value from the parameter file can be both a notebook's value and a built-in parameter.
    """
    defaults: dict[str, Any] = {}
    for notebook in notebooks:
        defaults |= {name: declared.default for name, declared in notebook.parameters.items()}
    values = {}
    for source in (file, overrides):
        for name, value in source.items():
            is_own = name not in Params.model_fields or any(uses_parameter(notebook, name) for notebook in notebooks)
            if is_own:
                values[storage_key(name)] = (
                    value if source is file else parse_papermill_value(value, defaults.get(name))
                )
            if not is_own or (source is file and is_valid_built_in(name, value)):
                values[name] = value
    return values


def _validate_user_notebook_run(
    values: dict[str, Any], notebooks: Sequence[UserNotebook], texts: Collection[str], *, has_file: bool
) -> tuple[Params | None, list[Mistake]]:
    """Validate the parameters of a run without built-in notebooks, which needs neither ``cluster`` nor ``nodes``."""
    if declared := declared_cluster(notebooks):
        values.setdefault("cluster", declared)
    hosts = with_host_names(values.get("hosts"))
    lists_hosts = bool(hosts) and not values.keys() & {"nodes", "provider"}
    default = Params.model_fields["cluster"].default
    fallback = default if has_file and is_provisioned(default) and not lists_hosts else runs_folder_name(notebooks[0])
    built = is_provisioned(cluster := values.get("cluster", fallback))
    if built and lists_hosts and not all(notebook.is_plain for notebook in notebooks):
        fix = f"give these hosts a name of their own, such as {OVERRIDE_OPTION} cluster=web"
        return None, [Mistake(0, "hosts", f"the cluster {cluster} has its own nodes", fix)]
    if "cluster" not in values and (other := other_runbook_of(cluster, notebooks[0])):
        return None, [shared_name_mistake(cluster, other)]
    source_of_nodes = "hosts" if hosts and "nodes" not in values else "nodes"
    if hosts and not built and is_valid_built_in("hosts", hosts):
        values["hosts"] = hosts
        values.setdefault("nodes", list(dict.fromkeys(entry.partition("=")[0] for entry in hosts)))
    params, mistakes = _validate_all(values, [notebook.reference for notebook in notebooks], texts, cluster)
    return params, [replace(each, key=source_of_nodes) if each.key == "nodes" else each for each in mistakes]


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
    source = f"the parameters cell of {PHASES[phase].file}"
    if file is not None:
        changed = changed_in(phase, namespace)
        raise_for_mistakes(former_default_mistakes(changed, file), source)
        values = {name: getattr(file, name) for name in names} | changed
    params, mistakes = _validate_built_in(values, values)
    raise_for_mistakes(mistakes, source)
    assert params is not None
    return params


def mistakes_in(values: Mapping[str, Any]) -> list[Mistake]:
    """List all mistakes in parameter values, given by name. Omitted parameters have their defaults."""
    return _validate_all(values, ())[1]


def params_from_record(
    values: Mapping[str, Any], source: str, notebooks: Iterable[str] = (), cluster: str = ""
) -> Params:
    """Read the parameters that a run record or a plan has stored.

    Args:
        values: The stored values, by name.
        source: Where they were stored, for the error message.
        notebooks: The notebooks that they are for.
        cluster: The name under which the run is recorded, if the values name no cluster.

    Raises:
        ParameterError: This version of swarmbook does not accept the values.
    """
    given = {
        key: value
        for key, value in values.items()
        if key not in RETIRED_PARAMETERS and (key == "cluster" or not is_default(key, value))
    }
    params, mistakes = _validate_all(given, notebooks, cluster=cluster)
    raise_for_mistakes(mistakes, source)
    assert params is not None
    return params


def runbook_params(notebook: UserNotebook, stored: Mapping[str, Any], variables: Mapping[str, Any]) -> Params:
    """Return ``book.params`` for a runbook: the run's values, overridden by the variables of its parameters cell.

    A notebook may reuse a built-in name with a default that is invalid for the built-in parameter, such as
    ``provider = "stripe"``. That default stays a notebook variable, and is left out of ``book.params``.
    """
    known = Params.model_fields.keys() | declared_parameters([notebook.reference], ()).keys()
    values = {name: value for name, value in stored.items() if name in known}
    for name, value in variables.items():
        if (
            name not in Params.model_fields
            or value != notebook.parameters[name].default
            or is_valid_built_in(name, value)
        ):
            values[name] = value
    return params_from_record(values, f"the parameters of {notebook.path.name}", [notebook.reference])


def differing(kept: Params, given: Params, named: Iterable[str] = ()) -> str:
    """Describe the differences between two sets of parameters, one per line.

    Parameters that apply to a single run, such as ``confirm``, are compared only if they are in ``named``.
    """
    ignored = _PER_RUN_PARAMETERS - set(named)
    old = kept.model_dump(exclude=ignored)
    new = given.model_dump(exclude=ignored)
    return "\n".join(
        f"{name}: was {old.get(name, 'the default')!r}, now {new.get(name, 'the default')!r}"
        for name in old | new
        if _comparable(old, name) != _comparable(new, name)
    )


def _comparable(values: Mapping[str, Any], name: str) -> Any:
    """Return a value in a form in which NaN equals itself."""
    value = values.get(name, values.get(name.removeprefix(NOTEBOOK_KEY_PREFIX)))
    return json.loads(json.dumps(value, default=str), parse_constant=lambda constant: (constant,))


def with_own_values(params: Params, values: Mapping[str, Any]) -> Params:
    """Return the parameters, extended with the user-defined entries of ``values``, which must be valid."""
    own = {storage_key(name): value for name, value in values.items() if name not in Params.model_fields}
    return ExtendedParams.model_construct(set(params.model_fields_set), **(dict(params) | own)) if own else params


def _validate_all(
    values: Mapping[str, Any], notebooks: Iterable[str], texts: Collection[str] = (), cluster: str = ""
) -> tuple[Params | None, list[Mistake]]:
    """Validate the built-in parameters and the parameters of the user's notebooks.

    ``cluster`` is the cluster name to use if the values set none.
    """
    names = list(notebooks)
    only_own = bool(names) and not any(name in PHASES for name in names)
    only_plain = only_own and all(read_user_notebook(name).is_plain for name in names)
    unknown = values.keys() - Params.model_fields.keys() - RETIRED_PARAMETERS.keys()
    unchecked = {
        key: value
        for key, value in values.items()
        if key in unknown and (key.startswith(NOTEBOOK_KEY_PREFIX) or (only_plain and _is_plain_key(key)))
    }
    unknown -= unchecked.keys()
    declared = declared_parameters(names, unknown) if unknown else {}
    own = {name: value for name, value in values.items() if name in unknown and name in declared}
    built_in = {name: value for name, value in values.items() if name not in own and name not in unchecked}
    if "hosts" in built_in and not built_in.keys() & {"nodes", "provider"}:
        built_in["hosts"] = with_host_names(built_in["hosts"])
    # If only the user's notebooks run, cross-check only the given values. The built-in defaults describe a cluster,
    # which these notebooks may not use.
    checked: Collection[str]
    if only_plain:
        checked = ()
    elif only_own:
        checked = built_in
    else:
        checked = Params.model_fields
    params, mistakes = _validate_built_in(({"cluster": cluster} if cluster else {}) | built_in, checked)
    mistakes += declared_parameter_errors(own, declared, texts)
    if params is None or mistakes:
        return None, mistakes
    params.model_fields_set.intersection_update(built_in)
    return with_own_values(params, own | unchecked), mistakes


def _is_plain_key(key: str) -> bool:
    return key.replace(".", "_").isidentifier() or key.startswith(OPTION_KEY_PREFIX)


def raise_for_mistakes(mistakes: list[Mistake], source: str) -> None:
    """Raise a :class:`ParameterError` that lists the mistakes, if there are any."""
    if not mistakes:
        return
    listing = join_truncated(
        [f"{_location(mistake)}: {mistake.what}\n    fix: {mistake.fix}" for mistake in sorted(mistakes)]
    )
    raise ParameterError(
        f"{format_count(len(mistakes), 'mistake')} in the parameters; nothing was changed",
        where=source,
        seen=listing,
        next="correct the errors listed above and run again",
    )


def _location(mistake: Mistake) -> str:
    return f"line {mistake.line}: {mistake.key}" if mistake.line else mistake.key


def _validate_built_in(
    values: Mapping[str, Any], names: Iterable[str] = Params.model_fields
) -> tuple[Params | None, list[Mistake]]:
    """Validate the values, and cross-check only the parameters in ``names``.

    The other parameters are assumed to be at their defaults, as in a notebook's parameters cell.
    """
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
    reported = {mistake.key for mistake in mistakes}
    mistakes += [
        mistake
        for mistake in CROSS_CHECKS.load()(params, reported | (Params.model_fields.keys() - set(names)))
        if mistake.key not in reported and mistake.key in names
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
        if key in RETIRED_PARAMETERS:
            return Mistake(0, key, "this parameter is no longer supported", RETIRED_PARAMETERS[key])
        close = difflib.get_close_matches(key, Params.model_fields, n=1)
        return Mistake(
            0, key, "no such parameter", f"did you mean {close[0]}?" if close else "`swarmbook params` lists them all"
        )
    field = Params.model_fields[key]
    at = "".join(f"[{part}]" for part in item["loc"][1:])
    is_secret = key == "mariadb_users" or any(
        getattr(limit, "pattern", "") == REFERENCE_PATTERN for limit in field.metadata
    )
    # An invalid reference may be the secret itself, so it is not shown.
    actual = "" if is_secret else f" (seen: {truncate(repr(item['input']), 200)})"
    fix = f"{field.description}; default {field.default!r}"
    if isinstance(item["input"], str) and "pattern" in item.get("ctx", {}):
        fix = _name_suggestion(key, item["input"]) or fix
    expected = DESCRIPTIONS.get(item.get("ctx", {}).get("pattern", ""))
    what = f"not {expected}" if expected else item["msg"].lower()
    return Mistake(0, key, f"{at}{' ' if at else ''}{what}{actual}", fix)
