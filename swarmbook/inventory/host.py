"""A host as an inventory lists it."""

from __future__ import annotations

from dataclasses import dataclass

__all__ = ["InventoryHost", "Problem", "Reading"]


@dataclass(frozen=True)
class InventoryHost:
    """One host.

    Args:
        name: What the list calls it.
        line: Where it is named.
        address: Where SSH reaches it; empty if the list does not say.
        user: Who logs in; empty if the list does not say.
        port: Of SSH; empty for 22.
        key: File of the private key.
        private: Where the other hosts reach it.
        jump: Host on the way, as ``[USER@]ADDRESS[:PORT]``.
        groups: What the list calls the groups that it is in.
    """

    name: str
    line: int
    address: str = ""
    user: str = ""
    port: str = ""
    key: str = ""
    private: str = ""
    jump: str = ""
    groups: tuple[str, ...] = ()


@dataclass(frozen=True, order=True)
class Problem:
    """What is wrong with a line, and how to correct it."""

    line: int
    what: str
    fix: str


#: What a reader makes of a text: all that it understood, and all that it did not.
Reading = tuple[list[InventoryHost], list[Problem]]
