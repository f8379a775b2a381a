"""Read the certificates of a private CA that an external server, such as a backup repository, uses."""

from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from swarmbook.base.errors import UsageError
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster

#: The number of certificates in a CA file is limited, because the backup schedulers receive the certificates in an
#: environment variable, which Linux limits to 128 KiB.
_MAX_CERTIFICATES = 20


def read_ca_file(params: Params, name: str) -> str:
    """Return the certificates in the file that a parameter names; empty if the parameter is not set.

    Any private key in the file is omitted.

    Raises:
        UsageError: The file cannot be read, or has no certificates or too many.
    """
    if not (value := getattr(params, name)):
        return ""
    try:
        data = (Cluster(params.cluster).root / Path(value).expanduser()).read_bytes()
        found = x509.load_pem_x509_certificates(data) if b"-----" in data else [x509.load_der_x509_certificate(data)]
        if len(found) <= _MAX_CERTIFICATES:
            return b"".join(each.public_bytes(Encoding.PEM) for each in found).decode()
        problem = f"{len(found)} certificates"
    except (OSError, ValueError, RuntimeError) as error:
        problem = getattr(error, "strerror", None) or "no valid certificate"
    raise UsageError(
        f"{name} cannot be used",
        where=value,
        wanted=f"1 to {_MAX_CERTIFICATES} CA certificates in PEM or DER format",
        seen=problem,
        next=f"correct {name}, and repeat the command",
    )
