"""The agent's peer checks and HTTP responses.

Peer checks must be brief, because the agent's status expires after a second.
"""

import time
from dataclasses import replace

import pytest

from swarmbook.agent import successors
from swarmbook.agent.agent import Agent
from swarmbook.agent.election import ElectionRow, MemberId
from swarmbook.agent.election_sql import Poll
from swarmbook.agent.evs_timeouts import GROUP_STABLE_AFTER_S
from swarmbook.agent.peers import is_synced
from swarmbook.agent.polling import MAX_STATUS_AGE_S, STABLE_AFTER_S
from swarmbook.agent.status import Status

A, B, C, D = (MemberId(f"id-{name}", f"galera-{name}") for name in "abcd")


@pytest.fixture
def queried(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the addresses that the agent checks. None of them reports Synced."""
    addresses: list[str] = []

    def ask(address: str) -> bool:
        addresses.append(address)
        return False

    monkeypatch.setattr("swarmbook.agent.evs_control.is_synced", ask)
    return addresses


def agent() -> Agent:
    return Agent("galera", "galera-a")


def poll(*, asked: str = "", synced: bool = True) -> Poll:
    members = (A, B, C, D)
    addresses = {member.name: f"10.0.0.{number}" for number, member in enumerate(members, 1)}
    return Poll(
        A, True, synced, not synced, False, members, ElectionRow(1, A, asked), True, view_id="one", addresses=addresses
    )


def test_a_member_without_an_address_is_not_synced() -> None:
    assert not is_synced(""), "an empty address would connect to this member"


def test_a_successor_has_caught_up_and_holds_no_locks(monkeypatch):
    statuses = {
        "10.0.0.2": {"member": B.name, "reader": True, "position": 9},
        "10.0.0.3": {"member": C.name, "reader": True, "position": 10, "progress": {"holds_locks": True}},
        "10.0.0.4": {"member": D.name, "reader": True, "position": 10},
    }
    monkeypatch.setattr(successors, "_CATCH_UP_TIMEOUT_S", 0)
    monkeypatch.setattr(successors.peers, "fetch", lambda *_, **__: {})
    monkeypatch.setattr(successors, "_statuses", lambda addresses: [statuses[address] for address in addresses])
    requested = replace(poll(asked=B.name), position=10)
    assert successors.find_successors(requested, stopping=False) == {}
    assert successors.find_successors(requested, stopping=True) == {D.name: True}
    del statuses["10.0.0.4"]["position"]
    assert successors.find_successors(requested, stopping=True) == {D.name: False}, "an old agent accepts no offer"


def test_evs_timeouts_are_not_shortened_while_a_peer_is_not_synced(
    queried: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    subject, now = agent(), [0.0]
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr(subject._server, "query", lambda *_: pytest.fail("nothing is to be set"))
    subject._timeouts.update(poll())
    now[0] = GROUP_STABLE_AFTER_S + 1
    subject._timeouts.update(poll())
    assert queried == ["10.0.0.2"], "the remaining peers must not be checked"


def test_evs_timeouts_are_not_shortened_during_a_membership_change(monkeypatch):
    subject, now = agent(), [0.0]
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr("swarmbook.agent.evs_control.is_synced", lambda _: True)
    monkeypatch.setattr(subject._server, "query", lambda *_: [])
    short = []
    for changing in (False, True, False):
        subject._timeouts.update(replace(poll(), membership_changing=changing))
        short.append(subject._timeouts._policy.is_short)
        now[0] += GROUP_STABLE_AFTER_S + 1
    assert short == [False, False, True]


def test_a_desynced_member_keeps_the_short_timeouts_until_the_membership_changes(monkeypatch, tmp_path):
    subject = agent()
    now = 0.0
    saved_view = tmp_path / "gvwstate.dat"
    monkeypatch.setattr("time.monotonic", lambda: now)
    monkeypatch.setattr("swarmbook.agent.evs_control.is_synced", lambda _: True)
    monkeypatch.setattr("swarmbook.agent.evs_control.SAVED_VIEW", saved_view)
    monkeypatch.setattr(subject._server, "query", lambda *_: [])

    def is_short_after_a_while(*, synced):
        nonlocal now
        now += GROUP_STABLE_AFTER_S + 1
        subject._timeouts.update(poll(synced=synced))
        return subject._timeouts._policy.is_short

    assert [is_short_after_a_while(synced=synced) for synced in (True, True, False)] == [False, True, True]
    saved_view.touch()
    assert [is_short_after_a_while(synced=False) for _ in range(2)] == [False, False]


def test_a_health_check_that_names_another_cluster_returns_503(monkeypatch: pytest.MonkeyPatch) -> None:
    """A member of another cluster may inherit an address that the first cluster's HAProxy still checks."""
    monkeypatch.setattr("time.monotonic", lambda: 100.0)
    subject = agent().publisher
    subject.status = Status(writer=200, reader=200, observed_at=time.monotonic())
    assert subject.answer("/writer") == subject.answer("/writer", "galera") == (200, "starting")
    assert subject.answer("/writer", "galera-two")[0] == subject.answer("/reader", "shop")[0] == 503


def test_a_stale_status_returns_504() -> None:
    """On 503, HAProxy would close the sessions of a writer that is merely short of CPU."""
    subject = agent().publisher
    assert subject.answer("/writer")[0] == subject.answer("/reader")[0] == 504
    subject.status = Status(writer=200, reader=200, observed_at=time.monotonic() - MAX_STATUS_AGE_S - 0.1)
    assert subject.answer("/writer")[0] == subject.answer("/reader")[0] == 504


def test_health_check_responses_are_delayed_only_while_the_status_is_fresh_and_stable(monkeypatch):
    now = [100.0]
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    subject = agent().publisher

    def report(after, **fields):
        now[0] += after
        subject.status = Status(reader=200, observed_at=now[0], **fields)
        return subject.may_delay("/writer")

    assert [
        report(0),
        report(STABLE_AFTER_S + 1),
        report(0.1, asked="galera-b"),
        report(STABLE_AFTER_S + 1, asked="galera-b"),
    ] == [
        False,
        True,
        False,
        True,
    ]
    now[0] += MAX_STATUS_AGE_S + 0.1
    assert not subject.may_delay("/writer")
    assert report(0, asked="galera-b")
    assert subject.answer("/wake")[0] == 200 and not subject.may_delay("/writer")


def statements_of(agent: Agent, monkeypatch: pytest.MonkeyPatch, rows: list[list[str]]) -> list[str]:
    """Make every query return ``rows``, and return the list that records the agent's statements."""
    sent: list[str] = []
    monkeypatch.setattr(agent._server, "query", lambda *statements, **_: sent.extend(statements) or rows)
    return sent


def test_a_causal_read_turns_dirty_reads_off(monkeypatch: pytest.MonkeyPatch) -> None:
    agent = Agent("galera", A.name)
    sent = statements_of(agent, monkeypatch, [])
    agent._election.poll(causal=True)
    assert sent[0] == "SET SESSION wsrep_sync_wait = 1, wsrep_dirty_reads = OFF;" and "swarmbook.writer" in sent[1]


@pytest.mark.parametrize(("status", "fenced"), [("non-Primary", True), ("Disconnected", False)])
def test_an_evicted_server_is_not_fenced(monkeypatch: pytest.MonkeyPatch, status: str, fenced: bool) -> None:
    agent = Agent("galera", A.name)
    sent = statements_of(agent, monkeypatch, [["wsrep_cluster_status", status], ["read_only", "0"]])
    agent._step()
    assert ("SET GLOBAL read_only = 1;" in sent) is fenced


@pytest.mark.parametrize(("state", "kept"), [("Inconsistent", False), ("Initialized", True)])
def test_the_saved_state_of_an_inconsistent_server_is_removed(monkeypatch, tmp_path, state, kept):
    saved = tmp_path / "grastate.dat"
    saved.touch()
    monkeypatch.setattr("swarmbook.agent.datadir._GRASTATE", saved)
    agent = Agent("galera", A.name)
    status = [["wsrep_cluster_status", "Disconnected"], ["wsrep_local_state_comment", state], ["read_only", "1"]]
    statements_of(agent, monkeypatch, status)
    agent._step()
    assert saved.exists() is kept


@pytest.mark.parametrize(
    ("writer", "synced", "others_read", "code"),
    [(B, True, False, 200), (B, False, False, 404), (A, True, True, 503), (A, True, False, 200)],
)
def test_the_reader_health_check_drains_a_donor_and_uses_the_writer_only_as_a_last_resort(
    writer, synced, others_read, code
):
    subject = agent()
    subject.writer_tasks.other_readers_exist = others_read
    subject._publish_status(Poll(A, True, synced, not synced, writer != A, (A, B), ElectionRow(1, writer), True))
    assert subject.publisher.answer("/reader", "galera")[0] == code
    assert subject.publisher.answer("/reader")[0] == (200 if synced else 503), "other agents ask whether it is Synced"


def test_a_member_stops_acting_as_the_replica_as_soon_as_it_hands_over_the_writer_role(monkeypatch):
    subject, roles = agent(), []
    polls = iter([poll(asked=B.name), replace(poll(), row=ElectionRow(2, B), read_only=True)])
    monkeypatch.setattr("swarmbook.agent.agent.find_successors", lambda *_, **__: {B.name: True})
    monkeypatch.setattr(subject, "_poll", lambda causal: next(polls))
    monkeypatch.setattr(subject, "_hand_over", lambda *_: None)
    monkeypatch.setattr(subject, "_update_id_offsets", lambda _: None)
    monkeypatch.setattr(subject._replication, "reconcile", lambda source, serves, writer, now: roles.append(writer))
    subject._step()
    assert roles == [False]


@pytest.mark.parametrize(("members", "unconditional"), [([A, C], True), ([A, B, C], False), ([], False)])
def test_a_claim_reads_the_members_without_locking_them(monkeypatch, members, unconditional):
    subject = agent()
    sent = statements_of(subject, monkeypatch, [[member.uuid] for member in members])
    subject._election.claim(ElectionRow(6, B), A, "")
    assert "wsrep_cluster_members" not in sent[-1]
    assert sent[-1].endswith("term = 6;") is unconditional
