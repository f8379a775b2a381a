"""Start the writer election."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.agents import AgentStatus, ask_agents, writer_among
from swarmbook.components.galera.members import member_name, statement
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params

#: Seconds in which members elect another writer, all of them up.
_ELECTED_S = 20
#: A table of one row. Agents read it; who claims the row of one term wins, or finds that another did.
_TABLE = (
    "CREATE DATABASE IF NOT EXISTS swarmbook; CREATE TABLE IF NOT EXISTS swarmbook.writer (id TINYINT NOT NULL PRIMARY KEY, "
    "term BIGINT UNSIGNED NOT NULL, uuid CHAR(36) NOT NULL, name VARCHAR(128) NOT NULL, asked VARCHAR(128) NOT NULL DEFAULT '', "
    "why VARCHAR(128) NOT NULL DEFAULT '', since DATETIME(3) NOT NULL) ENGINE=InnoDB"
)
_FIRST = (
    "INSERT IGNORE INTO swarmbook.writer SELECT 1, 1, node_uuid, node_name, '', 'the first one', UTC_TIMESTAMP(3) "
    "FROM mysql.wsrep_cluster_members WHERE node_name = '{member}'"
)


class Elect(Step[Mapping[str, AgentStatus], Params]):
    """Make the members elect a writer; the others are fenced.

    Raises:
        OutOfOrder: A member does not run, or has no agent.
        WorldError: No member is Synced.
    """

    name = "election"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> Mapping[str, AgentStatus]:
        """Find the current writer.

        If an election is imminent, for example after a restore, query again after the election.
        """
        says = ask_agents(book)
        if any(one.term for one in says.values()) and not self._agreed(book.params, says):
            with contextlib.suppress(WaitTimeout):
                return self._settled(book, scaled(_ELECTED_S, book.params.wait_timeout))
        return says

    def want(self, book: Book, seen: Mapping[str, AgentStatus]) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Mapping[str, AgentStatus]) -> list[Change]:
        if any(one.term for one in seen.values()):
            return []
        first = next((node for node, one in seen.items() if one.reader), None)
        if first is None:
            raise WorldError(
                "no writer can be elected, because no member is Synced",
                where=", ".join(seen),
                wanted="a member that is Synced, in a primary component",
                seen="; ".join(f"{node}: {one.state}" for node, one in seen.items()),
                next="swarmbook run PARAMS --from 07",
            )
        return [Change("cluster", Action.ELECT, (member_name(wanted, first),))]

    def apply(self, book: Book, wanted: Params, seen: Mapping[str, AgentStatus], changes: list[Change]) -> None:
        with Todo(changes) as todo:
            for change in todo.take(Action.ELECT):
                member = change.things[0]
                node = next(node for node in seen if member_name(wanted, node) == member)
                sql = f"{_TABLE}; {_FIRST.format(member=member)}"
                book.fleet[node].run(statement(seen[node].container, sql))
        self._settled(book, wanted.wait_timeout)

    def _agreed(self, wanted: Params, says: Mapping[str, AgentStatus]) -> bool:
        return all(check.ok for check in self.verify(wanted, says))

    def _settled(self, book: Book, timeout_s: float) -> Mapping[str, AgentStatus]:
        """Wait until one member is the writer and the others are fenced; return what they say."""
        says: dict[str, AgentStatus] = {}

        def done() -> tuple[bool, str]:
            says.update(ask_agents(book))
            seen = "; ".join(f"{node}: {one.role}, term {one.term}" for node, one in says.items())
            return self._agreed(book.params, says), seen

        wait_for(
            "one member is the writer, and the others are fenced",
            done,
            timeout_s=timeout_s,
            where=", ".join(book.params.members()),
            next="swarmbook status PARAMS",
            first_s=0.2,
        )
        return says

    def verify(self, wanted: Params, seen: Mapping[str, AgentStatus]) -> list[Check]:
        writer = writer_among(wanted, seen)
        follows = next((one.follows for one in seen.values() if one.follows), "")
        what = f"the one that follows {follows}" if follows else "the writer"
        rows = [Check("cluster", what, "one member", member_name(wanted, writer) if writer else "none", bool(writer))]
        for node, one in seen.items():
            holds = "replica, fenced" if follows else "writer, open"
            expected = holds if node == writer else "reader, fenced"
            rows.append(
                equal(
                    node,
                    f"{member_name(wanted, node)} is",
                    expected,
                    f"{one.role}, {'fenced' if one.read_only else 'open'}",
                )
            )
        return rows

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, AgentStatus] | None
    ) -> Mapping[str, AgentStatus]:
        return seen or {node: AgentStatus("", reader=True) for node in params.members()}


elect = Elect()
