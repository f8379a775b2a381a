"""Faulty rules of earlier releases, which lost or blocked commits. Tests check that the simulator detects them."""

from collections.abc import Sequence

from swarmbook.agent.election import ElectionRow
from swarmbook.agent.positions import DatadirCondition
from swarmbook.agent.stalls import Progress, Remedy
from swarmbook.agent.startup import Action, Decision, Report, State
from tools.simulator.galera import Member
from tools.simulator.lag import LagSchedule
from tools.simulator.schedule import Schedule, current_rules


def _last_view(member: Member, decision: Decision) -> list[Member]:
    """Return the members of the saved primary view.

    The list is empty unless this member is waiting, has sound data and is not on hold.
    """
    waits = member.state is State.WAITING and decision.action is Action.WAIT and not member.orders.hold
    return (
        list(member.saved_view.members)
        if waits and member.saved_view and member.data.condition is DatadirCondition.SOUND
        else []
    )


def resume_with_last_view(member: Member, report: Report, peers: Sequence[Report]) -> Decision:
    """Resume as release 0.1.0 did, once all members of the last primary view are back.

    A member does not resume if another responding member is further ahead.
    """
    decision = current_rules(member, report, peers)
    last = _last_view(member, decision)
    waiting = {each.name: each for each in (report, *peers) if each.state is State.WAITING and each.data.position}
    if len(last) < 2 or not all(each.name in waiting and each.saved_view is member.saved_view for each in last):
        return decision
    furthest = max(
        (each for each in waiting.values()), key=lambda each: each.data.position.seqno if each.data.position else 0
    )
    if furthest.name not in {each.name for each in last}:
        return decision
    view = tuple(sorted((each.name, waiting[each.name].ticket) for each in last))
    return Decision(
        Action.RESUME, "all members of the last view have returned", view=view, history=member.uuid, forks=member.forks
    )


def bootstrap_if_last_member(member: Member, report: Report, peers: Sequence[Report]) -> Decision:
    """Bootstrap as release 0.1.0 did, if this member was alone in its last primary view.

    The member bootstraps only after 5 s without an answer from a serving member.
    """
    decision = current_rules(member, report, peers)
    if len(_last_view(member, decision)) == 1:
        return Decision(Action.BOOTSTRAP, "this member was alone in the last view", 5)
    return decision


class ScheduleWithoutAgentWatchdog(Schedule):
    """The behaviour of release 0.2.0: the supervisor restarts an agent only when the agent exits."""

    def _watch_agent(self, member: Member) -> None:
        pass


class ScheduleWithEndlessHandovers(Schedule):
    """The behaviour of release 0.2.0: after a failed fence, the agent starts the same handover again."""

    def _withdraw_handover(self, member: Member, row: ElectionRow) -> None:
        pass


class ScheduleWithUnlimitedLag(LagSchedule):
    """The behaviour of release 0.3.0: any reader suspends its flow control, and any Synced reader becomes the writer."""

    offers_role = False

    def remedy(self, me: Progress, peers: Sequence[Progress], needed_s: float) -> Remedy:
        limit_s = 4 if me.blocked else 10
        return Remedy.SUSPEND_FLOW_CONTROL if me.stalled_s >= limit_s else Remedy.WAIT

    def can_take_over(self, member: Progress) -> bool:
        return member.synced
