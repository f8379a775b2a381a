"""Measure how long each other member has been down.

Prometheus cannot measure this if it fails together with that member, because a restart resets its alerts' delays.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from swarmbook.agent import peers
from swarmbook.agent.stalls import Progress
from swarmbook.agent.startup import Report, State

_INTERVAL_S = 3.0
_METRIC = "swarmbook_member_peer_down_seconds"


class PeerOutages:
    """Tracks the members that this agent has seen serving.

    Any thread may use ``metrics``, ``progress``, ``schemas`` and ``synced``.
    """

    def __init__(self) -> None:
        self._down_since: dict[str, float] = {}
        self._down_s: Mapping[str, float] = {}
        self.progress: Sequence[Progress] = ()
        self.schemas: Mapping[str, Mapping[str, Any]] = {}
        self.synced: Mapping[str, str] = {}  # the addresses, by member

    def run(self, addresses: Callable[[], Iterable[str]]) -> None:
        """Query the other members for as long as the process lives."""
        while True:
            answers = peers.fetch(filter(None, addresses()))
            self.progress = peers.read_progress(answers.values())
            self.schemas = peers.read_schemas(answers)
            reports = (peers.read_report(address, answer) for address, answer in answers.items())
            self.update(filter(None, reports), time.monotonic())
            time.sleep(_INTERVAL_S)

    def update(self, reports: Iterable[Report], now: float) -> None:
        """Record which members serve at the time ``now``. A donor does, but a member that is catching up does not."""
        primary = [report for report in reports if report.state is State.PRIMARY]
        serving = {report.name for report in primary if report.synced or report.donor}
        self.synced = {report.name: report.address for report in primary if report.synced}
        self._down_since = {name: self._down_since.get(name, now) for name in self._down_s if name not in serving}
        self._down_s = {name: now - self._down_since.get(name, now) for name in {*self._down_s, *serving}}

    def metrics(self) -> list[str]:
        """Return the lines of the Prometheus metric, which is 0 for a member that serves."""
        samples = [f'{_METRIC}{{peer="{name}"}} {seconds:.0f}' for name, seconds in sorted(self._down_s.items())]
        return [f"# TYPE {_METRIC} gauge", *samples]
