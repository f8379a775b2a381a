"""Read an Ansible inventory through ``ansible-inventory --list``, or read that command's saved output."""

import fnmatch
import json
import os
import re
import subprocess
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from swarmbook.base.errors import UsageError
from swarmbook.base.inputs import BadInput
from swarmbook.base.text import shell_quoted, truncate
from swarmbook.inventory.host import HostSelection, InventoryHost, Problem, require_count_within_limit

#: Ansible 2.14 needs about 20 s for 10,000 hosts.
_TIMEOUT_S = 120
#: The Ansible variables that can supply each field of a host, in the order of precedence of Ansible's SSH plugin.
_VARIABLES_BY_FIELD = {
    "address": ("ansible_ssh_host", "ansible_host"),
    "user": ("ansible_ssh_user", "ansible_user"),
    "port": ("ansible_ssh_port", "ansible_port"),
    "key": ("ansible_ssh_private_key_file", "ansible_private_key_file"),
}
_SSH_ARGUMENT_VARIABLES = ("ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args")
_IMPORTED_VARIABLES = {*sum(_VARIABLES_BY_FIELD.values(), _SSH_ARGUMENT_VARIABLES), "ansible_connection"}
_JUMP_OPTION = re.compile(r"""(?<!\S)(?:-J\s*|-o\s*['"]?(?i:ProxyJump)[= ]+)['"]?(?P<jump>[^\s'"]+)['"]?""")
_SSH_CONNECTION_TYPES = ("ssh", "smart", "paramiko", "paramiko_ssh")


def list_inventory(path: Path, text: str, plugin: str, note: Callable[[str], object]) -> str:
    """Return the output of ``ansible-inventory --list`` for an inventory file, whose decoded content is ``text``.

    Args:
        plugin: ``ini`` or ``yaml``. No other plugin is enabled, so no inventory script runs.
        note: Receives Ansible's warnings.

    Raises:
        UsageError: Ansible is not installed, or cannot read the inventory.
    """
    own_command = f"ansible-inventory -i {shell_quoted(path)} --list"
    environment = {
        **os.environ,
        "ANSIBLE_INVENTORY_ENABLED": plugin,
        "ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED": "1",
        "ANSIBLE_INVENTORY_EXPORT": "0",
        "ANSIBLE_FORCE_COLOR": "0",
        "PYTHONWARNINGS": "ignore",
    }
    with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
        # Ansible gets a copy, because it reads only UTF-8 without a byte order mark. With --playbook-dir, it still
        # finds group_vars and host_vars next to the original.
        copy = Path(folder, f"inventory.{plugin}")
        copy.write_text(text, "utf-8")
        command = ["ansible-inventory", "-i", str(copy), "--playbook-dir", str(path.absolute().parent), "--list"]
        try:
            result = subprocess.run(
                command,
                env=environment,
                input="",
                capture_output=True,
                encoding="utf-8",
                errors="replace",
                timeout=_TIMEOUT_S,
                check=False,
            )
        except FileNotFoundError:
            raise UsageError(
                "reading an Ansible inventory requires the program ansible-inventory",
                where=str(path),
                next="install ansible-core, or import the output of `ansible-inventory --list` from another computer; "
                "if the file is not an Ansible inventory, specify its --format",
            ) from None
        except subprocess.TimeoutExpired:
            what = f"Ansible did not read the inventory within {_TIMEOUT_S} s"
            raise UsageError(what, where=str(path), next=f"import the output of: {own_command}") from None
    messages = truncate(" ".join(result.stderr.replace(str(copy), str(path)).split()), 700)
    if result.returncode:
        raise UsageError(
            "Ansible cannot read the inventory",
            where=str(path),
            seen=messages,
            next="correct the file, or specify another --format; "
            f"for a dynamic inventory or a vault, import the output of: {own_command}",
        )
    if messages:
        note(f"ansible-inventory: {messages}")
    return result.stdout


def read_listing(text: str, only: str) -> HostSelection:
    """Select hosts by group or name from the output of ``ansible-inventory --list``.

    Raises:
        BadInput: The text is not such output, or lists too many hosts.
    """
    fix = "import the output of `ansible-inventory -i FILE --list`, without --export or --yaml"
    try:
        # Ansible wraps the strings from dynamic inventories in an object.
        groups = json.loads(text, object_hook=lambda value: value.get("__ansible_unsafe", value))
        variables = groups.pop("_meta")["hostvars"]
        if any(group.get("vars") for group in groups.values()):
            raise BadInput(0, "the groups' variables have not been applied to the hosts", fix)
        names = _hosts_of(groups, ["all", *groups])
        require_count_within_limit(len(names), 0)
        selected = {*_hosts_of(groups, [only]), *fnmatch.filter(names, only or "*")}
        return HostSelection([_resolve_host(name, variables.get(name, {})) for name in names if name in selected])
    except json.JSONDecodeError, AttributeError, LookupError, TypeError:
        raise BadInput(0, "the file is not a list from ansible-inventory", fix) from None


def _hosts_of(groups: Mapping[str, Any], roots: list[str]) -> list[str]:
    """List the hosts of these groups and their descendants, in the inventory's order."""
    hosts: list[str] = []
    visited = set()
    pending = roots[::-1]
    while pending:
        name = pending.pop()
        if name in groups and name not in visited:
            visited.add(name)
            hosts += groups[name].get("hosts", [])
            pending += reversed(groups[name].get("children", []))
    return list(dict.fromkeys(hosts))


def _resolve_host(name: str, variables: Mapping[str, Any]) -> InventoryHost:
    """Convert a host's variables to its connection settings."""
    problems = []

    def literal(*keys: str) -> str:
        key = next((key for key in keys if variables.get(key) is not None), "")
        value = variables.get(key, "")
        fix = f"give {key} a literal value"
        if isinstance(value, dict | list):
            what = f"{key} is encrypted, or is not a single value"
        elif re.search(r"\{[{%]", str(value)):
            what = f"the template {value} cannot be evaluated"
        elif key not in _SSH_ARGUMENT_VARIABLES and re.search(r"\s[#;]", str(value)):
            what = f"Ansible reads the comment as a part of the value of {key}"
            fix = "move the comment to a line of its own"
        else:
            return str(value).strip()
        problems.append(Problem(0, f"{name}: {what}", fix))
        return ""

    if (connection := literal("ansible_connection")) and connection.rpartition(".")[2] not in _SSH_CONNECTION_TYPES:
        what = f"{name} uses the connection type {connection}"
        problems.append(Problem(0, what, "only SSH connections are supported"))
    ignored = [f"variable {key}" for key in variables if key not in _IMPORTED_VARIABLES]
    jump = ""
    for key in _SSH_ARGUMENT_VARIABLES:
        arguments = literal(key)
        if match := _JUMP_OPTION.search(arguments):
            jump = jump or match["jump"]
        elif "proxy" in arguments.lower():
            what = f"{name}: unsupported proxy option: {arguments}"
            problems.append(Problem(0, what, "specify the jump host as -J HOST"))
        if _JUMP_OPTION.sub("", arguments).strip():
            ignored.append(f"options in {key} other than the jump host")
    address, user, port, key = (literal(*keys) for keys in _VARIABLES_BY_FIELD.values())
    return InventoryHost(
        name=name,
        line=0,
        address=address or name,
        user=user,
        port=port,
        key=key,
        jump="" if jump == "none" else jump,
        problems=problems,
        ignored=ignored,
    )
