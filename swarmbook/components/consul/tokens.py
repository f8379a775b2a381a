"""Create, find and delete Consul tokens and their policies."""

import hashlib
import hmac
import uuid
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from swarmbook.base import secrets
from swarmbook.base.secrets import Secret
from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi, api, retry_if_leader_exists, retry_while_busy
from swarmbook.components.swarm.stack import salt_of
from swarmbook.ssh.probe import understood

_DESCRIPTION_PREFIX = "swarmbook "


@dataclass(frozen=True)
class Token:
    """The desired state of an ACL token.

    Args:
        name: The name of the token and of its policy.
        secret: The token's secret ID.
        fingerprint: The text in the description that identifies the token: its name, and hashes of its rules and secret.
    """

    name: str
    rules: str
    secret: Secret
    fingerprint: str

    @classmethod
    def of(cls, book: Book, name: str, rules: str, secret_name: str) -> Token:
        """Return a token whose secret ID is the cluster secret ``secret_name``, which is generated if it is missing."""
        secret = book.cluster.secret(secret_name, make=secrets.token)
        secret_hash = hmac.new(salt_of(book.cluster), secret.reveal().encode(), hashlib.sha256).hexdigest()[:12]
        return cls(name, rules, secret, f"{name} {rules_hash(rules)} {secret_hash}")


def rules_hash(rules: str) -> str:
    """Return the part of a token's fingerprint that identifies its rules."""
    return hashlib.sha256(rules.encode()).hexdigest()[:12]


def known_tokens(consul: ConsulApi) -> frozenset[str]:
    """List the fingerprints of swarmbook's tokens in Consul; empty if Consul denies access."""
    with understood(consul.name):
        descriptions = [str(entry["Description"]) for entry in consul.get_if_allowed("acl/tokens") or ()]
    return frozenset(
        text.removeprefix(_DESCRIPTION_PREFIX) for text in descriptions if text.startswith(_DESCRIPTION_PREFIX)
    )


def list_tokens(book: Book, name: str) -> frozenset[str]:
    """List the fingerprints of swarmbook's tokens through a node's agent, with retries if Consul has a leader."""
    consul = api(book, name)
    return retry_if_leader_exists(book, consul, "Consul lists its tokens", lambda: known_tokens(consul))


def has_replaced_token(desired: Token, known: Collection[str]) -> bool:
    """Tell whether Consul still has an older token of the same name.

    ``known`` is the result of :func:`known_tokens`.
    """
    return any(
        fingerprint.split(" ")[0] == desired.name and fingerprint != desired.fingerprint for fingerprint in known
    )


def write_token(book: Book, consul: ConsulApi, desired: Token) -> None:
    """Write a policy and a token of the same name that uses it.

    The call is idempotent. A replaced token is not deleted yet.
    """
    retry_while_busy(
        book, f"Consul has stored the token {desired.name}", lambda: _write_policy_and_token(consul, desired)
    )


def _write_policy_and_token(consul: ConsulApi, desired: Token) -> None:
    policy = {
        "Name": desired.name,
        "Description": f"{_DESCRIPTION_PREFIX}{desired.fingerprint.split()[1]}",
        "Rules": desired.rules,
    }
    policies = _policy_ids(consul)
    if desired.name in policies:
        consul.put(f"acl/policy/{policies[desired.name]}", {**policy, "ID": str(policies[desired.name])})
    else:
        consul.put("acl/policy", policy)
    token = {
        "SecretID": desired.secret.reveal(),
        "Description": _DESCRIPTION_PREFIX + desired.fingerprint,
        "Policies": [{"Name": desired.name}],
    }
    existing = [
        id
        for id in _fingerprints_by_accessor(consul, desired.name)
        if consul.get(f"acl/token/{id}")["SecretID"] == token["SecretID"]
    ]
    if existing:
        consul.put(f"acl/token/{existing[0]}", {**token, "AccessorID": str(existing[0])})
    else:
        consul.put("acl/token", token)


def delete_replaced_tokens(book: Book, consul: ConsulApi, desired: Iterable[Token]) -> None:
    """Delete the tokens that the desired ones replaced. Call this only when the old tokens are no longer in use."""

    def delete(token: Token) -> None:
        for id, fingerprint in _fingerprints_by_accessor(consul, token.name).items():
            if fingerprint != token.fingerprint:
                consul.delete(f"acl/token/{id}")

    for token in desired:
        retry_while_busy(
            book,
            f"Consul has deleted the old tokens named {token.name}",
            lambda token=token: delete(token),  # type: ignore[misc]
        )


def delete_token(book: Book, consul: ConsulApi, name: str) -> None:
    """Delete the policy and all tokens of this name, if they exist."""

    def delete() -> None:
        # Delete the tokens last, because a repeated command finds the remaining work by listing the tokens.
        if policy := _policy_ids(consul).get(name):
            consul.delete(f"acl/policy/{policy}")
        for id in _fingerprints_by_accessor(consul, name):
            consul.delete(f"acl/token/{id}")

    retry_while_busy(book, f"Consul has deleted the token {name}", delete)


def _policy_ids(consul: ConsulApi) -> dict[str, uuid.UUID]:
    with understood(consul.name):
        return {entry["Name"]: uuid.UUID(entry["ID"]) for entry in consul.get("acl/policies")}


def _fingerprints_by_accessor(consul: ConsulApi, name: str) -> dict[uuid.UUID, str]:
    with understood(consul.name):
        listed = {uuid.UUID(entry["AccessorID"]): str(entry["Description"]) for entry in consul.get("acl/tokens")}
    return {
        id: text.removeprefix(_DESCRIPTION_PREFIX)
        for id, text in listed.items()
        if text.startswith(f"{_DESCRIPTION_PREFIX}{name} ")
    }
