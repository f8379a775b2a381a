"""Read hosts from the output of ``tofu output -json`` or ``terraform output -json``."""

from __future__ import annotations

import re
from typing import Any

import yaml

from swarmbook.inventory.host import InventoryHost, Problem, Reading

__all__ = ["read_outputs"]

#: By each of ours, what providers and people call it; the first counts.
_KEYS = {
    "address": ("address", "ansible_host", "public_ip", "public_ip_address", "ipv4_address", "access_ip_v4", "ip_address", "ip", "host"),
    "private": ("private_address", "private_ip", "private_ip_address", "ipv4_address_private", "network_ip"),
    "user": ("user", "username", "ssh_user"),
    "port": ("port", "ssh_port"),
    "name": ("name", "hostname"),
}  # fmt: skip


def read_outputs(text: str, only: str = "") -> Reading:
    """Read hosts from outputs; JSON is read as YAML, which knows the lines.

    Args:
        text: The outputs.
        only: Name of the one that holds the hosts; else ``hosts``, or the only one that could.

    Raises:
        yaml.YAMLError: It is no JSON.
    """
    root = yaml.compose(text, Loader=yaml.SafeLoader)
    outputs = {key.value: {k.value: value for k, value in _pairs(node)} for key, node in _pairs(root)}
    values = {name: output["value"] for name, output in outputs.items() if "value" in output}
    if not values:
        return [], [Problem(1, "the file contains no outputs", "tofu output -json > FILE")]
    able = [name for name, node in values.items() if _could_be(node)]
    wanted = only or ("hosts" if "hosts" in values else able[0] if len(able) == 1 else "")
    if wanted not in values:
        several = f"the candidates are {', '.join(able)}" if able else f"no addresses in {', '.join(values)}"
        what = (
            f"there is no output named {only}" if only else f"cannot determine which output lists the hosts: {several}"
        )
        return [], [
            Problem(
                1, what, "select an output with --only OUTPUT; it must be a map such as { sw1 = server.sw1.public_ip }"
            )
        ]
    return _hosts(values[wanted])


def _could_be(node: Any) -> bool:
    """Tell whether an output holds hosts: a map of labels has values, and no addresses."""
    found, _ = _hosts(node)
    return bool(found) and all(re.search("[.:]", host.address) for host in found)


def _hosts(node: Any) -> Reading:
    """Read hosts by name, each an address or an object with one; or a list of objects that have a name."""
    found: list[InventoryHost] = []
    problems: list[Problem] = []
    if isinstance(node, yaml.MappingNode):
        named = [(key.value, value, key.start_mark.line + 1) for key, value in node.value]
    elif isinstance(node, yaml.SequenceNode):
        named = [("", value, value.start_mark.line + 1) for value in node.value]
    else:
        return [], [
            Problem(node.start_mark.line + 1, "this output contains no hosts", "use a map of names to addresses")
        ]
    said: dict[str, Any]
    for name, value, line in named:
        if isinstance(value, yaml.ScalarNode):
            said = {"address": "" if value.tag.endswith(":null") else value.value}
        elif isinstance(value, yaml.MappingNode):
            inner = {key.value: item.value for key, item in value.value if isinstance(item, yaml.ScalarNode) and not item.tag.endswith(":null")}  # fmt: skip
            said = {ours: next((inner[key] for key in theirs if key in inner), "") for ours, theirs in _KEYS.items()}
        else:
            said = {}
        name = name or said.pop("name", "")
        said.pop("name", None)
        if name:
            found.append(InventoryHost(name, line, **said))
        else:
            problems.append(Problem(line, "a host has no name", "use a map as the output: { sw1 = ADDRESS }"))
    return found, problems


def _pairs(node: Any) -> list[tuple[Any, Any]]:
    return list(node.value) if isinstance(node, yaml.MappingNode) else []
