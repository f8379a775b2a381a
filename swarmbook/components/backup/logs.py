"""Commands that read a member's position, binary logs and commit index."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from swarmbook.agent.client import NO_SYNC_WAIT_OPTION
from swarmbook.agent.commit_index import FOLDER, UNLOGGED_FILE
from swarmbook.model.archive import Span
from swarmbook.model.gtids import highest_seqno, replicated_gtids
from swarmbook.model.pitr import parse_target
from swarmbook.ssh.commands import Script, sh
from swarmbook.ssh.probe import Facts, Probe, line, number, with_prologue, word

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_PATH_PATTERN = re.compile(r"(?:/[A-Za-z0-9_][A-Za-z0-9_.-]*)+")
_LOG_NAME_PATTERN = re.compile(r"[A-Za-z0-9_-]{1,64}\.[0-9]{6,10}")
#: The maximum number of logs in one segment. A longer backlog is split into several segments.
_MAX_LOGS = 2000
#: The option file with which the scheduler logs in.
SCHEDULER_LOGIN = "/run/secrets/my.cnf"
#: A filter that reads log names and prints each name with the log's GTID list. That list holds the last transactions
#: written before the log.
_PRECEDING_GTIDS = sh(
    """sed "s/.*/SHOW BINLOG EVENTS IN '&' LIMIT 3;/" | q | awk -F '\\t' '$3 == "Gtid_list" { print $1 "\\t" $6 }'"""
)


@dataclass(frozen=True)
class BinlogPosition:
    """A member's position, and the state of its binary log.

    Args:
        on: Whether the member writes a binary log, with GTIDs that all members agree on. Otherwise the other fields are
            empty.
        cluster_uuid: The Galera cluster UUID.
        source: Domain and server of the GTIDs.
        number: The number of the last transaction in its log.
        folder: Where the logs are in its container.
        now: The member's clock at the time of the probe, in seconds since 1970.
        used: The last sequence number assigned. It exceeds ``number`` if a DDL statement wrote nothing to the log.
        oldest: The last number before its oldest log; 0 if unknown.
        replicated_gtids: The last GTIDs that it received as a standby.
        unlogged: When it last ran without a binary log, in seconds since 1970; 0 if never.
    """

    on: bool
    cluster_uuid: str = ""
    source: str = ""
    number: int = 0
    folder: str = ""
    now: int = 0
    used: int = 0
    oldest: int = 0
    replicated_gtids: str = ""
    unlogged: int = 0

    @property
    def domain(self) -> int:
        """The domain of the GTIDs."""
        return int(self.source.partition("-")[0])


@dataclass(frozen=True)
class Member:
    """A member that answers queries.

    Args:
        container: Its container; empty in the scheduler, which connects over the network.
        log: Its position.
        follows: The cluster that it follows as a standby; empty if none.
    """

    container: str
    log: BinlogPosition
    follows: str = ""


def cluster_replicated_gtids(members: Mapping[str, Member]) -> str:
    """Return the last GTIDs that the cluster received as a standby.

    The GTIDs of all members are combined, because a member may have lost its own in a full state transfer.
    """
    logs = [member.log for member in members.values() if member.log.on]
    return replicated_gtids(",".join(log.replicated_gtids for log in logs), logs[0].source) if logs else ""


#: Runs a whole script with one `docker exec`, which takes longer than the queries. A failed script prints no facts.
_IN_CONTAINER_SCRIPT = """in_container() { docker exec --interactive @{container} sh -c 'eval "$(cat)"' <<'SCRIPT'
@!{script}
SCRIPT
}
facts=$(in_container) || exit @{failure}
printf '%s\\n' "$facts\""""


def _with_client(container: str, script: Script, *, may_fail: bool = False) -> Script:
    """Give a probe's script the client ``q``, and run it in a member's container or, without one, in the scheduler.

    Args:
        may_fail: If the container has stopped, print no facts instead of failing.
    """
    login = "--user=root" if container else f"--defaults-file={SCHEDULER_LOGIN}"
    client = ["mariadb", login, NO_SYNC_WAIT_OPTION, "--batch", "--skip-column-names"]
    script = sh('q() { @{client} "$@"; }\n@!{script}', client=client, script=script)
    if not container:
        return script
    return sh(_IN_CONTAINER_SCRIPT, container=container, script=with_prologue(script), failure=0 if may_fail else 1)


_POSITION_SQL = (
    "SET SESSION wsrep_sync_wait = 0, wsrep_dirty_reads = OFF; SELECT 'now', UNIX_TIMESTAMP(); "
    "SET SESSION wsrep_sync_wait = {wait}; SELECT 'written', @@gtid_binlog_pos; SET SESSION wsrep_sync_wait = 0; "
    "SELECT 'log', IFNULL(@@log_bin_basename, ''); SELECT 'seen', WSREP_LAST_SEEN_GTID(); "
    "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'; SELECT 'on', @@log_bin AND @@log_slave_updates AND @@wsrep_gtid_mode"
)


def position_probe(container: str, *, wait: bool = False) -> Probe[BinlogPosition | None]:
    """Build a probe for a member's position. The probe returns None if the member is not ready for queries.

    With ``wait``, the member first applies everything that the cluster has committed.
    """
    script = sh(
        """q -e @{sql} </dev/null | as said
q -e 'SHOW BINARY LOGS' </dev/null 2>/dev/null | sed -n '1s/\\t.*//p' | @!{before} | as oldest
stat -c %Y @{unlogged} 2>/dev/null | as unlogged""",
        sql=_POSITION_SQL.format(wait=int(wait)),
        before=_PRECEDING_GTIDS,
        unlogged=str(FOLDER / UNLOGGED_FILE),
    )
    return Probe(_with_client(container, script, may_fail=True), parse_position)


def parse_position(facts: Facts) -> BinlogPosition | None:
    """Parse the output of :func:`position_probe`, or raise ValueError if it is malformed."""
    values = {key: value for key, _, value in (each.partition("\t") for each in facts.get("said", ()) if each)}
    if values.get("on") != "1":
        return BinlogPosition(False) if "on" in values else None
    if not values["wsrep_cluster_state_uuid"]:  # The member has not joined a cluster yet.
        return None
    cluster_uuid = values["wsrep_cluster_state_uuid"]
    folder, _, _ = values["log"].rpartition("/")
    if not _UUID.fullmatch(cluster_uuid) or not _PATH_PATTERN.fullmatch(folder):
        raise ValueError(f"invalid cluster UUID or log folder: {line(cluster_uuid)!r}, {line(folder)!r}")
    last_seen = parse_target(values["seen"])
    domain = int(last_seen.source.partition("-")[0])
    return BinlogPosition(
        on=True,
        cluster_uuid=cluster_uuid,
        source=last_seen.source,
        number=highest_seqno(values["written"], domain),
        folder=folder,
        now=number(values["now"], 1 << 33),
        used=last_seen.number,
        oldest=highest_seqno("".join(facts["oldest"]), domain),
        replicated_gtids=replicated_gtids(values["written"], last_seen.source),
        unlogged=number("".join(facts["unlogged"]) or "0", 1 << 33),
    )


@dataclass(frozen=True)
class Log:
    """One binary log. ``before`` is the sequence number of the last transaction before it, or 0 if unknown."""

    name: str
    before: int
    size: int = 0


#: The flush is LOCAL, because Galera would otherwise rotate the logs of all members. A member can have more logs than
#: fit in a probe's output, so the script searches backwards for the first needed log and prints a limited number from
#: there.
_LIST_LOGS_SCRIPT = """[ @{rotate} = 0 ] || q -e 'FLUSH LOCAL BINARY LOGS' </dev/null || exit 1
all=$(q -e 'SHOW BINARY LOGS' </dev/null) || exit 1
needed=$(echo "$all" | cut -f 1 | tac | @!{before} 2>/dev/null | awk -F '\\t' -v domain=@{domain} -v after=@{after} '
    { last = 0; count = split($2, gtids, /[^0-9-]+/)
      for (i = 1; i <= count; i++) if (split(gtids[i], part, "-") == 3 && part[1] == domain && part[3] + 0 > last + 0) last = part[3]
      print $1 "\\t" last
      if (last + 0 <= after) exit }' | tac | head -n @{most})
echo "$needed" | as before
echo "$all" | grep -F -A @{most} "$(echo "$needed" | head -n 1 | cut -f 1)" | head -n @{most} | as sizes"""


def binlogs_probe(container: str, domain: int, after: int, *, rotate: bool = True) -> Probe[tuple[Log, ...]]:
    """Build a probe that lists a member's binary logs, starting with the one that holds transaction ``after + 1``.

    With ``rotate``, the current log is closed first, so that it can be archived.
    """
    script = sh(
        _LIST_LOGS_SCRIPT,
        rotate=int(rotate),
        before=_PRECEDING_GTIDS,
        domain=domain,
        after=after,
        most=_MAX_LOGS,
    )
    return Probe(_with_client(container, script), parse_binlogs)


def parse_binlogs(facts: Facts) -> tuple[Log, ...]:
    """Parse the output of :func:`binlogs_probe`, or raise ValueError if it is malformed."""
    sizes = dict(each.split("\t")[:2] for each in facts["sizes"] if each)
    before = dict(each.split("\t") for each in facts["before"] if each)
    if not sizes or list(sizes) != list(before) or not all(map(_LOG_NAME_PATTERN.fullmatch, sizes)):
        raise ValueError(f"{len(sizes)} binary logs, of which {len(before)} have a GTID list")
    return tuple(Log(name, number(before[name], (1 << 63) - 1), number(size)) for name, size in sizes.items())


#: Hashes the second in which a transaction began, and its rows unless they are many. These are the same in every
#: member's log, apart from the order of the rows. mariadb-binlog requires a start position for each domain in the log.
_FINGERPRINT_SCRIPT = r"""others=$(echo @{name} | @!{before} | cut -f 2 | tr -d '[]' | tr , '\n' | grep -v -e '^$' -e @{own_domain} |
    sort -t - -k 3,3nr | sort -s -u -t - -k 1,1 | tr '\n' ,)
text=$(TZ=UTC mariadb-binlog --no-defaults --verbose --base64-output=decode-rows --skip-annotate-row-events \
    --skip-gtid-strict-mode --do-domain-ids=@{domain} --start-position="$others"@{start} --stop-position=@{stop} @{path} </dev/null |
    LC_ALL=C awk '/^# End of log file/ { done = 1 }
        /^#[0-9].*\t(Table_map|Query)/ && !time { time = $1 " " $2 }
        /^### / { rows[++count] = $0; if (count > 5000) { count = 0; done = 1; exit } }
        END { if (done) print "began", time; for (i = 1; done && i <= count; i++) print rows[i] }' |
    LC_ALL=C sort) || text=
[ -z "$text" ] || printf '%s\n' "$text" | sha256sum | cut -c 1-16 | as fingerprint"""


def fingerprint_probe(member: Member, name: str, number: int) -> Probe[str]:
    """Build a probe for the fingerprint of a transaction in the log ``name``. The result is empty after a failure."""
    log = member.log
    script = sh(
        _FINGERPRINT_SCRIPT,
        name=name,
        before=_PRECEDING_GTIDS,
        own_domain=f"^{log.domain}-",
        domain=log.domain,
        start=f"{log.source}-{number - 1}",
        stop=f"{log.source}-{number}",
        path=f"{log.folder}/{name}",
    )
    return Probe(
        _with_client(member.container, script, may_fail=True), lambda facts: word("".join(facts.get("fingerprint", ())))
    )


def gtids_at_probe(container: str, name: str, offset: int) -> Probe[str]:
    """Build a probe for the GTID position at an offset in one of a member's binary logs."""
    script = sh("q -e @{sql} </dev/null | as gtids", sql=f"SELECT BINLOG_GTID_POS('{name}', {offset:d})")

    def read(facts: Facts) -> str:
        gtids = "".join(facts["gtids"])
        if not re.fullmatch("[0-9,-]{1,400}", gtids):
            raise ValueError(f"invalid GTID position: {line(gtids)!r}")
        return gtids

    return Probe(_with_client(container, script), read)


def logs_for_gap(logs: Sequence[Log], gap: Span) -> tuple[list[Log], Span]:
    """Choose the closed logs that cover a part of a gap, and return them with the numbers that they cover.

    Example:
        >>> logs_for_gap([Log("b.000002", 5), Log("b.000003", 9), Log("b.000004", 12), Log("b.000005", 20)], (10, 11))
        ([Log(name='b.000003', before=9, size=0)], (10, 12))
        >>> logs_for_gap([Log("b.000001", 5), Log("b.000002", 5)], (4, 8))
        ([], (0, 0))

    Args:
        logs: Consecutive logs. The last log only marks the end of the others.
        gap: The missing numbers.
    """
    covering = [(log, after.before) for log, after in pairwise(logs) if after.before >= gap[0] and log.before < gap[1]]
    if not covering or covering[0][0].before >= covering[-1][1]:
        return [], (0, 0)
    return [log for log, _ in covering], (max(covering[0][0].before + 1, gap[0]), covering[-1][1])


def log_sizes_probe(container: str, keep_from: str = "") -> Probe[dict[str, int]]:
    """Build a probe for the sizes of a member's binary logs, oldest first.

    Before it measures, the probe purges the logs that are older than ``keep_from``.
    """
    sql = "SHOW BINARY LOGS"
    if keep_from:
        sql = f"PURGE BINARY LOGS TO '{keep_from}'; {sql}"
    script = _with_client(container, sh("q -e @{sql} </dev/null 2>&1 | as sizes", sql=sql))

    def read(facts: Facts) -> dict[str, int]:
        rows = [each.split("\t") for each in facts["sizes"]]
        if not rows or not all(_LOG_NAME_PATTERN.fullmatch(row[0]) for row in rows):
            raise ValueError(line(" ".join(facts["sizes"])))
        return {row[0]: number(row[1]) for row in rows}

    return Probe(script, read)


def stream_logs_command(folder: str, names: Sequence[str]) -> Script:
    """Build the command that streams a member's logs as a tar archive."""
    return sh("tar --create --file=- --directory @{folder} @{names}", folder=folder, names=names)


def stream_index_command(cluster_uuid: str, since: int) -> Script:
    """Build the command that streams a member's commit index. A member without an index prints nothing.

    Args:
        cluster_uuid: The Galera cluster UUID.
        since: Files that were last written before this time, in seconds since 1970, are skipped.
    """
    return sh(
        "{ [ ! -d @{folder} ] || find @{folder} -type f -name @{name} -newermt @{since} -exec cat {} +; }",
        folder=str(FOLDER),
        name=f"{cluster_uuid}.*",
        since=f"@{since}",
    )
