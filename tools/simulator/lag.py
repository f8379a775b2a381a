"""Dumps, slow transactions and switchovers in a cluster whose readers can lag. One step is one second."""

import random
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from swarmbook.agent import election, stalls
from swarmbook.agent.election import OFFERED, Action, ElectionRow, ElectionState, MemberId, Observation
from swarmbook.agent.stalls import Progress, Remedy
from swarmbook.agent.successors import has_caught_up
from tools.simulator.galera import Violation

#: The queue length at which a member of three requests flow control (gcs.fc_limit times the square root of 3).
_FLOW_CONTROL_LIMIT = 28
_APPLIED_PER_S = 200
_DURATION_S = 90
_MAX_PAUSE_S = 20


@dataclass
class Member:
    """A member that applies the cluster's log."""

    name: str
    position: int = 1
    read_only: bool = True
    dump_ends: int = 0
    busy_until: int = 0
    suspended: bool = False
    stalled_s: int = 0
    needed_s: int = 0
    positions: list[int] = field(default_factory=list)
    memory: ElectionState = field(default_factory=ElectionState)

    @property
    def id(self) -> MemberId:
        return MemberId(self.name, self.name)


class LagSchedule:
    """Runs the real remedies and the real election. The log holds the election row as of each commit."""

    offers_role = True

    def __init__(self, seed: int, size: int) -> None:
        self.rng = random.Random(f"lag {size} {seed}")
        self.members = [Member(f"m-{number}") for number in range(size)]
        self.members[0].read_only = False
        self.log = [ElectionRow(1, self.members[0].id)]
        self.now = 0
        self._published: dict[str, Progress] = {}

    def run(self) -> None:
        """Raise Violation if a majority lags, two members accept writes, or writes stop without a slow transaction."""
        commits_per_s = self.rng.choice((0, 1, 20))
        events = {self.rng.randrange(40): self.rng.choice((self._dump, self._delete, self._switch)) for _ in range(4)}
        last_available = 0
        for self.now in range(_DURATION_S):
            writer = next((member for member in self.members if not member.read_only), None)
            if writer and not self._is_paused():
                last_available = self.now
                if self.now in events:
                    events[self.now](writer, self.rng.choice([other for other in self.members if other is not writer]))
                for _ in range(commits_per_s):
                    self._commit(writer, self.log[-1])
            if any(member.busy_until > self.now for member in self.members):
                last_available = self.now
            for step in (self._apply, self._watch, self._elect):
                for member in self.rng.sample(self.members, len(self.members)):
                    step(member)
                    self._check()
            if self.now - last_available > _MAX_PAUSE_S:
                raise Violation(f"rule 9: writes have stopped, and the writer is {writer and writer.name}")

    def _check(self) -> None:
        if sum(not member.read_only for member in self.members) > 1:
            raise Violation("rule 3: two members accept writes")
        behind = sum(self._queue(member) > _FLOW_CONTROL_LIMIT + 1 for member in self.members)
        if 2 * behind >= len(self.members):
            raise Violation("rule 13: a majority lags")

    def _dump(self, writer: Member, reader: Member) -> None:
        reader.dump_ends = self.now + self.rng.choice((5, 60))

    def _delete(self, writer: Member, _: Member) -> None:
        self._commit(writer, self.log[-1])
        for member in self.members:
            if member is not writer:
                member.busy_until = self.now + self.rng.choice((3, 30))

    def _switch(self, writer: Member, reader: Member) -> None:
        self._commit(writer, replace(self.log[-1], switchover_target=reader.name))

    def _queue(self, member: Member) -> int:
        return len(self.log) - member.position

    def _requests_flow_control(self, member: Member) -> bool:
        return not member.suspended and self._queue(member) > _FLOW_CONTROL_LIMIT

    def _is_paused(self) -> bool:
        return any(map(self._requests_flow_control, self.members))

    def _commit(self, origin: Member, row: ElectionRow) -> None:
        if not self._is_paused() and not self._queue(origin):
            self.log.append(row)
            origin.position += 1

    def _apply(self, member: Member) -> None:
        if max(member.dump_ends, member.busy_until) <= self.now:
            member.position += min(self._queue(member), _APPLIED_PER_S)
        member.positions.append(member.position)
        member.stalled_s = member.stalled_s + 1 if self._requests_flow_control(member) else 0

    def _watch(self, member: Member) -> None:
        peers = [progress for name, progress in self._published.items() if name != member.name]
        dumping = member.dump_ends > self.now
        me = Progress(
            member.name,
            size=len(self.members),
            synced=not member.suspended,
            position=member.position,
            stalled_s=member.stalled_s,
            recent_positions=tuple(member.positions[-stalls.POSITION_WINDOW_S :]),
            holds_locks=dumping,
            blocked=dumping and self._queue(member) > 0,
            suspended=member.suspended,
        )
        me = replace(me, lag_s=stalls.lag_s(me, peers))
        self._published[member.name] = me
        needed = (me.blocked or me.suspended) and stalls.is_needed(me, peers)
        member.needed_s = member.needed_s + 1 if needed else 0
        remedy = self.remedy(me, peers, member.needed_s)
        if remedy is Remedy.END_LOCKS:
            member.dump_ends = 0
        if remedy is not Remedy.WAIT or not self._queue(member):
            member.suspended = remedy is Remedy.SUSPEND_FLOW_CONTROL

    def remedy(self, me: Progress, peers: Sequence[Progress], needed_s: float) -> Remedy:
        """Decide as the watchdog does."""
        return stalls.remedy_for_backlog(me, peers, needed_s=needed_s, backlog_full=False)

    def can_take_over(self, member: Progress) -> bool:
        """Decide as the writer's agent does."""
        return not member.lags and has_caught_up({"progress": vars(member)}, len(self.log))

    def _elect(self, member: Member) -> None:
        row = self.log[member.position - 1]
        view = tuple(other.id for other in self.members)
        observation = Observation(
            member.id, primary=True, synced=True, read_only=member.read_only, view=view, row=row, row_is_current=True
        )
        candidates = tuple(name for name, progress in self._published.items() if self.can_take_over(progress))
        decision = election.decide(observation, replace(member.memory, candidates=candidates), self.now)
        member.memory = decision.memory
        action = decision.action
        if action in (Action.OPEN, Action.FENCE, Action.HAND_OVER):
            member.read_only = action is not Action.OPEN
        if action in (Action.ACCEPT, Action.CANCEL_SWITCHOVER):
            self._commit(member, replace(row, switchover_target=""))
        elif decision.new_writer is not None:
            offer = action is Action.HAND_OVER and self.offers_role
            self._commit(member, ElectionRow(row.term + 1, decision.new_writer, OFFERED if offer else ""))
            if offer and self.rng.random() < 0.3:  # a dump begins after the successor was checked
                self._dump(member, next(other for other in self.members if other.id == decision.new_writer))
