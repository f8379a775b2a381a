"""Test which of the cluster's ports are open to the control host."""

import contextlib
import ipaddress
import socket
import time
from collections.abc import Iterable, Sequence

from swarmbook.base.codes import Code
from swarmbook.book.book import Book
from swarmbook.components.firewall.ports import AllowedSources, Port, cluster_ports
from swarmbook.model.checks import Check
from swarmbook.model.command import Excerpt, Via
from swarmbook.model.node import Node
from swarmbook.model.transcript import Request, Transcript
from swarmbook.params import Params
from swarmbook.ssh.fleet import fan_out

#: The connection timeout in seconds. An attempt that a firewall drops always takes this long.
_CONNECT_TIMEOUT_S = 2
#: The maximum number of concurrent connection attempts. An attempt needs no CPU, but uses one of the typical 1024 file
#: descriptors.
_CONCURRENCY = 256
_CHECK_NAME = "cluster ports, tested from this computer"


def _skip_reason(node: Node) -> str:
    """Return the reason why a node's ports cannot be tested from this computer; empty if they can."""
    if node.near:
        return "this computer is on the nodes' own network"
    if node.jump is not None:
        return "the node is behind a jump host"
    with contextlib.suppress(ValueError):
        if ipaddress.ip_address(node.public_address).is_loopback:
            return "only the node's SSH port is forwarded to this computer"
    return ""


def _try_connect(address: str, port: int) -> str:
    """Connect to a port, and return the local source address; empty if the connection failed."""
    try:
        with socket.create_connection((address, port), timeout=_CONNECT_TIMEOUT_S) as connection:
            return str(connection.getsockname()[0])
    except OSError:
        return ""


def _is_client(source: str, node: Node, networks: Iterable[str]) -> bool:
    """Tell whether a node might see this computer as one of the database's clients.

    If the node has a public address, NAT may make this computer appear to come from any public client network.
    """
    clients = [ipaddress.ip_network(network) for network in networks]
    if any(ipaddress.ip_address(source) in client for client in clients):
        return True
    with contextlib.suppress(ValueError):
        return not ipaddress.ip_address(node.public_address).is_private and any(not c.is_private for c in clients)
    return False


def evaluate_open_ports(params: Params, node: Node, opened: Sequence[Port], *, before_wall: bool) -> Check:
    """Return the check result for the ports that are open to this computer. This is a pure function.

    Args:
        opened: The ports that accepted a connection although this computer should not reach them.
        before_wall: Whether the firewall is not installed yet. Open ports are then reported without failing.
    """
    if reason := _skip_reason(node):
        return Check(node.name, _CHECK_NAME, wanted="-", seen=f"not tested: {reason}", ok=True)
    listed = ", ".join(f"{port} ({port.what})" for port in opened)
    if not opened:
        return Check(node.name, _CHECK_NAME, wanted="closed", seen="closed", ok=True)
    if not params.has_firewall():
        return Check(
            node.name,
            _CHECK_NAME,
            wanted="-",
            seen=f"open at {node.public_address}: {listed}; the firewall is disabled (firewall: never)",
            ok=True,
        )
    actual = f"open at {node.public_address}: {listed}"
    if before_wall:
        return Check(
            node.name,
            _CHECK_NAME,
            wanted="closed after notebook 03",
            seen=f"{actual}; notebook 03 closes them",
            ok=True,
        )
    return Check(
        node.name,
        _CHECK_NAME,
        wanted="closed",
        seen=f"{actual}; to close them: swarmbook run PARAMS --only 03",
        ok=False,
        code=Code.PORTS_OPEN,
    )


def check_ports(
    params: Params,
    nodes: Sequence[Node],
    ports: Sequence[Port],
    *,
    before_wall: bool,
    transcript: Transcript | None = None,
) -> list[Check]:
    """Try the TCP ports at each node's public address concurrently, and judge them with :func:`evaluate_open_ports`."""
    attempts = {}
    for node in nodes:
        if not _skip_reason(node):
            for port in ports:
                if port.protocol == "tcp":
                    attempts[f"{node.name} {port.number}"] = (node, port)

    def is_exposed(attempt: tuple[Node, Port]) -> bool:
        node, port = attempt
        started = time.monotonic()
        source = _try_connect(node.public_address, port.number)
        if transcript is not None:
            command = f"nc -z {node.public_address} {port.number}"
            request = Request(
                "here", command, Via.TCP, read_only=True, excerpts=[Excerpt(command, "open" if source else "closed")]
            )
            transcript.add(request, time.monotonic() - started)
        return bool(source) and not (
            AllowedSources.CLIENTS in port.users and _is_client(source, node, params.mariadb_clients)
        )

    opened = [attempts[name] for name, is_open in fan_out(is_exposed, attempts, _CONCURRENCY).items() if is_open]
    checks = []
    for node in nodes:
        open_ports = [port for other, port in opened if other is node]
        checks.append(evaluate_open_ports(params, node, open_ports, before_wall=before_wall))
    return checks


def public_port_checks(book: Book, *, before_wall: bool) -> list[Check]:
    """Try the cluster's TCP ports at each node's public address.

    UDP ports cannot be tested because nothing replies, but the same rules close them.
    """
    return check_ports(
        book.params, book.nodes, cluster_ports(book.params), before_wall=before_wall, transcript=book.transcript
    )
