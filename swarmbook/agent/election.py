"""Decide an agent's next action in the writer election. Pure.

The election state is one row in a replicated table, which holds the writer and its term. A claim is an UPDATE that
matches one term, so Galera's certification lets only one of several claims win.

A writer that hands over fences itself before it updates the row. A writer that has failed is outside the primary
component and cannot commit. The writer is identified by its ``wsrep_gcomm_uuid``, which changes at every start, so a
restarted member does not get its role back.

A handover only offers the role. The successor must accept it with an update of the row before it opens. If it does not,
another member claims the role, and certification lets only one of the two updates win.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import StrEnum

from swarmbook.agent.replica import ReplicationSource

#: Seconds to wait before claiming the role, so that a writer that has left the view can notice and fence itself.
CLAIM_GRACE_S = 0.3
#: Additional delay for each later member in the claim order, in seconds.
CLAIM_STAGGER_S = 1.0
#: Seconds for which the writer may be a donor or lag before it hands over to a Synced member.
MAX_UNSYNCED_S = 1.0
#: Seconds after which a switchover is cancelled if its target is unresponsive or not Synced.
SWITCHOVER_TIMEOUT_S = 10.0
#: Seconds for which a session may hold the global read lock on the writer. That is enough to take a disk snapshot.
MAX_READ_LOCK_S = 8.0
#: Seconds that a successor gets to accept the role.
OFFER_TIMEOUT_S = 5.0
#: The ``switchover_target`` of a row whose writer has not accepted yet. Unlike this word, member names have a hyphen.
OFFERED = "offered"


@dataclass(frozen=True)
class MemberId:
    """A member's name and its ``wsrep_gcomm_uuid``, which changes at every start."""

    uuid: str
    name: str


@dataclass(frozen=True)
class ElectionRow:
    """The election row.

    Args:
        term: Increases by one with each change of writer.
        writer: The current writer. Its UUID is empty if the last writer resigned without a successor.
        switchover_target: The target of a requested switchover, or empty if there is none.
    """

    term: int
    writer: MemberId
    switchover_target: str = ""


@dataclass(frozen=True)
class Observation:
    """The state of a member, as observed by its agent.

    Args:
        primary: The member is ready and in the primary component.
        donor: The member is a donor, is desynced, or is catching up afterwards. It serves, but may lag.
        view: The known members of its component.
        row: The election row, or None if the members elect no writer.
        row_is_current: The row was read with ``wsrep_sync_wait`` in the current view.
        following: The source cluster, if this cluster is a standby. A standby elects a writer but keeps it read-only.
        holds_locks: A session on the member holds locks that would block writes, as a dump does.
        lock_wait_s: Seconds for which sessions have waited for the global read lock, including its request.
        outvoted: A majority of the members has other definitions than this member.
    """

    me: MemberId
    primary: bool
    synced: bool = False
    donor: bool = False
    read_only: bool = True
    view: tuple[MemberId, ...] = ()
    row: ElectionRow | None = None
    row_is_current: bool = False
    following: ReplicationSource | None = None
    holds_locks: bool = False
    lock_wait_s: float = 0.0
    outvoted: bool = False

    @property
    def serves(self) -> bool:
        return self.primary and (self.synced or self.donor)


@dataclass(frozen=True)
class ElectionState:
    """The state that an agent carries from one decision to the next.

    Args:
        stopping: The member was asked to stop.
        writer_absent: The term of a writer that is missing or has not accepted, and when that was first seen.
        unsynced_since: The time since which this member, as the writer, has not been Synced.
        candidates: The other members that have caught up. Refreshed only when a handover is possible.
        pending_switchover: A switchover target that has not caught up, and the time when that was first seen.
        read_lock_holders: The clients that hold the global read lock. Refreshed together with ``candidates``.
        backup_holds_lock: swarmbook's own backup or state transfer has paused the commits. Refreshed likewise.
        fence_blocked: A session has blocked a handover since this member was last Synced and not outvoted.
        locked_since: The time since which a session has held the global read lock.
        offered_term: The term after this member's last one as the writer. It claims first if that is not accepted.
    """

    stopping: bool = False
    writer_absent: tuple[int, float] | None = None
    unsynced_since: float | None = None
    candidates: tuple[str, ...] = ()
    pending_switchover: tuple[str, float] | None = None
    read_lock_holders: tuple[int, ...] = ()
    fence_blocked: bool = False
    locked_since: float | None = None
    offered_term: int = 0
    backup_holds_lock: bool = False


class Action(StrEnum):
    """The actions that an agent can take."""

    NOTHING = "nothing"
    CAUSAL_READ = "look-again"  # read the row again with wsrep_sync_wait
    OPEN = "open"
    FENCE = "fence"
    CLAIM = "claim"
    ACCEPT = "accept"
    HAND_OVER = "hand-over"
    CANCEL_SWITCHOVER = "forget"  # the switchover target did not become Synced in time
    END_READ_LOCK = "end-read-lock"


@dataclass(frozen=True)
class Decision:
    """An action and its reason. ``new_writer`` is the new writer, or None if a handover has no successor."""

    action: Action
    new_writer: MemberId | None = None
    why: str = ""
    memory: ElectionState = field(default_factory=ElectionState)


def decide(observation: Observation, memory: ElectionState, now: float) -> Decision:
    """Decide the agent's next action. ``now`` is monotonic time, in seconds."""
    if not observation.serves:
        memory = replace(memory, writer_absent=None, unsynced_since=None)
        why = "this member is not serving" if observation.primary else "no primary component"
        return Decision(Action.NOTHING if observation.read_only else Action.FENCE, None, why, memory)
    if observation.row is None:
        memory = replace(memory, writer_absent=None, unsynced_since=None)
        if not observation.read_only:
            return Decision(Action.NOTHING, memory=memory)
        return Decision(
            Action.OPEN if observation.row_is_current else Action.CAUSAL_READ,
            None,
            "writer election is disabled",
            memory,
        )
    if observation.row.writer.uuid == observation.me.uuid:
        return _decide_as_writer(observation, observation.row, replace(memory, writer_absent=None), now)
    memory = replace(memory, unsynced_since=None, locked_since=None)
    if not observation.read_only:
        return Decision(Action.FENCE, None, f"the writer is {observation.row.writer.name or 'not elected yet'}", memory)
    return _decide_as_reader(observation, observation.row, memory, now)


def _decide_as_writer(observation: Observation, row: ElectionRow, memory: ElectionState, now: float) -> Decision:
    if observation.synced:
        unsynced_since = None
    elif memory.unsynced_since is not None:
        unsynced_since = memory.unsynced_since
    else:
        unsynced_since = now
    still_blocked = memory.fence_blocked and (observation.outvoted or not observation.synced)
    memory = replace(memory, unsynced_since=unsynced_since, fence_blocked=still_blocked)
    if not observation.row_is_current:
        return Decision(Action.CAUSAL_READ, None, "the view has changed", memory)
    if row.switchover_target == OFFERED:
        action = Action.ACCEPT if observation.read_only else Action.FENCE
        return Decision(action, None, f"this member was offered term {row.term}", memory)
    memory = replace(memory, offered_term=row.term + 1)
    candidates = {
        member.name: member
        for member in observation.view
        if member.uuid != observation.me.uuid and member.name in memory.candidates
    }
    first = candidates[min(candidates)] if candidates else None
    if unsynced_since is not None and memory.read_lock_holders:
        # While a session holds the global read lock, the writer can neither commit nor hand over.
        # That time does not count towards a handover, which would disconnect the clients as soon as the lock ends.
        locked_since = now if memory.locked_since is None else memory.locked_since
        memory = replace(memory, locked_since=locked_since, unsynced_since=None)
        # A single member is the only place to take a backup.
        has_peers = len(observation.view) > 1
        # Writes already wait while the lock is only requested.
        blocked_s = max(now - locked_since, observation.lock_wait_s)
        overdue = memory.stopping or (has_peers and blocked_s >= MAX_READ_LOCK_S)
        why = f"session {memory.read_lock_holders[0]} holds the global read lock"
        return Decision(Action.END_READ_LOCK if overdue else Action.NOTHING, None, why, memory)
    memory = replace(memory, locked_since=None)
    if memory.stopping:
        return Decision(Action.HAND_OVER, first, "the writer is shutting down", memory)
    if unsynced_since is not None and memory.backup_holds_lock:
        # The lock would block the handover too, after the clients had been disconnected.
        return Decision(Action.NOTHING, None, "a backup holds its lock", replace(memory, unsynced_since=None))
    if row.switchover_target in candidates:
        return Decision(Action.HAND_OVER, candidates[row.switchover_target], "a switchover was requested", memory)
    if row.switchover_target:
        # Tolerate missed responses from the target, which are common under load.
        since = (
            memory.pending_switchover[1]
            if memory.pending_switchover is not None and memory.pending_switchover[0] == row.switchover_target
            else now
        )
        memory = replace(memory, pending_switchover=(row.switchover_target, since))
        if (
            row.switchover_target not in {member.name for member in observation.view}
            or now - since >= SWITCHOVER_TIMEOUT_S
        ):
            return Decision(
                Action.CANCEL_SWITCHOVER,
                None,
                f"{row.switchover_target} has not caught up",
                replace(memory, pending_switchover=None),
            )
    else:
        memory = replace(memory, pending_switchover=None)
    # If a session has blocked a handover, do not try again. The writer can still commit while it is a donor, so another
    # attempt would only interrupt the application.
    lagging = unsynced_since is not None and now - unsynced_since >= MAX_UNSYNCED_S
    if first is not None and lagging and not memory.fence_blocked:
        return Decision(Action.HAND_OVER, first, "the writer is not Synced", memory)
    if first is not None and observation.outvoted and not memory.fence_blocked:
        return Decision(Action.HAND_OVER, first, "the writer's definitions differ from the majority's", memory)
    if observation.following is not None:
        return Decision(
            Action.NOTHING if observation.read_only else Action.FENCE, None, "this cluster is a standby", memory
        )
    return Decision(
        Action.OPEN if observation.read_only else Action.NOTHING,
        None,
        f"this member is the writer of term {row.term}",
        memory,
    )


def _decide_as_reader(observation: Observation, row: ElectionRow, memory: ElectionState, now: float) -> Decision:
    """Claim the role if the writer has left the view or does not accept. Members take turns in name order."""
    ids = {member.uuid for member in observation.view}
    present = row.writer.uuid in ids
    unaccepted = present and row.switchover_target == OFFERED
    # The view is incomplete if it does not include this member.
    if (present and not unaccepted) or observation.me.uuid not in ids or memory.stopping:
        return Decision(Action.NOTHING, memory=replace(memory, writer_absent=None))
    since = memory.writer_absent[1] if memory.writer_absent is not None and memory.writer_absent[0] == row.term else now
    memory = replace(memory, writer_absent=(row.term, since))
    order = sorted(observation.view, key=lambda member: (member.name, member.uuid))
    rank = next((index for index, member in enumerate(order) if member.uuid == observation.me.uuid), len(order))
    if unaccepted:
        rank = 0 if memory.offered_term == row.term else rank + 1
        grace_s = OFFER_TIMEOUT_S
        why = f"{row.writer.name} did not accept the role"
    elif row.writer.uuid:
        grace_s = CLAIM_GRACE_S
        why = f"{row.writer.name} has left the view"
    else:
        grace_s = 0.0
        why = "there is no writer"
    # A donor, a member that is being dumped and an outvoted member claim after all others have had their turn.
    preferred = observation.synced and not observation.holds_locks and not observation.outvoted
    turn = rank if preferred else rank + len(order) + 1
    if now - since < grace_s + turn * CLAIM_STAGGER_S:
        return Decision(Action.NOTHING, memory=memory)
    return Decision(Action.CLAIM, observation.me, why, memory)
