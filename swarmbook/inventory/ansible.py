"""Read an Ansible inventory.

Variables of groups count as they do in Ansible: a group's go before its parent's, a host's before all. What is in
``host_vars`` and ``group_vars`` is not read; ``ansible-inventory --list --yaml --export`` writes all into one file.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import yaml

from swarmbook.inventory.host import InventoryHost, Problem, Reading

__all__ = ["read_ini", "read_yaml"]

_SECTION = re.compile(r"\[(?P<group>[^\]:]+)(?::(?P<kind>\w+))?\]\s*(?:[#;].*)?")
_RANGE = re.compile(r"\[(?P<first>\w+):(?P<last>\w+)(?::(?P<step>\d+))?\]")
#: By each of ours, the variables that say it; the first counts.
_VARIABLES = {
    "address": ("ansible_host", "ansible_ssh_host"),
    "user": ("ansible_user", "ansible_ssh_user"),
    "port": ("ansible_port", "ansible_ssh_port"),
    "key": ("ansible_ssh_private_key_file", "ansible_private_key_file"),
}
_ARGUMENTS = ("ansible_ssh_common_args", "ansible_ssh_extra_args")
_JUMP = re.compile(r"(?:-J\s*|-o\s*ProxyJump[= ])(?P<jump>[^\s,]+)")
_MOST = 1000  # hosts of a range
Variables = dict[str, tuple[str, int]]


@dataclass
class _Group:
    hosts: dict[str, int] = field(default_factory=dict)  # with the line that names each
    variables: Variables = field(default_factory=dict)
    children: list[str] = field(default_factory=list)


@dataclass
class _Inventory:
    groups: dict[str, _Group] = field(default_factory=lambda: {"all": _Group()})
    hosts: dict[str, Variables] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)

    def group(self, name: str) -> _Group:
        return self.groups.setdefault(name, _Group())

    def add(self, group: str, name: str, line: int, variables: Variables) -> None:
        hosts = self.group(group).hosts
        if name in hosts:
            self.problems.append(
                Problem(line, f"{name} is listed twice (first on line {hosts[name]})", "remove the duplicate")
            )
            return
        hosts[name] = line
        known = self.hosts.setdefault(name, {})
        for key, (value, _) in variables.items():  # a host may be in several groups; what is said of it has to agree
            if key in known and known[key][0] != value:
                before, at = known[key]
                self.problems.append(
                    Problem(line, f"{name}: {key} is {value} here, but {before} on line {at}", "keep one of the two")
                )
        self.hosts[name] = {**variables, **known}

    def reading(self) -> Reading:
        found = []
        for name, own in self.hosts.items():
            groups = [group for group in self.groups if name in self._members(group)]
            said: Variables = {}
            for group in sorted(groups, key=lambda group: (self._depth(group), group)):
                said.update(self.groups[group].variables)
            said.update(own)
            line = min(group.hosts[name] for group in self.groups.values() if name in group.hosts)
            found.append(self._listed(name, line, said, tuple(group for group in groups if group != "all")))
        return found, self.problems

    def _members(self, group: str, seen: frozenset[str] = frozenset()) -> set[str]:
        if group == "all":
            return set(self.hosts)
        known = self.groups.get(group, _Group())
        below = [self._members(child, seen | {group}) for child in known.children if child not in seen]
        return set(known.hosts).union(*below)

    def _depth(self, group: str, seen: frozenset[str] = frozenset()) -> int:
        above = [name for name, known in self.groups.items() if group in known.children and name not in seen]
        return 0 if group == "all" else 1 + max((self._depth(name, seen | {group}) for name in above), default=0)

    def _listed(self, name: str, line: int, said: Variables, groups: tuple[str, ...]) -> InventoryHost:
        values = {ours: next((said[v] for v in theirs if v in said), ("", line)) for ours, theirs in _VARIABLES.items()}
        connection, at = said.get("ansible_connection", ("ssh", line))
        if connection not in ("ssh", "smart", "paramiko", "paramiko_ssh", "ansible.builtin.ssh"):
            self.problems.append(
                Problem(at, f"{name} uses the connection type {connection}", "only SSH connections are supported")
            )
        jump = ""
        for arguments, at in (said[key] for key in _ARGUMENTS if key in said):
            if match := _JUMP.search(arguments):
                jump = match["jump"]
            elif "Proxy" in arguments:
                self.problems.append(
                    Problem(at, f"{name}: unsupported proxy option: {arguments}", "specify the jump host as -J HOST")
                )
        for ours, (value, at) in values.items():
            if "{{" in value:
                self.problems.append(
                    Problem(at, f"{name}: the template {value} cannot be evaluated", f"give its {ours} as a literal value, or use `ansible-inventory --list --yaml --export`")
                )  # fmt: skip
        # A name with a dot is an address; one without is only what the inventory calls it.
        address = values["address"][0] or (name if re.search(r"[.:]", name) else "")
        return InventoryHost(
            name, line, address, values["user"][0], values["port"][0], values["key"][0], jump=jump, groups=groups
        )


def read_ini(text: str) -> Reading:
    """Read an inventory in INI's format."""
    inventory = _Inventory()
    group, kind = "ungrouped", ""
    for line, raw in enumerate(text.splitlines(), 1):
        written = raw.strip()
        if not written or written[0] in "#;":
            continue
        if written.startswith("[") and (section := _SECTION.fullmatch(written)):
            group, kind = section["group"].strip(), section["kind"] or ""
            inventory.group(group)
            if kind not in ("", "vars", "children"):
                inventory.problems.append(
                    Problem(line, f"[{group}:{kind}] is not a valid section", "use :vars or :children")
                )
            continue
        if kind == "vars":
            name, equals, value = written.partition("=")
            if not equals:
                inventory.problems.append(Problem(line, "not a variable assignment", "write NAME=VALUE"))
            inventory.group(group).variables[name.strip()] = (value.strip().strip("'\""), line)
            continue
        try:
            first, *rest = shlex.split(written, comments=True)
        except ValueError as error:
            inventory.problems.append(Problem(line, f"syntax error: {error}", "add the closing quote"))
            continue
        if kind == "children":
            inventory.group(group).children.append(first)
            inventory.group(first)
            continue
        if strangers := [word for word in rest if "=" not in word]:
            inventory.problems.append(
                Problem(
                    line,
                    f"{strangers[0]!r} is not a variable assignment",
                    "write one host per line, followed by NAME=VALUE pairs",
                )
            )
            continue
        variables = {name: (value, line) for name, _, value in (word.partition("=") for word in rest)}
        for name in _expanded(first, line, inventory.problems):
            inventory.add(group, name, line, variables)
    return inventory.reading()


def _expanded(pattern: str, line: int, problems: list[Problem]) -> Iterator[str]:
    """Yield the names that a pattern such as ``db[01:03]`` stands for."""
    match = _RANGE.search(pattern)
    if match is None:
        yield pattern
        return
    first, last, step = match["first"], match["last"], int(match["step"] or 1)
    if first.isdigit() and last.isdigit() and step and int(last) - int(first) < _MOST:
        between = [str(number).zfill(len(first)) for number in range(int(first), int(last) + 1, step)]
    elif len(first) == len(last) == 1 and first.isalpha() and last.isalpha() and step:
        between = [chr(code) for code in range(ord(first), ord(last) + 1, step)]
    else:
        between = []
    if not between:
        problems.append(Problem(line, f"{match[0]} is not a valid range", "use a range such as [01:03] or [a:c]"))
    for each in between:
        yield from _expanded(pattern[: match.start()] + each + pattern[match.end() :], line, problems)


def read_yaml(text: str) -> Reading:
    """Read an inventory in YAML's format.

    Raises:
        yaml.YAMLError: It is none.
    """
    inventory = _Inventory()
    root = yaml.compose(text, Loader=yaml.SafeLoader)
    for name, node in _entries(root, inventory.problems, "groups"):
        _read_group(inventory, name.value, node)
    return inventory.reading()


def _read_group(inventory: _Inventory, name: str, node: yaml.Node) -> None:
    group = inventory.group(name)
    for key, inner in _entries(node, inventory.problems, f"group {name}"):
        line = key.start_mark.line + 1
        if key.value == "hosts":
            for host, variables in _entries(inner, inventory.problems, f"hosts of {name}"):
                at = host.start_mark.line + 1
                said = _variables(variables, inventory.problems, host.value)
                for each in _expanded(host.value, at, inventory.problems):
                    inventory.add(name, each, at, said)
        elif key.value == "vars":
            group.variables.update(_variables(inner, inventory.problems, f"group {name}"))
        elif key.value == "children":
            for child, below in _entries(inner, inventory.problems, f"children of {name}"):
                group.children.append(child.value)
                _read_group(inventory, child.value, below)
        else:
            inventory.problems.append(
                Problem(line, f"{key.value} is not a valid key in a group", "use hosts, vars or children; list hosts under hosts:")
            )  # fmt: skip


def _variables(node: yaml.Node, problems: list[Problem], of: str) -> Variables:
    return {
        key.value: (value.value, key.start_mark.line + 1)
        for key, value in _entries(node, problems, of)
        if isinstance(value, yaml.ScalarNode)
    }


def _entries(node: Any, problems: list[Problem], of: str) -> list[tuple[Any, Any]]:
    """Return what a mapping holds; nothing for one that is left empty."""
    if node is None or (isinstance(node, yaml.ScalarNode) and node.value in ("", "null", "~")):
        return []
    if not isinstance(node, yaml.MappingNode):
        problems.append(Problem(node.start_mark.line + 1, f"{of}: not a mapping", "write one 'NAME:' per line"))
        return []
    seen: Mapping[str, int] = {}
    for key, _ in node.value:
        line = key.start_mark.line + 1
        if key.value in seen:
            problems.append(
                Problem(line, f"{key.value} is listed twice (first on line {seen[key.value]})", "remove the duplicate")
            )
        seen = {key.value: line, **seen}
    return [(key, value) for key, value in node.value]
