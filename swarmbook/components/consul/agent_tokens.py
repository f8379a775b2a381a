"""Find and revoke the Consul token of a node's agent."""

from collections.abc import Iterable
from pathlib import Path

from swarmbook.book.book import Book
from swarmbook.components.consul.api import ConsulApi
from swarmbook.components.consul.tokens import delete_token, rules_hash
from swarmbook.model.change import Action, Change

_PREFIX = "agent-"


def agent_token_name(node: str) -> str:
    """Return the name of a node's token and of its policy."""
    return _PREFIX + node


def agent_secret_name(node: str) -> str:
    """Return the name under which the cluster's folder stores a node's token."""
    return f"consul-agent-{node}-token"


def agent_token_file(book: Book, node: str) -> Path:
    """Return the file that stores a node's token."""
    return book.cluster.secrets_folder / agent_secret_name(node)


def agent_rules(node: str, role: str) -> str:
    """Return the ACL rules of a node's agent. ``role`` is ``server`` or ``client``."""
    # A server's health check reads the Raft configuration to see whether the server is a voter.
    operator = 'operator = "read"\n' if role == "server" else ""
    return (
        operator
        + f'node "{node}" {{ policy = "write" }}\nagent "{node}" {{ policy = "write" }}\nservice_prefix "" {{ policy = "read" }}\n'
    )


def node_of_token(fingerprint: str) -> str:
    """Return the node whose agent uses a token, or an empty string for any other token."""
    name, _, hashes = fingerprint.partition(" ")
    node = name.removeprefix(_PREFIX)
    # Compare the rules too, because the tokens of a database named `agent` have the same prefix.
    agent_hashes = tuple(rules_hash(agent_rules(node, role)) for role in ("server", "client"))
    return node if name.startswith(_PREFIX) and hashes.startswith(agent_hashes) else ""


def nodes_with_tokens(fingerprints: Iterable[str]) -> frozenset[str]:
    """List the nodes whose agents have one of these tokens."""
    return frozenset(filter(None, map(node_of_token, fingerprints)))


def plan_revocations(nodes: Iterable[str]) -> list[Change]:
    """Plan to revoke the tokens of these nodes."""
    return [Change(node, Action.REMOVE_TOKEN, name=agent_token_name(node)) for node in sorted(nodes)]


def revoke_agent_token(book: Book, consul: ConsulApi | None, node: str) -> None:
    """Delete a node's token from the cluster's folder, and from Consul unless ``consul`` is None.

    The file is deleted first. After an interruption, notebook 04 therefore never installs the old value again, and
    deletes that value from Consul.
    """
    agent_token_file(book, node).unlink(missing_ok=True)
    if consul is not None:
        delete_token(book, consul, agent_token_name(node))
