"""Parse YAML and JSON into PyYAML nodes, which keep their line numbers."""

import re
from typing import Any

import yaml

from swarmbook.base.inputs import BadInput, compose_yaml

_MAX_VALUES = 250_000


def parse_document(text: str) -> Any:
    """Parse a YAML or JSON document, with libyaml if it is available, as Ansible does.

    Raises:
        BadInput: The syntax is invalid, or a limit is exceeded.
    """
    # Replace escaped surrogates, which JSON uses for emoji and libyaml rejects. No value that swarmbook imports can
    # contain an emoji.
    text = re.sub(r"\\u[dD][89a-fA-F][0-9a-fA-F]{2}", r"\\ufffd", text)
    try:
        return compose_yaml(text, _MAX_VALUES, getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        what = f"syntax error: {getattr(error, 'problem', None) or 'invalid character'}"
        raise BadInput(mark.line + 1 if mark else 0, what, "correct the syntax, or specify another --format") from None


def line_of(node: Any) -> int:
    """Return the line on which a node starts."""
    return int(node.start_mark.line) + 1


def text_of(node: Any) -> str | None:
    """Return a scalar's text, an empty string for null, or None for a collection or an encrypted value."""
    if not isinstance(node, yaml.ScalarNode) or node.tag.startswith("!vault"):
        return None
    return "" if node.tag.endswith(":null") else str(node.value).strip()


def mapping_entries(node: Any, of: str) -> dict[str, tuple[int, Any]]:
    """Return the line and value of each key of a mapping, including the keys that ``<<`` merges into it.

    Raises:
        BadInput: The node is neither a mapping nor empty, or repeats a key.
    """
    if node is None or text_of(node) == "":
        return {}
    if not isinstance(node, yaml.MappingNode):
        raise BadInput(line_of(node), f"{of}: not a mapping", "write one 'NAME:' per line")
    merged: dict[str, tuple[int, Any]] = {}
    own: dict[str, tuple[int, Any]] = {}
    for key, value in node.value:
        name = text_of(key) or ""
        line = line_of(key)
        if key.tag.endswith(":merge"):
            for source in reversed(value.value) if isinstance(value, yaml.SequenceNode) else [value]:
                merged |= mapping_entries(source, of)
        elif name in own:
            raise BadInput(line, f"{name} is listed twice (first on line {own[name][0]})", "remove the duplicate")
        else:
            own[name] = line, value
    return merged | own
