"""Build and evaluate pings of three sizes. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from swarmbook.ssh.commands import Script, lines, sh

#: The size of the IP and ICMP headers together.
_HEADER_BYTES = 28
#: A payload size that every network carries.
_SMALL_PAYLOAD_BYTES = 64


@dataclass(frozen=True)
class PingResult:
    """Which pings got a reply: a small packet, a packet as large as the MTU, and a packet one byte larger."""

    small: bool = False
    full_size: bool = False
    oversized: bool = False


#: The names of a ping's source node and target node.
NodePair = tuple[str, str]

# The command for one ping. It runs in the background, so that all pings are concurrent.
_PING_COMMAND = (
    """({ ping -q -c 1 @{wait} -M do -s @{size} @{address} >/dev/null 2>&1 && echo @{name} @{what}; } || true) &"""
)
#: ping's options for each expected outcome. The kernel rejects an oversized packet immediately, but ping -W would still
#: wait for a reply. ping -w exits after one interval instead.
_EXPECT_REPLY = ("-W", "1")
_EXPECT_REJECTION = ("-w", "1", "-i", "0.02")


def ping_script(addresses: Mapping[str, str], mtu: int | None) -> Script:
    """Ping every address with a small packet, a packet that fits the MTU, and a packet that exceeds it.

    The DF flag is set to prevent fragmentation. If ``mtu`` is None, only small packets are sent.
    """
    sizes = {"small": _SMALL_PAYLOAD_BYTES}
    if mtu is not None:
        sizes |= {"full": mtu - _HEADER_BYTES, "more": mtu - _HEADER_BYTES + 1}
    commands = []
    for name, address in addresses.items():
        for kind, size in sizes.items():
            commands.append(
                sh(
                    _PING_COMMAND,
                    wait=_EXPECT_REJECTION if kind == "more" else _EXPECT_REPLY,
                    size=size,
                    address=address,
                    name=name,
                    what=kind,
                )
            )
    return lines(*commands, sh("wait"))


def parse_ping_replies(answer: Iterable[str], targets: Iterable[str]) -> dict[str, PingResult]:
    """Parse the output of :func:`ping_script`, which has one line ``NODE SIZE`` for each reply."""
    replies = {tuple(line.split()) for line in answer}
    return {name: PingResult(*((name, size) in replies for size in ("small", "full", "more"))) for name in targets}
