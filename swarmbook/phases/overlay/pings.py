"""Build and evaluate pings of three sizes. This module does no I/O."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.model.command import Excerpt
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
_PING_COMMAND = """({ @!{ping} >/dev/null 2>&1 && echo @{name} @{kind}; } || true) &"""
# Also prints ping's own result, on a line that begins with the kind of the ping.
_REPORTING_PING_COMMAND = """(said=$(@!{ping} 2>&1) && echo @{name} @{kind}
echo "$said" | sed -n -e 's/, time .*//' -e @{report}) &"""
#: ping's options for each expected outcome. The kernel rejects an oversized packet immediately, but ping -W would still
#: wait for a reply. ping -w exits after one interval instead.
_EXPECT_REPLY = ("-W", "1")
_EXPECT_REJECTION = ("-w", "1", "-i", "0.02")


def _pings_by_kind(address: str, mtu: int | None) -> dict[str, Script]:
    sizes = {"small": _SMALL_PAYLOAD_BYTES}
    if mtu is not None:
        sizes |= {"full": mtu - _HEADER_BYTES, "more": mtu - _HEADER_BYTES + 1}
    pings = {}
    for kind, size in sizes.items():
        wait = _EXPECT_REJECTION if kind == "more" else _EXPECT_REPLY
        pings[kind] = sh("ping -q -c 1 @{wait} -M do -s @{size} @{address}", wait=wait, size=size, address=address)
    return pings


def ping_script(addresses: Mapping[str, str], mtu: int | None) -> Script:
    """Ping every address with a small packet, a packet that fits the MTU, and a packet that exceeds it.

    The DF flag is set to prevent fragmentation. If ``mtu`` is None, only small packets are sent.
    """
    commands = []
    for position, (name, address) in enumerate(addresses.items()):
        for kind, ping in _pings_by_kind(address, mtu).items():
            if position == 0 and kind != "small":
                report = f"/transmitted\\|too long/s/^/{kind}: /p"
                commands.append(sh(_REPORTING_PING_COMMAND, ping=ping, name=name, kind=kind, report=report))
            else:
                commands.append(sh(_PING_COMMAND, ping=ping, name=name, kind=kind))
    return lines(*commands, sh("wait"))


def ping_excerpts(container: str, addresses: Mapping[str, str], mtu: int, answer: Sequence[str]) -> list[Excerpt]:
    """Show the two large pings to the first address, given the output of :func:`ping_script`."""
    name, address = next(iter(addresses.items()))
    pings = _pings_by_kind(address, mtu)
    notes = {"full": f"{mtu} bytes with headers, to {name}", "more": "one byte more must fail"}
    excerpts = []
    for kind, note in notes.items():
        output = [line.removeprefix(f"{kind}: ") for line in answer if line.startswith(f"{kind}: ")]
        excerpts.append(
            Excerpt(
                f"docker exec {container} {pings[kind]}",
                "\n".join(dict.fromkeys(output)),
                note=note,
                is_equivalent=True,
                is_emphasized=kind == "full",
            )
        )
    return excerpts


def parse_ping_replies(answer: Iterable[str], targets: Iterable[str]) -> dict[str, PingResult]:
    """Parse the output of :func:`ping_script`, which has one line ``NODE SIZE`` for each reply."""
    replies = {tuple(line.split()) for line in answer}
    return {name: PingResult(*((name, size) in replies for size in ("small", "full", "more"))) for name in targets}
