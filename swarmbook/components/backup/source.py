"""Chooses the members that supply a backup and the binary logs."""

from __future__ import annotations

from collections.abc import Mapping

from swarmbook.base.codes import Code
from swarmbook.base.errors import CommandFailed, HostUnreachable, WorldError
from swarmbook.book.book import Book
from swarmbook.components.backup.logs import BinlogPosition, Member, written
from swarmbook.components.galera.agents import AgentStatus, agents_of, ask_agents, writer_among
from swarmbook.ssh.hosts import Host


def survey(book: Book) -> dict[str, Member]:
    """Return the members that answer queries, by node: Synced readers first, then the writer and any others.

    Raises:
        OutOfOrder: No member runs.
        WorldError: No member answers.
    """

    def ask(host: Host) -> tuple[AgentStatus, BinlogPosition] | None:
        try:
            says = host.ask(agents_of(book.params, host.name), quiet=True)
            log = host.ask(written(says.container), quiet=True) if says else None
        except (CommandFailed, HostUnreachable):
            return None
        return (says, log) if says and log else None

    found = {node: one for node, one in book.fleet.each(ask, book.ready(book.params.members())).items() if one}
    if not found:
        ask_agents(book, all_of_them=False)  # raises the more specific error if no member runs
        raise _none_ready(", ".join(book.params.members()))
    writer = writer_among(book.params, {node: says for node, (says, _) in found.items()})
    order = sorted(found, key=lambda node: (found[node][0].reader, node != writer))[::-1]
    return {node: Member(found[node][0].container, found[node][1], found[node][0].follows) for node in order}


def caught_up(book: Book, members: Mapping[str, Member]) -> tuple[str, BinlogPosition]:
    """Return the first node whose member has applied everything that the cluster has committed, and its position.

    Raises:
        WorldError: No member catches up within Galera's timeout for causal reads.
    """
    for node, member in members.items():
        if log := book.fleet[node].ask(written(member.container, wait=True)):
            return node, log
    raise _none_ready(", ".join(members))


def _none_ready(nodes: str) -> WorldError:
    return WorldError(
        "no member is ready to supply the cluster's latest commits",
        where=nodes,
        wanted="a running member that is in the primary component and has caught up",
        seen="none",
        next="swarmbook status PARAMS",
        code=Code.MEMBERS_NOT_SYNCED,
    )


def source_among(says: Mapping[str, AgentStatus], members: int, writer: str) -> str:
    """Choose the node from whose member the backup is taken.

    A backup keeps a member busy, and stops its commits for a moment: so it is not the writer's affair. Where no writer
    is elected, the first members are those that people connect to, so the last one is taken.

    Args:
        says: What the members' agents say, by node, in the order of the parameters.
        members: How many members the database has.
        writer: The node of the writer; nothing where none is elected.

    Raises:
        WorldError: No member may be taken.
    """
    able = [node for node, one in says.items() if one.reader and (node != writer or members == 1)]
    if not able:
        raise WorldError(
            "no Synced member is available to take the backup from",
            where=", ".join(says),
            wanted="a member that is Synced" + ("" if members == 1 else " and not the writer"),
            seen="; ".join(
                f"{node}: {one.state or 'no state'}{', the writer' if node == writer else ''}"
                for node, one in says.items()
            ),
            next="swarmbook status PARAMS; then: swarmbook backup PARAMS",
            code=Code.MEMBERS_NOT_SYNCED,
        )
    return able[-1]
