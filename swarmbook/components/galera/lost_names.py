"""Report the serving members whose names do not resolve on other nodes."""

from collections.abc import Collection, Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import HostUnreachable
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus
from swarmbook.components.galera.members import find_container, member_name, service_name
from swarmbook.components.swarm.anchor import ANCHOR_SERVICE, anchor_stack
from swarmbook.model.checks import Check
from swarmbook.params import Params
from swarmbook.ssh.commands import sh
from swarmbook.ssh.hosts import Host
from swarmbook.ssh.probe import Facts, Probe

#: getent exits with 2 if the name does not exist. Any other failure says nothing about the name.
_LOOKUP_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
found=$(docker exec "$c" timeout 10 getent ahostsv4 @{name} 2>/dev/null)
case $? in 0 | 2) echo "$found" | as addresses ;; esac"""


def _lookup_probe(params: Params, name: str) -> Probe[frozenset[str] | None]:
    """Build a probe for a name's addresses on a node's overlay. The probe returns None if the lookup fails."""

    def read(facts: Facts) -> frozenset[str] | None:
        if "addresses" not in facts:
            return None
        return frozenset(line.split()[0] for line in facts["addresses"] if line.strip())

    container_lookup = find_container(f"{anchor_stack(params.overlay_network)}_{ANCHOR_SERVICE}")
    return Probe(sh(_LOOKUP_SCRIPT, container_lookup=container_lookup, name=f"{name}."), read)


def find_lost_names(
    book: Book, agents: Mapping[str, AgentStatus], nodes: Collection[str]
) -> tuple[dict[str, Collection[str]], list[str]]:
    """Return the serving members that each of these nodes cannot resolve, and the nodes that could not be checked.

    The agents watch their own nodes. A node without a member is compared with each member's node, which is the first to
    drop the name of a member that stops.
    """
    params = book.params
    lost: dict[str, Collection[str]] = {node: agent.lost_names for node, agent in agents.items()}
    without_member = [node for node in nodes if node not in params.members()]
    serving = [node for node, agent in agents.items() if agent.reader]
    if not without_member or not serving:
        return lost, []

    def look_up(host: Host, name: str) -> frozenset[str] | None:
        try:
            return host.ask(_lookup_probe(params, name), quiet=True)
        except HostUnreachable:
            return None

    resolved = book.fleet.each(lambda host: look_up(host, params.mariadb_cluster_name), without_member)
    published = book.fleet.each(lambda host: look_up(host, member_name(params, host.name)), serving)
    for node, addresses in resolved.items():
        if addresses is not None:
            missing = [owner for owner, own in published.items() if own and own.isdisjoint(addresses)]
            lost[node] = [member_name(params, owner) for owner in missing]
    lookups = published | resolved
    unchecked = [node for node, addresses in lookups.items() if addresses is None]
    return lost, unchecked


def nodes_lacking_names(params: Params, lost_names: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    """Return the nodes that cannot resolve a member, by that member's node.

    Args:
        lost_names: The members that each node cannot resolve.
    """
    lacking = {
        node: sorted(other for other, members in lost_names.items() if member_name(params, node) in members)
        for node in params.members()
    }
    return {node: others for node, others in lacking.items() if others}


def repair_order(lacking: Mapping[str, Collection[str]]) -> list[str]:
    """Order the nodes of :func:`nodes_lacking_names` for their members' restarts.

    A restarted member finds the others only by their names, so the node that lacks the most names comes last.
    """
    return sorted(
        (node for node, others in lacking.items() if others),
        key=lambda node: sum(node in others for others in lacking.values()),
    )


def repair_command(params: Params, node: str) -> str:
    """Return the command, for a manager, that publishes a member's names again."""
    return f"docker service update --force {service_name(params, node)}"


def lost_name_checks(params: Params, lost_names: Mapping[str, Collection[str]]) -> list[Check]:
    """Return a failed check for each member whose name is lost, in the order of the repair."""
    lacking = nodes_lacking_names(params, lost_names)
    return [
        Check(
            node,
            "the member's name",
            wanted="resolves on every node",
            seen=f"lost on {', '.join(lacking[node])}; on a manager, run: {repair_command(params, node)}",
            ok=False,
            code=Code.NAME_LOST,
        )
        for node in repair_order(lacking)
    ]


def unchecked_name_checks(nodes: Collection[str]) -> list[Check]:
    """Return a row for each node on which the lookup of a name failed."""
    seen = "not compared: the lookup on this node failed"
    return [Check(node, "the members' names", wanted="resolve on every node", seen=seen, ok=True) for node in nodes]
