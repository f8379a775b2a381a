"""Track the process's current activity for the progress line."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator

from swarmbook.base.sql_text import mask_account_passwords

__all__ = ["doing", "now"]

#: The host and description of each activity, in start order. Each key is a unique object, so that two identical
#: activities can run at the same time.
_activities: dict[object, tuple[str, str]] = {}
_lock = threading.Lock()


@contextlib.contextmanager
def doing(where: str, what: str) -> Iterator[Callable[[str], None]]:
    """Show an activity in the progress line for the duration of the ``with`` block.

    Args:
        where: A node, ``here`` for this computer, or an empty string.
        what: A command, or the condition that is awaited. It is masked and truncated when it is displayed.

    Yields:
        A function that replaces the description.
    """
    token = object()

    def update(description: str) -> None:
        with _lock:
            _activities[token] = (where, description)

    update(what)
    try:
        yield update
    finally:
        with _lock:
            del _activities[token]


def now() -> list[tuple[str, str]]:
    """List the current activities as pairs of hosts and description. Identical activities are merged into one entry."""
    with _lock:
        entries = [entry for entry in _activities.values() if entry[1]]
    where: dict[str, list[str]] = {}
    for place, what in entries:
        names = where.setdefault(mask_account_passwords(what), [])
        if place and place not in names:
            names.append(place)
    return [(", ".join(sorted(names)), what) for what, names in where.items()]
