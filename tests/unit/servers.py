"""Real servers on the loopback, and a private CA for them."""

import contextlib
import socket
import ssl
from datetime import timedelta
from types import SimpleNamespace

from swarmbook.state.pki import CertificateAuthority, KeyUsage
from tests.live.receivers import server

LOOPBACK = "127.0.0.1"


def private_ca(folder):
    authority = CertificateAuthority(folder / "company", "Company CA")
    authority.leaf("server", [LOOPBACK], KeyUsage.SERVER, life=timedelta(days=1), renew=timedelta())
    certificate, key = authority.folder / "server.pem", authority.folder / "server.key"
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return SimpleNamespace(file=authority.file, certificate=certificate, key=key, context=context)


@contextlib.contextmanager
def listening(command, option, folder, env=None):
    """Run a server on a free port, and yield its address. ``option`` is the flag that sets the address."""
    with socket.create_server((LOOPBACK, 0)) as probe:
        port = probe.getsockname()[1]
    with server([*command, f"{option}={LOOPBACK}:{port}"], LOOPBACK, port, folder / f"{command[0]}.log", env):
        yield f"{LOOPBACK}:{port}"
