"""Read and share the files that name the tables whose rows may differ between the members.

``safe_ddl.so`` writes such a file on the member that received the statement, and names it after the statement's
position. The other members copy it, so that the finding outlives that member's node.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from swarmbook.agent import datadir

#: The number of files that a member offers to the others.
_MAX_SHARED = 10
_MAX_TEXT = 400


class Markers:
    """The files in one member's folder. ``swarmbook verify --deep`` removes them."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._seen: set[str] = set()

    def read(self) -> dict[str, str]:
        """Return the contents of each file, by position."""
        return {file.name: datadir.read(file) for file in self._folder.glob("*") if file.name.isdecimal()}

    def to_share(self, position: int) -> dict[str, str]:
        """Return the files of the statements that have ended. A statement that fails removes its file."""
        ended = [(name, text) for name, text in sorted(self.read().items()) if int(name) <= position]
        return dict(ended[:_MAX_SHARED])

    def copy(self, offers: Iterable[Any]) -> None:
        """Copy other members' files. Each is copied only once, because an offer may be older than its removal."""
        self._seen.update(self.read())
        for offer in offers:
            for name, text in offer.items() if isinstance(offer, Mapping) else ():
                if name not in self._seen and name.isascii() and name.isdecimal():
                    datadir.write(self._folder / name, str(text)[:_MAX_TEXT])
                    self._seen.add(name)
