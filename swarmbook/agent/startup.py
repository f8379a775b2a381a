"""Decide what a member's supervisor does next: wait, join, resume, bootstrap or restart its server. Pure.

A member joins any member that is in a primary component. If there is none, the members resume together once all of them
have reported and :func:`~swarmbook.agent.positions.choose_bootstrap_member` finds that nothing can be lost.

Reports can be out of date. So whenever a member begins to wait, it reports a new random ID, its *ticket*, and it starts
at most one server per ticket. To resume, each member gives Galera a saved view whose member IDs are the tickets. Galera
makes that view primary only when all of those servers are connected, which proves that no report was out of date.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import takewhile

from swarmbook.agent.positions import (
    NO_POSITION,
    DatadirCondition,
    DatadirState,
    Fork,
    Position,
    choose_bootstrap_member,
    diverged,
)

#: Appears in ``waits_for`` instead of a member's name when only an operator's decision can end the wait.
OPERATOR = "operator"
#: The reason that a member reports while it obeys :attr:`StartupOrders.hold`, to confirm that it received the order.
HOLD_REASON = "swarmbook recover is comparing the members"
#: The grace period, in seconds. Galera gets this long to recover by itself, and a new cluster waits this long for a
#: late member.
_GRACE_S = 30.0
#: Seconds after which a server that has not reached its group is assumed to be stuck.
_STUCK_AFTER_S = 10.0

#: The name and the ticket of each member that resumes, sorted.
View = tuple[tuple[str, str], ...]


class State(StrEnum):
    """A member's startup state."""

    #: The member's supervisor is still reading the data, or its server does not answer.
    UNKNOWN = "unknown"
    #: The member's server is stopped, so its position is final.
    WAITING = "waiting"
    #: The member's server is waiting for the other servers of the saved view.
    RESUMING = "resuming"
    #: The member's server is connecting, initializing or receiving a state transfer.
    JOINING = "joining"
    PRIMARY = "primary"
    NON_PRIMARY = "non-primary"


@dataclass(frozen=True)
class Report:
    """A member's report about itself.

    Args:
        ticket: A random ID that changes whenever the member begins to wait. Empty until the member has read its
            position, and always empty in release 0.1.0.
        members: The configured members, as far as it knows.
        data: Its data when it began to wait, with its current forks.
        history: The UUID of the cluster that its server is in or is resuming, or empty if unknown.
        view: The view that it is resuming.
        changing: Its group is agreeing on a new membership.
        writer: It is the writer, or is handing over.
        address: Its address on the overlay network.
        donor: It is sending a state transfer, or is desynced for a backup.
        seqno: The last transaction that its running server has committed.
    """

    name: str
    state: State = State.UNKNOWN
    ticket: str = ""
    members: tuple[str, ...] = ()
    data: DatadirState = DatadirState()  # noqa: RUF009 - immutable
    history: str = ""
    view: View = ()
    changing: bool = False
    synced: bool = False
    writer: bool = False
    address: str = ""
    donor: bool = False
    seqno: int = 0


@dataclass(frozen=True)
class StartupOrders:
    """Instructions that swarmbook leaves for a member as files in its data folder.

    Args:
        hold: ``swarmbook recover`` is comparing the members. Stop a server that is not primary, and do not resume.
        chosen: Bootstrap if the data is at this position.
        new_history: The bootstrap discards commits, so the cluster needs a new UUID.
        created_database: This member has just created the database, and no client has been able to use it yet.
    """

    hold: bool = False
    chosen: Position | None = None
    new_history: bool = False
    created_database: bool = False


class Action(StrEnum):
    """The actions that a supervisor can take."""

    WAIT = "wait"
    JOIN = "join"
    RESUME = "resume"
    BOOTSTRAP = "bootstrap"
    #: Stop the server, and wait again with a new ticket.
    RESTART = "restart"


@dataclass(frozen=True)
class Decision:
    """An action and its details.

    Args:
        why: The reason, for the log and for ``swarmbook status``.
        after_s: Act only once the same action and reason have been decided for this long.
        waits_for: The members that have not reported, or :data:`OPERATOR`.
        peers: The members to connect to.
        view: The view to resume.
        history: The UUID of the cluster to join or resume; empty if unknown.
        forks: The forks that replace the member's own: those of the cluster to join or resume, or those that lead up to
            a new history.
        set_aside: Move the datadir aside first, because it may hold transactions that the cluster lacks.
        new_history: Bootstrap with a new UUID, so that Galera cannot mistake another member's old data for part of the
            new history.
    """

    action: Action = Action.WAIT
    why: str = ""
    after_s: float = 0.0
    waits_for: tuple[str, ...] = ()
    peers: tuple[Report, ...] = ()
    view: View = ()
    history: str = ""
    forks: tuple[Fork, ...] = ()
    set_aside: bool = False
    new_history: bool = False


def decide(me: Report, peers: Sequence[Report], orders: StartupOrders) -> Decision:
    """Decide the supervisor's next action from its own report, the other members' reports and its orders."""
    if me.state in (State.PRIMARY, State.UNKNOWN):
        return Decision()
    serving = tuple(peer for peer in peers if peer.state is State.PRIMARY)
    others = _other_reports(me, peers)
    if me.state is not State.WAITING:
        return _decide_restart(me, others, serving, orders)
    return _join(me, serving) if serving else _decide_after_outage(me, others, orders)


def data_when_joining(data: DatadirState, decision: Decision) -> DatadirState:
    """Return the data that a member reports while it joins or resumes, and after an interrupted state transfer."""
    same_history = data.position is None or decision.history in ("", data.position.uuid)
    if data.irreplaceable and same_history:
        # Keep the position, so that recovery from an outage still considers this member. The other members may not have
        # applied its last commits yet.
        return DatadirState(DatadirCondition.NONE, data.position, decision.forks)
    if decision.set_aside or data.position is None or not same_history:
        return DatadirState(DatadirCondition.NONE, NO_POSITION, decision.forks)
    return DatadirState(data.condition, data.position, decision.forks)


def _other_reports(me: Report, peers: Sequence[Report]) -> dict[str, Report | None]:
    """Return the report of every other configured member.

    A member's list of members may be out of date, so the names from all members' lists are combined.
    """
    reports = {peer.name: peer for peer in peers if peer.ticket}
    others: dict[str, Report | None] = {}
    names = list(me.members)
    # The list grows during the loop, so that the members named in each report are visited too.
    for name in names:
        if name != me.name and name not in others:
            report = others[name] = reports.get(name)
            names += report.members if report else ()
    return dict(sorted(others.items()))


def _join(me: Report, serving: tuple[Report, ...]) -> Decision:
    histories = sorted({peer.history for peer in serving} - {""})
    if len(histories) > 1:
        return Decision(why=f"{len(histories)} clusters are serving: {', '.join(histories)}", waits_for=(OPERATOR,))
    history = "".join(histories)
    forks = tuple(dict.fromkeys(fork for peer in serving for fork in peer.data.forks))
    # If a member joins while the group is evicting another member, the whole group can lose its quorum.
    changing = any(peer.changing for peer in serving)
    return Decision(
        Action.JOIN,
        "the group's membership is changing" if changing else "a primary component is serving",
        _GRACE_S if changing else 0.0,
        peers=serving,
        history=history,
        forks=forks,
        set_aside=diverged(me.data, history, forks),
    )


def _decide_after_outage(me: Report, others: Mapping[str, Report | None], orders: StartupOrders) -> Decision:
    usable = me.data.condition is not DatadirCondition.NONE
    unsafe = me.data.condition is DatadirCondition.UNSAFE
    if usable and (position := orders.chosen) is not None and position == me.data.position:
        # Drop the forks beyond this member's position. The member may have copied those forks from the cluster when it
        # began to join.
        forks = tuple(
            takewhile(lambda fork: fork[0].uuid != position.uuid or fork[0].seqno < position.seqno, me.data.forks)
        )
        new_history = orders.new_history or unsafe
        return Decision(Action.BOOTSTRAP, "swarmbook chose this member", forks=forks, new_history=new_history)
    if orders.hold:
        return Decision(why=HOLD_REASON, waits_for=(OPERATOR,))
    if me.name not in me.members:
        return Decision(why="this member is not in its list of members", waits_for=(OPERATOR,))
    if usable and not others:
        return Decision(Action.BOOTSTRAP, "it is the only member")
    reported = tuple(peer for peer in others.values() if peer)
    for peer in reported:
        if peer.state is State.RESUMING and (me.name, me.ticket) in peer.view:
            return _resume(me, peers=reported, view=peer.view, history=peer.history, forks=peer.data.forks)
    waiting = {each.name: each for each in (me, *reported) if each.state is State.WAITING}
    choice = choose_bootstrap_member(
        {name: waiting[name].data if name in waiting else None for name in sorted([me.name, *others])}
    )
    if choice.best:
        best = waiting[choice.best].data
        assert best.position is not None
        view = tuple(sorted((name, each.ticket) for name, each in waiting.items()))
        return _resume(me, peers=reported, view=view, history=best.position.uuid, forks=best.forks)
    if orders.created_database and usable:
        return Decision(Action.BOOTSTRAP, f"the database is new, and {choice.obstacles[0]}", _GRACE_S)
    if choice.missing:
        # If some members are unreachable, name only those. The other missing members did respond, but still run a
        # server. They stop it only after the unreachable members return.
        return _wait_for(tuple(name for name in choice.missing if others[name] is None) or choice.missing)
    return Decision(why="; ".join(choice.obstacles), waits_for=(OPERATOR,))


def _resume(me: Report, peers: tuple[Report, ...], view: View, history: str, forks: tuple[Fork, ...]) -> Decision:
    why = f"all {len(view)} members have reported"
    set_aside = diverged(me.data, history, forks)
    return Decision(Action.RESUME, why, peers=peers, view=view, history=history, forks=forks, set_aside=set_aside)


def _wait_for(names: tuple[str, ...]) -> Decision:
    return Decision(why=f"waiting for {', '.join(names)}", waits_for=names)


def _decide_restart(
    me: Report, others: Mapping[str, Report | None], serving: Sequence[Report], orders: StartupOrders
) -> Decision:
    """Decide whether to stop a server that is not in a primary component. Stopping it never loses a commit."""
    if serving:
        if me.state is State.JOINING:
            return Decision()
        same = me.state is State.RESUMING or serving[0].history in ("", me.history)
        return Decision(Action.RESTART, "a primary component is serving without it", _GRACE_S if same else 0.0)
    if orders.hold:
        return Decision(Action.RESTART, HOLD_REASON)
    if restarted := [name for name, ticket in me.view if (peer := others.get(name)) and peer.ticket != ticket]:
        return Decision(Action.RESTART, f"{', '.join(restarted)} restarted")
    if missing := tuple(name for name, peer in others.items() if peer is None):
        return Decision() if me.state is State.JOINING else _wait_for(missing)
    states = {peer.state for peer in others.values() if peer}
    starting = me.state is State.JOINING and states <= {State.JOINING, State.RESUMING}
    if me.state is State.RESUMING or State.UNKNOWN in states or starting:
        return Decision()
    # Skip the grace period if any member is stopped, because Galera cannot merge a stopped member with the running
    # ones.
    if me.state is State.JOINING:
        after_s = _STUCK_AFTER_S
    elif State.WAITING in states:
        after_s = 0.0
    else:
        after_s = _GRACE_S
    return Decision(Action.RESTART, "all members have answered, and none is primary", after_s)
