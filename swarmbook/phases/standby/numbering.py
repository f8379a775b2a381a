"""Keep the GTIDs from before a restore from hiding later transactions.

A restored cluster numbers its own transactions from 1 again. Higher numbers from before the restore can remain in the
other cluster, and in the replica position that a backup contains. A replica resumes after the highest number that it
knows. The source accepts that number if its own replica position has it, and skips to the end of its binary log.
"""

from __future__ import annotations

from swarmbook.base.wait import wait_for
from swarmbook.book.book import Book
from swarmbook.components.galera.members import sql_command
from swarmbook.model.gtids import highest_seqno
from swarmbook.phases.standby.pair import ClusterState, ReplicationPair, observe_cluster

_WRITE_WITH_NUMBER = "SET SESSION wsrep_gtid_seq_no = {number}; UPDATE swarmbook.following SET since = UTC_TIMESTAMP(3)"


def forget_restored_position(book: Book, pair: ReplicationPair, start_gtids: str) -> None:
    """Clear a new standby's replica position if it is ahead of the backup's last transaction."""
    domain = pair.source.domain
    start = highest_seqno(start_gtids, domain)
    if pair.last_applied_seqno <= start:
        return
    for node in sorted(pair.standby.members.keys() & pair.standby.agents.keys()):
        _run_sql(book, pair.standby, node, "SET GLOBAL gtid_slave_pos = ''")

    def poll() -> tuple[bool, int]:
        standby, _ = observe_cluster(book, pair.standby.gtid_domain)
        position = highest_seqno(standby.position, domain)
        return bool(standby.members) and position <= start, position

    wait_for(
        f"the standby's position is no later than transaction {start} of its source",
        poll,
        timeout_s=book.params.wait_timeout,
        where=f"cluster {book.cluster.name}",
        next="swarmbook status PARAMS",
    )


def skip_used_numbers(book: Book, pair: ReplicationPair) -> int:
    """Advance the standby's own GTIDs past those that its source knows, and return its last sequence number."""
    assert pair.upstream is not None
    domain = pair.standby.gtid_domain
    used = highest_seqno(pair.upstream.position, domain)
    if used <= pair.standby.last_own_seqno:
        return pair.standby.last_own_seqno
    _run_sql(book, pair.standby, pair.standby.writer_node(book.params), _WRITE_WITH_NUMBER.format(number=used + 1))

    def poll() -> tuple[bool, list[int]]:
        standby, _ = observe_cluster(book, domain)
        numbers = [highest_seqno(member.binlog_gtids, domain) for member in standby.members.values()]
        return min(numbers, default=0) > used, numbers

    numbers = wait_for(
        f"the standby numbers its own transactions above {used}",
        poll,
        timeout_s=book.params.wait_timeout,
        where=f"cluster {book.cluster.name}",
        next="swarmbook status PARAMS",
    )
    return max(numbers)


def _run_sql(book: Book, standby: ClusterState, node: str, sql: str) -> None:
    book.fleet[node].run(sql_command(standby.agents[node].container, sql))
