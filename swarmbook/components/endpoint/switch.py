"""Move the writer role to another member."""

import contextlib
import time
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError, WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus, ask_agents, writer_among
from swarmbook.components.galera.members import DEPLOY_ENDPOINT, member_name, sql_command

#: Seconds to allow for a switchover request to appear in every agent's status, which is at most one second old.
_STATUS_DELAY_S = 3.0
#: Seconds to wait for the members to become ready. An election takes a few seconds, and polls are late under load.
_READY_TIMEOUT_S = 10.0


@dataclass(frozen=True)
class SwitchResult:
    """The result of a switchover.

    Args:
        before: The previous writer's node.
        after: The new writer's node.
        seconds: The time from the request until the new writer confirmed, or 0 if it was already the writer.
    """

    before: str
    after: str
    seconds: float


def switch_writer(book: Book, node: str) -> SwitchResult:
    """Hand the writer role over to the member on a node.

    Raises:
        UsageError: The node has no member.
        OutOfOrder: Writer election is not enabled.
        WorldError: The member is not Synced or does not stay Synced, a session blocks the handover, or there is no
            writer to hand over.
        WaitTimeout: The handover does not finish in time.
    """
    params = book.params
    if node not in params.members():
        raise UsageError(
            f"{node} has no Galera member",
            where="NODE",
            wanted=f"one of {', '.join(params.members())}",
            seen=node,
            next="swarmbook status PARAMS",
            code=Code.NODE_UNKNOWN,
        )
    agents = _wait_until_ready(book, node)
    if not any(agent.term for agent in agents.values()):
        raise OutOfOrder(
            "writer election is not enabled, so every member accepts writes",
            where=f"cluster {book.cluster.name}",
            next=DEPLOY_ENDPOINT,
        )
    follows = next((agent.follows for agent in agents.values() if agent.follows), "")
    if follows:
        raise WorldError(
            f"this cluster replicates from {follows}, so it has no writer",
            where=f"cluster {book.cluster.name}",
            wanted="a cluster that accepts writes",
            seen=f"a standby of {follows}",
            next="to promote this standby: swarmbook standby PARAMS --take-over switch",
            code=Code.NO_WRITER,
        )
    before = writer_among(params, agents)
    if before == node and agents[node].writer:
        return SwitchResult(before, node, 0.0)
    if node not in agents or not agents[node].reader:
        raise WorldError(
            f"the member on {node} is not Synced; the writer was not changed",
            where=node,
            wanted="Synced, in the primary component",
            seen=agents[node].state if node in agents else "no answer",
            next="choose another node, or wait until the member is Synced; to check: swarmbook status PARAMS",
            code=Code.WRITER_NOT_SYNCED,
        )
    if not before or not agents[before].writer:
        raise WorldError(
            "the writer cannot be switched, because the cluster currently has no writer",
            where=", ".join(agents),
            wanted="an elected writer; an election normally takes a few seconds",
            seen="; ".join(
                f"{name}: {agents[name].role}, {agents[name].state}, term {agents[name].term}"
                if name in agents
                else f"{name}: its agent does not respond"
                for name in params.members()
            ),
            next="repeat the command when a writer has been elected; to check: swarmbook status PARAMS",
            code=Code.NO_WRITER,
        )
    sql = (  # The name needs no escaping, because member names cannot contain quotes.
        f"UPDATE swarmbook.writer SET asked = '{member_name(params, node)}' WHERE id = 1 AND term = {agents[before].term}"  # noqa: S608
    )
    started = time.monotonic()
    book.fleet[before].run(sql_command(agents[before].container, sql))
    requested_at = time.monotonic()

    def poll() -> tuple[bool, str]:
        polled_at = time.monotonic()
        current = ask_agents(book, require_all=False)
        summary = "; ".join(
            f"{name}: {agent.role}, {agent.state}, term {agent.term}" for name, agent in current.items()
        )
        other = next(
            (name for name, agent in current.items() if agent.writer and agent.term > agents[before].term), node
        )
        # Another member won a later election: the target either never became the writer, or lost the role between two
        # polls.
        if other != node:
            raise WorldError(
                f"the member on {other} became the writer instead",
                where=f"{before}, {node}",
                wanted=f"the member on {node}",
                seen=summary,
                next=f"find the cause in the log: swarmbook logs PARAMS {node}; then repeat the switchover",
            )
        old_writer = current.get(before)
        cancelled = old_writer is not None and old_writer.writer and old_writer.asked == ""
        if cancelled and polled_at - requested_at > _STATUS_DELAY_S:
            if blocker := current[before].blocked_by:
                raise WorldError(
                    f"the switchover was withdrawn, because a session holds a lock; {before} is still the writer",
                    where=before,
                    seen=blocker,
                    next=f"wait until that session has finished, or end it: swarmbook sql PARAMS --root --member {before} 'KILL ID'; then repeat the switchover",
                    code=Code.SWITCHOVER_BLOCKED,
                )
            raise WorldError(
                f"the switchover was cancelled, because the member on {node} did not catch up, or is being dumped",
                where=f"{before}, {node}",
                wanted=f"a current member without table locks on {node}, whose agent the writer can reach",
                seen=summary,
                next=f"swarmbook logs PARAMS {before} {node}; then repeat the switchover",
                code=Code.WRITER_NOT_SYNCED,
            )
        return node in current and current[node].writer and _commits(book, node, current[node]), summary

    wait_for(
        f"the member on {node} is the writer",
        poll,
        timeout_s=params.wait_timeout,
        where=f"{before}, {node}",
        next=f"swarmbook logs PARAMS {before} {node}",
        first_s=0.05,
    )
    return SwitchResult(before, node, time.monotonic() - started)


def move_writer_off(book: Book, node: str) -> None:
    """Hand over the writer role before a node or its engine stops, if another member can take it.

    A failed handover is ignored, because a member that stops also gives up the role.
    """
    if node not in book.params.members():
        return
    with contextlib.suppress(SwarmbookError):
        agents = ask_agents(book, require_all=False)
        successor = next((name for name, agent in agents.items() if name != node and agent.reader), None)
        if successor and writer_among(book.params, agents) == node and agents[node].writer:
            switch_writer(book, successor)


def _commits(book: Book, node: str, agent: AgentStatus) -> bool:
    """Commit a change of the election row on a new writer, and tell whether that worked."""
    sql = (
        "UPDATE swarmbook.writer SET since = UTC_TIMESTAMP(3) "  # noqa: S608 - the term is a number
        f"WHERE id = 1 AND term = {agent.term} AND @@read_only IN ('0', 'OFF'); SELECT ROW_COUNT()"
    )
    result = book.fleet[node].run(sql_command(agent.container, sql), check=False, timeout_s=book.params.wait_timeout)
    return result.ok and result.stdout.split()[-1:] == ["1"]


def _wait_until_ready(book: Book, node: str) -> dict[str, AgentStatus]:
    """Poll the agents until the writer can hand over to this node, and return their status.

    If the writer does not become ready, return the last status that the agents reported.
    """
    agents: dict[str, AgentStatus] = {}

    def poll() -> tuple[bool, str]:
        agents.clear()
        agents.update(ask_agents(book, require_all=False))
        before = writer_among(book.params, agents)
        ready = bool(before) and agents[before].writer and node in agents and agents[node].reader
        return ready or not any(agent.term and not agent.follows for agent in agents.values()), ""

    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the writer is ready for a switchover",
            poll,
            timeout_s=scaled(_READY_TIMEOUT_S, book.params.wait_timeout),
            first_s=0.2,
        )
    return agents
