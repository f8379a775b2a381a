"""TLS connections that verify a node's certificate against its name, at any address.

Tunnels and published ports make every node appear at 127.0.0.1, so a certificate for that address would be valid for
any node.
"""

import ssl
import tempfile
from pathlib import Path
from typing import Any

from requests.adapters import HTTPAdapter

from swarmbook.state.pki import Leaf


class FixedHostnameContext(ssl.SSLContext):
    """A client context that always verifies one server name, even if a library passes the connection's address."""

    #: The name that the server's certificate must contain.
    expected: str

    @classmethod
    def of(cls, expected: str, authority: bytes, leaf: Leaf | None = None) -> FixedHostnameContext:
        """Create a context.

        Args:
            expected: The name that the server's certificate must contain.
            authority: The only trusted CA certificates, as PEM.
            leaf: The client certificate. Its key is written briefly to a private directory for OpenSSL to read.
        """
        context = cls(ssl.PROTOCOL_TLS_CLIENT)
        context.expected = expected
        context.load_verify_locations(cadata=authority.decode("ascii"))
        if leaf is not None:
            with tempfile.TemporaryDirectory(prefix="swarmbook-") as folder:
                chain = Path(folder) / "leaf.pem"
                chain.touch(mode=0o600)
                chain.write_bytes(leaf.key + leaf.certificate)
                context.load_cert_chain(chain)
        return context

    def wrap_socket(self, *args: Any, **kwargs: Any) -> ssl.SSLSocket:
        """Wrap a socket, and verify the expected name."""
        return super().wrap_socket(*args, **{**kwargs, "server_hostname": self.expected})


class FixedHostnameAdapter(HTTPAdapter):
    """A requests adapter that verifies the name of a :class:`FixedHostnameContext`.

    The session's ``verify`` must name the same CA file. Otherwise requests adds the public CAs to the context.
    """

    def __init__(self, context: FixedHostnameContext) -> None:
        self._context = context
        super().__init__()

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        """Configure the connection pool with the TLS context and the expected host name."""
        expected = self._context.expected
        super().init_poolmanager(
            *args, **kwargs, ssl_context=self._context, server_hostname=expected, assert_hostname=expected
        )
