"""Decide what a member does when it lags or holds up commits. Pure.

Galera evicts a member only if it stops sending heartbeats. A member with a failed disk or a blocked applier keeps
sending them, and flow control then stops every commit.

The remedies protect, in this order: acknowledged commits, the quorum, a member that can take over, short write pauses,
and a reader's session. A member publishes its trouble before it asks the others, so two members never count on each
other.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum

FULL_DISK = "its data disk is full or read-only"
HUNG_DISK = "its data disk does not respond"
HUNG_SERVER = "its server does not respond"
HUNG_COMMIT = "its server does not finish a commit that the other members have applied"
DEADLOCK = "its appliers are deadlocked"
#: Seconds for which a fault must last before the member leaves. Eviction and election take up to 6 s more.
LEAVE_AFTER_S = {FULL_DISK: 4.0, HUNG_DISK: 5.0, HUNG_SERVER: 6.0, HUNG_COMMIT: 7.0, DEADLOCK: 5.0}
#: The greatest age of a finished test write that shows a working disk. All times here are in seconds.
MAX_DISK_PROOF_AGE_S = 1.0
#: Time without progress after which a member reports that it holds up commits.
REPORT_AFTER_S = 3.0
#: Time for which a lock may block a reader before the reader acts.
MAX_BLOCKED_S = 4.0
#: Time after which a lock is ended if the milder remedies of all members have not helped.
LAST_RESORT_AFTER_S = 9.0
#: Time for which BACKUP STAGE may pause a reader that the majority needs. It does not hold up commits.
MAX_BACKUP_STAGE_S = 60.0
#: Time for which writes may queue behind a request for the global read lock.
MAX_LOCK_REQUEST_S = 7.0
#: The lag at which a member is unhealthy, and gets no new clients.
MAX_HEALTHY_LAG_S = 10
#: The lag at which a reader disconnects its clients. The margin to 30 s covers late measurements.
MAX_SERVED_LAG_S = 20
#: The greatest lag that is measured.
POSITION_WINDOW_S = 30


@dataclass(frozen=True)
class Progress:
    """A member's progress, as its agent publishes it. Agents of earlier releases omit some fields.

    Args:
        history: The ID of its history, which is the cluster UUID.
        size: The size of its primary component; 0 if it is in none, or while the membership changes.
        synced: It is Synced, and takes part in flow control.
        position: The last committed seqno.
        backlog_s: Seconds for which it has committed nothing although work was waiting.
        fault: A key of ``LEAVE_AFTER_S`` that has reached its time limit, or empty.
        stalled_s: Seconds for which it has held up commits.
        cause: The session or the fault that holds them up.
        recent_positions: Its position in each of the last seconds.
        lag_s: The age of the oldest commit that it has not applied.
        holds_locks: A session holds a lock that replicated changes would have to wait for.
        blocked: Replicated changes are waiting for such a session.
        suspended: It has suspended its flow control.
        paused: Flow control, of any member, pauses the cluster.
        disk_age_s: Seconds since it last finished a test write.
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
    recent_positions: tuple[int, ...] = ()
    lag_s: int = 0
    holds_locks: bool = False
    blocked: bool = False
    suspended: bool = False
    paused: bool = False
    disk_age_s: float = 3600.0

    @property
    def lags(self) -> bool:
        """The definition of lag for the endpoint, ``status``, the alerts and the gate of ``roll``."""
        return self.suspended or self.lag_s >= MAX_HEALTHY_LAG_S

    @property
    def is_current(self) -> bool:
        """Whether the other members can count on this member."""
        return bool(self.size) and self.synced and not (self.fault or self.blocked or self.lags)


def lag_s(me: Progress, peers: Sequence[Progress]) -> int:
    """Return the seconds for which another member has had a commit that this member lacks."""
    longest = 0
    for peer in peers:
        if peer.history == me.history:
            longest = max(longest, sum(position > me.position for position in peer.recent_positions))
    return longest


def first_overdue_fault(durations: Mapping[str, float]) -> str:
    """Return the first fault that has reached its limit in ``LEAVE_AFTER_S``. ``durations`` are in seconds."""
    return next((fault for fault, limit_s in LEAVE_AFTER_S.items() if durations.get(fault, 0.0) >= limit_s), "")


def _current_peers(me: Progress, peers: Sequence[Progress]) -> list[Progress]:
    return [peer for peer in peers if peer.history == me.history and peer.is_current]


def _is_majority(me: Progress, peers: Sequence[Progress]) -> bool:
    # A blocked member does not learn of new members, so also use the size that the others report.
    return 2 * len(peers) > max(member.size for member in (me, *peers))


def is_needed(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether the current members are no majority without this member."""
    return not _is_majority(me, _current_peers(me, peers))


def is_behind_majority(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether a current majority has committed more than this member."""
    return _is_majority(me, [peer for peer in _current_peers(me, peers) if peer.position > me.position])


def is_behind_another_member(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether any current member has committed more than this member."""
    return any(peer.position > me.position for peer in _current_peers(me, peers))


def must_leave(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether a member must kill its server.

    Its fault must hold up commits, and a majority must have just written to disk: each remaining member has to store
    the new view, and falls silent until it has. If several members have a fault, they leave in name order.
    """
    if not me.fault or not me.size:
        return False
    able = [
        peer
        for peer in _current_peers(me, peers)
        if peer.backlog_s < REPORT_AFTER_S and peer.disk_age_s <= MAX_DISK_PROOF_AGE_S
    ]
    evicted = all(peer.size < me.size for peer in able)
    # A server that does not respond cannot report that it has requested flow control.
    holds_up = me.stalled_s > 0 or (me.fault == HUNG_SERVER and any(peer.paused for peer in able))
    others = (peer for peer in peers if peer.fault and peer.stalled_s and peer.size and peer.history == me.history)
    is_next = all(me.name < peer.name for peer in others)
    return (holds_up or evicted) and is_next and _is_majority(me, able)


def must_stop_deadlocked_server(me: Progress, peers: Sequence[Progress]) -> bool:
    """Tell whether a member with deadlocked appliers must shut its server down.

    A shutdown leaves the group in order, so the others keep their quorum however many members leave. The shutdown
    discards the commits that this member has received but not applied, so a current member must be ahead of it.
    """
    return me.fault == DEADLOCK and bool(me.size) and is_behind_another_member(me, peers)


class Remedy(Enum):
    """What a reader does about its backlog."""

    WAIT = "wait"
    SUSPEND_FLOW_CONTROL = "suspend flow control"
    RESTORE_FLOW_CONTROL = "restore flow control"
    END_LOCKS = "end the sessions that hold locks"


def remedy_for_backlog(me: Progress, peers: Sequence[Progress], *, needed_s: float, backlog_full: bool) -> Remedy:
    """Choose the mildest remedy for a reader. There is none for a slow transaction, which delays all readers alike.

    Args:
        needed_s: Seconds for which the reader has been blocked or suspended, while :func:`is_needed` was true.
        backlog_full: Whether the backlog has reached its limit.
    """
    # Of several blocked readers, the one that is suspended, or else the first by name, lets the others act first.
    rivals = [peer for peer in peers if peer.blocked and peer.history == me.history]
    yields_last = any((not me.suspended, me.name) < (not peer.suspended, peer.name) for peer in rivals)
    limit_s = LAST_RESORT_AFTER_S if yields_last else MAX_BLOCKED_S
    must_catch_up = backlog_full or needed_s >= limit_s
    if me.blocked and (must_catch_up or me.stalled_s >= LAST_RESORT_AFTER_S):
        return Remedy.END_LOCKS
    if me.suspended and must_catch_up:
        return Remedy.RESTORE_FLOW_CONTROL
    if me.blocked and me.stalled_s >= MAX_BLOCKED_S and not is_needed(me, peers):
        return Remedy.SUSPEND_FLOW_CONTROL
    return Remedy.WAIT
