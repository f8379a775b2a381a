"""Compare a value with the annotation of a plain notebook's parameter. papermill itself ignores annotations."""

import ast
import contextlib
from typing import Any

_DATE_TYPES = ("date", "datetime")


def literal_choices(annotation: str) -> list[Any]:
    """Return the values of a ``Literal`` annotation; empty if the annotation allows other values too."""
    choices: list[Any] = []
    for alternative in _alternatives(annotation):
        if not isinstance(alternative, ast.Subscript) or _name(alternative.value) != "Literal":
            return []
        try:
            values = ast.literal_eval(alternative.slice)
        except ValueError, TypeError:  # for example, the member of an enum
            return []
        choices += values if isinstance(values, tuple) else [values]
    return choices


def expected_instead(annotation: str, value: object) -> str:
    """Describe what a ``Literal`` or ``int`` annotation requires; empty if the value fits."""
    if value is None:
        return ""
    if (choices := literal_choices(annotation)) and value not in choices:
        return f"one of {', '.join(map(repr, choices))}"
    if _type_names(annotation) == {"int"} and not isinstance(value, int):
        return "a whole number"
    return ""


def annotation_warning(name: str, annotation: str, value: object) -> str:
    """Return a warning if a notebook receives a value that contradicts its annotation."""
    if expected := expected_instead(annotation, value):
        return f"warning: the value of {name} is not {expected}, as its annotation requires"
    types = _type_names(annotation)
    if types and types <= set(_DATE_TYPES) and value is not None:
        return f"warning: {name} arrives as text, not as a date; annotate it as str, and convert it with fromisoformat"
    return ""


def _type_names(annotation: str) -> set[str]:
    return {_name(alternative) for alternative in _alternatives(annotation)}


def _alternatives(annotation: str) -> list[ast.expr]:
    """Split a union into its members other than None."""
    with contextlib.suppress(SyntaxError):
        return _members(ast.parse(annotation, mode="eval").body)
    return []


def _members(node: ast.expr) -> list[ast.expr]:
    match node:
        case ast.Constant(None):
            return []
        case ast.Constant(str(quoted)):
            return _alternatives(quoted)
        case ast.BinOp(left, ast.BitOr(), right):
            return _members(left) + _members(right)
        case ast.Subscript(generic, argument) if _name(generic) == "Optional":
            return _members(argument)
    return [node]


def _name(node: ast.expr) -> str:
    return ast.unparse(node).rpartition(".")[2]
