"""Rotate Consul's gossip key.

https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/rotate
"""

import hashlib
from typing import Any

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, retry_while_busy
from swarmbook.ssh.probe import understood

_KEYRING = "operator/keyring"


def key_fingerprint(key: str) -> str:
    """Return a fingerprint of a key that is safe to display."""
    return hashlib.sha256(key.encode()).hexdigest()[:12]


def known_keys(consul: ConsulApi) -> frozenset[str]:
    """Return the fingerprints of the gossip keys that the agents accept.

    The result is empty if Consul denies access or some agents did not respond.

    Only the LAN keyring is queried. Querying the servers' WAN keyring would take half a second, and Consul always
    updates the WAN keyring before the LAN keyring. See KeyringOperation in
    https://github.com/hashicorp/consul/blob/v1.8.7/agent/consul/internal_endpoint.go
    """
    response = consul.request("GET", _KEYRING, **{"local-only": "true"})
    return frozenset(map(key_fingerprint, _parse_keyrings(consul, response.json()) if response.ok else ()))


def install_key(book: Book, consul: ConsulApi, key: Secret) -> None:
    """Install a key on all agents and make it the primary key. Older keys remain valid for decryption."""
    body = {"Key": key.reveal()}
    retry_while_busy(
        book, "all Consul agents have installed the gossip key", lambda: consul.write("POST", _KEYRING, body)
    )
    retry_while_busy(
        book, "all Consul agents use the gossip key as their primary key", lambda: consul.write("PUT", _KEYRING, body)
    )


def remove_other_keys(book: Book, consul: ConsulApi, key: Secret) -> None:
    """Remove all other keys from the agents. Call this only after every agent has restarted with ``key``."""

    def remove() -> None:
        for other in _parse_keyrings(consul, consul.get(_KEYRING)) - {key.reveal()}:
            consul.write("DELETE", _KEYRING, {"Key": other})

    retry_while_busy(book, "all Consul agents have removed the old gossip keys", remove)


def _parse_keyrings(consul: ConsulApi, rings: Any) -> set[str]:
    with understood(consul.name):
        keys = {str(key) for ring in rings for key in ring["Keys"]}
    for key in keys:
        secrets.register(key)
    return keys
