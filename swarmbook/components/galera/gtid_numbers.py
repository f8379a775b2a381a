"""Keep a restored cluster's GTIDs above those that a replica position remembers.

A restored cluster numbers its own transactions from 1 again. If it has been part of a standby pair, its data or the
other cluster can have a replica position with a higher number. Backups would record that number as their own position,
and a replica that asks for it would skip to the end of the binary log.
"""

from __future__ import annotations

from swarmbook.book.book import Book
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.components.galera.replication_source import gtid_domain_id
from swarmbook.model.gtids import highest_seqno
from swarmbook.ssh.commands import sh

_REMEMBERED_QUERY = "SELECT CONCAT_WS('-', domain_id, server_id, seq_no) FROM mysql.gtid_slave_pos"
_WRITE_WITH_NUMBER = "SET SESSION wsrep_gtid_seq_no = {number}; UPDATE swarmbook.following SET since = UTC_TIMESTAMP(3)"


def skip_used_numbers(book: Book, node: str, used: int = 0) -> None:
    """Advance the cluster's own GTIDs past ``used``, and past the replica position of a node's member."""
    domain = gtid_domain_id(book.params)
    remembered = _query(book, node, _REMEMBERED_QUERY)
    used = max(used, highest_seqno(",".join(remembered), domain))
    if used == 0:
        return
    written = _query(book, node, "SELECT @@gtid_binlog_pos")
    if used > highest_seqno(",".join(written), domain):
        _query(book, node, _WRITE_WITH_NUMBER.format(number=used + 1))


def _query(book: Book, node: str, sql: str) -> list[str]:
    script = sh(
        'docker exec "$(@!{running} -q | head -n 1)" mariadb --batch --skip-column-names -e @{sql}',
        running=docker_ps_command(service_name(book.params, node)),
        sql=sql,
    )
    return book.fleet[node].run(script).stdout.split()
