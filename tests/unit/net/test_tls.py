"""TLS to nodes verifies the node's name and the certificate's purpose, at any address."""

import contextlib
import itertools
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path

import pytest
import requests

from swarmbook.docker.api import connect
from swarmbook.model.node import Endpoint
from swarmbook.net.tls import FixedHostnameAdapter, FixedHostnameContext
from swarmbook.state.pki import CertificateAuthority, KeyUsage, Leaf, Purpose, issue_operator_certificate

DAY = timedelta(days=1)
#: The key usage of each purpose's certificates.
USES = {
    Purpose.ENGINE: KeyUsage.SERVER,
    Purpose.CONSUL: KeyUsage.PEER,
    Purpose.REPLICATION: KeyUsage.PEER,
    Purpose.DATABASE: KeyUsage.SERVER,
}


@pytest.fixture(scope="module")
def authorities(tmp_path_factory: pytest.TempPathFactory) -> dict[Purpose, CertificateAuthority]:
    folder = tmp_path_factory.mktemp("pki")
    return {purpose: CertificateAuthority(folder / purpose.value, f"{purpose.value} CA") for purpose in Purpose}


@pytest.fixture(scope="module")
def leaves(authorities: dict[Purpose, CertificateAuthority]) -> dict[Purpose, Leaf]:
    return {
        purpose: authorities[purpose].leaf("sw1", ["sw1", "10.9.0.1"], use, life=DAY, renew=timedelta(0))
        for purpose, use in USES.items()
    }


Serve = Callable[..., contextlib.AbstractContextManager[int]]


@pytest.fixture
def serve(tmp_path: Path) -> Serve:
    """Serve HTTPS on the loopback, with OpenSSL's standard verification of clients."""

    @contextlib.contextmanager
    def serving(leaf: Leaf, clients: bytes | None = None, headers: bytes = b"") -> Iterator[int]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        chain = tmp_path / "server.pem"
        chain.write_bytes(leaf.key + leaf.certificate)
        context.load_cert_chain(chain)
        if clients is not None:
            context.load_verify_locations(cadata=clients.decode())
            context.verify_mode = ssl.CERT_REQUIRED
        with socket.create_server(("127.0.0.1", 0)) as listener:

            def answer() -> None:
                with contextlib.suppress(OSError):
                    while True:
                        raw, _ = listener.accept()
                        with contextlib.suppress(OSError), raw, context.wrap_socket(raw, server_side=True) as client:
                            client.recv(4096)
                            client.sendall(
                                b"HTTP/1.1 200 OK\r\n%bContent-Length: 2\r\nConnection: close\r\n\r\nok" % headers
                            )

            threading.Thread(target=answer, daemon=True).start()
            yield int(listener.getsockname()[1])
            listener.shutdown(socket.SHUT_RDWR)

    return serving


def get(port: int, name: str, authority: CertificateAuthority, leaf: Leaf | None = None) -> str:
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(authority.file)
        session.mount("https://", FixedHostnameAdapter(FixedHostnameContext.of(name, authority.bundle, leaf)))
        return session.get(f"https://127.0.0.1:{port}/", timeout=30).text


def test_the_certificate_must_name_the_node(
    serve: Serve, authorities: dict[Purpose, CertificateAuthority], leaves: dict[Purpose, Leaf]
) -> None:
    """The address cannot identify a node, because tunnels and published ports put every node at 127.0.0.1."""
    consul = authorities[Purpose.CONSUL]
    with serve(leaves[Purpose.CONSUL]) as port:
        assert get(port, "sw1", consul) == "ok"
        with pytest.raises(requests.exceptions.SSLError, match=r"sw2"):
            get(port, "sw2", consul)
        # A plain request verifies the address instead of the node's name, and fails.
        with pytest.raises(requests.exceptions.SSLError):
            requests.get(f"https://127.0.0.1:{port}/", verify=str(consul.file), timeout=30)
        for name, fits in (("sw1", True), ("sw2", False)):
            context = FixedHostnameContext.of(name, consul.bundle)
            with socket.create_connection(("127.0.0.1", port)) as raw:
                if fits:
                    # Pass the address as the server name, as PyMySQL does.
                    context.wrap_socket(raw, server_hostname="127.0.0.1").close()
                else:
                    with pytest.raises(ssl.SSLCertVerificationError, match="sw2"):
                        context.wrap_socket(raw, server_hostname="127.0.0.1")


def test_public_cas_are_not_trusted(authorities: dict[Purpose, CertificateAuthority]) -> None:
    context = FixedHostnameContext.of("sw1", authorities[Purpose.CONSUL].bundle)
    assert context.verify_mode is ssl.CERT_REQUIRED and context.check_hostname
    assert len(context.get_ca_certs()) == 1


@pytest.mark.parametrize("shown", list(USES), ids=lambda purpose: purpose.value)
def test_a_docker_engine_rejects_every_node_certificate_as_a_client_certificate(
    shown: Purpose, serve: Serve, authorities: dict[Purpose, CertificateAuthority], leaves: dict[Purpose, Leaf]
) -> None:
    """Even an engine's own certificate is rejected as a client certificate, because it is valid only for servers."""
    engines = authorities[Purpose.ENGINE]
    with serve(leaves[Purpose.ENGINE], clients=engines.bundle) as port:
        assert get(port, "sw1", engines, issue_operator_certificate(engines)) == "ok"
        with pytest.raises(requests.exceptions.ConnectionError):
            get(port, "sw1", engines, leaves[shown])


@pytest.mark.parametrize(
    ("shown", "at"), [pair for pair in itertools.product(USES, USES) if pair[0] is not pair[1]], ids=str
)
def test_a_certificate_is_rejected_for_another_purpose(
    shown: Purpose,
    at: Purpose,
    serve: Serve,
    authorities: dict[Purpose, CertificateAuthority],
    leaves: dict[Purpose, Leaf],
) -> None:
    with serve(leaves[shown]) as port, pytest.raises(requests.exceptions.SSLError):
        get(port, "sw1", authorities[at])


@pytest.mark.parametrize(("offered", "used"), [(b"1.45", "1.45"), (b"1.52", "1.51"), (b"1.100", "1.51")])
def test_the_api_version_is_negotiated_with_the_docker_engine(serve, authorities, leaves, offered, used):
    authority = authorities[Purpose.ENGINE]
    with serve(leaves[Purpose.ENGINE], headers=b"Api-Version: %b\r\n" % offered) as port:
        engine = connect("sw1", Endpoint("127.0.0.1", port), authority.file, issue_operator_certificate(authority))
        assert engine.client.api.api_version == used
        engine.close()
