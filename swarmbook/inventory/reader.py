"""Convert a list of hosts in any supported format to parameters of the generic provider."""

import fnmatch
import ipaddress
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import describe_error
from swarmbook.base.inputs import BadInput, join_truncated, read_input
from swarmbook.base.text import format_count
from swarmbook.inventory.ansible import list_inventory, read_listing
from swarmbook.inventory.host import MAX_NODES, HostSelection, InventoryHost, Problem, require_count_within_limit
from swarmbook.inventory.nodes import mapping_entries, parse_document
from swarmbook.inventory.table import read_table
from swarmbook.inventory.terraform import read_outputs
from swarmbook.params import mistakes_in
from swarmbook.params.kinds import suggest_node_name
from swarmbook.ssh.config_parser import read_host_config

#: The values of ``--format``.
FORMATS = ("ansible-ini", "ansible-yaml", "outputs", "ssh", "csv")
_FORMAT_BY_EXTENSION = {
    ".json": "outputs",
    ".csv": "csv",
    ".tsv": "csv",
    ".yaml": "ansible-yaml",
    ".yml": "ansible-yaml",
}
_MAX_BYTES = 4 << 20


def read_hosts(
    path: Path, *, format: str = "", only: str = "", note: Callable[[str], object] = lambda _: None
) -> dict[str, Any]:
    """Read a list of hosts, and return the parameters ``provider``, ``nodes``, ``hosts`` and any others it implies.

    Args:
        format: One of :data:`FORMATS`; empty to detect it from the file's extension and first lines.
        only: Selects the hosts: a name with ``*`` and ``?``, a group, or the name of an output.
        note: Receives a message for each part of the input that is not imported.

    Raises:
        UsageError: The file cannot be read, or has invalid lines.
    """
    try:
        text = read_input(path, _MAX_BYTES)
        format = format or _format_of(path, text)
        reading = _read_selection(path, text, format, only, note)
    except OSError as error:
        raise UsageError(
            "the list of hosts cannot be read",
            where=str(path),
            seen=describe_error(error),
            next="specify an Ansible inventory, OpenTofu or Terraform outputs, an SSH configuration or a table",
        ) from None
    except BadInput as error:
        reading = HostSelection(problems=[error.problem])
    selected = reading.hosts
    problems = reading.problems
    if len(selected) > MAX_NODES:
        what = f"more than {MAX_NODES} hosts are selected, which is the limit for a cluster"
        selected = []
        problems = [Problem(0, what, "select the cluster's hosts with --only NAME")]
    elif not selected and not problems:
        what = f"the file lists no host{' that matches ' + only if only else ''}"
        problems = [Problem(0, what, f"if the file's format is not {format}, specify the format with --format")]
    problems += [problem for host in selected for problem in host.problems]
    values = _to_parameters(selected, problems, by_name=format == "ssh")
    if problems:
        raise UsageError(
            f"{format_count(len(set(problems)), 'problem')} in the host list; nothing was written",
            where=str(path),
            seen=join_truncated(sorted(set(problems))),
            next="correct the file and run the command again" + ("" if only else ", or select hosts with --only NAME"),
        )
    if ignored := list(dict.fromkeys(name for host in selected for name in host.ignored)):
        note(f"ignored: {join_truncated(ignored, ', ')}")
    if renamed := [f"{host.name} as {suggest_node_name(host.name)}" for host in selected if not host.name.isascii()]:
        note(f"node names must be ASCII; imported {join_truncated(renamed, ', ')}")
    return {**values, **({"ssh_config": str(path)} if format == "ssh" else {})}


def _format_of(path: Path, text: str) -> str:
    if path.suffix.lower() in _FORMAT_BY_EXTENSION:
        return _FORMAT_BY_EXTENSION[path.suffix.lower()]
    first = re.search(r"^[ \t]*(?!---)([^\s#;].*)", text, re.MULTILINE)
    line = first[1] if first else ""
    if line.startswith("{"):
        return "outputs"
    if re.search(r"^[ \t]*(Host|Match|Include)[ \t=](?![ \t]*ansible_)", text, re.MULTILINE | re.IGNORECASE):
        return "ssh"
    if re.fullmatch(r"[\w.-]+:\s*([#&].*)?", line):
        return "ansible-yaml"
    return "csv" if re.match(r"[^=#\[]*[,;|]|sep=", line) else "ansible-ini"


def _read_selection(path: Path, text: str, format: str, only: str, note: Callable[[str], object]) -> HostSelection:
    """Return the selected hosts. A JSON file contains outputs, an Ansible inventory or Ansible's list of one."""
    if format == "ssh":
        return _read_ssh(path.absolute(), only)
    if format == "csv":
        return read_table(text, only)
    if format == "ansible-ini":
        return read_listing(list_inventory(path, text, "ini", note), only)
    # Parsing enforces the size limits, and refuses a repeated top-level key, of which Ansible would keep the last.
    root = parse_document(text)
    top = mapping_entries(root, "the file")
    if "_meta" in top:
        return read_listing(text, only)
    if format == "outputs" and not any(
        isinstance(node, yaml.MappingNode) and {"hosts", "children"} & mapping_entries(node, name).keys()
        for name, (_, node) in top.items()
        if name != "outputs"
    ):
        return read_outputs(root, only)
    return read_listing(list_inventory(path, text, "yaml", note), only)


def _read_ssh(path: Path, only: str) -> HostSelection:
    """Read the hosts that an SSH configuration names, omitting those that serve as jump hosts."""
    lines = read_host_config(path, "-").host_lines
    require_count_within_limit(len(lines), 0)
    names = fnmatch.filter(lines, only or "*")
    # Refuse early: this many entries exceed the host limit even if half of them are jump hosts.
    if len(names) > 2 * MAX_NODES:
        return HostSelection([InventoryHost(name, lines[name]) for name in names])
    configured = [read_host_config(path, name) for name in names]
    proxies = [proxy.value for entry in configured if (proxy := entry.first("proxyjump"))]
    jumps = {re.sub(r"^.*@|:\d+$", "", hop) for proxy in proxies for hop in proxy.split(",")}
    return HostSelection(
        [
            InventoryHost(e.name, lines[e.name], e.name, ignored=e.ignored_keywords)
            for e in configured
            if e.name not in jumps
        ]
    )


def _to_parameters(selected: Iterable[InventoryHost], problems: list[Problem], *, by_name: bool) -> dict[str, Any]:
    """Convert hosts to parameters, and append their errors to ``problems``."""
    hosts: dict[str, InventoryHost] = {}
    addresses: dict[tuple[str, str], str] = {}
    for host in selected:
        if not host.name:
            problems.append(Problem(host.line, "a host has no name", "give the host a name"))
            continue
        name = suggest_node_name(host.name)
        if name in hosts:
            first = f"on line {hosts[name].line}" if host.line else f"by {hosts[name].name}"
            problems.append(
                Problem(
                    host.line,
                    f"{host.name}: the name {name} is used twice (first {first})",
                    "give each host a unique name",
                )
            )
            continue
        hosts[name] = host
        if not host.address:
            problems.append(
                Problem(host.line, f"{host.name} has no address", "add its SSH address, such as 203.0.113.11")
            )
            continue
        if re.fullmatch("[0-9.]+", host.address) and not by_name:
            try:
                ipaddress.IPv4Address(host.address)
            except ValueError:
                what = f"{host.name}: {host.address} is not an IPv4 address"
                problems.append(
                    Problem(host.line, what, "write four numbers without leading zeros, such as 203.0.113.11")
                )
        if not re.fullmatch("([1-9][0-9]*)?", host.port):
            problems.append(
                Problem(host.line, f"{host.name}: {host.port} is not a port", "write a number such as 2222")
            )
            continue
        endpoint = (host.address, host.port or "22")
        if endpoint in addresses and not by_name:
            problems.append(
                Problem(
                    host.line,
                    f"{host.name} has the same address as {addresses[endpoint]}",
                    "list each host under one name only",
                )
            )
        addresses.setdefault(endpoint, host.name)
        entry = {
            "nodes": [name],
            "hosts": [_hosts_entry(name, host)],
            "private_addresses": _private_address_entries(name, host),
            "ssh_jump": host.jump,
        }
        mistakes = mistakes_in({**entry, "provider": "generic", "ssh_key_file": "key", "swarm_managers": 1})
        problems += [Problem(host.line, f"{host.name}: {m.what}", m.fix) for m in mistakes if m.key in entry]
    values: dict[str, Any] = {"provider": "generic", "nodes": list(hosts)}
    values["hosts"] = [_hosts_entry(name, host) for name, host in hosts.items()]
    if private := [entry for name, host in hosts.items() for entry in _private_address_entries(name, host)]:
        values["private_addresses"] = private
    if len(hosts) < 3:
        values["swarm_managers"] = 1
    for parameter, field in (("ssh_key_file", "key"), ("ssh_jump", "jump")):
        by_value = {getattr(host, field): host for host in hosts.values()}
        if len(by_value) > 1:
            other = list(by_value.values())[1]
            problems.append(
                Problem(
                    other.line,
                    f"{other.name} has a different {field} from the preceding hosts",
                    "put the per-host settings in an SSH configuration and import that file: --from ~/.ssh/config",
                )
            )
        elif any(by_value):
            values[parameter] = next(iter(by_value))
    return values


def _hosts_entry(name: str, host: InventoryHost) -> str:
    address = (
        f"[{host.address.strip('[]')}]" if host.address.count(":") > 1 and "]:" not in host.address else host.address
    )
    return f"{name}={host.user + '@' if host.user else ''}{address}{':' + host.port if host.port not in ('', '22') else ''}"


def _private_address_entries(name: str, host: InventoryHost) -> list[str]:
    return [f"{name}={host.private}"] if host.private and host.private != host.address else []
