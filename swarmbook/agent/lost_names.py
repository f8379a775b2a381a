"""Find the serving members whose names Docker's DNS on this node has lost."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping

from swarmbook.agent import peers

_INTERVAL_S = 10.0
#: A member that stops leaves DNS up to 20 s before it has handed over.
_LOOKUPS_BEFORE_REPORT = 4


class LostNames:
    """Compares the serving members with DNS. It needs its own thread, because a lookup can block.

    Any thread may read ``members``.
    """

    def __init__(self) -> None:
        self._misses: Mapping[str, int] = {}
        self.members: list[str] = []

    def run(self, name: str, subnet: str, serving: Callable[[], Mapping[str, str]]) -> None:
        """Resolve the name that all members share, for as long as the process lives."""
        while True:
            time.sleep(_INTERVAL_S)
            self.update(serving(), peers.resolve(name, subnet))

    def update(self, serving: Mapping[str, str], resolved: Collection[str]) -> None:
        """Record one lookup. ``serving`` has the address of each other member that is Synced."""
        # An empty result is a failed lookup, which restarting the other members would not repair.
        missing = [member for member, address in serving.items() if resolved and address not in resolved]
        self._misses = {member: self._misses.get(member, 0) + 1 for member in missing}
        self.members = sorted(member for member, count in self._misses.items() if count >= _LOOKUPS_BEFORE_REPORT)
