"""Keep a restored cluster's GTIDs above those that a replica position remembers.

A restored cluster continues the numbering of its backup, which can come from another cluster. If it has been part of a
standby pair, its data or the other cluster can have a replica position with a higher number. Backups would record that
number as their own position, and a replica that asks for it would skip to the end of the binary log.
"""

from collections.abc import Sequence

from swarmbook.agent.replica import CREATE_TABLE
from swarmbook.base.errors import WorldError
from swarmbook.book.book import Book
from swarmbook.components.galera.members import (
    find_container,
    select_command,
    service_name,
)
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.model.gtids import highest_seqno
from swarmbook.ssh.commands import sh

_REMEMBERED_QUERY = "SELECT CONCAT_WS('-', domain_id, server_id, seq_no) FROM mysql.gtid_slave_pos"
_WRITTEN_QUERY = "SELECT @@gtid_binlog_pos"
#: A transaction that is always logged, and leaves no row behind.
_WRITE_WITH_NUMBER = (
    "SET SESSION wsrep_gtid_seq_no = {number}; BEGIN; "
    "INSERT INTO swarmbook.following (id, source, hosts, login, start, wanted, since) VALUES (0, '', '', '', '', 0, NOW()); "
    "DELETE FROM swarmbook.following WHERE id = 0; COMMIT"
)
#: The numbers to leave unused. Without a gap, the archive could appear to continue a backup that has recorded the
#: outdated number. The gap is large, because the server refuses a number that concurrent commits have reached.
_GAP = 100_000
_FORGET_POSITION = (
    "SET SESSION wsrep_on = OFF, sql_log_bin = OFF; DELETE FROM mysql.gtid_slave_pos WHERE domain_id = {domain}"
)


def has_binary_log(book: Book, node: str) -> bool:
    """Tell whether a node's running member writes a binary log."""
    return _query(book, node, "SELECT @@log_bin") == ["1"]


def set_domain_before_logging(book: Book, nodes: Sequence[str]) -> None:
    """Give the cluster's GTID domain to serving members that are about to restart with binary logs.

    A restarted member takes the domain from its donor or from its own last transaction, and not from its settings.
    """
    if not nodes or any(has_binary_log(book, node) for node in nodes):
        return
    for node in nodes:
        _query(book, node, f"SET GLOBAL wsrep_gtid_domain_id = {gtid_domain_id(book.params)}")
    # Galera replicates this statement, so that every member stores the domain with its last transaction.
    _query(book, nodes[0], "FLUSH QUERY CACHE")


def skip_used_numbers(book: Book, node: str, used: int = 0) -> None:
    """Advance the cluster's own GTIDs past ``used``, and past the replica position of a node's member.

    Raises:
        WorldError: The member's binary log does not show the new number.
    """
    used = max(used, _own_number(book, node, _REMEMBERED_QUERY))
    if used == 0 or used <= _own_number(book, node, _WRITTEN_QUERY):
        return
    _query(book, node, f"CREATE DATABASE IF NOT EXISTS swarmbook; {CREATE_TABLE}")
    # Read the number again, because a new binary log shows it only after the first write.
    if used < _own_number(book, node, _WRITTEN_QUERY):
        return
    number = used + _GAP
    _query(book, node, _WRITE_WITH_NUMBER.format(number=number))
    written = _own_number(book, node, _WRITTEN_QUERY)
    if written < number:
        raise WorldError(
            "the cluster would reuse its earlier GTIDs, so backups and standbys could skip transactions",
            where=node,
            wanted=f"transaction {number} or later in the binary log",
            seen=f"transaction {written}",
            next="swarmbook run PARAMS",
        )


def forget_used_numbers(book: Book, node: str) -> None:
    """Remove the cluster's own GTIDs from the replica position of a member without a binary log.

    Such a member has no GTIDs to advance. It reads the position again at the restart that turns its binary log on.
    """
    _query(book, node, _FORGET_POSITION.format(domain=gtid_domain_id(book.params)))


def _own_number(book: Book, node: str, sql: str) -> int:
    gtids = ",".join(_query(book, node, sql))
    return highest_seqno(gtids, gtid_domain_id(book.params))


def _query(book: Book, node: str, sql: str) -> list[str]:
    script = sh(
        "@!{container_lookup}; @!{select}",
        container_lookup=find_container(service_name(book.params, node)),
        select=select_command(sql),
    )
    return book.fleet[node].run(script).stdout.split()
