"""Chooses the Consul version and where it comes from: HashiCorp's signed release, or Debian 11's package."""

import queue
import tempfile
import threading
import time
from typing import Any

import requests
from requests.adapters import HTTPAdapter

from swarmbook.base.activity import doing
from swarmbook.base.errors import WorldError
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.secrets import mask
from swarmbook.images.network import ca_bundle

RELEASES_URL = "https://releases.hashicorp.com"
#: The Consul release that new clusters get.
DEFAULT_VERSION = "2.1.0"
#: The Consul version in Debian 11, the last Debian release with a Consul package.
DEBIAN_VERSION = "1.8.7"
#: Pass this as `source` to build the lab's machine image as a simulated cloud guest.
CLOUD_GUEST = "cloud"
#: Pass this as `source` to build the members' image without the corrections.
STOCK_SERVER = "stock"
#: Whether each connection attempt is limited to IPv4. If IPv6 is broken, its addresses use up an attempt's whole time.
_ATTEMPT_IS_IPV4_ONLY = (False, True, False)
#: The pauses, in seconds, between the checks of the release server before a run on real hosts stops.
_RETRY_PAUSES_S = (2.0, 5.0)


def consul_versions(source: str, version: str, *, may_fall_back: bool = False) -> tuple[str, ...]:
    """List the Consul versions that an image may contain, the preferred one first.

    Args:
        source: The parameter ``consul_source``.
        version: The parameter ``consul_version``, or else the cluster's current version. Empty for a new cluster.
        may_fall_back: Whether a new cluster may get Debian's Consul without requesting it.
    """
    if source == "debian":
        return (DEBIAN_VERSION,)
    if source == "hashicorp" and version in ("", DEBIAN_VERSION):
        return (DEFAULT_VERSION,)
    if version:
        return (version,)
    return (DEFAULT_VERSION, DEBIAN_VERSION) if may_fall_back else (DEFAULT_VERSION,)


def licence_notice(source: str, version: str) -> str:
    """Return the notice to show before Consul is downloaded; empty for Debian's open source version."""
    chosen = consul_versions(source, version)[0]
    if chosen == DEBIAN_VERSION:
        return ""
    return (
        f"note: this command may download Consul from HashiCorp. Its Business Source License is not open source, and\n"
        f"      restricts competing offerings: https://github.com/hashicorp/consul/blob/v{chosen}/LICENSE\n"
        f"      For the open source Consul {DEBIAN_VERSION}, which gets no security updates, set consul_source: debian."
    )


def dockerfile_and_arguments(
    name: str, source: str, version: str, *, may_fall_back: bool = False
) -> tuple[str, dict[str, str]]:
    """Return an image's Dockerfile and its build arguments, apart from the base image.

    The other arguments are as in :func:`consul_versions`.

    Raises:
        WorldError: ``auto`` selects the default release, which is unreachable, and there is no fallback.
    """
    if name == "galera":
        return "Dockerfile", {"CORRECTIONS": "no" if source == STOCK_SERVER else "yes"}
    if name != "consul":
        return "Dockerfile.cloud" if source == CLOUD_GUEST else "Dockerfile", {}
    chosen, *fallback = consul_versions(source, version, may_fall_back=may_fall_back)
    if chosen == DEBIAN_VERSION:
        return "Dockerfile.package", {}
    if fallback and (problem := download_problem(RELEASES_URL)):
        return "Dockerfile.package", {"FALLBACK_REASON": f"{RELEASES_URL}: {problem}"}
    if source == "auto" and not version and not fallback:
        require_release_server()
    return "Dockerfile", {"CONSUL_VERSION": chosen}


def require_release_server() -> None:
    """Raise ``WorldError`` if HashiCorp's release server stays unreachable through several checks."""
    for pause_s in _RETRY_PAUSES_S:
        if not download_problem(RELEASES_URL):
            return
        time.sleep(pause_s)
    if problem := download_problem(RELEASES_URL):
        raise WorldError(
            f"Consul {DEFAULT_VERSION} cannot be downloaded",
            where=RELEASES_URL,
            seen=problem,
            next="check this computer's network, proxy variables and SSL_CERT_FILE, and run again; "
            f"or set consul_source: debian to accept Consul {DEBIAN_VERSION}, "
            "which gets no security updates and cannot be upgraded without a rebuild",
        )


class _Ipv4Adapter(HTTPAdapter):
    """Skips a server's IPv6 addresses, because their sockets cannot be bound to an IPv4 source address."""

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        super().init_poolmanager(*args, source_address=("0.0.0.0", 0), **kwargs)  # noqa: S104 - does not listen


def _head_status(url: str, timeout_s: float, ca_file: str, *, ipv4_only: bool) -> int:
    with requests.Session() as session:
        if ipv4_only:
            session.mount(url, _Ipv4Adapter())
        return session.head(url, timeout=timeout_s, allow_redirects=False, verify=ca_file).status_code


def download_problem(address: str, timeout_s: float = 4.0) -> str:
    """Return why a release server is unreachable; empty if it is reachable. ``timeout_s`` covers all attempts.

    A slow or overloaded server counts as reachable, because the download has its own retries and fails the build if
    they run out. The connection attempts overlap, so one lost packet does not decide the result, and a failed
    attempt is repeated. Each attempt runs in a thread, because DNS lookups have no timeout.
    """
    results: queue.SimpleQueue[str] = queue.SimpleQueue()
    problems: list[str] = []
    register_proxy_passwords(include_weak=True)

    def attempt(ipv4_only: bool) -> None:
        try:
            status = _head_status(f"{address}/consul/", timeout_s / 2, bundle.name, ipv4_only=ipv4_only)
            refused = 400 <= status < 500 and status != 429
            results.put(f"HTTP status {status}" if refused else "")
        except requests.ConnectTimeout:
            pass
        except requests.ReadTimeout:
            results.put("")
        except requests.exceptions.InvalidURL:
            results.put("the proxy's address is invalid; percent-encode its password")
        except Exception as error:
            if not is_external(error):
                raise
            if problems or not ipv4_only:  # a computer without IPv4 may still reach the server
                results.put(mask(describe_error(error)))

    with doing("here", f"curl -I {address}/consul/"), tempfile.NamedTemporaryFile("w") as bundle:
        bundle.write(ca_bundle())
        bundle.flush()
        for ipv4_only in _ATTEMPT_IS_IPV4_ONLY:
            if problems:
                time.sleep(timeout_s / 20)
            threading.Thread(target=attempt, args=(ipv4_only,), daemon=True).start()
            try:
                problem = results.get(timeout=timeout_s / len(_ATTEMPT_IS_IPV4_ONLY))
            except queue.Empty:
                continue
            if not problem:
                return ""
            problems.append(problem)
    return problems[0] if problems else f"no connection within {timeout_s:g} s"
