"""Decide whether a member holds up commits, and whether it must leave the cluster. Pure.

Galera evicts a member only if it stops sending heartbeats. A member with a full disk, a hung disk or a partly hung
server keeps sending them, and flow control then stops every commit. Such a member kills its own server.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

FULL_DISK = "its data disk is full or read-only"
HUNG_DISK = "its data disk does not respond"
HUNG_SERVER = "its server does not respond"
HUNG_SUPERVISOR = "its supervisor does not respond"
HUNG_COMMIT = "its server does not finish a commit that the other members have applied"
#: Seconds for which a fault must last before the member leaves. Eviction and election take up to 6 s more.
LEAVE_AFTER_S = {FULL_DISK: 4.0, HUNG_DISK: 5.0, HUNG_SERVER: 6.0, HUNG_COMMIT: 7.0, HUNG_SUPERVISOR: 60.0}
#: Seconds without progress after which a member reports that it holds up commits.
REPORT_AFTER_S = 3.0
#: Seconds after which a reader suspends its flow control if a lock blocks its appliers.
SUSPEND_IF_LOCKED_AFTER_S = 4.0
#: Seconds after which a reader suspends its flow control if its appliers are stalled for another reason.
SUSPEND_IF_BUSY_AFTER_S = 10.0
#: Seconds for which writes may queue behind a request for the global read lock.
MAX_LOCK_REQUEST_S = 7.0

_COMMITTING = re.compile(r"commit|query end|binlog|certification|flow control|isolation| DDL|free space", re.I)
_LEADING_COMMENTS = r"(?:\s|/\*M?![0-9]*|/\*[^!].*?\*/)*"
_LOCK_REQUEST = re.compile(rf"{_LEADING_COMMENTS}(FLUSH|BACKUP|SET\b.*read_only)\b", re.I)
_WRITE = re.compile(rf"{_LEADING_COMMENTS}(INSERT|UPDATE|DELETE|REPLACE|LOAD|CALL|COMMIT)\b", re.I)
_SCHEMA_CHANGE = re.compile(rf"{_LEADING_COMMENTS}(ALTER|CREATE|DROP|RENAME|TRUNCATE|OPTIMIZE|REPAIR|ANALYZE)\b", re.I)


@dataclass(frozen=True)
class Session:
    """A row of SHOW PROCESSLIST. The statement is never published, because its values may be secret."""

    id: int
    user: str
    seconds: int = 0
    state: str = ""
    statement: str = ""

    def __str__(self) -> str:
        return f"session {self.id} of {self.user}"

    @property
    def is_applier(self) -> bool:
        return self.user == "system user"

    @property
    def waits_for_lock(self) -> bool:
        # The server reports this state also when an applier is waiting for a session that ran LOCK TABLES.
        if self.is_applier and self.state == "Waiting to execute in isolation":
            return True
        return self.state.startswith("Waiting for") and self.state.endswith((" lock", " flush"))

    @property
    def changes_schema(self) -> bool:
        return bool(_SCHEMA_CHANGE.match(self.statement)) and not self.waits_for_lock

    @property
    def requests_global_lock(self) -> bool:
        """Whether a client waits for a lock that blocks all new writes, even before it is granted."""
        return self.user != "mysql" and self.waits_for_lock and bool(_LOCK_REQUEST.match(self.statement))

    @property
    def waits_to_commit(self) -> bool:
        if self.is_applier or not self.seconds or not _WRITE.match(self.statement):
            return False
        return self.waits_for_lock or bool(_COMMITTING.search(self.state)) or self.statement.upper() == "COMMIT"


@dataclass(frozen=True)
class Progress:
    """A member's progress, as its agent publishes it.

    Args:
        history: The cluster UUID.
        size: The size of its primary component; 0 if it is in none, or while the membership changes.
        position: The last committed seqno.
        backlog_s: Seconds for which it has committed nothing although work was waiting.
        fault: A key of ``LEAVE_AFTER_S`` that has reached its time limit, or empty.
        stalled_s: Seconds for which it has held up commits.
        cause: The session or the fault that holds them up.
    """

    name: str
    history: str = ""
    size: int = 0
    synced: bool = False
    position: int = 0
    backlog_s: float = 0.0
    fault: str = ""
    stalled_s: float = 0.0
    cause: str = ""


def first_overdue_fault(durations: Mapping[str, float]) -> str:
    """Return the first fault that has reached its limit in ``LEAVE_AFTER_S``. ``durations`` are in seconds."""
    return next((fault for fault, limit_s in LEAVE_AFTER_S.items() if durations.get(fault, 0.0) >= limit_s), "")


def _healthy_peers(me: Progress, peers: Sequence[Progress]) -> list[Progress]:
    return [
        peer
        for peer in peers
        if peer.history == me.history and peer.size and peer.synced and not peer.fault
        if peer.backlog_s < REPORT_AFTER_S
    ]


def is_behind_majority(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether a healthy majority has committed more than this member."""
    return 2 * sum(peer.position > me.position for peer in _healthy_peers(me, peers)) > me.size


def must_leave(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether a member must kill its server.

    A member with a fault leaves only if the healthy members are a majority of its component. If several members have a
    fault, they leave in name order.
    """
    earlier = (peer for peer in peers if peer.fault and peer.size and peer.history == me.history)
    is_next = all(me.name < peer.name for peer in earlier)
    return bool(me.fault and me.size) and is_next and 2 * len(_healthy_peers(me, peers)) > me.size


def must_suspend_flow_control(sessions: Sequence[Session], stalled_s: float) -> bool:
    """Tell whether a reader that has held up commits for this long must stop requesting flow control."""
    if any(each.is_applier and each.waits_for_lock for each in sessions):
        return stalled_s >= SUSPEND_IF_LOCKED_AFTER_S
    return stalled_s >= SUSPEND_IF_BUSY_AFTER_S and not any(each.changes_schema for each in sessions)


def blocking_session(sessions: Sequence[Session], lock_holders: Sequence[int]) -> str:
    """Describe the session that holds up commits, or return an empty string if none does."""
    oldest_first = sorted(sessions, key=lambda each: -each.seconds)
    locked = any(each.waits_for_lock for each in sessions)
    causes = (
        *(f"{each} holds a lock" for each in oldest_first if locked and each.id in lock_holders),
        *(f"{each} requests the global read lock" for each in oldest_first if each.requests_global_lock),
        *(f"{each} changes the schema" for each in oldest_first if each.changes_schema),
    )
    return causes[0] if causes else ""
