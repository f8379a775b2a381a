"""Schedule the connection tests between nodes, and track their results. This module does no I/O."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from swarmbook.components.firewall.ports import Port

#: Stop after this many consecutive rounds without progress. The remaining tests count as unanswered.
_MAX_STALLED_ROUNDS = 2


@dataclass(frozen=True)
class LinkResults:
    """The results of one node's connection tests, by target node, and the MTU of its link in bytes.

    ``full_size_arrived`` tells whether an unfragmented MTU-sized packet arrived. It is empty if ``ping`` is missing.
    """

    closed_ports: Mapping[str, tuple[Port, ...]] = field(default_factory=dict)
    full_size_arrived: Mapping[str, bool] = field(default_factory=dict)
    mtu: int = 0
    ports_tested: Mapping[str, int] = field(default_factory=dict)


class LinkTest(NamedTuple):
    """One test: a TCP connection (tcp), a datagram (udp) or an MTU-sized packet (full, port 0) to another node.

    This is a tuple to save memory: a hundred nodes need 120,000 tests.
    """

    target: str
    protocol: str
    port: int = 0


@dataclass(frozen=True)
class RoundResults:
    """One round of a node's tests, grouped by outcome. A test that is in none of the sets was not answered."""

    reached: frozenset[LinkTest] = frozenset()
    refused: frozenset[LinkTest] = frozenset()
    too_large: frozenset[LinkTest] = frozenset()


class LinkTestTracker:
    """The connection tests between a set of nodes, and their results. This class does no I/O.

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
        tests_by_target = {
            name: self._tests_against(name, listening.get(name, ()), busy.get(name, ())) for name in addresses
        }
        self.pending: dict[str, set[LinkTest]] = {name: set() for name in addresses}
        for name in addresses:
            for other in addresses:
                if other != name:
                    self.pending[name].update(tests_by_target[other])
        self._inconclusive: set[tuple[str, LinkTest]] = set()
        self.full_size_arrived: dict[str, dict[str, bool]] = {name: {} for name in addresses}
        self._all_tests = {name: frozenset(tries) for name, tries in self.pending.items()}
        self._stalled_rounds = 0

    @staticmethod
    def _tests_against(
        name: str, listening: Collection[tuple[str, int]], busy: Collection[tuple[str, int]]
    ) -> list[LinkTest]:
        """Return the tests that every other node runs against the node ``name``."""
        ends = {*listening, *(end for end in busy if end[0] == "tcp")}
        return [*(LinkTest(name, protocol, port) for protocol, port in ends), LinkTest(name, "full")]

    def record_round(
        self, answers: Mapping[str, RoundResults], arrived: Mapping[str, Collection[tuple[str, int]]]
    ) -> None:
        """Record one round of tests.

        ``arrived`` holds, for each node, the sender and port of the datagrams that it received.
        """
        before = self.pending_count
        for name, answer in answers.items():
            for test in answer.reached | answer.too_large:
                if test.protocol == "full":
                    self.full_size_arrived[name][test.target] = test in answer.reached
            succeeded = set(answer.reached) | {
                test
                for test in self.pending[name]
                if test.protocol == "udp" and (name, test.port) in arrived.get(test.target, ())
            }
            # A container's published port has a listener as soon as the container starts, but refuses connections until
            # the application listens too. Such a refusal is inconclusive, so it does not count as a blocked port.
            inconclusive = {test for test in answer.refused if (test.target, test.protocol, test.port) in self._busy}
            self._inconclusive |= {(name, test) for test in inconclusive}
            self.pending[name] -= succeeded | inconclusive
        self._stalled_rounds = 0 if self.pending_count < before else self._stalled_rounds + 1

    @property
    def pending_count(self) -> int:
        """The number of tests that have not succeeded yet."""
        return sum(map(len, self.pending.values()))

    @property
    def finished(self) -> bool:
        """Whether all tests have succeeded, or the rounds have stopped making progress."""
        return not self.pending_count or self._stalled_rounds >= _MAX_STALLED_ROUNDS

    def __str__(self) -> str:
        total = sum(map(len, self._all_tests.values()))
        return f"{total - self.pending_count} of {total} connection tests succeeded"

    def results_of(self, name: str, ports: Sequence[Port], mtu: int) -> LinkResults:
        """Return the results of one node's tests."""
        blocked: dict[str, set[tuple[str, int]]] = defaultdict(set)
        for test in self.pending[name]:
            if test.protocol != "full":
                blocked[test.target].add((test.protocol, test.port))
        closed = {}
        for other in self.pending:
            if other in blocked:
                closed[other] = tuple(port for port in ports if (port.protocol, port.number) in blocked[other])
        conclusive = Counter(
            test.target
            for test in self._all_tests[name]
            if test.protocol != "full" and (name, test) not in self._inconclusive
        )
        return LinkResults(
            closed,
            self.full_size_arrived[name],
            mtu,
            {other: conclusive[other] for other in self.pending if other != name},
        )
