"""Which member the cluster continues from when none is serving, and what an operator's choice loses. Pure.

The rule is :func:`swarmbook.agent.history.choose`, which the members themselves follow. This module adds what only the
control host knows: the positions that swarmbook recorded while the members were serving.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.agent.history import NOTHING, Condition, Data, Fork, Position, choose, divergence_point
from swarmbook.base.text import many, subject

__all__ = ["Loss", "MemberState", "Position", "Verdict", "decide", "loss_of", "overrule"]


@dataclass(frozen=True)
class MemberState:
    """The state of one member.

    Args:
        reached: Its node answers. Otherwise nothing else is known.
        silence: Why its node does not answer.
        data: It has a datadir.
        position: How far its data goes; None if that is unknown.
        clean: It stopped cleanly.
        unsafe: InnoDB opens its data, but Galera does not trust it.
        broken_off: A state transfer to it did not finish.
        before: Its position when it requested that transfer, if it recorded one.
        unreadable: Its server could not determine its position. Only its next container tries again.
        serves: It is in a primary component.
        survives: Its server is running outside a primary component.
        supervised: Its container is running, with an image later than release 0.1.0.
        held: Its server is stopped, and stays stopped until ``swarmbook recover`` has decided.
        view: The size of its last primary component. Members of release 0.1.0 resume once all of these are back.
        gtid: The GTID of its last transaction, if InnoDB reported one. For display only.
        forks: The forks in its history.
    """

    reached: bool = True
    silence: str = ""
    data: bool = False
    position: Position | None = None
    clean: bool = False
    unsafe: bool = False
    broken_off: bool = False
    before: Position | None = None
    unreadable: bool = False
    serves: bool = False
    survives: bool = False
    supervised: bool = False
    held: bool = False
    view: int = 0
    gtid: str = ""
    forks: tuple[Fork, ...] = ()

    @property
    def usable(self) -> bool:
        """Whether the cluster could continue from its data."""
        return self.data and not self.broken_off and self.position is not None

    @property
    def holds(self) -> Data:
        """Its data, as its supervisor would report it."""
        if self.usable:
            return Data(Condition.UNSAFE if self.unsafe else Condition.SOUND, self.position, self.forks)
        return Data(Condition.NONE, self.before if self.broken_off else None, self.forks)


@dataclass(frozen=True)
class Loss:
    """What is lost if the cluster continues from a member.

    Args:
        transactions: How many transactions; None if they cannot be counted.
        why: What is known about them.
    """

    transactions: int | None
    why: str

    def __str__(self) -> str:
        return (
            "an unknown number of transactions" if self.transactions is None else many(self.transactions, "transaction")
        )


@dataclass(frozen=True)
class Verdict:
    """What is to be done.

    Args:
        chosen: The member to continue from; empty if there is none.
        living: Its running server becomes the primary component. Only for release 0.1.0, which cannot restart it in
            place.
        why: The reason for the choice, or why none is needed.
        refused: The reasons why no member can be chosen.
        behind: How many transactions each other member lacks; None if it needs a full state transfer.
        stuck: The other members of release 0.1.0 whose servers are running outside a primary component.
        loss: What may be lost. None unless an operator has overruled; the cluster then starts a new history.
    """

    chosen: str = ""
    living: bool = False
    why: str = ""
    refused: tuple[str, ...] = ()
    behind: Mapping[str, int | None] = field(default_factory=dict)
    stuck: tuple[str, ...] = ()
    loss: Loss | None = None


def decide(members: Mapping[str, MemberState], known: Mapping[str, Position], preferred: str = "") -> Verdict:
    """Choose the member from which the cluster can continue without loss.

    Example:
        >>> here = {"sw1": MemberState(data=True, position=Position("a", 7)),
        ...         "sw2": MemberState(data=True, position=Position("a", 9))}
        >>> decide(here, {}).chosen
        'sw2'

    Args:
        members: All members, by node.
        known: The last position that was recorded for each member while it was serving.
        preferred: The member to choose among equals. By default, it is one whose server is running.
    """
    serving = [name for name, member in members.items() if member.serves]
    if serving:
        return Verdict(why=f"{subject(serving, 'is', 'are')} serving, so the other members join")
    if not known and all(member.reached and not member.data for member in members.values()):
        return Verdict(why="no member has data; phase 07 bootstraps the cluster")
    order = sorted(members, key=lambda name: (name != preferred, not members[name].survives))
    choice = choose({name: members[name].holds if members[name].reached else None for name in order})
    if not choice.best:
        return Verdict(refused=choice.obstacles)
    best = members[choice.best].position
    assert best is not None
    if beyond := sorted({str(at) for at in known.values() if at.uuid != best.uuid or at.seqno > best.seqno}):
        return Verdict(refused=(f"the cluster previously reached {beyond[-1]}, but no member is now beyond {best}",))
    return _continues(members, choice.best, f"no other member is ahead of its position {best}")


def overrule(members: Mapping[str, MemberState], known: Mapping[str, Position], name: str) -> Verdict:
    """Continue from the member that an operator has chosen, and count what is lost.

    Args:
        members: All members, by node.
        known: The last position that was recorded for each member while it was serving.
        name: The chosen member.
    """
    verdict = decide(members, known, name)
    if verdict.chosen == name or not (verdict.chosen or verdict.refused):
        return verdict
    if not members[name].reached:
        return Verdict(refused=(f"{name} does not respond",))
    if not members[name].usable:
        return Verdict(refused=(f"{name} has no usable data",))
    loss = loss_of(members, known, name)
    return _continues(members, name, f"chosen by the operator; {loss} will be lost: {loss.why}", loss)


def loss_of(members: Mapping[str, MemberState], known: Mapping[str, Position], name: str) -> Loss:
    """Count the transactions that are lost if the cluster continues from a member.

    Args:
        members: All members, by node.
        known: The last position that was recorded for each member while it was serving.
        name: A member with a position.
    """
    own = members[name].position
    assert own is not None
    most, counted, uncounted = own.seqno, [], []
    for other, member in members.items():
        at = member.holds.position
        if other == name or at == NOTHING:
            continue
        if at is None:
            uncounted.append(f"the position of {other} is unknown")
        elif at.uuid != own.uuid:
            uncounted.append(f"{other} has a different history, up to {at}")
        elif (seqno := divergence_point(members[name].holds, member.holds)) is not None:
            uncounted.append(f"{other} has a divergent history from {seqno} to {at.seqno}")
        elif at.seqno > own.seqno:
            most = max(most, at.seqno)
            counted.append(f"{other} reached {at.seqno}, but {name} is at {own.seqno}")
    if (once := max((at.seqno for at in known.values() if at.uuid == own.uuid), default=-1)) > most:
        most = once
        counted.append(f"the cluster previously reached {once}")
    if any(at.uuid != own.uuid for at in known.values()):
        uncounted.append("the cluster previously had a different history")
    return Loss(
        None if uncounted else most - own.seqno, "; ".join([*counted, *uncounted]) or "no other member is ahead"
    )


def _continues(members: Mapping[str, MemberState], chosen: str, why: str, loss: Loss | None = None) -> Verdict:
    own = members[chosen].position
    assert own is not None
    behind = {
        name: own.seqno - member.position.seqno
        if loss is None and member.holds.condition is Condition.SOUND
        and member.position and member.position.uuid == own.uuid
        else None
        for name, member in members.items()
        if name != chosen and member.reached
    }  # fmt: skip
    running = [name for name, member in members.items() if member.survives and not member.supervised]
    return Verdict(chosen, chosen in running, why, (), behind, tuple(name for name in running if name != chosen), loss)
