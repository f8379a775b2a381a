"""Move the writer role to another member."""

from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass

from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, UsageError, WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus, ask_agents, writer_among
from swarmbook.components.galera.members import member_name, statement

#: Seconds after which an agent's word is surely younger than the wish: a look is at most a second old.
_KNOWN_S = 2.0
#: Seconds for which agents may say that their members cannot, before they are believed: to choose another writer takes
#: some, and on a busy machine a look comes late.
_LATE_S = 10.0


@dataclass(frozen=True)
class SwitchResult:
    """What became of it.

    Args:
        before: Node of the writer before; nothing where there was none.
        after: Node of the writer now.
        seconds: From the word to the new writer's own; 0 where it was the writer already.
    """

    before: str
    after: str
    seconds: float


def switch_writer(book: Book, node: str) -> SwitchResult:
    """Have the writer hand over to the member on a node.

    Args:
        book: The open book.
        node: The node's name.

    Raises:
        UsageError: There is no member on that node.
        OutOfOrder: There is no election.
        WorldError: The member is not Synced, or does not stay so, or there is no writer that could hand over.
        WaitTimeout: It does not hand over.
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
    says = _agents(book, node)
    if not any(one.term for one in says.values()):
        raise OutOfOrder(
            "writer election is not enabled, so every member accepts writes; run notebook 20 first",
            where=f"cluster {book.cluster.name}",
            next="swarmbook run PARAMS --only 20",
        )
    follows = next((one.follows for one in says.values() if one.follows), "")
    if follows:
        raise WorldError(
            f"this cluster replicates from {follows}, so it has no writer",
            where=f"cluster {book.cluster.name}",
            wanted="a cluster that accepts writes",
            seen=f"a standby of {follows}",
            next="to promote this standby: swarmbook standby PARAMS --take-over switch",
            code=Code.NO_WRITER,
        )
    before = writer_among(params, says)
    if before == node and says[node].writer:
        return SwitchResult(before, node, 0.0)
    if node not in says or not says[node].reader:
        raise WorldError(
            f"the member on {node} is not Synced; the writer was not changed",
            where=node,
            wanted="Synced, in the primary component",
            seen=says[node].state if node in says else "no answer",
            next="choose another node, or wait until the member is Synced; to check: swarmbook status PARAMS",
            code=Code.WRITER_NOT_SYNCED,
        )
    if not before or not says[before].writer:
        raise WorldError(
            "the writer cannot be switched, because the cluster currently has no writer",
            where=", ".join(says),
            wanted="an elected writer; an election normally takes a few seconds",
            seen="; ".join(
                f"{name}: {says[name].role}, {says[name].state}, term {says[name].term}"
                if name in says
                else f"{name}: its agent does not respond"
                for name in params.members()
            ),
            next="repeat the command when a writer has been elected; to check: swarmbook status PARAMS",
            code=Code.NO_WRITER,
        )
    sql = (  # names of parameters, which hold no quote
        f"UPDATE swarmbook.writer SET asked = '{member_name(params, node)}' WHERE id = 1 AND term = {says[before].term}"  # noqa: S608
    )
    started = time.monotonic()
    book.fleet[before].run(statement(says[before].container, sql))
    wished = time.monotonic()

    def done() -> tuple[bool, str]:
        asked = time.monotonic()
        now = ask_agents(book, all_of_them=False)
        seen = "; ".join(f"{name}: {one.role}, {one.state}, term {one.term}" for name, one in now.items())
        other = next((name for name, one in now.items() if one.writer and one.term > says[before].term), node)
        if other != node:  # it had its turn and lost it again between two looks, or could not take it
            raise WorldError(
                f"the member on {other} became the writer instead",
                where=f"{before}, {node}",
                wanted=f"the member on {node}",
                seen=seen,
                next=f"find the cause in the log: swarmbook logs PARAMS {node}; then repeat the switchover",
            )
        held = now.get(before)
        dropped = held is not None and held.writer and held.asked == ""
        if dropped and asked - wished > _KNOWN_S:
            raise WorldError(
                f"the switchover was cancelled, because the member on {node} did not stay Synced",
                where=f"{before}, {node}",
                wanted=f"a Synced member on {node} whose agent the writer can reach",
                seen=seen,
                next=f"swarmbook logs PARAMS {before} {node}; then repeat the switchover",
                code=Code.WRITER_NOT_SYNCED,
            )
        return node in now and now[node].writer, seen

    wait_for(
        f"the member on {node} is the writer",
        done,
        timeout_s=params.wait_timeout,
        where=f"{before}, {node}",
        next=f"swarmbook logs PARAMS {before} {node}",
        first_s=0.05,
    )
    return SwitchResult(before, node, time.monotonic() - started)


def _agents(book: Book, node: str) -> dict[str, AgentStatus]:
    """Poll the agents until the writer can hand over to this node, and return their status.

    If the writer does not become ready, return the last status that the agents reported.
    """
    says: dict[str, AgentStatus] = {}

    def able() -> tuple[bool, str]:
        says.clear()
        says.update(ask_agents(book, all_of_them=False))
        before = writer_among(book.params, says)
        ready = bool(before) and says[before].writer and node in says and says[node].reader
        return ready or not any(one.term and not one.follows for one in says.values()), ""

    with contextlib.suppress(WaitTimeout):
        wait_for(
            "the writer is ready for a switchover",
            able,
            timeout_s=scaled(_LATE_S, book.params.wait_timeout),
            first_s=0.2,
        )
    return says
