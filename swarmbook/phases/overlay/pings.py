"""Build and evaluate pings of three sizes. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from swarmbook.ssh.commands import Script, lines, sh

#: Size of the IP and ICMP headers, in bytes.
_HEADERS = 28
#: A payload size that every network carries, in bytes.
_SMALL = 64


@dataclass(frozen=True)
class PingResult:
    """The pings that one node's container received replies to from another node's container.

    Args:
        small: A small packet.
        full_size: A packet as large as the network's MTU.
        oversized: A packet that is one byte larger than the MTU.
    """

    small: bool = False
    full_size: bool = False
    oversized: bool = False


#: Source, target.
Pair = tuple[str, str]

# Runs in the background, so that all pings are concurrent.
_PING = """({ ping -q -c 1 @{wait} -M do -s @{size} @{address} >/dev/null 2>&1 && echo @{name} @{what}; } || true) &"""
#: The kernel rejects an oversized packet immediately. With -W, ping would still wait for a reply; with -w it exits
#: after one interval.
_EXPECT_REPLY, _EXPECT_REJECTION = ("-W", "1"), ("-w", "1", "-i", "0.02")


def pings(addresses: Mapping[str, str], mtu: int | None) -> Script:
    """Ping every address with a small packet, a packet that fits the MTU, and a packet that exceeds it.

    The DF flag is set to prevent fragmentation.

    Args:
            addresses: The target addresses, by node.
            mtu: The network's MTU in bytes, or None to send only small packets.
    """
    sizes = {"small": _SMALL}
    if mtu is not None:
        sizes |= {"full": mtu - _HEADERS, "more": mtu - _HEADERS + 1}
    commands = [
        sh(
            _PING,
            wait=_EXPECT_REJECTION if kind == "more" else _EXPECT_REPLY,
            size=size,
            address=address,
            name=name,
            what=kind,
        )
        for name, address in addresses.items()
        for kind, size in sizes.items()
    ]
    return lines(*commands, sh("wait"))


def read_pings(answer: Iterable[str], targets: Iterable[str]) -> dict[str, PingResult]:
    """Parse the output of :func:`pings`, which has one line ``NODE SIZE`` for each reply."""
    replies = {tuple(line.split()) for line in answer}
    return {name: PingResult(*((name, size) in replies for size in ("small", "full", "more"))) for name in targets}
