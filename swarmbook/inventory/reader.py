"""Convert a list of hosts in any supported format to parameters of the generic provider."""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml

from swarmbook.base.errors import UsageError
from swarmbook.base.text import many
from swarmbook.base.translate import words
from swarmbook.inventory.ansible import read_ini, read_yaml
from swarmbook.inventory.host import InventoryHost, Problem, Reading
from swarmbook.inventory.table import read_table
from swarmbook.inventory.terraform import read_outputs
from swarmbook.params import mistakes_in
from swarmbook.params.kinds import near_name
from swarmbook.ssh.config_parser import look_up

__all__ = ["FORMATS", "read_hosts"]

#: What can be read, by the name that ``--format`` takes.
FORMATS = ("ansible-ini", "ansible-yaml", "outputs", "ssh", "csv")
_ENDINGS = {".json": "outputs", ".csv": "csv", ".tsv": "csv", ".yaml": "ansible-yaml", ".yml": "ansible-yaml"}
_READERS: Mapping[str, Callable[[str], Reading]] = {
    "ansible-ini": read_ini,
    "ansible-yaml": read_yaml,
    "csv": read_table,
}


def read_hosts(path: Path, *, format: str = "", only: str = "") -> dict[str, Any]:
    """Read hosts, and return them as parameters.

    Args:
        path: The list.
        format: One of :data:`FORMATS`; empty to go by the file's ending and its first lines.
        only: Take only these hosts: a name with ``*`` and ``?``, a group, or the name of an output.

    Returns:
        ``provider``, ``nodes``, ``hosts`` and what else the list says, by the parameters' names.

    Raises:
        UsageError: The list cannot be read, or lines of it cannot be used; all of them are named.
    """
    try:
        text = path.read_text(encoding="utf-8-sig")
    except (OSError, UnicodeDecodeError) as error:
        raise UsageError("the list of hosts cannot be read", where=str(path), seen=words(error), next="specify an Ansible inventory, OpenTofu or Terraform outputs, an SSH configuration or a table") from None  # fmt: skip
    format = format or _format_of(path, text)
    try:
        if format == "outputs":
            found, problems = read_outputs(text, only)
        else:
            found, problems = _read_ssh(path, text) if format == "ssh" else _READERS[format](text)
            found = [h for h in found if not only or only in h.groups or fnmatch.fnmatchcase(h.name, only)]
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        found, problems = [], [Problem(mark.line + 1 if mark else 1, "syntax error", f"if the file's format is not {format}, specify the format with --format")]  # fmt: skip
    if not found and not problems:
        problems = [Problem(1, f"the file lists no host{' that matches ' + only if only else ''}", f"if the file's format is not {format}, specify the format with --format")]  # fmt: skip
    values = _parameters(found, problems, by_name=format == "ssh")
    if problems:
        raise UsageError(
            f"{many(len(problems), 'line')} of the host list cannot be used; nothing was written",
            where=str(path),
            seen="\n".join(f"line {p.line}: {p.what}\n    fix: {p.fix}" for p in sorted(set(problems))),
            next="correct these lines, or select hosts with --only NAME",
        )
    return {**values, **({"ssh_config": str(path)} if format == "ssh" else {})}


def _format_of(path: Path, text: str) -> str:
    if path.suffix.lower() in _ENDINGS:
        return _ENDINGS[path.suffix.lower()]
    if text.lstrip().startswith("{"):
        return "outputs"
    if re.search(r"^\s*(Host|Match|Include)\s", text, re.MULTILINE | re.IGNORECASE):
        return "ssh"
    return "ansible-yaml" if re.match(r"(\s*(#.*|---)?\n)*\w+:\s*(#.*)?\n", text) else "ansible-ini"


def _read_ssh(path: Path, text: str) -> Reading:
    """Read the hosts that an SSH configuration names, without those that are only on the way to others."""
    lines = text.splitlines()

    def line_of(name: str) -> int:
        return next((n for n, line in enumerate(lines, 1) if name in line.split()[1:]), 1)  # 1: in an included file

    names = list(dict.fromkeys(look_up(path.absolute(), "-").names))
    ways = [look_up(path.absolute(), name).first("proxyjump") for name in names]
    jumps = {re.sub(r"^.*@|:\d+$", "", hop) for way in ways if way for hop in way.value.split(",")}
    return [InventoryHost(name, line_of(name), name) for name in names if name not in jumps], []


def _parameters(found: Iterable[InventoryHost], problems: list[Problem], *, by_name: bool) -> dict[str, Any]:
    """Return hosts as parameters; note what is wrong with them."""
    hosts: dict[str, InventoryHost] = {}
    addresses: dict[tuple[str, str], str] = {}
    for host in found:
        if not host.name:
            problems.append(Problem(host.line, "a host has no name", "give the host a name"))
            continue
        name = near_name(host.name)
        if name in hosts:
            problems.append(Problem(host.line, f"{host.name}: the name {name} is used twice (first on line {hosts[name].line})", "give each host a unique name"))  # fmt: skip
            continue
        hosts[name] = host
        if not host.address:
            problems.append(Problem(host.line, f"{host.name} has no address", "add its SSH address, such as ansible_host=203.0.113.11"))  # fmt: skip
            continue
        end = (host.address, host.port or "22")
        if end in addresses and not by_name:
            problems.append(
                Problem(
                    host.line,
                    f"{host.name} has the same address as {addresses[end]}",
                    "list each host under one name only",
                )
            )
        addresses.setdefault(end, host.name)
        entry = {"nodes": [name], "hosts": [_entry(name, host)], "private_addresses": _private(name, host)}
        wrong = mistakes_in({**entry, "provider": "generic", "ssh_key_file": "key", "swarm_managers": 1})
        problems += [Problem(host.line, f"{host.name}: {m.what}", m.fix) for m in wrong if m.key in entry]
    values: dict[str, Any] = {"provider": "generic", "nodes": list(hosts)}
    values["hosts"] = [_entry(name, host) for name, host in hosts.items()]
    if private := [entry for name, host in hosts.items() for entry in _private(name, host)]:
        values["private_addresses"] = private
    if len(hosts) < 3:
        values["swarm_managers"] = 1
    for parameter, field in (("ssh_key_file", "key"), ("ssh_jump", "jump")):
        said = {getattr(host, field): host for host in hosts.values()}
        if len(said) > 1:
            other = list(said.values())[1]
            problems.append(Problem(other.line, f"{other.name} has a different {field} from the preceding hosts", "put the per-host settings in an SSH configuration and import that file: --from ~/.ssh/config"))  # fmt: skip
        elif any(said):
            values[parameter] = next(iter(said))
    return values


def _entry(name: str, host: InventoryHost) -> str:
    address = f"[{host.address}]" if ":" in host.address else host.address
    return f"{name}={host.user + '@' if host.user else ''}{address}{':' + host.port if host.port not in ('', '22') else ''}"


def _private(name: str, host: InventoryHost) -> list[str]:
    return [f"{name}={host.private}"] if host.private and host.private != host.address else []
