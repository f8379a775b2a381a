"""Decide whether equal commands can share a line without changing the order of a step's changes."""

from collections.abc import Iterable

from swarmbook.model.command import Command


def follows_a_change(command: Command, earlier: Iterable[Command]) -> bool:
    """Tell whether a command ran after one of these changes, and must therefore be listed after it.

    Commands that overlap on different hosts have no order.
    """
    for other in earlier:
        is_before = other.host == command.host or other.began + other.seconds <= command.began
        if is_before and not other.read_only:
            return True
    return False
