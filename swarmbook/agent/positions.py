"""Compare the members' data to find a member with every acknowledged commit, and any diverged members. Pure.

The members' supervisors and ``swarmbook recover`` both decide with :func:`choose_bootstrap_member`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import combinations

UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
#: The number of recent forks that are compared. Members share only their latest forks with each other, so a member that
#: joined later may lack the older forks.
_MAX_FORKS_COMPARED = 20
#: The errors of a server that lost an inconsistency vote while holding data that the cluster lacks.
LOST_VOTE_ERRORS = ("is inconsistent with group", "Failed to apply write set")


@dataclass(frozen=True)
class Position:
    """A point in a cluster's history: the cluster's state UUID and the sequence number of the last transaction."""

    uuid: str
    seqno: int

    def __str__(self) -> str:
        return f"{self.uuid}:{self.seqno}"


#: The position of a member that is known to hold no transactions. Galera also writes this position when it considers
#: the data unsafe.
NO_POSITION = Position("00000000-0000-0000-0000-000000000000", -1)

#: A fork: a position and a unique tag. It records that the cluster continued from this position, although another
#: member may have had later commits. The cluster gets a new UUID at each fork. Release 0.1.0 kept the UUID, so one UUID
#: can have several forks.
Fork = tuple[Position, str]


class DatadirCondition(StrEnum):
    """The condition of a member's datadir, which determines whether the cluster can continue from it."""

    SOUND = "sound"
    #: InnoDB can open the datadir, but Galera has marked it unsafe: the server stopped during a schema change or a
    #: request for a state transfer, or was evicted as inconsistent. See also :mod:`swarmbook.agent.unrecorded`.
    UNSAFE = "unsafe"
    #: The datadir is empty, incomplete or unreadable.
    NONE = "none"


class SetAsideCause(StrEnum):
    """The reason why a datadir was set aside. The values are stored on the nodes."""

    EVICTION = "eviction"
    FORCED_RECOVERY = "forced-recovery"
    #: The cluster has a history that does not continue the member's, as after a restore.
    OTHER_HISTORY = "other-history"
    UNREADABLE = "unreadable"


@dataclass(frozen=True)
class DatadirState:
    """The data of a member whose server is stopped.

    Args:
        position: The last committed position, or the position before a state transfer began. None if it is unknown.
        forks: The forks in its history, oldest first.
        irreplaceable: This member may have commits that the cluster lacks, because it lost an inconsistency vote or its
            position cannot be read. The other members do not receive this flag.
    """

    condition: DatadirCondition = DatadirCondition.NONE
    position: Position | None = None
    forks: tuple[Fork, ...] = ()
    irreplaceable: bool = False


@dataclass(frozen=True)
class BootstrapChoice:
    """The member from which the cluster can continue without loss, or the reasons why there is none.

    Args:
        best: The member's name, or empty if there is none.
        obstacles: The reasons why no member qualifies.
        missing: The members that have not reported.
    """

    best: str = ""
    obstacles: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()


def choose_bootstrap_member(members: Mapping[str, DatadirState | None]) -> BootstrapChoice:
    """Find the member that provably holds every acknowledged commit.

    A commit is on the disk of the member that acknowledged it, and possibly on no other. So every member must report.

    Example:
        >>> behind, ahead = (DatadirState(DatadirCondition.SOUND, Position("u", seqno)) for seqno in (7, 9))
        >>> choose_bootstrap_member({"a": behind, "b": ahead}).best
        'b'
        >>> choose_bootstrap_member({"a": behind, "b": ahead, "c": None}).obstacles
        ('no report from c',)

    Args:
        members: Every configured member; None for a member that has not reported. Of equal members, the first is
            chosen.
    """
    missing = tuple(name for name, data in members.items() if data is None)
    obstacles = [f"no report from {', '.join(missing)}"] if missing else []
    reported = {name: data for name, data in members.items() if data is not None}
    if unknown := [name for name, data in reported.items() if data.position is None]:
        obstacles.append(f"no position is known for {', '.join(unknown)}")
    positions = {
        name: data.position for name, data in reported.items() if data.position and data.position != NO_POSITION
    }
    sound = [name for name in positions if reported[name].condition is DatadirCondition.SOUND]
    # Find the cluster UUIDs that a forced recovery has replaced. An operator has already accepted the loss of any
    # commits made under those UUIDs after the fork.
    replaced = set()
    for name in sound:
        for position, _ in reported[name].forks:
            if position.uuid != positions[name].uuid:
                replaced.add(position.uuid)
    current = {name: position for name, position in positions.items() if position.uuid not in replaced}
    best = max((name for name in sound if name in current), key=lambda name: current[name].seqno, default="")
    if len(uuids := sorted({position.uuid for position in current.values()})) > 1:
        obstacles.append(f"there are {len(uuids)} histories: {', '.join(uuids)}")
    elif not best:
        if positions or not obstacles:
            obstacles.append("no member has data that Galera considers safe")
    else:
        for first, other in combinations(current, 2):
            if (seqno := divergence_point(reported[first], reported[other])) is not None:
                obstacles.append(f"{first} and {other} have different histories after {seqno}")
        obstacles += [
            f"{name} reached {position.seqno} but its data is not safe to use, and {best} has only {current[best].seqno}"
            for name, position in current.items()
            if position.seqno > current[best].seqno
        ]
    return BootstrapChoice("" if obstacles else best, tuple(obstacles), missing)


def divergence_point(first: DatadirState, other: DatadirState) -> int | None:
    """Return the seqno after which two members with the same UUID diverge, or None if they do not."""
    if first.position is None or other.position is None or first.position.uuid != other.position.uuid:
        return None
    common = min(first.position.seqno, other.position.seqno)
    return min(
        (seqno for seqno in _unshared_fork_seqnos(first.position.uuid, first.forks, other.forks) if seqno < common),
        default=None,
    )


def diverged(data: DatadirState, uuid: str, forks: Sequence[Fork]) -> bool:
    """Tell whether a member's datadir may hold transactions that a cluster lacks.

    Args:
        data: The member's data.
        uuid: The cluster's state UUID; empty if its members do not report it.
        forks: The cluster's forks.
    """
    position = data.position
    if data.irreplaceable or position is None or data.condition is DatadirCondition.NONE:
        return data.irreplaceable
    if any(seqno < position.seqno for seqno in _unshared_fork_seqnos(position.uuid, data.forks, forks)):
        return True
    return uuid not in ("", position.uuid) and not any(
        fork.uuid == position.uuid and fork.seqno >= position.seqno for fork, _ in forks
    )


def set_aside_cause(data: DatadirState, forks: Sequence[Fork]) -> SetAsideCause:
    """Tell why a datadir has :func:`diverged` from a cluster with these forks."""
    if data.position is None:
        return SetAsideCause.UNREADABLE
    if data.irreplaceable:
        return SetAsideCause.EVICTION
    if _unshared_fork_seqnos(data.position.uuid, data.forks, forks):
        return SetAsideCause.FORCED_RECOVERY
    return SetAsideCause.OTHER_HISTORY


def lost_vote_with_unique_data(server_errors: str) -> bool:
    """Tell from a server's last errors whether it lost an inconsistency vote while holding data that the cluster lacks.

    It holds such data if the other members failed to apply a change that succeeded here, or if a row change failed only
    here. A schema change that failed only here leaves no data worth keeping.
    """
    return any(error in server_errors for error in LOST_VOTE_ERRORS)


def _unshared_fork_seqnos(uuid: str, first: Sequence[Fork], other: Sequence[Fork]) -> list[int]:
    """Return the seqnos of the forks in history ``uuid`` that appear in only one of the two lists."""
    forks = (set(first[-_MAX_FORKS_COMPARED:]) - set(other)) | (set(other[-_MAX_FORKS_COMPARED:]) - set(first))
    return [position.seqno for position, _ in forks if position.uuid == uuid]


def read_position(text: str) -> Position | None:
    """Read the ``UUID:SEQNO`` at the start of a text; None if there is none."""
    match = re.match(rf"({UUID}):(-1|[0-9]{{1,19}})(?![0-9])", text)
    return Position(match[1], int(match[2])) if match else None


def read_forks(lines: Iterable[str]) -> tuple[Fork, ...]:
    """Read lines of ``UUID:SEQNO:TAG``, and skip any line that a power cut has damaged."""
    matches = (re.fullmatch(rf"({UUID}):([0-9]{{1,18}}):([0-9]{{1,20}})", line) for line in lines)
    return tuple((Position(each[1], int(each[2])), each[3]) for each in matches if each)
