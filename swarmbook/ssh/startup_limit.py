"""How many connections wait at an SSH server's door at once: of those that have not logged in yet, sshd turns some away from the tenth on (MaxStartups)."""

from __future__ import annotations

import threading
from collections import defaultdict

from swarmbook.model.node import Endpoint

__all__ = ["door", "logging_in"]

#: Fewer than ten: sshd takes a while to see that one is in.
_AT_A_DOOR = 5
_doors: defaultdict[Endpoint, threading.Semaphore] = defaultdict(lambda: threading.Semaphore(_AT_A_DOOR))
_opening = threading.Lock()
#: Who logs in at all at once. Each login takes some 10 ms of this computer, and a server waits for it no longer than we for the server.
logging_in = threading.BoundedSemaphore(32)


def door(end: Endpoint) -> threading.Semaphore:
    """Return what one holds while one logs in to a server. A jump host has as many at its door as there are nodes behind it.

    Args:
        end: Where the server listens.
    """
    with _opening:
        return _doors[end]
