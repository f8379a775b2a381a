"""The addresses and credentials of the writer and reader endpoints."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from swarmbook.base.errors import OutOfOrder, SwarmbookError, WorldError
from swarmbook.book.book import Book
from swarmbook.components.endpoint.haproxy import published_port
from swarmbook.components.galera.agents import AgentStatus, ask_agent, writer_among
from swarmbook.components.galera.members import DEPLOY_ENDPOINT, ROLES, consul_name, endpoint_name, member_name
from swarmbook.model.node import Endpoint
from swarmbook.ssh.fleet import MAX_CONCURRENT_HOSTS, fan_out


@dataclass(frozen=True)
class Address:
    """The connection details of an endpoint role.

    Args:
        host: The overlay hostname, or an address reachable from this computer if the port is published.
        network: The overlay network on which the hostname resolves. Empty if the port is published.
        others: Alternative addresses, as HOST:PORT.
        user: ``mariadb_user``, which may be empty.
        password_file: The file with the user's password, or empty if swarmbook did not generate it.
        consul: The role's name in Consul, as HOST:PORT. It leads directly to the members.
    """

    host: str
    port: int
    network: str
    others: tuple[str, ...]
    user: str
    database: str
    ca: str
    password_file: str
    consul: str = ""

    def to_json(self) -> dict[str, Any]:
        """Return the fields as JSON-compatible data."""
        return {**asdict(self), "others": list(self.others)}


def agent_statuses(book: Book) -> dict[str, AgentStatus | SwarmbookError | None]:
    """Return each member's agent status by node, or the error if its node does not respond."""

    fleet = book.fleet

    def query(node: str) -> AgentStatus | SwarmbookError | None:
        try:
            return ask_agent(book.params, fleet[node])
        except SwarmbookError as error:
            return error

    return fan_out(query, {node: node for node in book.params.members()}, MAX_CONCURRENT_HOSTS)


def current_writer(book: Book) -> str:
    """Return the name of the current writer, or an empty string if there is none.

    Raises:
        WorldError: No member responds.
        OutOfOrder: The endpoint is not deployed.
    """
    results = agent_statuses(book)
    agents = {node: agent for node, agent in results.items() if isinstance(agent, AgentStatus)}
    if not agents:
        raise WorldError(
            "the endpoint's state is unknown, because no member responds",
            where=", ".join(results),
            wanted="a running member",
            seen="; ".join(f"{node}: {getattr(agent, 'what', 'no member')}" for node, agent in results.items()),
            next="swarmbook status PARAMS",
        )
    if not any(agent.term for agent in agents.values()):
        raise OutOfOrder(
            "the endpoint is not deployed",
            where=f"cluster {book.cluster.name}",
            wanted="an elected writer and the HAProxy services",
            next=DEPLOY_ENDPOINT,
        )
    node = writer_among(book.params, agents)
    return member_name(book.params, node) if node else ""


def endpoint_addresses(book: Book, *, writer: str = "") -> tuple[str, Mapping[str, Address]]:
    """Return the writer, by default from :func:`current_writer`, and the connection details of each role."""
    return writer or current_writer(book), {role: _address_for(book, role) for role in ROLES}


def published_endpoints(book: Book, role: str) -> Mapping[str, Endpoint]:
    """Return the addresses at which this computer reaches a role without a tunnel, by node. Empty if unpublished."""
    port = published_port(book.params, role)
    endpoints = {node.name: node.reach(port) for node in book.cluster.nodes if port and not node.tunnelled(port)}
    # Use the name localhost for a loopback address, because the certificates cover that name but not 127.0.0.1.
    return {
        name: Endpoint("localhost", endpoint.port) if endpoint.host == "127.0.0.1" else endpoint
        for name, endpoint in endpoints.items()
    }


def _address_for(book: Book, role: str) -> Address:
    params = book.params
    folder = book.cluster.folder
    endpoints = published_endpoints(book, role)
    responding = book.ready(endpoints)
    direct = [endpoints[node] for node in sorted(endpoints, key=lambda node: node not in responding)]
    first = direct[0] if direct else Endpoint(endpoint_name(params, role), 3306)
    password_file = folder / "secrets" / f"{params.mariadb_cluster_name}-password"
    # The value "generate" is not a password. It tells swarmbook to generate one.
    generated = bool(params.mariadb_user) and params.mariadb_password == "generate"  # noqa: S105
    return Address(
        host=first.host,
        port=first.port,
        network="" if direct else params.overlay_network,
        others=tuple(str(endpoint) for endpoint in direct[1:]),
        user=params.mariadb_user,
        database=params.mariadb_database,
        ca=str(folder / "pki" / "database" / "ca.pem"),
        password_file=str(password_file) if generated else "",
        consul=f"{consul_name(params, role)}:{params.mariadb_port or 3306}",
    )
