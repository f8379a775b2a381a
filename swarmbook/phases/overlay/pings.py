"""Build and evaluate pings of three sizes. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from swarmbook.ssh.commands import Script, lines, sh

#: Bytes of IP's and ICMP's headers.
_HEADERS = 28
#: Bytes that every network carries.
_SMALL = 64


@dataclass(frozen=True)
class PingResult:
    """What got from one node's container to another's.

    Args:
        small: A small packet.
        full: One of the network's MTU.
        more: One that has a byte more.
    """

    small: bool = False
    full: bool = False
    more: bool = False


#: Source, target.
Pair = tuple[str, str]

# All at once.
_PING = """({ ping -q -c 1 @{wait} -M do -s @{size} @{address} >/dev/null 2>&1 && echo @{name} @{what}; } || true) &"""
#: The kernel refuses what does not fit at once. With -W, ping waits for an answer all the same; with -w it ends after
#: one interval.
_FOR_AN_ANSWER, _FOR_A_REFUSAL = ("-W", "1"), ("-w", "1", "-i", "0.02")


def pings(addresses: Mapping[str, str], mtu: int | None) -> Script:
    """Ping every address with a small packet, a packet that fits the MTU, and a packet that exceeds it.

    The DF flag is set to prevent fragmentation.

    Args:
        addresses: By the name of their node.
        mtu: Of the network, bytes; None to send small ones alone.
    """
    sizes = {"small": _SMALL}
    if mtu is not None:
        sizes |= {"full": mtu - _HEADERS, "more": mtu - _HEADERS + 1}
    every = [
        sh(
            _PING,
            wait=_FOR_A_REFUSAL if what == "more" else _FOR_AN_ANSWER,
            size=size,
            address=address,
            name=name,
            what=what,
        )
        for name, address in addresses.items()
        for what, size in sizes.items()
    ]
    return lines(*every, sh("wait"))


def read_pings(answer: Iterable[str], targets: Iterable[str]) -> dict[str, PingResult]:
    """Read what got through.

    Args:
        answer: Lines ``NODE SIZE``, one for each packet that came back.
        targets: The nodes that were pinged.
    """
    came = {tuple(line.split()) for line in answer}
    return {name: PingResult(*((name, size) in came for size in ("small", "full", "more"))) for name in targets}
