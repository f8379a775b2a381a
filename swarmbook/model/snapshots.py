"""Parse the tags of the backups in a restic repository, and apply the retention policy. No I/O.

A backup is two restic snapshots with the same random token. The first holds the data. The second, the completion
marker, records the position, which is known only at the end. No snapshot is rewritten, so the repository may be
append-only.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from typing import Any

from swarmbook.base.sanitize import sanitize_text

#: The restic tag that marks a snapshot as a backup or as its completion marker.
BACKUP_TAG = "swarmbook-backup"
#: The tag of backups from version 0.1.0. Newer backups have a different tag to hide them from version 0.1.0, which does
#: not recognize completion markers and would delete them as incomplete.
LEGACY_BACKUP_TAG = "swarmbook"
_ID = re.compile(r"[0-9a-f]{64}")
_POLICY_RULE = re.compile(r"([1-9][0-9]{0,3}) (last|hourly|daily|weekly|monthly|yearly)")
#: For each rule of a policy, the strftime format that groups backups by period.
_PERIOD_FORMATS = {
    "last": "%F %T.%f",
    "hourly": "%F %H",
    "daily": "%F",
    "weekly": "%G %V",
    "monthly": "%Y %m",
    "yearly": "%Y",
}
_MAX_TAG_LENGTH = 1000


def history_id(cluster_uuid: str, chain: int) -> str:
    """Return the ID of a history, which is a sequence of transactions in which no number is used twice.

    The ID is the cluster UUID, except after a rollback. Only the archive reveals a rollback, so the members' agents
    always identify their history by the UUID.

    Args:
        cluster_uuid: The Galera cluster UUID.
        chain: It starts at 1, and increases whenever the cluster is found rolled back under the same UUID. It is 0 in
            the entries of releases up to 0.4.0, which belong to the first chain.
    """
    return cluster_uuid if chain <= 1 else hashlib.sha256(f"{cluster_uuid} {chain}".encode()).hexdigest()


@dataclass(frozen=True)
class Snapshot:
    """One backup.

    Args:
        id: The restic snapshot ID.
        database: The parameter ``mariadb_cluster_name``.
        member: The member that it was taken from.
        position: ``UUID:SEQNO``; empty until the backup is complete.
        gtid: The server's GTID position, if it has GTIDs.
        server: The server's version.
        size: The size of the stream, in bytes.
        complete: Whether mariadb-backup reported success and the whole stream was stored.
        token: Links the data to its completion marker; empty in backups from version 0.1.0.
        marker: The restic ID of the completion marker.
        source: Domain and server of the cluster's own GTIDs.
        replicated_gtids: The last GTIDs that the cluster had received as a standby when the backup began.
        chain: See :func:`history_id`.
        fingerprint: A hash of the contents of its last transaction; empty if it is unknown.
    """

    id: str
    time: datetime
    cluster: str = ""
    database: str = ""
    member: str = ""
    position: str = ""
    gtid: str = ""
    server: str = ""
    size: int = 0
    seconds: float = 0.0
    complete: bool = False
    token: str = ""
    marker: str = ""
    source: str = ""
    replicated_gtids: str = ""
    chain: int = 0
    fingerprint: str = ""

    @property
    def contained_gtids(self) -> str:
        """GTIDs that the backup is known to contain, of all domains."""
        return f"{self.gtid},{self.replicated_gtids}"

    @property
    def short_id(self) -> str:
        """The short ID that restic shows."""
        return self.id[:8]

    @property
    def owner(self) -> str:
        """The cluster and database that the backup belongs to."""
        return f"{self.cluster}/{self.database}"

    @property
    def series(self) -> str:
        """The server's MariaDB release series, such as ``11.8``; empty if the version is unknown."""
        return ".".join(self.server.split(".")[:2])

    @property
    def cluster_uuid(self) -> str:
        """The Galera cluster UUID at the time of the backup."""
        return self.position.partition(":")[0]

    @property
    def history(self) -> str:
        """See :func:`history_id`."""
        return history_id(self.cluster_uuid, self.chain)

    @property
    def completed_at(self) -> datetime:
        """The time at which the backup completed. Everything in it was committed earlier."""
        return self.time + timedelta(seconds=self.seconds)


def tags_of(snapshot: Snapshot) -> list[str]:
    """Return the tags of a backup's data, or of its completion marker once the backup is complete.

    Example:
        >>> tags_of(Snapshot("", datetime(2030, 1, 1), "lab", "galera", "galera-sw2"))
        ['swarmbook-backup', 'cluster=lab', 'database=galera', 'member=galera-sw2']
    """
    values = {
        "cluster": snapshot.cluster,
        "database": snapshot.database,
        "member": snapshot.member,
        "position": snapshot.position,
        # Replace commas, because restic splits tags at commas.
        "gtid": snapshot.gtid.replace(",", ";"),
        "server": snapshot.server,
        "bytes": snapshot.size or "",
        "seconds": f"{snapshot.seconds:.1f}" if snapshot.complete else "",
        "state": "complete" if snapshot.complete else "",
        "token": snapshot.token,
        "source": snapshot.source,
        "followed": snapshot.replicated_gtids.replace(",", ";"),
        "chain": snapshot.chain or "",
        "fingerprint": snapshot.fingerprint,
    }
    return [BACKUP_TAG, *(f"{key}={value}" for key, value in values.items() if value != "")]


def read_snapshots(rows: Any) -> list[Snapshot]:
    """Parse the output of ``restic snapshots --json``, ignoring snapshots that swarmbook did not create.

    Raises:
        ValueError: The data is not a list of snapshots.
    """
    snapshots: list[Snapshot] = []
    for tag in (LEGACY_BACKUP_TAG, BACKUP_TAG):
        snapshots += [_parse_snapshot(*row) for row in snapshots_with_tag(rows, tag)]
    markers = {backup.token: backup for backup in snapshots if backup.token and backup.complete}
    backups = [backup for backup in snapshots if not (backup.token and backup.complete)]
    for at, backup in enumerate(backups):
        if marker := markers.pop(backup.token, None):
            backups[at] = replace(marker, id=backup.id, time=backup.time, marker=marker.id)
    # If a backup's data snapshot was removed by hand, list its completion marker as an incomplete backup. The next
    # backup then removes the marker.
    backups += [replace(marker, complete=False) for marker in markers.values()]
    return sorted(backups, key=lambda backup: (backup.time, backup.id))


def snapshots_with_tag(rows: Any, tag: str) -> Iterator[tuple[str, datetime, Mapping[str, str]]]:
    """Yield the ID, time and tags of each snapshot in ``restic snapshots --json`` that has the tag ``tag``.

    Raises:
        ValueError: The data is not a list of snapshots.
    """
    if not isinstance(rows, list):
        raise ValueError("invalid snapshot list")
    for row in rows:
        if tag not in (row.get("tags") or ()):
            continue
        name = str(row["id"])
        if not _ID.fullmatch(name):
            raise ValueError(f"invalid snapshot ID: {name[:80]!r}")
        tags = dict(str(entry)[:_MAX_TAG_LENGTH].split("=", 1) for entry in row["tags"] if "=" in str(entry))
        yield name, _parse_time(str(row["time"])), {key: sanitize_text(value) for key, value in tags.items()}


def _parse_snapshot(name: str, time: datetime, values: Mapping[str, str]) -> Snapshot:
    return Snapshot(
        id=name,
        time=time,
        cluster=values.get("cluster", ""),
        database=values.get("database", ""),
        member=values.get("member", ""),
        position=values.get("position", ""),
        gtid=values.get("gtid", "").replace(";", ","),
        server=values.get("server", ""),
        size=max(int(values.get("bytes", 0)), 0),
        seconds=float(values.get("seconds", 0.0)),
        complete=values.get("state") == "complete",
        token=values.get("token", ""),
        marker="",
        source=values.get("source", ""),
        replicated_gtids=values.get("followed", "").replace(";", ","),
        chain=int(values.get("chain", 0)),
        fingerprint=values.get("fingerprint", ""),
    )


def _parse_time(text: str) -> datetime:
    """Parse a restic timestamp, which has nanoseconds and its creator's UTC offset."""
    parsed = datetime.fromisoformat(text)
    if parsed.tzinfo is None:
        raise ValueError(f"invalid time: {text[:80]!r}")
    return parsed.astimezone(UTC)


def in_commit_order(snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Reorder backups that are sorted by time, so that those of each cluster UUID are sorted by chain and position.

    The two orders differ if a clock was wrong. Backups of version 0.1.0 keep their places, because that version could
    reuse positions.
    """
    places: dict[tuple[str, str], list[int]] = {}
    for place, backup in enumerate(snapshots):
        if backup.token and re.fullmatch(r"[^:]+:[0-9]+", backup.position):
            places.setdefault((backup.owner, backup.cluster_uuid), []).append(place)

    def position_at(place: int) -> tuple[int, int]:
        backup = snapshots[place]
        return max(backup.chain, 1), int(backup.position.partition(":")[2])

    ordered = list(snapshots)
    for by_time in places.values():
        by_position = sorted(by_time, key=position_at)
        for new_place, old_place in zip(by_time, by_position):
            ordered[new_place] = snapshots[old_place]
    return ordered


def history_start(backups: Sequence[Snapshot]) -> datetime | None:
    """Return the time of the first backup since the last restore or rollback; None if all backups are of one history.

    Args:
        backups: The complete backups of one owner, oldest first.
    """
    starts = [later.time for earlier, later in pairwise(backups) if earlier.history != later.history]
    return starts[-1] if starts else None


def select_snapshot(snapshots: Sequence[Snapshot], wanted: str, owner: str) -> Snapshot | None:
    """Select a complete backup, or return None if there is no unique match.

    ``wanted`` is ``latest`` for the latest backup of ``owner``, or an ID prefix, which matches backups of any owner.
    """
    complete = [backup for backup in in_commit_order(snapshots) if backup.complete]
    if wanted == "latest":
        return next((backup for backup in reversed(complete) if backup.owner == owner), None)
    matches = [backup for backup in complete if backup.id.startswith(wanted)]
    return matches[0] if len(matches) == 1 else None


def possibly_later_backup(latest: Snapshot, snapshots: Sequence[Snapshot], now: datetime) -> Snapshot | None:
    """Return a backup that may have been taken after ``latest``, the choice of :func:`select_snapshot`.

    A later date with fewer commits means that either a clock was wrong or the machines were rolled back. Only a date in
    the future shows that it was the clock. Such a backup cannot be compared with those of another history.
    """
    own = [backup for backup in snapshots if backup.complete and backup.owner == latest.owner]
    past = [backup for backup in own if backup.time <= now]
    if not past:
        return None
    last = past[-1]
    if latest.time > now:
        return last if last.history != latest.history else None
    return last if last.time > latest.completed_at else None


def retained_snapshots(policy: str, snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the backups that a policy such as ``7 daily, 4 weekly`` keeps.

    The rules work as in restic. For example, ``7 daily`` keeps the last backup of each of the 7 most recent days that
    have a backup. Periods are in local time.

    Args:
        policy: The rules; empty to keep everything.
        snapshots: The complete backups of one owner, oldest first.
    """
    kept: set[Snapshot] = set()
    for count, period in _POLICY_RULE.findall(policy):
        last = {backup.time.astimezone().strftime(_PERIOD_FORMATS[period]): backup for backup in snapshots}
        kept.update(list(last.values())[-int(count) :])
    return [backup for backup in snapshots if backup in kept or not kept]
