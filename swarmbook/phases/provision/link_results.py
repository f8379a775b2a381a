"""Schedule the connection tests between nodes, and track their results. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from swarmbook.components.firewall.ports import Port

#: Stop after this many consecutive rounds without progress. The remaining tests count as unanswered.
_MAX_STALLED_ROUNDS = 2


@dataclass(frozen=True)
class LinkResults:
    """The results of one node's connection tests.

    Args:
        closed: Unreachable ports, by target node.
        full_size_arrived: Whether an unfragmented MTU-sized packet arrived, by target node. Empty if the node has no ``ping``.
        mtu: The MTU of the node's link, in bytes.
        tried: The number of ports tested, by target node.
    """

    closed: Mapping[str, tuple[Port, ...]] = field(default_factory=dict)
    full_size_arrived: Mapping[str, bool] = field(default_factory=dict)
    mtu: int = 0
    tried: Mapping[str, int] = field(default_factory=dict)


class LinkTest(NamedTuple):
    """One test: a TCP connection (tcp), a datagram (udp) or an MTU-sized packet (full, port 0) to another node.

    This is a tuple to save memory: a hundred nodes need 120,000 tests.
    """

    to: str
    protocol: str
    port: int = 0


@dataclass(frozen=True)
class RoundResults:
    """The results of one round of a node's tests. A test that is in none of the sets was not answered.

    Args:
        reached: Tests that reached the target.
        refused: Connections that the target refused.
        too_large: MTU-sized packets that were too large for the path.
    """

    reached: frozenset[LinkTest] = frozenset()
    refused: frozenset[LinkTest] = frozenset()
    too_large: frozenset[LinkTest] = frozenset()


class Links:
    """The connection tests between a set of nodes, and their results. Pure.

    Args:
        addresses: The nodes' addresses, by name.
        listening: The protocol and port of each test listener, by node.
        busy: Ports that are already in use, by node. Only the TCP ports among them are tested.
    """

    def __init__(
        self,
        addresses: Mapping[str, str],
        listening: Mapping[str, Collection[tuple[str, int]]],
        busy: Mapping[str, Collection[tuple[str, int]]],
    ) -> None:
        self._busy = {(name, *end) for name, ends in busy.items() for end in ends}
        to = {name: self._tests_against(name, listening.get(name, ()), busy.get(name, ())) for name in addresses}
        self.open: dict[str, set[LinkTest]] = {
            name: {test for other in addresses if other != name for test in to[other]} for name in addresses
        }
        self._inconclusive: set[tuple[str, LinkTest]] = set()
        self.full: dict[str, dict[str, bool]] = {name: {} for name in addresses}
        self._all = {name: frozenset(tries) for name, tries in self.open.items()}
        self._stalled_rounds = 0

    @staticmethod
    def _tests_against(
        name: str, listening: Collection[tuple[str, int]], busy: Collection[tuple[str, int]]
    ) -> list[LinkTest]:
        """Return the tests that every other node runs against the node ``name``."""
        ends = {*listening, *(end for end in busy if end[0] == "tcp")}
        return [*(LinkTest(name, protocol, port) for protocol, port in ends), LinkTest(name, "full")]

    def take(self, answers: Mapping[str, RoundResults], arrived: Mapping[str, Collection[tuple[str, int]]]) -> None:
        """Record the results of a round.

        Args:
            answers: The results, by sending node.
            arrived: The sender and port of each received datagram, by receiving node.
        """
        before = self.left
        for name, answer in answers.items():
            for test in answer.reached | answer.too_large:
                if test.protocol == "full":
                    self.full[name][test.to] = test in answer.reached
            through = set(answer.reached) | {
                test
                for test in self.open[name]
                if test.protocol == "udp" and (name, test.port) in arrived.get(test.to, ())
            }
            # A container's published port has a listener as soon as the container starts, but refuses connections until
            # the application listens too. Such a refusal is inconclusive, so it does not count as a blocked port.
            inconclusive = {test for test in answer.refused if (test.to, test.protocol, test.port) in self._busy}
            self._inconclusive |= {(name, test) for test in inconclusive}
            self.open[name] -= through | inconclusive
        self._stalled_rounds = 0 if self.left < before else self._stalled_rounds + 1

    @property
    def left(self) -> int:
        """The number of tests that have not succeeded yet."""
        return sum(map(len, self.open.values()))

    @property
    def over(self) -> bool:
        """Whether all tests have succeeded, or the rounds have stopped making progress."""
        return not self.left or self._stalled_rounds >= _MAX_STALLED_ROUNDS

    def __str__(self) -> str:
        total = sum(map(len, self._all.values()))
        return f"{total - self.left} of {total} connection tests succeeded"

    def results_of(self, name: str, ports: Sequence[Port], mtu: int) -> LinkResults:
        """Return the results of one node's tests."""
        blocked: dict[str, set[tuple[str, int]]] = defaultdict(set)
        for test in self.open[name]:
            if test.protocol != "full":
                blocked[test.to].add((test.protocol, test.port))
        closed = {
            other: tuple(port for port in ports if (port.protocol, port.number) in blocked[other])
            for other in self.open
            if other in blocked
        }
        conclusive = Counter(
            test.to for test in self._all[name] if test.protocol != "full" and (name, test) not in self._inconclusive
        )
        return LinkResults(
            closed, self.full[name], mtu, {other: conclusive[other] for other in self.open if other != name}
        )
