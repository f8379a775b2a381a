"""Start the writer election."""

import contextlib
from collections.abc import Mapping

from swarmbook.base.errors import WaitTimeout, WorldError
from swarmbook.base.wait import scaled, wait_for
from swarmbook.book.book import Book
from swarmbook.book.forecast import Forecast
from swarmbook.book.step import Step
from swarmbook.components.galera.agents import AgentStatus, ask_agents, writer_among
from swarmbook.components.galera.members import member_name, sql_command
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, equal
from swarmbook.params import Params
from swarmbook.phases.endpoint.selection import skip_reason

#: Seconds to wait for the running members to elect a new writer.
_ELECTION_TIMEOUT_S = 20
#: The election table, which has one row. Only one member's claim can succeed for each term.
_CREATE_ELECTION_TABLE = (
    "CREATE DATABASE IF NOT EXISTS swarmbook; CREATE TABLE IF NOT EXISTS swarmbook.writer (id TINYINT NOT NULL PRIMARY KEY, "
    "term BIGINT UNSIGNED NOT NULL, uuid CHAR(36) NOT NULL, name VARCHAR(128) NOT NULL, asked VARCHAR(128) NOT NULL DEFAULT '', "
    "why VARCHAR(128) NOT NULL DEFAULT '', since DATETIME(3) NOT NULL) ENGINE=InnoDB"
)
_INSERT_FIRST_WRITER = (
    "INSERT IGNORE INTO swarmbook.writer SELECT 1, 1, node_uuid, node_name, '', 'the first one', UTC_TIMESTAMP(3) "
    "FROM mysql.wsrep_cluster_members WHERE node_name = '{member}'"
)


class ElectWriter(Step[Mapping[str, AgentStatus], Params]):
    """Start the writer election, which fences all members except the writer.

    Raises:
        OutOfOrder: A member is not running, or has no agent.
        WorldError: No member is Synced.
    """

    name = "writer election"

    def _skip_reason(self, book: Book) -> str:
        return skip_reason(book)

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> Mapping[str, AgentStatus]:
        """Find the current writer.

        If an election is imminent, for example after a restore, query again after the election.
        """
        agents = ask_agents(book)
        if any(agent.term for agent in agents.values()) and not self._is_settled(book.params, agents):
            with contextlib.suppress(WaitTimeout):
                return self._wait_until_settled(book, scaled(_ELECTION_TIMEOUT_S, book.params.wait_timeout))
        return agents

    def want(self, book: Book, seen: Mapping[str, AgentStatus]) -> Params:
        return book.params

    def plan(self, wanted: Params, seen: Mapping[str, AgentStatus]) -> list[Change]:
        if any(agent.term for agent in seen.values()):
            return []
        first = next((node for node, agent in seen.items() if agent.reader), None)
        if first is None:
            raise WorldError(
                "no writer can be elected, because no member is Synced",
                where=", ".join(seen),
                wanted="a member that is Synced, in a primary component",
                seen="; ".join(f"{node}: {agent.state}" for node, agent in seen.items()),
                next="swarmbook run PARAMS --from 07",
            )
        return [Change("cluster", Action.ELECT, name=member_name(wanted, first))]

    def apply(
        self, book: Book, wanted: Params, seen: Mapping[str, AgentStatus], changes: list[Change]
    ) -> Mapping[str, AgentStatus]:
        with Todo(changes) as todo:
            for change in todo.take(Action.ELECT):
                member = change.name
                node = next(node for node in seen if member_name(wanted, node) == member)
                sql = f"{_CREATE_ELECTION_TABLE}; {_INSERT_FIRST_WRITER.format(member=member)}"
                book.fleet[node].run(sql_command(seen[node].container, sql))
        return self._wait_until_settled(book, wanted.wait_timeout)

    def _is_settled(self, wanted: Params, agents: Mapping[str, AgentStatus]) -> bool:
        return all(check.ok for check in self.verify(wanted, agents))

    def _wait_until_settled(self, book: Book, timeout_s: float) -> Mapping[str, AgentStatus]:
        """Wait until one member is the writer and the others are fenced, and return the agents' statuses."""
        agents: dict[str, AgentStatus] = {}

        def poll() -> tuple[bool, str]:
            agents.update(ask_agents(book))
            summary = "; ".join(f"{node}: {agent.role}, term {agent.term}" for node, agent in agents.items())
            return self._is_settled(book.params, agents), summary

        wait_for(
            "one member is the writer, and the others are fenced",
            poll,
            timeout_s=timeout_s,
            where=", ".join(book.params.members()),
            next="swarmbook status PARAMS",
        )
        return agents

    def verify(self, wanted: Params, seen: Mapping[str, AgentStatus]) -> list[Check]:
        writer = writer_among(wanted, seen)
        follows = next((agent.follows for agent in seen.values() if agent.follows), "")
        title = f"member that replicates from {follows}" if follows else "elected writer"
        rows = [
            Check(
                "cluster",
                title,
                wanted="one member",
                seen=member_name(wanted, writer) if writer else "none",
                ok=bool(writer),
            )
        ]
        for node, agent in seen.items():
            # A source that its standby has replaced is read-only, and replicates nothing.
            writer_state = f"{'replica' if agent.replica else 'reader'}, read-only" if follows else "writer, writable"
            expected = writer_state if node == writer else "reader, read-only"
            rows.append(
                equal(
                    node,
                    f"role of {member_name(wanted, node)}",
                    expected,
                    f"{agent.role}, {'read-only' if agent.read_only else 'writable'}",
                )
            )
        return rows

    def assume(
        self, ahead: Forecast, params: Params, seen: Mapping[str, AgentStatus] | None
    ) -> Mapping[str, AgentStatus]:
        return seen or {node: AgentStatus("", reader=True) for node in params.members()}


elect = ElectWriter()
