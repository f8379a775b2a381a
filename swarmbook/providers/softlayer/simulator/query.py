"""The subset of object masks and object filters that the SoftLayer client uses.

A mask selects the properties of an object, and a filter selects objects
(https://sldn.softlayer.com/article/object-masks/, https://sldn.softlayer.com/article/object-filters/).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from swarmbook.providers.softlayer.simulator.faults import ServiceError

#: A parsed mask, which maps each property to its nested mask.
type Mask = "dict[str, Mask]"
_TOKEN = re.compile(r"[A-Za-z_][A-Za-z0-9_]*|[\[\],.]|\([^)]*\)")


def parse_mask(text: str) -> Mask:
    """Parse ``mask[a,b.c,d[e,f]]``, ``[a,b]`` or ``a,b`` into a tree, or raise ServiceError if it is malformed."""
    bare = re.sub(r"\s+", "", text)
    tokens = [token for token in _TOKEN.findall(bare) if not token.startswith("(")]
    if "".join(tokens) != re.sub(r"\([^)]*\)", "", bare):
        raise _malformed_mask_error(text)
    if tokens[:1] == ["mask"]:
        tokens = tokens[1:]
        if tokens[:1] == ["."]:
            tokens = ["[", *tokens[1:], "]"]
    if tokens[:1] != ["["]:
        tokens = ["[", *tokens, "]"]
    mask, rest = _parse_properties(tokens[1:], text)
    if rest:
        raise _malformed_mask_error(text)
    return mask


def _parse_properties(tokens: list[str], text: str) -> tuple[Mask, list[str]]:
    """Parse properties up to the closing bracket, and return the mask and the remaining tokens."""
    mask: Mask = {}
    while tokens:
        name, tokens = tokens[0], tokens[1:]
        if name == "]":
            return mask, tokens
        if name == ",":
            continue
        if name in "[.":
            raise _malformed_mask_error(text)
        subtree = mask.setdefault(name, {})
        while tokens[:1] == ["."] and len(tokens) > 1:
            subtree = subtree.setdefault(tokens[1], {})
            tokens = tokens[2:]
        if tokens[:1] == ["["]:
            inner, tokens = _parse_properties(tokens[1:], text)
            subtree.update(inner)
    raise _malformed_mask_error(text)


def _malformed_mask_error(text: str) -> ServiceError:
    return ServiceError("SoftLayer_Exception_Public", f"Object mask is malformed: {text[:200]}")


def apply_mask(value: Any, mask: Mask | None) -> Any:
    """Apply a mask to an object, or to each object in a list.

    Local properties are scalar values, and relational properties are nested objects. An empty mask selects the local
    properties, at any level. A mask that names only relational properties selects all local properties as well. The
    client relies on this: it requests ``mask[prices]`` for presets and then reads their ``keyName``.
    """
    if isinstance(value, list):
        return [apply_mask(item, mask) for item in value]
    if not isinstance(value, Mapping):
        return value
    local = {key: item for key, item in value.items() if not isinstance(item, (Mapping, list)) and item is not None}
    if not mask:
        return local
    selected = {key: apply_mask(value[key], inner) for key, inner in mask.items() if value.get(key) is not None}
    # A missing property, such as an address that is not assigned yet, counts as local.
    if any(not inner and not isinstance(value.get(key), (Mapping, list)) for key, inner in mask.items()):
        return selected
    return {**local, **selected}


def select(items: Sequence[Mapping[str, Any]], criteria: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the objects that match a filter, in the order that it specifies."""
    return _apply_order_by([item for item in items if _matches(item, criteria)], criteria)


def _apply_order_by(items: list[Mapping[str, Any]], criteria: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    for key, criterion in criteria.items():
        if isinstance(criterion, Mapping) and criterion.get("operation") == "orderBy":
            direction = str(_option(criterion, "sort")[0]).upper()
            return sorted(items, key=lambda item: item.get(key) or 0, reverse=direction == "DESC")
    return items


def _option(criterion: Mapping[str, Any], name: str) -> list[Any]:
    for option in criterion.get("options", ()):
        if option.get("name") == name:
            value = option.get("value")
            return list(value) if isinstance(value, (list, tuple)) else [value]
    return [""]


def _matches(value: Any, criteria: Mapping[str, Any]) -> bool:
    """Tell whether an object, or any object in a list, matches every criterion."""
    if isinstance(value, (list, tuple)):
        return any(_matches(item, criteria) for item in value)
    if "operation" in criteria:
        return _matches_operation(value, criteria)
    if not isinstance(value, Mapping):
        return False
    for key, criterion in criteria.items():
        if criterion.get("operation") == "orderBy":
            continue
        if not _matches(value.get(key), criterion):
            return False
    return True


def _matches_operation(value: Any, criterion: Mapping[str, Any]) -> bool:
    operation: object = criterion["operation"]
    if operation == "in":
        return str(value) in {str(operand) for operand in _option(criterion, "data")}
    if operation in ("is null", "not null"):
        return (value is None) == (operation == "is null")
    if isinstance(operation, (bool, int, float)) or value is None:
        return value is not None and str(value).lower() == str(operation).lower()
    operator, _, operand = str(operation).partition(" ")
    text = str(value)
    lower = str(value).lower()
    if operator in ("<", ">", "<=", ">="):
        number = float(text)
        limit = float(operand)
        return bool({"<": number < limit, ">": number > limit, "<=": number <= limit, ">=": number >= limit}[operator])
    checks: dict[str, bool] = {
        # The match must be exact, because the client uses it to resolve a hostname before it cancels an instance.
        "_=": lower == operand.lower(),
        "*=": operand.lower() in lower,
        "^=": lower.startswith(operand.lower()),
        "$=": lower.endswith(operand.lower()),
        "~": operand in text,
        "!~": operand not in text,
        "!=": text != operand,
    }
    return checks[operator] if operator in checks and operand else text == str(operation)
