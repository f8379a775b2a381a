"""Probe a member's GTIDs and replication source."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from swarmbook.agent.replica import UUID, highest_gtids
from swarmbook.components.galera.data import RESTORED_GTIDS_FILE, RESTORED_UUID_FILE, data_folder
from swarmbook.components.galera.members import (
    find_container,
    select_command,
    service_name,
)
from swarmbook.params import Params
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, line

#: Precedes the new source in the row of a lost source. Such a cluster may have commits that the new source lacks, so it
#: cannot replicate without a restore.
REPLACED_PREFIX = "replaced.by/"
_GTID = re.compile(r"[0-9]{1,10}-[0-9]{1,10}-[0-9]{1,19}")
_ADDRESS_LIST = re.compile(r"[0-9A-Fa-f.:\[\] ]{0,1000}")
_SAFE_NAME = re.compile(r"[A-Za-z0-9._/-]{0,200}")


@dataclass(frozen=True)
class SourceRow:
    """The ``swarmbook.following`` row, which names a standby's source.

    Args:
        source: The source cluster's owner tag.
        hosts: The addresses of its members. If empty, this cluster stays read-only and does not replicate.
        login: The replication user.
        start_gtids: The GTID position to start from if nothing has been replicated yet.
        enabled: False after a takeover.
        source_uuid: The source's cluster UUID when replication began, or empty if it was not recorded.
    """

    source: str
    hosts: str = ""
    login: str = ""
    start_gtids: str = ""
    enabled: bool = True
    source_uuid: str = ""

    @property
    def replicates(self) -> bool:
        """Whether the cluster is configured to replicate."""
        return self.enabled and bool(self.hosts)


@dataclass(frozen=True)
class MemberReplication:
    """The replication state of a serving member.

    Args:
        binlog_gtids: The last GTID of each domain in its binary log.
        applied_gtids: The GTID position that a replica has applied.
        row: The ``swarmbook.following`` row, if any.
        backup_gtids: The last GTIDs of the backup restored on its node, or empty if none was.
        backup_uuid: The cluster UUID of that backup, or empty if the restore did not record it.
    """

    binlog_gtids: str
    applied_gtids: str = ""
    row: SourceRow | None = None
    backup_gtids: str = ""
    cluster_uuid: str = ""
    backup_uuid: str = ""


_GTID_QUERY = (
    "SET SESSION wsrep_sync_wait = 1; SELECT 'written', @@gtid_binlog_pos; SELECT 'applied', @@gtid_slave_pos; "
    "SELECT 'kept', IFNULL(GROUP_CONCAT(CONCAT_WS('-', domain_id, server_id, seq_no)), '') FROM mysql.gtid_slave_pos; "
    "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'; SELECT 'whole', ''"
)
#: Reads the ``swarmbook.following`` row. The second statement fails on a table created by version 0.1.0.
_SOURCE_ROW_QUERY = (
    "SELECT 'row', source, hosts, login, start, wanted FROM swarmbook.following WHERE id = 1; "
    "SELECT 'history', history FROM swarmbook.following WHERE id = 1"
)
_REPLICATION_SCRIPT = """@!{container_lookup}
[ -n "$c" ] || exit 0
@!{status} 2>/dev/null | as said
@!{row} 2>/dev/null | as row
head -c 1000 @{origin} 2>/dev/null | as origin
head -c 100 @{uuid} 2>/dev/null | as uuid"""


def standby_member_probe(params: Params, node: str) -> Probe[MemberReplication | None]:
    """Build a probe for the replication state of a node's member.

    The probe returns None if the member does not serve.
    """
    script: Script = sh(
        _REPLICATION_SCRIPT,
        container_lookup=find_container(service_name(params, node)),
        status=select_command(_GTID_QUERY),
        row=select_command(_SOURCE_ROW_QUERY),
        origin=f"{data_folder(params)}/{RESTORED_GTIDS_FILE}",
        uuid=f"{data_folder(params)}/{RESTORED_UUID_FILE}",
    )
    return Probe(script, read_member)


def read_member(facts: Facts) -> MemberReplication | None:
    """Parse the output of :func:`standby_member_probe`, or raise ValueError if it is malformed."""
    values = {key: value for key, _, value in (each.partition("\t") for each in facts.get("said", ()) if each)}
    if "whole" not in values:
        return None
    applied = highest_gtids(values["applied"], values["kept"])
    origin = "".join(facts.get("origin", ())).strip()
    rows = [each.split("\t") for each in facts.get("row", ()) if each]
    row = None
    if rows:
        row = _parse_source_row(rows[0], rows[1][-1] if rows[1:] else "")
    return MemberReplication(
        binlog_gtids=_valid_gtids(values["written"]),
        applied_gtids=applied,
        row=row,
        backup_gtids=_valid_gtids(origin),
        cluster_uuid=_valid_uuid(values.get("wsrep_cluster_state_uuid", "")),
        backup_uuid=_valid_uuid("".join(facts.get("uuid", ())).strip()),
    )


def _valid_uuid(text: str) -> str:
    if text and not UUID.fullmatch(text):
        raise ValueError(f"not a UUID: {line(text)[:80]!r}")
    return text


def _parse_source_row(cells: list[str], history: str) -> SourceRow:
    _, source, hosts, login, start, wanted = cells
    for cell in (source, login):
        if not _SAFE_NAME.fullmatch(cell):
            raise ValueError(f"invalid name: {line(cell)[:80]!r}")
    # Validate the addresses, because a takeover inserts them into an SQL statement.
    if not _ADDRESS_LIST.fullmatch(hosts):
        raise ValueError(f"invalid addresses: {line(hosts)[:80]!r}")
    return SourceRow(
        source=source,
        hosts=hosts,
        login=login,
        start_gtids=_valid_gtids(start),
        enabled=wanted == "1",
        source_uuid=_valid_uuid(history),
    )


def _valid_gtids(text: str) -> str:
    if text and not all(_GTID.fullmatch(each) for each in text.split(",")):
        raise ValueError(f"invalid GTIDs: {line(text)[:80]!r}")
    return text


def gtids_without_domains(gtids: Iterable[str], *domains: int) -> str:
    """Merge GTID lists, keeping the highest GTID of each domain and omitting the given domains.

    Example:
        >>> gtids_without_domains(["7-7-12,9-9-1", "9-9-3,8-8-1"], 7)
        '8-8-1,9-9-3'
    """
    highest = (gtid for gtid in highest_gtids(*gtids).split(",") if gtid)
    return ",".join(gtid for gtid in highest if int(gtid.partition("-")[0]) not in domains)
