"""Choose the members that supply a backup and the binary logs."""

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.logs import BinlogPosition, Member, position_probe
from swarmbook.components.galera.agents import AgentStatus, ask_agent, ask_agents, writer_among
from swarmbook.ssh.hosts import Host


def responding_members(book: Book) -> dict[str, Member]:
    """Return the members that answer queries, by node: Synced readers first, then the writer and any others.

    Raises:
        OutOfOrder: No member runs.
        WorldError: No member answers.
    """

    def ask(host: Host) -> tuple[AgentStatus, BinlogPosition] | None:
        try:
            agent = ask_agent(book.params, host)
            log = host.ask(position_probe(agent.container), quiet=True) if agent else None
        except CommandFailed, HostUnreachable:
            return None
        return (agent, log) if agent and log else None

    responses = {
        node: response for node, response in book.fleet.each(ask, book.ready(book.params.members())).items() if response
    }
    if not responses:
        ask_agents(book, require_all=False)  # Raises a more specific error if no member is running.
        raise _no_member_ready_error(", ".join(book.params.members()))
    writer = writer_among(book.params, {node: agent for node, (agent, _) in responses.items()})
    order = sorted(responses, key=lambda node: (responses[node][0].reader, node != writer))[::-1]
    return {
        node: Member(responses[node][0].container, responses[node][1], responses[node][0].follows) for node in order
    }


def first_caught_up(book: Book, members: Mapping[str, Member]) -> tuple[str, BinlogPosition]:
    """Return the first node whose member has applied everything that the cluster has committed, and its position.

    Raises:
        WorldError: No member catches up within Galera's timeout for causal reads.
    """
    for node, member in members.items():
        if log := book.fleet[node].ask(position_probe(member.container, wait=True)):
            return node, log
    raise _no_member_ready_error(", ".join(members))


def _no_member_ready_error(nodes: str) -> WorldError:
    return WorldError(
        "no member is ready to supply the cluster's latest commits",
        where=nodes,
        wanted="a running member that is in the primary component and has caught up",
        seen="none",
        next="swarmbook status PARAMS",
        code=Code.MEMBERS_NOT_SYNCED,
    )


def choose_backup_source(agents: Mapping[str, AgentStatus], members: int, writer: str) -> str:
    """Choose the node whose member supplies the backup.

    A backup adds load and briefly blocks commits, so the writer is used only if it is the only member. The last
    eligible node is chosen, because without an election, clients tend to connect to the first members.

    Args:
        agents: The agents' statuses by node, in the order of the parameters.
        members: The number of members.
        writer: The writer's node, or empty if none is elected.

    Raises:
        WorldError: No member is eligible.
    """
    candidates = [node for node, agent in agents.items() if agent.reader and (node != writer or members == 1)]
    if not candidates:
        raise WorldError(
            "no Synced member is available to take the backup from",
            where=", ".join(agents),
            wanted="a member that is Synced" + ("" if members == 1 else " and not the writer"),
            seen="; ".join(
                f"{node}: {agent.state or 'no state'}{', the writer' if node == writer else ''}"
                for node, agent in agents.items()
            ),
            next="swarmbook status PARAMS; then: swarmbook backup PARAMS",
            code=Code.MEMBERS_NOT_SYNCED,
        )
    return candidates[-1]
