"""Parse a flat YAML mapping, keeping the line number of each key."""

import json
import re
from dataclasses import dataclass
from typing import Any

import yaml

from swarmbook.base.inputs import BadInput, compose_yaml

#: Removed parameters, each with advice for the user. They are ignored when a run record is read.
RETIRED_PARAMETERS = {
    "mariadb_root_password": "remove the line: root can log in only through the member's local socket (swarmbook sql PARAMS --root); for remote administration, set mariadb_admin. If this is an unchanged sample file, run: swarmbook init --upgrade",
}
_SYNTAX_HINT = "write one 'name: value' per line"


@dataclass(frozen=True, order=True)
class Mistake:
    """One error in a parameter file."""

    line: int
    key: str
    what: str
    fix: str


def read_flat_yaml(text: str, max_values: int = 0) -> tuple[dict[str, Any], dict[str, int], list[Mistake]]:
    """Read a flat YAML mapping's values and line numbers, and report duplicate keys, which PyYAML ignores.

    ``max_values`` replaces the usual size limits.
    """
    try:
        root = compose_yaml(text, max_values, max_entries=max_values) if max_values else compose_yaml(text)
    except BadInput as error:
        return {}, {}, [Mistake(error.problem.line, error.key or "(file)", error.problem.what, error.problem.fix)]
    except yaml.YAMLError as error:
        return {}, {}, syntax_mistakes(text, error)
    if root is None or root.tag.endswith(":null"):
        return {}, {}, []
    if not isinstance(root, yaml.MappingNode):
        return (
            {},
            {},
            _invisible_character(text, root.start_mark.line + 1)
            or [Mistake(1, "(file)", "not a mapping", _SYNTAX_HINT)],
        )
    values: dict[str, Any] = {}
    lines: dict[str, int] = {}
    mistakes: list[Mistake] = []
    for key_node, value_node in root.value:
        key = str(key_node.value)
        line = key_node.start_mark.line + 1
        if "\xa0" in key:
            mistakes += _invisible_character(text, line)
            continue
        if key in lines:
            mistakes.append(Mistake(line, key, f"given twice (first on line {lines[key]})", "keep one of the two"))
            continue
        lines[key] = line
        try:
            values[key] = yaml_value(value_node)
        except BadInput as error:
            mistakes.append(Mistake(error.problem.line, key, error.problem.what, error.problem.fix))
    return values, lines, mistakes


def syntax_mistakes(text: str, error: Exception) -> list[Mistake]:
    """Explain an error of PyYAML without quoting the text."""
    for start, what in {"```": "a Markdown code fence", "//": "a // comment"}.items():
        if match := re.search(f"^ *{start}", text, re.MULTILINE):
            line = text.count("\n", 0, match.start()) + 1
            return [Mistake(line, "(file)", f"{what} is not YAML", f"remove the lines that start with {start}")]
    mark = getattr(error, "problem_mark", None)
    if invisible := _invisible_character(text, mark.line + 1 if mark else 0):
        return invisible
    # Remove quoted text from the error, because it may be a secret. YAML reads a password that begins with `*` as an
    # alias, and quotes it in the error.
    problem = re.sub(r" '..+'", "", getattr(error, "problem", None) or "syntax error")
    return [Mistake((mark.line + 1) if mark else 1, "(file)", f"not YAML: {problem}", _SYNTAX_HINT)]


def _invisible_character(text: str, last: int) -> list[Mistake]:
    """Find the tab or no-break space that explains a syntax error. PyYAML may report the error on a later line."""
    for number, line in reversed(list(enumerate(text.split("\n")[:last], 1))):
        if match := re.search("[\t\xa0]", re.sub(r"""#.*|"[^"]*"|'[^']*'""", "", line)):
            what = f"YAML does not accept a {'no-break space' if match[0] == chr(0xA0) else 'tab'} here"
            return [Mistake(number, "(file)", what, "replace it with ordinary spaces")]
    return []


class _DecimalOnlyLoader(yaml.SafeLoader):
    """Refuses numbers that YAML 1.1 reads as octal or base 60, such as 0600 (384) and +10:00 (600)."""

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        if node.tag.endswith(":timestamp"):  # dates are text, as in papermill
            return self.construct_scalar(node)  # type: ignore[arg-type]
        if node.tag.endswith((":int", ":float")):
            line = node.start_mark.line + 1
            written = node.value.replace("_", "")
            if ":" in written:
                raise BadInput(line, "YAML reads digits with a colon as a base-60 number", "put the value in quotes")
            # A single digit such as 07 has the same value in octal and decimal, so it is accepted.
            if re.fullmatch("[-+]?0+[1-7][0-7]+", written):
                fix = "remove the leading zero, or put the value in quotes if it is text"
                raise BadInput(line, "YAML reads a number with a leading zero as octal", fix)
        return super().construct_object(node, deep)


def yaml_value(node: yaml.Node | None) -> Any:
    """Convert a YAML node to a value.

    Raises:
        BadInput: The value is invalid or ambiguous. The message omits the value, which may be a secret.
    """
    if node is None:
        return None
    try:
        value = _DecimalOnlyLoader("").construct_object(node, deep=True)
        # Check that the value can be stored as JSON, as plans and records require. This also rejects an integer with
        # thousands of digits.
        value = json.loads(json.dumps(value))
    except BadInput:
        raise
    except Exception:  # PyYAML raises ValueError, KeyError and others
        fix = "use plain scalars and lists only; put quotes around text that starts with a special character"
        raise BadInput(node.start_mark.line + 1, "the value cannot be parsed", fix) from None
    return value
