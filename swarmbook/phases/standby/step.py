"""Start replicating from another cluster."""

from dataclasses import dataclass, replace

from swarmbook.base.codes import Code
from swarmbook.base.errors import SwarmbookError, WorldError
from swarmbook.base.text import format_count, shell_quoted
from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.book.step import Step, look
from swarmbook.components.galera.members import member_name, sql_command
from swarmbook.components.galera.replication_source import gtid_domain_id, replication_login, source_book
from swarmbook.components.galera.source_connection import require_source_connection
from swarmbook.components.galera.users import Login
from swarmbook.components.standby.pair import (
    ClusterState,
    ReplicationPair,
    find_local_writes,
    observe_cluster,
    observe_pair,
    write_source_row,
)
from swarmbook.components.standby.probe import SourceRow, gtids_without_domains
from swarmbook.components.standby.replaced_source import forget_successor, release_source
from swarmbook.model.change import Action, Change, Todo
from swarmbook.model.checks import Check, Table, equal
from swarmbook.model.gtids import gtid_source, highest_seqno
from swarmbook.params import Params


@dataclass(frozen=True)
class DesiredReplication:
    """The desired source row, and the standby's account on the source."""

    params: Params
    row: SourceRow
    login: Login
    takes_over: bool


def start_position(pair: ReplicationPair) -> str:
    """Return the GTID position after which the standby starts replicating. This is a pure function.

    Raises:
        WorldError: The standby's data is not an earlier state of the source's data.
    """
    upstream = pair.upstream
    domain = pair.source.domain
    row = pair.row
    assert upstream is not None
    # Skip the source's transactions in other GTID domains. They either came from this cluster, or are local to one of
    # the source's members.
    other_domains = gtids_without_domains([upstream.binlog_gtids], domain)
    source = gtid_source(upstream.binlog_gtids, domain)
    if row is not None and row.enabled and not row.hosts:
        # This cluster was read-only when the new source took over, so the source has all of this cluster's
        # transactions.
        return _join_gtids(
            f"{source}-{max(pair.last_applied_seqno, highest_seqno(row.start_gtids, domain))}", other_domains
        )
    if row is not None and row.enabled:
        return row.start_gtids
    # Other nodes can still have the position of an earlier restore.
    node = next(iter(pair.local_writes), "")
    restored = pair.standby.members.get(node)
    origin = highest_seqno(restored.backup_gtids, domain) if restored else 0
    advice = (
        f"swarmbook backup {shell_quoted(pair.source.file)}; "
        f"then: swarmbook restore PARAMS --of {pair.source.params.cluster}"
    )
    if row is not None:
        why = f"this cluster was promoted and has since committed its own transactions, up to {pair.standby.last_own_seqno}"
    elif restored is None or not origin:
        why = "no backup with GTIDs of the source has been restored here, or no serving member has all binary logs since the restore"
        advice = f"if a member is down, try again when it serves; otherwise: {advice}"
    elif origin > upstream.last_own_seqno:
        why = f"the backup ends at transaction {origin}, but the source is only at {upstream.last_own_seqno}, so the source was restored after the backup"
    elif restored.backup_uuid not in ("", upstream.cluster_uuid):
        why = "the source was restored or has discarded commits since the backup"
    elif pair.local_writes[node]:
        why = f"this cluster has accepted writes since the restore: {'; '.join(pair.local_writes[node][:5])}"
        advice = (
            "stop this cluster's applications, change accounts only on the source, "
            "and set event_scheduler: OFF in this cluster's mariadb_settings until it replicates; "
            f"then: {advice}"
        )
    else:
        return _join_gtids(f"{source}-{origin}", other_domains)
    raise WorldError(
        f"this cluster cannot replicate from {pair.source.owner}, because its data is not a copy of that cluster's data",
        where=", ".join(pair.standby.members),
        wanted=f"a backup of {pair.source.owner}, restored here",
        seen=why,
        next=advice,
        code=Code.STANDBY_NOT_SEEDED,
    )


def _join_gtids(*lists: str) -> str:
    return ",".join(each for each in lists if each)


class StartReplication(Step[ReplicationPair, DesiredReplication]):
    """Start replicating from the source on the elected member, and make all members read-only.

    Raises:
        UsageError: ``standby_of`` does not name a usable source.
        OutOfOrder: This cluster or its endpoint is not deployed.
        WorldError: The source does not respond, a node cannot connect to it, or this cluster was not restored from its
            backup.
        WaitTimeout: Replication does not start.
    """

    name = "replication"

    def hosts(self, book: Book) -> int:
        return len(book.params.members())

    def observe(self, book: Book) -> ReplicationPair:
        return observe_pair(book)

    def want(self, book: Book, seen: ReplicationPair) -> DesiredReplication:
        name, subject = replication_login(book.params)
        hosts = " ".join(seen.source.hosts())
        takes_over = book.params.takeover != "no"
        row = SourceRow(seen.source.owner, hosts, name)
        return DesiredReplication(book.params, row, Login(subject=f"/CN={subject}", schema=""), takes_over)

    def plan(self, wanted: DesiredReplication, seen: ReplicationPair) -> list[Change]:
        row = seen.row
        if wanted.takes_over:
            return []
        if seen.upstream is None and row is not None and row.replicates:
            return []  # The source is down. No change is needed, because the agent keeps retrying.
        if seen.upstream is None:
            raise WorldError(
                f"cannot replicate from {seen.source.owner}, because none of its members is serving",
                where=f"cluster {seen.source.params.cluster}",
                wanted="a source cluster that is serving",
                seen=seen.source_errors,
                next=f"swarmbook status {shell_quoted(seen.source.file)}",
                code=Code.STANDBY_CANNOT_READ,
            )
        seen.require_same_history()
        changes = []
        if seen.login != wanted.login:
            changes.append(
                Change(
                    "cluster",
                    Action.SOURCE_LOGIN,
                    source=seen.source.owner,
                    user=wanted.row.login,
                    method=wanted.login.description,
                )
            )
        if row is None or not row.replicates or (row.hosts, row.login) != (wanted.row.hosts, wanted.row.login):
            # The start position can advance while the plan is reviewed, so it is not part of the approved change.
            start = start_position(seen)
            changes.append(
                Change(
                    "cluster",
                    Action.FOLLOW,
                    source=seen.source.owner,
                    source_hosts=wanted.row.hosts,
                    because=f"after GTID {start}",
                )
            )
        return changes

    def apply(self, book: Book, wanted: DesiredReplication, seen: ReplicationPair, changes: list[Change]) -> None:
        assert seen.upstream is not None
        require_source_connection(book, seen.source)
        with Todo(changes) as todo:
            for change in todo.take(Action.SOURCE_LOGIN):
                _create_replication_user(book, seen, seen.upstream, name=change.user, subject=wanted.login.subject)
            for change in todo.take(Action.FOLLOW):
                start = _fence_new_standby(book, seen) if seen.row is None else start_position(seen)
                row = SourceRow(
                    change.source,
                    change.source_hosts,
                    wanted.row.login,
                    start,
                    source_uuid=seen.upstream.cluster_uuid,
                )
                write_source_row(book, seen.standby, row)
                # An earlier takeover in either direction has ended.
                forget_successor(book)
                release_source(book, seen.source)
        self._wait_until_replicating(book, wanted)

    def _wait_until_replicating(self, book: Book, wanted: DesiredReplication) -> None:
        def poll() -> tuple[bool, str]:
            standby, _ = observe_cluster(book, gtid_domain_id(book.params))
            replica = standby.replica(wanted.params)
            state = "no member is replicating" if replica is None else f"{replica.state} {replica.error}".strip()
            return replica is not None and replica.state == "runs" and not standby.writable_nodes, state

        wait_for(
            f"replication from {wanted.row.source} is running, and all members are read-only",
            poll,
            timeout_s=book.params.wait_timeout,
            where=f"cluster {book.cluster.name}",
            next="swarmbook explain standby-cannot-read",
            code=Code.STANDBY_CANNOT_READ,
            first_s=0.2,
        )

    def verify(self, wanted: DesiredReplication, seen: ReplicationPair) -> list[Check]:
        if wanted.takes_over:
            return [
                Check(
                    "cluster",
                    "replication source",
                    wanted="any, until promotion",
                    seen=_source_name(seen),
                    ok=True,
                )
            ]
        standby = seen.standby
        replica = standby.replica(wanted.params)
        rows = [
            equal("cluster", "replication source", seen.source.owner, _source_name(seen)),
            equal("cluster", "replica state", "runs", replica.state if replica is not None else "none"),
            Check("cluster", "replication lag", wanted="-", seen=_describe_lag(seen, wanted.params), ok=True),
        ]
        return [
            *rows,
            *(
                equal(
                    node,
                    f"{member_name(wanted.params, node)} accepts writes",
                    "no",
                    "no" if agent.read_only else "yes",
                )
                for node, agent in standby.agents.items()
            ),
        ]


follow = StartReplication()


def _fence_new_standby(book: Book, seen: ReplicationPair) -> str:
    """Make the cluster read-only, check again that it has accepted no writes, and return its start position."""
    # The row names this cluster itself, so a run after an interruption still treats the cluster as a new standby.
    fence = SourceRow(f"{book.params.cluster}/{book.params.mariadb_cluster_name}")

    def poll() -> tuple[bool, list[str]]:
        standby, _ = observe_cluster(book, seen.standby.gtid_domain)
        has_writer = standby.writer_node(book.params) in standby.agents
        return has_writer and not standby.writable_nodes, standby.writable_nodes

    try:
        write_source_row(book, seen.standby, fence)
        wait_for(
            "all members are read-only",
            poll,
            timeout_s=book.params.wait_timeout,
            where=f"cluster {book.cluster.name}",
            next="swarmbook status PARAMS",
        )
        return start_position(replace(seen, local_writes=find_local_writes(book, seen.standby, seen.source)))
    except SwarmbookError, KeyboardInterrupt:
        write_source_row(book, seen.standby, seen.standby.row or replace(fence, enabled=False))
        raise


def _describe_lag(pair: ReplicationPair, params: Params) -> str:
    replica = pair.standby.replica(params)
    seconds = "unknown" if replica is None or replica.seconds is None else f"{replica.seconds} s"
    if pair.upstream is None or pair.row is None:
        return seconds
    behind = max(0, pair.upstream.last_own_seqno - pair.last_applied_seqno)
    return f"{seconds}; {format_count(behind, 'transaction')} behind"


def _source_name(seen: ReplicationPair) -> str:
    return seen.row.source if seen.row is not None and seen.row.replicates else "none"


def _create_replication_user(
    book: Book, seen: ReplicationPair, upstream: ClusterState, name: str, subject: str
) -> None:
    """Create the standby's account on the source, with only the privilege to read the binary log."""
    authentication = f"IDENTIFIED BY '' REQUIRE SUBJECT '{subject}'"
    sql = f"CREATE USER IF NOT EXISTS '{name}'@'%' {authentication}; ALTER USER '{name}'@'%' {authentication} ACCOUNT UNLOCK; GRANT REPLICATION SLAVE ON *.* TO '{name}'@'%'"
    node = next(iter(upstream.members))
    with source_book(book, seen.source) as source_side, source_side.cluster.lock(f"{book.phase}: login of the standby"):
        source_side.fleet[node].run(sql_command(upstream.agents[node].container, sql))


@look(hosts=lambda book: len(book.params.members()))
def lag(book: Book) -> Table:
    """Show the source's last transaction, and how far the standby has applied it."""
    pair = observe_pair(book)
    standby = pair.standby
    upstream = pair.upstream
    domain = pair.source.domain
    writer_node = standby.writer_node(book.params)
    replica = standby.replica(book.params)
    row = pair.row
    if row is None:
        follows = "not replicating yet"
    elif not row.enabled:
        follows = "promoted"
    elif row.hosts:
        follows = "replicating"
    else:
        follows = "read-only, because the other cluster was promoted"
    committed = upstream.last_own_seqno if upstream is not None else None
    last_gtid = f"{gtid_source(upstream.binlog_gtids, domain)}-{committed}" if upstream is not None else "unknown"
    rows = [
        [pair.source.owner, "serving" if upstream is not None else f"unreachable: {pair.source_errors}"],
        ["last transaction on the source", last_gtid],
        ["this cluster", follows],
        ["last transaction applied here", str(pair.last_applied_seqno)],
        [
            "transactions behind",
            "unknown" if committed is None or row is None else str(max(0, committed - pair.last_applied_seqno)),
        ],
        ["replicating member", f"{writer_node}: {replica.state}" if replica is not None else "no member"],
        [
            "replication lag",
            f"{replica.seconds} s" if replica is not None and replica.seconds is not None else "unknown",
        ],
        ["replication error", replica.error if replica is not None and replica.error else "none"],
    ]
    return Table(["", "status"], rows)
