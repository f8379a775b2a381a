"""Convert the 2016 walkthrough's ``swarm.conf`` to parameters, without executing it."""

import re
from collections import ChainMap, deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import yaml

from swarmbook.base.inputs import BadInput

_WORD_PART = r"""'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s'"\\;()&|<>]+"""
_TOKEN = re.compile(rf"[ \t]+|\\\n|#[^\n]*|(?P<token>(?:{_WORD_PART})+|.)", re.DOTALL)
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)
_EXPANSION = re.compile(r"\\(?P<escaped>.)|\$\{(?P<braced>\w+)\}|\$(?P<name>\w+)|[$`]", re.DOTALL)
_MAX_VALUE_LENGTH = 4096
_NOT_A_SETTING = "not a setting"

#: The parameter that corresponds to each setting.
_PARAMETER_BY_SETTING = {
    "datacenter": "datacenter",
    "dns_search_domain": "dns_search_domain",
    "dns_primary": "dns_primary",
    "dns_secondary": "dns_secondary",
    "sl_billing": "sl_billing",
    "sl_cpu": "sl_cpu",
    "sl_memory": "sl_memory",
    "sl_os_disk_size": "sl_os_disk",
    "sl_docker_disk_size": "sl_docker_disk",
    "sl_public_vlan_id": "sl_public_vlan",
    "sl_private_vlan_id": "sl_private_vlan",
    "sl_domain": "sl_domain",
    "sl_region": "sl_region",
    "sl_sshkey_name": "sl_ssh_key_label",
    "sl_ssh_interface": "sl_ssh_interface",
    "mariadb_cluster_name": "mariadb_cluster_name",
    "mariadb_data_path": "mariadb_data_path",
}
_NUMERIC_PARAMETERS = {"sl_cpu", "sl_memory", "sl_os_disk", "sl_docker_disk", "sl_public_vlan", "sl_private_vlan"}
#: Settings that have no counterpart, and why.
_UNSUPPORTED_SETTINGS = {
    "mysql_root_password": "root cannot log in over the network; the password was not copied",
    "sst_password": "state transfers authenticate with certificates; the password was not copied",
    "machine_opts": "docker-machine is not used",
    "sl_extra_args": "slcli is not used; the arguments were not copied",
}


@dataclass(frozen=True)
class ImportedSettings:
    """The result of converting a file.

    Args:
        notes: A note, with the line number, for each setting that was not converted. Values are omitted because they
            may be secrets.
    """

    values: Mapping[str, Any]
    notes: tuple[str, ...] = field(default=())


def convert_settings(text: str, cluster: str) -> ImportedSettings:
    """Convert the text of ``swarm.conf`` or ``swarm.local``. The file has no cluster name, so the caller gives one.

    Example:
        >>> dict(convert_settings("nodelist=( sw0 sw1 sw2 )\\nsl_domain=example.com", "mine").values)["nodes"]
        ['sw0', 'sw1', 'sw2']

    Raises:
        BadInput: A parenthesis is not closed, or a value is too long.
    """
    variables: dict[str, str | list[str]] = {}
    notes = []
    for number, tokens in _statements(text):
        try:
            assigned = _assignments(tokens, variables, number)
        except LookupError as error:
            notes.append(f"line {number}: {error.args[0]}; ignored")
            continue
        for name in assigned:
            if name in _UNSUPPORTED_SETTINGS:
                notes.append(f"line {number}: {name}: {_UNSUPPORTED_SETTINGS[name]}")
            elif name not in _PARAMETER_BY_SETTING and name not in ("nodelist", "sl_disk_type"):
                notes.append(f"line {number}: {name}: no equivalent parameter")
        variables |= assigned
    values: dict[str, Any] = {"cluster": cluster, "provider": "softlayer"}
    names = variables.get("nodelist", "")
    if nodes := (names if isinstance(names, str) else " ".join(names)).split():
        values |= {"nodes": nodes, "swarm_managers": 3 if len(nodes) >= 3 else 1}
    for name, parameter in _PARAMETER_BY_SETTING.items():
        if value := _scalar_value(variables.get(name, "")):
            values[parameter] = int(value) if parameter in _NUMERIC_PARAMETERS and value.isdecimal() else value
    if "sl_disk_type" in variables:
        values["sl_local_disk"] = variables["sl_disk_type"] != "--san"
    return ImportedSettings(values, tuple(notes))


def _statements(text: str) -> Iterator[tuple[int, list[str]]]:
    """Yield the first line and the tokens of each statement."""
    tokens: list[str] = []
    line = first = 1
    depth = 0
    for match in _TOKEN.finditer(f"{text}\n\n"):
        token = match["token"]
        first = first if tokens else line
        line += match[0].count("\n")
        depth = max(0, depth + {"(": 1, ")": -1}.get(token, 0))
        if token not in (None, "\n", ";"):
            tokens.append(token)
        elif token and tokens and not depth:
            yield first, tokens
            tokens = []
    if tokens:
        raise BadInput(first, "a parenthesis is not closed", "add the missing )")


def _assignments(tokens: list[str], variables: dict[str, str | list[str]], line: int) -> dict[str, str | list[str]]:
    """Evaluate a statement of assignments. For any other statement, raise LookupError with the reason."""
    assigned: dict[str, str | list[str]] = {}
    known = ChainMap(assigned, variables)
    exported = tokens[0] == "export"
    rest = deque(tokens[exported:])
    while rest:
        word = rest.popleft()
        match = _ASSIGNMENT.fullmatch(word)
        if match is None:
            if not (exported and word.isidentifier()):
                raise LookupError(_NOT_A_SETTING)
        elif not match[2] and rest and rest[0] == "(":
            rest.popleft()
            assigned[match[1]] = [_expand(token, known, line) for token in iter(rest.popleft, ")")]
        else:
            assigned[match[1]] = _expand(match[2], known, line)
    return assigned


def _expand(word: str, variables: Mapping[str, str | list[str]], line: int) -> str:
    """Remove a word's quotes and substitute its variables, as bash does."""
    size = len(word)

    def substitute(match: re.Match[str]) -> str:
        nonlocal size
        if escaped := match["escaped"]:
            return match[0] if match.string[0] == '"' and escaped not in '$`"\\\n' else escaped.strip("\n")
        if not (name := match["braced"] or match["name"]):
            raise LookupError(_NOT_A_SETTING)
        if name not in variables:
            raise LookupError("uses a variable that the file does not set")
        size += len(_scalar_value(variables[name]))
        return _scalar_value(variables[name]) if size <= _MAX_VALUE_LENGTH else ""

    value = ""
    for part in re.findall(_WORD_PART, word, re.DOTALL):
        text = part if part[0] == "'" else _EXPANSION.sub(substitute, part)
        value += text[1:-1] if part[0] in "'\"" else text
    if size > _MAX_VALUE_LENGTH:
        raise BadInput(line, f"a value is longer than {_MAX_VALUE_LENGTH:,} characters", "shorten or remove the value")
    return value


def _scalar_value(value: str | list[str]) -> str:
    """Return a variable as text; as in bash, an array stands for its first element."""
    return value if isinstance(value, str) else "".join(value[:1])


def render_params(settings: ImportedSettings, source: str) -> str:
    """Render imported settings as a parameter file. ``source`` is the name of the original file."""
    head = [
        f"# Converted from {source}, the settings of the 2016 walkthrough. Review this file, then run swarmbook plan on it.",
        "# To list all parameters with their defaults and descriptions: swarmbook params",
        *(f"# {source}, {note}" for note in settings.notes),
    ]
    return "\n".join(head) + "\n" + yaml.safe_dump(dict(settings.values), sort_keys=False, allow_unicode=True)
