"""Resolve the SSH routes and keys for the hosts of the generic provider."""

from collections.abc import Iterator
from pathlib import Path

from swarmbook.book.book import Book
from swarmbook.model.checks import Check
from swarmbook.ssh.identities import describe_identity
from swarmbook.ssh.keys import derive_public_key, fingerprint
from swarmbook.ssh.routes import Route, RouteSettings, keys_to_try


def host_routes(book: Book) -> dict[str, Route]:
    """Resolve the SSH route to each host in the parameters, or raise UsageError if the configuration is invalid."""
    p = book.params
    settings = RouteSettings(
        root=book.cluster.root, config=p.ssh_config, key=p.ssh_key_file, agent=p.ssh_agent, jump=p.ssh_jump
    )
    return settings.routes(p.hosts)


def _hops(name: str, route: Route) -> Iterator[tuple[str, Route]]:
    yield name, route
    if route.jump is not None:
        yield from _hops("the jump host", route.jump)


def key_checks(book: Book) -> list[Check]:
    """Report which SSH keys would be tried on each host.

    Raises:
        UsageError: A host has no usable key.
        WorldError: The SSH agent is unavailable or has no matching key.
    """
    hosts: dict[str, list[str]] = {}
    for name, route in host_routes(book).items():
        for hop_name, hop in _hops(name, route):
            keys = [
                f"{hop.files[0].value}, {fingerprint(derive_public_key(Path(hop.files[0].value)))}"
                if each.own
                else describe_identity(each)
                for each in keys_to_try(hop, hop_name)
            ]
            names = hosts.setdefault("; or ".join(keys), [])
            if hop_name not in names:
                names.append(hop_name)
    expected = "a private key without a passphrase, or a key in an SSH agent"
    same_keys = len(hosts) == 1
    return [
        Check(
            "here", "SSH key" if same_keys else f"SSH key for {', '.join(names)}", wanted=expected, seen=actual, ok=True
        )
        for actual, names in hosts.items()
    ]
