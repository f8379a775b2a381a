"""Read an Ansible inventory: INI, YAML, or the JSON of ``ansible-inventory --list``.

As in Ansible, a group's variables override those of its parents, and a host's variables override those of its groups.
"""

import fnmatch
import re
from collections import ChainMap, defaultdict
from dataclasses import dataclass, field
from string import ascii_letters
from typing import Any

import yaml

from swarmbook.base.inputs import MAX_DEPTH, BadInput
from swarmbook.inventory.host import (
    MAX_HOSTS,
    MAX_NODES,
    HostSelection,
    InventoryHost,
    Problem,
    require_count_within_limit,
    split_lines,
)
from swarmbook.inventory.nodes import line_of, mapping_entries, text_of

_SECTION = re.compile(r"\[(?P<group>[^\]:\s]+)(?::(?P<kind>\w+))?\]\s*(?:[#;].*)?")
_RANGE = re.compile(r"\[(?P<first>\w{0,9}):(?P<last>\w{1,9})(?::(?P<step>[0-9]{1,9}))?\]")
_HOST_WITH_PORT = re.compile(r"(?:\[(?P<six>[^]]*:[^]]*:[^]]*)\]|(?P<host>(?:[^:\[\]]|\[[^]]*\])+)):(?P<port>[0-9]+)")
#: Ansible evaluates an INI value as a Python literal if it can. That removes the quotes and any trailing comment.
_PYTHON_LITERAL = re.compile(r"""(?:"([^"]*)"|'([^']*)'|([0-9]+))\s*(?:#.*)?""")
#: The Ansible variables that can supply each field of a host, in the order of precedence of Ansible's SSH plugin.
_VARIABLES_BY_FIELD = {
    "address": ("ansible_ssh_host", "ansible_host"),
    "user": ("ansible_ssh_user", "ansible_user"),
    "port": ("ansible_ssh_port", "ansible_port"),
    "key": ("ansible_ssh_private_key_file", "ansible_private_key_file"),
}
_SSH_ARGUMENT_VARIABLES = ("ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args")
_IMPORTED_VARIABLES = {
    *sum(_VARIABLES_BY_FIELD.values(), _SSH_ARGUMENT_VARIABLES),
    "ansible_connection",
    "ansible_group_priority",
}
_JUMP_OPTION = re.compile(r"""(?<!\S)(?:-J\s*|-o\s*['"]?(?i:ProxyJump)[= ]+)['"]?(?P<jump>[^\s'"]+)['"]?""")
_SSH_CONNECTION_TYPES = ("ssh", "smart", "paramiko", "paramiko_ssh")
#: These patterns split shell-style words. shlex is not used, because it takes seconds for a large inventory.
_QUOTED = re.compile(r"""'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)""")
_WORD = re.compile(rf"""#.*|(?P<word>(?:{_QUOTED.pattern}|[^\s'"\\#]+)+)|(?P<open>\S)""")
#: The value and line of each variable. The value is None if it is encrypted or a collection.
Variables = dict[str, tuple[str | None, int]]


@dataclass
class _Group:
    hosts: dict[str, int] = field(default_factory=dict)  # maps each host to the line that lists it
    variables: Variables = field(default_factory=dict)
    # Maps each parent group to the line that declares this group as its child.
    parents: dict[str, int] = field(default_factory=dict)


@dataclass
class _Host:
    line: int
    groups: list[str] = field(default_factory=list)
    # One set of variables for each line that lists the host.
    variables: list[Variables] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)


class _Inventory:
    def __init__(self) -> None:
        self.groups: dict[str, _Group] = defaultdict(_Group, all=_Group(), ungrouped=_Group())
        self.hosts: dict[str, _Host] = {}
        self.problems: list[Problem] = []
        self._depths = {"all": 0}
        self._entries = 0

    def add_hosts(self, group: str, pattern: str, line: int, variables: Variables) -> None:
        if match := _HOST_WITH_PORT.fullmatch(pattern):
            pattern = match["six"] or match["host"]
            variables = {"ansible_port": (match["port"], line), **variables}
        members = self.groups[group].hosts
        for name in _expand_ranges(pattern, line):
            host = self.hosts.setdefault(name, _Host(line))
            if members.setdefault(name, line) != line:
                what = f"{name} is listed twice (first on line {members[name]})"
                host.problems.append(Problem(line, what, "remove the duplicate"))
            host.groups.append(group)
            host.variables.append(variables)
            self._entries += 1
        require_count_within_limit(len(self.hosts), line)
        require_count_within_limit(self._entries, line, "group memberships", 10 * MAX_HOSTS)

    def select_hosts(self, only: str) -> HostSelection:
        require_count_within_limit(len(self.groups), 0, "groups")
        order = sorted(self.groups, key=lambda name: (self._depth(name), self._priority(name), name))
        selected = {only}
        for name in order:  # parents come before their children
            if only == "all" or selected & self.groups[name].parents.keys():
                selected.add(name)
        rank = {name: at for at, name in enumerate(order)}
        matching = []
        for name, host in self.hosts.items():
            groups = set(host.groups) - {"all", "ungrouped"} or {"ungrouped"}
            if groups & selected or fnmatch.fnmatchcase(name, only or "*"):
                matching.append((name, host, groups))
        # Skip resolving the variables, because the caller will refuse a selection of this many hosts.
        if len(matching) > MAX_NODES:
            return HostSelection([InventoryHost(name, host.line) for name, host, _ in matching])
        hosts = []
        for name, host, groups in matching:
            added = groups
            while added := {parent for group in added for parent in self.groups[group].parents} - groups:
                groups |= added
            inherited = [self.groups[g].variables for g in sorted(groups | {"all"}, key=rank.__getitem__, reverse=True)]
            hosts.append(_resolve_host(name, host, dict(ChainMap(*host.variables, *inherited))))
        return HostSelection(hosts, self.problems)

    def _depth(self, group: str, level: int = 0) -> int:
        if group not in self._depths:
            parents = self.groups[group].parents
            depth = level
            if level <= MAX_DEPTH:
                depth = 1 + max((self._depth(parent, level + 1) for parent in parents), default=0)
            if depth > MAX_DEPTH:
                what = f"the group {group} contains itself, or is nested more than {MAX_DEPTH} levels deep"
                raise BadInput(min(parents.values(), default=0), what, "correct the groups' children")
            self._depths[group] = depth
        return self._depths[group]

    def _priority(self, group: str) -> int:
        value, line = self.groups[group].variables.get("ansible_group_priority", ("1", 0))
        try:
            return int(value or "")
        except ValueError:
            raise BadInput(line, "ansible_group_priority is not a number", "write a number such as 10") from None


def _resolve_host(name: str, host: _Host, effective: Variables) -> InventoryHost:
    """Convert a host's variables to its connection settings."""
    problems = list(host.problems)
    # A host may be listed in several groups, but its entries must not give a variable different values.
    for variables in host.variables:
        for key in variables.keys() & _IMPORTED_VARIABLES:
            value, line = variables[key]
            first, at = effective[key]
            if value != first:
                what = f"{name}: {key} is {value} here, but {first} on line {at}"
                problems.append(Problem(line, what, "keep one of the two"))

    def literal(*keys: str) -> str:
        key = next((key for key in keys if key in effective), "")
        value, line = effective.get(key, ("", 0))
        if value and key not in _SSH_ARGUMENT_VARIABLES and re.search(r"\s[#;]", value):
            what = f"Ansible reads the comment as a part of the value of {key}"
            problems.append(Problem(line, what, "move the comment to a line of its own"))
            return ""
        if value is not None and not re.search(r"\{[{%]", value):
            return value
        what = f"the template {value} cannot be evaluated" if value else f"{key} is encrypted, or is not a single value"
        problems.append(Problem(line, f"{name}: {what}", f"give {key} a literal value"))
        return ""

    if (connection := literal("ansible_connection")) and connection.rpartition(".")[2] not in _SSH_CONNECTION_TYPES:
        what = f"{name} uses the connection type {connection}"
        problems.append(Problem(effective["ansible_connection"][1], what, "only SSH connections are supported"))
    ignored = [f"variable {key}" for key in effective if key not in _IMPORTED_VARIABLES]
    jump = ""
    for key in _SSH_ARGUMENT_VARIABLES:
        arguments = literal(key)
        if match := _JUMP_OPTION.search(arguments):
            jump = jump or match["jump"]
        elif "proxy" in arguments.lower():
            what = f"{name}: unsupported proxy option: {arguments}"
            problems.append(Problem(effective[key][1], what, "specify the jump host as -J HOST"))
        if _JUMP_OPTION.sub("", arguments).strip():
            ignored.append(f"options in {key} other than the jump host")
    address, user, port, key = (literal(*keys) for keys in _VARIABLES_BY_FIELD.values())
    jump = "" if jump == "none" else jump
    return InventoryHost(
        name=name,
        line=host.line,
        address=address or name,
        user=user,
        port=port,
        key=key,
        private="",
        jump=jump,
        problems=problems,
        ignored=ignored,
    )


def _expand_ranges(pattern: str, line: int) -> list[str]:
    """Return the names that a pattern such as ``db[01:03]`` stands for."""
    if len(pattern) > 255:
        raise BadInput(line, "a host name is longer than 255 characters", "shorten the name")
    names = [""]
    end = 0
    for match in _RANGE.finditer(pattern):
        first = match["first"] or "0"
        last = match["last"]
        step = int(match["step"] or 1)
        width = len(first) if first[0] == "0" else 1
        between = []
        if first.isdecimal() and last.isdecimal() and step and width in (1, len(last)):
            numbers = range(int(first), int(last) + 1, step)
            require_count_within_limit(len(numbers), line)
            between = [str(number).zfill(width) for number in numbers]
        elif len(first) == len(last) == 1 and first in ascii_letters and last in ascii_letters and step:
            between = list(ascii_letters[ascii_letters.index(first) : ascii_letters.index(last) + 1 : step])
        if not between:
            raise BadInput(line, f"{match[0]} is not a valid range", "use a range such as [01:03] or [a:c]")
        require_count_within_limit(len(names) * len(between), line)
        names = [name + pattern[end : match.start()] + each for name in names for each in between]
        end = match.end()
    return [name + pattern[end:] for name in names]


def read_ini(text: str, only: str) -> HostSelection:
    """Read an inventory in INI format.

    Raises:
        BadInput: A section or a range is invalid, or a limit is exceeded.
    """
    inventory = _Inventory()
    group = "ungrouped"
    kind = ""
    declared = {"all", "ungrouped"}
    mentioned = dict[str, int]()
    for line, raw in enumerate(split_lines(text), 1):
        written = raw.strip()
        if not written or written[0] in "#;":
            continue
        if (
            written[0] == "["
            and (section := _SECTION.fullmatch(written))
            and section["kind"] in (None, "vars", "children")
        ):
            group = section["group"]
            kind = section["kind"] or ""
            inventory.groups.setdefault(group, _Group())
            require_count_within_limit(len(inventory.groups), line, "groups")
            mentioned.setdefault(group, line)
            declared |= set() if kind == "vars" else {group}
        elif written[0] == "[" and written[-1] == "]":
            raise BadInput(line, f"{written} is not a valid section", "write [NAME], [NAME:vars] or [NAME:children]")
        elif kind == "vars":
            name, equals, value = written.partition("=")
            if not equals:
                inventory.problems.append(Problem(line, "not a variable assignment", "write NAME=VALUE"))
            inventory.groups[group].variables[name.strip()] = _unquote(value.strip()), line
        elif kind == "children":
            child = written.partition("#")[0].strip()
            inventory.groups[child].parents[group] = line
            require_count_within_limit(len(inventory.groups), line, "groups")
            mentioned.setdefault(child, line)
        else:
            first, *rest = _split_words(written, line)
            if invalid := next((word for word in rest if "=" not in word), None):
                fix = "write one host per line, followed by NAME=VALUE pairs"
                inventory.problems.append(Problem(line, f"{invalid!r} is not a variable assignment", fix))
            pairs = (word.partition("=") for word in rest)
            inventory.add_hosts(group, first, line, {name: (_unquote(value), line) for name, _, value in pairs})
    for name in mentioned.keys() - declared:
        fix = f"correct the name, or add a [{name}] section"
        inventory.problems.append(Problem(mentioned[name], f"the group {name} is not defined", fix))
    return inventory.select_hosts(only)


def _split_words(written: str, line: int) -> list[str]:
    def unquoted(match: re.Match[str]) -> str:
        return match[1] or match[3] or re.sub(r'\\(["\\])', r"\1", match[2] or "")

    matches = list(_WORD.finditer(written))
    if any(match["open"] for match in matches):
        raise BadInput(line, "syntax error: unclosed quote or trailing backslash", "complete the line")
    return [_QUOTED.sub(unquoted, match["word"]) for match in matches if match["word"]]


def _unquote(value: str) -> str:
    match = _PYTHON_LITERAL.fullmatch(value)
    return "".join(match.groups("")) if match else value


def read_yaml(root: Any, only: str) -> HostSelection:
    """Read a parsed YAML inventory, or the output of ``ansible-inventory --list``.

    Raises:
        BadInput: The document does not have the structure of an inventory, or a limit is exceeded.
    """
    inventory = _Inventory()
    groups = mapping_entries(root, "groups")
    if "plugin" in groups and text_of(groups["plugin"][1]):
        fix = "import the output of `ansible-inventory -i FILE --list`"
        raise BadInput(groups["plugin"][0], "the file configures a dynamic inventory", fix)
    _, meta = groups.pop("_meta", (0, None))
    for name, (_, node) in groups.items():
        _read_group(inventory, name, node)
    _, hostvars = mapping_entries(meta, "_meta").get("hostvars", (0, None))
    for name, (_, node) in mapping_entries(hostvars, "hostvars").items():
        if name in inventory.hosts:
            inventory.hosts[name].variables.append(_read_variables(node, name))
    return inventory.select_hosts(only)


def _read_group(inventory: _Inventory, name: str, node: Any) -> None:
    group = inventory.groups[name]
    for key, (line, inner) in mapping_entries(node, f"group {name}").items():
        if key == "hosts":
            for host, (at, variables) in _hosts_or_children(inner, f"hosts of {name}").items():
                inventory.add_hosts(name, host, at, _read_variables(variables, host))
        elif key == "vars":
            group.variables.update(_read_variables(inner, f"group {name}"))
        elif key == "children":
            for child, (at, below) in _hosts_or_children(inner, f"children of {name}").items():
                inventory.groups[child].parents[name] = at
                _read_group(inventory, child, below)
        else:
            fix = "use hosts, vars or children; list hosts under hosts:"
            inventory.problems.append(Problem(line, f"{key} is not a valid key in a group", fix))


def _hosts_or_children(node: Any, of: str) -> dict[str, tuple[int, Any]]:
    """Read a group's ``hosts`` or ``children`` entry, which is a mapping, a list of names or a single name."""
    items = node.value if isinstance(node, yaml.SequenceNode) else [node]
    names = {_scalar_text(item) or "": (line_of(item), None) for item in items}
    return mapping_entries(node, of) if "" in names else dict(names)


def _read_variables(node: Any, of: str) -> Variables:
    return {key: (_scalar_text(value), line) for key, (line, value) in mapping_entries(node, of).items()}


def _scalar_text(node: Any) -> str | None:
    """Return a scalar as text. ``ansible-inventory`` wraps the strings from dynamic inventories in an object."""
    if isinstance(node, yaml.MappingNode) and len(node.value) == 1 and node.value[0][0].value == "__ansible_unsafe":
        node = node.value[0][1]
    return text_of(node)
