"""Connect the workload to the endpoint on each node, to Consul's names, or to each member."""

import contextlib
import re
import socket
import threading
from collections.abc import Callable, Mapping, Sequence

from swarmbook.base.errors import UsageError
from swarmbook.base.external_errors import translate_errors
from swarmbook.book.book import Book
from swarmbook.components.endpoint.addresses import published_endpoints
from swarmbook.components.galera.members import consul_name, endpoint_name, endpoint_service, member_name, service_name
from swarmbook.components.galera.sql import application_password, container_address_probe
from swarmbook.model.node import Endpoint, Node
from swarmbook.net.sql import Content, Recording
from swarmbook.net.tls import FixedHostnameContext
from swarmbook.ssh.hosts import Host
from swarmbook.state.pki import Purpose
from swarmbook.workload.session import Connector, DatabaseError, Login, Session, log_in

_LOOKUP_TIMEOUT_S = 10.0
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


class _ConsulConnector:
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


def login_of(book: Book) -> Login:
    """Return the workload's login, or raise UsageError if the cluster has no application user."""
    params = book.params
    if not params.mariadb_user:
        raise UsageError(
            "the sample application cannot log in, because the cluster has no application database and user",
            where=f"cluster {book.cluster.name}",
            wanted="mariadb_user and mariadb_database in the parameters",
            seen="both empty",
            next="set both, then: swarmbook run PARAMS --from 07",
        )
    return Login(params.mariadb_user, application_password(book), params.mariadb_database)


class DirectConnector:
    """Connects to a published port of a node. ``context`` verifies the certificate against that address."""

    def __init__(
        self,
        name: str,
        endpoint: Endpoint,
        login: Login,
        context: FixedHostnameContext,
        recording: Recording | None = None,
    ) -> None:
        self.name = name
        self._endpoint = endpoint
        self._login = login
        self._context = context
        self._recording = recording

    def open(self) -> Session:
        """Open a session."""
        return log_in(
            f"{self.name} ({self._endpoint})",
            self._endpoint.host,
            self._endpoint.port,
            login=self._login,
            context=self._context,
            recording=self._recording,
        )


class SshConnector:
    """Connects to a service's container on a node through an SSH tunnel.

    ``context`` verifies the certificate against the name that applications use for the service.
    """

    def __init__(
        self, host: Host, service: str, login: Login, context: FixedHostnameContext, recording: Recording | None = None
    ) -> None:
        self.name = host.name
        self._host = host
        self._service = service
        self._login = login
        self._context = context
        self._recording = recording
        self._lock = threading.Lock()
        self._tunnel = contextlib.ExitStack()
        self._port = 0

    def open(self) -> Session:
        """Open a session through the tunnel. After a failure, the next call looks up the container again."""
        try:
            return log_in(
                f"{self.name} through SSH",
                host="127.0.0.1",
                port=self._local_port(),
                login=self._login,
                context=self._context,
                recording=self._recording,
            )
        except DatabaseError:
            with self._lock:
                self._close_tunnel()
            raise

    def close(self) -> None:
        """Close the tunnel."""
        with self._lock:
            self._close_tunnel()

    def _local_port(self) -> int:
        # The node may be down, so only one thread waits for the lookup and the others fail at once.
        if not self._lock.acquire(blocking=False):
            raise DatabaseError(
                "another connection is already looking up the container",
                where=self.name,
                seen="lookup in progress",
                next="try again",
            )
        try:
            if not self._port:
                container = self._host.ask(
                    container_address_probe(self._service), timeout_s=_LOOKUP_TIMEOUT_S, quiet=True
                )
                if not container.address:
                    raise DatabaseError(
                        f"no container of {self._service} is running on {self.name}",
                        where=self.name,
                        seen=container.ended or "none",
                        next="swarmbook status PARAMS",
                    )
                self._port = self._tunnel.enter_context(self._host.forward(container.address, 3306))
            return self._port
        finally:
            self._lock.release()

    def _close_tunnel(self) -> None:
        self._port = 0
        self._tunnel.close()


def has_consul_route(book: Book) -> bool:
    """Tell whether this computer can reach the addresses behind Consul's names."""
    port = book.params.mariadb_port
    return bool(port) and not any(node.tunnelled(port) for node in book.cluster.nodes)


def consul_connectors(book: Book, role: str, *, recorded: bool = True) -> list[Connector]:
    """Return one connector per node, which resolves a role's name with that node's Consul agent.

    Raises:
        UsageError: This computer cannot reach the members directly.
    """
    if not has_consul_route(book):
        raise UsageError(
            "the sample application cannot reach the members behind Consul's names",
            where=f"cluster {book.cluster.name}",
            wanted="a mariadb_port that this computer reaches without a tunnel",
            next="set use_route to endpoint, or set mariadb_port and then: swarmbook run PARAMS",
        )
    name = consul_name(book.params, role)
    context = _tls_context_factory(book)(name)
    login = login_of(book)
    return [
        _ConsulConnector(
            book.fleet[node],
            name,
            book.cluster.nodes,
            port=book.params.mariadb_port,
            login=login,
            context=context,
            recording=Recording(book.transcript, node, Content.OWN, name) if recorded else None,
        )
        for node in book.ready()
    ]


def role_connectors(book: Book, role: str, *, recorded: bool = True) -> list[DirectConnector | SshConnector]:
    """Return one connector per node for a role of the endpoint. They use a published port, or else SSH.

    Without ``recorded``, the caller must record a summary of the statements.
    """
    login = login_of(book)
    context = _tls_context_factory(book)

    def recording(node: str) -> Recording | None:
        return Recording(book.transcript, node, Content.OWN, f"the {role} endpoint") if recorded else None

    if endpoints := published_endpoints(book, role):
        return [
            DirectConnector(node, end, login, context(end.host), recording(node)) for node, end in endpoints.items()
        ]
    tls_context = context(endpoint_name(book.params, role))
    service = endpoint_service(book.params, role)
    return [SshConnector(book.fleet[node], service, login, tls_context, recording(node)) for node in book.ready()]


def member_connectors(book: Book, *, keeps_rows: bool = True) -> Mapping[str, SshConnector]:
    """Return a connector to each member that bypasses the endpoint, by node."""
    login = login_of(book)
    context = _tls_context_factory(book)
    params = book.params
    return {
        node: SshConnector(
            book.fleet[node],
            service_name(params, node),
            login,
            context(member_name(params, node)),
            Recording(book.transcript, node, Content.OWN, keeps_rows=keeps_rows),
        )
        for node in book.ready(params.members())
    }


def _tls_context_factory(book: Book) -> Callable[[str], FixedHostnameContext]:
    bundle = book.authority(Purpose.DATABASE).bundle
    return lambda name: FixedHostnameContext.of(name, bundle)
