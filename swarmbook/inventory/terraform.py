"""Read hosts from the output of ``tofu output -json`` or ``terraform output -json``."""

import re
from typing import Any

import yaml

from swarmbook.base.inputs import BadInput, join_truncated
from swarmbook.inventory.host import (
    HostSelection,
    InventoryHost,
    Problem,
    find_field_positions,
    require_count_within_limit,
)
from swarmbook.inventory.nodes import line_of, mapping_entries, text_of


def read_outputs(root: Any, only: str = "") -> HostSelection:
    """Read hosts from the output named ``only``.

    The default is the output ``hosts``, or else the only output that contains addresses.

    Raises:
        BadInput: No single output lists the hosts.
    """
    top = mapping_entries(root, "the file").items()
    outputs = {name: mapping_entries(node, name) for name, (_, node) in top if isinstance(node, yaml.MappingNode)}
    values = {name: _read_output_hosts(output["value"][1]) for name, output in outputs.items() if "value" in output}
    if not values:
        raise BadInput(0, "the file contains no outputs", "tofu output -json > FILE")
    candidates = []
    for name, hosts in values.items():
        if hosts and all(re.search("[.:]", h.address) for h in hosts):
            candidates.append(name)
    if only:
        chosen = only
    elif "hosts" in values:
        chosen = "hosts"
    elif len(candidates) == 1:
        chosen = candidates[0]
    else:
        chosen = ""
    if chosen not in values:
        names = join_truncated(candidates or list(values), ", ")
        several = f"the candidates are {names}" if candidates else f"no addresses in {names}"
        what = (
            f"there is no output named {only}" if only else f"cannot determine which output lists the hosts: {several}"
        )
        fix = "select an output with --only OUTPUT; it must be a map such as { sw1 = server.sw1.public_ip }"
        raise BadInput(0, what, fix)
    if not values[chosen]:
        return HostSelection(
            problems=[Problem(0, f"the output {chosen} contains no hosts", "use a map of names to addresses")]
        )
    return HostSelection(values[chosen])


def _read_output_hosts(node: Any) -> list[InventoryHost]:
    """Read hosts from one output.

    The output maps host names to addresses or objects, or is a list of objects that each have a name.
    """
    if isinstance(node, yaml.MappingNode):
        named = [(name, line, value) for name, (line, value) in mapping_entries(node, "the output").items()]
    else:
        named = [("", line_of(value), value) for value in node.value] if isinstance(node, yaml.SequenceNode) else []
    require_count_within_limit(len(named), line_of(node))
    hosts = []
    for name, line, value in named:
        fields: dict[str, Any] = {"name": name, "address": text_of(value) or ""}
        if isinstance(value, yaml.MappingNode):
            texts = {key: text_of(item) for key, (_, item) in mapping_entries(value, name).items()}
            keys = [key for key, text in texts.items() if text]
            # Do not import the field `key`. An output's `key` is rarely the path of a local key file, and may be the
            # private key itself.
            used = {
                field: keys[at] for field, at in find_field_positions(keys, named=bool(name)).items() if field != "key"
            }
            fields |= {field: texts[key] for field, key in used.items()}
            fields["ignored"] = [f"key {key}" for key, text in texts.items() if text != "" and key not in used.values()]
        hosts.append(InventoryHost(line=line, **fields))
    return hosts
