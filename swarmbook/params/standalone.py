"""Complete the parameters of a run that has no cluster."""

import hashlib
import os
import re
import unicodedata
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

lazy from anyascii import anyascii

from swarmbook.base.errors import ParameterError
from swarmbook.base.files import write_private
from swarmbook.model.notebooks import UserNotebook
from swarmbook.model.registry import PHASES
from swarmbook.model.rundir import home
from swarmbook.params.flat import Mistake
from swarmbook.params.kinds import suggest_node_name
from swarmbook.params.schema import Params
from swarmbook.params.user_notebooks import RUN_SETTINGS, declared_parameters, is_default, read_user_notebook

_MAX_NAME_LENGTH = 32


def is_provisioned(cluster: object) -> bool:
    """Tell whether the project has a cluster of this name with provisioned nodes."""
    return any(file.parent.name == cluster for file in (home() / "clusters").glob("*/cluster.json"))


def is_standalone(params: Params, references: Iterable[str]) -> bool:
    """Tell whether these notebooks run without a cluster.

    That is the case if the cluster does not exist and the notebooks use no built-in steps. A runbook that only
    lists ``hosts``, without a provider, may use the public steps on those hosts.
    """
    modules = "phases|exercises"
    if not params.hosts or not is_default("provider", params.provider):
        modules += "|provision|swarm|consul|galera"
    imported = rf"\b(swarmbook\.|from swarmbook import (\([^)]*|[^\n#;]*)\b)({modules})\b"
    return not is_provisioned(params.cluster) and not any(
        name in PHASES or read_user_notebook(name).mentions(imported) for name in references
    )


def describes_cluster(params: Params) -> bool:
    """Tell whether the cluster exists, or the user has set a parameter that only a cluster needs."""
    general = {*RUN_SETTINGS, "with_notebooks", "hosts", "ssh_key_file", "ssh_config", "ssh_agent", "ssh_jump"}
    given = (params.model_fields_set & Params.model_fields.keys()) - general
    return is_provisioned(params.cluster) or bool(given and given - declared_parameters((), ()).keys())


def host_names(params: Params) -> list[str]:
    """Return the host names for a run without a cluster: the hosts that ``nodes`` selects, or else all of ``hosts``.

    Raises:
        ParameterError: Two hosts have the same name, or ``nodes`` names a host that is not listed.
    """
    names = [entry.partition("=")[0] for entry in params.hosts]
    is_unset = is_default("nodes", params.nodes) and not set(params.nodes) <= set(names)
    selected = names if is_unset or not names else params.nodes
    if wrong := sorted({name for name in selected if names.count(name) != 1}):
        raise ParameterError(
            f"hosts must have exactly one entry for {', '.join(wrong)}; nothing was changed",
            seen=", ".join(params.hosts),
            next="give each host its own name, as NAME=USER@ADDRESS, and use only these names in nodes",
        )
    return selected


def declared_cluster(notebooks: Sequence[UserNotebook]) -> str:
    """Return the default of ``cluster`` in the first runbook that declares one; empty if none does."""
    return next(
        (
            notebook.parameters["cluster"].default
            for notebook in notebooks
            if not notebook.is_plain and "cluster" in notebook.parameters
        ),
        "",
    )


def runs_folder_name(notebook: UserNotebook) -> str:
    """Return the directory in ``runs/`` for a notebook whose parameters name no cluster."""
    stem = unicodedata.normalize("NFC", re.sub(r"^\d\d_", "", notebook.path.stem))
    if any(map(_is_non_latin, stem)):
        name = _transliterated_name(stem)
    elif notebook.is_plain:
        name = suggest_node_name(stem.replace(".", "-"))
        if len(stem) > _MAX_NAME_LENGTH:
            name = _with_hash(name, stem)
    else:
        # A runbook's generated secrets and host keys are stored under this name, so it must never change.
        name = suggest_node_name(stem)
    return f"{name[:23]}-notebook" if is_provisioned(name) else name


def other_runbook_of(name: str, notebook: UserNotebook) -> str:
    """Return the other runbook whose secrets are stored under a notebook's default name; empty if there is none.

    A runbook that has been moved or deleted no longer counts, so that its successor keeps its secrets.
    """
    if not _is_default_name(name, notebook):
        return ""
    if (file := _owner_file(name)).is_file():
        candidates = [home() / file.read_text("utf-8").removesuffix("\n")]
    else:
        # A folder without that file belongs to the runbook of its oldest record.
        executed = sorted((home() / "runs" / name).glob("*/*.ipynb"))
        candidates = [notebook.path.with_name(path.name) for path in executed]
    for path in dict.fromkeys(filter(Path.is_file, candidates)):
        if path.samefile(notebook.path):
            return ""
        other = UserNotebook(str(path))
        if _is_default_name(name, other) and not declared_cluster([other]):
            return os.path.relpath(path)
    return ""


def shared_name_mistake(name: str, other: str) -> Mistake:
    """Describe a default name that another runbook already uses."""
    return Mistake(
        0,
        "cluster",
        f"the default name {name} belongs to {other}, whose secrets and host keys this notebook would share",
        f'add cluster: str = "NAME" to the parameters cell, or pass -p cluster=NAME; use {name} to share them',
    )


def claim_default_name(name: str, notebook: UserNotebook) -> None:
    """Record that a runbook uses its default name, so that :func:`other_runbook_of` finds it."""
    if _is_default_name(name, notebook) and not other_runbook_of(name, notebook):
        write_private(_owner_file(name), os.path.relpath(notebook.path, home()) + "\n")


def _is_default_name(name: str, notebook: UserNotebook) -> bool:
    return not notebook.is_plain and name == runs_folder_name(notebook)


def _owner_file(name: str) -> Path:
    return home() / "clusters" / name / "runbook"


def _is_non_latin(character: str) -> bool:
    is_letter_or_symbol = character.isalpha() or unicodedata.category(character) == "So"
    return is_letter_or_symbol and "LATIN" not in unicodedata.name(character, "")


def _transliterated_name(stem: str) -> str:
    # Different words can have the same transliteration.
    return _with_hash(suggest_node_name(anyascii(stem)), stem)


def _with_hash(name: str, stem: str) -> str:
    suffix = hashlib.sha256(stem.encode(errors="replace")).hexdigest()[:4]
    return f"{name[:27]}-{suffix}"


def with_host_names(hosts: Any) -> Any:
    """Name each host that is listed only by its address. Invalid values are returned unchanged.

    Example:
        >>> with_host_names(["deploy@web1.example.com", "db=192.0.2.1", "192.0.2.2:2222"])
        ['web1=deploy@web1.example.com', 'db=192.0.2.1', 'n192-0-2-2-2222=192.0.2.2:2222']
    """

    def named(entry: Any) -> Any:
        match = re.fullmatch(r"(?:[^=@]+@)?([^=]+?)(?::(\d+))?", entry) if isinstance(entry, str) else None
        if match is None:
            return entry
        name = suggest_node_name(match[1])
        return f"{name[:26]}-{match[2]}={entry}" if match[2] else f"{name}={entry}"

    return [named(entry) for entry in hosts] if isinstance(hosts, list) else hosts
