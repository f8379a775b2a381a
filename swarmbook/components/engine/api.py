"""The address, certificate names and authentication of an engine's API."""

import socket
import ssl

from swarmbook.base.errors import SwarmbookError
from swarmbook.book.book import Book
from swarmbook.model.command import Via
from swarmbook.model.node import Endpoint, Node
from swarmbook.model.transcript import Request

API_IS_SECURE = "accepts swarmbook, rejects untrusted clients"


def api_names(node: Node) -> list[str]:
    """List the names in an engine's certificate: the node's name and its private address.

    Loopback and tunnel addresses are excluded, because they can lead to a different node.
    """
    return [node.name, node.private_address]


def api_address(node: Node, port: int) -> str:
    """Return the engine's listen address: loopback if it is reached through SSH, otherwise the private address."""
    return "127.0.0.1" if node.tunnelled(port) else node.private_address


def describe_api_access(book: Book, node: Node) -> str:
    """Describe how the API responds to swarmbook's client and to a client without a certificate."""
    try:
        book.engine(node.name).ping()
    except SwarmbookError as error:
        return f"connection failed: {error.seen}"
    port = book.params.docker_api_port
    command = f"curl --insecure https://localhost:{port}/_ping"
    with book.transcript.sending(Request(node.name, command, Via.DOCKER, read_only=True)):
        refused = _requires_client_certificate(book.reach(node.name, port))
    return API_IS_SECURE if refused else "accepts clients without a certificate"


def _requires_client_certificate(endpoint: Endpoint) -> bool:
    # A plain SSLContext skips loading the public CAs, which would take 20 ms.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # This client only tests for rejection, so it does not verify the server.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    try:
        with (
            socket.create_connection((endpoint.host, endpoint.port), timeout=10) as raw,
            context.wrap_socket(raw) as connection,
        ):
            connection.sendall(b"GET /_ping HTTP/1.0\r\n\r\n")
            return not connection.recv(1)
    except OSError:  # The engine rejected the client with the TLS alert "certificate required".
        return True


def ping_api(book: Book, name: str) -> tuple[bool, str]:
    """Ping an engine, and return whether it responded and a description of the result."""
    try:
        book.engine(name).ping()
    except SwarmbookError as error:
        return False, str(error.seen)
    except OSError as error:
        return False, str(error)
    return True, "answers"
