"""Rotate Consul's gossip key.

https://developer.hashicorp.com/consul/docs/secure/encryption/gossip/rotate
"""

from __future__ import annotations

import hashlib
from typing import Any

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, patiently
from swarmbook.ssh.probe import understood

_PATH = "operator/keyring"


def key_mark(key: str) -> str:
    """Return what stands for a key where it may be shown."""
    return hashlib.sha256(key.encode()).hexdigest()[:12]


def known_keys(consul: ConsulApi) -> frozenset[str]:
    """Return the fingerprints of the gossip keys that the agents accept.

    The result is empty if Consul denies access or some agents did not respond.

    The servers' own ring (WAN) takes half a second to ask. It need not be: Consul changes it first, and this one after
    it. https://github.com/hashicorp/consul/blob/v1.8.7/agent/consul/internal_endpoint.go (KeyringOperation)
    """
    answer = consul.request("GET", _PATH, **{"local-only": "true"})
    return frozenset(key_mark(key) for key in _keys(consul, answer.json())) if answer.ok else frozenset()


def introduce(book: Book, consul: ConsulApi, key: Secret) -> None:
    """Have every agent accept a key, and send with it; what was sent with another is still understood."""
    body = {"Key": key.reveal()}
    patiently(book, "all Consul agents have installed the gossip key", lambda: consul.write("POST", _PATH, body))
    patiently(
        book, "all Consul agents use the gossip key as their primary key", lambda: consul.write("PUT", _PATH, body)
    )


def forget_others(book: Book, consul: ConsulApi, key: Secret) -> None:
    """Have every agent accept this key alone, once all of them are started with it."""

    def forget() -> None:
        for other in _keys(consul, consul.get(_PATH)) - {key.reveal()}:
            consul.write("DELETE", _PATH, {"Key": other})

    patiently(book, "all Consul agents have removed the old gossip keys", forget)


def _keys(consul: ConsulApi, rings: Any) -> set[str]:
    with understood(consul.name):
        found = {str(key) for ring in rings for key in ring["Keys"]}
    for key in found:
        secrets.register(key)
    return found
