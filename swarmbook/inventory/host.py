"""A host as an inventory lists it."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from swarmbook.base.inputs import BadInput, Problem

__all__ = [
    "MAX_HOSTS",
    "MAX_NODES",
    "HostSelection",
    "InventoryHost",
    "Problem",
    "find_field_positions",
    "require_count_within_limit",
    "split_lines",
]

#: The maximum number of hosts in a file.
MAX_HOSTS = 10_000
#: The maximum number of hosts that can be selected from a file.
MAX_NODES = 100
_MAX_LINES = 200_000
_MAX_LINE_LENGTH = 10_000
#: The column titles and output keys that can supply each field of a host, in order of preference. They are written in
#: lower case and without separators.
_TITLES_BY_FIELD = {
    "name": "name node nodename hostname host server servername",
    "address": "address ansiblehost publicip publicipaddress ipv4address accessipv4 ipaddress ip ipv4 sshhost ssh host",
    "private": "privateaddress privateip privateipaddress ipv4addressprivate networkip internalip private",
    "user": "user username sshuser sshusername ansibleuser login",
    "port": "port sshport ansibleport",
    "key": "key sshkey keyfile sshkeyfile identityfile",
}


@dataclass(frozen=True)
class InventoryHost:
    """One host from an inventory file.

    Args:
        line: The number of the line that lists the host; 0 if it is unknown.
        address: Its SSH address; empty if the file has none.
        port: The SSH port; empty for 22.
        key: The file of the private key.
        private: Its address for traffic between nodes.
        jump: The jump host, as ``[USER@]ADDRESS[:PORT]``.
        problems: Problems that matter only if this host is selected.
        ignored: The columns, keys or variables of this host that are not imported.
    """

    name: str
    line: int
    address: str = ""
    user: str = ""
    port: str = ""
    key: str = ""
    private: str = ""
    jump: str = ""
    problems: Sequence[Problem] = ()
    ignored: Sequence[str] = ()


@dataclass
class HostSelection:
    """The selected hosts of a file, and the problems that affect the whole file."""

    hosts: list[InventoryHost] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)


def require_count_within_limit(count: int, line: int, what: str = "hosts", limit: int = MAX_HOSTS) -> None:
    """Raise BadInput if a file lists too many hosts or groups.

    Raises:
        BadInput: The count exceeds the limit.
    """
    if count > limit:
        raise BadInput(line, f"the file lists more than {limit:,} {what}", "copy the cluster's hosts to a smaller file")


def split_lines(text: str) -> list[str]:
    """Split a table into lines.

    Raises:
        BadInput: There are too many lines, or a line is too long.
    """
    lines = text.split("\n")
    if len(lines) > _MAX_LINES:
        raise BadInput(0, f"the file has more than {_MAX_LINES:,} lines", "copy the cluster's hosts to a smaller file")
    for number, line in enumerate(lines, 1):
        if len(line) > _MAX_LINE_LENGTH:
            raise BadInput(number, f"the line is longer than {_MAX_LINE_LENGTH:,} characters", "shorten the line")
    return lines


def find_field_positions(titles: Sequence[str], *, named: bool = False) -> dict[str, int]:
    """Find the position of each field among column titles or keys, ignoring letter case and separators.

    Pass ``named`` if the host's name is already known. A column titled ``host`` then supplies the address instead.
    """
    plain = [re.sub(r"[\W_]", "", title).lower() for title in titles]
    positions: dict[str, int] = {}
    for name, aliases in _TITLES_BY_FIELD.items():
        free = (plain.index(t) for t in aliases.split() if t in plain and plain.index(t) not in positions.values())
        if not (named and name == "name") and (index := next(free, None)) is not None:
            positions[name] = index
    return positions
