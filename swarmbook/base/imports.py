"""Importing a library without what it would import besides: what it can do without, and what no one here will use."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator

__all__ = ["absent"]


@contextlib.contextmanager
def absent(*names: str) -> Iterator[None]:
    """Let modules be missing for the imports within; afterwards they can be imported again.

    Example:
        >>> with absent("turtle"):
        ...     import turtle
        Traceback (most recent call last):
        ModuleNotFoundError: import of turtle halted; None in sys.modules

    Args:
        names: Of modules; one that was imported before stays.
    """
    missing = [name for name in names if name not in sys.modules]
    for name in missing:
        sys.modules[name] = None  # type: ignore[assignment]  # to Python: there is none
    try:
        yield
    finally:
        for name in missing:
            sys.modules.pop(name, None)
