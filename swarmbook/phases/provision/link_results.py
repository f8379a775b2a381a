"""Schedule the connection tests between nodes, and track their results. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from swarmbook.components.firewall.ports import Port

#: Rounds in a row that bring nothing new, after which what is left has no answer.
_FRUITLESS = 2


@dataclass(frozen=True)
class Received:
    """What of a node reached the others.

    Args:
        closed: Ports of another node that it does not reach, by that one's name.
        full: Whether an undivided packet of its link's MTU gets to another node; only where it has ``ping``.
        mtu: Of its link, bytes.
        tried: How many ports of each other node were tried.
    """

    closed: Mapping[str, tuple[Port, ...]] = field(default_factory=dict)
    full: Mapping[str, bool] = field(default_factory=dict)
    mtu: int = 0
    tried: Mapping[str, int] = field(default_factory=dict)


class LinkTest(NamedTuple):
    """A connection (tcp), a datagram (udp) or a whole packet (full, port 0) from one node to another.

    A tuple, since a hundred nodes have 120,000 of them.

    Args:
        to: The other node's name.
        protocol: tcp, udp or full.
        port: Its port.
    """

    to: str
    protocol: str
    port: int = 0


@dataclass(frozen=True)
class Answers:
    """What one round of a node's tries came to; a try that is in none of them had no answer.

    Args:
        through: They reached the other node.
        refused: The other node said no.
        split: Whole packets that were too large for the way.
    """

    through: frozenset[LinkTest] = frozenset()
    refused: frozenset[LinkTest] = frozenset()
    split: frozenset[LinkTest] = frozenset()


class Links:
    """All tries between some nodes, and what has become of them; pure.

    Args:
        addresses: Of the nodes, by name.
        listening: Protocols and ports at which a node has a test listener, by node.
        busy: Ports that have a listener of their own, by node: a connection is tried, and no datagram.
    """

    def __init__(
        self,
        addresses: Mapping[str, str],
        listening: Mapping[str, Collection[tuple[str, int]]],
        busy: Mapping[str, Collection[tuple[str, int]]],
    ) -> None:
        self._busy = {(name, *end) for name, ends in busy.items() for end in ends}
        to = {name: self._to(name, listening.get(name, ()), busy.get(name, ())) for name in addresses}
        self.open: dict[str, set[LinkTest]] = {
            name: {one for other in addresses if other != name for one in to[other]} for name in addresses
        }
        self._unsure: set[tuple[str, LinkTest]] = set()
        self.full: dict[str, dict[str, bool]] = {name: {} for name in addresses}
        self._all = {name: frozenset(tries) for name, tries in self.open.items()}
        self._fruitless = 0

    @staticmethod
    def _to(name: str, listening: Collection[tuple[str, int]], busy: Collection[tuple[str, int]]) -> list[LinkTest]:
        """Return what every other node tries at one."""
        ends = {*listening, *(end for end in busy if end[0] == "tcp")}
        return [*(LinkTest(name, protocol, port) for protocol, port in ends), LinkTest(name, "full")]

    def take(self, answers: Mapping[str, Answers], arrived: Mapping[str, Collection[tuple[str, int]]]) -> None:
        """Note what a round brought.

        Args:
            answers: By the node that sent.
            arrived: Senders and ports of datagrams, by the node where they arrived.
        """
        before = self.left
        for name, answer in answers.items():
            for one in answer.through | answer.split:
                if one.protocol == "full":
                    self.full[name][one.to] = one in answer.through
            through = set(answer.through) | {
                one for one in self.open[name] if one.protocol == "udp" and (name, one.port) in arrived.get(one.to, ())
            }
            # A port of a container has a listener from the container's start on, and is refused until what is in it
            # listens as well: not up yet. That is no firewall, and says nothing of the way either.
            unsure = {one for one in answer.refused if (one.to, one.protocol, one.port) in self._busy}
            self._unsure |= {(name, one) for one in unsure}
            self.open[name] -= through | unsure
        self._fruitless = 0 if self.left < before else self._fruitless + 1

    @property
    def left(self) -> int:
        """How many tries have not come through."""
        return sum(map(len, self.open.values()))

    @property
    def over(self) -> bool:
        """Tell whether nothing more is to be expected."""
        return not self.left or self._fruitless >= _FRUITLESS

    def __str__(self) -> str:
        every = sum(map(len, self._all.values()))
        return f"{every - self.left} of {every} connection tests succeeded"

    def heard(self, name: str, ports: Sequence[Port], mtu: int) -> Received:
        """Return what became of a node's tries."""
        shut: dict[str, set[tuple[str, int]]] = defaultdict(set)
        for one in self.open[name]:
            if one.protocol != "full":
                shut[one.to].add((one.protocol, one.port))
        closed = {
            other: tuple(port for port in ports if (port.protocol, port.number) in shut[other])
            for other in self.open
            if other in shut
        }
        sure = Counter(one.to for one in self._all[name] if one.protocol != "full" and (name, one) not in self._unsure)
        return Received(closed, self.full[name], mtu, {other: sure[other] for other in self.open if other != name})
