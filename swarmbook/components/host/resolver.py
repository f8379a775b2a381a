"""Parse a node's resolv.conf."""

import re
import socket
from collections.abc import Iterable
from ipaddress import IPv6Address, ip_address

from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts

#: Prints the facts ``resolver`` and ``resolved``, which :func:`nameservers` parses. ``resolved`` lists the upstream
#: servers of systemd-resolved.
RESOLV_CONF = sh(
    "cat /etc/resolv.conf 2>/dev/null | as resolver\ncat /run/systemd/resolve/resolv.conf 2>/dev/null | as resolved"
)
#: glibc ignores any further servers (MAXNS).
_MAX_NAMESERVERS = 3
_IPV4_LIKE = re.compile(r"[0-9a-fA-Fx.]{1,40}")


def nameservers(facts: Facts) -> tuple[str, ...]:
    """Return a node's name servers.

    If all of them are loopback addresses, which only the node can reach, systemd-resolved's upstream servers are added.
    Invalid addresses are skipped, as glibc does.
    """
    configured = _parse_nameservers(facts["resolver"])
    upstream = (
        _parse_nameservers(facts.get("resolved", ()))
        if configured and all(ip_address(a).is_loopback for a in configured)
        else ()
    )
    return tuple(dict.fromkeys((*configured, *upstream)))


def _parse_nameservers(lines: Iterable[str]) -> tuple[str, ...]:
    """Parse as glibc does: the keyword at the start of a line, spaces or tabs, and an address. The rest is ignored."""
    addresses = []
    for line in lines:
        keyword, *rest = re.split(r"[ \t]+", line.rstrip("\r\n"), maxsplit=1)
        if keyword == "nameserver" and rest and (address := _canonical_address(re.split(r"[ \t]", rest[0])[0])):
            addresses.append(address)
    return tuple(addresses[:_MAX_NAMESERVERS])


def _canonical_address(text: str) -> str:
    """Return an address in canonical form; empty if it is invalid or has an IPv6 zone ID."""
    try:
        if ":" in text:
            return str(IPv6Address(text)) if "%" not in text else ""
        # Like glibc, and unlike ipaddress, read 10.1 as 10.0.0.1 and 010 as octal.
        return socket.inet_ntoa(socket.inet_aton(text)) if _IPV4_LIKE.fullmatch(text) else ""
    except OSError, ValueError:
        return ""


def reachable_from_containers(addresses: Iterable[str]) -> list[str]:
    """List the addresses that containers can reach and that the engine accepts as DNS servers."""
    parsed = ((text, ip_address(text)) for text in addresses)
    return [
        text
        for text, a in parsed
        if not (a.is_loopback or a.is_unspecified or a.is_link_local or a.is_multicast or text == "255.255.255.255")
    ]
