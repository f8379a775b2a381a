"""Backups in a restic repository, as their tags describe them, and the retention policy. No I/O.

A backup is two restic snapshots with the same random token. The first holds the data. The second, the completion
marker, records the position, which is known only at the end. No snapshot is rewritten, so the repository may be
append-only.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta, timezone
from typing import Any

from swarmbook.base.sanitize import plain

#: The tag of every backup and completion marker.
MARK = "swarmbook-backup"
#: The tag of backups from version 0.1.0, which has no markers and would delete newer backups as incomplete if it saw
#: them.
OLD_MARK = "swarmbook"
_ID = re.compile(r"[0-9a-f]{64}")
_TIME = re.compile(r"(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:\.(\d{1,6})\d*)?(?:Z|([+-])(\d\d):(\d\d))", re.ASCII)
_KEPT = re.compile(r"([1-9][0-9]{0,3}) (last|hourly|daily|weekly|monthly|yearly)")
#: For each rule of a policy, the format that names a backup's period.
_PERIODS = {"last": "%F %T.%f", "hourly": "%F %H", "daily": "%F", "weekly": "%G %V", "monthly": "%Y %m", "yearly": "%Y"}
_TAG = 1000


@dataclass(frozen=True)
class Snapshot:
    """One backup.

    Args:
        id: restic's.
        time: When it began.
        cluster: The book's cluster.
        database: The parameter ``mariadb_cluster_name``.
        member: It was taken from.
        position: ``UUID:SEQNO``; empty while it is not complete.
        gtid: Where the server counts GTIDs.
        server: Its version.
        size: Bytes of the stream.
        seconds: How long it took.
        complete: mariadb-backup said that it was, and the stream was whole.
        token: Links the data to its completion marker; empty in backups from version 0.1.0.
        marker: The restic ID of the completion marker.
        source: Domain and server of the cluster's own GTIDs.
        followed: The last GTIDs that the cluster had received as a standby when the backup began.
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
    followed: str = ""

    @property
    def known(self) -> str:
        """GTIDs that the backup is known to contain, of all domains."""
        return f"{self.gtid},{self.followed}"

    @property
    def short(self) -> str:
        """As restic shows it."""
        return self.id[:8]

    @property
    def owner(self) -> str:
        """Whose it is: the cluster, and its database."""
        return f"{self.cluster}/{self.database}"

    @property
    def series(self) -> str:
        """MariaDB's series of the server, such as ``11.8``; empty where its version is not known."""
        return ".".join(self.server.split(".")[:2])

    @property
    def history(self) -> str:
        """The ``uuid`` of the cluster's history."""
        return self.position.partition(":")[0]

    @property
    def ended(self) -> datetime:
        """When it was complete; what is in it was committed before."""
        return self.time + timedelta(seconds=self.seconds)


def tags_of(snapshot: Snapshot) -> list[str]:
    """Return the tags of a backup's data, or of its completion marker once the backup is complete.

    Example:
        >>> tags_of(Snapshot("", datetime(2030, 1, 1), "lab", "galera", "galera-sw2"))
        ['swarmbook-backup', 'cluster=lab', 'database=galera', 'member=galera-sw2']
    """
    said = {
        "cluster": snapshot.cluster,
        "database": snapshot.database,
        "member": snapshot.member,
        "position": snapshot.position,
        # A comma would begin another tag.
        "gtid": snapshot.gtid.replace(",", ";"),
        "server": snapshot.server,
        "bytes": snapshot.size or "",
        "seconds": f"{snapshot.seconds:.1f}" if snapshot.complete else "",
        "state": "complete" if snapshot.complete else "",
        "token": snapshot.token,
        "source": snapshot.source,
        "followed": snapshot.followed.replace(",", ";"),
    }
    return [MARK, *(f"{key}={value}" for key, value in said.items() if value != "")]


def read_snapshots(rows: Any) -> list[Snapshot]:
    """Read what restic lists; what is not ours is left out.

    Args:
        rows: Of ``restic snapshots --json``.

    Raises:
        ValueError: It is no list of snapshots.
    """
    found = [_snapshot(*row) for mark in (OLD_MARK, MARK) for row in tagged(rows, mark)]
    markers = {one.token: one for one in found if one.token and one.complete}
    backups = [one for one in found if not (one.token and one.complete)]
    for at, one in enumerate(backups):
        if marker := markers.pop(one.token, None):
            backups[at] = replace(marker, id=one.id, time=one.time, marker=marker.id)
    # A marker whose data was removed by hand counts as an incomplete backup, so the next backup removes it.
    backups += [replace(marker, complete=False) for marker in markers.values()]
    return sorted(backups, key=lambda one: (one.time, one.id))


def tagged(rows: Any, mark: str) -> Iterator[tuple[str, datetime, Mapping[str, str]]]:
    """Read what restic lists, as far as it has a tag: id, time, and what the other tags say.

    Args:
        rows: Of ``restic snapshots --json``.
        mark: The tag.

    Raises:
        ValueError: It is no list of snapshots.
    """
    if not isinstance(rows, list):
        raise ValueError("invalid snapshot list")
    for row in rows:
        if mark not in (row.get("tags") or ()):
            continue
        name = str(row["id"])
        if not _ID.fullmatch(name):
            raise ValueError(f"invalid snapshot ID: {name[:80]!r}")
        tags = dict(str(tag)[:_TAG].split("=", 1) for tag in row["tags"] if "=" in str(tag))
        yield name, _time(str(row["time"])), {key: plain(value) for key, value in tags.items()}


def _snapshot(name: str, time: datetime, said: Mapping[str, str]) -> Snapshot:
    return Snapshot(
        name,
        time,
        said.get("cluster", ""),
        said.get("database", ""),
        said.get("member", ""),
        said.get("position", ""),
        said.get("gtid", "").replace(";", ","),
        said.get("server", ""),
        max(int(said.get("bytes", 0)), 0),
        float(said.get("seconds", 0.0)),
        said.get("state") == "complete",
        said.get("token", ""),
        "",
        said.get("source", ""),
        said.get("followed", "").replace(";", ","),
    )


def _time(text: str) -> datetime:
    """Read a time as restic writes it, with nanoseconds and the offset of the one who made it."""
    found = _TIME.fullmatch(text)
    if not found:
        raise ValueError(f"invalid time: {text[:80]!r}")
    *parts, fraction, sign, hours, minutes = found.groups()
    away = timedelta(hours=int(hours or 0), minutes=int(minutes or 0)) * (-1 if sign == "-" else 1)
    year, month, day, hour, minute, second = map(int, parts)
    here = datetime(year, month, day, hour, minute, second, int((fraction or "0").ljust(6, "0")), timezone(away))
    return here.astimezone(timezone.utc)


def chosen(snapshots: Sequence[Snapshot], wanted: str, owner: str) -> Snapshot | None:
    """Return the snapshot that is meant: by its id, whosever it is; the latest is the latest of an owner.

    Args:
        snapshots: Of the repository.
        wanted: ``latest``, or the beginning of an id.
        owner: See :attr:`Snapshot.owner`.
    """
    whole = [one for one in snapshots if one.complete]
    if wanted == "latest":
        return next((one for one in reversed(whole) if one.owner == owner), None)
    meant = [one for one in whole if one.id.startswith(wanted)]
    return meant[0] if len(meant) == 1 else None


def kept_by(policy: str, snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the backups that a policy such as ``7 daily, 4 weekly`` keeps.

    Each rule keeps the last backup of each of the most recent periods that have a backup, in local time, as restic
    does.

    Args:
        policy: The rules; empty to keep everything.
        snapshots: The complete backups of one owner, oldest first.
    """
    kept: set[Snapshot] = set()
    for count, period in _KEPT.findall(policy):
        last = {one.time.astimezone().strftime(_PERIODS[period]): one for one in snapshots}
        kept.update(list(last.values())[-int(count) :])
    return [one for one in snapshots if one in kept or not kept]
