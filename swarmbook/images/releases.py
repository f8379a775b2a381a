"""Chooses the Consul version and where it comes from: HashiCorp's signed release, or Debian 11's package."""

from __future__ import annotations

import contextlib
import queue
import tempfile
import threading

import requests

from swarmbook.base.activity import doing
from swarmbook.base.external_errors import describe_error, is_external
from swarmbook.base.proxies import register_proxy_passwords
from swarmbook.base.secrets import mask
from swarmbook.images.network import ca_bundle

RELEASES_URL = "https://releases.hashicorp.com"
#: The Consul release that new clusters get.
DEFAULT_VERSION = "2.0.4"
#: The Consul version in Debian 11, the last Debian release with a Consul package.
DEBIAN_VERSION = "1.8.7"
#: Pass this as `source` to build the lab's machine image as a simulated cloud guest.
CLOUD_GUEST = "cloud"
_CONNECT_ATTEMPTS = 3


def consul_versions(source: str, version: str) -> tuple[str, ...]:
    """List the Consul versions that an image may contain, the preferred one first.

    Args:
        source: The parameter ``consul_source``.
        version: The parameter ``consul_version``, or else the cluster's current version. Empty for a new cluster.
    """
    if source == "debian":
        return (DEBIAN_VERSION,)
    if source == "hashicorp" and version in ("", DEBIAN_VERSION):
        return (DEFAULT_VERSION,)
    return (version,) if version else (DEFAULT_VERSION, DEBIAN_VERSION)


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


def dockerfile_and_arguments(name: str, source: str, version: str) -> tuple[str, dict[str, str]]:
    """Return an image's Dockerfile and its build arguments, apart from the base image.

    ``source`` and ``version`` are as in :func:`consul_versions`.
    """
    if name != "consul":
        return "Dockerfile.cloud" if source == CLOUD_GUEST else "Dockerfile", {}
    chosen, *fallback = consul_versions(source, version)
    if chosen == DEBIAN_VERSION:
        return "Dockerfile.package", {}
    if fallback and (problem := download_problem(RELEASES_URL)):
        return "Dockerfile.package", {"FALLBACK_REASON": f"{RELEASES_URL}: {problem}"}
    return "Dockerfile", {"CONSUL_VERSION": chosen}


def download_problem(address: str, timeout_s: float = 4.0) -> str:
    """Return why a release server is unreachable; empty if it is reachable. ``timeout_s`` covers all attempts.

    A slow or overloaded server counts as reachable, because the download has its own retries and fails the build if
    they run out. The connection attempts overlap, so one lost packet does not decide the result. Each attempt runs in a
    thread, because DNS lookups have no timeout.
    """
    results: queue.SimpleQueue[str] = queue.SimpleQueue()
    register_proxy_passwords(include_weak=True)

    def attempt() -> None:
        try:
            response = requests.head(
                f"{address}/consul/", timeout=timeout_s / 2, allow_redirects=False, verify=bundle.name
            )
            refused = 400 <= response.status_code < 500 and response.status_code != 429
            results.put(f"HTTP status {response.status_code}" if refused else "")
        except requests.ConnectTimeout:
            pass
        except requests.ReadTimeout:
            results.put("")
        except requests.exceptions.InvalidURL:
            results.put("the proxy's address is invalid; percent-encode its password")
        except Exception as error:
            if not is_external(error):
                raise
            results.put(mask(describe_error(error)))

    with doing("here", f"curl -I {address}/consul/"), tempfile.NamedTemporaryFile("w") as bundle:
        bundle.write(ca_bundle())
        bundle.flush()
        for _ in range(_CONNECT_ATTEMPTS):
            threading.Thread(target=attempt, daemon=True).start()
            with contextlib.suppress(queue.Empty):
                return results.get(timeout=timeout_s / _CONNECT_ATTEMPTS)
    return f"no connection within {timeout_s:g} s"
