"""Choose the member to recover from after a full outage, and count the transactions that a forced choice loses.

This module does no I/O.

The rule is :func:`swarmbook.agent.positions.choose_bootstrap_member`, which the members themselves follow. This module adds what only the
control host knows: the positions that swarmbook recorded while the members were serving.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from swarmbook.agent.positions import (
    NO_POSITION,
    DatadirCondition,
    DatadirState,
    Fork,
    Position,
    choose_bootstrap_member,
    divergence_point,
)
from swarmbook.base.text import format_count, join_with_verb

__all__ = ["Loss", "MemberState", "Position", "Verdict", "decide", "force_member", "lost_transactions"]


@dataclass(frozen=True)
class MemberState:
    """The state of one member.

    Args:
        reachable: Its node responds. If not, the other fields are unknown.
        data: It has a datadir.
        position: Its last committed position, or None if that is unknown.
        clean: It stopped cleanly.
        unsafe: InnoDB opens its data, but Galera does not trust it.
        transfer_interrupted: A state transfer to it did not finish.
        position_before_transfer: Its position when it requested that transfer, if it recorded one.
        unreadable: Its server could not determine its position. The server retries only in a new container.
        serves: It is in a primary component.
        running_non_primary: Its server is running outside a primary component.
        supervised: Its container is running, with an image later than release 0.1.0.
        held: Its server is stopped, and stays stopped until ``swarmbook recover`` has decided.
        view: The size of its last primary component. Members of release 0.1.0 resume once that many members are back.
        gtid: The GTID of its last transaction, if InnoDB reported one. For display only.
    """

    reachable: bool = True
    connection_error: str = ""
    data: bool = False
    position: Position | None = None
    clean: bool = False
    unsafe: bool = False
    transfer_interrupted: bool = False
    position_before_transfer: Position | None = None
    unreadable: bool = False
    serves: bool = False
    running_non_primary: bool = False
    supervised: bool = False
    held: bool = False
    view: int = 0
    gtid: str = ""
    forks: tuple[Fork, ...] = ()

    @property
    def usable(self) -> bool:
        """Whether the cluster could continue from its data."""
        return self.data and not self.transfer_interrupted and self.position is not None

    @property
    def as_data(self) -> DatadirState:
        """The member's data state, in the form that its supervisor reports."""
        if self.usable:
            return DatadirState(
                DatadirCondition.UNSAFE if self.unsafe else DatadirCondition.SOUND, self.position, self.forks
            )
        return DatadirState(
            DatadirCondition.NONE, self.position_before_transfer if self.transfer_interrupted else None, self.forks
        )


@dataclass(frozen=True)
class Loss:
    """The transactions that are lost if the cluster continues from a member.

    ``transactions`` is their number, or None if they cannot be counted. ``why`` explains the result.
    """

    transactions: int | None
    why: str

    def __str__(self) -> str:
        return (
            "an unknown number of transactions"
            if self.transactions is None
            else format_count(self.transactions, "transaction")
        )


@dataclass(frozen=True)
class Verdict:
    """The recovery decision.

    Args:
        chosen: The member to continue from, or empty if there is none.
        promote_running: Promote the chosen member's running server to a primary component. Only for release 0.1.0, which cannot
            restart the server in place.
        why: The reason for the choice, or why none is needed.
        refused: The reasons why no member can be chosen.
        behind: How many transactions each other member lacks, or None if it needs a full state transfer.
        legacy_non_primary: The other members of release 0.1.0 whose servers are running outside a primary component.
        loss: The possible data loss if an operator forced the choice. The cluster then starts a new history.
    """

    chosen: str = ""
    promote_running: bool = False
    why: str = ""
    refused: tuple[str, ...] = ()
    behind: Mapping[str, int | None] = field(default_factory=dict)
    legacy_non_primary: tuple[str, ...] = ()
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
        return Verdict(why=f"{join_with_verb(serving, 'is', 'are')} serving, so the other members join")
    if not known and all(member.reachable and not member.data for member in members.values()):
        return Verdict(why="no member has data; phase 07 bootstraps the cluster")
    order = sorted(members, key=lambda name: (name != preferred, not members[name].running_non_primary))
    choice = choose_bootstrap_member(
        {name: members[name].as_data if members[name].reachable else None for name in order}
    )
    if not choice.best:
        return Verdict(refused=choice.obstacles)
    best = members[choice.best].position
    assert best is not None
    if higher := sorted(
        {str(position) for position in known.values() if position.uuid != best.uuid or position.seqno > best.seqno}
    ):
        return Verdict(refused=(f"the cluster previously reached {higher[-1]}, but no member is now beyond {best}",))
    return _verdict_for(members, choice.best, f"no other member is ahead of its position {best}")


def force_member(members: Mapping[str, MemberState], known: Mapping[str, Position], name: str) -> Verdict:
    """Continue from the member that an operator has chosen, and count the lost transactions. See :func:`decide`."""
    verdict = decide(members, known, name)
    if verdict.chosen == name or not (verdict.chosen or verdict.refused):
        return verdict
    if not members[name].reachable:
        return Verdict(refused=(f"{name} does not respond",))
    if not members[name].usable:
        return Verdict(refused=(f"{name} has no usable data",))
    loss = lost_transactions(members, known, name)
    return _verdict_for(members, name, f"chosen by the operator; {loss} will be lost: {loss.why}", loss)


def lost_transactions(members: Mapping[str, MemberState], known: Mapping[str, Position], name: str) -> Loss:
    """Count the transactions that are lost if the cluster continues from the named member, which has a position."""
    position = members[name].position
    assert position is not None
    highest = position.seqno
    counted = []
    uncounted = []
    for other, member in members.items():
        other_position = member.as_data.position
        if other == name or other_position == NO_POSITION:
            continue
        if other_position is None:
            uncounted.append(f"the position of {other} is unknown")
        elif other_position.uuid != position.uuid:
            uncounted.append(f"{other} has a different history, up to {other_position}")
        elif (seqno := divergence_point(members[name].as_data, member.as_data)) is not None:
            uncounted.append(f"{other} has a divergent history from {seqno} to {other_position.seqno}")
        elif other_position.seqno > position.seqno:
            highest = max(highest, other_position.seqno)
            counted.append(f"{other} reached {other_position.seqno}, but {name} is at {position.seqno}")
    if (
        recorded := max(
            (other_position.seqno for other_position in known.values() if other_position.uuid == position.uuid),
            default=-1,
        )
    ) > highest:
        highest = recorded
        counted.append(f"the cluster previously reached {recorded}")
    if any(other_position.uuid != position.uuid for other_position in known.values()):
        uncounted.append("the cluster previously had a different history")
    return Loss(
        None if uncounted else highest - position.seqno, "; ".join([*counted, *uncounted]) or "no other member is ahead"
    )


def _verdict_for(members: Mapping[str, MemberState], chosen: str, why: str, loss: Loss | None = None) -> Verdict:
    position = members[chosen].position
    assert position is not None
    behind: dict[str, int | None] = {}
    for name, member in members.items():
        if name == chosen or not member.reachable:
            continue
        comparable = loss is None and member.as_data.condition is DatadirCondition.SOUND
        if comparable and member.position and member.position.uuid == position.uuid:
            behind[name] = position.seqno - member.position.seqno
        else:
            behind[name] = None
    running = [name for name, member in members.items() if member.running_non_primary and not member.supervised]
    return Verdict(
        chosen=chosen,
        promote_running=chosen in running,
        why=why,
        refused=(),
        behind=behind,
        legacy_non_primary=tuple(name for name in running if name != chosen),
        loss=loss,
    )
