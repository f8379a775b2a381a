"""Observe a standby and its source together."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from swarmbook.agent.external_source import PREFIX as EXTERNAL_PREFIX
from swarmbook.agent.replica import ADD_HISTORY_COLUMN, CREATE_TABLE, highest_gtids
from swarmbook.base.codes import Code
from swarmbook.base.errors import OutOfOrder, SwarmbookError, UsageError, WorldError
from swarmbook.base.text import shell_quoted
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.agents import AgentStatus, Replica, ask_agent, writer_among
from swarmbook.components.galera.members import service_name, sql_command
from swarmbook.components.galera.replication_source import (
    Source,
    gtid_domain_id,
    replication_login,
    source_book,
    source_of,
)
from swarmbook.components.galera.users import Login, logins_probe
from swarmbook.components.standby.local_writes import declared_account_writes, local_writes_probe
from swarmbook.components.standby.probe import REPLACED_PREFIX, MemberReplication, SourceRow, standby_member_probe
from swarmbook.model.gtids import highest_seqno
from swarmbook.model.phases import PhaseId
from swarmbook.params import Params
from swarmbook.ssh.hosts import Host

_CREATE_SOURCE_TABLE = f"CREATE DATABASE IF NOT EXISTS swarmbook; {CREATE_TABLE}; "
_WRITE_SOURCE_ROW = "REPLACE INTO swarmbook.following VALUES (1, '{source}', '{hosts}', '{login}', '{start}', {wanted}, UTC_TIMESTAMP(3), '{history}')"


@dataclass(frozen=True)
class ClusterState:
    """The observed state of the standby or of its source: the responding agents and the serving members, by node."""

    agents: Mapping[str, AgentStatus]
    members: Mapping[str, MemberReplication]
    gtid_domain: int

    @property
    def row(self) -> SourceRow | None:
        """The cluster's ``swarmbook.following`` row, if any."""
        return next((member.row for member in self.members.values() if member.row is not None), None)

    @property
    def cluster_uuid(self) -> str:
        """The cluster's state UUID, or an empty string if no member serves."""
        return next((member.cluster_uuid for member in self.members.values()), "")

    @property
    def binlog_gtids(self) -> str:
        """The highest GTID of each domain in the members' binary logs."""
        return highest_gtids(*(member.binlog_gtids for member in self.members.values()))

    @property
    def position(self) -> str:
        """The highest GTID of each domain, including replicated transactions that are not in the binary logs."""
        return highest_gtids(
            *(gtids for member in self.members.values() for gtids in (member.binlog_gtids, member.applied_gtids))
        )

    @property
    def last_own_seqno(self) -> int:
        """The sequence number of the last transaction in the cluster's own domain."""
        return highest_seqno(self.binlog_gtids, self.gtid_domain)

    @property
    def writable_nodes(self) -> list[str]:
        """The nodes whose members accept writes."""
        return [node for node, result in self.agents.items() if not result.read_only]

    @property
    def is_fenced(self) -> bool:
        """Whether the cluster's row keeps it read-only."""
        return self.row is not None and self.row.enabled

    @property
    def is_standby(self) -> bool:
        """Whether the cluster replicates from another cluster, and not from a server that is being migrated."""
        return self.row is not None and self.row.replicates and not self.row.source.startswith(EXTERNAL_PREFIX)

    def replica(self, params: Params) -> Replica | None:
        """Return the state of the replica, which runs on the member that holds the writer role."""
        writer = self.agents.get(self.writer_node(params))
        return writer.replica if writer is not None else None

    def writer_node(self, params: Params) -> str:
        """Return the node that holds the writer role, or an empty string if there is none."""
        return writer_among(params, self.agents) if self.agents else ""


@dataclass(frozen=True)
class ReplicationPair:
    """The observed states of a standby and its source.

    Args:
        source: The source's configuration.
        upstream: The source's state, or None if none of its members serves.
        login: The standby's account on the source, or None if it is missing or cannot be read.
        source_errors: Why some of the source's members did not respond.
        local_writes: The result of :func:`find_local_writes` for a new standby.
    """

    source: Source = field(compare=False)
    standby: ClusterState
    upstream: ClusterState | None = None
    login: Login | None = None
    source_errors: str = ""
    local_writes: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @property
    def row(self) -> SourceRow | None:
        """The row of ``swarmbook.following`` that names the standby's source.

        A row that names another cluster is ignored. It was restored from the source's backup, and holds the source's
        own settings.
        """
        row = self.standby.row
        return row if row is not None and row.source == self.source.owner else None

    @property
    def is_replaced(self) -> bool:
        """Whether this cluster is a lost source, which is read-only because the other cluster took over from it."""
        return self.standby.row == SourceRow(REPLACED_PREFIX + self.source.owner)

    @property
    def last_applied_seqno(self) -> int:
        """The sequence number of the last source transaction that the standby has applied."""
        return highest_seqno(self.standby.position, self.source.domain)

    def require_same_history(self) -> None:
        """Raise WorldError if the source has started a new history, or is behind its standby."""
        row = self.row
        upstream = self.upstream
        if row is None or not row.enabled or upstream is None:
            return
        if row.source_uuid not in ("", upstream.cluster_uuid):
            wanted = f"cluster UUID {row.source_uuid}"
            seen = f"cluster UUID {upstream.cluster_uuid}"
        elif self.last_applied_seqno > upstream.last_own_seqno:
            wanted = f"a source at transaction {self.last_applied_seqno} or later"
            seen = f"transaction {upstream.last_own_seqno}"
        else:
            return
        raise WorldError(
            f"{self.source.owner} was restored or discarded commits in a recovery, "
            "so this standby may have transactions that its source lacks",
            where=", ".join(self.standby.members),
            wanted=wanted,
            seen=seen,
            next=f"save any data that you need from the standby; then: {reseed_commands(self.source)}",
            code=Code.STANDBY_DIVERGED,
        )


def reseed_commands(source: Source) -> str:
    """Return the commands that replace a standby's data with a new copy of its source."""
    return (
        f"swarmbook backup {shell_quoted(source.file)}; then: swarmbook restore PARAMS --of {source.params.cluster}; "
        "then: swarmbook standby PARAMS"
    )


def _ask_all_members[T](book: Book, ask: Callable[[Host], T]) -> dict[str, T | SwarmbookError]:
    def result_or_error(host: Host) -> T | SwarmbookError:
        try:
            return ask(host)
        except SwarmbookError as error:
            return error

    return dict(book.fleet.each(result_or_error, book.params.members()))


def observe_cluster(book: Book, domain: int) -> tuple[ClusterState, str]:
    """Probe all members of a cluster. Return its state, and the reasons why any members did not respond."""
    agent_results = _ask_all_members(book, lambda host: ask_agent(book.params, host))
    results = _ask_all_members(book, lambda host: host.ask(standby_member_probe(book.params, host.name), quiet=True))
    statuses = {node: result for node, result in agent_results.items() if isinstance(result, AgentStatus)}
    members = {node: result for node, result in results.items() if isinstance(result, MemberReplication)}
    failures = {node: result for node, result in results.items() if node not in members}
    why = "; ".join(f"{node}: {getattr(result, 'what', 'no member is serving')}" for node, result in failures.items())
    return ClusterState(statuses, members, domain), why


def observe_pair(book: Book) -> ReplicationPair:
    """Observe the standby and its source.

    Raises:
        UsageError: ``standby_of`` is not set, or names a cluster that cannot be a source.
        OutOfOrder: The standby is not deployed, or has no writer election.
    """
    source = source_of(book, may_be_deleted=book.phase == PhaseId.STANDBY and book.params.takeover == "lost")
    if source is None:
        raise UsageError(
            "this cluster is not a standby, because standby_of is not set",
            where=f"cluster {book.cluster.name}",
            wanted="standby_of: the parameter file of the source cluster",
            seen="standby_of: ''",
            next="set standby_of; then: swarmbook standby PARAMS",
            code=Code.STANDBY_OF_NOTHING,
        )
    standby, why = observe_cluster(book, gtid_domain_id(book.params))
    if not standby.members or not any(result.term for result in standby.agents.values()):
        raise OutOfOrder(
            "the standby cluster and its endpoint must be deployed first",
            where=", ".join(book.params.members()),
            wanted="serving members that have elected a member to replicate",
            seen=why or "no election",
            next="swarmbook run PARAMS",
        )
    if not source.cluster.exists():
        return ReplicationPair(source, standby, source_errors="its cluster directory does not exist")
    with source_book(book, source) as source_side, source_side.asking():
        upstream, why = observe_cluster(source_side, source.domain)
        login = None
        if upstream.members:
            name, _ = replication_login(book.params)
            logins = source_side.fleet[next(iter(upstream.members))].ask(
                logins_probe(service_name(source_side.params, next(iter(upstream.members))), [name], "/CN=-"),
                quiet=True,
            )
            login = logins.by_name.get(name) if logins is not None else None
    pair = ReplicationPair(
        source=source, standby=standby, upstream=upstream if upstream.members else None, login=login, source_errors=why
    )
    if pair.row is None:
        return replace(pair, local_writes=find_local_writes(book, standby, source))
    return pair


def find_local_writes(book: Book, standby: ClusterState, source: Source) -> dict[str, tuple[str, ...]]:
    """Return the writes since the restore, for each restored node whose binary logs reach back to the restore."""
    expected = declared_account_writes(book.params, source.params.mariadb_admin)
    by_node = {}
    for node, member in standby.members.items():
        if not member.backup_gtids:
            continue
        writes = book.fleet[node].ask(local_writes_probe(book.params, node, expected), quiet=True)
        if writes is not None:
            by_node[node] = writes
    return by_node


def wait_until_read_only(book: Book, next_command: str = "swarmbook status PARAMS") -> int:
    """Wait until a cluster serves read-only, and return the sequence number of its last transaction."""

    def poll() -> tuple[bool, str | int]:
        state, why = observe_cluster(book, gtid_domain_id(book.params))
        if state.writable_nodes or not state.members:
            return False, f"open: {', '.join(state.writable_nodes)}; {why}"
        return True, state.last_own_seqno

    last = wait_for(
        f"{book.cluster.name} is read-only",
        poll,
        timeout_s=book.params.wait_timeout,
        where=f"cluster {book.cluster.name}",
        next=next_command,
        first_s=0.1,
    )
    return int(last)


def wait_until_applied(book: Book, domain: int, last: int, *, and_received: bool = False) -> None:
    """Wait until a standby has applied transaction ``last``, and optionally all that it has received."""

    def poll() -> tuple[bool, str]:
        standby, _ = observe_cluster(book, gtid_domain_id(book.params))
        replica = standby.replica(book.params)
        received = highest_seqno(replica.received, domain) if replica is not None and and_received else 0
        position = highest_seqno(standby.position, domain)
        goal = max(last, received)
        return position >= goal, f"transaction {position} of {goal}"

    wait_for(
        "the standby has applied all of the source's transactions",
        poll,
        timeout_s=book.params.wait_timeout,
        where=f"cluster {book.cluster.name}",
        next="swarmbook explain standby-lags",
        code=Code.STANDBY_LAGS,
        first_s=0.1,
    )


def write_source_row(book: Book, side: ClusterState, row: SourceRow) -> None:
    """Write a cluster's ``swarmbook.following`` row on a serving member.

    The fields of ``row`` must not contain quotes, because they are inserted into the SQL unescaped.
    """
    node = next((name for name in side.members if name in side.agents), "")
    sql = _WRITE_SOURCE_ROW.format(
        source=row.source,
        hosts=row.hosts,
        login=row.login,
        start=row.start_gtids,
        wanted=int(row.enabled),
        history=row.source_uuid,
    )
    book.fleet[node].run(sql_command(side.agents[node].container, f"{_CREATE_SOURCE_TABLE}{ADD_HISTORY_COLUMN} {sql}"))
