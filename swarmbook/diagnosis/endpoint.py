"""Describe the endpoint and each member's role."""

from __future__ import annotations

from collections.abc import Mapping

from swarmbook.base.text import typed
from swarmbook.components.endpoint.addresses import Address
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.components.galera.members import endpoint_stack
from swarmbook.components.swarm.stack import saved_file
from swarmbook.params import Params
from swarmbook.state.cluster import Cluster


def deployed(cluster: Cluster, params: Params) -> bool:
    """Tell whether 20 was ever run for a cluster, from the cluster's folder alone.

    Args:
        cluster: The cluster.
        params: The parameters.
    """
    return saved_file(cluster, endpoint_stack(params)).exists()


def role_of(says: AgentStatus | None) -> str:
    """Return what a member is in the election, in a word.

    Without an election a Synced member is ``fenced`` until its agent has opened it, a moment later; and nothing else.
    """
    if says is None:
        return ""
    if not says.term:
        return "fenced" if says.reader and says.read_only else ""
    if says.follows:
        return "replica" if says.replica is not None else "standby"
    return "writer" if says.writer else "fenced" if says.read_only else "open"


def endpoint_lines(writer: str, found: Mapping[str, Address]) -> list[str]:
    """Say for a person how to reach the endpoint.

    Args:
        writer: The member that is the writer now.
        found: The way to each role.
    """
    lines = []
    for role, way in found.items():
        now = f"; current writer: {writer or 'none'}" if role == "writer" else ""
        where = f"on the overlay {way.network}" if way.network else "from this computer"
        more = f"; also {' '.join(way.others)}" if way.others else ""
        lines.append(f"  {role:<9} {way.host}:{way.port} {where}{more}{now}")
    way = next(iter(found.values()))
    user = f" --user={way.user} -p {way.database}" if way.user else ""
    protocol = "--protocol=tcp " if way.host == "localhost" else ""
    lines.append(
        f"            mariadb {protocol}--host={way.host} --port={way.port} --ssl-ca={typed(way.ca)} --ssl-verify-server-cert{user}"
    )
    if way.password_file:
        lines.append(f"            password: cat {typed(way.password_file)}")
    return lines
