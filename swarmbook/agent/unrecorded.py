"""Count the last transactions of a stopped member that are in its binary log, but not in InnoDB's position.

InnoDB records no position for a transaction that only changes a sequence, nor for ``CREATE TABLE ... SELECT``. After a
crash, Galera would apply such a transaction again, and the member would then give every later transaction another GTID
than the other members. MariaDB's manual describes the events under "Replication Protocol".
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

_MAGIC_BYTES = 4
#: An event's type and length.
_HEADER = struct.Struct("<4xB4xI6x")
#: A GTID event's sequence number and domain.
_GTID = struct.Struct("<QI")
_XID = struct.Struct("<Q")
_QUERY_EVENT = 2
_XID_EVENT = 16
_GTID_EVENT = 162
#: A query's text follows the name of its database, and precedes the event's checksum.
_COMMIT = b"\0COMMIT"
_CHECKSUM_BYTES = 4
#: A larger event is none of the three that matter.
_MAX_BODY_BYTES = 1024


@dataclass(frozen=True)
class _Commit:
    """A complete transaction. ``seqno`` is its Galera position, which the log has only if it changed an InnoDB table."""

    domain: int
    number: int
    seqno: int | None


def _events(log: Path) -> Iterator[tuple[int, bytes]]:
    """Yield the type and body of each small event, up to the first one that a power cut has truncated."""
    size = log.stat().st_size
    with log.open("rb") as file:
        start = _MAGIC_BYTES
        while start + _HEADER.size <= size:
            file.seek(start)
            kind, length = _HEADER.unpack(file.read(_HEADER.size))
            start += length
            if length < _HEADER.size or start > size:
                return
            if kind in (_QUERY_EVENT, _XID_EVENT, _GTID_EVENT) and length <= _MAX_BODY_BYTES:
                yield kind, file.read(length - _HEADER.size)


def _commits(log: Path) -> Iterator[_Commit]:
    number = domain = 0
    for kind, body in _events(log):
        if kind == _GTID_EVENT and len(body) >= _GTID.size:
            number, domain = _GTID.unpack_from(body)
        elif kind == _XID_EVENT and len(body) >= _XID.size:
            yield _Commit(domain, number, *_XID.unpack_from(body))
        elif kind == _QUERY_EVENT and body[:-_CHECKSUM_BYTES].endswith(_COMMIT):
            yield _Commit(domain, number, None)


def binary_logs(folder: Path) -> list[Path]:
    """Return a datadir's binary logs, oldest first."""
    logs = (file for file in folder.glob("binlog.*") if file.stem == "binlog" and file.suffix[1:].isdecimal())
    return sorted(logs, key=lambda log: int(log.suffix[1:]))


def count_unrecorded(folder: Path, domain: int, seqno: int, number: int) -> int:
    """Return how many of the cluster's transactions follow InnoDB's position in a datadir's binary logs.

    Args:
        domain: The cluster's GTID domain.
        seqno: InnoDB's position.
        number: The number of the GTID at that position. It is 0 if InnoDB had only prepared its last transaction.
    """
    count = 0
    for log in reversed(binary_logs(folder)):
        for commit in reversed(list(_commits(log))):
            if commit.seqno is not None and commit.seqno <= seqno:
                return count
            if commit.domain == domain:
                if commit.number <= number:
                    return count
                count += 1
    return count
