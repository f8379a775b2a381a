"""Keep NaN and infinity out of JSON files, because JSON cannot represent them."""

import math
from collections.abc import Callable, Mapping
from typing import Any

_TAG = "$float"


def replace_non_finite(data: Any, convert: Callable[[float], object] = str) -> Any:
    """Return a copy of nested data in which NaN and infinity are converted, by default to text."""
    if isinstance(data, float) and not math.isfinite(data):
        return convert(data)
    if isinstance(data, Mapping):
        return {key: replace_non_finite(value, convert) for key, value in data.items()}
    if isinstance(data, (list, tuple)):
        return [replace_non_finite(value, convert) for value in data]
    return data


def tag_float(number: float) -> dict[str, str]:
    """Convert a number to an object that :func:`untag_float` reads back."""
    return {_TAG: str(number)}


def untag_float(data: dict[str, Any]) -> Any:
    """Read the result of :func:`tag_float`. This is an ``object_hook`` for ``json.loads``."""
    return float(data[_TAG]) if len(data) == 1 and data.get(_TAG) in ("nan", "inf", "-inf") else data
