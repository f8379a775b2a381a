"""Digests of a bounded sample of rows, which a member takes at a known transaction while it keeps serving.

A test restore replays the archive to that transaction, and compares its own digests. Manual and scheduled test restores
both use this module.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from swarmbook.agent.system_databases import holds_data_sql
from swarmbook.base.errors import WorldError
from swarmbook.components.backup.logs import BinlogPosition
from swarmbook.components.galera.digest_sql import (
    DDL_COUNT,
    IS_STORED_COLUMN,
    QUOTED_IDENTIFIER,
    QUOTED_TABLE,
    ROWS_DIGEST,
    SESSION_SETTINGS,
    SYNC_WAIT,
)
from swarmbook.model.archive import last_seqno_of
from swarmbook.model.gtids import highest_seqno, replicated_gtids
from swarmbook.model.snapshots import Snapshot
from swarmbook.ssh.commands import sh
from swarmbook.ssh.probe import Facts, Probe, line, word

MAX_TABLES = 200
MAX_ROWS = 10_000
#: Seconds after which a member begins no further table. One table may take as long again.
_MEMBER_TIMEOUT_S = 30
_ATTEMPTS = 3
_KEY_COLUMN = f"CONCAT({QUOTED_IDENTIFIER.format('COLUMN_NAME')}, IF(COLLATION = 'D', ' ASC', ' DESC'))"

# The sample of a table is the rows with the highest primary keys, which tend to be the newest. A table without a usable
# key is read only if it is small. A table that is too large, or that takes too long, gets no digest.
_DIGESTS_SQL = f"""BEGIN NOT ATOMIC
  DECLARE deadline DATETIME DEFAULT SYSDATE() + INTERVAL {{seconds}} SECOND;
  DECLARE CONTINUE HANDLER FOR 1969 DO 0;
  FOR t IN (SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES
            WHERE ENGINE = 'InnoDB' AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND {holds_data_sql("TABLE_SCHEMA")}
            ORDER BY MD5(CONCAT('{{seed}}', TABLE_SCHEMA, '.', TABLE_NAME)) LIMIT {MAX_TABLES}) DO
    IF SYSDATE() < deadline THEN
      {ROWS_DIGEST};
      SELECT GROUP_CONCAT({QUOTED_IDENTIFIER.format("COLUMN_NAME")}) INTO @names
        FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = t.db AND TABLE_NAME = t.name AND {IS_STORED_COLUMN};
      SELECT IF(COUNT(SUB_PART), NULL, GROUP_CONCAT({_KEY_COLUMN} ORDER BY SEQ_IN_INDEX)) INTO @key
        FROM information_schema.STATISTICS
        WHERE TABLE_SCHEMA = t.db AND TABLE_NAME = t.name AND INDEX_NAME = 'PRIMARY' AND COLUMN_NAME <> 'row_end';
      SET @object = CONCAT(t.db, '.', t.name);
      SET @query = CONCAT('SET STATEMENT max_statement_time = {{seconds}} FOR ',
        'SELECT JSON_ARRAY(''digest'', @object, ', @digest, ') FROM (SELECT ', IFNULL(@names, 1), ' FROM ', {QUOTED_TABLE},
        IFNULL(CONCAT(' ORDER BY ', @key), ''), ' LIMIT {MAX_ROWS}) sample', IF(@key IS NULL, ' HAVING COUNT(*) < {MAX_ROWS}', ''));
      EXECUTE IMMEDIATE @query;
    END IF;
  END FOR;
END//
"""  # noqa: S608 - constants
_STATUS = "(SELECT VARIABLE_VALUE FROM information_schema.SESSION_STATUS WHERE VARIABLE_NAME = '{}')"
# A snapshot does not hide a schema change, so the digests are valid only if the count of DDL statements stays the same.
_MEMBER_SQL = f"""SET @before = {DDL_COUNT}//
{SYNC_WAIT}SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ//
START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT//
SET @file = {_STATUS.format("BINLOG_SNAPSHOT_FILE")}, @offset = {_STATUS.format("BINLOG_SNAPSHOT_POSITION")}//
{{digests}}SET @is_open = @@in_transaction//
ROLLBACK//
SELECT JSON_ARRAY('gtids', BINLOG_GTID_POS(@file, @offset)) FROM DUAL WHERE @is_open AND @before = {DDL_COUNT}//
"""  # noqa: S608 - constants
_CLIENT_OPTIONS = (
    "--batch", "--raw", "--skip-column-names", "--skip-reconnect", "--default-character-set=utf8mb4",
    "--database=mysql", "--delimiter=//", f"--init-command={SESSION_SETTINGS}",
)  # fmt: skip


@dataclass(frozen=True)
class Sample:
    """Digests by table.

    Args:
        seed: It selects the tables.
        gtids: The member's position. Empty for a restored server, and if a schema change has interrupted the reading.
    """

    seed: str
    digests: Mapping[str, str]
    gtids: str = ""

    def number(self, log: BinlogPosition) -> int:
        """Return the transaction up to which a test restore replays."""
        return highest_seqno(self.gtids, log.domain)

    def replicated_gtids(self, log: BinlogPosition) -> str:
        """Return the last GTIDs that the member had received as a standby."""
        return replicated_gtids(f"{self.gtids},{log.replicated_gtids}", log.source)

    def differing(self, restored: Sample) -> list[str]:
        """List the tables whose rows differ in a restored server's sample, or are missing from it."""
        return sorted(name for name, digest in self.digests.items() if restored.digests.get(name) != digest)


def _probe(client: Sequence[str], sql: str, seed: str) -> Probe[Sample]:
    def read(facts: Facts) -> Sample:
        digests = {}
        gtids = ""
        for kind, *values in map(json.loads, filter(None, facts["rows"])):
            if kind == "digest":
                name, digest = values
                digests[line(str(name))] = word(digest)
            else:
                gtids = line(str(values[0] or ""))
        return Sample(seed, digests, gtids)

    return Probe(sh("@{client} -e @{sql} </dev/null | as rows", client=[*client, *_CLIENT_OPTIONS], sql=sql), read)


def can_replay(backup: Snapshot, log: BinlogPosition) -> bool:
    """Tell whether binary logs can lead from a backup to a member's position."""
    return log.number > 0 and backup.cluster_uuid == log.cluster_uuid and last_seqno_of(backup, log.source) is not None


def sample_member(ask: Callable[[Probe[Sample]], Sample], client: Sequence[str], log: BinlogPosition) -> Sample:
    """Take a sample on a member that writes a binary log.

    Args:
        client: The command that starts the member's client.
        log: The member's position.

    Raises:
        WorldError: The position of the digests stays unknown.
    """
    seed = secrets.token_hex(8)
    digests = _DIGESTS_SQL.format(seed=seed, seconds=_MEMBER_TIMEOUT_S)
    probe = _probe(client, _MEMBER_SQL.format(digests=digests), seed)
    for _ in range(_ATTEMPTS):
        sample = ask(probe)
        if highest_seqno(sample.gtids, log.domain):
            return sample
    raise WorldError(
        "the member gave no digests for the test restore",
        wanted="a snapshot at a known transaction",
        seen=f"a schema change or an error interrupted {_ATTEMPTS} attempts",
        next="repeat the test when no schema changes are running: swarmbook backup PARAMS --maintain --verify",
    )


def sample_probe(client: Sequence[str], seed: str, timeout_s: int) -> Probe[Sample]:
    """Build a probe for the sample that a seed selects, on a server that takes no writes."""
    return _probe(client, _DIGESTS_SQL.format(seed=seed, seconds=timeout_s), seed)
