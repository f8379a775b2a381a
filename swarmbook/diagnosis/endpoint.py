"""Describe the endpoint and each member's role."""

from collections.abc import Mapping

from swarmbook.base.text import shell_quoted
from swarmbook.components.endpoint.addresses import Address
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.components.galera.members import endpoint_stack
from swarmbook.components.swarm.stack import saved_file
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster


def is_endpoint_deployed(cluster: Cluster, params: Params) -> bool:
    """Tell whether the endpoint has been deployed. Only the cluster's folder is read; no node is queried."""
    return saved_file(cluster, endpoint_stack(params)).exists()


def role_of(status: AgentStatus | None) -> str:
    """Return a member's role in the writer election, as one word.

    If election is disabled, a member has no role. The exception is a Synced member that its agent has not yet made
    writable, which is ``fenced``.
    """
    if status is None:
        return ""
    if not status.term:
        return "fenced" if status.reader and status.read_only else ""
    if status.follows:
        return "replica" if status.replica is not None else "standby"
    if status.writer:
        return "writer"
    if status.read_only:
        return "fenced"
    return "open"


def endpoint_lines(writer: str, addresses: Mapping[str, Address]) -> list[str]:
    """Describe how to reach the endpoint, given the current writer and each role's address."""
    lines = []
    for role, address in addresses.items():
        current = f"; current writer: {writer or 'none'}" if role == "writer" else ""
        where = f"on the overlay {address.network}" if address.network else "from this computer"
        others = f"; also {' '.join(address.others)}" if address.others else ""
        lines.append(f"  {role:<9} {address.host}:{address.port} {where}{others}{current}")
    address = next(iter(addresses.values()))
    if address.network:
        lines.append(
            "            to reach them from outside the overlay, set endpoint_writer_port and endpoint_reader_port"
        )
    user = f" --user={address.user} -p {address.database}" if address.user else ""
    protocol = "--protocol=tcp " if address.host == "localhost" else ""
    lines.append(
        f"            mariadb {protocol}--host={address.host} --port={address.port} --ssl-ca={shell_quoted(address.ca)} --ssl-verify-server-cert{user}"
    )
    if address.password_file:
        lines.append(f"            password: cat {shell_quoted(address.password_file)}")
    names = " and ".join(address.consul for address in addresses.values())
    lines.append(f"  no proxy  {names}; see docs/applications.md#connect-without-the-proxy")
    return lines
