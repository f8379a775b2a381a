"""The positions from which the cluster went on after an outage of all: those that this member knows, and how it learns the others'.

A member that was away then may have got further. What it has behind such a position is not what the cluster has under the same numbers,
and Galera compares numbers alone: it would let the member join by IST, with other data. So the entrypoint compares a member with each
fork that it has not heard of before it joins, and every member that serves has to know them all.
"""

from __future__ import annotations

import json
import os
import re
import socket
import threading
import time
from collections.abc import Iterable, Sequence
from pathlib import Path

__all__ = ["FORK", "Forks"]

#: ``UUID:SEQNO:TAG``; the tag tells two outages at one position apart. ``galera-peers`` has the same pattern.
FORK = re.compile(r"[0-9a-f-]{36}:(0|[1-9][0-9]{0,17}):[0-9]{1,20}")
#: One fork a line. The entrypoint makes the file, and adds to it as well.
_KEPT = Path("/var/lib/galera/forks")
#: The last so many are passed on.
_MOST = 100
#: Seconds that another agent has for its answer.
_ANSWER_S = 5.0
#: Seconds after which one that gave none is asked again.
_AGAIN_S = 2.0


class Forks:
    """Keeps the forks, and asks the other members for theirs once in each view.

    Args:
        port: At which the other agents answer.
        file: Where the forks are kept.
    """

    def __init__(self, port: int, file: Path = _KEPT) -> None:
        self._port, self._file = port, file
        self._view = ""
        self._asking: threading.Thread | None = None

    def last(self) -> list[str]:
        """Return the forks that are passed on to other members."""
        return self._known()[-_MOST:]

    def look(self, view: str, addresses: Sequence[str]) -> None:
        """Begin to ask the others, unless all have answered in this view; do not wait for them.

        Args:
            view: Anything that is different in each view.
            addresses: Of the other members.
        """
        if view != self._view and not (self._asking and self._asking.is_alive()):
            self._asking = threading.Thread(target=self._learn, args=(view, addresses), name="forks", daemon=True)
            self._asking.start()

    def _learn(self, view: str, addresses: Sequence[str]) -> None:
        missed = False
        for address in addresses:
            try:
                self._keep(self._ask(address))
            except (OSError, ValueError, TypeError, AttributeError):
                missed = True
        if missed:
            time.sleep(_AGAIN_S)
        else:
            self._view = view

    def _ask(self, address: str) -> list[str]:
        with socket.create_connection((address, self._port), _ANSWER_S) as to, to.makefile("rb") as answer:
            to.sendall(b"GET / HTTP/1.0\r\n\r\n")
            said = json.loads(answer.read(65536).partition(b"\r\n\r\n")[2])
        return [each for each in said.get("forks", ()) if FORK.fullmatch(each)]

    def _known(self) -> list[str]:
        try:
            return [each for each in self._file.read_text("ascii", "replace").split() if FORK.fullmatch(each)]
        except OSError:
            return []

    def _keep(self, forks: Iterable[str]) -> None:
        known = self._known()
        if new := [each for each in forks if each not in known]:
            with self._file.open("a", encoding="ascii") as file:
                file.write("".join(f"{each}\n" for each in new))
                file.flush()
                os.fsync(file.fileno())
