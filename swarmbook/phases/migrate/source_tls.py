"""Secure the connections to the source as ``migrate_tls`` requires."""

import re
import ssl
from pathlib import Path
from typing import Any

from swarmbook.base.codes import Code
from swarmbook.base.errors import UsageError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.sql.server import SqlFailed
from swarmbook.images.network import ca_bundle

#: The driver's error number for a server that does not offer TLS.
_TLS_NOT_OFFERED = 2026
_IPV4_ADDRESS = re.compile(r"\d+(\.\d+){3}")


class _SourceContext(ssl.SSLContext):
    """Verifies a server as MariaDB's own client does, and so accepts the certificates of MariaDB's guide.

    Python's default context rejects their CA, which has no key usage. It also ignores an IP address in a common name.
    """

    def wrap_socket(self, *args: Any, **kwargs: Any) -> ssl.SSLSocket:
        host = kwargs["server_hostname"]
        self.check_hostname = not _IPV4_ADDRESS.fullmatch(host)
        connection = super().wrap_socket(*args, **kwargs)
        if not self.check_hostname and host not in _names_in(connection.getpeercert()):
            connection.close()
            raise ssl.SSLCertVerificationError(
                ssl.SSL_ERROR_SSL, f"[SSL: CERTIFICATE_VERIFY_FAILED] the certificate is not valid for '{host}'"
            )
        return connection


def _names_in(certificate: Any) -> list[str]:
    alternative_names = certificate.get("subjectAltName", ())
    names = [name for kind, name in alternative_names if kind in ("DNS", "IP Address")]
    if not any(kind == "DNS" for kind, _ in alternative_names):
        names += [name for part in certificate["subject"] for key, name in part if key == "commonName"]
    return names


def is_verified(book: Book) -> bool:
    """Tell whether the source and the cluster must verify each other's certificates."""
    return book.params.migrate_tls == "verified"


def ca_of(book: Book) -> str:
    """Return the CA certificates that may sign the source's certificate; empty if it is not verified."""
    if not book.params.migrate_ca:
        return ca_bundle() if is_verified(book) else ""
    if not is_verified(book):
        raise UsageError(
            f"migrate_ca has no effect with migrate_tls={book.params.migrate_tls}",
            next="remove one of the two parameters",
        )
    file = book.cluster.root / Path(book.params.migrate_ca).expanduser()
    try:
        pem = file.read_text("ascii")
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=pem)
    except (OSError, ValueError) as error:
        raise UsageError(
            "the CA file cannot be read", where=str(file), seen=str(error), next="correct migrate_ca"
        ) from None
    return pem


def tls_context(book: Book) -> ssl.SSLContext | None:
    """Return the context for one connection. With None, the driver uses unverified TLS if the server offers it."""
    if ca := ca_of(book):
        verifying = _SourceContext(ssl.PROTOCOL_TLS_CLIENT)
        verifying.load_verify_locations(cadata=ca)
        return verifying
    if book.params.migrate_tls == "optional":
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def tls_error(error: SqlFailed, address: str) -> WorldError | None:
    """Explain a login that failed because of ``migrate_tls``. Return None for any other failure."""
    if error.number == _TLS_NOT_OFFERED:
        what = "the source does not offer TLS"
        advice = "enable TLS on the source; or, to send the data unencrypted, add -p migrate_tls=optional"
    elif "CERTIFICATE_VERIFY_FAILED" in str(error.seen):
        what = "the source's certificate cannot be verified"
        advice = (
            "add -p migrate_ca=FILE with the source's CA, and use a host name that the certificate contains; "
            "or, to accept any certificate, use -p migrate_tls=unverified without migrate_ca"
        )
    else:
        return None
    return WorldError(what, where=address, seen=error.seen, next=advice, code=Code.SOURCE_UNAVAILABLE)
