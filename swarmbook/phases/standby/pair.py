"""Observe a standby and its source together."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TypeVar

from swarmbook.agent.replica import ADD_HISTORY, highest_gtids
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError, WorldError
from swarmbook.base.text import typed
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus, agents_of, writer_among
from swarmbook.components.galera.members import service_name, statement
from swarmbook.components.galera.replication_source import Source, gtid_number, login_at, source_of
from swarmbook.components.galera.users import Login, logins_of
from swarmbook.model.gtids import number_in
from swarmbook.params import Params
from swarmbook.phases.standby.probe import Member, Row, member_on
from swarmbook.ssh.hosts import Host

_TABLE = (
    "CREATE DATABASE IF NOT EXISTS swarmbook; CREATE TABLE IF NOT EXISTS swarmbook.following (id TINYINT NOT NULL PRIMARY KEY, "
    "source VARCHAR(200) NOT NULL, hosts VARCHAR(1000) NOT NULL, login VARCHAR(80) NOT NULL, start VARCHAR(1000) NOT NULL, "
    "wanted TINYINT NOT NULL, since DATETIME(3) NOT NULL) ENGINE=InnoDB; "
)
_PUT = "REPLACE INTO swarmbook.following VALUES (1, '{source}', '{hosts}', '{login}', '{start}', {wanted}, UTC_TIMESTAMP(3), '{history}')"

T = TypeVar("T")


@dataclass(frozen=True)
class Side:
    """One of the two clusters.

    Args:
        says: What its members' agents say, by node; of those that answer.
        members: Those that serve, by node.
        domain: Of its own transactions' GTIDs.
    """

    says: Mapping[str, AgentStatus]
    members: Mapping[str, Member]
    domain: int

    @property
    def row(self) -> Row | None:
        """Which cluster it follows."""
        return next((member.row for member in self.members.values() if member.row is not None), None)

    @property
    def history(self) -> str:
        """Its cluster UUID."""
        return next((member.history for member in self.members.values()), "")

    @property
    def written(self) -> str:
        """The last transactions in its binary logs, of each domain."""
        return highest_gtids(*(member.written for member in self.members.values()))

    @property
    def has(self) -> str:
        """The last transactions that are in it, of each domain: its own, and those that came from elsewhere."""
        return highest_gtids(*(gtids for member in self.members.values() for gtids in (member.written, member.applied)))

    @property
    def own(self) -> int:
        """The number of its own last transaction."""
        return number_in(self.written, self.domain)

    @property
    def open(self) -> list[str]:
        """Nodes whose members take writes."""
        return [node for node, one in self.says.items() if not one.read_only]

    def holder(self, params: Params) -> str:
        """Return the node of the member that holds the writer's place; nothing where none does."""
        return writer_among(params, self.says) if self.says else ""


@dataclass(frozen=True)
class Pair:
    """Both.

    Args:
        source: The cluster that is followed, as this folder knows it.
        here: The standby.
        there: The one that is followed; None where none of its members serves.
        login: Of the standby there; None where there is none, or no one can be asked.
        why: What keeps the source from being asked.
    """

    source: Source = field(compare=False)
    here: Side
    there: Side | None = None
    login: Login | None = None
    why: str = ""

    @property
    def row(self) -> Row | None:
        """The row that identifies the cluster that the standby follows.

        The source's own row, which arrives with its backup, is ignored.
        """
        row = self.here.row
        return row if row is not None and row.source == self.source.owner else None

    @property
    def arrived(self) -> int:
        """The number of the source's last transaction that is here."""
        return number_in(self.here.has, self.source.domain)

    def require_same_history(self) -> None:
        """Refuse a source that has started a new history since the standby began to follow it.

        Raises:
            WorldError: The source's cluster UUID has changed.
        """
        row, there = self.row, self.there
        if row is None or not row.wanted or there is None or row.history in ("", there.history):
            return
        raise WorldError(
            f"{self.source.owner} was restored or discarded commits in a recovery, "
            "so this standby may have transactions that its source lacks",
            where=", ".join(self.here.members),
            wanted=f"cluster UUID {row.history}",
            seen=f"cluster UUID {there.history}",
            next=f"save any data that you need from the standby; then: swarmbook backup {typed(self.source.file)}; "
            f"then: swarmbook restore PARAMS --of {self.source.params.cluster}; then: swarmbook standby PARAMS",
            code=Code.STANDBY_DIVERGED,
        )


def _tolerant(book: Book, ask: Callable[[Host], T]) -> dict[str, T | SwarmbookError]:
    def one(host: Host) -> T | SwarmbookError:
        try:
            return ask(host)
        except SwarmbookError as error:
            return error

    return dict(book.fleet.each(one, book.params.members()))


def side_of(book: Book, domain: int) -> tuple[Side, str]:
    """Ask all members of a cluster, and tolerate those that do not answer.

    Args:
        book: The cluster's open book.
        domain: Of its GTIDs.

    Returns:
        What those say that answer, and why the others do not.
    """
    agents = _tolerant(book, lambda host: host.ask(agents_of(book.params, host.name), quiet=True))
    asked = _tolerant(book, lambda host: host.ask(member_on(book.params, host.name), quiet=True))
    says = {node: one for node, one in agents.items() if isinstance(one, AgentStatus)}
    members = {node: one for node, one in asked.items() if isinstance(one, Member)}
    silent = {node: one for node, one in asked.items() if node not in members}
    why = "; ".join(f"{node}: {getattr(one, 'what', 'no member is serving')}" for node, one in silent.items())
    return Side(says, members, domain), why


@contextlib.contextmanager
def away(book: Book, source: Source) -> Iterator[Book]:
    """Open the source's book on the same phase, for as long as it takes.

    Args:
        book: The standby's.
        source: The cluster that is followed.
    """
    other = Book(book.phase, source.params, cluster=source.cluster)
    try:
        yield other
    finally:
        other.close()


def look_at(book: Book) -> Pair:
    """Look at both clusters.

    Args:
        book: The standby's open book.

    Raises:
        UsageError: The parameters name no cluster to follow, or one that cannot be followed.
        OutOfOrder: The standby is not built, or its members elect no one.
    """
    source = source_of(book)
    if source is None:
        raise UsageError(
            "this cluster is not a standby, because standby_of is not set",
            where=f"cluster {book.cluster.name}",
            wanted="standby_of: the parameter file of the source cluster",
            seen="standby_of: ''",
            next="set standby_of; then: swarmbook standby PARAMS",
            code=Code.STANDBY_OF_NOTHING,
        )
    here, why = side_of(book, gtid_number(book.params))
    if not here.members or not any(one.term for one in here.says.values()):
        raise OutOfOrder(
            "the standby cluster and its endpoint must be deployed first",
            where=", ".join(book.params.members()),
            wanted="serving members that have elected a member to replicate",
            seen=why or "no election",
            next="swarmbook run PARAMS",
        )
    with away(book, source) as other, other.asking():
        there, why = side_of(other, source.domain)
        login = None
        if there.members:
            name, _ = login_at(book.params)
            found = other.fleet[next(iter(there.members))].ask(
                logins_of(service_name(other.params, next(iter(there.members))), [name], "/CN=-"), quiet=True
            )
            login = found.there.get(name) if found is not None else None
    return Pair(source, here, there if there.members else None, login, why)


def put_row(book: Book, side: Side, row: Row) -> None:
    """Write which cluster is followed, on a member that serves; Galera brings it to the others.

    Args:
        book: The open book of the cluster that follows.
        side: That cluster.
        row: What to write; names, addresses and GTIDs, none of which holds a quote.
    """
    node = next((name for name in side.members if name in side.says), "")
    put = _PUT.format(
        source=row.source,
        hosts=row.hosts,
        login=row.login,
        start=row.start,
        wanted=int(row.wanted),
        history=row.history,
    )
    book.fleet[node].run(statement(side.says[node].container, f"{_TABLE}{ADD_HISTORY} {put}"))
