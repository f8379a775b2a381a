"""The writer election: single decisions, and a cluster model that must never have two writers."""

from dataclasses import dataclass, field, replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmbook.agent.election import (
    CLAIM_GRACE_S,
    CLAIM_STAGGER_S,
    MAX_READ_LOCK_S,
    MAX_UNSYNCED_S,
    SWITCHOVER_TIMEOUT_S,
    Action,
    Decision,
    ElectionRow,
    ElectionState,
    MemberId,
    Observation,
    decide,
)
from swarmbook.agent.replica import ReplicationSource

A, B, C = (MemberId(f"id-{name}", f"galera-{name}") for name in "abc")
ALL = (A, B, C)
NO_WRITER = MemberId("", "")
SOURCE = ReplicationSource("far/galera", (), "", "")


def observed(me: MemberId, writer: MemberId | None, **changes: object) -> Observation:
    """Return what a Synced member observes in a three-member cluster where only the writer is writable."""
    row = ElectionRow(7, writer) if writer is not None else None
    defaults = {
        "primary": True,
        "synced": True,
        "read_only": me != writer,
        "view": ALL,
        "row": row,
        "row_is_current": True,
    }
    return Observation(me, **{**defaults, **changes})  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("observation", "memory", "action"),
    [
        # Without an election, every member becomes writable after a causal read.
        (observed(A, None), ElectionState(), Action.OPEN),
        (observed(A, None, row_is_current=False), ElectionState(), Action.CAUSAL_READ),
        (observed(A, None, read_only=False), ElectionState(), Action.NOTHING),
        # The writer is writable, and the others are fenced.
        (observed(A, A), ElectionState(), Action.NOTHING),
        (observed(A, A, read_only=True), ElectionState(), Action.OPEN),
        (observed(A, A, read_only=True, row_is_current=False), ElectionState(), Action.CAUSAL_READ),
        (observed(A, A, row_is_current=False), ElectionState(), Action.CAUSAL_READ),
        (observed(B, A), ElectionState(), Action.NOTHING),
        # A standby elects a writer and hands over as usual, but all members stay read-only.
        (observed(A, A, following=SOURCE), ElectionState(), Action.FENCE),
        (observed(A, A, following=SOURCE, read_only=True), ElectionState(), Action.NOTHING),
        (observed(B, A, following=SOURCE), ElectionState(), Action.NOTHING),
        (observed(A, A, following=SOURCE, read_only=True, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name, C.name)), Action.HAND_OVER),
        (observed(B, A, read_only=False), ElectionState(), Action.FENCE),
        # A member that is non-primary or not Synced is fenced, even if the election row names it as the writer.
        (observed(A, A, primary=False), ElectionState(), Action.FENCE),
        (observed(A, A, primary=False, read_only=True), ElectionState(), Action.NOTHING),
        (observed(A, A, synced=False), ElectionState(), Action.FENCE),
        # The writer hands over on request, when stopping or as a donor, and only to a Synced member.
        (observed(A, A, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name, C.name)), Action.HAND_OVER),
        (observed(A, A, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name,)), Action.NOTHING),
        (observed(A, A, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name,), pending_switchover=(B.name, 0.0)), Action.NOTHING),
        (observed(A, A, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name,), pending_switchover=(C.name, 100 - SWITCHOVER_TIMEOUT_S)), Action.CANCEL_SWITCHOVER),
        (observed(A, A, row=ElectionRow(7, A, "galera-x")), ElectionState(candidates=(B.name, "galera-x")), Action.CANCEL_SWITCHOVER),
        (observed(A, A), ElectionState(stopping=True), Action.HAND_OVER),
        (observed(B, A), ElectionState(stopping=True), Action.NOTHING),
        (observed(A, A, synced=False, donor=True), ElectionState(unsynced_since=0.0, candidates=(B.name,)), Action.HAND_OVER),
        (observed(A, A, synced=False, donor=True), ElectionState(unsynced_since=0.0), Action.NOTHING),
        (observed(A, A, synced=False, donor=True), ElectionState(unsynced_since=100 - MAX_UNSYNCED_S / 2, candidates=(B.name,)), Action.NOTHING),
        # After a grace period, members claim a lost writer's role in the order of the Galera view.
        # If the election row names no writer, the role is claimed at once.
        (observed(B, A, view=(B, C)), ElectionState(), Action.NOTHING),
        (observed(B, A, view=(B, C)), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S)), Action.CLAIM),
        (observed(B, A, view=(B, C)), ElectionState(writer_absent=(6, 99.9 - CLAIM_GRACE_S)), Action.NOTHING),
        (observed(C, A, view=(B, C)), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S)), Action.NOTHING),
        (observed(C, A, view=(B, C)), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S - CLAIM_STAGGER_S)), Action.CLAIM),
        (observed(A, NO_WRITER), ElectionState(), Action.CLAIM),
        (observed(B, A, view=(B, C)), ElectionState(stopping=True, writer_absent=(7, 0.0)), Action.NOTHING),
        (observed(B, A, view=()), ElectionState(writer_absent=(7, 0.0)), Action.NOTHING),
        # A restarted member has a new UUID, so it must claim the writer role like any other member.
        (observed(MemberId("id-a2", A.name), A, view=(MemberId("id-a2", A.name), B, C)), ElectionState(writer_absent=(7, 0.0)), Action.CLAIM),
        (observed(MemberId("id-a2", A.name), B, view=(MemberId("id-a2", A.name), B, C)), ElectionState(writer_absent=(7, 0.0)), Action.NOTHING),
        # An outvoted writer hands over if it can, and an outvoted reader claims last.
        (observed(A, A, outvoted=True), ElectionState(candidates=(B.name,)), Action.HAND_OVER),
        (observed(A, A, outvoted=True), ElectionState(), Action.NOTHING),
        (observed(A, A, outvoted=True), ElectionState(candidates=(B.name,), fence_blocked=True), Action.NOTHING),
        (observed(B, A, view=(B, C), outvoted=True), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S)), Action.NOTHING),
        (observed(B, A, view=(B, C), outvoted=True), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S - 3 * CLAIM_STAGGER_S)), Action.CLAIM),
        # A donor claims only after the other members have had their turn.
        (observed(B, A, view=(B, C), synced=False, donor=True), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S)), Action.NOTHING),
        (observed(B, A, view=(B, C), synced=False, donor=True), ElectionState(writer_absent=(7, 99.9 - CLAIM_GRACE_S - 3 * CLAIM_STAGGER_S)), Action.CLAIM),
    ],
)  # fmt: skip
def test_decide_returns_the_expected_action(observation: Observation, memory: ElectionState, action: Action) -> None:
    assert decide(observation, memory, 100.0).action is action


def test_decide_chooses_the_expected_successor() -> None:
    assert (
        decide(
            observed(A, A, row=ElectionRow(7, A, C.name)), ElectionState(candidates=(B.name, C.name)), 0.0
        ).new_writer
        == C
    )
    assert decide(observed(A, A), ElectionState(stopping=True, candidates=(C.name, B.name)), 0.0).new_writer == B
    assert decide(observed(A, A), ElectionState(stopping=True), 0.0).new_writer is None
    assert decide(observed(B, A, view=(B, C)), ElectionState(writer_absent=(7, 0.0)), 100.0).new_writer == B


# -- cluster model -----------------------------------------------------------------------------------------------------


@dataclass
class Server:
    """A modelled member and its agent's state."""

    member_id: MemberId
    read_only: bool = True
    applied: int = 0  # number of row versions applied
    up: bool = True
    row_is_current: bool = False
    memory: ElectionState = field(default_factory=ElectionState)
    pending: Decision | None = None  # a handover whose old writer is fenced, but whose UPDATE is not committed yet


@dataclass
class Cluster:
    """The members, the primary component, and the row's versions in certification order."""

    servers: dict[str, Server]
    component: set[str]
    rows: list[ElectionRow]
    now: float = 0.0

    def writable(self) -> list[str]:
        return [name for name in sorted(self.component) if not self.servers[name].read_only]

    def view(self) -> tuple[MemberId, ...]:
        return tuple(self.servers[name].member_id for name in sorted(self.component))

    def observe(self, name: str, *, causal: bool = False) -> Observation:
        server = self.servers[name]
        primary = name in self.component
        if causal and primary:
            server.applied, server.row_is_current = len(self.rows), True
        row = self.rows[server.applied - 1] if server.applied else None
        return Observation(
            server.member_id, primary, synced=primary, read_only=server.read_only, view=self.view() if primary else (), row=row, row_is_current=server.row_is_current
        )  # fmt: skip

    def certify(self, name: str, term: int, to: MemberId) -> None:
        """Update the election row if its term is still ``term``, so that only the first of competing updates wins.

        The other members may not have applied the winning update yet.
        """
        if name in self.component and self.rows[-1].term == term:
            if not any(member_id.uuid == to.uuid for member_id in self.view()):
                to = NO_WRITER
            self.rows.append(ElectionRow(term + 1, to))
            self.servers[name].applied = len(self.rows)

    def turn(self, name: str) -> None:
        """Run one agent step: finish a pending handover, or observe and decide."""
        server = self.servers[name]
        if not server.up:
            return
        if server.pending is not None:
            decision, server.pending = server.pending, None
            self.certify(name, self.rows[server.applied - 1].term, decision.new_writer or NO_WRITER)
            return
        observation = self.observe(name)
        decision = decide(observation, server.memory, self.now)
        if decision.action is Action.CAUSAL_READ:
            observation = self.observe(name, causal=True)
            decision = decide(observation, decision.memory, self.now)
        server.memory = decision.memory
        if decision.action is Action.OPEN:
            server.read_only = False
        elif decision.action is Action.FENCE:
            server.read_only = True
        elif decision.action is Action.HAND_OVER:
            server.read_only, server.pending = True, decision
        elif decision.action is Action.CLAIM:
            assert observation.row is not None
            gone = all(member_id.uuid != observation.row.writer.uuid for member_id in self.view())
            if gone:
                self.certify(name, observation.row.term, server.member_id)

    def change_view(self, names: set[str]) -> None:
        """Install a new view. Returning members were fenced while they were outside the component."""
        majority = 2 * len(names) > len(self.servers)
        for name in names - self.component:
            self.servers[name].read_only = True
        self.component = names if majority else set()
        for server in self.servers.values():
            server.row_is_current = False

    def restart(self, name: str, serial: int) -> None:
        old = self.servers[name]
        self.component -= {name}
        for server in self.servers.values():
            server.row_is_current = False
        self.servers[name] = Server(MemberId(f"{name}-{serial}", f"galera-{name}"), applied=old.applied)


NAMES = ["a", "b", "c"]
EVENT = st.one_of(
    st.tuples(st.just("turn"), st.sampled_from(NAMES)),
    st.tuples(st.just("turn"), st.sampled_from(NAMES)),
    st.tuples(st.just("apply"), st.sampled_from(NAMES)),
    st.tuples(st.just("time"), st.sampled_from([0.1, 0.4, 1.2, 5.0])),
    st.tuples(st.just("view"), st.sets(st.sampled_from(NAMES), min_size=1)),
    st.tuples(st.just("restart"), st.sampled_from(NAMES)),
    st.tuples(st.just("stop"), st.sampled_from(NAMES)),
    st.tuples(st.just("ask"), st.sampled_from(NAMES)),
)


@settings(max_examples=400, deadline=None)
@given(st.lists(EVENT, max_size=80))
def test_there_are_never_two_writers(events: list[tuple[str, object]]) -> None:
    servers = {name: Server(MemberId(f"{name}-0", f"galera-{name}"), applied=1) for name in NAMES}
    cluster = Cluster(servers, set(NAMES), [ElectionRow(1, servers["a"].member_id)])
    terms = [1]
    for serial, (kind, argument) in enumerate(events, 1):
        if kind == "time":
            cluster.now += argument  # type: ignore[operator]
        elif kind == "turn":
            cluster.turn(str(argument))
        elif kind == "apply":
            server = cluster.servers[str(argument)]
            if str(argument) in cluster.component:
                server.applied = min(server.applied + 1, len(cluster.rows))
        elif kind == "view":
            cluster.change_view(set(argument))  # type: ignore[call-overload]
        elif kind == "restart":
            cluster.restart(str(argument), serial)
        elif kind == "stop":
            server = cluster.servers[str(argument)]
            server.memory = replace(server.memory, stopping=True, candidates=tuple(f"galera-{name}" for name in NAMES))
        else:
            server = cluster.servers[str(argument)]
            cluster.rows[-1] = replace(cluster.rows[-1], switchover_target=server.member_id.name)
            for each in cluster.servers.values():
                each.memory = replace(each.memory, candidates=tuple(f"galera-{name}" for name in NAMES))
        writable = cluster.writable()
        assert len(writable) <= 1, f"{writable} are writable at the same time"
        if cluster.rows[-1].term != terms[-1]:
            terms.append(cluster.rows[-1].term)
    assert terms == sorted(set(terms)), "terms must be unique and increasing"


@pytest.mark.slow
@settings(max_examples=100, deadline=None)
@given(st.sets(st.sampled_from(NAMES), min_size=2), st.lists(st.sampled_from(NAMES), max_size=6))
def test_a_primary_component_soon_elects_a_writer(left: set[str], before: list[str]) -> None:
    servers = {name: Server(MemberId(f"{name}-0", f"galera-{name}"), applied=1) for name in NAMES}
    cluster = Cluster(servers, set(NAMES), [ElectionRow(1, servers["a"].member_id)])
    for name in before:
        cluster.turn(name)
    cluster.change_view(left)
    for _ in range(60):
        cluster.now += 0.1
        for name in sorted(left):
            cluster.turn(name)
    assert len(cluster.writable()) == 1


def test_a_returning_writer_does_not_take_its_role_back() -> None:
    servers = {name: Server(MemberId(f"{name}-0", f"galera-{name}"), applied=1) for name in NAMES}
    cluster = Cluster(servers, set(NAMES), [ElectionRow(1, servers["a"].member_id)])

    def run_agents() -> None:
        for _ in range(40):
            cluster.now += 0.1
            for name in NAMES:
                cluster.turn(name)

    run_agents()
    assert cluster.writable() == ["a"]
    cluster.change_view({"b", "c"})
    run_agents()
    assert cluster.writable() == ["b"]
    cluster.change_view({"a", "b", "c"})
    run_agents()
    assert cluster.writable() == ["b"], "the former writer must rejoin as a reader"


@pytest.mark.parametrize(
    ("seconds", "changes", "action"),
    [
        (MAX_READ_LOCK_S - 1, {}, Action.NOTHING),
        (MAX_READ_LOCK_S, {}, Action.END_READ_LOCK),
        (MAX_READ_LOCK_S, {"candidates": ()}, Action.END_READ_LOCK),
        (0, {"stopping": True}, Action.END_READ_LOCK),
        (600, {"read_lock_holders": (), "backup_holds_lock": True, "unsynced_since": 0.0}, Action.NOTHING),
    ],
)
def test_the_writer_ends_a_global_read_lock_instead_of_handing_over(seconds, changes, action):
    memory = replace(ElectionState(locked_since=0.0, candidates=(B.name,), read_lock_holders=(17,)), **changes)
    assert decide(observed(A, A, synced=False, donor=True), memory, seconds).action is action


@pytest.mark.parametrize(
    ("waited_s", "action"), [(MAX_READ_LOCK_S - 1, Action.NOTHING), (MAX_READ_LOCK_S, Action.END_READ_LOCK)]
)
def test_the_wait_behind_a_request_counts_towards_the_limit_of_a_global_read_lock(waited_s, action):
    locked = replace(observed(A, A, synced=False, donor=True), lock_wait_s=waited_s)
    assert decide(locked, ElectionState(read_lock_holders=(17,)), 100).action is action


def test_a_single_member_keeps_the_global_read_lock():
    memory = ElectionState(locked_since=0.0, read_lock_holders=(17,))
    assert decide(observed(A, A, synced=False, donor=True, view=(A,)), memory, 600).action is Action.NOTHING


def test_a_donor_retries_a_blocked_handover_only_after_it_is_synced_again():
    donor = observed(A, A, synced=False, donor=True)
    memory = ElectionState(unsynced_since=0.0, candidates=(B.name,), fence_blocked=True)
    assert decide(donor, memory, 60).action is Action.NOTHING
    memory = decide(donor, decide(observed(A, A), memory, 61).memory, 62).memory
    assert decide(donor, memory, 62 + MAX_UNSYNCED_S).action is Action.HAND_OVER
