"""A model of Galera and InnoDB, and the safety rules. docs/internals/startup-simulator.md lists the assumptions that it makes."""

import itertools
import random
from dataclasses import dataclass, field

from swarmbook.agent.election import ElectionRow, ElectionState, MemberId
from swarmbook.agent.positions import DatadirCondition, DatadirState, Fork, Position
from swarmbook.agent.startup import Report, StartupOrders, State, View


class Violation(Exception):
    """A safety rule was broken, or the cluster did not recover."""


@dataclass(eq=False)
class Group:
    """One primary view. A change of membership ends it, and starts another."""

    uuid: str
    log: list[int]
    members: dict[Member, str]  # each member's ticket: a random ID, renewed whenever it begins to wait for a group
    ended: bool = False

    def intact(self) -> bool:
        """Tell whether the group can commit, which requires that every member is able to receive the write set."""
        partition = next(iter(self.members)).partition
        return not self.ended and all(each.group is self and each.partition == partition for each in self.members)


@dataclass(eq=False)
class Member:
    """One member. A transaction is a unique number, and a position is the length of a transaction log."""

    name: str
    partition: int = 0
    # On disk
    uuid: str = "history-0"
    log: list[int] = field(default_factory=list)
    synced_length: int = 0  # the number of log entries that survive a power cut
    condition: DatadirCondition = DatadirCondition.SOUND
    outvoted: bool = False
    position_before_transfer: Position | None = None
    forks: tuple[Fork, ...] = ()
    saved_view: Group | None = None  # only the rules of release 0.1.0 read this field
    orders: StartupOrders = field(default_factory=StartupOrders)
    # In memory
    state: State | None = None  # None while its container is down
    unreadable: bool = False  # its supervisor failed to read the position
    ticket: str = ""
    data: DatadirState = field(default_factory=DatadirState)
    history: str = ""
    view: View = ()
    group: Group | None = None
    queue: list[int] = field(default_factory=list)  # transactions that were received but not yet applied
    transfer: str = ""
    peer_reports: list[Report] = field(default_factory=list)
    last_decision: tuple[object, float] = (None, 0.0)
    read_only: bool = True
    memory: ElectionState = field(default_factory=ElectionState)
    causal_view: Group | None = None  # the view in which its agent last made a causal read
    agent_hung_at: float | None = None
    # Set while a blocked handover keeps the member out of HAProxy.
    fence_fails_at: float | None = None
    long_statement: bool = False  # whether an administrator's write is blocking the switch to read_only
    read_lock: bool = False  # an administrator holds the global read lock
    # A fault that stops the group's commits, and the time at which it began.
    stall: tuple[str, float] | None = None

    @property
    def accepts_writes(self) -> bool:
        """Whether the member is writable, and its agent passes HAProxy's health check."""
        return not self.read_only and self.agent_hung_at is None and self.fence_fails_at is None


class Galera:
    """The servers of a cluster, and the commits that were acknowledged to clients."""

    def __init__(self, size: int, rng: random.Random) -> None:
        self.rng = rng
        self.members = [Member(name) for name in "abcdefg"[:size]]
        self.ids = itertools.count(1)
        self.acknowledged: set[int] = set()
        self.abandoned_commits: set[int] = set()
        self.rows: dict[int, ElectionRow] = {}  # the new election row, by the transaction that writes it

    def begin(self) -> None:
        """Start with all members serving, and the first one as the writer."""
        for each in self.members:
            each.state, each.ticket = State.PRIMARY, f"first-{each.name}"
        first = self.members[0]
        self._install_view(first.uuid, [], self.members)
        self.commit(first, ElectionRow(1, MemberId(first.ticket, first.name)))
        first.read_only = False

    def row(self, log: list[int]) -> ElectionRow:
        """Return the election's row after some transactions."""
        return next((self.rows[each] for each in reversed(log) if each in self.rows), ElectionRow(0, MemberId("", "")))

    def commit(self, origin: Member, row: ElectionRow | None = None) -> bool:
        """Commit a client's transaction or a change of the election row.

        The other members receive it but do not apply it yet.
        """
        if origin.state is not State.PRIMARY or not origin.group or not origin.group.intact() or origin.read_lock:
            return False
        if any(each.stall for each in origin.group.members):
            return False
        transaction = self._replicate(origin.group)
        self.apply(origin)
        if row is None:
            self.acknowledged.add(transaction)
        else:
            self.rows[transaction] = row
        return True

    def outvote(self, origin: Member) -> None:
        """Simulate an inconsistency vote: ``origin`` commits a transaction that the other members fail to apply.

        The other members skip the transaction, and ``origin`` must leave the group.
        """
        group = origin.group
        voters = sum(each.state is State.PRIMARY for each in group.members) if group and group.intact() else 0
        if group and origin.state is State.PRIMARY and voters >= 3:
            self._replicate(group)
            self.apply(origin)
            origin.log[-1] = next(self.ids)
            self.abandoned_commits.add(origin.log[-1])
            origin.condition, origin.outvoted = DatadirCondition.UNSAFE, True
            self.stop(origin)

    def _replicate(self, group: Group) -> int:
        group.log.append(transaction := next(self.ids))
        for each in group.members:
            each.queue.append(transaction)
        return transaction

    def apply(self, member: Member, limit: int = 10**6) -> None:
        """Apply received transactions. During IST, they are not flushed to disk."""
        if member.state in (State.PRIMARY, State.NON_PRIMARY) or member.transfer == "ist":
            member.log += member.queue[:limit]
            del member.queue[:limit]
            if not member.transfer:
                member.synced_length = len(member.log)

    def crash(self, member: Member, *, during_ddl: bool = False) -> None:
        """Crash a member, which loses all state that is not on its disk."""
        if during_ddl and member.state is State.PRIMARY:
            member.condition = DatadirCondition.UNSAFE
        del member.log[member.synced_length :]
        member.state, member.group, member.queue, member.transfer, member.peer_reports = None, None, [], "", []
        member.read_only, member.memory, member.view, member.history = True, ElectionState(), (), ""
        member.unreadable = member.long_statement = member.read_lock = False
        member.agent_hung_at = member.fence_fails_at = member.stall = None

    def stop(self, member: Member) -> None:
        """Stop a member cleanly. It leaves its group, and no longer counts towards the quorum."""
        group = member.group
        self.apply(member)
        remaining = [each for each in group.members if each is not member] if group and group.intact() else []
        if member.state is State.PRIMARY:
            member.saved_view = None
        self.crash(member)
        if group and remaining:
            self._install_view(group.uuid, group.log, remaining, group)

    def bootstrap(self, member: Member) -> None:
        """Start a primary component with only this member."""
        member.state = State.PRIMARY
        self._install_view(member.uuid, member.log, [member])

    def _install_view(self, uuid: str, log: list[int], members: list[Member], previous: Group | None = None) -> None:
        if previous:
            previous.ended = True
        if all(each.state is not State.PRIMARY for each in members):  # no donor is left, so the joiners give up
            for each in members:
                self.crash(each)
            return
        group = Group(uuid, list(log), {each: each.ticket for each in members})
        for each in members:
            each.group = each.saved_view = group
            each.history = uuid
        self._replicate(group)  # installing a view consumes a sequence number

    def step(self, member: Member) -> None:
        """Advance a member's server by one step."""
        if member.state is State.RESUMING:
            self._restore_view(member)
        elif member.group and not member.group.intact():
            self._handle_member_loss(member, member.group)
        elif member.group:
            self._advance_transfer(member, member.group)
        elif member.state in (State.JOINING, State.NON_PRIMARY):
            self._connect(member)

    def _restore_view(self, member: Member) -> None:
        resuming = [each for each in self.members if each.state is State.RESUMING and each.view == member.view]
        if len(resuming) < len(member.view) or any(each.partition != member.partition for each in resuming):
            return
        best = max(
            (each for each in resuming if each.condition is DatadirCondition.SOUND), key=lambda each: len(each.log)
        )
        for each in resuming:
            each.view = ()
            equal = each.condition is DatadirCondition.SOUND and (each.uuid, len(each.log)) == (
                best.uuid,
                len(best.log),
            )
            each.state = State.PRIMARY if equal else State.JOINING
        self._install_view(best.uuid, best.log, resuming)

    def _handle_member_loss(self, member: Member, group: Group) -> None:
        """Evict the unreachable members, and continue if more than half of the view remains."""
        reachable = [each for each in group.members if each.group is group and each.partition == member.partition]
        if not group.ended and 2 * len(reachable) > len(group.members):
            self._install_view(group.uuid, group.log, reachable, group)
        elif member.state is State.PRIMARY:
            member.state, member.group = State.NON_PRIMARY, None
            member.long_statement = member.read_lock = False  # the server closes its sessions
        else:
            self.crash(member)

    def _connect(self, member: Member) -> None:
        reachable = [each for each in self.members if each.partition == member.partition]
        groups = [each.group for each in reachable if each.group and each.group.intact()]
        last = member.saved_view
        if groups:
            if member.state is State.NON_PRIMARY:
                self.apply(member)
                member.transfer = "running"
            member.state = State.JOINING
            self._install_view(groups[0].uuid, groups[0].log, [*groups[0].members, member], groups[0])
        elif member.state is State.JOINING:
            self.crash(member)  # the joiner exits after pc.wait_prim_timeout
        elif last and not last.ended:
            returned = [
                each for each in reachable if each.state is State.NON_PRIMARY and last.members.get(each) == each.ticket
            ]
            if len(returned) == len(last.members):
                for each in returned:
                    each.state = State.PRIMARY
                self._install_view(last.uuid, last.log, returned, last)

    def _advance_transfer(self, member: Member, group: Group) -> None:
        """Advance a state transfer by one stage. Galera compares only the UUID and the sequence number."""
        if member.state is State.PRIMARY:
            return
        stage = member.transfer
        if stage in ("", "running"):
            compatible = (
                member.condition is DatadirCondition.SOUND
                and member.uuid == group.uuid
                and len(member.log) <= len(group.log)
            )
            cached = compatible and self.rng.random() < 0.7
            if stage == "running" and cached:
                member.transfer, member.queue = "ist", group.log[len(member.log) :]
                return
            member.condition = (
                DatadirCondition.NONE if member.condition is DatadirCondition.NONE else DatadirCondition.UNSAFE
            )
            member.transfer = "ist requested" if cached else "sst requested"
            if stage == "running":  # a running server cannot receive a full state transfer
                self.crash(member)
            return
        donor = next(each for each in group.members if each.state is State.PRIMARY)
        self.apply(donor)
        if stage == "ist requested":
            member.condition, member.transfer, member.queue = (
                DatadirCondition.SOUND,
                "ist",
                group.log[len(member.log) :],
            )
        elif stage == "sst requested":
            if lost := (self.acknowledged | self.abandoned_commits) & set(member.log) - set(group.log):
                raise Violation(f"a state transfer overwrites the commits {sorted(lost)} on {member.name}")
            member.condition, member.transfer, member.log, member.synced_length = DatadirCondition.NONE, "sst", [], 0
        else:
            if stage == "sst":
                member.condition, member.uuid, member.log, member.queue = (
                    DatadirCondition.SOUND,
                    group.uuid,
                    list(group.log),
                    [],
                )
            member.state, member.transfer, member.position_before_transfer = State.PRIMARY, "", None
            self.apply(member)

    def check(self) -> None:
        """Raise Violation if a safety rule is broken."""
        intact = [group for group in {each.group for each in self.members} if group and group.intact()]
        serving = [each for each in self.members if each.group in intact and each.state is State.PRIMARY]
        if len({each.group for each in serving}) > 1:
            raise Violation("rule 3: two primary components serve, and each elects a writer")
        if len(writers := [each.name for each in serving if each.accepts_writes]) > 1:
            raise Violation(f"rule 3: {' and '.join(writers)} accept writes")
        for each in serving:
            assert each.group is not None
            history = each.log + each.queue
            if lost := self.acknowledged.difference(history):
                raise Violation(f"rule 1: {each.name} serves without the acknowledged commits {sorted(lost)}")
            if history != each.group.log:
                raise Violation(f"rule 2: {each.name} has {history}, and its group has {each.group.log}")
