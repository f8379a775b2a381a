"""Probe a member's GTIDs and replication source."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.agent.replica import UUID, highest_gtids
from swarmbook.components.galera.data import ORIGIN, data_folder
from swarmbook.components.galera.members import docker_ps_command, service_name
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, line

_GTID = re.compile(r"[0-9]{1,10}-[0-9]{1,10}-[0-9]{1,19}")
_ADDRESSES = re.compile(r"[0-9A-Fa-f.:\[\] ]{0,1000}")
_NAME = re.compile(r"[A-Za-z0-9._/-]{0,200}")


@dataclass(frozen=True)
class Row:
    """The ``swarmbook.following`` row, which names a standby's source.

    Args:
        source: The source cluster's owner tag.
        hosts: The addresses of its members. If empty, this cluster stays read-only and does not replicate.
        login: The replication user.
        start: The GTID position to start from if nothing has been replicated yet.
        enabled: False after a takeover.
        history: The source's cluster UUID when replication began, or empty if it was not recorded.
    """

    source: str
    hosts: str = ""
    login: str = ""
    start: str = ""
    enabled: bool = True
    history: str = ""

    @property
    def follows(self) -> bool:
        """Whether the cluster is configured to replicate."""
        return self.enabled and bool(self.hosts)


@dataclass(frozen=True)
class Member:
    """The replication state of a serving member.

    Args:
        binlog_gtids: The last GTID of each domain in its binary log.
        applied: The GTID position that a replica has applied.
        row: The ``swarmbook.following`` row, if any.
        backup_gtids: The last GTIDs of the backup restored on its node, or empty if none was.
        history: Its cluster's UUID.
    """

    binlog_gtids: str
    applied: str = ""
    row: Row | None = None
    backup_gtids: str = ""
    history: str = ""


_QUERY = (
    "SET SESSION wsrep_sync_wait = 1; SELECT 'written', @@gtid_binlog_pos; SELECT 'applied', @@gtid_slave_pos; "
    "SELECT 'kept', IFNULL(GROUP_CONCAT(CONCAT_WS('-', domain_id, server_id, seq_no)), '') FROM mysql.gtid_slave_pos; "
    "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'; SELECT 'whole', ''"
)
#: The second statement fails on a table from version 0.1.0.
_ROW = (
    "SELECT 'row', source, hosts, login, start, wanted FROM swarmbook.following WHERE id = 1; "
    "SELECT 'history', history FROM swarmbook.following WHERE id = 1"
)
_SCRIPT = """c=$(@!{running} -q | head -n 1)
[ -n "$c" ] || exit 0
docker exec "$c" mariadb --batch --skip-column-names -e @{query} 2>/dev/null | as said
docker exec "$c" mariadb --batch --skip-column-names -e @{row} 2>/dev/null | as row
head -c 1000 @{origin} 2>/dev/null | as origin"""


def standby_member_probe(params: Params, node: str) -> Probe[Member | None]:
    """Build a probe for the replication state of a node's member. It gives None if the member does not serve."""
    script: Script = sh(
        _SCRIPT,
        running=docker_ps_command(service_name(params, node)),
        query=_QUERY,
        row=_ROW,
        origin=f"{data_folder(params)}/{ORIGIN}",
    )
    return Probe(script, read_member)


def read_member(facts: Facts) -> Member | None:
    """Parse the output of :func:`standby_member_probe`, or raise ValueError if it is malformed."""
    values = {key: value for key, _, value in (each.partition("\t") for each in facts.get("said", ()) if each)}
    if "whole" not in values:
        return None
    applied = highest_gtids(values["applied"], values["kept"])
    origin = "".join(facts.get("origin", ())).strip()
    rows = [each.split("\t") for each in facts.get("row", ()) if each]
    row = _row(rows[0], rows[1][-1] if rows[1:] else "") if rows else None
    return Member(
        _gtids(values["written"]), applied, row, _gtids(origin), _uuid(values.get("wsrep_cluster_state_uuid", ""))
    )


def _uuid(text: str) -> str:
    if text and not UUID.fullmatch(text):
        raise ValueError(f"not a UUID: {line(text)[:80]!r}")
    return text


def _row(cells: list[str], history: str) -> Row:
    _, source, hosts, login, start, wanted = cells
    for cell in (source, login):
        if not _NAME.fullmatch(cell):
            raise ValueError(f"invalid name: {line(cell)[:80]!r}")
    if not _ADDRESSES.fullmatch(hosts):  # a takeover inserts this value into a statement
        raise ValueError(f"invalid addresses: {line(hosts)[:80]!r}")
    return Row(source, hosts, login, _gtids(start), wanted == "1", _uuid(history))


def _gtids(text: str) -> str:
    if text and not all(_GTID.fullmatch(each) for each in text.split(",")):
        raise ValueError(f"invalid GTIDs: {line(text)[:80]!r}")
    return text


def gtids_without_domains(gtids: Iterable[str], *domains: int) -> str:
    """Return the highest GTIDs in several lists, without those of some domains.

    Example:
        >>> gtids_without_domains(["7-7-12,9-9-1", "9-9-3,8-8-1"], 7)
        '8-8-1,9-9-3'
    """
    highest = (gtid for gtid in highest_gtids(*gtids).split(",") if gtid)
    return ",".join(gtid for gtid in highest if int(gtid.partition("-")[0]) not in domains)
