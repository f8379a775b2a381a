"""The addresses and credentials of the writer and reader endpoints."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from swarmbook.base.errors import OutOfOrder, SwarmbookError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.endpoint.haproxy import published
from swarmbook.components.galera.agents import AgentStatus, agents_of, writer_among
from swarmbook.components.galera.members import ROLES, endpoint_name, member_name
from swarmbook.model.node import Endpoint
from swarmbook.ssh.hosts import Host


@dataclass(frozen=True)
class Address:
    """How an application reaches a role.

    Args:
        host: Its name on the overlay; or, where it is published, an address that this computer reaches.
        port: There.
        network: The overlay on which the host's name is known; nothing where it is published.
        others: More addresses, HOST:PORT, that lead to the same.
        user: Who logs in; nothing where there is no mariadb_user.
        database: Where.
        ca: File of the authorities that the servers' certificates are verified against.
        password_file: File with the user's password; nothing where it is kept elsewhere.
    """

    host: str
    port: int
    network: str
    others: tuple[str, ...]
    user: str
    database: str
    ca: str
    password_file: str

    def to_json(self) -> dict[str, Any]:
        """Return it as data for programs."""
        return {**asdict(self), "others": list(self.others)}


def says_of(book: Book) -> dict[str, AgentStatus | SwarmbookError | None]:
    """Ask every member's agent, and tolerate nodes that do not answer.

    Args:
        book: The open book.
    """

    def one(host: Host) -> AgentStatus | SwarmbookError | None:
        try:
            return host.ask(agents_of(book.params, host.name), quiet=True)
        except SwarmbookError as error:
            return error

    return dict(book.fleet.each(one, book.params.members()))


def writer_now(book: Book) -> str:
    """Return the member that is the writer now; nothing where there is none.

    Args:
        book: The open book.

    Raises:
        WorldError: No member answers.
        OutOfOrder: There is no endpoint.
    """
    found = says_of(book)
    says = {node: one for node, one in found.items() if isinstance(one, AgentStatus)}
    if not says:
        raise WorldError(
            "the endpoint's state is unknown, because no member responds",
            where=", ".join(found),
            wanted="a running member",
            seen="; ".join(f"{node}: {getattr(one, 'what', 'no member')}" for node, one in found.items()),
            next="swarmbook status PARAMS",
        )
    if not any(one.term for one in says.values()):
        raise OutOfOrder(
            "the endpoint is not deployed; run notebook 20 first",
            where=f"cluster {book.cluster.name}",
            wanted="an elected writer and the HAProxy services",
            next="swarmbook run PARAMS --only 20",
        )
    node = writer_among(book.params, says)
    return member_name(book.params, node) if node else ""


def ways(book: Book) -> tuple[str, Mapping[str, Address]]:
    """Return the member that is the writer now, and the way to each role.

    Args:
        book: The open book.

    Raises:
        WorldError: No member answers.
        OutOfOrder: There is no endpoint.
    """
    return writer_now(book), {role: _way(book, role) for role in ROLES}


def ends(book: Book, role: str) -> Mapping[str, Endpoint]:
    """Return where a role is reached from here without a tunnel, by node; nothing where it is not published.

    Args:
        book: The open book.
        role: Writer or reader.
    """
    number = published(book.params, role)
    found = {node.name: node.reach(number) for node in book.cluster.nodes if number and not node.tunnelled(number)}
    # The loopback is named by no certificate, and localhost is.
    return {name: Endpoint("localhost", end.port) if end.host == "127.0.0.1" else end for name, end in found.items()}


def _way(book: Book, role: str) -> Address:
    params, folder = book.params, book.cluster.folder
    there = list(ends(book, role).values())
    first = there[0] if there else Endpoint(endpoint_name(params, role), 3306)
    kept = folder / "secrets" / f"{params.mariadb_cluster_name}-password"
    # "generate" is a secret reference, not a password.
    ours = bool(params.mariadb_user) and params.mariadb_password == "generate"  # noqa: S105
    return Address(
        first.host,
        first.port,
        "" if there else params.overlay_network,
        tuple(str(end) for end in there[1:]),
        params.mariadb_user,
        params.mariadb_database,
        str(folder / "pki" / "database" / "ca.pem"),
        str(kept) if ours else "",
    )
