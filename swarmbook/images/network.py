"""The control host's proxy and CA certificates, which image builds need in a company network."""

import contextlib
import ipaddress
import os
import re
import ssl
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import getproxies_environment

from requests.utils import DEFAULT_CA_BUNDLE_PATH

from swarmbook.base.proxies import register_proxy_passwords

#: The name of the CA bundle in the build context of ``trust/``.
CA_BUNDLE = "build-ca.pem"
_CA_VARIABLES = ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")
_SYSTEM_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt")
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")


def _proxy_urls() -> dict[str, str]:
    urls = {}
    for scheme, url in getproxies_environment().items():
        if scheme in ("http", "https"):
            urls[scheme] = url if "://" in url else f"http://{url}"
    return urls


def proxy_arguments() -> dict[str, str]:
    """Return the proxy variables as build arguments. Docker keeps these names out of an image and its history."""
    register_proxy_passwords(include_weak=True)
    values = _proxy_urls()
    if exceptions := getproxies_environment().get("no"):
        values["no"] = exceptions
    arguments = {}
    for scheme, value in values.items():
        arguments[f"{scheme}_proxy"] = value
        arguments[f"{scheme.upper()}_PROXY"] = value
    return arguments


def proxy_is_local() -> bool:
    """Tell whether a proxy listens on the loopback interface, which a container's own network cannot reach."""
    for url in _proxy_urls().values():
        with contextlib.suppress(ValueError):
            host = urlsplit(url).hostname or ""
            if host == "localhost" or ipaddress.ip_address(host).is_loopback:
                return True
    return False


def ca_bundle() -> str:
    """Return the public CA certificates and those that this computer trusts, in PEM format."""
    files = [DEFAULT_CA_BUNDLE_PATH, ssl.get_default_verify_paths().openssl_cafile, *_SYSTEM_BUNDLES]
    files += [os.environ.get(name, "") for name in _CA_VARIABLES]
    certificates: set[str] = set()
    for file in files:
        with contextlib.suppress(OSError):
            # Copy only the certificates, because a PEM file may also contain a private key.
            certificates.update(_CERTIFICATE.findall(Path(file).read_text(errors="replace")))
    return "".join(f"{certificate}\n" for certificate in sorted(certificates))
