"""One seeded schedule: random faults followed by a fault-free period, run against the real decision functions."""

import random
from collections.abc import Callable, Sequence
from dataclasses import replace

from swarmbook.agent import election, stalls, startup
from swarmbook.agent.client import LOCK_TIMEOUT_S
from swarmbook.agent.election import ElectionRow, MemberId, Observation
from swarmbook.agent.peers import TIMEOUT_S
from swarmbook.agent.positions import DatadirCondition, DatadirState, Position
from swarmbook.agent.startup import Action, Decision, Report, StartupOrders, State
from swarmbook.agent.supervisor import MAX_AGENT_TIMEOUTS
from swarmbook.phases.recovery import decide
from swarmbook.phases.recovery.decide import MemberState
from tools.simulator.galera import Galera, Member, Violation

#: The type of a startup decision function. It also receives the Member, because the rules of release 0.1.0 read the
#: member's saved view.
Rules = Callable[[Member, Report, Sequence[Report]], Decision]
_FAULT_STEPS = 70
#: The number of five-second rounds within which the cluster must recover after the last fault.
_MAX_RECOVERY_ROUNDS = 100
#: Seconds for which one stuck session or process may stop the commits of a healthy cluster.
_MAX_PAUSE_S = 15
#: Seconds that Galera takes to evict a member that has killed its server.
_EVICTION_S = 5


def current_rules(member: Member, report: Report, peers: Sequence[Report]) -> Decision:
    """Decide as the supervisor does."""
    return startup.decide(report, peers, member.orders)


class Schedule:
    """A cluster, its supervisors and agents, a client and an operator."""

    def __init__(self, seed: int, size: int, rules: Rules = current_rules) -> None:
        self.rng = random.Random(f"{size} {seed}")
        self.galera = Galera(size, self.rng)
        self.members = self.galera.members
        self.trace: list[str] = []
        self.unattended_resumes = 0
        self.overruled = 0
        self._names = tuple(each.name for each in self.members)
        self._rules = rules
        self._now = 0.0
        self._report_loss_rate = 0.0  # the probability of a missing or outdated report

    def run(self) -> None:
        """Run the schedule, and raise Violation if a safety rule is broken or the cluster does not recover."""
        self.galera.begin()
        usual = {
            self._write: 5,
            self._apply: 1,
            self._step_server: 5,
            self._supervise: 5,
            self._boot: 2,
            self._run_processes: 12,
        }
        faults = [
            self._crash,
            self._stop,
            self._outage,
            self._partition,
            self._heal,
            self._request_switchover,
            self._run_recovery,
        ]
        stuck = [self._hang_agent, self._block_handover, self._read_lock, self._stall]
        faults += [self._outvote, self._make_position_unreadable, self.rng.choice(stuck)]
        # Weight the faults at random for each schedule, so that a rare combination is frequent in some schedules.
        events = [*usual, *faults]
        weights = [weight * self.rng.uniform(0.2, 1.8) for weight in usual.values()]
        weights += [self.rng.choice((0, 0.4, 1.5, 3)) for _ in faults]
        self._report_loss_rate = self.rng.choice((0, 0.1, 0.5))
        for event in self.rng.choices(events, weights, k=_FAULT_STEPS):
            self._now += self.rng.choice((0.1, 1, 20))
            self._run_event(event, self.rng.choice(self.members))
        self._report_loss_rate = 0
        self._heal(self.members[0])
        for member in self.members:
            member.stall = None
        self._recover()
        if len(self.members) > 2:  # the pause limit applies only if a healthy majority remains
            self._check_pause_limit(self.rng.choice(stuck))

    def _run_event(self, event: Callable[[Member], None], member: Member) -> None:
        self.trace.append(f"{event.__name__.lstrip('_')} {member.name}")
        event(member)
        self.galera.check()

    def _recover(self) -> None:
        """Run without faults until all members serve and the writer commits."""
        for _ in range(_MAX_RECOVERY_ROUNDS):
            self._now += 5
            for member in self.rng.sample(self.members, len(self.members)):
                self._run_event(self._run_processes, member)
            if all(each.state is State.PRIMARY and each.group is self.members[0].group for each in self.members):
                if not any(each.agent_hung_at for each in self.members) and self._commit():
                    return self.galera.check()
            elif all(each.state is State.WAITING and self._decide(each).waits_for for each in self.members):
                if unreadable := [each for each in self.members if each.unreadable]:
                    if self.rng.random() < 0.5:  # after wait_timeout, a new container rereads the position
                        self._run_event(self.galera.crash, unreadable[0])
                elif all(
                    each.condition is DatadirCondition.SOUND and each.uuid == self.members[0].uuid
                    for each in self.members
                ):
                    raise Violation(
                        "the members wait for an operator, although all have intact data with the same history"
                    )
                self._run_event(self._run_recovery, self.rng.choice(self.members))
        raise Violation(f"no recovery: {[(each.name, each.state, self._decide(each).why) for each in self.members]}")

    def _check_pause_limit(self, fault: Callable[[Member], None]) -> None:
        """Inject one fault into the recovered cluster, and require a commit within the time limit."""
        for member in self.members:
            member.long_statement = False
        self._run_event(fault, self.rng.choice(self.members))
        deadline = self._now + _MAX_PAUSE_S
        while self._now < deadline:
            self._now += 0.5
            for member in self.members:
                self.galera.apply(member)
                self._run_event(self._run_processes, member)
            if self._now <= deadline and self._commit():
                return
        raise Violation(f"rule 9: no commit for {_MAX_PAUSE_S} s after {fault.__name__.lstrip('_')}")

    def _run_processes(self, member: Member) -> None:
        """Give each process of a member one turn."""
        self._boot(member)
        self._supervise(member)
        self._watch_progress(member)
        for _ in range(self.rng.randint(1, 3)):
            self._step_server(member)
            self.galera.check()
        self._elect(member)
        if member.causal_view is member.group and member.read_only:
            self._elect(member)

    # Clients and faults

    def _commit(self) -> bool:
        return any(each.accepts_writes and self.galera.commit(each) for each in self.members)

    def _write(self, _: Member) -> None:
        self._commit()

    def _hang_agent(self, member: Member) -> None:
        if member.state is State.PRIMARY and member.agent_hung_at is None:
            member.agent_hung_at = self._now

    def _stall(self, member: Member) -> None:
        if member.state is State.PRIMARY:
            faults = stalls.FULL_DISK, stalls.HUNG_DISK, stalls.HUNG_SERVER, stalls.HUNG_COMMIT
            member.stall = self.rng.choice(faults), self._now

    def _block_handover(self, target: Member) -> None:
        """Start an endless statement on the writer, and request a switchover."""
        for member in self.members:
            member.long_statement |= member.accepts_writes and member.state is State.PRIMARY
        self._request_switchover(target)

    def _read_lock(self, member: Member) -> None:
        member.read_lock |= member.accepts_writes and member.state is State.PRIMARY and not member.long_statement

    def _apply(self, member: Member) -> None:
        self.galera.apply(member, self.rng.choice((1, 100)))

    def _step_server(self, member: Member) -> None:
        self.galera.step(member)
        # Run the agent now, because a real agent polls much faster than a group forms.
        if member.state is State.NON_PRIMARY:
            self._elect(member)

    def _crash(self, member: Member) -> None:
        self.galera.crash(member, during_ddl=self.rng.random() < 0.1)

    def _outvote(self, member: Member) -> None:
        self.galera.outvote(member)

    def _make_position_unreadable(self, member: Member) -> None:
        self.galera.crash(member)
        member.unreadable = member.condition is not DatadirCondition.NONE

    def _stop(self, member: Member) -> None:
        self.galera.stop(member)

    def _outage(self, member: Member) -> None:
        for each in self.members:
            if each is not member or self.rng.random() < 0.7:
                self._crash(each)

    def _partition(self, member: Member) -> None:
        member.partition = self.rng.randint(1, 2)

    def _heal(self, _: Member) -> None:
        for each in self.members:
            each.partition = 0

    def _request_switchover(self, member: Member) -> None:
        if member.group and self.galera.row(member.group.log).switchover_target != election.OFFERED:
            self.galera.commit(member, replace(self.galera.row(member.group.log), switchover_target=member.name))

    def _run_recovery(self, member: Member) -> None:
        """Simulate ``swarmbook recover``. If it refuses to choose a member, force it to choose ``member``."""
        up = [each for each in self.members if each.state]
        for each in up:
            each.orders = StartupOrders(hold=True)
        for each in up:
            self._supervise(each)
        if all(each.state is State.WAITING for each in up):
            members = {each.name: _member_state(each) for each in self.members}
            verdict = decide.decide(members, {})
            verdict = decide.force_member(members, {}, member.name) if verdict.refused else verdict
            for chosen in (each for each in up if each.name == verdict.chosen):
                self._accept_loss(chosen, verdict.loss)
                chosen.orders, chosen.peer_reports = (
                    StartupOrders(True, chosen.data.position, verdict.loss is not None),
                    [],
                )
                self._apply_decision(chosen, self._rules(chosen, self._report(chosen), ()))
        for each in up:
            each.orders = StartupOrders()

    def _accept_loss(self, chosen: Member, loss: decide.Loss | None) -> None:
        if loss is not None:
            lost = self.galera.acknowledged.difference(chosen.log)
            if loss.transactions is not None and len(lost) > loss.transactions:
                raise Violation(f"rule 1: the operator accepted the loss of {loss}, and {len(lost)} are lost")
            self.galera.acknowledged -= lost
            self.galera.abandoned_commits |= lost
            self.overruled += 1

    # The supervisor

    def _boot(self, member: Member) -> None:
        if member.state is None:
            position = Position(member.uuid, len(member.log))
            member.data = DatadirState(member.condition, member.position_before_transfer if member.condition is DatadirCondition.NONE else position, member.forks, member.outvoted)  # fmt: skip
            if member.unreadable or member.data.position is None:
                member.data = DatadirState(DatadirCondition.NONE, None, member.forks, irreplaceable=True)
            member.state, member.ticket, member.last_decision = (
                State.WAITING,
                f"ticket-{next(self.galera.ids)}",
                (None, 0.0),
            )

    def _report(self, each: Member) -> Report:
        assert each.state is not None
        return Report(each.name, each.state, each.ticket, self._names, each.data, each.history, each.view)

    def _decide(self, member: Member) -> Decision:
        if self.rng.random() >= self._report_loss_rate:
            reachable = (
                each
                for each in self.members
                if each.state
                and each.agent_hung_at is None
                and each.partition == member.partition
                and each is not member
            )
            member.peer_reports = [
                self._report(each) for each in reachable if self.rng.random() >= self._report_loss_rate
            ]
        return self._rules(member, self._report(member), member.peer_reports) if member.state else Decision()

    def _watch_agent(self, member: Member) -> None:
        """Replace a hung agent once enough of the supervisor's requests have timed out, with 1 s between requests."""
        if member.agent_hung_at and self._now - member.agent_hung_at >= MAX_AGENT_TIMEOUTS * (TIMEOUT_S + 1):
            member.agent_hung_at = member.fence_fails_at = member.causal_view = None
            member.memory = election.ElectionState()
            for _ in range(2):  # a new agent makes a causal read and acts on it before it passes a health check
                self._elect(member)

    def _supervise(self, member: Member) -> None:
        self._watch_agent(member)
        if member.state in (None, State.PRIMARY):
            return
        decision = self._decide(member)
        if member.last_decision[0] != (key := (decision.action, decision.why)):
            member.last_decision = key, self._now
        if decision.action is not Action.WAIT and self._now - member.last_decision[1] >= decision.after_s:
            self._apply_decision(member, decision)

    def _apply_decision(self, member: Member, decision: Decision) -> None:
        """Carry out a decision, as ``swarmbook.agent.supervisor`` does on a real disk."""
        self.trace.append(f"  {member.name}: {decision.action.value}, because {decision.why}")
        if decision.action is Action.RESTART:
            self.galera.crash(member)
            return self._boot(member)
        position, member.outvoted, member.unreadable = member.data.position, False, False
        if decision.action is Action.BOOTSTRAP:
            assert position is not None
            if decision.new_history:
                tag = str(next(self.galera.ids))
                member.forks, member.uuid = (*decision.forks, (position, tag)), f"history-{tag}"
            member.condition, member.data = DatadirCondition.SOUND, replace(member.data, forks=member.forks)
            return self.galera.bootstrap(member)
        if decision.set_aside:
            member.condition, member.log, member.synced_length = DatadirCondition.NONE, [], 0
        member.data, member.view = startup.data_when_joining(member.data, decision), decision.view
        if member.data.condition is DatadirCondition.NONE and member.condition is not DatadirCondition.NONE:
            member.condition = DatadirCondition.UNSAFE
        member.position_before_transfer, member.forks, member.history = (
            member.data.position,
            decision.forks,
            decision.history,
        )
        member.state = State.JOINING if decision.action is Action.JOIN else State.RESUMING
        self.unattended_resumes += decision.action is Action.RESUME and member is self.members[0]
        return None

    # The agent

    def _progress_of(self, member: Member) -> stalls.Progress:
        durations = {member.stall[0]: self._now - member.stall[1]} if member.stall else {}
        serves = member.state is State.PRIMARY
        size = len(member.group.members) if serves and member.group and member.group.intact() else 0
        return stalls.Progress(
            member.name,
            member.history,
            size,
            serves,
            len(member.log),
            sum(durations.values()),
            stalls.first_overdue_fault(durations),
            stalled_s=sum(durations.values()),
            disk_age_s=sum(durations.values()),
        )

    def _watch_progress(self, member: Member) -> None:
        if not member.stall or not member.group or member.agent_hung_at:
            return
        others = [each for each in member.group.members if each is not member]
        answering = (each for each in others if not each.agent_hung_at and self.rng.random() >= self._report_loss_rate)
        if stalls.must_leave(self._progress_of(member), [self._progress_of(each) for each in answering]):
            remaining = sum(each.group is member.group and each.partition == member.partition for each in others)
            if 2 * remaining <= len(member.group.members):
                raise Violation(f"{member.name} leaves, and the others lose their quorum")
            self.galera.crash(member)
            self._now += _EVICTION_S

    def _elect(self, member: Member) -> None:
        if member.state is None or member.agent_hung_at:
            return
        galera, group, primary = self.galera, member.group, member.state is State.PRIMARY
        view = tuple(MemberId(ticket, each.name) for each, ticket in group.members.items()) if group else ()
        candidates = tuple(each.name for each in group.members if each.state is State.PRIMARY) if group else ()
        me, row = MemberId(member.ticket, member.name), galera.row(member.log)
        desynced, current = member.read_lock, member.causal_view is group
        observation = Observation(me, primary, primary and not desynced, desynced, member.read_only, view, row, current)
        memory = replace(member.memory, candidates=candidates, read_lock_holders=(1,) * member.read_lock)
        decision = election.decide(observation, memory, self._now)
        member.memory, action = decision.memory, decision.action
        if action is election.Action.HAND_OVER and (member.long_statement or member.read_lock):
            member.fence_fails_at = member.fence_fails_at or self._now + 3 * LOCK_TIMEOUT_S
            if self._now >= member.fence_fails_at:
                self._withdraw_handover(member, row)
            return
        member.fence_fails_at = None
        member.read_lock &= action is not election.Action.END_READ_LOCK
        if action in (election.Action.OPEN, election.Action.FENCE, election.Action.HAND_OVER):
            member.read_only = action is not election.Action.OPEN
        if group is None or not group.intact():
            return
        if action is election.Action.CAUSAL_READ:
            galera.apply(member)
            member.causal_view = group
        elif galera.row(group.log) != row:  # certification rejects an update of an outdated row
            galera.apply(member, 1)
        elif action in (election.Action.CLAIM, election.Action.HAND_OVER):
            target = election.OFFERED if action is election.Action.HAND_OVER and decision.new_writer else ""
            galera.commit(member, ElectionRow(row.term + 1, decision.new_writer or MemberId("", ""), target))
        elif action in (election.Action.ACCEPT, election.Action.CANCEL_SWITCHOVER):
            galera.commit(member, replace(row, switchover_target=""))

    def _withdraw_handover(self, member: Member, row: ElectionRow) -> None:
        member.memory, member.fence_fails_at = replace(member.memory, fence_blocked=True), None
        if member.group and self.galera.row(member.group.log) == row:
            self.galera.commit(member, replace(row, switchover_target=""))


def _member_state(member: Member) -> MemberState:
    if member.state is None:
        return MemberState(reachable=False)
    if member.condition is DatadirCondition.NONE:
        return MemberState(
            transfer_interrupted=True, position_before_transfer=member.position_before_transfer, forks=member.forks
        )
    if member.unreadable:
        return MemberState(data=True, unreadable=True, forks=member.forks)
    unsafe = member.condition is DatadirCondition.UNSAFE
    return MemberState(data=True, position=member.data.position, unsafe=unsafe, forks=member.forks)
