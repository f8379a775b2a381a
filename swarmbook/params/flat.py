"""Parse a flat YAML mapping, keeping the line number of each key."""

from __future__ import annotations

import re
from typing import Any

import yaml

from swarmbook.params.checks import Mistake

__all__ = ["RETIRED", "read_flat"]

#: Parameters of earlier versions: what to do about them. In a record they are passed over.
RETIRED = {
    "mariadb_root_password": "remove the line: root can log in only through the member's local socket (swarmbook ssh NODE docker exec ...); for remote administration, set mariadb_admin",
}


def read_flat(text: str) -> tuple[dict[str, Any], dict[str, int], list[Mistake]]:
    """Read a flat YAML mapping's values and line numbers; PyYAML alone keeps the last of two equal keys, silently."""
    try:
        root = yaml.compose(text, Loader=yaml.SafeLoader)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        # What it quotes may be a secret that was put where a reference belongs: an alias, to YAML, when it begins with `*`.
        problem = re.sub(r" '..+'", "", getattr(error, "problem", None) or "syntax error")
        return (
            {},
            {},
            [
                Mistake(
                    (mark.line + 1) if mark else 1, "(file)", f"not YAML: {problem}", "write one 'name: value' per line"
                )
            ],
        )
    if root is None:
        return {}, {}, []
    if not isinstance(root, yaml.MappingNode):
        return {}, {}, [Mistake(1, "(file)", "not a mapping", "write one 'name: value' per line")]
    values: dict[str, Any] = {}
    lines: dict[str, int] = {}
    mistakes: list[Mistake] = []
    loader = yaml.SafeLoader("")
    for key_node, value_node in root.value:
        key, line = str(key_node.value), key_node.start_mark.line + 1
        if key in lines:
            mistakes.append(Mistake(line, key, f"given twice (first on line {lines[key]})", "keep one of the two"))
            continue
        lines[key] = line
        try:
            values[key] = loader.construct_object(value_node, deep=True)
        except Exception:  # PyYAML lets ValueError, KeyError and others through; its words would repeat the value, which may be a secret
            mistakes.append(
                Mistake(
                    line,
                    key,
                    "the value cannot be parsed",
                    "use plain scalars and lists only; put quotes around text that starts with a special character",
                )
            )
    return values, lines, mistakes
