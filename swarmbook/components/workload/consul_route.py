"""Connect the workload to the member that one of Consul's names resolves to."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence

from swarmbook.base.external_errors import translate_errors
from swarmbook.model.node import Node
from swarmbook.net.sql import Recording
from swarmbook.net.tls import FixedHostnameContext
from swarmbook.ssh.hosts import Host
from swarmbook.workload.session import DatabaseError, Login, Session, log_in

_DNS_PORT = 53
_DNS_TIMEOUT_S = 1.0
#: No proxy closes the sessions of a member that stops responding, so the client must give up by itself.
_READ_TIMEOUT_S = 5.0
#: The fields of RFC 1035: an ID, no flags and one question; the type A and the class IN.
_QUERY_HEADER = b"\0\1\0\0\0\1\0\0\0\0\0\0"
_A_RECORD = b"\0\1\0\1"


def resolve(host: Host, name: str) -> list[str]:
    """Return a name's addresses from the Consul agent of a node. The query uses TCP, which SSH can forward."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = _QUERY_HEADER + labels + b"\0" + _A_RECORD
    with (
        translate_errors("Consul's DNS does not respond", where=host.name, next="swarmbook status PARAMS"),
        host.channel_to(host.node.private_address, _DNS_PORT, _DNS_TIMEOUT_S) as channel,
    ):
        channel.sendall(len(query).to_bytes(2, "big") + query)
        stream = channel.makefile("rb")
        response = stream.read(int.from_bytes(stream.read(2), "big"))
    answers = int.from_bytes(response[6:8], "big")
    # Each record has a TTL of four bytes, and then the length of its address.
    addresses = re.findall(_A_RECORD + rb"....\x00\x04(....)", response[len(query) :], re.DOTALL)
    return [socket.inet_ntoa(address) for address in addresses[:answers]]


class ConsulConnector:
    """Resolves a name on one node for every session. ``context`` verifies the certificate against that name."""

    def __init__(
        self,
        host: Host,
        service: str,
        nodes: Sequence[Node],
        *,
        port: int,
        login: Login,
        context: FixedHostnameContext,
        recording: Recording | None = None,
    ) -> None:
        self.name = host.name
        self._host = host
        self._service = service
        self._endpoints = {node.private_address: node.reach(port) for node in nodes}
        self._login = login
        self._context = context
        self._recording = recording

    def open(self) -> Session:
        """Open a session on the first address, as most clients do."""
        addresses = resolve(self._host, self._service)
        if not addresses or addresses[0] not in self._endpoints:
            raise DatabaseError(
                f"{self._service} resolves to no member",
                where=self.name,
                seen=f"{self._service}: {' '.join(addresses) or 'no address'}",
                next="swarmbook status PARAMS",
            )
        endpoint = self._endpoints[addresses[0]]
        return log_in(
            f"{self._service} ({addresses[0]})",
            endpoint.host,
            endpoint.port,
            login=self._login,
            context=self._context,
            recording=self._recording,
            timeout_s=_READ_TIMEOUT_S,
        )
