"""Read hosts from the output of ``tofu output -json`` or ``terraform output -json``."""

from __future__ import annotations

import re
from typing import Any

import yaml

from swarmbook.base.inputs import BadInput, listed
from swarmbook.inventory.host import InventoryHost, Problem, Reading, check_count, fields_of
from swarmbook.inventory.nodes import entries, line_of, text_of


def read_outputs(root: Any, only: str = "") -> Reading:
    """Read hosts from outputs.

    Args:
        root: The parsed document.
        only: The output that lists the hosts; by default ``hosts``, or the only output that contains addresses.

    Raises:
        BadInput: No single output lists the hosts.
    """
    top = entries(root, "the file").items()
    outputs = {name: entries(node, name) for name, (_, node) in top if isinstance(node, yaml.MappingNode)}
    values = {name: _hosts(output["value"][1]) for name, output in outputs.items() if "value" in output}
    if not values:
        raise BadInput(0, "the file contains no outputs", "tofu output -json > FILE")
    able = [name for name, hosts in values.items() if hosts and all(re.search("[.:]", h.address) for h in hosts)]
    wanted = only or ("hosts" if "hosts" in values else able[0] if len(able) == 1 else "")
    if wanted not in values:
        names = listed(able or list(values), ", ")
        several = f"the candidates are {names}" if able else f"no addresses in {names}"
        what = (
            f"there is no output named {only}" if only else f"cannot determine which output lists the hosts: {several}"
        )
        fix = "select an output with --only OUTPUT; it must be a map such as { sw1 = server.sw1.public_ip }"
        raise BadInput(0, what, fix)
    if not values[wanted]:
        return Reading(
            problems=[Problem(0, f"the output {wanted} contains no hosts", "use a map of names to addresses")]
        )
    return Reading(values[wanted])


def _hosts(node: Any) -> list[InventoryHost]:
    """Read a map of names to addresses or objects, or a list of objects that have a name."""
    if isinstance(node, yaml.MappingNode):
        named = [(name, line, value) for name, (line, value) in entries(node, "the output").items()]
    else:
        named = [("", line_of(value), value) for value in node.value] if isinstance(node, yaml.SequenceNode) else []
    check_count(len(named), line_of(node))
    found = []
    for name, line, value in named:
        said: dict[str, Any] = {"name": name, "address": text_of(value) or ""}
        if isinstance(value, yaml.MappingNode):
            texts = {key: text_of(item) for key, (_, item) in entries(value, name).items()}
            keys = [key for key, text in texts.items() if text]
            # In an output, `key` is rarely a file on this computer, and can be the private key itself.
            used = {ours: keys[at] for ours, at in fields_of(keys, named=bool(name)).items() if ours != "key"}
            said |= {ours: texts[key] for ours, key in used.items()}
            said["ignored"] = [f"key {key}" for key, text in texts.items() if text != "" and key not in used.values()]
        found.append(InventoryHost(line=line, **said))
    return found
